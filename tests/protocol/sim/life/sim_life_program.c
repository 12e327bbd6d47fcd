/* The program of the act "life" (sim_life.h). Its state is the list of its commands, in memory or on a disk. A command
 * ends with its number. */
#include "sim_callers.h"
#include "tests/protocol/sim/archive/sim_archive.h"
#include "tests/protocol/sim/feed/sim_feed.h"
#include "tests/protocol/sim/timers/sim_timers.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define COMMAND_BYTES_MAX 300u
#define SAVED_END_BYTES   8u /* count and `earlier`, after the padding and the numbers */

uint16_t sim_life_number_of(const uint8_t *end)
{
    return (uint16_t)dgraft_get_u32(end - 4);
}

uint32_t sim_life_count_of(const uint8_t *end)
{
    return dgraft_get_u32(end - SAVED_END_BYTES);
}

bool sim_life_has_commands(const struct sim_life_data *data, const struct sim_life_history *history, uint32_t count)
{
    bool is_same = data->count == count && count <= history->count;
    for (uint32_t i = 0; is_same && i < count; i++) {
        is_same = data->numbers[i] == history->entries[i].number;
    }
    return is_same;
}

static void check_applied(struct sim_life_member *member, uint16_t number)
{
    struct sim_life_world *world = member->world;
    const uint32_t place = member->state.data.count;
    struct dgraft_replica_context context;

    (void)dgraft_replica_get_context(&context);
    sim_trace_event(&world->run->trace, member->id, SIM_EVENT_APPLY, &number, sizeof number);
    if (place == world->history.count + 1 && world->places[number] == 0) {
        world->history.entries[world->history.count++] =
            (struct sim_life_entry){number, context.index, context.time_ns, context.version};
        world->places[number] = place;
    }
    if (world->places[number] != place || world->history.entries[place - 1].index != context.index) {
        sim_life_fail(member, "I-ONCE", "applies command %u as entry %llu at place %u; its place is %u", number,
                      (unsigned long long)context.index, place, world->places[number]);
    } else if (member->state.data.earlier != world->plan.has_earlier_data) {
        sim_life_fail(member, "I-DATA", "lacks the data from before the first start");
    } else if (context.index <= world->fence.index || context.term <= world->fence.term) {
        sim_life_fail(member, "I-FENCE", "applies entry %llu of term %llu; the old cluster reached %llu and term %llu",
                      (unsigned long long)context.index, (unsigned long long)context.term,
                      (unsigned long long)world->fence.index, (unsigned long long)world->fence.term);
    }
    world->highest.index = dgraft_max(context.index, world->highest.index);
    world->highest.term = dgraft_max(context.term, world->highest.term);
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct sim_life_member *member = state;
    struct sim_life_data *data = &member->state.data;
    const uint16_t number = sim_life_number_of((const uint8_t *)command + size);
    if (data->count < SIM_LIFE_COMMANDS_MAX) {
        data->numbers[data->count++] = number;
    }
    if (!member->is_restoring && !sim_life_is_dead(member)) {
        check_applied(member, number);
    } else if (member->world->archive != NULL && member == &member->world->archive->reader) {
        sim_archive_check_replay(member->world->archive, number);
    }
    if (member->world->feed != NULL) {
        sim_feed_publish(member, number);
    }
    dgraft_put_u32(result, number);
    return 4;
}

static void commit(void *state, const void *bookmark)
{
    struct sim_life_member *member = state;
    if (sim_life_is_dead(member)) {
        return;
    }
    if (member->disk->free_bytes == 0) {
        member->disk->full_seen++;
        dgraft_replica_not_stored(NULL, "the disk is full");
        return;
    }

    memcpy(member->state.bookmark, bookmark, DGRAFT_REPLICA_BOOKMARK_BYTES);
    member->committed = member->state;
    if (sim_random_chance(member->world->random, member->world->plan.syncs)) {
        member->synced = member->state;
        member->is_from_state = false;
    }
}

static void roll_back(void *state)
{
    struct sim_life_member *member = state;
    member->state = member->committed;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    static const uint8_t padding[SIM_LIFE_PADDING_MAX];
    const struct sim_life_member *member = state;
    const struct sim_life_data *data = &member->state.data;
    uint8_t end[SAVED_END_BYTES];
    dgraft_put_u32(end, data->count);
    dgraft_put_u32(end + 4, data->earlier);
    dgraft_replica_write(writer, padding, member->world->plan.padding_bytes);
    dgraft_replica_write(writer, data->numbers, data->count * sizeof data->numbers[0]);
    dgraft_replica_write(writer, end, sizeof end);
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    struct sim_life_member *member = state;
    struct sim_life_data *data = &member->state.data;
    const uint8_t *end = (const uint8_t *)bytes + size;
    sim_feed_note_new_state(member);
    data->count = sim_life_count_of(end);
    data->earlier = dgraft_get_u32(end - 4);
    memcpy(data->numbers, (const uint8_t *)bytes + member->world->plan.padding_bytes,
           data->count * sizeof data->numbers[0]);
    return true;
}

