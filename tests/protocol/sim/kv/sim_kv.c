/* What the operator does in the act "kv", and when calls must succeed (sim_kv.h).
 *
 * During the faults, members move and are replaced, a stranger takes their old addresses, the key changes and sockets
 * get stuck. A new client could always reach the cluster afterwards, so the old ones must, too (L-KV). Then comes one
 * event that the clients survive only if they have kept up: the given servers die or are replaced, or the cluster is
 * restored. Some seeds have a steady load instead. */
#include "sim_kv.h"

#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>

/* A client has so long to succeed, in addition to the waits that kv.h names: an election, a status poll, a lookup, the
 * longest pause between two tries, and enough calls to have a put and a get among them. */
#define SETTLE_NS (8 * NS_PER_S)
#define STUCK_NS  (5 * NS_PER_S)
#define CHANGE_NS (30 * NS_PER_S) /* for a change of the members, after the faults */
#define POLL_NS   (50 * NS_PER_MS)

#define STEADY_EVERY   5u /* seeds */
#define UPGRADED_EVERY 4u

static uint64_t draw_ms(struct sim_kv *world, uint64_t least, uint64_t most)
{
    return sim_random_between(world->random, least, most) * NS_PER_MS;
}

static void draw_key(struct sim_kv *world, struct dgraft_key *key)
{
    key->kind = DGRAFT_KEY_CLUSTER;
    for (size_t at = 0; at < sizeof key->bytes; at += 8) {
        dgraft_put_u64(key->bytes + at, sim_random_next(world->random));
    }
}

static void draw_world(struct sim_kv *world)
{
    struct sim_random *random = world->random;
    world->access = (enum sim_kv_access)sim_random_below(random, SIM_KV_ACCESS_TOTAL);
    world->seats = sim_random_chance(random, SIM_PERCENT(20)) ? 1 : SIM_KV_SEATS;
    world->given =
        world->access != SIM_KV_BY_FORWARDING && sim_random_chance(random, SIM_PERCENT(50)) ? 1 : world->seats;
    world->next_id = world->seats + 1;
    world->next_host = SIM_NODES_MAX;
    world->begins_upgraded = world->run->options.seed % UPGRADED_EVERY == 0;
    world->number = sim_random_next(random) | 1;
    world->store_bytes_max = sim_random_chance(random, SIM_PERCENT(30)) ? sim_random_between(random, 2000, 5000) : 0;
    world->call_every_ns = draw_ms(world, 50, 300);
    world->block = sim_client_draw_block(random);
    world->faulty_until_ns = world->now_ns + draw_ms(world, 4000, 14000);
    if (sim_random_chance(random, SIM_PERCENT(50))) {
        draw_key(world, &world->server_keys[0]);
        dgraft_key_for_clients(&world->server_keys[0], &world->key_file);
    }
}

static void format_cluster(struct sim_kv *world)
{
    world->formatted_ns = world->now_ns;
    for (uint32_t seat = 0; seat < world->seats; seat++) {
        world->seated[seat] = seat + 1;
        sim_kv_node_format(&world->nodes[seat + 1], world->number, SIM_DISK_INITIAL);
    }
}

/* Returns whether every client has begun a put and a get since then that were DONE. */
static bool all_succeed(const struct sim_kv *world, uint64_t since_ns)
{
    for (uint32_t i = 0; i < SIM_KV_CLIENTS; i++) {
        if (world->clients[i].put_ns < since_ns || world->clients[i].get_ns < since_ns) {
            return false;
        }
    }
    return true;
}

/* L-KV. */
static bool calls_succeed(struct sim_kv *world, uint64_t within_ns, const char *after)
{
    const uint64_t since_ns = world->now_ns;
    while (!all_succeed(world, since_ns)) {
        if (world->now_ns - since_ns >= within_ns) {
            return sim_check_fail(&world->run->check, "L-KV: calls still fail %llu s after %s",
                                  (unsigned long long)(within_ns / NS_PER_S), after);
        }
        if (!sim_kv_wait(world, POLL_NS)) {
            return false;
        }
    }
    return true;
}

/* Puts the only node of another cluster at an address, unless a client could meet it before its own. */
static void place_stranger(struct sim_kv *world, uint32_t host, uint64_t number, dgraft_node_id id)
{
    struct sim_kv_node *stranger = &world->nodes[SIM_KV_STRANGER];
    if (all_succeed(world, 1)) {
        stranger->host = host;
        stranger->id = id;
        sim_kv_node_format(stranger, number, SIM_DISK_INITIAL);
    }
}

