/* The shortcuts of a calm core are taken under ordinary load, and do what the full step does. both_ways.c compares the
 * two; these tests lead cores to the edge of every condition: ordinary events, of which some have one wrong field,
 * between rare ones that disturb the calm. */
#include "both_ways.h"
#include "core_rig.h"
#include "parts.h"

#include <criterion/criterion.h>

static uint64_t random_state;
static uint64_t odd_one_in; /* how often a field is wrong; 0: never */

static uint64_t below(uint64_t bound)
{
    random_state = random_state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (random_state >> 24) % bound;
}

/* Usually returns the value, and sometimes one near it. */
static uint64_t about(uint64_t value)
{
    return odd_one_in == 0 || below(odd_one_in) != 0 ? value : value + below(5) - 2;
}

static void step(struct rig *rig, struct dgraft_event event)
{
    const enum dgraft_status status = rig_try(rig, event);
    cr_assert(status == DGRAFT_OK || odd_one_in != 0);
}

static void receive(struct rig *rig, struct dgraft_message message)
{
    const struct peer *peer = dgraft_core_peer(rig->core, message.from);
    message.store = about(peer != NULL ? peer->store : 0);
    message.generation = about(0) != 0;
    message.from = (dgraft_node_id)about(message.from);
    message.type = about(0) == 0 ? message.type : DGRAFT_MESSAGE_READ_ANSWER;
    step(rig, (struct dgraft_event){.kind = DGRAFT_EVENT_RECEIVE, .u.receive = message});
}

static void durable(struct rig *rig)
{
    step(rig, (struct dgraft_event){.kind = DGRAFT_EVENT_DURABLE, .u.durable.seq = about(rig->written)});
}

static void applied(struct rig *rig)
{
    step(rig, (struct dgraft_event){.kind = DGRAFT_EVENT_APPLIED, .u.applied.index = about(rig->core->apply_sent)});
}

static void propose(struct rig *rig)
{
    struct dgraft_entry entries[4];
    for (size_t i = 0; i < 4; i++) {
        entries[i] = (struct dgraft_entry){.payload_bytes = (uint32_t)about(100)};
    }
    const struct dgraft_event_propose proposal = {.entries = about(0) == 0 ? entries : NULL,
                                                  .count = (uint32_t)about(2),
                                                  .kind = (enum dgraft_entry_kind)about(DGRAFT_ENTRY_COMMAND),
                                                  .id = below(9)};
    step(rig, (struct dgraft_event){.kind = DGRAFT_EVENT_PROPOSE, .u.propose = proposal});
}

/* Answers the SEND that the first peer waits for, if any. Sometimes answers an old one again. */
static void sent(struct rig *rig)
{
    const struct dgraft_core *core = rig->core;
    const struct peer *first = &core->peers[0];
    struct dgraft_event_sent answer = {
        .term = about(core->term), .prev = about(first->pending_prev), .last = about(first->pending_last), .bytes = 99};
    for (uint32_t i = 0; i < core->peer_count; i++) {
        if (core->peers[i].pending_prev == first->pending_prev) {
            answer.receivers |= dgraft_node_set_of(core->peers[i].id);
        }
    }
    answer.receivers = about(answer.receivers);
    if (first->send_pending || about(0) != 0) {
        step(rig, (struct dgraft_event){.kind = DGRAFT_EVENT_SENT, .u.sent = answer});
    }
}

static void acknowledge(struct rig *rig, const struct peer *peer)
{
    receive(rig, rig_ack(peer->id, about(rig->core->term), about(peer->next - 1), about(rig->core->round)));
}

static void append(struct rig *rig)
{
    const struct dgraft_core *core = rig->core;
    struct dgraft_entry entries[4];
    struct dgraft_membership members = core->membership;
    const struct dgraft_position prev = {about(core->last.index), about(core->last.term)};
    struct dgraft_message message = rig_append(2, about(core->term), prev, entries, (uint32_t)about(2), core->term);
    struct dgraft_append *body = &message.u.append;
    body->commit = about(prev.index + (odd_one_in == 0 ? 0 : below(3)));
    body->round = about(core->leader_round);
    body->entries = about(0) == 0 ? entries : NULL;
    body->membership_count = about(0) != 0;
    body->memberships = &members;
    if (body->count > 0) {
        struct dgraft_entry *entry = &entries[body->count - 1];
        members.index = entry->index;
        entry->index = about(entry->index);
        entry->term = about(entry->term);
        entry->kind = about(body->membership_count) == 0 ? DGRAFT_ENTRY_COMMAND : DGRAFT_ENTRY_MEMBERSHIP;
    }
    receive(rig, message);
}

static void snapshot(struct rig *rig)
{
    const dgraft_index index = rig->core->applied;
    const struct dgraft_snapshot made = {.position = {index, dgraft_core_term_at(rig->core, index)}, .size = 1};
    step(rig, (struct dgraft_event){.kind = DGRAFT_EVENT_SNAPSHOT, .u.snapshot.snapshot = made});
}

