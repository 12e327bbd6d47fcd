/* What a node does first when there is something to write and something to apply, or when its window is full. */
#include "lone_driver.h"

#include <criterion/criterion.h>

#define TERM  5u
#define SLOTS 8u

static struct lone_driver lone;
static size_t applied;

static void open_driver(const char *members)
{
    lone_prepare(&lone, "127.0.0.1:7001", members);
    lone.options.machine.context = &applied;
    lone_start(&lone);
}

static void close_driver(void)
{
    lone_close(&lone);
}

TestSuite(driver_order, .fini = close_driver);

/* Node 2, which leads, sends an empty command. */
static void append(dgraft_term term, struct dgraft_position prev, dgraft_index commit)
{
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES];
    struct dgraft_record record = {.entry = {.index = prev.index + 1, .term = term, .kind = DGRAFT_ENTRY_COMMAND}};
    const struct iovec tail = {bytes, sizeof bytes};
    struct dgraft_message message = {.type = DGRAFT_MESSAGE_APPEND, .from = 2, .term = term};
    message.u.append = (struct dgraft_append){.prev = prev, .commit = commit, .round = 1, .count = 1};
    dgraft_record_encode_header(&record, bytes);
    lone_deliver(&lone, "127.0.0.1:7002", &message, &tail);
}

Test(driver_order, a_follower_writes_before_it_applies_but_not_for_ever)
{
    open_driver("1=127.0.0.1:7001,2=127.0.0.1:7002");
    append(TERM, (struct dgraft_position){1, 1}, 1);
    dgraft_driver_turn(lone.driver, 2 * MS, 0);
    dgraft_driver_perform(lone.driver);
    dgraft_driver_turn(lone.driver, 3 * MS, 0);
    cr_assert_eq(applied, 0u, "2 is durable, not committed");

    append(TERM, (struct dgraft_position){2, TERM}, 2);
    dgraft_driver_turn(lone.driver, 4 * MS, 0);
    cr_assert(dgraft_driver_write_ready(lone.driver));
    cr_assert_eq(applied, 0u, "3 is written before 2 is applied");
    cr_assert_eq(dgraft_driver_wake_at(lone.driver), 0u, "there is more to do");
    dgraft_driver_turn(lone.driver, 5 * MS, 0);
    cr_assert(dgraft_driver_write_ready(lone.driver));
    cr_assert_eq(applied, 1u, "whoever always has something to write applies all the same");
}

Test(driver_order, entries_that_replace_others_are_taken_into_a_full_log_cache)
{
    dgraft_time_ns now_ns = MS;
    open_driver("1=127.0.0.1:7001,2=127.0.0.1:7002");
    lone.driver->log.cache.capacity_max = SLOTS;
    for (dgraft_index index = 1; index < 2 * SLOTS; index++) { /* none becomes durable */
        append(TERM, (struct dgraft_position){index, index == 1 ? 1 : TERM}, 1);
        dgraft_driver_turn(lone.driver, ++now_ns, 0);
    }
    const dgraft_index end = lone.driver->log.cache.end;
    cr_assert_leq(end - lone.driver->log.cache.first, SLOTS);
    append(TERM + 1, (struct dgraft_position){end - 2, TERM}, 1);
    dgraft_driver_turn(lone.driver, ++now_ns, 0);
    cr_assert_eq(lone.driver->log.cache.end, end);
    cr_assert_eq(dgraft_core_term_at(lone.driver->core, end - 1), TERM + 1);
}

Test(driver_order, entries_that_replace_others_before_a_full_log_cache_are_taken)
{
    open_driver("1=127.0.0.1:7001,2=127.0.0.1:7002");
    append(TERM, (struct dgraft_position){1, 1}, 1);
    lone_run(&lone, 5);
    lone_stop(&lone);
    lone_start(&lone); /* entry 2 is only in the files now */
    lone.driver->log.cache.capacity_max = SLOTS;
    for (dgraft_index index = 2; index < 2 * SLOTS; index++) { /* none becomes durable */
        append(TERM, (struct dgraft_position){index, TERM}, 1);
        dgraft_driver_turn(lone.driver, ++lone.now_ns, 0);
    }
    cr_assert(lone.driver->log.cache.first == 3 && lone.driver->log.cache.end < 2 * SLOTS);
    append(TERM + 1, (struct dgraft_position){1, 1}, 1);
    dgraft_driver_turn(lone.driver, ++lone.now_ns, 0);
    cr_assert_eq(dgraft_core_term_at(lone.driver->core, 2), TERM + 1);
}

Test(driver_order, an_append_that_finds_no_slots_still_says_what_is_committed)
{
    struct dgraft_core_status status;
    dgraft_time_ns now_ns = MS;
    open_driver("1=127.0.0.1:7001,2=127.0.0.1:7002");
    lone.driver->log.cache.capacity_max = SLOTS;
    for (dgraft_index index = 1; index < 2 * SLOTS; index++) { /* none becomes durable */
        append(TERM, (struct dgraft_position){index, index == 1 ? 1 : TERM}, 1);
        dgraft_driver_turn(lone.driver, ++now_ns, 0);
    }
    const dgraft_index last = lone.driver->log.cache.end - 1;
    append(TERM, (struct dgraft_position){last, TERM}, last);
    dgraft_driver_turn(lone.driver, ++now_ns, 0);
    dgraft_core_status(lone.driver->core, &status);
    cr_assert_eq(status.last.index, last, "the entry was not taken");
    cr_assert_eq(status.commit, last);
}

static struct dgraft_proposal commands[3];

static void propose(size_t which)
{
    cr_assert_eq(dgraft_driver_propose(lone.driver, &commands[which]), DGRAFT_OK);
}

static void propose_the_last(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    cr_assert_eq(answer->fate, DGRAFT_PROPOSAL_COMMITTED);
    propose(2);
}

static void answered(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    (void)answer;
}

Test(driver_order, what_is_proposed_in_an_answer_is_in_the_next_write_of_a_leader)
{
    dgraft_time_ns now_ns = MS;
    open_driver("1=127.0.0.1:7001");
    while (!lone.driver->base.leads || dgraft_driver_write_ready(lone.driver)) {
        now_ns += 100 * MS;
        cr_assert_lt(now_ns, 10000 * MS, "it leads within ten seconds");
        dgraft_driver_turn(lone.driver, now_ns, 0);
        dgraft_driver_perform(lone.driver);
    }
    for (size_t i = 0; i < 3; i++) {
        commands[i] = (struct dgraft_proposal){.answered = i == 0 ? propose_the_last : answered};
    }

    propose(0);
    dgraft_driver_turn(lone.driver, ++now_ns, 0);
    dgraft_driver_perform(lone.driver);
    propose(1);
    dgraft_driver_turn(lone.driver, ++now_ns, 0);
    cr_assert_eq(applied, 1u, "the first is committed, and its answer proposes the last");
    dgraft_driver_perform(lone.driver);
    dgraft_driver_turn(lone.driver, ++now_ns, 0);
    cr_assert_eq(applied, 3u, "one write was enough for the other two");
}
