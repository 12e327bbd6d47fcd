/* Decides what `leader_changed` is told (replica_state.h). A program begins its leader's work there, so this member
 * counts as the leader only when it has applied an entry of its own term, and with it all earlier ones [§6.4]. Each of
 * its terms is told, because another member may have led between two of them. */
#include "node/driver/private/driver_private.h"
#include "replica_state.h"

static bool program_listens(const struct dgraft_replica *replica)
{
    return replica->program.leader_changed != NULL && !atomic_load(&replica->closing);
}

static struct replica_leader leader_to_tell(const struct dgraft_replica *replica)
{
    const struct driver_leadership now = dgraft_driver_leadership(replica->driver);
    if (now.is_behind) {
        return (struct replica_leader){.id = 0};
    }
    return (struct replica_leader){now.leader, now.own_term};
}

static bool was_told(const struct dgraft_replica *replica, struct replica_leader leader)
{
    return leader.id == replica->told_leader.id && leader.own_term == replica->told_leader.own_term;
}

bool dgraft_replica_has_new_leader(const struct dgraft_replica *replica)
{
    return program_listens(replica) && (replica->driver == NULL || !was_told(replica, leader_to_tell(replica)));
}

bool dgraft_replica_note_leader(struct dgraft_replica *replica)
{
    replica->noted_leader = program_listens(replica) ? leader_to_tell(replica) : replica->told_leader;
    return !was_told(replica, replica->noted_leader);
}

void dgraft_replica_tell_leader(struct dgraft_replica *replica)
{
    if (program_listens(replica) && !was_told(replica, replica->noted_leader)) {
        replica->told_leader = replica->noted_leader;
        replica->program.leader_changed(replica->program.state, replica, replica->told_leader.id);
    }
}
