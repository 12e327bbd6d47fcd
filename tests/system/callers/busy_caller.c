/* Linked with --wrap, it makes every 50th asynchronous call of a caller BUSY, beginning with the first. */
#include <dgraft/caller.h>

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
__typeof__(dgraft_caller_call_async_sized) __real_dgraft_caller_call_async_sized, __wrap_dgraft_caller_call_async_sized;

enum dgraft_replica_start __wrap_dgraft_caller_call_async_sized(const struct dgraft_replica_sizes *sizes,
                                                                struct dgraft_caller *caller,
                                                                enum dgraft_caller_kind kind, const void *bytes,
                                                                size_t size, const struct dgraft_replica_call *call)
{
    static unsigned calls;
    if (calls++ % 50 == 0) {
        return DGRAFT_REPLICA_BUSY;
    }
    return __real_dgraft_caller_call_async_sized(sizes, caller, kind, bytes, size, call);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */
