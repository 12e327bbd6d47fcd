/* The feed of changes through caller.h, in a test cluster. Each command counts up, and publishes the count twice. */
#include <criterion/criterion.h>
#include <dgraft/test_cluster.h>
#include <stdlib.h>
#include <string.h>

#define LARGEST_DATA_BYTES (DGRAFT_FEED_COMMAND_BYTES_MAX - 3 * 32)

struct consumer {
    struct dgraft_feed_cursor cursor;
    unsigned count;
    unsigned events;
    size_t bytes;
    unsigned stop_at;
    enum dgraft_replica_end end;
};

static struct dgraft_test *test;
static struct dgraft_caller *caller;
static struct dgraft_replica_result result;
static struct consumer consumer;
static unsigned complaints, gaps, disorders, ended;
static void *states[4], *faulty;
static char filler[DGRAFT_FEED_COMMAND_BYTES_MAX];

/* The command is the size of a further event. */
static size_t apply(void *state, const void *command, size_t size, void *bytes)
{
    size_t extra = 0;
    (void)bytes;
    memcpy(&extra, command, size);
    *(unsigned *)state += state == faulty ? 100 : 1;
    dgraft_replica_publish("a/1", state, sizeof(unsigned));
    dgraft_replica_publish("a/2", state, sizeof(unsigned));
    if (extra > 0) {
        dgraft_replica_publish("extra/..", filler, extra);
    }
    return 0;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(unsigned));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    memcpy(state, bytes, size);
    return true;
}

static uint64_t digest(void *state, unsigned version)
{
    (void)version;
    return *(unsigned *)state;
}

static void query(void *state, const void *question, size_t size)
{
    (void)question, (void)size;
    dgraft_replica_publish("a/3", NULL, 0); /* does nothing here */
    dgraft_replica_reply(state, sizeof(unsigned));
}

static void log_line(void *state, const char *line)
{
    (void)state;
    complaints += strstr(line, "has published too much") != NULL;
}

static void start(struct dgraft_test *cluster, unsigned id, struct dgraft_replica_options *options)
{
    (void)cluster;
    states[id] = calloc(1, sizeof(unsigned));
    *options = (struct dgraft_replica_options){.state = states[id],
                                               .digest = digest,
                                               .apply = apply,
                                               .save = save,
                                               .load = load,
                                               .query = query,
                                               .log = log_line,
                                               .feed_mib = 2};
}

static bool visit(void *context, const struct dgraft_feed_event *event)
{
    struct consumer *own = context;
    unsigned count = 0;
    own->bytes += event->size;
    if (event->topic_size == 3) {
        memcpy(&count, event->data, sizeof count);
        own->count += memcmp(event->topic, "a/1", 3) == 0;
        disorders += count != own->count || event->kind != DGRAFT_FEED_EVENT || event->time_ns == 0;
    }
    return ++own->events != own->stop_at;
}

static enum dgraft_replica_end follow(const char *prefix)
{
    return dgraft_caller_follow(caller, prefix, &consumer.cursor, visit, &consumer, &result);
}

static void submit(size_t extra)
{
    struct dgraft_replica *leader = dgraft_test_replica(test, dgraft_test_leader(test));
    cr_assert_eq(dgraft_replica_submit(leader, &extra, sizeof extra, NULL, 0), DGRAFT_REPLICA_DONE);
}

static void open_cluster(uint64_t seed, unsigned timeout_ms)
{
    test = dgraft_test_open(&(struct dgraft_test_options){.seed = seed, .start = start, .free_state = free}, NULL, 0);
    cr_assert_not_null(test);
    caller = dgraft_test_caller(test, timeout_ms);
    consumer = (struct consumer){.count = 0};
    cr_assert_eq(follow(""), DGRAFT_REPLICA_DONE, "%s", result.why);
    cr_assert(consumer.cursor.cluster != 0 && consumer.events == 0);
}

static void close_cluster(void)
{
    (void)dgraft_test_close(test);
    cr_assert_eq(disorders, 0);
}

static void write_on(void *unused)
{
    (void)unused;
    while (dgraft_test_sleep(test, 50)) {
        (void)dgraft_replica_submit(dgraft_test_replica(test, 1 + dgraft_test_random(test, 3)), "", 0, NULL, 500);
    }
}

static bool read_state(struct consumer *own)
{
    struct dgraft_replica_result answer;
    if (dgraft_caller_query_at(caller, "", 0, &answer, &own->cursor) != DGRAFT_REPLICA_DONE) {
        return false;
    }
    memcpy(&own->count, answer.reply, sizeof own->count);
    free(answer.reply);
    return true;
}

