/* The system on which a member of the act "life" runs (sim_life.h). Member N has the address 10.0.0.N. */
#include "file_names.h"
#include "min_max.h"
#include "sim_life.h"

#include <string.h>
#include <tcp_address.h>

#define INBOX_MAX     512u
#define SEGMENT_BYTES 16384u

void sim_life_address(dgraft_node_id id, char text[SIM_LIFE_TEXT_BYTES])
{
    (void)snprintf(text, SIM_LIFE_TEXT_BYTES, "10.0.0.%u:%u", id, SIM_MEMBER_PORT);
}

static dgraft_time_ns read_clock(void *context)
{
    return sim_life_clock_ns(context);
}

static uint64_t read_wall_clock(void *context)
{
    return sim_life_wall_ns(context, sim_life_clock_ns(context));
}

static bool draw_number(void *context, uint64_t *number)
{
    const struct sim_life_member *member = context;
    *number = sim_random_next(member->world->random);
    return true;
}

static enum dgraft_status open_socket(void *context, const struct dgraft_udp_options *options,
                                      struct dgraft_transport **out, struct dgraft_why *why)
{
    struct sim_life_member *member = context;
    char assigned[SIM_LIFE_TEXT_BYTES];
    (void)snprintf(assigned, sizeof assigned, "10.0.0.%u:%u", member->id, 40000 + member->process.ports++);
    const char *address = options->listen != NULL ? dgraft_after_scheme(options->listen, TCP_LISTEN_SCHEME) : assigned;
    const enum dgraft_status status =
        dgraft_memory_open(member->world->hub, address, SIM_SOCKET_DATAGRAM_BYTES, INBOX_MAX, out);
    return dgraft_why_set(why, status, "%s", status == DGRAFT_OK ? "" : "the simulator cannot open a socket");
}

/* A process whose power has failed must end without any event, so its time passes at once. */
static void await_event(void *context, dgraft_time_ns until_ns)
{
    struct sim_life_member *member = context;
    struct sim_life_process *process = &member->process;
    const dgraft_time_ns now_ns = read_clock(member);
    if (sim_life_is_dead(member)) {
        process->is_cancelled = 1;
        process->skipped_ns += dgraft_sub_or_zero(until_ns, now_ns);
        return;
    }
    if (process->resume_ns <= now_ns || until_ns < process->resume_ns) {
        process->resume_ns = until_ns;
        sim_life_later(member->world, until_ns - member->world->now_ns, SIM_LIFE_RESUME, member->id);
    }
    dgraft_sim_task_yield(&process->task);
}

static void await_datagram(void *context, const struct dgraft_transport *one, const struct dgraft_transport *other,
                           int timeout_ms)
{
    (void)one, (void)other;
    await_event(context, read_clock(context) + (dgraft_time_ns)timeout_ms * NS_PER_MS);
}

static int remove_directory(void *context, const char *path)
{
    return dgraft_sim_disk_remove_directory(&((struct sim_life_member *)context)->disk->fs, path);
}

/* One process runs at a time. */
static int lock_directory(void *context, const char *path)
{
    struct dgraft_fs *fs = &((struct sim_life_member *)context)->disk->fs;
    return fs->ops->open(fs, path, DGRAFT_FS_READ);
}

static void adjust_driver(void *context, struct dgraft_driver_options *options)
{
    struct sim_life_world *world = ((struct sim_life_member *)context)->world;
    options->cache_bytes_max = 262144;
    options->proposals_max = 256;
    options->snapshot_every = world->plan.snapshot_every;
    options->snapshot_tail_bytes = 0;
    options->snapshot_long_tail_bytes = world->plan.snapshot_every % 4 == 0 ? 128 * world->plan.snapshot_every : 0;
    options->fragment_seed = sim_random_next(world->random) | 1;
    options->check_invariants = !world->run->options.bare;
    options->core.entry_bytes_max = 65536;
    options->core.snapshot_chunk_bytes = 65536;
    options->core.compact_tail = world->plan.snapshot_every / 4;
    options->core.compact_slow_max = world->plan.snapshot_every;
}

static void adjust_storage(void *context, struct dgraft_storage_options *options)
{
    (void)context;
    options->segment_bytes = SEGMENT_BYTES;
    options->spares = 1;
}

static void run_driver(void *context, struct dgraft_driver *driver, atomic_bool *turn_wanted)
{
    (void)turn_wanted; /* the act plans a turn after each call */
    ((struct sim_life_member *)context)->process.driver = driver;
}

static struct sim_life_member *owner_of(struct dgraft_fs *fs)
{
    return ((struct sim_disk *)(void *)fs)->context;
}

void sim_life_measure(struct sim_life_member *member)
{
    if (member->disk_bytes == UINT64_MAX) {
        member->disk->free_bytes = UINT64_MAX;
        return;
    }
    member->had_disk_limit = true;
    const uint64_t used = dgraft_sim_disk_used_bytes(member->disk);
    member->disk->free_bytes = dgraft_sub_or_zero(member->disk_bytes, used);
}

static int64_t read_free_bytes(struct dgraft_fs *fs, int file)
{
    struct sim_life_member *member = owner_of(fs);
    (void)file;
    sim_life_measure(member);
    return member->disk_bytes == UINT64_MAX ? INT64_C(1) << 40 : (int64_t)member->disk->free_bytes;
}

static int remove_file(struct dgraft_fs *fs, const char *path)
{
    const struct sim_life_member *member = owner_of(fs);
    const bool is_kept = strstr(path, "/" DGRAFT_KEPT_FOLDER "/log-") != NULL;
    if (is_kept && !member->had_disk_limit) {
        sim_life_fail(member, "I-HISTORY", "removes %s before its time", path);
    }
    return member->remove_file(fs, path);
}

bool sim_life_mount(struct sim_life_member *member, struct sim_disk *disk)
{
    if (disk == NULL) {
        return sim_check_fail(&member->world->run->check, "out of memory");
    }

    dgraft_sim_disk_close(member->disk);
    member->disk = disk;
    member->disk_bytes = UINT64_MAX;
    member->disk_ops = *disk->fs.ops;
    if (disk->fs.ops->unlink != remove_file) { /* a copy of a disk has the functions of its member */
        member->remove_file = disk->fs.ops->unlink;
    }
    member->disk_ops.unlink = remove_file;
    member->disk_ops.free_bytes = read_free_bytes;
    member->disk_ops.describe = dgraft_sim_disk_describe;
    disk->fs.ops = &member->disk_ops;
    disk->context = member;
    disk->crash_in = 0;
    disk->rates = member->world->plan.disk;
    member->system = (struct node_system){.context = member,
                                          .fs = &disk->fs,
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
                                          .await_turn = await_event};
    sim_life_measure(member);
    return true;
}
