/* Three cores keep a counter in one program, which needs only printf and abort. They elect a leader and commit, lose
 * the leader, elect another and commit again. Then the lost node returns and catches up. docs/core.md has the commands.
 *
 * Clock, network and disks are simulated, so every platform prints the same trace. To run one node on each device,
 * replace the parts marked PLATFORM. ../own_loop.c is the same loop with a real clock, socket and journal.
 *
 * The members are fixed, and there are no snapshots: the log holds LOG_MAX entries. */
#include "dgraft_core.h"

#include <stdio.h>
#include <stdlib.h>

enum { MEMBERS = 3, LOG_MAX = 32, RUNS = 8, SLOTS_MAX = 4, FOLLOWING_MAX = 16, PACKETS_MAX = 32 };
enum { MILLISECOND_NS = 1000000 };

struct slot { /* an entry, and its command, which the core never sees */
    struct dgraft_entry entry;
    uint32_t amount;
};

struct disk { /* what must survive a crash */
    dgraft_term term;
    dgraft_node_id vote;
    uint32_t starts; /* how often the node has started */
    dgraft_index last;
    struct slot log[LOG_MAX + 1]; /* by index, from 1 on */
};

struct packet {
    dgraft_node_id to;
    struct dgraft_message message;
    uint32_t count;
    struct slot slots[SLOTS_MAX];
};

struct node {
    dgraft_node_id id;
    bool is_running;
    bool is_leader;
    uint32_t counter; /* the state machine */
    struct disk disk;
    struct dgraft_core *core;
    struct dgraft_actions *actions;
    _Alignas(max_align_t) unsigned char core_memory[16 * 1024];
    _Alignas(max_align_t) unsigned char actions_memory[10 * 1024];
    struct dgraft_event following[FOLLOWING_MAX]; /* answers to actions: the core gets them after the last action */
    unsigned following_count;
};

static struct node nodes[MEMBERS];
static struct packet packets[PACKETS_MAX]; /* the network: a ring */
static unsigned packets_sent, packets_delivered;
static unsigned now_ms;

static _Noreturn void fail(const char *what)
{
    (void)fprintf(stderr, "%s\n", what);
    abort();
}

static void demand(bool good, const char *what)
{
    if (!good) {
        fail(what);
    }
}

static void trace(const struct node *node, const char *what, uint64_t number)
{
    (void)printf("%4u ms  node %u %s %u\n", now_ms, (unsigned)node->id, what, (unsigned)number);
}

/* PLATFORM: a clock that never steps back or wraps around. */
static dgraft_time_ns now_ns(void)
{
    return (dgraft_time_ns)now_ms * MILLISECOND_NS;
}

/* PLATFORM: encode the packet, add a checksum, and send it. It may be lost, late or duplicated. */
static void transmit(const struct packet *packet)
{
    if (packets_sent - packets_delivered < PACKETS_MAX) {
        packets[packets_sent++ % PACKETS_MAX] = *packet;
    }
}

/* PLATFORM: return only when term, vote and entries would survive a power failure. `slots` came with the event. */
static void save(struct disk *disk, const struct dgraft_action_write *write, const struct slot *slots)
{
    demand(write->keep + write->count <= LOG_MAX, "the log is full");
    disk->term = write->term;
    disk->vote = write->vote;
    disk->last = write->keep;
    for (uint32_t i = 0; i < write->count; i++) {
        struct slot slot = {.entry = {.kind = write->made}}; /* a new leader's first entry */
        if (write->made == 0) {
            if (slots == NULL) {
                fail("the event brought no entries");
            }
            slot = slots[write->skip + i];
        }
        if (write->entry_term != 0) {
            slot.entry.term = write->entry_term;
        }
        slot.entry.index = ++disk->last;
        disk->log[disk->last] = slot;
    }
}

/* The core's actions. */

static void follow(struct node *node, struct dgraft_event event)
{
    demand(node->following_count < FOLLOWING_MAX, "too many events at once");
    node->following[node->following_count++] = event;
}

