/* The system on which a member of a test cluster runs (cluster_state.h). */
#include "cluster_state.h"

#include <stdio.h>

#define SEGMENT_BYTES      65536u
#define DISK_BYTES         (UINT64_C(1) << 44)
#define SAVER_DELAY_MAX_MS 400u

static struct test_member *member_of(void *context)
{
    return context;
}

static dgraft_time_ns read_clock(void *member)
{
    return dgraft_testing_own_task(member_of(member)->test)->test->now_ns;
}

static uint64_t read_wall_clock(void *member)
{
    return test_member_wall_ns(member);
}

static bool draw_number(void *member, uint64_t *number)
{
    *number = sim_random_next(&member_of(member)->test->random);
    return true;
}

static enum dgraft_status open_socket(void *context, const struct dgraft_udp_options *options,
                                      struct dgraft_transport **out, struct dgraft_why *why)
{
    struct test_member *member = context;
    char name[DGRAFT_ADDRESS_TEXT_BYTES];
    const unsigned port = SIM_MEMBER_PORT + (options->listen != NULL ? 0 : ++member->ports);
    (void)snprintf(name, sizeof name, SIM_SUBNET "%u:%u", member->id, port);

    const enum dgraft_status status =
        dgraft_memory_open(member->test->hub, name, SIM_SOCKET_DATAGRAM_BYTES, TEST_INBOX_MAX, out);
    return dgraft_why_set(why, status, "%s", status == DGRAFT_OK ? "" : "out of memory");
}

static void await_turn(void *member, dgraft_time_ns until_ns)
{
    dgraft_testing_await(member_of(member)->test, member, until_ns);
}

static void await_datagram(void *member, const struct dgraft_transport *one, const struct dgraft_transport *other,
                           int timeout_ms)
{
    (void)one, (void)other;
    await_turn(member, read_clock(member) + (dgraft_time_ns)timeout_ms * NS_PER_MS);
}

static int remove_directory(void *member, const char *path)
{
    return dgraft_sim_disk_remove_directory(member_of(member)->system.fs, path);
}

/* No other process uses the disk. */
static int lock_directory(void *member, const char *path)
{
    struct dgraft_fs *fs = member_of(member)->system.fs;
    return fs->ops->open(fs, path, DGRAFT_FS_READ);
}

static void adjust_storage(void *member, struct dgraft_storage_options *options)
{
    (void)member;
    options->segment_bytes = SEGMENT_BYTES;
    options->spares = 1;
}

static void adjust_driver(void *context, struct dgraft_driver_options *options)
{
    const struct test_member *member = context;
    options->fragment_seed = sim_random_next(&member->test->random) | 1;
    options->proposals_max = 2 * DGRAFT_REPLICA_CALLS_MAX; /* clearing a larger table would take most of a start */
    if (member->options.save != NULL) {
        options->snapshot_every = member->test->options.save_every;
    }

    /* No log is kept before a save, so that `load` runs often. */
    options->snapshot_tail_bytes = options->snapshot_long_tail_bytes = 0;
    options->core.compact_tail = options->core.compact_slow_max = 0;
}

static void run_driver(void *context, struct dgraft_driver *driver, atomic_bool *turn_wanted)
{
    struct test_member *member = context;
    member->driver = driver;
    member->turn_wanted = turn_wanted;
    member->turn_ns = member->test->now_ns;
    member->write_ns = member->file_work_ns = TEST_NEVER;
    dgraft_testing_wake(member->test, member);
}

/* The delay lets commands pass between `freeze` and `save`. */
static void run_saver(void *context)
{
    const struct test_member *member = context;
    test_pass_ms(member->test, sim_random_below(&member->test->random, SAVER_DELAY_MAX_MS));
    (void)member->saver.run(member->saver.argument);
}

static void start_saver(void *context, void *(*run)(void *argument), void *argument)
{
    struct test_member *member = context;
    member->saver = (struct test_thread){run, argument};
    dgraft_testing_start_task(member->test, &member->saver, run_saver, member);
}

/* A turn may call this, and cannot wait. The saver need not either, because its bytes are no longer wanted. */
static void join_saver(void *context)
{
    const struct test_member *member = context;
    struct test_task *saver;
    while ((saver = dgraft_testing_find_task(member->test, &member->saver)) != NULL) {
        dgraft_testing_resume(saver);
    }
}

static void note_refusal(void *member)
{
    dgraft_testing_note_refusal(member_of(member)->test);
}

void dgraft_testing_prepare_member(struct dgraft_test *test, unsigned id)
{
    struct test_member *member = &test->members[id];
    member->test = test;
    member->id = id;

    member->disk = dgraft_testing_need(test, dgraft_sim_disk_open(sim_random_next(&test->random), test->fault_counts));
    member->disk->free_bytes = DISK_BYTES;
    member->disk_ops = *member->disk->fs.ops;
    member->disk_ops.describe = dgraft_sim_disk_describe;
    member->disk->fs.ops = &member->disk_ops;

    member->system = (struct node_system){.context = member,
                                          .fs = &member->disk->fs,
                                          .now_ns = read_clock,
                                          .driver_ns = read_clock,
                                          .wall_ns = read_wall_clock,
                                          .draw = draw_number,
                                          .open_udp = open_socket,
                                          .await_datagram = await_datagram,
                                          .remove_directory = remove_directory,
                                          .lock_directory = lock_directory,
                                          .adjust_storage = adjust_storage,
                                          .adjust_driver = adjust_driver,
                                          .run_driver = run_driver,
                                          .await_turn = await_turn,
                                          .start_saver = start_saver,
                                          .join_saver = join_saver,
                                          .note_refusal = note_refusal};
}
