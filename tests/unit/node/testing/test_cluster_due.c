/* `next_due` in a test cluster: leases that end on time, members that are noticed to be gone, and the pace. With
 * --verbose, the tests print their figures, in virtual time. */
#include <criterion/criterion.h>
#include <dgraft/test_cluster.h>
#include <stdlib.h>
#include <string.h>

#define MS       UINT64_C(1000000)
#define GRACE_NS (3000 * MS)

enum { SEEDS = 8, HOLDERS = 100, CROWD = 100000, ENDED_AT_ONCE = 1024 };

struct command {
    enum { RENEW, RENEW_CROWD, EXPIRE, GONE, TICK, SET_ALARM, RING } kind;
    unsigned id;
    unsigned ms;
};

struct table {
    uint64_t deadline_ns[HOLDERS]; /* 0: no lease */
    uint64_t late_ns[HOLDERS];     /* by how much the last one has ended after its deadline */
    unsigned ended;
    uint64_t crowd_deadline_ns; /* of further leases, which are only counted */
    unsigned crowd;
    uint64_t crowd_late_ns;
    uint64_t gone_at_ns[DGRAFT_TEST_MEMBERS_MAX + 1];
    unsigned ticks;
    uint64_t index;
    uint64_t time_ns;
    uint64_t alarm_ns; /* a deadline that gets no grace; 0: none */
};

static struct dgraft_test *test;
static uint64_t silence_limit_ns; /* 0: members are not watched */
static unsigned ticks_from_version;
static bool numbers_ticks;
static size_t tick_size = sizeof(struct command);
static unsigned asked, warnings;

static void end_leases(struct table *table, uint64_t now_ns)
{
    for (unsigned id = 0; id < HOLDERS; id++) {
        if (table->deadline_ns[id] != 0 && table->deadline_ns[id] <= now_ns) {
            table->late_ns[id] = now_ns - table->deadline_ns[id];
            table->deadline_ns[id] = 0;
            table->ended++;
        }
    }
    if (table->crowd > 0 && table->crowd_deadline_ns <= now_ns) {
        table->crowd -= table->crowd < ENDED_AT_ONCE ? table->crowd : ENDED_AT_ONCE;
        table->crowd_late_ns = now_ns - table->crowd_deadline_ns;
    }
}

static size_t apply(void *state, const void *bytes, size_t size, void *result)
{
    struct table *table = state;
    struct command command;
    struct dgraft_replica_context context;
    (void)size, (void)result;
    memcpy(&command, bytes, sizeof command);
    (void)dgraft_replica_get_context(&context);

    table->index = context.index;
    table->time_ns = context.time_ns;
    if (command.kind == RENEW) {
        table->deadline_ns[command.id] = context.time_ns + command.ms * MS;
    } else if (command.kind == RENEW_CROWD) {
        table->crowd = CROWD;
        table->crowd_deadline_ns = context.time_ns + command.ms * MS;
    } else if (command.kind == EXPIRE) {
        end_leases(table, context.time_ns);
    } else if (command.kind == GONE) {
        table->gone_at_ns[command.id] = context.time_ns;
    } else if (command.kind == SET_ALARM) {
        table->alarm_ns = context.time_ns + command.ms * MS;
    } else if (command.kind == RING) {
        table->alarm_ns = table->alarm_ns <= context.time_ns ? 0 : table->alarm_ns;
    } else {
        table->ticks++;
    }
    return 0;
}

static uint64_t first_deadline_ns(const struct table *table)
{
    uint64_t first_ns = table->crowd > 0 ? table->crowd_deadline_ns : DGRAFT_REPLICA_NEVER;
    for (unsigned id = 0; id < HOLDERS; id++) {
        if (table->deadline_ns[id] != 0 && table->deadline_ns[id] < first_ns) {
            first_ns = table->deadline_ns[id];
        }
    }
    return first_ns;
}