/* It also reads the state without need, while commands go on. */
static void follow_on(void *unused)
{
    (void)unused;
    while (dgraft_test_sleep(test, 1)) {
        const bool has_gap = follow("a/") == DGRAFT_REPLICA_NOT_DONE && result.cause == DGRAFT_CALLER_GAP;
        gaps += has_gap;
        if (has_gap || dgraft_test_random(test, 20) == 0) {
            (void)read_state(&consumer);
        }
    }
}

Test(cluster_feed, every_event_comes_once_and_in_order_through_faults)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        open_cluster(seed, 1000);
        dgraft_test_spawn(test, write_on, NULL);
        dgraft_test_spawn(test, follow_on, NULL);
        dgraft_test_shake(test, 30000);
        cr_assert_null(dgraft_test_settle(test));
        cr_assert_gt(consumer.events, 100);

        struct consumer last;
        cr_assert(read_state(&last));
        while (follow("a/") == DGRAFT_REPLICA_DONE) {
        }
        cr_assert(result.cause == DGRAFT_CALLER_GAP || consumer.count == last.count);
        close_cluster();
    }
}

Test(cluster_feed, a_visitor_that_stops_gets_the_rest_of_its_command_again)
{
    open_cluster(1, 0);
    submit(0);
    submit(0);
    consumer.stop_at = 2;
    cr_assert_eq(follow("a/"), DGRAFT_REPLICA_DONE);
    consumer.stop_at = 3;
    cr_assert_eq(follow("a/"), DGRAFT_REPLICA_DONE);
    cr_assert(consumer.events == 3 && consumer.count == 2);
    consumer.count = 1;
    cr_assert_eq(follow("a/"), DGRAFT_REPLICA_DONE);
    cr_assert(consumer.events == 5 && consumer.count == 2);
    close_cluster();
}

Test(cluster_feed, the_largest_command_comes_whole_and_a_larger_one_is_a_logged_gap)
{
    open_cluster(1, 0);
    submit(0);
    submit(LARGEST_DATA_BYTES);
    cr_assert(follow(NULL) == DGRAFT_REPLICA_DONE && consumer.events == 2);
    cr_assert(follow(NULL) == DGRAFT_REPLICA_DONE && consumer.events == 5, "%s", result.why);
    cr_assert(consumer.bytes == LARGEST_DATA_BYTES + 4 * sizeof(unsigned) && complaints == 0);

    const struct dgraft_feed_cursor before = consumer.cursor;
    submit(LARGEST_DATA_BYTES + 1);
    cr_assert(follow("a/") == DGRAFT_REPLICA_NOT_DONE && result.cause == DGRAFT_CALLER_GAP);
    cr_assert(consumer.cursor.index == before.index && complaints > 0);
    cr_assert(read_state(&consumer));
    submit(0);
    cr_assert(follow("a/") == DGRAFT_REPLICA_DONE && consumer.count == 4);
    close_cluster();
}

Test(cluster_feed, an_old_foreign_or_future_cursor_is_a_gap)
{
    open_cluster(1, 500);
    const struct dgraft_feed_cursor first = consumer.cursor;
    consumer.cursor.index += 1000;
    submit(0);
    cr_assert(follow("") == DGRAFT_REPLICA_NOT_DONE && result.cause == DGRAFT_CALLER_GAP, "%s", result.why);
    consumer.cursor = (struct dgraft_feed_cursor){first.cluster + 1, first.index};
    cr_assert(follow("") == DGRAFT_REPLICA_NOT_DONE && result.cause == DGRAFT_CALLER_GAP);

    for (int i = 0; i < 3; i++) {
        submit(800000);
    }
    consumer.cursor = first;
    cr_assert(follow("") == DGRAFT_REPLICA_NOT_DONE && result.cause == DGRAFT_CALLER_GAP);
    cr_assert_eq(consumer.events, 0);
    close_cluster();
}

Test(cluster_feed, a_quiet_cursor_is_renewed_although_its_calls_are_short)
{
    open_cluster(1, 200);
    const uint64_t first = consumer.cursor.index;
    submit(0);
    unsigned calls = 1;
    for (; follow("quiet") != DGRAFT_REPLICA_DONE; calls++) {
        cr_assert(result.cause == DGRAFT_CALLER_NOT_YET && calls < 32, "%s", result.why);
    }
    cr_assert(calls > 20 && consumer.cursor.index > first && consumer.events == 0);
    close_cluster();
}

Test(cluster_feed, a_new_leader_renews_a_quiet_cursor)
{
    open_cluster(1, 2000);
    const uint64_t first = consumer.cursor.index;
    submit(0);
    dgraft_test_stop(test, dgraft_test_leader(test), DGRAFT_TEST_CLOSE);
    cr_assert(follow("quiet") == DGRAFT_REPLICA_DONE && consumer.cursor.index > first, "%s", result.why);
    close_cluster();
}

