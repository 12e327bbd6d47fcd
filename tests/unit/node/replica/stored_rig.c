/* Members of a program with a state on a disk (stored_rig.h). */
#include "stored_rig.h"
#include "node/replica/replica_save.h"
#include "storage/backup/backup_file.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

struct rig_cluster cluster;
struct stored_member members[RIG_NODES + 1];

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct stored_member *member = state;
    (void)command, (void)size;
    member->in_batch = member->replica.program.commit != NULL;
    member->now.count++;
    member->now.error += member->apply_is_bad;
    memcpy(result, &member->now.count, sizeof member->now.count);
    return sizeof member->now.count;
}

static void commit(void *state, const void *bookmark)
{
    struct stored_member *member = state;
    if (member->is_full) {
        dgraft_replica_not_stored(NULL, "the map is full");
        return;
    }
    memcpy(member->now.bookmark, bookmark, sizeof member->now.bookmark);
    member->disk = member->now;
    member->in_batch = false;
    if (member->tells_size) {
        dgraft_replica_note_size(member->padding);
    }
}

static void roll_back(void *state)
{
    struct stored_member *member = state;
    member->now = member->disk;
    member->in_batch = false;
    member->roll_backs++;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    static const uint8_t padding[1024];
    struct stored_member *member = state;
    cr_assert_not(member->in_batch);
    member->saves++;
    if (member->save == SAVE_LATER || member->save == SAVE_LATER_WITH_PROGRESS) {
        dgraft_replica_save_later(member->save == SAVE_LATER ? 7 : member->saves);
    }
    dgraft_replica_write(writer, &member->now, offsetof(struct stored_data, bookmark));
    for (size_t written = 0; written < member->padding; written += sizeof padding) {
        dgraft_replica_write(writer, padding, sizeof padding);
    }
    return member->save == SAVE_WORKS;
}

static bool clear(void *state)
{
    struct stored_member *member = state;
    cr_assert_not(member->in_batch);
    member->in_batch = true;
    member->now = (struct stored_data){.count = 0};
    member->replaced++;
    member->clears_to_fit -= member->clears_to_fit > 0;
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    struct stored_member *member = state;
    if (member->load_lacks_room || member->clears_to_fit > 0) {
        dgraft_replica_not_stored(NULL, "the map is full");
        return false;
    }
    cr_assert(size >= offsetof(struct stored_data, bookmark) && clear(state));
    memcpy(&member->now, bytes, offsetof(struct stored_data, bookmark));
    member->now.error += member->load_is_bad;
    return true;
}

static bool is_empty(void *state)
{
    return ((struct stored_member *)state)->now.count == 0;
}

static uint64_t digest(void *state, unsigned version)
{
    const struct stored_member *member = state;
    (void)version;
    cr_assert_not(member->in_batch);
    return member->now.count * 1000 + member->now.error;
}

static void keep_line(void *context, enum dgraft_log_level level, const char *text)
{
    struct stored_member *member = context;
    const size_t used = strlen(member->log);
    if (level == DGRAFT_LOG_ERROR || level == DGRAFT_LOG_WARNING) {
        (void)snprintf(member->log + used, sizeof member->log - used, "%s\n", text);
    }
}

static dgraft_time_ns read_clock(void *node)
{
    (void)node;
    return cluster.now_ns;
}

static void wake(void *node)
{
    (void)node; /* every node has a turn in each millisecond */
}

static void read_status(void *node, struct dgraft_driver_status *status)
{
    dgraft_driver_status(((struct rig_node *)node)->driver, status);
}

void stored_open(uint32_t count)
{
    rig_open(&cluster, count, 0, 0, 1000);
    for (dgraft_node_id id = 1; id <= count; id++) {
        cluster.nodes[id].options.core.compact_slow_max = 0;
        cluster.nodes[id].options.forward = true;
        cluster.nodes[id].options.sink.context = &members[id];
        cluster.nodes[id].options.sink.log = keep_line;
        members[id].program = (struct dgraft_replica_options){.state = &members[id],
                                                              .apply = apply,
                                                              .commit = commit,
                                                              .roll_back = roll_back,
                                                              .save = save,
                                                              .load = load,
                                                              .clear = clear,
                                                              .is_empty = is_empty,
                                                              .digest = digest};
    }
}

dgraft_node_id stored_begin(uint32_t count)
{
    stored_open(count);
    for (dgraft_node_id id = 1; id <= count; id++) {
        stored_start(id);
    }
    const dgraft_node_id leader = rig_lead(&cluster);
    stored_add(leader, 1);
    rig_run(&cluster, 2000);
    return leader;
}

void stored_close(void)
{
    for (dgraft_node_id id = 1; id <= cluster.count; id++) {
        stored_kill(id);
    }
    rig_close(&cluster);
}

void stored_kill(dgraft_node_id id)
{
    if (cluster.nodes[id].driver != NULL) {
        rig_kill(&cluster, id, NULL, NULL);
    }
    dgraft_calls_close(&members[id].replica);
}