static void place_other_cluster(struct sim_kv *world, uint32_t host)
{
    place_stranger(world, host, world->number + 2, SIM_KV_STRANGER);
}

/* Starts a member at another host. Its name follows. Returns the old host. */
static uint32_t move_member(struct sim_kv *world, uint32_t seat)
{
    struct sim_kv_node *node = &world->nodes[world->seated[seat]];
    const uint32_t host = node->host;
    sim_kv_node_kill(node);
    node->host = world->next_host++;
    sim_kv_node_start(node);
    return host;
}

/* Returns a leader whose members are committed, and writes them. Returns NULL without such a leader. */
static struct sim_kv_node *settled_leader(struct sim_kv *world, struct dgraft_membership *members)
{
    struct dgraft_driver_status status;
    struct sim_kv_node *leader = NULL;
    dgraft_term term = 0;

    for (struct sim_kv_node *node = &world->nodes[1]; node < &world->nodes[SIM_KV_STRANGER]; node++) {
        if (node->driver == NULL) {
            continue;
        }
        dgraft_driver_status(node->driver, &status);
        const struct dgraft_core_status *core = &status.core;
        const bool is_settled = core->membership.index <= core->commit && core->membership.outgoing == 0;
        if (core->term > term || (core->term == term && core->role == DGRAFT_ROLE_LEADER)) {
            term = core->term;
            leader = core->role == DGRAFT_ROLE_LEADER && is_settled ? node : NULL;
            *members = core->membership;
        }
    }
    return leader;
}

/* While a member is replaced, it shares one forwarded port with its successor. The operator points that at the
 * leader. */
static void forward_port_to(struct sim_kv *world, const struct sim_kv_node *leader)
{
    for (uint32_t seat = 0; seat < world->seats; seat++) {
        if (world->seated[seat] == leader->slot) {
            return;
        }
    }
    world->seated[world->shared_seat] = leader->slot;
}

/* Asks the leaders for a change until it is in force. A disk that was replaced needs no request: kind 0. */
static bool change_members(struct sim_kv *world, enum dgraft_change_kind kind, const struct sim_kv_node *member)
{
    const uint64_t from_ns = dgraft_max(world->now_ns, world->faulty_until_ns);
    struct dgraft_membership members;
    while (world->now_ns < from_ns + CHANGE_NS) {
        struct sim_kv_node *leader = settled_leader(world, &members);
        const bool is_listed = leader != NULL && dgraft_node_set_has(dgraft_membership_all(&members), member->id);
        const bool votes = is_listed && dgraft_node_set_has(members.voters, member->id) &&
                           dgraft_membership_store(&members, member->id) == member->disk_id;
        const bool adds = kind != DGRAFT_CHANGE_REMOVE;
        if (leader != NULL && (adds ? votes : !is_listed)) {
            return true;
        }
        if (leader != NULL && !adds && world->access == SIM_KV_BY_FORWARDING) {
            forward_port_to(world, leader);
        }
        if (leader != NULL && kind != 0 && adds != is_listed && !sim_kv_ask_change(world, leader, kind, member)) {
            return false;
        }
        if (!sim_kv_wait(world, POLL_NS)) {
            return false;
        }
    }
    return sim_check_fail(&world->run->check, "L-KV: change %d of node %u is not made", (int)kind, member->id);
}

/* Adds a new member, and removes the one in a seat. That one goes on running, or leaves its address to a stranger. */
static bool replace_member(struct sim_kv *world, uint32_t seat)
{
    struct sim_kv_node *old = &world->nodes[world->seated[seat]];
    struct sim_kv_node *new = &world->nodes[world->next_id++];
    sim_trace_line(&world->run->trace, old->slot, "kv: is to be replaced by node %u", new->id);
    world->shared_seat = seat;
    sim_kv_node_format(new, world->number, SIM_DISK_JOINS);
    if (!change_members(world, DGRAFT_CHANGE_ADD_VOTER, new)) {
        return false;
    }

    const bool is_last_given = seat == 0 && world->access != SIM_KV_BY_FORWARDING;
    if ((is_last_given && !sim_kv_wait(world, SETTLE_NS / 2)) || !change_members(world, DGRAFT_CHANGE_REMOVE, old)) {
        return false;
    }

    world->seated[seat] = new->slot;
    if (sim_random_chance(world->random, SIM_PERCENT(70))) {
        sim_kv_node_discard(old);
        place_other_cluster(world, old->host);
    }
    return true;
}