static bool clear(void *state)
{
    struct sim_life_state *own = &((struct sim_life_member *)state)->state;
    sim_feed_note_new_state(state);
    own->data.count = own->data.earlier = 0;
    own->leases = (struct sim_life_leases){.newest = 0};
    return true;
}

static bool is_empty(void *state)
{
    const struct sim_life_data *data = &((const struct sim_life_member *)state)->state.data;
    return data->count == 0 && data->earlier == 0;
}

static uint64_t digest(void *state, unsigned version)
{
    const struct sim_life_data *data = &((const struct sim_life_member *)state)->state.data;
    (void)version;
    return XXH3_64bits_withSeed(data->numbers, data->count * sizeof data->numbers[0], data->earlier);
}

static void log_line(void *state, const char *line)
{
    const struct sim_life_member *member = state;
    sim_trace_line(&member->world->run->trace, member->id, "%s: %s", sim_life_is_dead(member) ? "dead" : "says", line);
}

struct dgraft_replica_options sim_life_program(struct sim_life_member *member, char list[SIM_LIFE_TEXT_BYTES])
{
    const struct sim_life_plan *plan = &member->world->plan;
    struct dgraft_replica_options options = {.directory = member->world->directory,
                                             .id = member->id,
                                             .members = list,
                                             .program = "life",
                                             .state = member,
                                             .apply = apply,
                                             .save = save,
                                             .load = load,
                                             .digest = digest,
                                             .log = log_line,
                                             .first_start_ms = SIM_HOST_FIRST_START_MS,
                                             .cancel_start = &member->host.process.is_cancelled,
                                             .directory_lost = member->says_lost,
                                             .keep_log_seconds = plan->keeps_log ? 3600 : 0};
    int used = 0;

    for (dgraft_node_id id = 1; id <= member->listed; id++) {
        char address[SIM_LIFE_TEXT_BYTES];
        sim_host_address(id, address);
        used += snprintf(list + used, SIM_LIFE_TEXT_BYTES - (size_t)used, "%s%u=%.20s%s", id > 1 ? "," : "", id,
                         address, id == member->world->learner ? "/learner" : "");
    }

    if (plan->is_stored) {
        options.commit = commit;
        options.roll_back = roll_back;
        options.clear = clear;
        options.is_empty = plan->has_is_empty || member->listed > 1 ? is_empty : NULL;
        options.bookmark = member->committed.bookmark;
    }
    if (member->world->callers != NULL) {
        sim_callers_extend_program(member, &options);
    }
    if (member->world->archive != NULL) {
        options.version = SIM_ARCHIVE_VERSIONS;
    }
    if (member->world->feed != NULL) {
        options.query = sim_feed_query;
    }
    if (member->world->timers != NULL) {
        sim_timers_extend_program(member, &options);
    }
    return options;
}

void sim_life_empty_state(struct sim_life_member *member)
{
    memset(&member->committed, 0, sizeof member->committed);
    member->synced = member->committed;
    member->is_from_state = false;
}

/* A DONE call whose result was lost has no number. */
static void take_end(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    const struct sim_life_member *member = argument;
    struct sim_life_world *world = member->world;
    world->failed += end != DGRAFT_REPLICA_DONE;
    if (sim_life_is_dead(member) || end != DGRAFT_REPLICA_DONE || result->size == 0) {
        return;
    }
    const uint16_t number = sim_life_number_of(result->bytes + result->size);
    sim_trace_event(&world->run->trace, member->id, SIM_EVENT_ANSWER, &number, sizeof number);
    if (world->places[number] == 0) {
        sim_life_fail(member, "I-ONCE", "has done command %u, which no state has", number);
    }
    world->slow += world->now_ns > world->submitted_ns[number] + SIM_LIFE_SLOW_NS;
    world->done = dgraft_max32(world->done, world->places[number]);
}

void sim_life_submit(struct sim_life_world *world)
{
    struct sim_life_member *member = &world->members[sim_random_between(world->random, 1, world->size)];
    uint8_t command[COMMAND_BYTES_MAX] = {0};
    const size_t size = dgraft_size_or_max(sim_random_between(world->random, 4, COMMAND_BYTES_MAX));
    const struct dgraft_replica_call options = {.done = take_end, .argument = member, .timeout_ms = 1000};
    if (member->host.process.replica == NULL || world->submitted == SIM_LIFE_COMMANDS_MAX) {
        return;
    }

    dgraft_put_u32(command + size - 4, ++world->submitted);
    world->submitted_ns[world->submitted] = world->now_ns;
    const enum dgraft_replica_start start =
        dgraft_replica_submit_async(member->host.process.replica, command, size, &options);
    if (start != DGRAFT_REPLICA_STARTED) {
        sim_life_fail(member, "L-OPEN", "refuses a call: %s", dgraft_replica_start_text(start));
    }
    sim_life_wake(member);
}