enum dgraft_status stored_try_start(dgraft_node_id id, struct dgraft_why *why)
{
    static struct dgraft_members no_list;
    struct rig_node *node = &cluster.nodes[id];
    struct stored_member *member = &members[id];
    struct dgraft_replica *replica = &member->replica;
    stored_kill(id);
    member->now = member->disk;
    member->in_batch = false;
    member->log[0] = '\0';
    member->operating = (struct replica_operating){.sequence = cluster.now_ns};
    *replica = (struct dgraft_replica){.host = {read_clock, wake, read_status, node},
                                       .program = member->program,
                                       .id = id,
                                       .list = &no_list,
                                       .lock = PTHREAD_MUTEX_INITIALIZER,
                                       .operating = &member->operating};
    replica->program.bookmark = member->disk.bookmark;
    dgraft_replica_note_process(replica);
    cr_assert(dgraft_calls_open(replica) && dgraft_replica_locate_marker(replica, memory_fs_seam(node->disk), "node"));
    node->options.machine = dgraft_replica_machine(replica);
    replica->extension.may_predate_log = member->may_predate_log;
    replica->extension.ahead = member->ahead;
    cr_assert(dgraft_replica_bookmark_decode(member->disk.bookmark, &node->options.machine.bookmark));
    const enum dgraft_status status = rig_start(&cluster, id, why);
    if (status == DGRAFT_OK) {
        const struct driver_upper_layer calls = dgraft_operate_attach(replica, dgraft_driver_recorded(node->driver));
        dgraft_driver_set_upper_layer(node->driver, &calls);
    }
    return status;
}

void stored_start(dgraft_node_id id)
{
    struct dgraft_why why;
    cr_assert_eq(stored_try_start(id, &why), DGRAFT_OK, "%s", why.text);
}

static void done(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct stored_call *call = argument;
    call->ends++;
    call->end = end;
    call->result = *result;
    memcpy(&call->count, result->bytes, result->size);
}

void stored_submit(struct stored_call *call, dgraft_node_id id, const struct stored_call *earlier, unsigned timeout_ms)
{
    const struct dgraft_replica_call options = {
        .done = done, .argument = call, .timeout_ms = timeout_ms, .retry = earlier != NULL ? &earlier->result : NULL};
    *call = (struct stored_call){.ends = 0};
    cr_assert_eq(dgraft_replica_submit_async(&members[id].replica, "ADD ONE", 8, &options), DGRAFT_REPLICA_STARTED);
}

enum dgraft_replica_end stored_await(const struct stored_call *call, unsigned ms)
{
    for (unsigned i = 0; i < ms && call->ends == 0; i++) {
        rig_run(&cluster, 1);
    }
    cr_assert_eq(call->ends, 1, "the call has not ended within %u ms", ms);
    return call->end;
}

/* A diverged member refuses new commands, but must cope with those that were under way, or come from other members. So
 * its refusal is suspended until it has taken the command. */
static void submit_despite_divergence(struct stored_call *call, dgraft_node_id id)
{
    struct dgraft_driver *driver = cluster.nodes[id].driver;
    dgraft_applier_check_loaded(&driver->applier);
    stored_submit(call, id, NULL, 5000);
    if (atomic_exchange(&driver->base.health.distrusts_state, false)) {
        rig_run(&cluster, 1);
        atomic_store(&driver->base.health.distrusts_state, driver->applier.checkpoints.diverged_from != 0);
    }
}

void stored_add(dgraft_node_id id, unsigned commands)
{
    for (unsigned i = 0; i < commands; i++) {
        struct stored_call call;
        submit_despite_divergence(&call, id);
        cr_assert_eq(stored_await(&call, 5010), DGRAFT_REPLICA_DONE, "%s", call.result.why);
    }
}

static void look(void *state, void *argument)
{
    ((struct stored_call *)argument)->count = ((struct stored_member *)state)->now.count;
}

enum dgraft_replica_end stored_read_locally(dgraft_node_id id, uint64_t *count)
{
    struct stored_call call = {.ends = 0};
    const struct dgraft_replica_call options = {.done = done, .argument = &call, .timeout_ms = 50, .local = true};
    cr_assert_eq(dgraft_replica_read_async(&members[id].replica, look, &options), DGRAFT_REPLICA_STARTED);
    const enum dgraft_replica_end end = stored_await(&call, 60);
    *count = call.count;
    return end;
}

void stored_save(dgraft_node_id id)
{
    const uint64_t made = rig_status(&cluster, id).snapshots.made;
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[id].driver), DGRAFT_OK);
    rig_run(&cluster, 100);
    cr_assert_eq(rig_status(&cluster, id).snapshots.made, made + 1, "%s", members[id].log);
}

void stored_await_count(dgraft_node_id id, uint64_t count, unsigned ms)
{
    for (unsigned i = 0; i < ms && members[id].disk.count != count; i++) {
        rig_run(&cluster, 1);
    }
    cr_assert_eq(members[id].disk.count, count, "member %u has %llu: %s\n%s", id,
                 (unsigned long long)members[id].disk.count, rig_status(&cluster, id).unhealthy_why, members[id].log);
}

bool stored_has_file(dgraft_node_id id, const char *name)
{
    char path[MEMORY_PATH_BYTES];
    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[id].disk);
    (void)snprintf(path, sizeof path, "node/%s", name);
    const int file = fs->ops->open(fs, path, DGRAFT_FS_READ);
    return file >= 0 && fs->ops->close(fs, file) == 0;
}

bool stored_has_logged(dgraft_node_id id, const char *words)
{
    return strstr(members[id].log, words) != NULL;
}

bool stored_snapshot_is_suspect(dgraft_node_id id)
{
    return dgraft_backup_file_trust(cluster.nodes[id].driver->log.storage) == SNAPSHOT_SUSPECT;
}

void stored_damage_last_command(dgraft_node_id id)
{
    uint8_t *last = NULL;
    for (uint64_t sequence = 1; sequence < 10; sequence++) {
        char path[MEMORY_PATH_BYTES];
        uint64_t size = 0;
        (void)snprintf(path, sizeof path, "node/" DGRAFT_SEGMENT_FORMAT, sequence);
        uint8_t *segment = memory_fs_bytes(cluster.nodes[id].disk, path, &size);
        for (uint64_t at = 0; segment != NULL && at + 8 <= size; at++) {
            last = memcmp(segment + at, "ADD ONE", 8) == 0 ? segment + at : last;
        }
    }
    cr_assert_not_null(last);
    *last ^= 1;
}
