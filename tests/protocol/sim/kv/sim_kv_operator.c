/* An operator outside the cluster, who sends the requests of raftctl through the first client (sim_kv.h).
 *
 * I-KV-OPERATE: a change or an upgrade that is DONE was in force, and a node that a transfer names has led. An upgrade
 * that is NOT_DONE never takes effect. A cluster that begins with a `first_version` applies every command with it. */
#include "sim_kv.h"
#include "wire/posix/min_max.h"

#define POLL_NS (5 * NS_PER_MS)

/* Sends a request to the leader, and waits for its end. Returns false after a finding. Its fate stays UNDER_WAY if the
 * client has no room. */
static bool ask_leader(struct sim_kv *world, uint32_t kind, size_t size)
{
    struct sim_kv_client *client = &world->clients[0];
    struct client_request *ask = &world->operating.ask;
    dgraft_client_clear(ask);
    *ask = (struct client_request){
        .kind = kind, .payload = world->operating.payload, .payload_bytes = (uint32_t)size, .server = CLIENT_LEADER};
    world->operating.waits = dgraft_client_begin(client->client, ask);
    sim_kv_client_wake(client, world->now_ns);
    while (world->operating.waits && ask->outcome.state == CLIENT_UNDER_WAY) {
        if (world->now_ns > ask->deadline_ns + POLL_NS) {
            return sim_check_fail(&world->run->check, "I-KV-END: a request of kind %u goes on after its timeout", kind);
        }
        if (!sim_kv_wait(world, POLL_NS)) {
            return false;
        }
    }

    world->operating.waits = false;
    world->run->counts.of[SIM_COUNT_KV_OPERATED] += ask->outcome.state == CLIENT_DONE;
    sim_trace_line(&world->run->trace, 0, "kv: a request of kind %u ends as %d: %s", kind, (int)ask->outcome.state,
                   ask->outcome.why);
    return true;
}

static void note_if_committed(struct sim_kv_operator *operating, const struct dgraft_membership *members,
                              dgraft_index commit)
{
    if (members->index <= commit && members->index > operating->members.index) {
        operating->members = *members;
    }
}

void sim_kv_operator_watch(const struct sim_kv_node *node)
{
    struct sim_kv *world = node->world;
    struct sim_kv_operator *operating = &world->operating;
    struct dgraft_driver_status status;
    const struct dgraft_core_status *core = &status.core;

    dgraft_driver_status(node->driver, &status);
    if (core->role == DGRAFT_ROLE_LEADER && core->term >= operating->newest_term) {
        /* The turn that commits a membership may append the next one: a learner that has caught up is promoted. */
        if (core->term == operating->newest_term) {
            note_if_committed(operating, &operating->newest, core->commit);
        }
        operating->newest = core->membership;
        operating->newest_term = core->term;
    }

    note_if_committed(operating, &core->membership, core->commit);
    operating->leaders |= core->role == DGRAFT_ROLE_LEADER ? dgraft_node_set_of(core->self) : 0;
    operating->version = dgraft_max32(operating->version, status.version);
    if (status.version > 1 && !operating->may_upgrade && !world->begins_upgraded) {
        sim_check_fail(&world->run->check, "I-KV-OPERATE: the version has risen, and every upgrade was refused");
    }
}

bool sim_kv_ask_change(struct sim_kv *world, const struct sim_kv_node *leader, enum dgraft_change_kind kind,
                       const struct sim_kv_node *member)
{
    struct sim_kv_operator *operating = &world->operating;
    const bool adds = kind != DGRAFT_CHANGE_REMOVE;
    struct dgraft_driver_status status;

    dgraft_driver_status(leader->driver, &status);
    struct change_payload change = {.kind = kind,
                                    .member = member->id,
                                    .membership = status.core.membership.index,
                                    .membership_checksum = dgraft_members_checksum(&status.members)};
    if (adds) {
        change.disk_id = member->disk_id;
        sim_kv_member_address(world, member->slot, change.address);
    }
    if (!ask_leader(world, DGRAFT_ADMIN_CHANGE, dgraft_change_payload_encode(&change, operating->payload))) {
        return false;
    }

    return operating->ask.outcome.state != CLIENT_DONE ||
           dgraft_node_set_has(dgraft_membership_all(&operating->members), member->id) == adds ||
           sim_check_fail(&world->run->check, "I-KV-OPERATE: change %d of node %u is done, and not in force", (int)kind,
                          member->id);
}

bool sim_kv_ask_transfer(struct sim_kv *world, const struct sim_kv_node *leader, dgraft_node_id target)
{
    struct sim_kv_operator *operating = &world->operating;
    struct dgraft_driver_status status;
    dgraft_driver_status(leader->driver, &status);
    /* A node that has begun a transfer before calls this outdated. */
    const struct transfer_payload transfer = {.target = target, .term = status.core.term};
    operating->leaders = dgraft_node_set_of(leader->id);
    return ask_leader(world, DGRAFT_ADMIN_TRANSFER, dgraft_transfer_payload_encode(&transfer, operating->payload)) &&
           (operating->ask.outcome.state != CLIENT_DONE || dgraft_node_set_has(operating->leaders, target) ||
            sim_check_fail(&world->run->check, "I-KV-OPERATE: a transfer to node %u is done, which has not led",
                           target));
}

bool sim_kv_ask_upgrade(struct sim_kv *world)
{
    struct sim_kv_operator *operating = &world->operating;
    const bool might_before = operating->may_upgrade;
    const struct upgrade_payload upgrade = {KV_VERSION, world->number};

    operating->may_upgrade = true;
    if (!ask_leader(world, DGRAFT_ADMIN_UPGRADE, dgraft_upgrade_payload_encode(&upgrade, operating->payload))) {
        return false;
    }
    if (operating->ask.outcome.state == CLIENT_NOT_DONE && operating->version == KV_VERSION) {
        return sim_check_fail(&world->run->check, "I-KV-OPERATE: an upgrade is refused, and in force");
    }

    operating->may_upgrade = might_before || operating->ask.outcome.state != CLIENT_NOT_DONE;
    return operating->ask.outcome.state != CLIENT_DONE || operating->version == KV_VERSION ||
           sim_check_fail(&world->run->check, "I-KV-OPERATE: an upgrade is done, and not in force");
}