static bool reload_keys(struct sim_kv *world, struct dgraft_key first, struct dgraft_key second)
{
    world->server_keys[0] = first;
    world->server_keys[1] = second;
    for (uint32_t slot = 1; slot < SIM_NODES_MAX; slot++) {
        sim_kv_node_reload(&world->nodes[slot]);
    }
    return sim_kv_wait(world, draw_ms(world, 1, 1000));
}

/* The steps of docs/security.md. The clients' file is unreadable for a while, and some operators replace it first. */
static bool change_key(struct sim_kv *world)
{
    static const struct dgraft_key none;
    const struct dgraft_key old = world->server_keys[0];
    struct dgraft_key new;

    draw_key(world, &new);
    sim_trace_line(&world->run->trace, 0, "kv: the key changes");
    world->key_file = none;
    if (sim_random_chance(world->random, SIM_PERCENT(30))) {
        dgraft_key_for_clients(&new, &world->key_file);
    }

    const bool goes_on =
        sim_kv_wait(world, draw_ms(world, 1, 1500)) && reload_keys(world, old, new) && reload_keys(world, new, old);
    dgraft_key_for_clients(&new, &world->key_file);
    return goes_on && sim_kv_wait(world, draw_ms(world, 1, 1500)) && reload_keys(world, new, none);
}

/* It stays stuck after the faults. */
static void block_socket(struct sim_kv *world, uint32_t seat)
{
    world->stuck_port = world->clients[sim_random_below(world->random, SIM_KV_CLIENTS)].port;
    world->stuck_slot = sim_random_chance(world->random, SIM_PERCENT(50)) ? world->seated[seat] : 0;
    sim_trace_line(&world->run->trace, world->stuck_slot, "kv: port %u is stuck", world->stuck_port);
}

/* The member that made the leader refuse comes back, and the leader forgets its answer. */
static bool upgrade_without(struct sim_kv *world, struct sim_kv_node *member)
{
    sim_kv_node_kill(member);
    if (!sim_kv_ask_upgrade(world)) {
        return false;
    }

    sim_kv_node_start(member);
    sim_kv_restart_leaders(world);
    return true;
}

static bool operate(struct sim_kv *world)
{
    const uint32_t seat = (uint32_t)sim_random_below(world->random, world->seats);
    const uint64_t kind = sim_random_below(world->random, 6);
    struct dgraft_membership members;
    const struct sim_kv_node *leader = settled_leader(world, &members);
    const bool forwards = world->access == SIM_KV_BY_FORWARDING;
    if (kind == 0 && world->access == SIM_KV_BY_NAME) {
        place_other_cluster(world, move_member(world, seat));
    } else if (kind == 0 && forwards) {
        place_other_cluster(world, world->seated[seat]);
    } else if (kind == 1 && (seat > 0 || forwards) && world->next_id < SIM_KV_STRANGER - 1) {
        return replace_member(world, seat);
    } else if (kind == 2 && world->server_keys[0].kind != 0) {
        return change_key(world);
    } else if (kind == 3 && sim_random_chance(world->random, SIM_PERCENT(40))) {
        block_socket(world, seat);
    } else if (kind == 4 && leader != NULL) {
        return sim_kv_ask_transfer(world, leader, world->nodes[world->seated[seat]].id);
    } else if (kind == 5 && leader != NULL && leader->slot != world->seated[seat]) {
        return upgrade_without(world, &world->nodes[world->seated[seat]]);
    } else if (kind == 5) {
        return sim_kv_ask_upgrade(world);
    }
    return true;
}

/* A client that has missed the replacement of all members it knew cannot tell that from a restore. */
static bool has_founder(const struct sim_kv *world)
{
    for (uint32_t seat = 0; seat < world->seats; seat++) {
        if (world->seated[seat] <= world->seats) {
            return true;
        }
    }
    return false;
}

static bool survive_faults(struct sim_kv *world)
{
    sim_kv_plan(world, world->now_ns + draw_ms(world, 1, 2000), SIM_KV_FAULT, 0);
    sim_kv_plan(world, world->faulty_until_ns, SIM_KV_HEAL, 0);
    while (world->now_ns < world->faulty_until_ns) {
        if (!operate(world) || !sim_kv_wait(world, draw_ms(world, 300, 2500))) {
            return false;
        }
    }

    const uint64_t waits_ns = (world->stuck_port != 0 ? STUCK_NS : 0) + (has_founder(world) ? 0 : SIM_KV_RESTORE_NS);
    return calls_succeed(world, SETTLE_NS + waits_ns, "the faults ended");
}

