/* The program of the act "stored": a database with transactions that counts its commands (sim_stored.h). A command
 * begins with the number of its call, and its result is the new count. */
#include "sim_stored.h"
#include "wire/posix/min_max.h"

#include <string.h>

#define EMPTY_BYTES   512u
#define PADDING_MAX   4096u
#define JOURNAL_BYTES 256u /* that a transaction needs while it runs */

/* For `state`, the cache of sessions and the headers of snapshots. The bound neglects them beside real segments, but
 * here they take as much as three. */
#define SMALL_FILES_BYTES (3 * SIM_HOST_SEGMENT_BYTES)

static bool happens(const struct sim_stored_member *member, uint32_t rate)
{
    return member->world->faulty && !sim_stored_is_dead(member) && sim_random_chance(member->world->random, rate);
}

static void crash_perhaps(struct sim_stored_member *member)
{
    if (happens(member, member->world->plan.crashes)) {
        dgraft_sim_disk_power_off(member->disk);
    }
}

uint64_t sim_stored_state_bytes(const struct sim_stored_world *world, const struct sim_stored_state *state)
{
    const uint64_t bytes = EMPTY_BYTES + state->data.count * world->plan.command_bytes;
    return world->plan.state_bytes_max != 0 ? dgraft_min(bytes, world->plan.state_bytes_max) : bytes;
}

void sim_stored_note_footprint(struct sim_stored_member *member)
{
    const uint64_t bytes = sim_stored_state_bytes(member->world, &member->versions[member->newest]);
    member->process->footprint.stored_bytes = bytes + SMALL_FILES_BYTES;
    member->process->footprint.saved_bytes = bytes + sizeof(struct sim_stored_data);
}

static bool has_room(struct sim_stored_member *member)
{
    const uint64_t needed = sim_stored_state_bytes(member->world, &member->process->state) + JOURNAL_BYTES;
    const uint64_t taken = sim_stored_state_bytes(member->world, &member->versions[member->newest]);
    return needed <= member->map_bytes && (needed <= taken || needed - taken <= member->disk->free_bytes);
}

static void undo_batch(struct sim_stored_member *member)
{
    member->process->state = member->versions[member->newest];
    member->process->batch = SIM_STORED_CLOSED;
    crash_perhaps(member);
}

static void roll_back(void *state)
{
    sim_stored_check_thread(state, "roll_back");
    undo_batch(state);
}

static void fail_batch(struct sim_stored_member *member)
{
    if (!member->world->plan.has_roll_back) {
        undo_batch(member);
    } else if (member->process->batch != SIM_STORED_CLOSED) {
        member->process->batch = SIM_STORED_FAILED;
    }
}

static void count_loss(struct sim_stored_member *member)
{
    member->process->losses++;
    member->world->losses++;
    member->doubted = true;
}

static void report_no_room(struct sim_stored_member *member, enum sim_count count)
{
    if (member->process->batch == SIM_STORED_REPLACES) {
        count_loss(member);
        member->process->load_lacked_room = true;
    }
    sim_stored_note(member, count);
    fail_batch(member);
    dgraft_replica_not_stored(NULL, "the database is full");
}

void sim_stored_lose_state(struct sim_stored_member *member)
{
    struct dgraft_replica *replica = member->host.process.replica;
    sim_stored_note(member, SIM_COUNT_STORED_LOST);
    count_loss(member);
    fail_batch(member);
    dgraft_replica_state_lost(replica, "the database is damaged");
    const bool is_marked = !atomic_load(&replica->marker.missing) && !sim_stored_is_dead(member);
    if (!is_marked) {
        sim_stored_note(member, SIM_COUNT_STORED_MARK_UNWRITTEN);
    }

    member->process->state.damage = is_marked ? SIM_STORED_MARKED : SIM_STORED_UNMARKED;
    for (struct sim_stored_state *state = member->versions; state <= &member->versions[member->newest]; state++) {
        /* If a power failure brings back one without commands, only `is_empty` could tell it from a new one. */
        state->damage = state->data.count > 0 ? member->process->state.damage : SIM_STORED_UNMARKED;
    }
}

static bool is_usable(struct sim_stored_member *member, const char *function)
{
    const struct sim_stored_state *state = &member->process->state;
    sim_stored_check_thread(member, function);
    crash_perhaps(member);
    if (sim_stored_is_dead(member)) {
        return false;
    }
    if (state->damage == SIM_STORED_UNMARKED || happens(member, member->world->plan.losses)) {
        sim_stored_lose_state(member);
        return false;
    }
    if (state->damage != SIM_STORED_WHOLE || (state->misloaded_in != 0 && state->misloaded_in != member->host.starts)) {
        return sim_stored_fail(member, "I-TRUST", "calls `%s` for a state that %s", function,
                               state->damage == SIM_STORED_FOREIGN ? "was not empty"
                               : state->damage != SIM_STORED_WHOLE ? "was lost"
                                                                   : "was loaded wrongly before this start");
    }
    return true;
}

