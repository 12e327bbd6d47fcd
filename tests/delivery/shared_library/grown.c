/* What the grown library of tests/delivery/shared_library/run does with its new option: it allows 0 and 7, and shows it in the status. */
#include "node/replica/base/replica_state.h"

#include <stdio.h>

#ifdef GROWN /* only then does the header have the fields */
/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
__typeof__(dgraft_replica_open_own) __real_dgraft_replica_open_own, __wrap_dgraft_replica_open_own;
__typeof__(dgraft_replica_get_status_own) __real_dgraft_replica_get_status_own, __wrap_dgraft_replica_get_status_own;

struct dgraft_replica *__wrap_dgraft_replica_open_own(const struct dgraft_replica_options *options, char *why,
                                                      size_t why_bytes)
{
    if ((options->added != 0 && options->added != 7) || options->more[sizeof options->more - 1] != 0) {
        (void)snprintf(why, why_bytes, "the new option has a value that the program did not set");
        return NULL;
    }
    return __real_dgraft_replica_open_own(options, why, why_bytes);
}

void __wrap_dgraft_replica_get_status_own(struct dgraft_replica *replica, struct dgraft_replica_status *status)
{
    __real_dgraft_replica_get_status_own(replica, status);
    status->added = replica->program.added;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */
#endif