static uint64_t next_due(void *state, struct dgraft_replica_due *due)
{
    const struct table *table = state;
    struct command command = {.kind = EXPIRE};
    uint64_t at_ns = first_deadline_ns(table);
    if (at_ns < due->serving_since_ns + GRACE_NS) {
        at_ns = due->serving_since_ns + GRACE_NS;
    }
    for (unsigned id = 1; id <= 3 && silence_limit_ns != 0; id++) {
        if (table->gone_at_ns[id] == 0 && due->heard_ns[id] + silence_limit_ns < at_ns) {
            at_ns = due->heard_ns[id] + silence_limit_ns;
            command = (struct command){.kind = GONE, .id = id};
        }
    }
    if (table->alarm_ns != 0 && table->alarm_ns < at_ns) {
        at_ns = table->alarm_ns;
        command = (struct command){.kind = RING};
    }

    asked++;
    due->size = sizeof command;
    if (ticks_from_version != 0 && due->version >= ticks_from_version) {
        command = (struct command){.kind = TICK, .id = numbers_ticks ? table->ticks : 0};
        at_ns = 0;
        due->size = tick_size;
    }
    memcpy(due->command, &command, sizeof command);
    return at_ns;
}

static const char *accept_command(void *state, const void *command, size_t size, unsigned version)
{
    struct command own;
    (void)state, (void)size, (void)version;
    memcpy(&own, command, sizeof own);
    return own.kind == RENEW ? NULL : "callers may only renew";
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(struct table));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    memcpy(state, bytes, size);
    return true;
}

static void log_line(void *state, const char *line)
{
    (void)state;
    warnings += strstr(line, "`next_due`") != NULL;
}

static void start(struct dgraft_test *cluster, unsigned id, struct dgraft_replica_options *options)
{
    (void)cluster, (void)id;
    *options = (struct dgraft_replica_options){.state = calloc(1, sizeof(struct table)),
                                               .apply = apply,
                                               .accept = accept_command,
                                               .next_due = next_due,
                                               .save = save,
                                               .load = load,
                                               .log = log_line,
                                               .version = 2};
}

static void open_cluster(uint64_t seed, unsigned members)
{
    const struct dgraft_test_options options = {
        .seed = seed, .members = members, .save_every = 500, .start = start, .free_state = free};
    test = dgraft_test_open(&options, NULL, 0);
    cr_assert_not_null(test);
}

static void close_cluster(void)
{
    const char *wrong = dgraft_test_settle(test);
    cr_assert_null(wrong, "%s", wrong);
    (void)dgraft_test_close(test);
}

static struct dgraft_replica *leader(void)
{
    return dgraft_test_replica(test, dgraft_test_leader(test));
}

static void submit(struct command command)
{
    cr_assert_eq(dgraft_replica_submit(leader(), &command, sizeof command, NULL, 0), DGRAFT_REPLICA_DONE);
}

static void copy_table(void *state, void *copy)
{
    memcpy(copy, state, sizeof(struct table));
}

static struct table read_table(void)
{
    struct table table;
    cr_assert_eq(dgraft_replica_read(leader(), copy_table, &table, NULL, 0), DGRAFT_REPLICA_DONE);
    return table;
}

static void pass(unsigned ms)
{
    (void)dgraft_test_sleep(test, ms);
}

/* Runs a scene for some seeds, and checks the longest of the times that it returns. */
static void expect_at_most(unsigned limit_ms, uint64_t (*scene)(void))
{
    uint64_t longest_ns = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        open_cluster(seed, 3);
        const uint64_t took_ns = scene();
        cr_assert_leq(took_ns, limit_ms * MS, "seed %u: %.1f ms", (unsigned)seed, (double)took_ns / 1e6);
        longest_ns = took_ns > longest_ns ? took_ns : longest_ns;
        close_cluster();
    }
    cr_log_info("%s: at most %.1f ms", criterion_current_test->name, (double)longest_ns / 1e6);
}

static uint64_t let_leases_end(void)
{
    uint64_t latest_ns = 0;
    for (unsigned id = 0; id < HOLDERS; id++) {
        submit((struct command){RENEW, id, 4000 + dgraft_test_random(test, 2000)});
    }
    pass(7000);

    const struct table table = read_table();
    cr_assert_eq(table.ended, HOLDERS);
    for (unsigned id = 0; id < HOLDERS; id++) {
        latest_ns = table.late_ns[id] > latest_ns ? table.late_ns[id] : latest_ns;
    }
    return latest_ns;
}