bool sim_stored_use_state(struct sim_stored_member *member, const char *function)
{
    if (member->process->batch != SIM_STORED_CLOSED) {
        return sim_stored_fail(member, "I-BATCH", "calls `%s` within a batch", function);
    }
    return is_usable(member, function);
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct sim_stored_member *member = state;
    struct sim_stored_process *process = member->process;
    struct sim_stored_data *data = &process->state.data;
    (void)size;
    if (process->batch > SIM_STORED_APPLIES) {
        return sim_stored_fail(member, "I-BATCH", "applies a command, although the last batch has not ended");
    }

    process->batch = SIM_STORED_APPLIES;
    dgraft_put_u64(result, UINT64_MAX);
    if (!is_usable(member, "apply")) {
        return sizeof(uint64_t);
    }

    data->count++;
    sim_stored_check_applied(member, dgraft_get_u32(command));
    if (!has_room(member) && sim_random_chance(member->world->random, SIM_PERCENT(50))) {
        report_no_room(member, SIM_COUNT_STORED_FULL_IN_APPLY);
        return sizeof(uint64_t);
    }
    if (happens(member, member->world->plan.wrong_applies) || data->count == member->wrong_place) {
        sim_stored_note(member, SIM_COUNT_STORED_WRONG_APPLY);
        data->error = ++member->world->errors;
    }

    dgraft_put_u64(result, data->count);
    return sizeof(uint64_t);
}

static void commit(void *state, const void *bookmark)
{
    struct sim_stored_member *member = state;
    struct sim_stored_process *process = member->process;
    if (process->batch == SIM_STORED_FAILED) {
        sim_stored_fail(member, "I-BATCH", "commits a batch that has failed");
        return;
    }
    if (process->batch == SIM_STORED_CLOSED) {
        process->batch = SIM_STORED_APPLIES;
    }
    if (!is_usable(member, "commit")) {
        return;
    }
    if (!has_room(member)) {
        report_no_room(member, SIM_COUNT_STORED_FULL_IN_COMMIT);
        return;
    }

    const bool syncs = member->newest + 1 == SIM_STORED_VERSIONS_MAX ||
                       sim_random_chance(member->world->random, member->world->plan.syncs);
    const uint64_t commands =
        dgraft_sub_or_zero(process->state.data.count, member->versions[member->newest].data.count);
    member->largest_batch = dgraft_max(member->largest_batch, commands);
    memcpy(process->state.bookmark, bookmark, DGRAFT_REPLICA_BOOKMARK_BYTES);
    member->newest = syncs ? 0 : member->newest + 1;
    member->versions[member->newest] = process->state;
    process->batch = SIM_STORED_CLOSED;
    if (member->disk_bytes != UINT64_MAX) {
        (void)sim_stored_measure(member);
    }

    sim_stored_note_footprint(member);
    crash_perhaps(member);
}

/* On a volume, the saved state is as large as the stored one. */
static void write_padding(struct dgraft_replica_writer *writer, const struct sim_stored_member *member)
{
    static const uint8_t padding[PADDING_MAX];
    const struct sim_stored_state *state = &member->process->state;
    uint64_t left = dgraft_min(state->data.count * 8, PADDING_MAX);
    if (member->world->plan.volume_bytes != 0) {
        left = sim_stored_state_bytes(member->world, state);
    }

    for (; left > PADDING_MAX; left -= PADDING_MAX) {
        dgraft_replica_write(writer, padding, PADDING_MAX);
    }
    dgraft_replica_write(writer, padding, dgraft_size_or_max(left));
}

/* A start compares a state without a bookmark with the snapshot, and may copy it. */
static bool save_copy(struct sim_stored_member *member, struct dgraft_replica_writer *writer)
{
    struct sim_stored_process *process = member->process;
    if (process->found_lost_mark) {
        return sim_stored_fail(member, "I-COPY", "saves it, although it is marked as lost");
    }

    crash_perhaps(member);
    process->copy_put_off = happens(member, member->world->plan.late_saves);
    if (process->copy_put_off) {
        dgraft_replica_save_later(0);
    } else if (process->state.damage == SIM_STORED_FOREIGN) {
        dgraft_replica_write(writer, SIM_STORED_FOREIGN_BYTES, sizeof SIM_STORED_FOREIGN_BYTES);
    } else if (process->state.damage == SIM_STORED_WHOLE) {
        write_padding(writer, member);
        dgraft_replica_write(writer, &process->state.data, sizeof process->state.data);
    }
    return !process->copy_put_off;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    struct sim_stored_member *member = state;
    struct sim_stored_data data = member->process->state.data;
    if (member->host.process.driver == NULL) {
        return save_copy(member, writer);
    }
    if (!sim_stored_use_state(member, "save")) {
        return false;
    }
    if (happens(member, member->world->plan.late_saves)) {
        sim_stored_note(member, SIM_COUNT_STORED_SAVE_PUT_OFF);
        dgraft_replica_save_later(data.count);
        return false;
    }

    dgraft_driver_status(member->host.process.driver, &member->status);
    const bool is_known = member->status.wrong_from != 0 || member->process->state.misloaded_in != 0;
    data.known = data.error != 0 && is_known;
    data.misloaded = member->process->state.misloaded_in != 0;
    member->process->saved_error = data.known != 0 ? data.error : 0;
    write_padding(writer, member);
    if (happens(member, member->world->plan.failed_saves)) {
        sim_stored_note(member, SIM_COUNT_STORED_SAVE_FAILED);
        return false;
    }

    dgraft_replica_write(writer, &data, sizeof data);
    return true;
}

