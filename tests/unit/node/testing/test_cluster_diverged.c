/* A member whose state is wrong or disputed gives no answer from it, with or without `digest`. */
#include <criterion/criterion.h>
#include <dgraft/test_cluster.h>
#include <stdlib.h>
#include <string.h>

#define FLIPPED_BIT 4096u
#define NOTICE_MS   5000u /* in which members compare, and a diverged leader hands over */

static struct dgraft_test *test;
static struct dgraft_replica_result result;
static unsigned *balances[DGRAFT_TEST_MEMBERS_MAX + 1];
static bool has_digest;
static bool digest_is_blind;
static bool results_have_padding;
static bool hides_balance;
static unsigned load_error;

static size_t apply(void *state, const void *command, size_t size, void *bytes)
{
    unsigned *balance = state;
    (void)command, (void)size;
    *balance += 10;
    if (hides_balance) {
        return 0;
    }
    dgraft_replica_reply(balance, sizeof *balance);
    memcpy(bytes, balance, sizeof *balance);
    memcpy((char *)bytes + sizeof *balance, (const void *)&balance, sizeof balance);
    return sizeof *balance + (results_have_padding ? sizeof balance : 0);
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(unsigned));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    (void)size;
    memcpy(state, bytes, sizeof(unsigned));
    *(unsigned *)state += load_error;
    return true;
}

static uint64_t digest(void *state, unsigned version)
{
    (void)version;
    return *(unsigned *)state & (digest_is_blind ? ~FLIPPED_BIT : ~0u);
}

static const char *accept_any(void *state, const void *command, size_t size, unsigned version)
{
    (void)state, (void)command, (void)size, (void)version;
    return NULL;
}

static void query(void *state, const void *question, size_t size)
{
    (void)question, (void)size;
    dgraft_replica_reply(state, sizeof(unsigned));
}

static void look(void *state, void *copy)
{
    memcpy(copy, state, sizeof(unsigned));
}

static void start(struct dgraft_test *cluster, unsigned id, struct dgraft_replica_options *options)
{
    (void)cluster;
    balances[id] = calloc(1, sizeof(unsigned));
    *options = (struct dgraft_replica_options){.state = balances[id],
                                               .apply = apply,
                                               .save = save,
                                               .load = load,
                                               .digest = has_digest ? digest : NULL,
                                               .accept = accept_any,
                                               .query = query};
}

static enum dgraft_replica_end pay(unsigned id)
{
    const enum dgraft_replica_end end = dgraft_replica_submit(dgraft_test_replica(test, id), "pay", 3, &result, 0);
    free(result.reply);
    return end;
}

static void open_cluster(unsigned members)
{
    const struct dgraft_test_options options = {
        .seed = 1, .members = members, .save_every = 1000, .start = start, .free_state = free};
    test = dgraft_test_open(&options, result.why, sizeof result.why);
    cr_assert_not_null(test, "%s", result.why);
    cr_assert_eq(pay(1), DGRAFT_REPLICA_DONE);
    dgraft_test_sleep(test, NOTICE_MS);
}

static void close_cluster(void)
{
    (void)dgraft_test_close(test);
}

TestSuite(diverged, .fini = close_cluster);

/* Returns the balance; 0: the read has failed. */
static unsigned read_balance(unsigned id, struct dgraft_replica_call call)
{
    unsigned balance = 0;
    call.argument = &balance;
    const enum dgraft_replica_end end = dgraft_replica_read_with(dgraft_test_replica(test, id), look, &call, &result);
    cr_assert_eq(end == DGRAFT_REPLICA_DONE, balance != 0);
    return balance;
}

static bool has_diverged(unsigned id)
{
    struct dgraft_replica_status status;
    dgraft_replica_get_status(dgraft_test_replica(test, id), &status);
    return status.diverged;
}

/* Flips a bit of a member's state, and lets the members notice it. The right balance is then 20. */
static void flip_bit(unsigned id)
{
    *balances[id] ^= FLIPPED_BIT;
    cr_assert_eq(pay(1), DGRAFT_REPLICA_DONE);
    dgraft_test_sleep(test, NOTICE_MS);
}

