/* The protocol of `raftctl lock`, on one key in memory and in virtual time. */
#include "tools/raftctl/lock/lock_lease.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#define LEASE_NS (16 * NS_PER_S)
#define NEVER    UINT64_MAX

static struct {
    uint64_t now_ns;
    struct lock_value value;
    uint64_t index;
    uint64_t answer_ns; /* how long a put takes */
    bool loses_answer;  /* the next put takes effect, but is not answered */
    bool fails_read;    /* the next one */
    bool is_old;        /* it runs 0.10.0 */
    unsigned restores;
    uint64_t restored_ns;    /* as far as its leader knows; 0: never */
    uint64_t date_ahead_ms;  /* of this machine */
    void (*meanwhile)(void); /* runs once, a second into the next wait */
} world = {.now_ns = NS_PER_DAY, .value.size = LOCK_ABSENT};

static struct lock_store fake_store;
static struct lock_lease holder = {.store = &fake_store, .lease_ns = LEASE_NS, .holder = "holder"};
static struct lock_lease contender = {.store = &fake_store, .lease_ns = NS_PER_S, .holder = "contender"};

/* Instead of lock_store.c. */
uint64_t lock_store_now_ns(void)
{
    return world.now_ns;
}

uint64_t lock_store_date_ms(void)
{
    return world.now_ns / NS_PER_MS + world.date_ahead_ms;
}

enum lock_answer lock_store_get(struct lock_store *store, struct lock_value *value, uint64_t until_ns)
{
    (void)store;
    (void)until_ns;
    if (world.fails_read) {
        world.fails_read = false;
        return LOCK_SILENT;
    }
    *value = world.value;
    return LOCK_DONE;
}

enum lock_answer lock_store_ask_cluster(struct lock_store *store, struct lock_cluster *cluster, uint64_t until_ns)
{
    (void)store;
    (void)until_ns;
    *cluster = (struct lock_cluster){
        .time_ms = world.is_old ? 0 : world.now_ns / NS_PER_MS,
        .restored_for_ms = world.restored_ns != 0 ? (world.now_ns - world.restored_ns) / NS_PER_MS : UINT64_MAX};
    (void)snprintf(cluster->fingerprint, sizeof cluster->fingerprint, "%016x", world.restores);
    return LOCK_DONE;
}

enum lock_answer lock_store_swap(struct lock_store *store, const struct lock_value *expected,
                                 const struct lock_value *value, uint64_t *index, uint64_t until_ns)
{
    (void)store;
    (void)until_ns;
    world.now_ns += world.answer_ns;
    world.index++;
    if (expected->size != world.value.size ||
        (expected->size != LOCK_ABSENT && memcmp(expected->text, world.value.text, expected->size) != 0)) {
        return LOCK_DIFFERS;
    }

    world.value = *value;
    if (world.loses_answer) {
        world.loses_answer = false;
        return LOCK_SILENT;
    }
    *index = world.index;
    return LOCK_DONE;
}

void lock_store_await_change(struct lock_store *store, uint64_t until_ns)
{
    void (*meanwhile)(void) = world.meanwhile;
    (void)store;
    world.meanwhile = NULL;
    world.now_ns = meanwhile != NULL ? world.now_ns + NS_PER_S : until_ns;
    if (meanwhile != NULL) {
        meanwhile();
    }
}

static void renew_lease(void)
{
    cr_assert_eq(lock_lease_renew(&holder, NEVER), LOCK_OK);
}

static void delete_key(void)
{
    world.value.size = LOCK_ABSENT;
}

static void fail_read(void)
{
    world.fails_read = true;
}

static void expect_acquire(struct lock_lease *lock, uint64_t give_up_ns, enum lock_result result, uint64_t seconds)
{
    const uint64_t begun_ns = world.now_ns;
    cr_assert_eq(lock_lease_acquire(lock, give_up_ns, NEVER), result);
    cr_assert_eq(world.now_ns - begun_ns, seconds * NS_PER_S);
}

