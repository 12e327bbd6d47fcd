/* A program for the core of version 0.1.0: its own host for four cores, with logs and messages in memory, and stores
 * that have no identity. Three nodes elect a leader and commit; a fourth joins and is promoted; then the leader is
 * lost, and the other three need each other's votes.
 */
#include <dgraft/core.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NODES      5 /* ids 1 to 4 */
#define ENTRIES    256
#define LETTERS    4096
#define TIMEOUT_NS UINT64_C(150000000)

struct node {
    struct dgraft_core *core; /* NULL: it is down */
    struct dgraft_actions *actions;
    struct dgraft_entry log[ENTRIES]; /* log[i] is entry i */
    struct dgraft_membership memberships[ENTRIES];
    dgraft_index last;
    unsigned commands; /* applied */
};

struct letter {
    dgraft_node_id to;
    struct dgraft_event event;
    struct dgraft_entry entries[ENTRIES];
    struct dgraft_membership memberships[ENTRIES];
};

static struct node nodes[NODES];
static struct letter letters[LETTERS]; /* a ring */
static unsigned head, tail;
static dgraft_time_ns now_ns = 1000;

static void fail(const char *what)
{
    (void)fprintf(stderr, "%s\n", what);
    exit(1);
}

static struct letter *post(dgraft_node_id to, enum dgraft_event_kind kind)
{
    struct letter *letter = &letters[tail++ % LETTERS];
    if (tail - head > LETTERS) {
        fail("too many messages");
    }
    letter->to = to;
    memset(&letter->event, 0, sizeof letter->event);
    letter->event.kind = kind;
    return letter;
}

static void append(struct node *node, const struct dgraft_event *event, const struct dgraft_action_write *write)
{
    const bool received = event->kind == DGRAFT_EVENT_RECEIVE;
    const struct dgraft_entry *entries = received ? event->u.receive.u.append.entries : event->u.propose.entries;
    const struct dgraft_membership *memberships = received ? event->u.receive.u.append.memberships : NULL;
    for (uint32_t i = 0; received && write->made == 0 && i < write->skip; i++) {
        memberships += entries[i].kind == DGRAFT_ENTRY_MEMBERSHIP;
    }
    node->last = write->keep;
    for (uint32_t i = 0; i < write->count; i++) {
        struct dgraft_entry *entry = &node->log[++node->last];
        if (write->made != 0) {
            *entry = (struct dgraft_entry){.kind = write->made};
            node->memberships[node->last] = *dgraft_core_membership(node->core);
        } else {
            *entry = entries[write->skip + i];
            if (received && entry->kind == DGRAFT_ENTRY_MEMBERSHIP) {
                node->memberships[node->last] = *memberships++;
            }
        }
        entry->index = node->last;
        entry->term = write->entry_term != 0 ? write->entry_term : entry->term;
    }
}

static void deliver(dgraft_node_id self, struct dgraft_action_send *send)
{
    struct node *node = &nodes[self];
    const bool carries =
        send->message.type == DGRAFT_MESSAGE_APPEND && send->last.index > send->message.u.append.prev.index;
    for (dgraft_node_id to = 1; to < NODES; to++) {
        if (!dgraft_node_set_has(send->receivers, to) || nodes[to].core == NULL) {
            continue;
        }
        struct letter *letter = post(to, DGRAFT_EVENT_RECEIVE);
        struct dgraft_append *append = &letter->event.u.receive.u.append;
        letter->event.u.receive = send->message;
        for (dgraft_index i = append->prev.index + 1; carries && i <= send->last.index; i++) {
            letter->entries[append->count++] = node->log[i];
            if (node->log[i].kind == DGRAFT_ENTRY_MEMBERSHIP) {
                letter->memberships[append->membership_count++] = node->memberships[i];
            }
        }
        if (carries) {
            append->entries = letter->entries;
            append->memberships = letter->memberships;
        }
    }
    if (carries) {
        struct dgraft_event_sent *sent = &post(self, DGRAFT_EVENT_SENT)->event.u.sent;
        *sent = (struct dgraft_event_sent){send->receivers, send->message.term, send->message.u.append.prev.index,
                                           send->last.index, 0};
    }
}