Test(cluster_due, ends_leases_on_time)
{
    expect_at_most(20, let_leases_end);
}

static uint64_t kill_leader_within_lease(void)
{
    submit((struct command){RENEW, 0, 10000});
    pass(5000);
    dgraft_test_stop(test, dgraft_test_leader(test), DGRAFT_TEST_KILL);
    pass(6000);
    cr_assert_eq(read_table().ended, 1);
    return read_table().late_ns[0];
}

Test(cluster_due, does_not_prolong_a_lease_with_a_new_leader)
{
    expect_at_most(100, kill_leader_within_lease);
}

static uint64_t change_leaders_within_lease(void)
{
    submit((struct command){RENEW, 0, 10000});
    for (unsigned round = 0; round < 4; round++) {
        pass(4950);
        const unsigned next = dgraft_test_leader(test) % 3 + 1;
        cr_assert_eq(dgraft_replica_transfer(leader(), next, NULL, 0), DGRAFT_REPLICA_DONE);
    }
    cr_assert_eq(read_table().ended, 1);
    return read_table().late_ns[0];
}

/* The second election comes just before the lease ends. */
Test(cluster_due, is_at_most_the_grace_late_with_frequent_elections)
{
    expect_at_most(3020, change_leaders_within_lease);
}

static uint64_t kill_follower(void)
{
    pass(5000);
    const unsigned victim = dgraft_test_leader(test) % 3 + 1;
    const uint64_t killed_at_ns = dgraft_test_now_ns(test);
    dgraft_test_stop(test, victim, DGRAFT_TEST_KILL);
    pass(5000);

    const struct table table = read_table();
    for (unsigned id = 1; id <= 3; id++) {
        cr_assert_eq(table.gone_at_ns[id] != 0, id == victim, "member %u", id);
    }
    return table.gone_at_ns[victim] - killed_at_ns;
}

Test(cluster_due, notices_a_dead_member_and_no_other)
{
    silence_limit_ns = 500 * MS;
    expect_at_most(600, kill_follower);
}

/* The others are learners, or they would elect another leader. */
Test(cluster_due, does_not_take_a_short_pause_of_the_leader_for_silence)
{
    silence_limit_ns = 300 * MS;
    open_cluster(1, 3);
    for (unsigned id = 1; id <= 3; id++) {
        if (id != dgraft_test_leader(test)) {
            cr_assert_eq(dgraft_replica_set_votes(leader(), id, false, NULL, 0), DGRAFT_REPLICA_DONE);
        }
    }
    for (unsigned pause_ms = 100; pause_ms < 1200; pause_ms += 35) {
        dgraft_test_pause(test, dgraft_test_leader(test), pause_ms);
        pass(2000);
    }

    const struct table table = read_table();
    cr_assert_eq(table.gone_at_ns[1] + table.gone_at_ns[2] + table.gone_at_ns[3], 0);
    close_cluster();
}

static uint64_t let_crowd_end(void)
{
    submit((struct command){RENEW_CROWD, 0, 4000});
    pass(7000);
    cr_assert_eq(read_table().crowd, 0);
    return read_table().crowd_late_ns;
}

Test(cluster_due, ends_100000_leases_in_parts)
{
    expect_at_most(2000, let_crowd_end);
}

static struct dgraft_caller *caller;

static void keep_lease(void *argument)
{
    const struct command command = {RENEW, *(const unsigned *)argument, 3000};
    do {
        (void)dgraft_caller_submit(caller, &command, sizeof command, NULL);
    } while (dgraft_test_sleep(test, 1000));
}

/* Holder 0 dies as the outage begins. */
static void expect_holders_survive(unsigned members, void (*outage)(void))
{
    static unsigned ids[HOLDERS];
    open_cluster(members, members);
    caller = dgraft_test_caller(test, 0);
    for (unsigned id = 1; id < HOLDERS; id++) {
        ids[id] = id;
        dgraft_test_spawn(test, keep_lease, &ids[id]);
        pass(40);
    }
    submit((struct command){RENEW, 0, 3000});

    outage();
    pass(2500);
    cr_assert_eq(read_table().ended, 0);
    pass(2500);
    cr_assert_eq(read_table().ended, 1);
    cr_assert_eq(read_table().deadline_ns[0], 0);
    close_cluster();
}

