/* One run for each seed: ten seconds of clients, changes of members and faults, and then a calm, in which every member
 * must catch up and answer. At the end each disk is damaged. Time advances in steps of a millisecond. */
#include "host_sim.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STORM_MS = 10000, CALM_MS = 10000, MILLISECOND_NS = 1000000 };

struct node {
    dgraft_node_id id;
    uint64_t disk_id;
    bool is_running;
    bool needs_new_disk;
    uint32_t started_ms;
    uint32_t restart_ms;
    bool has_read; /* in the calm, after the last command */
    uint8_t state[SIM_STATE_BYTES];
    struct host host;
};

static struct node nodes[SIM_NODES + 1];

static struct {
    unsigned long seed;
    uint64_t random;
    uint32_t now_ms;
    struct weather weather;
    uint32_t next_request;
    enum request_kind kinds[SIM_REQUESTS_MAX];
    uint32_t removal; /* the last request to remove a member, and that member */
    dgraft_node_id removed;
    uint32_t calm_request; /* the first request in the calm; 0 before it */
    uint32_t final_read;   /* the first request after a command was done in the calm; 0 before that */
    bool has_damage;
    uint32_t done[REQUEST_CHANGE + 1];
    uint32_t crashes;
    uint32_t installs;
    uint32_t trace; /* a hash of all bytes sent */
} run;