static void expect_no_answers(unsigned id, unsigned wrong_balance)
{
    cr_assert_eq(pay(id), DGRAFT_REPLICA_NOT_DONE);
    cr_assert(has_diverged(id));
    cr_assert_not_null(strstr(result.why, "diverged"), "%s", result.why);
    cr_assert_eq(read_balance(id, (struct dgraft_replica_call){.local = false}), 0);
    cr_assert_not_null(strstr(result.why, "diverged"), "%s", result.why);
    cr_assert_eq(read_balance(id, (struct dgraft_replica_call){.local = true}), 0);
    cr_assert_eq(read_balance(id, (struct dgraft_replica_call){.local = true, .accept_suspect = true}), wrong_balance);
}

static void expect_diverged_leader_to_yield(void)
{
    open_cluster(3);
    const unsigned wrong = dgraft_test_leader(test);
    flip_bit(wrong);
    expect_no_answers(wrong, 20 + FLIPPED_BIT);
    cr_assert_eq(dgraft_replica_save(dgraft_test_replica(test, wrong), &result, 0), DGRAFT_REPLICA_NOT_DONE);

    const unsigned leader = dgraft_test_leader(test);
    cr_assert_neq(leader, wrong);
    cr_assert_not(has_diverged(leader));
    cr_assert_eq(read_balance(leader, (struct dgraft_replica_call){.local = false}), 20);
    cr_assert_eq(dgraft_replica_transfer(dgraft_test_replica(test, wrong), 6 - wrong - leader, &result, 0),
                 DGRAFT_REPLICA_DONE, "%s", result.why);

    /* A restart rebuilds the state. */
    dgraft_test_stop(test, wrong, DGRAFT_TEST_CLOSE);
    dgraft_test_start(test, wrong);
    dgraft_test_sleep(test, NOTICE_MS);
    cr_assert_eq(read_balance(wrong, (struct dgraft_replica_call){.local = false}), 20, "%s", result.why);
}

Test(diverged, member_answers_nothing)
{
    has_digest = true;
    expect_diverged_leader_to_yield();
}

Test(diverged, member_answers_nothing_without_a_digest)
{
    expect_diverged_leader_to_yield();
}

static void use_blind_digest(void)
{
    has_digest = digest_is_blind = true;
}

Test(diverged, member_answers_nothing_if_its_digest_misses_the_fault, .init = use_blind_digest)
{
    expect_diverged_leader_to_yield();
}

/* Saves a flipped bit that no result has shown yet. Returns the balance that member 3 answers with after a restart. */
static unsigned restart_from_flawed_snapshot(void)
{
    open_cluster(3);
    *balances[3] ^= FLIPPED_BIT;
    cr_assert_eq(dgraft_replica_save(dgraft_test_replica(test, 3), &result, 0), DGRAFT_REPLICA_DONE);
    dgraft_test_sleep(test, NOTICE_MS);
    for (unsigned i = 0; i < 5; i++) {
        cr_assert_eq(pay(1), DGRAFT_REPLICA_DONE);
        dgraft_test_sleep(test, NOTICE_MS);
    }

    dgraft_test_stop(test, 3, DGRAFT_TEST_CLOSE);
    dgraft_test_start(test, 3);
    cr_assert(has_diverged(3));
    dgraft_test_sleep(test, NOTICE_MS);
    return read_balance(3, (struct dgraft_replica_call){.local = true});
}

Test(diverged, equal_digests_clear_no_member_that_results_have_outvoted, .init = use_blind_digest)
{
    cr_assert_eq(restart_from_flawed_snapshot(), 0);
}

static void expect_dispute(unsigned id)
{
    cr_assert_eq(read_balance(id, (struct dgraft_replica_call){.local = true}), 0);
    cr_assert(has_diverged(id));
    cr_assert_not_null(strstr(result.why, "start node 2"), "%s", result.why);
}