Test(lock_contenders, wait_a_sixteenth_longer_than_the_holders_lease)
{
    expect_acquire(&holder, NEVER, LOCK_OK, 0);
    expect_acquire(&contender, NEVER, LOCK_OK, 17);

    cr_assert_gt(contender.fence, holder.fence);
    cr_assert_eq(lock_lease_renew(&holder, NEVER), LOCK_TAKEN);
    cr_assert_eq(lock_lease_release(&holder, NEVER), LOCK_TAKEN);
    cr_assert_eq(lock_lease_renew(&contender, NEVER), LOCK_OK);
}

Test(lock_contenders, wait_again_after_a_renewal)
{
    expect_acquire(&holder, NEVER, LOCK_OK, 0);
    world.meanwhile = renew_lease;
    expect_acquire(&contender, NEVER, LOCK_OK, 18);
    cr_assert_eq(holder.fence, 1);
}

Test(lock_contenders, wait_again_after_a_failed_read)
{
    expect_acquire(&holder, NEVER, LOCK_OK, 0);
    world.meanwhile = fail_read;
    expect_acquire(&contender, NEVER, LOCK_NO_ANSWER, 1);
    expect_acquire(&contender, NEVER, LOCK_OK, 17);
}

Test(lock_contenders, do_not_take_a_deletion_for_a_release)
{
    expect_acquire(&holder, NEVER, LOCK_OK, 0);
    world.meanwhile = delete_key;
    expect_acquire(&contender, NEVER, LOCK_OK, 18);
}

Test(lock_contenders, give_up_only_if_the_holder_seems_alive)
{
    expect_acquire(&holder, NEVER, LOCK_OK, 0);
    expect_acquire(&contender, world.now_ns + 2 * NS_PER_S, LOCK_TAKEN, 2);

    world.now_ns += LEASE_NS;
    struct lock_lease second = {.store = &fake_store, .lease_ns = LEASE_NS, .holder = "second"};
    world.meanwhile = renew_lease;
    expect_acquire(&second, 0, LOCK_TAKEN, 1);

    world.now_ns += 2 * LEASE_NS;
    struct lock_lease third = {.store = &fake_store, .lease_ns = LEASE_NS, .holder = "third"};
    expect_acquire(&third, 0, LOCK_OK, 17);
}

Test(lock_contenders, leave_other_values_alone)
{
#define LOCK_TEXT(format, lease)                                                                                       \
    "{\"raftctl_lock\":" format ",\"holder\":\"a\",\"beat\":1,\"lease_ms\":" lease ",\"time_ms\":1}"
    const char *const texts[] = {"",
                                 "mine",
                                 "{}",
                                 LOCK_TEXT("2", "0"),
                                 LOCK_TEXT("1", "-1"),
                                 LOCK_TEXT("1", "86400001"),
                                 LOCK_TEXT("1", "0") "x"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        world.value.size = (size_t)snprintf(world.value.text, sizeof world.value.text, "%s", texts[i]);
        expect_acquire(&contender, NEVER, LOCK_NOT_A_LOCK, 0);
    }
    world.value.size = LOCK_VALUE_BYTES + 1;
    expect_acquire(&contender, NEVER, LOCK_NOT_A_LOCK, 0);

    world.value.size = (size_t)snprintf(world.value.text, sizeof world.value.text, LOCK_TEXT("1", "0"));
    expect_acquire(&contender, NEVER, LOCK_OK, 0);
}

Test(lock_holders, get_the_fence_of_a_confirmed_put)
{
    world.loses_answer = true;
    expect_acquire(&holder, NEVER, LOCK_NO_ANSWER, 0);
    expect_acquire(&holder, NEVER, LOCK_OK, 0);
    cr_assert_eq(holder.fence, 2);
}

Test(lock_holders, begin_only_with_half_of_the_lease)
{
    world.answer_ns = 9 * NS_PER_S;
    expect_acquire(&holder, NEVER, LOCK_NO_ANSWER, 9);
    world.answer_ns = 7 * NS_PER_S;
    expect_acquire(&holder, NEVER, LOCK_OK, 7);
}