static void stop_majority(void)
{
    dgraft_test_stop(test, 1, DGRAFT_TEST_KILL);
    dgraft_test_stop(test, 2, DGRAFT_TEST_KILL);
    pass(15000);
    dgraft_test_start(test, 1);
    (void)dgraft_test_leader(test);
}

static void pause_only_member(void)
{
    dgraft_test_pause(test, 1, 15000);
    pass(15000);
}

Test(cluster_due, spares_live_holders_after_an_outage)
{
    expect_holders_survive(3, stop_majority);
}

Test(cluster_due, spares_live_holders_after_a_pause_of_the_only_member)
{
    expect_holders_survive(1, pause_only_member);
}

struct look {
    struct table table;
    struct dgraft_replica_context context;
};

static void look_at_table(void *state, void *argument)
{
    struct look *look = argument;
    look->table = *(const struct table *)state;
    cr_assert(dgraft_replica_get_context(&look->context));
}

/* The read begins before any member leads. */
Test(cluster_due, holds_a_read_until_an_overdue_command_is_applied)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        open_cluster(seed, 3);
        submit((struct command){SET_ALARM, 0, 5000});
        const uint64_t alarm_ns = read_table().alarm_ns;
        dgraft_test_stop(test, 1, DGRAFT_TEST_KILL);
        dgraft_test_stop(test, 2, DGRAFT_TEST_KILL);
        pass(15000);
        dgraft_test_start(test, 1);

        struct look look;
        struct dgraft_replica *reader = dgraft_test_replica(test, seed % 2 == 0 ? 1 : 3);
        cr_assert_eq(dgraft_replica_read(reader, look_at_table, &look, NULL, 0), DGRAFT_REPLICA_DONE);
        cr_assert_eq(look.table.alarm_ns, 0, "seed %u", (unsigned)seed);
        cr_assert(look.context.time_ns >= alarm_ns && look.context.index >= look.table.index);

        submit((struct command){RENEW, 0, 1000});
        cr_assert_geq(read_table().time_ns, look.context.time_ns);
        close_cluster();
    }
}

Test(cluster_due, is_not_asked_while_nothing_changes)
{
    open_cluster(1, 3);
    submit((struct command){RENEW, 0, 100000});
    pass(1000);
    const uint64_t index = read_table().index;
    asked = 0;
    pass(60000);
    cr_assert_eq(asked, 0);
    cr_assert_eq(read_table().index, index);
    close_cluster();
}

Test(cluster_due, begins_with_an_upgrade_and_is_slowed_down_while_it_stays_due)
{
    ticks_from_version = 2;
    open_cluster(1, 1);
    pass(1000);
    cr_assert_eq(read_table().ticks, 0);

    cr_assert_eq(dgraft_replica_upgrade(leader(), 2, NULL, 0), DGRAFT_REPLICA_DONE);
    pass(900);
    cr_assert_eq(warnings, 0);
    pass(19100);
    const unsigned ticks = read_table().ticks;
    pass(10000);
    cr_assert(ticks > 100 && ticks <= 160, "%u ticks in 20 s", ticks);
    cr_assert(read_table().ticks - ticks >= 9 && read_table().ticks - ticks <= 11);
    cr_assert_eq(warnings, 1);

    ticks_from_version = 0;
    close_cluster();
}

Test(cluster_due, keeps_its_pace_while_the_commands_differ_and_is_warned_of_once)
{
    ticks_from_version = 1;
    numbers_ticks = true;
    open_cluster(1, 1);
    pass(30000);
    const unsigned ticks = read_table().ticks;
    cr_assert(ticks > 2500 && ticks <= 3002, "%u ticks in 30 s", ticks);
    cr_assert_eq(warnings, 1);

    ticks_from_version = 0;
    close_cluster();
}

Test(cluster_due, refuses_a_command_that_is_too_large)
{
    ticks_from_version = 1;
    tick_size = 65;
    open_cluster(1, 1);
    pass(3000);
    cr_assert_eq(read_table().ticks, 0);
    cr_assert_eq(warnings, 1);
    close_cluster();
}