/* Member 2 is down. When it returns, the newest checkpoints are equal again. */
static void expect_third_member_to_decide(void)
{
    open_cluster(3);
    dgraft_test_stop(test, 2, DGRAFT_TEST_CLOSE);
    flip_bit(3);
    expect_dispute(1);
    expect_dispute(3);
    cr_assert_eq(read_balance(3, (struct dgraft_replica_call){.accept_suspect = true}), 20 + FLIPPED_BIT);
    for (unsigned i = 0; i < 5; i++) {
        cr_assert_eq(dgraft_replica_transfer(dgraft_test_replica(test, 1), 0, &result, 0), DGRAFT_REPLICA_DONE);
        dgraft_test_sleep(test, NOTICE_MS);
    }

    dgraft_test_start(test, 2);
    dgraft_test_sleep(test, 2 * NOTICE_MS);
    cr_assert_eq(read_balance(1, (struct dgraft_replica_call){.local = false}), 20, "%s", result.why);
    expect_no_answers(3, 20 + FLIPPED_BIT);
}

Test(diverged, members_that_differ_wait_for_the_third)
{
    has_digest = true;
    expect_third_member_to_decide();
}

Test(diverged, members_that_differ_wait_for_the_third_without_a_digest)
{
    expect_third_member_to_decide();
}

Test(diverged, members_that_differ_wait_for_the_third_if_the_digest_misses_the_fault, .init = use_blind_digest)
{
    expect_third_member_to_decide();
}

Test(diverged, dispute_outlasts_the_sound_members_restart_and_ends_with_the_wrong_ones)
{
    open_cluster(3);
    dgraft_test_stop(test, 2, DGRAFT_TEST_CLOSE);
    flip_bit(3);
    dgraft_test_stop(test, 1, DGRAFT_TEST_CLOSE);
    dgraft_test_start(test, 1);
    for (unsigned i = 0; i < 50; i++) {
        cr_assert(has_diverged(3));
        dgraft_test_sleep(test, 100);
    }

    dgraft_test_stop(test, 3, DGRAFT_TEST_CLOSE);
    dgraft_test_start(test, 3);
    dgraft_test_sleep(test, NOTICE_MS);
    cr_assert_eq(pay(1), DGRAFT_REPLICA_DONE, "%s", result.why);
    cr_assert_eq(read_balance(3, (struct dgraft_replica_call){.local = false}), 30);
}

static void save_on(unsigned id)
{
    cr_assert_eq(dgraft_replica_save(dgraft_test_replica(test, id), &result, 0), DGRAFT_REPLICA_DONE, "%s", result.why);
}

static void restart(unsigned id)
{
    dgraft_test_stop(test, id, DGRAFT_TEST_CLOSE);
    dgraft_test_start(test, id);
}

/* Members 1 and 3 are disputed, and 3 is wrong. One saves its state; the other leads, and keeps the log for member
 * 2. */
static void save_disputed_state(unsigned id)
{
    open_cluster(3);
    dgraft_test_stop(test, 2, DGRAFT_TEST_CLOSE);
    cr_assert_eq(dgraft_replica_transfer(dgraft_test_replica(test, 1), 4 - id, &result, 0), DGRAFT_REPLICA_DONE);
    flip_bit(3);
    save_on(id);
}

static void expect_verdict_against_the_third(void)
{
    dgraft_test_sleep(test, 2 * NOTICE_MS);
    cr_assert_eq(read_balance(1, (struct dgraft_replica_call){.local = false}), 20, "%s", result.why);
    expect_no_answers(3, 20 + FLIPPED_BIT);
}

Test(diverged, member_that_restarts_with_its_disputed_state_is_reminded)
{
    save_disputed_state(3);
    for (unsigned i = 0; i < 2; i++) {
        restart(3);
        dgraft_test_sleep(test, 50);
        expect_dispute(3);
    }
    dgraft_test_start(test, 2);
    expect_verdict_against_the_third();

    /* The verdict is stored, and needs no more reminders. */
    for (unsigned id = 1; id <= 3; id++) {
        restart(id);
    }
    dgraft_test_sleep(test, NOTICE_MS);
    cr_assert(has_diverged(3) && !has_diverged(1) && !has_diverged(2));
}