static void step(dgraft_node_id id, struct dgraft_event *event)
{
    struct node *node = &nodes[id];
    event->now_ns = now_ns;
    if (dgraft_step(node->core, event, node->actions) != DGRAFT_OK) {
        fail("a step is refused");
    }
    for (uint32_t i = 0; i < node->actions->count; i++) {
        struct dgraft_action *action = &node->actions->items[i];
        if (action->kind == DGRAFT_ACTION_WRITE) {
            append(node, event, &action->u.write);
            post(id, DGRAFT_EVENT_DURABLE)->event.u.durable.seq = action->u.write.seq;
        } else if (action->kind == DGRAFT_ACTION_SEND) {
            deliver(id, &action->u.send);
        } else if (action->kind == DGRAFT_ACTION_APPLY) {
            for (dgraft_index at = action->u.apply.first; at <= action->u.apply.last; at++) {
                node->commands += node->log[at].kind == DGRAFT_ENTRY_COMMAND;
            }
            post(id, DGRAFT_EVENT_APPLIED)->event.u.applied.index = action->u.apply.last;
        } else if (action->kind == DGRAFT_ACTION_LOOKUP) {
            const struct dgraft_entry *entry = &node->log[action->u.lookup.index];
            post(id, DGRAFT_EVENT_TERM)->event.u.term.position = (struct dgraft_position){entry->index, entry->term};
        }
    }
}

/* Founders know each other from entry 1; the fourth knows nobody. */
static void begin(dgraft_node_id id, dgraft_node_set founders)
{
    struct node *node = &nodes[id];
    const struct dgraft_term_run run = {.first = 1, .term = 1};
    struct dgraft_event start = {.kind = DGRAFT_EVENT_START};
    struct dgraft_config config;
    dgraft_config_defaults(&config, id);
    node->core = dgraft_core_init(malloc(dgraft_core_size(&config)), &config);
    node->actions = dgraft_actions_init(malloc(dgraft_actions_size(&config)), &config);
    if (founders != 0) {
        start.u.start.term = 1;
        start.u.start.last = start.u.start.floor = (struct dgraft_position){1, 1};
        start.u.start.runs = &run;
        start.u.start.run_count = 1;
        start.u.start.membership = (struct dgraft_membership){.index = 1, .voters = founders};
        node->log[1] = (struct dgraft_entry){.index = 1, .term = 1, .kind = DGRAFT_ENTRY_MEMBERSHIP};
        node->memberships[1] = start.u.start.membership;
        node->last = 1;
    }
    step(id, &start);
}

/* Lets time pass until `count` nodes have applied so many commands; returns the leader. */
static dgraft_node_id run_until(unsigned count, unsigned commands, dgraft_node_set voters)
{
    const dgraft_time_ns limit = now_ns + 200 * TIMEOUT_NS;
    struct dgraft_core_status status;
    while (now_ns < limit) {
        dgraft_node_id leader = 0;
        unsigned there = 0;
        for (; head != tail; head++) {
            struct letter *letter = &letters[head % LETTERS];
            if (nodes[letter->to].core != NULL) {
                step(letter->to, &letter->event);
            }
        }
        now_ns += 1000000;
        for (dgraft_node_id id = 1; id < NODES; id++) {
            if (nodes[id].core == NULL) {
                continue;
            }
            if (nodes[id].actions->wake_at_ns <= now_ns) {
                step(id, &(struct dgraft_event){.kind = DGRAFT_EVENT_WAKE});
            }
            dgraft_core_status(nodes[id].core, &status);
            there += nodes[id].commands == commands;
            leader = status.role == DGRAFT_ROLE_LEADER && status.membership.voters == voters ? id : leader;
        }
        if (there >= count && leader != 0 && head == tail) {
            return leader;
        }
    }
    fail("time is up");
    return 0;
}

static void propose(dgraft_node_id leader)
{
    const struct dgraft_entry entry = {.kind = DGRAFT_ENTRY_COMMAND, .payload_bytes = 5};
    struct dgraft_event event = {.kind = DGRAFT_EVENT_PROPOSE};
    event.u.propose = (struct dgraft_event_propose){&entry, 1, DGRAFT_ENTRY_COMMAND, 1};
    step(leader, &event);
}

int main(void)
{
    for (dgraft_node_id id = 1; id <= 3; id++) {
        begin(id, 0x7);
    }
    dgraft_node_id leader = run_until(3, 0, 0x7);
    propose(leader);
    leader = run_until(3, 1, 0x7);

    begin(4, 0);
    struct dgraft_event change = {.kind = DGRAFT_EVENT_CHANGE};
    change.u.change.id = 1;
    change.u.change.target = (struct dgraft_membership){.voters = 0x7, .learners = 0x8, .promote = 0x8};
    step(leader, &change);
    leader = run_until(4, 1, 0xf);
    propose(leader);
    leader = run_until(4, 2, 0xf);

    nodes[leader].core = NULL;
    leader = run_until(3, 2, 0xf);
    propose(leader);
    leader = run_until(3, 3, 0xf);
    (void)printf("node %u leads, and three nodes have applied three commands\n", (unsigned)leader);
    return 0;
}