static void follow_quietly(void *unused)
{
    (void)unused;
    consumer.end = follow("quiet");
    ended++;
}

Test(cluster_feed, a_leader_that_steps_down_renews_the_cursors_that_wait)
{
    open_cluster(1, 3000);
    const uint64_t first = consumer.cursor.index;
    const unsigned leader = dgraft_test_leader(test);
    dgraft_test_spawn(test, follow_quietly, NULL);
    (void)dgraft_test_sleep(test, 100);
    submit(0);
    for (unsigned id = leader % 3 + 1; id != leader; id = id % 3 + 1) {
        dgraft_test_stop(test, id, DGRAFT_TEST_KILL); /* so that no later leader renews it */
    }
    (void)dgraft_test_sleep(test, 2000);
    cr_assert(ended == 1 && consumer.end == DGRAFT_REPLICA_DONE && consumer.cursor.index > first);
    close_cluster();
}

Test(cluster_feed, the_consumers_of_a_leader_that_has_diverged_get_a_gap)
{
    open_cluster(1, 0);
    faulty = states[dgraft_test_leader(test)];
    submit(0);
    while (follow("a/") == DGRAFT_REPLICA_DONE) {
    }
    cr_assert(consumer.events == 2 && result.cause == DGRAFT_CALLER_GAP, "%s", result.why);
    cr_assert(disorders > 0 && read_state(&consumer) && consumer.count == 1);
    disorders = 0;
    submit(0);
    cr_assert(follow("a/") == DGRAFT_REPLICA_DONE && consumer.count == 2, "%s", result.why);
    close_cluster();
}

Test(cluster_feed, a_leader_without_a_majority_does_not_say_that_nothing_has_changed)
{
    open_cluster(1, 3000);
    const unsigned leader = dgraft_test_leader(test);
    dgraft_test_stop(test, leader % 3 + 1, DGRAFT_TEST_KILL);
    dgraft_test_stop(test, (leader + 1) % 3 + 1, DGRAFT_TEST_KILL);
    cr_assert(follow("") == DGRAFT_REPLICA_NOT_DONE && result.cause == DGRAFT_CALLER_UNAVAILABLE, "%s", result.why);
    close_cluster();
}

static void read_page(void *own, enum dgraft_replica_end end, const struct dgraft_replica_result *page)
{
    ended++;
    disorders += end != DGRAFT_REPLICA_DONE ||
                 !dgraft_feed_read(page->reply, page->reply_size, &((struct consumer *)own)->cursor, visit, own);
}

/* Their pages need more room than one address has, so most wait for others to be acknowledged. */
Test(cluster_feed, many_asynchronous_calls_get_large_pages)
{
    static struct consumer crowd[200];
    struct {
        struct dgraft_feed_cursor cursor;
        char prefix[8];
    } asked = {.prefix = "extra/.."};
    open_cluster(1, 0);
    asked.cursor = consumer.cursor;
    for (size_t i = 0; i < 200; i++) {
        const struct dgraft_replica_call call = {.done = read_page, .argument = &crowd[i]};
        cr_assert_eq(dgraft_caller_call_async(caller, DGRAFT_CALLER_FOLLOW, &asked, sizeof asked - i % 8, &call),
                     DGRAFT_REPLICA_STARTED);
    }

    (void)dgraft_test_sleep(test, 1500);
    cr_assert_eq(ended, 0);
    submit(30000);
    (void)dgraft_test_sleep(test, 900);
    for (size_t i = 0; i < 200; i++) {
        cr_assert(crowd[i].events == 1 && crowd[i].cursor.index > asked.cursor.index, "%zu", i);
    }
    close_cluster();
}

Test(cluster_feed, wrong_arguments_are_refused)
{
    const struct dgraft_replica_call call = {.done = read_page};
    open_cluster(1, 100);
    memset(filler, 'x', DGRAFT_FEED_TOPIC_BYTES_MAX);
    cr_assert(follow(filler) == DGRAFT_REPLICA_NOT_DONE && result.cause == DGRAFT_CALLER_NOT_YET);
    filler[DGRAFT_FEED_TOPIC_BYTES_MAX] = 'x';
    cr_assert(follow(filler) == DGRAFT_REPLICA_NOT_DONE && strstr(result.why, "4096") != NULL);
    cr_assert_eq(dgraft_caller_follow(caller, "", NULL, visit, NULL, NULL), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_eq(dgraft_caller_query_at(NULL, "", 0, NULL, &consumer.cursor), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_eq(dgraft_caller_call_async(caller, DGRAFT_CALLER_FOLLOW, "short", 5, &call), DGRAFT_REPLICA_INVALID);
    cr_assert_not(dgraft_feed_read(filler, 25, &consumer.cursor, visit, &consumer));
    close_cluster();
}