static void change(struct rig *rig)
{
    struct dgraft_membership target = {.voters = rig->core->membership.voters};
    if (below(2) == 0) {
        target.learners = dgraft_node_set_of(6);
    } else {
        target.voters &= ~dgraft_node_set_of(1 + (dgraft_node_id)below(3));
    }
    step(rig, (struct dgraft_event){.kind = DGRAFT_EVENT_CHANGE, .u.change.target = target});
}

static void disturb(struct rig *rig)
{
    const struct dgraft_core *core = rig->core;
    const struct dgraft_position last = core->last;
    struct dgraft_message message = rig_refuse(3, core->term, about(last.index), core->compacted, core->round);
    switch (below(12)) {
    case 0:
        step(rig, (struct dgraft_event){.kind = DGRAFT_EVENT_READ, .u.read.id = 1});
        break;
    case 1:
        step(rig, (struct dgraft_event){.kind = DGRAFT_EVENT_DISK, .u.disk.full = below(2) == 0});
        break;
    case 2:
        step(rig, (struct dgraft_event){.kind = DGRAFT_EVENT_TRANSFER, .u.transfer.target = 3});
        break;
    case 3:
        step(rig, (struct dgraft_event){.kind = below(2) == 0 ? DGRAFT_EVENT_POISONED : DGRAFT_EVENT_DAMAGED});
        break;
    case 4:
        change(rig);
        break;
    case 5:
        message.u.append_refuse.reason = below(2) == 0 ? DGRAFT_REFUSE_FULL : DGRAFT_REFUSE_MISMATCH;
        receive(rig, message);
        break;
    case 6:
        message.type = DGRAFT_MESSAGE_READ_REQUEST;
        message.u.read_request.token = 1 + below(99);
        receive(rig, message);
        break;
    case 7:
        rig->now += below(200) * MS;
        receive(rig, rig_vote_request(3, core->term, last.index, last.term));
        break;
    case 8:
        rig->now = rig->actions->wake_at_ns == DGRAFT_CORE_NEVER ? rig->now : rig->actions->wake_at_ns - below(2);
        break;
    case 9:
        rig->now += below(3) * MS;
        break;
    default:
        snapshot(rig);
    }
}

static void ordinary_event(struct rig *rig, bool leads)
{
    const uint64_t choice = below(8);
    if (choice == 0) {
        applied(rig);
    } else if (choice == 1) {
        durable(rig);
    } else if (!leads) {
        (choice < 5 ? append : durable)(rig);
    } else if (choice < 5) {
        (choice == 2 ? propose : sent)(rig);
    } else if (rig->core->peer_count > 0) {
        acknowledge(rig, &rig->core->peers[below(rig->core->peer_count)]);
    }
}

static void open_core(struct rig *rig, bool leads, uint32_t voters, const struct dgraft_config *config)
{
    struct dgraft_entry noop;
    const struct rig_start start = {
        .self = 1, .voters = voters, .term = 2, .last = 1, .runs = {{1, 1}}, .run_count = 1};
    rig_open_config(rig, &start, config);
    if (leads) {
        rig_lead_and_commit(rig);
        return;
    }
    struct dgraft_message first = rig_append(2, 2, rig->core->last, &noop, 1, 2);
    first.u.append.commit = 1;
    rig_receive(rig, first);
}

/* Opens a leader that has committed nothing yet, or a voter or learner whose log no leader has verified. */
static void open_unsettled(struct rig *rig, bool leads, const struct dgraft_config *config)
{
    struct rig_start start = {.self = 1, .term = 2, .last = 3, .commit = below(4), .runs = {{1, 2}}, .run_count = 1};
    start.membership = (struct dgraft_membership){.index = 1, .voters = 7};
    if (!leads && below(2) == 0) {
        start.membership = (struct dgraft_membership){.index = 1, .voters = 4 + 2 * below(2), .learners = 1};
    }
    rig_open_config(rig, &start, config);
    if (leads) {
        rig_lead(rig);
    } else {
        rig_receive(rig, rig_append(2, 2, (struct dgraft_position){1 + below(3), 2}, NULL, 0, 2));
    }
}

static struct dgraft_config tight_config(void)
{
    struct dgraft_config config;
    dgraft_config_defaults(&config, 1);
    config.members_max = 6;
    config.runs_max = 8;
    config.inflight_max = 1 + (uint32_t)below(4);
    config.inflight_bytes_max = 99 * (1 + below(4));
    config.entry_bytes_max = 101;
    config.uncommitted_bytes_max = 328 * (1 + below(4));
    config.compact_tail = below(3);
    config.write_stall_ns = below(2) * MS;
    config.heartbeat_interval_ns = below(16) == 0 ? 31 : config.heartbeat_interval_ns;
    return config;
}

