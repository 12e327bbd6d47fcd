/* A unit test of a counter, written for test_cluster.h of version 0.7.0. It uses every function of that header, and
 * ends with 1 if a command is lost or repeated, or if a seed does not repeat its run. */
#include <dgraft/test_cluster.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EXPECT(condition) expect(condition, #condition, __LINE__)

enum { TIMEOUT_MS = 1000, SHAKE_MS = 60000 };

struct scene {
    struct dgraft_test *test;
    struct dgraft_caller *caller;
    unsigned done;
};

static void expect(bool holds, const char *condition, int line)
{
    if (!holds) {
        (void)fprintf(stderr, "line %d: expected %s\n", line, condition);
        exit(1);
    }
}

static const char *accept_any(void *state, const void *command, size_t size, unsigned version)
{
    (void)state, (void)command, (void)size, (void)version;
    return NULL;
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)command, (void)size;
    *(unsigned *)state += 1;
    memcpy(result, state, sizeof(unsigned));
    return sizeof(unsigned);
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(unsigned));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    EXPECT(size == sizeof(unsigned));
    memcpy(state, bytes, size);
    return true;
}

static void start_member(struct dgraft_test *test, unsigned id, struct dgraft_replica_options *options)
{
    EXPECT(dgraft_test_context(test) != NULL && id >= 1);
    options->state = calloc(1, sizeof(unsigned));
    options->apply = apply;
    options->save = save;
    options->load = load;
    options->accept = accept_any;
}

/* There is one caller, so each result follows the last. */
static void finish_command(struct scene *scene, enum dgraft_replica_end end, struct dgraft_replica_result *result)
{
    while (end == DGRAFT_REPLICA_UNKNOWN) {
        end = dgraft_caller_retry(scene->caller, "add", 3, result);
    }
    if (end != DGRAFT_REPLICA_NOT_DONE) {
        scene->done++;
        EXPECT(end == DGRAFT_REPLICA_DONE && memcmp(result->bytes, &scene->done, sizeof scene->done) == 0);
    }
}

static void add(struct scene *scene)
{
    struct dgraft_replica_result result;
    finish_command(scene, dgraft_caller_submit(scene->caller, "add", 3, &result), &result);
}

static void keep_adding(void *argument)
{
    struct scene *scene = argument;
    while (dgraft_test_sleep(scene->test, dgraft_test_random(scene->test, 400))) {
        add(scene);
    }
}

static void lose_an_answer(struct scene *scene)
{
    struct dgraft_replica_result result;
    while (scene->done == 0) {
        add(scene);
    }

    dgraft_test_partition(scene->test, DGRAFT_TEST_NO_ANSWERS);
    EXPECT(dgraft_caller_submit(scene->caller, "add", 3, &result) == DGRAFT_REPLICA_UNKNOWN);
    dgraft_test_partition(scene->test, 0);
    finish_command(scene, DGRAFT_REPLICA_UNKNOWN, &result);
    EXPECT(scene->done == 2);
}

static uint64_t run(uint64_t seed)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    struct scene scene = {0};
    const struct dgraft_test_options options = {
        .seed = seed, .start = start_member, .free_state = free, .context = &scene};
    struct dgraft_test *test = scene.test = dgraft_test_open(&options, why, sizeof why);
    EXPECT(test != NULL);
    scene.caller = dgraft_test_caller(test, TIMEOUT_MS);
    lose_an_answer(&scene);

    const unsigned first = dgraft_test_leader(test);
    dgraft_test_spawn(test, keep_adding, &scene);
    dgraft_test_stop(test, first, DGRAFT_TEST_POWER_OFF);
    EXPECT(dgraft_test_leader(test) != first);
    dgraft_test_start(test, first);
    dgraft_test_pause(test, first, TIMEOUT_MS);

    const uint64_t before_ns = dgraft_test_now_ns(test);
    dgraft_test_shake(test, SHAKE_MS);
    EXPECT(dgraft_test_now_ns(test) - before_ns >= UINT64_C(1000000) * SHAKE_MS);
    EXPECT(dgraft_test_settle(test) == NULL && scene.done > 2);

    struct dgraft_replica_result result;
    const unsigned next = scene.done + 1;
    EXPECT(dgraft_replica_submit(dgraft_test_replica(test, first), "add", 3, &result, 0) == DGRAFT_REPLICA_DONE);
    EXPECT(memcmp(result.bytes, &next, sizeof next) == 0);
    return dgraft_test_close(test);
}

int main(void)
{
    const uint64_t hash = run(1);
    EXPECT(run(1) == hash && run(2) != hash);
    (void)puts("the test cluster applies each command once, and repeats a seed");
    return 0;
}