Test(diverged, member_that_is_down_during_the_verdict_is_told_of_it, .init = use_blind_digest)
{
    save_disputed_state(3);
    dgraft_test_stop(test, 3, DGRAFT_TEST_CLOSE);
    dgraft_test_start(test, 2);
    dgraft_test_sleep(test, 2 * NOTICE_MS);
    dgraft_test_start(test, 3);
    expect_verdict_against_the_third();
}

Test(diverged, results_of_a_sound_member_count_after_its_restart)
{
    save_disputed_state(1);
    restart(1);
    dgraft_test_sleep(test, NOTICE_MS);
    expect_dispute(1);
    cr_assert_eq(dgraft_replica_transfer(dgraft_test_replica(test, 1), 3, &result, 0), DGRAFT_REPLICA_DONE);
    dgraft_test_start(test, 2);
    expect_verdict_against_the_third();
}

Test(diverged, dispute_ends_when_both_members_have_restarted)
{
    save_disputed_state(3);
    save_on(1);
    restart(3);
    dgraft_test_sleep(test, NOTICE_MS);
    restart(1);
    dgraft_test_sleep(test, NOTICE_MS);
    cr_assert(!has_diverged(1) && !has_diverged(3));
}

Test(diverged, member_that_has_rebuilt_its_state_is_reminded_no_more)
{
    open_cluster(3);
    dgraft_test_stop(test, 2, DGRAFT_TEST_CLOSE);
    flip_bit(3);
    dgraft_test_stop(test, 3, DGRAFT_TEST_CLOSE);
    dgraft_test_start(test, 2);
    dgraft_test_sleep(test, 2 * NOTICE_MS);
    dgraft_test_start(test, 3);
    dgraft_test_sleep(test, NOTICE_MS);
    save_on(3);
    restart(3);
    dgraft_test_sleep(test, NOTICE_MS);
    cr_assert_eq(read_balance(3, (struct dgraft_replica_call){.local = false}), 20, "%s", result.why);
}

/* The bit flips before the snapshot, but only a later result shows it. */
Test(diverged, snapshot_from_before_the_disputed_results_is_withheld)
{
    hides_balance = true;
    open_cluster(3);
    dgraft_test_stop(test, 2, DGRAFT_TEST_CLOSE);
    cr_assert_eq(dgraft_replica_transfer(dgraft_test_replica(test, 1), 3, &result, 0), DGRAFT_REPLICA_DONE);
    flip_bit(3);
    for (unsigned i = 0; i < 2500; i++) {
        cr_assert_eq(pay(1), DGRAFT_REPLICA_DONE);
    }
    dgraft_test_sleep(test, NOTICE_MS);
    hides_balance = false;
    cr_assert_eq(pay(1), DGRAFT_REPLICA_DONE);
    dgraft_test_sleep(test, NOTICE_MS);

    hides_balance = true;
    dgraft_test_start(test, 2);
    dgraft_test_sleep(test, 2 * NOTICE_MS);
    cr_assert_neq(*balances[2], *balances[3]);
}

Test(diverged, dispute_of_two_members_ends_when_one_is_removed)
{
    open_cluster(2);
    flip_bit(2);
    cr_assert(has_diverged(1) && has_diverged(2));
    cr_assert_eq(dgraft_replica_remove_member(dgraft_test_replica(test, 1), 2, &result, 0), DGRAFT_REPLICA_DONE);
    dgraft_test_sleep(test, NOTICE_MS);
    cr_assert_eq(pay(1), DGRAFT_REPLICA_DONE, "%s", result.why);
}