Test(shortcuts, are_taken_by_every_step_under_ordinary_load)
{
    struct dgraft_config config;
    struct rig leader;
    struct rig follower;
    dgraft_config_defaults(&config, 1);
    config.write_stall_ns = 1000 * MS;
    odd_one_in = 0;
    open_core(&leader, true, 3, &config);
    open_core(&follower, false, 3, &config);
    const uint64_t before = both_ways_shortcuts();
    for (int i = 0; i < 100; i++) {
        propose(&leader);
        sent(&leader);
        durable(&leader);
        append(&follower);
        durable(&follower);
        applied(&follower);
        acknowledge(&leader, &leader.core->peers[0]);
        acknowledge(&leader, &leader.core->peers[1]);
        applied(&leader);
    }
    cr_assert_eq(both_ways_shortcuts() - before, 900u);
    cr_assert_eq(leader.core->applied, 202u);
    cr_assert_eq(follower.core->applied, 200u);
    rig_close(&leader);
    rig_close(&follower);
}

Test(shortcuts, do_what_the_full_step_does_near_every_condition)
{
    const uint64_t runs = EVERY == 1 ? 20000 : 2000;
    for (uint64_t seed = 1; seed <= runs; seed++) {
        struct rig rig;
        random_state = seed * UINT64_C(0x9e3779b97f4a7c15);
        odd_one_in = 8 + below(100);
        const bool leads = below(3) != 0;
        const struct dgraft_config config = tight_config();
        if (below(3) == 0) {
            open_unsettled(&rig, leads, &config);
        } else {
            open_core(&rig, leads, 2 + (uint32_t)below(4), &config);
        }
        for (int i = 0; i < 80; i++) {
            rig.now = about(rig.now + 2);
            if (below(20) == 0) {
                disturb(&rig);
            }
            ordinary_event(&rig, leads);
        }
        rig_close(&rig);
    }
    cr_assert_gt(both_ways_shortcuts(), 5 * runs);
}

/* Events reach these states only together with others that end the calm, so the test makes each by itself. */
#define ENDS_CALM(leads, change)                                                                                       \
    do {                                                                                                               \
        struct rig rig;                                                                                                \
        open_core(&rig, leads, 3, &config);                                                                            \
        struct dgraft_core *core = rig.core;                                                                           \
        cr_assert(dgraft_core_calm(core));                                                                             \
        change;                                                                                                        \
        cr_assert(!dgraft_core_calm(core), "%s", #change);                                                             \
        rig_close(&rig);                                                                                               \
    } while (0)

Test(shortcuts, are_not_taken_while_anything_else_waits)
{
    struct dgraft_config config;
    dgraft_config_defaults(&config, 1);
    ENDS_CALM(true, core->poisoned = true);
    ENDS_CALM(true, core->repairing = true);
    ENDS_CALM(true, core->departing = 8);
    ENDS_CALM(true, core->commit = 1);
    ENDS_CALM(true, core->membership.outgoing = 3);
    ENDS_CALM(true, core->peers[1].match = 1);
    ENDS_CALM(true, core->peers[1].probing = true);
    ENDS_CALM(true, core->peers[1].snapshot_wanted = true);
    ENDS_CALM(true, core->peers[1].went_back = true);
    ENDS_CALM(true, core->compacted.index = 3);
    ENDS_CALM(false, core->disk_full = true);
    ENDS_CALM(false, core->grant_due = true);
    ENDS_CALM(false, core->vote = 3);
    ENDS_CALM(false, core->role = DGRAFT_ROLE_PRE_CANDIDATE);
    ENDS_CALM(false, core->ack_due = true);
    ENDS_CALM(false, core->refuse_due = true);
    ENDS_CALM(false, core->snapshot_ack_due = true);
    ENDS_CALM(false, core->membership.index = 2);
}

Test(shortcuts, of_a_core_from_a_file_are_refused_unless_it_is_calm)
{
    struct dgraft_config config;
    struct rig rig;
    dgraft_config_defaults(&config, 1);
    open_core(&rig, false, 3, &config);
    cr_assert_neq(rig.core->calm_until_ns, 0u);
    cr_assert_not_null(dgraft_core_adopt(rig.core, &rig.config));
    rig.core->calm_until_ns++;
    cr_assert_null(dgraft_core_adopt(rig.core, &rig.config));
    rig.core->calm_until_ns--;
    rig.core->leader = 0;
    cr_assert_null(dgraft_core_adopt(rig.core, &rig.config));
    cr_assert_not_null(dgraft_core_init(rig.core, &rig.config));
    rig.core->calm_until_ns = 1;
    cr_assert_null(dgraft_core_adopt(rig.core, &rig.config));
    rig_close(&rig);
}
