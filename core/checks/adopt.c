/* Makes a core from a block that was read back from a file. It first checks everything that a step would use as an
 * index or a flag, so that no step leaves the block, whatever the file contained. */
#include "../parts.h"

#include <string.h>

/* A bool with another value than 0 or 1 would be undefined behaviour. */
static bool are_flags(const bool *const *flags, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        unsigned char byte;
        memcpy(&byte, flags[i], sizeof byte);
        if (byte > 1) {
            return false;
        }
    }
    return true;
}

static bool flags_valid(const struct dgraft_core *core)
{
    const bool *const flags[] = {&core->started,         &core->joined,
                                 &core->halted,          &core->requests_due,
                                 &core->grant_due,       &core->ack_due,
                                 &core->refuse_due,      &core->members_due,
                                 &core->change_pending,  &core->campaign_by_transfer,
                                 &core->read_asked,      &core->snapshot_ack_due,
                                 &core->transfer.asked,  &core->lease_void,
                                 &core->reluctant,       &core->disk_full,
                                 &core->keeps_no_tail,   &core->disk_alarm,
                                 &core->keeps_long_tail, &core->repairing,
                                 &core->reopen_due,      &core->reopen_asked,
                                 &core->repair_writing,  &core->campaign_early};
    return are_flags(flags, sizeof flags / sizeof flags[0]);
}

static bool ring_valid(uint32_t head, uint32_t count, uint32_t size)
{
    return head < size && count <= size;
}

static bool rings_valid(const struct dgraft_core *core)
{
    if (!ring_valid(core->writes_head, core->writes_count, DGRAFT_CORE_WRITES) ||
        !ring_valid(core->marks_head, core->marks_count, DGRAFT_CORE_MARKS)) {
        return false;
    }
    if (!ring_valid(core->runs_head, core->runs_count, dgraft_config_runs(&core->config)) ||
        !ring_valid(core->reads_head, core->reads_count, core->config.reads_max)) {
        return false;
    }
    return core->damage_count <= DGRAFT_DAMAGE_MAX && (core->damage_count == 0 || core->repairing);
}

static bool peer_valid(const struct dgraft_core *core, const struct peer *peer)
{
    const bool *const flags[] = {&peer->probing,        &peer->probe_due,     &peer->send_pending,   &peer->blocked,
                                 &peer->lookup_pending, &peer->forgot,        &peer->rolled_back,    &peer->added,
                                 &peer->caught_up,      &peer->snapshot_slow, &peer->snapshot_wanted};
    return are_flags(flags, sizeof flags / sizeof flags[0]) &&
           ring_valid(peer->inflight_head, peer->inflight_count, core->config.inflight_max);
}

/* Checks that the table of slots leads from each id to the peer with that id. */
static bool peers_valid(const struct dgraft_core *core)
{
    uint32_t found = 0;
    if (core->peer_count > core->config.members_max || core->slot_of[0] != 0) {
        return false;
    }

    for (uint32_t id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        const uint32_t slot = core->slot_of[id];
        if (slot > core->peer_count || (slot != 0 && core->peers[slot - 1].id != id)) {
            return false;
        }
        found += slot != 0;
    }

    for (uint32_t i = 0; i < core->peer_count; i++) {
        if (!peer_valid(core, &core->peers[i])) {
            return false;
        }
    }
    return found == core->peer_count;
}

static bool roles_valid(const struct dgraft_core *core)
{
    const dgraft_node_id ids[] = {core->leader,      core->vote,    core->written_vote, core->durable_vote,
                                  core->read_leader, core->donor,   core->candidate,    core->transfer.target,
                                  core->crashed,     core->deferred};
    for (size_t i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        if (ids[i] > DGRAFT_NODE_ID_MAX) {
            return false;
        }
    }

    /* A step would send a message to itself, or to nobody. */
    if (core->crashed == core->config.self || core->deferred == core->config.self) {
        return false;
    }
    if (core->grant_due && core->vote == 0) {
        return false;
    }
    return core->role >= DGRAFT_ROLE_FOLLOWER && core->role <= DGRAFT_ROLE_LEADER;
}

/* Checks the previous membership. dgraft_core_check checks the one in force. */
static bool before_valid(const struct dgraft_core *core)
{
    return core->before.voters == 0 || dgraft_core_membership_valid(core, &core->before);
}

struct dgraft_core *dgraft_core_adopt(void *memory, const struct dgraft_config *config)
{
    struct dgraft_core *core = memory;

    /* Each check reads only what the checks before it have found to be safe. */
    if (dgraft_config_check(config, NULL) != DGRAFT_OK || memcmp(&core->config, config, sizeof *config) != 0) {
        return NULL;
    }
    if (!dgraft_core_offsets_valid(core) || !flags_valid(core)) {
        return NULL;
    }
    if (!rings_valid(core) || !roles_valid(core) || !peers_valid(core)) {
        return NULL;
    }
    if (core->started && (!before_valid(core) || dgraft_core_check(core) != NULL)) {
        return NULL;
    }
    return core;
}