Test(diverged, unset_bytes_in_all_results_stop_the_answers_and_are_named)
{
    results_have_padding = true;
    open_cluster(3);
    cr_assert_eq(pay(1), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_not_null(strstr(result.why, "unset bytes"), "%s", result.why);
}

Test(diverged, equal_digests_outweigh_results_that_all_differ)
{
    results_have_padding = has_digest = true;
    open_cluster(3);
    dgraft_test_stop(test, 2, DGRAFT_TEST_CLOSE);
    for (unsigned i = 0; i < 2; i++) {
        cr_assert_eq(pay(1), DGRAFT_REPLICA_DONE, "%s", result.why);
        dgraft_test_sleep(test, NOTICE_MS);
    }
}

static void pay_and_expect_no_result(void *id)
{
    struct dgraft_replica_result own;
    cr_expect_eq(dgraft_replica_submit(dgraft_test_replica(test, *(unsigned *)id), "pay", 3, &own, 60000),
                 DGRAFT_REPLICA_DONE);
    cr_expect(own.result_lost && own.reply_lost && !own.delivered && own.size == 0 && own.reply == NULL);
    *(unsigned *)id = 0;
}

static void read_and_expect_failure(void *id)
{
    cr_expect_eq(read_balance(*(unsigned *)id, (struct dgraft_replica_call){.timeout_ms = 60000}), 0);
    *(unsigned *)id = 0;
}

/* The member loads a snapshot wrongly while its calls wait. */
Test(diverged, calls_in_flight_get_nothing_from_the_state)
{
    unsigned payer = 3;
    unsigned reader = 3;
    has_digest = true;
    open_cluster(3);
    dgraft_test_partition(test, 1u << 3);
    dgraft_test_spawn(test, pay_and_expect_no_result, &payer);
    dgraft_test_spawn(test, read_and_expect_failure, &reader);
    dgraft_test_sleep(test, NOTICE_MS);
    for (unsigned i = 0; i < 3; i++) {
        cr_assert_eq(pay(1), DGRAFT_REPLICA_DONE);
    }
    cr_assert_eq(dgraft_replica_save(dgraft_test_replica(test, 1), &result, 0), DGRAFT_REPLICA_DONE);
    cr_assert_eq(dgraft_replica_save(dgraft_test_replica(test, 2), &result, 0), DGRAFT_REPLICA_DONE);
    dgraft_test_sleep(test, NOTICE_MS);

    load_error = FLIPPED_BIT;
    dgraft_test_partition(test, 0);
    dgraft_test_sleep(test, 2 * NOTICE_MS);
    cr_assert(has_diverged(3));
    cr_assert(payer == 0 && reader == 0);
}

Test(diverged, only_member_answers_no_caller_after_a_wrong_load)
{
    has_digest = true;
    open_cluster(1);
    cr_assert_eq(dgraft_replica_save(dgraft_test_replica(test, 1), &result, 0), DGRAFT_REPLICA_DONE);
    dgraft_test_stop(test, 1, DGRAFT_TEST_CLOSE);
    load_error = FLIPPED_BIT;
    dgraft_test_start(test, 1);
    expect_no_answers(1, 10 + FLIPPED_BIT);

    struct dgraft_caller *caller = dgraft_test_caller(test, 2000);
    cr_assert_eq(dgraft_caller_query(caller, "", 0, &result), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_eq(dgraft_caller_submit(caller, "pay", 3, &result), DGRAFT_REPLICA_NOT_DONE);
}

/* docs/divergence.md, "Keep the present state". */
Test(diverged, members_keep_their_present_state_after_a_start_without_digest)
{
    has_digest = true;
    open_cluster(3);
    for (unsigned step = 0; step < 3; step++) {
        cr_assert(step == 1 || pay(1) == DGRAFT_REPLICA_DONE, "%s", result.why);
        for (unsigned id = 1; id <= 3 && step != 1; id++) {
            cr_assert_neq(read_balance(id, (struct dgraft_replica_call){.local = false}), 0);
            cr_assert_eq(dgraft_replica_save(dgraft_test_replica(test, id), &result, 0), DGRAFT_REPLICA_DONE);
        }

        load_error = step < 2 ? FLIPPED_BIT : 0;
        has_digest = step != 1;
        for (unsigned id = 1; id <= 3; id++) {
            dgraft_test_stop(test, id, DGRAFT_TEST_CLOSE);
            dgraft_test_start(test, id);
        }
        dgraft_test_sleep(test, NOTICE_MS);
        cr_assert_eq(has_diverged(1) && has_diverged(2) && has_diverged(3), step == 0);
    }
    cr_assert_eq(read_balance(2, (struct dgraft_replica_call){.local = false}), 30 + FLIPPED_BIT);
}