Test(lock_holders, count_from_the_sending_of_a_confirmed_put)
{
    const uint64_t begun_ns = world.now_ns;
    world.answer_ns = NS_PER_S;
    expect_acquire(&holder, NEVER, LOCK_OK, 1);
    world.loses_answer = true;
    cr_assert_eq(lock_lease_renew(&holder, NEVER), LOCK_NO_ANSWER);
    cr_assert_eq(holder.sent_ns, begun_ns);

    renew_lease();
    cr_assert_eq(holder.sent_ns, begun_ns + 2 * NS_PER_S);
}

Test(lock_holders, release_after_a_renewal_without_an_answer)
{
    expect_acquire(&holder, NEVER, LOCK_OK, 0);
    world.loses_answer = true;
    cr_assert_eq(lock_lease_renew(&holder, NEVER), LOCK_NO_ANSWER);
    cr_assert_eq(lock_lease_release(&holder, NEVER), LOCK_OK);
    expect_acquire(&contender, 0, LOCK_OK, 0);
}

Test(lock_holders, never_need_more_room)
{
    expect_acquire(&holder, NEVER, LOCK_OK, 0);
    const size_t size = world.value.size;
    for (holder.beat = 9; holder.beat < UINT64_C(1) << 48; holder.beat *= 10) {
        renew_lease();
        cr_assert_eq(world.value.size, size);
    }
    cr_assert_eq(lock_lease_release(&holder, NEVER), LOCK_OK);
    expect_acquire(&contender, NEVER, LOCK_OK, 0);
    cr_assert_eq(world.value.size, size);
}

static void run_job(const char *name, uint64_t period_ns, enum lock_result result, uint64_t seconds)
{
    struct lock_lease lock = {.store = &fake_store, .lease_ns = LEASE_NS, .period_ns = period_ns};
    const uint64_t begun_ns = world.now_ns;
    (void)snprintf(lock.holder, sizeof lock.holder, "%s", name);
    cr_assert_eq(lock_lease_acquire(&lock, 0, NEVER), result, "%s", name);
    cr_assert_eq((world.now_ns - begun_ns) / NS_PER_S, seconds, "%s", name);
    cr_assert(result != LOCK_OK || lock_lease_release(&lock, NEVER) == LOCK_OK);
}

Test(lock_contenders, wait_out_the_first_lease_of_a_restored_cluster)
{
    run_job("before", 0, LOCK_OK, 0);
    world.restores++;
    world.restored_ns = world.now_ns - 5 * NS_PER_S;
    run_job("first", 0, LOCK_OK, 12);

    world.restored_ns = world.now_ns; /* the leader has restarted, and no longer knows the cluster's age */
    run_job("later", 0, LOCK_OK, 0);
    delete_key();
    run_job("new", 0, LOCK_OK, 17);
}

Test(lock_periods, count_from_a_jobs_start_by_the_clusters_time)
{
    run_job("plain", 0, LOCK_OK, 0);
    run_job("first", NS_PER_DAY, LOCK_OK, 0);
    world.now_ns += NS_PER_DAY - NS_PER_S;
    world.date_ahead_ms = 2 * NS_PER_DAY / NS_PER_MS;
    run_job("by hand", 0, LOCK_OK, 0);
    run_job("early", NS_PER_DAY, LOCK_HAS_RUN, 0);
    world.now_ns += NS_PER_S;
    run_job("next", NS_PER_DAY, LOCK_OK, 0);
    world.is_old = true;
    run_job("old", NS_PER_DAY, LOCK_FAILED, 0);
}

Test(lock_periods, are_used_up_by_a_holder_that_dies_but_not_by_a_lost_answer)
{
    holder.period_ns = NS_PER_DAY;
    world.loses_answer = true;
    expect_acquire(&holder, NEVER, LOCK_NO_ANSWER, 0);
    contender.period_ns = NS_PER_DAY;
    expect_acquire(&contender, NEVER, LOCK_OK, 17);
    world.now_ns += 2 * LEASE_NS;
    run_job("other", NS_PER_DAY, LOCK_HAS_RUN, 0);
}