static void carry_out_send(struct node *node, const struct dgraft_action_send *send)
{
    struct packet packet = {.message = send->message};
    if (send->message.type == DGRAFT_MESSAGE_APPEND && send->last.index > send->message.u.append.prev.index) {
        const dgraft_index prev = send->message.u.append.prev.index;
        while (packet.count < SLOTS_MAX && prev + packet.count < send->last.index) { /* the rest goes with the next */
            packet.slots[packet.count] = node->disk.log[prev + packet.count + 1];
            packet.count++;
        }
        follow(node, (struct dgraft_event){.kind = DGRAFT_EVENT_SENT,
                                           .u.sent = {.receivers = send->receivers,
                                                      .term = send->message.term,
                                                      .prev = prev,
                                                      .last = prev + packet.count,
                                                      .bytes = packet.count * sizeof packet.slots[0].amount}});
    }
    for (dgraft_node_set left = send->receivers; left != 0; left &= left - 1) {
        packet.to = dgraft_node_set_first(left);
        transmit(&packet);
    }
}

/* These entries are committed. A program would answer its clients here. */
static void carry_out_apply(struct node *node, const struct dgraft_action_apply *apply)
{
    for (dgraft_index i = apply->first; i <= apply->last; i++) {
        if (node->disk.log[i].entry.kind == DGRAFT_ENTRY_COMMAND) {
            node->counter += node->disk.log[i].amount;
            trace(node, "applies a committed command: the counter is", node->counter);
        }
    }
    follow(node, (struct dgraft_event){.kind = DGRAFT_EVENT_APPLIED, .u.applied.index = apply->last});
}

static void carry_out(struct node *node, const struct dgraft_action *action, const struct slot *slots)
{
    struct dgraft_position position = {0, 0};
    switch (action->kind) {
    case DGRAFT_ACTION_WRITE:
        save(&node->disk, &action->u.write, slots);
        follow(node, (struct dgraft_event){.kind = DGRAFT_EVENT_DURABLE, .u.durable.seq = action->u.write.seq});
        break;
    case DGRAFT_ACTION_SEND:
        carry_out_send(node, &action->u.send);
        break;
    case DGRAFT_ACTION_APPLY:
        carry_out_apply(node, &action->u.apply);
        break;
    case DGRAFT_ACTION_LOOKUP:
        position.index = action->u.lookup.index;
        if (position.index <= node->disk.last) {
            position.term = node->disk.log[position.index].entry.term;
        }
        follow(node, (struct dgraft_event){.kind = DGRAFT_EVENT_TERM, .u.term.position = position});
        break;
    case DGRAFT_ACTION_NOTICE:
        if (action->u.notice.kind == DGRAFT_NOTICE_ROLE) {
            node->is_leader = action->u.notice.after == DGRAFT_ROLE_LEADER;
        }
        break;
    default: /* nobody here waits for ACCEPTED, OUTCOME or READ_READY; the rest is about snapshots and repair */
        break;
    }
}

/* Tells the core of an event, and of all that follows from it. `slots` are the entries that the event brings. */
static void step(struct node *node, struct dgraft_event event, const struct slot *slots)
{
    node->following_count = 0;
    for (unsigned next = 0;; next++) {
        event.now_ns = now_ns();
        demand(dgraft_step(node->core, &event, node->actions) == DGRAFT_OK, "the core refused an event");
        for (uint32_t i = 0; i < node->actions->count; i++) {
            carry_out(node, &node->actions->items[i], slots);
        }
        if (next == node->following_count) {
            return;
        }
        event = node->following[next];
    }
}

/* The core's events. */

/* Only before a node's first start. Every log begins with the same entry, which stands for the members. */
static void format(struct disk *disk)
{
    *disk = (struct disk){.term = 1, .last = 1};
    disk->log[1].entry = (struct dgraft_entry){.index = 1, .term = 1, .kind = DGRAFT_ENTRY_MEMBERSHIP};
}

