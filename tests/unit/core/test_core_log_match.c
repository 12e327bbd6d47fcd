/* A log with more uncommitted terms than the core remembers: what it compares, what it asks the host for, and that
 * nothing is truncated on the word of a term that it does not know. */
#include "core_snapshot_rig.h"

#include <criterion/criterion.h>
#include <string.h>

#define AT(index, term) ((struct dgraft_position){index, term})

/* Node 1 of three, in term 20, with entries 1 to 14, each of its own term; those of 1 to 6 are forgotten. */
static void open_forgetful(struct rig *rig)
{
    struct dgraft_config config;
    struct rig_start start = {.self = 1, .voters = 3, .term = 20, .last = 14, .run_count = 14};
    dgraft_config_defaults(&config, 1);
    config.runs_max = 8;
    for (uint32_t i = 0; i < 14; i++) {
        start.runs[i] = (struct dgraft_term_run){.first = i + 1, .term = i + 1};
    }
    rig_open_config(rig, &start, &config);
    cr_assert_eq(dgraft_core_term_at(rig->core, 6), 0u);
    cr_assert_eq(dgraft_core_term_at(rig->core, 7), 7u);
}

/* Entries of leader 2 in term 21: from prev on, of these terms. */
static void append(struct rig *rig, struct dgraft_position prev, const dgraft_term *terms, uint32_t count)
{
    struct dgraft_entry entries[16];
    struct dgraft_message message = rig_append(2, 21, prev, entries, count, 1);
    for (uint32_t i = 0; i < count; i++) {
        entries[i].term = terms[i];
    }
    rig_receive(rig, message);
}

static void told(struct rig *rig, struct dgraft_position position)
{
    struct dgraft_event event = {.kind = DGRAFT_EVENT_TERM};
    event.u.term.position = position;
    rig_step(rig, event);
}

static dgraft_index looked_up(const struct rig *rig)
{
    const struct dgraft_action *lookup = rig_action(rig, DGRAFT_ACTION_LOOKUP, 0);
    return lookup == NULL ? 0 : lookup->u.lookup.index;
}

/* What the core wants written; all zero when there is nothing. */
static struct dgraft_action_write written(const struct rig *rig)
{
    const struct dgraft_action *write = rig_action(rig, DGRAFT_ACTION_WRITE, 0);
    return write == NULL ? (struct dgraft_action_write){0} : write->u.write;
}

static dgraft_index acknowledged(const struct rig *rig)
{
    const struct dgraft_action_send *send = rig_sent(rig, DGRAFT_MESSAGE_APPEND_ACK, 2);
    return send == NULL ? 0 : send->message.u.append_ack.match;
}

Test(forgotten_terms, keep_nobody_from_leading)
{
    struct rig rig;
    open_forgetful(&rig);
    rig_lead_and_commit(&rig);
    cr_assert_eq(rig_status(&rig).last.index, 15u);
    cr_assert_eq(rig_status(&rig).commit, 15u);
    rig_close(&rig);
}

Test(forgotten_terms, are_told_by_the_host_and_then_acknowledged)
{
    struct rig rig;
    open_forgetful(&rig);
    append(&rig, AT(0, 0), (const dgraft_term[]){1, 2, 3}, 3);
    cr_assert_eq(looked_up(&rig), 3u);
    cr_assert_eq(written(&rig).count, 0u);
    rig_durable(&rig);
    cr_assert_eq(acknowledged(&rig), 1u, "the entry that named the members is certain");
    append(&rig, AT(0, 0), (const dgraft_term[]){1, 2}, 2);
    cr_assert_eq(looked_up(&rig), 0u, "one at a time");
    told(&rig, AT(3, 3));
    cr_assert_eq(acknowledged(&rig), 3u);
    append(&rig, AT(3, 3), NULL, 0);
    cr_assert_null(rig_sent(&rig, DGRAFT_MESSAGE_APPEND_REFUSE, 2), "what was verified is known to be the same");
    cr_assert_eq(rig_status(&rig).last.index, 14u);
    rig_close(&rig);
}

Test(forgotten_terms, that_differ_give_way_to_the_leaders_entries_in_one_write)
{
    struct rig rig;
    open_forgetful(&rig);
    append(&rig, AT(0, 0), (const dgraft_term[]){1, 2, 4}, 3);
    told(&rig, AT(3, 3));
    cr_assert_eq(written(&rig).count, 0u, "the entries are not here any more");
    append(&rig, AT(0, 0), (const dgraft_term[]){1, 2, 4}, 3);
    cr_assert_eq(written(&rig).keep, 1u, "the first members are certain, and 2 may differ as well");
    cr_assert_eq(written(&rig).count, 2u);
    cr_assert_eq(rig_status(&rig).last.index, 3u);
    rig_durable(&rig);
    cr_assert_eq(acknowledged(&rig), 3u);
    rig_close(&rig);
}

Test(forgotten_terms, are_not_asked_for_where_a_later_entry_tells)
{
    static const dgraft_term same[] = {1, 2, 3, 4, 5, 6, 7};
    static const dgraft_term other[] = {1, 2, 3, 4, 5, 6, 8};
    static const dgraft_term newer[] = {1, 2, 9}; /* 7 is of term 7, and terms never fall */
    struct rig rig;
    open_forgetful(&rig);
    append(&rig, AT(0, 0), same, 7);
    cr_assert(looked_up(&rig) == 0 && written(&rig).count == 0);
    rig_durable(&rig);
    cr_assert_eq(acknowledged(&rig), 7u);
    rig_close(&rig);
    open_forgetful(&rig);
    append(&rig, AT(0, 0), other, 7);
    cr_assert_eq(looked_up(&rig), 0u);
    cr_assert(written(&rig).keep == 1 && written(&rig).count == 6);
    rig_close(&rig);
    open_forgetful(&rig);
    append(&rig, AT(0, 0), newer, 3);
    cr_assert_eq(looked_up(&rig), 0u);
    cr_assert(written(&rig).keep == 1 && written(&rig).count == 2);
    rig_close(&rig);
}