/* The new cluster is empty, and has the first one's addresses. If the members have not changed, it may have its number,
 * too. */
static bool survive_restore(struct sim_kv *world)
{
    const bool has_same_number =
        world->next_id == world->seats + 1 && sim_random_chance(world->random, SIM_PERCENT(50));
    sim_trace_line(&world->run->trace, 0, "kv: the cluster is restored");
    for (uint32_t slot = 1; slot < SIM_NODES_MAX; slot++) {
        sim_kv_node_discard(&world->nodes[slot]);
    }

    world->generation++;
    world->restored_ns = world->now_ns;
    world->number += has_same_number ? 0 : 4;
    memset(world->newest, 0, sizeof world->newest);
    if (world->server_keys[0].kind != 0) {
        draw_key(world, &world->server_keys[0]);
        dgraft_key_for_clients(&world->server_keys[0], &world->key_file);
    }

    format_cluster(world);
    return calls_succeed(world, SIM_KV_RESTORE_NS + SETTLE_NS, "a restore");
}

static bool survive_new_disks(struct sim_kv *world)
{
    for (uint32_t seat = 0; seat < world->seats; seat++) {
        struct sim_kv_node *node = &world->nodes[world->seated[seat]];
        sim_kv_node_format(node, world->number, SIM_DISK_REPLACES);
        if (!change_members(world, 0, node) || !calls_succeed(world, SETTLE_NS, "a disk was replaced")) {
            return false;
        }
    }
    return true;
}

/* Waits first, so that the clients have had time to learn the members and their disks. */
static bool survive_last_event(struct sim_kv *world)
{
    const uint64_t kind = sim_random_below(world->random, 5);
    const dgraft_node_id first = world->seated[0];
    world->stuck_port = 0;
    if (!sim_kv_wait(world, SETTLE_NS / 2)) {
        return false;
    }
    if (world->run->options.seed % STEADY_EVERY == 0 && world->watch == NULL) {
        return sim_kv_survive_steady_load(&world->clients[0]);
    }
    if (kind == 0 && world->seats > 1) {
        sim_kv_node_discard(&world->nodes[first]);
        return calls_succeed(world, SETTLE_NS, "the first member died");
    }
    if (kind == 1 && world->seats > 1) {
        return survive_new_disks(world);
    }
    if (kind == 2 && world->access == SIM_KV_BY_NAME) {
        place_stranger(world, move_member(world, 0), world->number, first);
        return calls_succeed(world, SETTLE_NS, "a cluster with the same number took a member's address");
    }
    if (kind == 3) {
        return survive_restore(world);
    }
    return replace_member(world, 0) && calls_succeed(world, SETTLE_NS, "the first member was replaced");
}

static bool open_clients(struct sim_kv *world)
{
    for (uint32_t i = 0; i < SIM_KV_CLIENTS; i++) {
        if (!sim_kv_client_open(world, &world->clients[i])) {
            return false;
        }
    }
    return true;
}

/* `prepare` may change what was drawn; NULL: nothing is. */
static bool run_world(struct sim_run *run, struct sim_random *random, bool (*prepare)(struct sim_kv *world))
{
    struct sim_kv *world = calloc(1, sizeof *world);
    if (world == NULL) {
        return sim_check_fail(&run->check, "out of memory");
    }

    world->run = run;
    world->random = random;
    world->now_ns = run->now_ns;
    draw_world(world);
    bool holds = sim_kv_world_open(world) && (prepare == NULL || prepare(world));
    if (holds) {
        sim_trace_line(&run->trace, 0, "kv: begins with %u members, %u given, access %d", world->seats, world->given,
                       (int)world->access);
        format_cluster(world);
        holds = open_clients(world) && survive_faults(world) && survive_last_event(world) &&
                (world->watch != NULL
                     ? sim_kv_watch_catches_up(world->watch)
                     : run->options.seed % STEADY_EVERY == 0 || !world->begins_upgraded || sim_kv_contend(world));
        if (holds || sim_check_is_stalled(&run->check)) {
            holds = sim_kv_check_history(world) && holds;
        }
    }

    sim_kv_world_close(world);
    sim_kv_watch_close(world->watch);
    sim_kv_locks_close(world->locks);
    free(world);
    return holds;
}

bool sim_kv(struct sim_run *run)
{
    return !sim_does(run, SIM_ACT_KV) || run_world(run, &run->act_random[SIM_ACT_KV], NULL);
}

bool sim_kv_watched(struct sim_run *run, struct sim_random *random)
{
    return run_world(run, random, sim_kv_watch_open);
}