/* Makes a new core from what the disk holds. The core will have all committed commands applied again. */
static void start(struct node *node)
{
    struct disk *disk = &node->disk;
    struct dgraft_config config;
    dgraft_config_defaults(&config, node->id);
    /* The seed must differ between nodes, or their elections collide. It must be new at every start, or a late answer
     * from before the restart could make a read stale. A random number will do, too. */
    disk->starts++; /* PLATFORM: make this count durable before START */
    config.seed = (uint64_t)disk->starts << 8 | node->id;
    config.members_max = MEMBERS;
    config.runs_max = RUNS;
    config.inflight_max = 4;
    config.reads_max = 1;
    demand(dgraft_config_check(&config, NULL) == DGRAFT_OK, "the configuration is invalid");
    demand(dgraft_core_size(&config) <= sizeof node->core_memory, "core_memory is too small");
    demand(dgraft_actions_size(&config) <= sizeof node->actions_memory, "actions_memory is too small");
    node->core = dgraft_core_init(node->core_memory, &config);
    node->actions = dgraft_actions_init(node->actions_memory, &config);
    node->is_running = true;
    node->is_leader = false;
    node->counter = 0;

    struct dgraft_term_run runs[RUNS]; /* where the newest terms begin in the log, filled from the end */
    uint32_t oldest = RUNS;
    for (dgraft_index i = disk->last; i >= 1 && oldest > 0; i--) {
        if (i == 1 || disk->log[i - 1].entry.term != disk->log[i].entry.term) {
            runs[--oldest] = (struct dgraft_term_run){.first = i, .term = disk->log[i].entry.term};
        }
    }
    const struct dgraft_position last = {disk->last, disk->log[disk->last].entry.term};
    const struct dgraft_event_start found = {.term = disk->term,
                                             .vote = disk->vote,
                                             .last = last,
                                             .floor = last,
                                             .commit = 1,
                                             .applied = 1,
                                             .runs = runs + oldest,
                                             .run_count = RUNS - oldest,
                                             .membership = {.index = 1, .voters = (1u << MEMBERS) - 1}};
    trace(node, "starts with a log that ends at", disk->last);
    step(node, (struct dgraft_event){.kind = DGRAFT_EVENT_START, .u.start = found}, NULL);
}

/* PLATFORM: call this for each packet that arrives, after checking its checksum and that count <= SLOTS_MAX. */
static void receive(struct node *node, const struct packet *packet)
{
    struct dgraft_entry entries[SLOTS_MAX];
    struct dgraft_event event = {.kind = DGRAFT_EVENT_RECEIVE, .u.receive = packet->message};
    if (packet->message.type == DGRAFT_MESSAGE_APPEND) {
        for (uint32_t i = 0; i < packet->count; i++) {
            entries[i] = packet->slots[i].entry;
        }
        event.u.receive.u.append.entries = entries;
        event.u.receive.u.append.count = packet->count;
    }
    step(node, event, packet->slots);
}

/* Only the leader accepts a command. */
static void propose(struct node *node, uint32_t amount)
{
    const struct slot slot = {.entry = {.kind = DGRAFT_ENTRY_COMMAND, .payload_bytes = sizeof amount},
                              .amount = amount};
    const struct dgraft_event_propose proposal = {.entries = &slot.entry, .count = 1, .kind = DGRAFT_ENTRY_COMMAND};
    trace(node, "proposes to add", amount);
    step(node, (struct dgraft_event){.kind = DGRAFT_EVENT_PROPOSE, .u.propose = proposal}, &slot);
}

/* The simulation. */

/* PLATFORM: wait for a packet or for wake_at_ns. Here each packet takes a millisecond. */
static void run_for(unsigned milliseconds)
{
    while (milliseconds-- > 0) {
        now_ms++;
        for (const unsigned sent = packets_sent; packets_delivered != sent;) {
            const struct packet packet = packets[packets_delivered++ % PACKETS_MAX];
            if (nodes[packet.to - 1].is_running) {
                receive(&nodes[packet.to - 1], &packet);
            }
        }
        for (struct node *node = nodes; node < nodes + MEMBERS; node++) {
            if (node->is_running && now_ns() >= node->actions->wake_at_ns) {
                step(node, (struct dgraft_event){.kind = DGRAFT_EVENT_WAKE}, NULL);
            }
        }
    }
}

static struct node *await_leader(void)
{
    for (;;) {
        demand(now_ms < 5000, "no leader was elected");
        run_for(1);
        for (struct node *node = nodes; node < nodes + MEMBERS; node++) {
            if (node->is_running && node->is_leader) {
                trace(node, "leads in term", node->disk.term);
                return node;
            }
        }
    }
}

int main(void)
{
    for (unsigned i = 0; i < MEMBERS; i++) {
        nodes[i].id = i + 1;
        format(&nodes[i].disk);
        start(&nodes[i]);
    }
    struct node *first = await_leader();
    propose(first, 1);
    run_for(100);

    trace(first, "is lost in term", first->disk.term);
    first->is_running = false;
    propose(await_leader(), 10);
    run_for(100);

    start(first);
    run_for(500);
    for (unsigned i = 0; i < MEMBERS; i++) {
        demand(nodes[i].counter == 11, "a node lacks a command");
    }
    (void)printf("all three nodes have counted to 11, with %u packets\n", packets_sent);
    return 0;
}