uint32_t sim_random(uint32_t bound)
{
    uint64_t mixed = run.random += UINT64_C(0x9e3779b97f4a7c15); /* SplitMix64 */
    mixed = (mixed ^ (mixed >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    mixed = (mixed ^ (mixed >> 27)) * UINT64_C(0x94d049bb133111eb);
    return (uint32_t)((mixed ^ (mixed >> 31)) % bound);
}

void sim_require(bool condition, dgraft_node_id node, const char *rule)
{
    if (!condition) {
        printf("seed %lu, %lu ms, node %u: FAILED: %s%s\n", run.seed, (unsigned long)run.now_ms, (unsigned)node, rule,
               run.has_damage ? ", after a bit has flipped on its disk" : "");
        exit(1);
    }
}

void dgraft_core_broken(const char *function, const char *rule)
{
    printf("seed %lu, %lu ms: FAILED: the core's rule in %s: %s\n", run.seed, (unsigned long)run.now_ms, function,
           rule);
    exit(1);
}

/* The program that each node runs. */

static dgraft_time_ns read_clock(void *context)
{
    const struct node *node = context;
    return (dgraft_time_ns)(run.now_ms - node->started_ms) * MILLISECOND_NS; /* counts from power-on */
}

static void send_packet(void *context, dgraft_node_id to, const uint8_t *bytes, size_t size)
{
    const struct node *node = context;
    sim_require(to <= SIM_NODES && size <= PACKET_BYTES_MAX, node->id, "a packet has a known receiver, and fits");
    for (size_t i = 0; i < size; i++) {
        run.trace = run.trace * 31 + bytes[i];
    }
    if (!dgraft_node_set_has(run.weather.cut[node->id], to)) {
        network_send(&run.weather, run.now_ms, to, bytes, size);
    }
}

static void apply_entry(void *context, const struct log_entry *entry)
{
    struct node *node = context;
    for (uint32_t i = 0; entry->head.kind == DGRAFT_ENTRY_COMMAND && i < entry->head.payload_bytes; i++) {
        uint8_t *byte = &node->state[(entry->head.index * 37 + i) % SIM_STATE_BYTES];
        *byte = (uint8_t)(*byte * 3 + entry->payload.command[i]);
    }
    rules_check_applied(node->id, &node->host, entry, node->state);
}

static size_t save_state(void *context, uint8_t *bytes)
{
    const struct node *node = context;
    memcpy(bytes, node->state, sizeof node->state);
    return sizeof node->state;
}

static void load_state(void *context, const uint8_t *bytes, size_t size)
{
    struct node *node = context;
    sim_require(size == sizeof node->state, node->id, "a snapshot keeps its size");
    memcpy(node->state, bytes, size);
    rules_check_applied(node->id, &node->host, NULL, node->state);
}

static void finish_request(void *context, uint64_t request_id, enum host_outcome outcome)
{
    struct node *node = context;
    const enum request_kind kind = run.kinds[request_id];
    rules_finish_request(node->id, &node->host, (uint32_t)request_id, outcome);
    if (outcome != HOST_DONE) {
        return;
    }
    run.done[kind]++;
    if (request_id == run.removal && sim_random(2) == 0) {
        nodes[run.removed].needs_new_disk = true;
    }
    if (kind == REQUEST_COMMAND && run.calm_request != 0 && request_id >= run.calm_request && run.final_read == 0) {
        run.final_read = run.next_request;
    }
    if (kind == REQUEST_READ && run.final_read != 0 && request_id >= run.final_read) {
        node->has_read = true;
    }
}

static void observe_step(void *context, const struct dgraft_event *event, const struct dgraft_actions *actions)
{
    const struct node *node = context;
    run.installs += event->kind == DGRAFT_EVENT_SNAPSHOT_RECEIVED;
    rules_check_step(node->id, &node->host, event, actions);
}

/* The life of a node. */

static void format_node(struct node *node, dgraft_node_set voters)
{
    disk_reset(node->id);
    rules_forget_disk(node->id);
    const struct medium medium = disk_medium(node->id);
    node->disk_id += 0x100;
    node->is_running = false;
    node->needs_new_disk = false;
    sim_require(store_format(&node->host.store, &medium, node->disk_id, voters), node->id, "a disk can be formatted");
}

static void crash_node(struct node *node)
{
    const uint32_t down_max_ms = sim_random(3) == 0 ? 1500 : 20;
    disk_crash(node->id);
    node->is_running = false;
    node->restart_ms = run.now_ms + sim_random(down_max_ms);
    run.crashes++;
}

/* Call this after each call of a host. */
static void notice_failure(struct node *node)
{
    if (disk_has_failed(node->id)) {
        crash_node(node);
        return;
    }
    sim_require(node->host.failure == NULL, node->id, node->host.failure);
}

static void start_node(struct node *node)
{
    const struct host_program program = {node,       read_clock, send_packet,    apply_entry,
                                         save_state, load_state, finish_request, observe_step};
    const struct medium medium = disk_medium(node->id);
    memset(node->state, 0, sizeof node->state);
    node->is_running = true;
    node->started_ms = run.now_ms;
    host_start(&node->host, node->id, &program, &medium);
}

/* Delivers the packets that are due, and polls most nodes. The others leave their writes unsynced a little longer. */
static void run_nodes(void)
{
    uint8_t bytes[PACKET_BYTES_MAX];
    dgraft_node_id to = 0;
    for (size_t size; (size = network_take(run.now_ms, &to, bytes)) > 0;) {
        if (nodes[to].is_running) {
            host_receive(&nodes[to].host, bytes, size);
            notice_failure(&nodes[to]);
        }
    }
    for (struct node *node = &nodes[1]; node <= &nodes[SIM_NODES]; node++) {
        if (node->needs_new_disk) {
            format_node(node, 0);
        }
        if (!node->is_running && run.now_ms >= node->restart_ms) {
            start_node(node);
            notice_failure(node);
        }
        if (node->is_running && sim_random(4) != 0) {
            host_poll(&node->host);
            notice_failure(node);
        }
    }
}

/* Clients, the operator, and faults. */

static uint32_t begin_request(enum request_kind kind)
{
    sim_require(run.next_request < SIM_REQUESTS_MAX, 0, "SIM_REQUESTS_MAX is large enough");
    run.kinds[run.next_request] = kind;
    rules_begin_request(run.next_request, kind);
    return run.next_request++;
}

static void submit_command(struct node *node)
{
    const uint32_t request_id = begin_request(REQUEST_COMMAND);
    uint8_t command[COMMAND_BYTES_MAX];
    for (size_t i = 0; i < sizeof command; i++) {
        command[i] = (uint8_t)((request_id >> (i % 2 * 8)) + i / 2);
    }
    host_submit(&node->host, request_id, command, 2 + sim_random(COMMAND_BYTES_MAX - 1));
}

static void change_members(struct node *leader)
{
    const struct dgraft_membership *now = dgraft_core_membership(leader->host.core);
    const struct node *subject = &nodes[1 + sim_random(SIM_NODES)];
    if (subject->needs_new_disk) {
        return;
    }
    if (!dgraft_node_set_has(dgraft_membership_all(now), subject->id)) {
        host_add_member(&leader->host, begin_request(REQUEST_CHANGE), subject->id, subject->disk_id);
    } else if (dgraft_node_set_count(now->voters) > 1 + sim_random(3)) {
        run.removal = begin_request(REQUEST_CHANGE);
        run.removed = subject->id;
        host_remove_member(&leader->host, run.removal, subject->id);
    }
}

static void run_clients(void)
{
    struct node *node = &nodes[1 + sim_random(SIM_NODES)];
    const uint32_t choice = sim_random(100);
    if (!node->is_running) {
        return;
    }
    const bool leads = node->host.leader == node->id;
    if (choice < 10) {
        host_read(&node->host, begin_request(REQUEST_READ));
    } else if (choice < 11 || (choice < 50 && leads)) {
        submit_command(node);
    } else if (choice < 52 && leads && run.calm_request == 0) {
        change_members(node);
    }
    notice_failure(node);
}

static void cut_links(dgraft_node_id id)
{
    const uint32_t directions = 1 + sim_random(3);
    for (dgraft_node_id other = 1; other <= SIM_NODES; other++) {
        if (sim_random(4) == 0) {
            continue;
        }
        if ((directions & 1) != 0) {
            run.weather.cut[id] |= dgraft_node_set_of(other);
        }
        if ((directions & 2) != 0) {
            run.weather.cut[other] |= dgraft_node_set_of(id);
        }
    }
}

static void cause_fault(void)
{
    struct node *node = &nodes[1 + sim_random(SIM_NODES)];
    const uint32_t choice = sim_random(1000);
    if (choice < 2 && node->is_running) {
        crash_node(node);
    } else if (choice < 5) {
        disk_fail_after(node->id, 1 + sim_random(12));
    } else if (choice < 7) {
        cut_links(node->id);
    } else if (choice < 9) {
        run.weather = (struct weather){.loss_percent = sim_random(15)};
        run.weather.copy_percent = sim_random(10);
        run.weather.late_percent = sim_random(10);
    }
}

/* Returns whether all members of the newest applied membership vote, and have answered a read after the last command. */
static bool has_recovered(void)
{
    const struct dgraft_membership *newest = &nodes[1].host.membership;
    dgraft_node_set readers = 0;
    for (const struct node *node = &nodes[1]; node <= &nodes[SIM_NODES]; node++) {
        if (node->host.membership.index > newest->index) {
            newest = &node->host.membership;
        }
        if (node->has_read) {
            readers |= dgraft_node_set_of(node->id);
        }
    }
    return readers != 0 && dgraft_membership_all(newest) == newest->voters && (newest->voters & ~readers) == 0;
}

static void run_seed(unsigned long seed)
{
    memset(&run, 0, sizeof run);
    memset(nodes, 0, sizeof nodes);
    run.seed = seed;
    run.random = seed;
    run.next_request = 1;
    network_reset();
    rules_reset();
    const dgraft_node_set founders = dgraft_node_set_of(2 + sim_random(SIM_NODES)) - 1;
    for (dgraft_node_id id = 1; id <= SIM_NODES; id++) {
        nodes[id].id = id;
        nodes[id].disk_id = id;
        format_node(&nodes[id], dgraft_node_set_has(founders, id) ? founders : 0);
    }
    for (; run.now_ms < STORM_MS; run.now_ms++) {
        cause_fault();
        run_clients();
        run_nodes();
    }
    run.weather = (struct weather){.loss_percent = 0};
    run.calm_request = run.next_request;
    for (dgraft_node_id id = 1; id <= SIM_NODES; id++) {
        disk_fail_after(id, 0);
    }
    for (; !has_recovered(); run.now_ms++) {
        sim_require(run.now_ms < STORM_MS + CALM_MS, 0, "after the faults, the cluster commits and every member reads");
        run_clients();
        run_nodes();
    }
    run.has_damage = true;
    for (struct node *node = &nodes[1]; node <= &nodes[SIM_NODES]; node++) {
        disk_crash(node->id);
        disk_damage(node->id);
        start_node(node); /* it may refuse to start; if it does start, the rules of a restart hold */
    }
    printf("seed %lu: %lu commands, %lu reads, %lu changes, %lu crashes, %lu snapshots sent, trace %08lx\n", seed,
           (unsigned long)run.done[REQUEST_COMMAND], (unsigned long)run.done[REQUEST_READ],
           (unsigned long)run.done[REQUEST_CHANGE], (unsigned long)run.crashes, (unsigned long)run.installs,
           (unsigned long)run.trace);
}

static unsigned long parse_number(const char *text)
{
    char *end = NULL;
    const unsigned long number = strtoul(text, &end, 10);
    if (*text < '0' || *text > '9' || *end != '\0' || number == 0 || number > INT32_MAX) {
        fprintf(stderr, "usage: host_sim [FIRST_SEED [COUNT]], both from 1 to 2147483647\n");
        exit(2);
    }
    return number;
}

int main(int argc, char **argv)
{
    const unsigned long first = argc > 1 ? parse_number(argv[1]) : 1;
    const unsigned long count = argc > 2 ? parse_number(argv[2]) : 1;
    for (unsigned long seed = first; seed < first + count; seed++) {
        run_seed(seed);
    }
    printf("no rule was broken\n");
    return 0;
}