/* A `load` or `clear` that is not atomic leaves a part of the state if it fails. */
static void remove_bookmark(struct sim_stored_member *member)
{
    const bool has_commands = member->versions[member->newest].data.count > 0;
    member->versions[0] = (struct sim_stored_state){.damage = has_commands ? SIM_STORED_MARKED : SIM_STORED_UNMARKED};
    member->newest = 0;
}

static bool replace_state(struct sim_stored_member *member, const struct sim_stored_data *data)
{
    struct sim_stored_process *process = member->process;
    const bool has_commands = member->versions[member->newest].data.count > 0;
    sim_stored_check_thread(member, "load` or `clear");
    process->replacements++;
    member->doubted = true;
    process->ahead_to = 0;
    if (member->world->plan.replaces_in_place && !sim_stored_is_dead(member)) {
        remove_bookmark(member);
    }

    process->batch = SIM_STORED_REPLACES;
    process->state = (struct sim_stored_state){.data = *data};
    crash_perhaps(member);
    if ((member->world->plan.loads_after_clear && has_commands && data->count > 0) ||
        (!has_room(member) && sim_random_chance(member->world->random, SIM_PERCENT(50)))) {
        report_no_room(member, SIM_COUNT_STORED_FULL_IN_LOAD);
        return false;
    }
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    struct sim_stored_member *member = state;
    struct sim_stored_process *process = member->process;
    struct sim_stored_data data;

    memcpy(&data, (const uint8_t *)bytes + size - sizeof data, sizeof data);
    sim_trace_line(&member->world->run->trace, member->id, "stored: loads %llu commands, with error %llu",
                   (unsigned long long)data.count, (unsigned long long)data.error);
    sim_stored_check_replacing(member, &data);
    process->loading = data;
    process->load_lacked_room = false;
    if (!replace_state(member, &data)) {
        return false;
    }

    member->unloaded[0] = '\0';
    process->took_suspect = data.known != 0 && data.error != member->world->confirmed;
    process->state.misloaded_in = data.misloaded != 0 ? member->host.starts : 0;
    if (member->load_error != 0 || happens(member, member->world->plan.wrong_loads)) {
        sim_stored_note(member, SIM_COUNT_STORED_WRONG_LOAD);
        process->state.data.error = member->load_error != 0 ? member->load_error : ++member->world->errors;
        process->state.misloaded_in = member->host.starts;
    }
    return true;
}

static bool load_from(void *state, struct dgraft_replica_reader *reader)
{
    uint8_t bytes[PADDING_MAX + sizeof(struct sim_stored_data)];
    const size_t size = dgraft_replica_take(reader, bytes, sizeof bytes);
    return size >= sizeof(struct sim_stored_data) && load(state, bytes, size);
}

/* One that makes room for a load may take whatever that load may. */
static bool clear(void *state)
{
    static const struct sim_stored_data empty = {.count = 0};
    struct sim_stored_member *member = state;
    sim_stored_note(member, SIM_COUNT_STORED_CLEARED);
    sim_stored_check_replacing(member, member->process->load_lacked_room ? &member->process->loading : &empty);
    return replace_state(member, &empty);
}

/* What remove_bookmark leaves of a state with commands is not empty. */
static bool is_empty(void *state)
{
    const struct sim_stored_state *now = &((const struct sim_stored_member *)state)->process->state;
    sim_stored_check_thread(state, "is_empty");
    return now->data.count == 0 && now->damage != SIM_STORED_FOREIGN && now->damage != SIM_STORED_MARKED;
}

static uint64_t digest(void *state, unsigned version)
{
    struct sim_stored_member *member = state;
    const struct sim_stored_data *data = &member->process->state.data;
    (void)version;
    member->process->digested = true;
    return sim_stored_use_state(member, "digest") ? data->error << 32 | data->count : DGRAFT_REPLICA_NO_DIGEST;
}

struct dgraft_replica_options sim_stored_program(struct sim_stored_member *member)
{
    const struct sim_stored_plan *plan = &member->world->plan;
    return (struct dgraft_replica_options){.directory = SIM_STORED_DIRECTORY,
                                           .state = member,
                                           .apply = apply,
                                           .commit = commit,
                                           .save = save,
                                           .load = plan->has_load_from ? NULL : load,
                                           .load_from = plan->has_load_from ? load_from : NULL,
                                           .digest = plan->has_digest ? digest : NULL,
                                           .clear = plan->has_clear ? clear : NULL,
                                           .is_empty = plan->has_is_empty ? is_empty : NULL,
                                           .roll_back = plan->has_roll_back ? roll_back : NULL};
}
