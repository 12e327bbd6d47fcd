/* Calls the program's `save`, `load` and `digest` (replica_save.h). */
#include "replica_save.h"

#include "replica_state.h"

struct dgraft_replica_writer {
    struct dgraft_snapshot_writer *to;
};

bool dgraft_replica_call_save(void *context, struct dgraft_snapshot_writer *to)
{
    struct dgraft_replica *replica = context;
    struct dgraft_replica_writer writer = {.to = to};
    dgraft_replica_enter(replica, "save");
    const bool saved = replica->program.save(replica->program.state, &writer);
    dgraft_replica_return(replica);
    return saved;
}

bool dgraft_replica_call_load(void *context, const uint8_t *bytes, size_t size)
{
    struct dgraft_replica *replica = context;
    dgraft_replica_enter(replica, "load");
    const bool loaded = replica->program.load(replica->program.state, bytes, size);
    dgraft_replica_return(replica);
    return loaded;
}

_Static_assert(DGRAFT_REPLICA_NO_DIGEST == DGRAFT_NO_DIGEST, "the driver understands a failed digest");

uint64_t dgraft_replica_call_digest(void *context, uint32_t version)
{
    struct dgraft_replica *replica = context;
    dgraft_replica_enter(replica, "digest");
    const uint64_t digest = replica->program.digest(replica->program.state, version);
    dgraft_replica_return(replica);
    return digest;
}

void dgraft_replica_write(struct dgraft_replica_writer *writer, const void *bytes, size_t size)
{
    (void)dgraft_snapshot_write(writer->to, bytes, size); /* after a failure the node discards the snapshot */
}