/* The answer may be about the entry that stood there before. */
Test(forgotten_terms, that_are_told_late_show_nothing)
{
    struct rig rig;
    open_forgetful(&rig);
    append(&rig, AT(0, 0), (const dgraft_term[]){1, 2, 3}, 3);
    append(&rig, AT(0, 0), (const dgraft_term[]){1, 2, 9}, 3);
    cr_assert_eq(rig_status(&rig).last.index, 3u);
    told(&rig, AT(3, 3));
    rig_durable(&rig);
    cr_assert_eq(acknowledged(&rig), 3u);
    cr_assert_eq(rig_status(&rig).last.term, 9u);
    rig_close(&rig);
    open_forgetful(&rig);
    append(&rig, AT(0, 0), (const dgraft_term[]){1, 2, 3}, 3);
    struct dgraft_message later = rig_append(3, 22, AT(0, 0), NULL, 0, 1);
    rig_receive(&rig, later);
    rig_durable(&rig);
    told(&rig, AT(3, 3)); /* the leader whose entry was compared is gone */
    cr_assert(rig_sent(&rig, DGRAFT_MESSAGE_APPEND_ACK, 3) == NULL);
    rig_close(&rig);
}

/* The hint is an entry that is the same for certain: the one that named the members. */
Test(forgotten_terms, before_an_append_are_refused_with_what_is_certain)
{
    struct rig rig;
    open_forgetful(&rig);
    append(&rig, AT(4, 4), (const dgraft_term[]){5}, 1);
    rig_durable(&rig);
    const struct dgraft_action_send *refusal = rig_sent(&rig, DGRAFT_MESSAGE_APPEND_REFUSE, 2);
    cr_assert_eq(refusal->message.u.append_refuse.reason, DGRAFT_REFUSE_MISMATCH);
    cr_assert_eq(refusal->message.u.append_refuse.hint.index, 1u);
    rig_close(&rig);
}

/* Whether the log holds the snapshot's last entry only the storage can tell: if it does, what lies behind must stay. */
Test(forgotten_terms, where_a_snapshot_ends_open_the_storage_again)
{
    struct rig rig;
    open_forgetful(&rig);
    append(&rig, AT(0, 0), NULL, 0);
    rig_durable(&rig);
    rig_received(&rig, snapshot_at(5, 5));
    cr_assert_null(rig_action(&rig, DGRAFT_ACTION_INSTALL, 0));
    cr_assert_not_null(rig_action(&rig, DGRAFT_ACTION_REOPEN, 0));
    cr_assert_eq(rig_status(&rig).last.index, 14u);
    rig_close(&rig);
    open_forgetful(&rig);
    rig_received(&rig, snapshot_at(5, 8));
    cr_assert_not_null(rig_action(&rig, DGRAFT_ACTION_INSTALL, 0), "7 is of term 7: 5 cannot be of term 8");
    rig_close(&rig);
}

/* A leader looks up the term of one entry after the other; there may be any number of them. */
Test(forgotten_terms, cost_a_leader_few_questions)
{
    struct rig rig;
    struct dgraft_config config;
    struct rig_start start = {.self = 1, .voters = 3, .term = 20, .last = 1000, .run_count = 9};
    uint32_t questions = 0;
    dgraft_config_defaults(&config, 1);
    config.runs_max = 8;
    for (uint32_t i = 0; i < 9; i++) {
        start.runs[i] = (struct dgraft_term_run){.first = i == 0 ? 1 : 991 + i, .term = i + 2};
    }
    rig_open_config(&rig, &start, &config);
    rig_lead(&rig);
    dgraft_index prev = 1000; /* the follower has 990 entries of term 1, and none is the leader's */
    uint64_t round = 1;
    while (prev > 0) {
        rig_receive(&rig, rig_refuse(2, 21, prev, AT(prev > 990 ? 990 : prev, 1), round));
        const dgraft_index asked = looked_up(&rig);
        if (asked != 0) {
            questions++;
            told(&rig, AT(asked, 2));
        }
        const struct dgraft_action_send *probe = rig_sent(&rig, DGRAFT_MESSAGE_APPEND, 2);
        cr_assert_not_null(probe);
        cr_assert_lt(probe->message.u.append.prev.index, prev);
        prev = probe->message.u.append.prev.index;
        round = probe->message.u.append.round;
    }
    cr_assert_leq(questions, 10u);
    rig_close(&rig);
}

Test(forgotten_terms, are_not_fetched_for_a_repair_once_they_are_committed)
{
    struct rig rig;
    struct dgraft_config config;
    struct dgraft_entry entry;
    struct rig_start start = {
        .self = 1, .voters = 3, .term = 21, .last = 14, .damage = {{13, 13, {14, 14}}}, .damage_count = 1};
    dgraft_config_defaults(&config, 1);
    config.runs_max = 8;
    for (dgraft_index index = 1; index <= 14; index++) {
        start.runs[start.run_count++] = (struct dgraft_term_run){index, index == 13 ? 0 : index};
    }
    rig_open_config(&rig, &start, &config);
    struct dgraft_message message = rig_append(2, 21, AT(12, 12), &entry, 1, 21);
    message.u.append.commit = 13;
    rig_receive(&rig, message);
    cr_assert_eq(rig_status(&rig).commit, 12);
    cr_assert_eq(rig_sent(&rig, DGRAFT_MESSAGE_FETCH, 2)->message.u.fetch.first, 13);
    rig_close(&rig);
}
