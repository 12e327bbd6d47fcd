/* What the program of the act "timers" adds to that of "life", and the rules for its commands (sim_timers.h). */
#include "sim_timers.h"

#include <string.h>

#define ENDED_MAX  2u /* leases that one command ends */
#define TIMEOUT_MS 60000u

/* Reads wait for one command, which may be from this long ago, or for a lease. */
#define READ_LATE_NS (300 * NS_PER_MS)

enum verb { VERB_RENEW = 1, VERB_HELLO, VERB_PUT, VERB_EXPIRE, VERB_GONE, VERB_DROP };

/* A command of "life" that has this size begins with zeros. */
struct command {
    uint64_t verb;
    uint64_t subject; /* a holder or a member */
    uint64_t value;   /* the length of the lease, the process that says hello, or the run that is gone */

    /* A due command also tells the rules how it came about. */
    dgraft_term term;
    dgraft_index seen; /* the newest command in the state */
    uint64_t due_ns;
};

static uint64_t next_due(void *state, struct dgraft_replica_due *due)
{
    const struct sim_life_member *member = state;
    const struct sim_life_leases *leases = &member->state.leases;
    struct sim_timers *timers = member->world->timers;
    struct command command = {.verb = VERB_EXPIRE,
                              .term = sim_timers_process_of(member)->term,
                              .seen = leases->newest,
                              .due_ns = DGRAFT_REPLICA_NEVER};
    timers->asks++;
    if (timers->newest.term < command.term && leases->newest < timers->newest.index) {
        sim_life_fail(member, "I-DUE-STATE", "calls `next_due` before it has applied the earlier terms");
    }
    if (due->version < timers->version) {
        return DGRAFT_REPLICA_NEVER;
    }

    for (uint32_t holder = 0; holder < SIM_LIFE_HOLDERS; holder++) {
        if (leases->deadlines_ns[holder] != 0) {
            command.due_ns = dgraft_min(command.due_ns, leases->deadlines_ns[holder]);
        }
    }
    command.due_ns = dgraft_max(command.due_ns, due->serving_since_ns + SIM_TIMERS_GRACE_NS);

    for (dgraft_node_id id = 1; id <= SIM_LIFE_MEMBERS_MAX; id++) {
        if (leases->runs[id] != 0 && due->heard_ns[id] + SIM_TIMERS_GRACE_NS < command.due_ns) {
            command.verb = VERB_GONE;
            command.subject = id;
            command.value = leases->runs[id];
            command.due_ns = due->heard_ns[id] + SIM_TIMERS_GRACE_NS;
        }
    }

    if (leases->item_deadline_ns != 0 && leases->item_deadline_ns < command.due_ns) {
        command.verb = VERB_DROP;
        command.due_ns = leases->item_deadline_ns;
    }

    if (command.due_ns <= sim_timers_log_time_ns(member)) {
        sim_timers_delay_command(member);
    }
    memcpy(due->command, &command, sizeof command);
    due->size = sizeof command;
    return command.due_ns;
}

static void check_due(const struct sim_life_member *member, const struct command *command,
                      const struct dgraft_replica_context *context)
{
    const struct sim_timers *timers = member->world->timers;
    const unsigned long long index = context->index;
    if (context->term != command->term) {
        sim_life_fail(member, "I-DUE-TERM", "applies entry %llu of term %llu, which was asked for in term %llu", index,
                      (unsigned long long)context->term, (unsigned long long)command->term);
    } else if (command->seen < timers->must_see) {
        sim_life_fail(member, "I-DUE-STATE", "applies entry %llu, which was asked for without entry %llu", index,
                      (unsigned long long)timers->must_see);
    } else if (context->time_ns < command->due_ns && timers->stepped_back < context->term) {
        sim_life_fail(member, "I-DUE-TIME", "applies entry %llu, which is %llu ns early", index,
                      (unsigned long long)(command->due_ns - context->time_ns));
    }

    if (command->verb == VERB_DROP) {
        return; /* the item has no grace */
    }
    for (const struct sim_timers_onset *onset = timers->onsets; onset < timers->onsets + SIM_TIMERS_ONSETS; onset++) {
        if (onset->term == context->term && context->time_ns >= onset->time_ns &&
            context->time_ns < onset->time_ns + SIM_TIMERS_GRACE_NS) {
            sim_life_fail(member, "I-DUE-GRACE", "applies entry %llu, whose leader had served for only %llu ms", index,
                          (unsigned long long)((context->time_ns - onset->time_ns) / NS_PER_MS));
        }
    }
}

/* A member whose disk hangs is heard, but it cannot answer a new leader before it has stored the term. */
static bool is_in_touch(const struct sim_life_world *world, dgraft_node_id id)
{
    const struct sim_timers *timers = world->timers;
    const bool has_hung = timers->processes[id].hangs_until_ns + SIM_TIMERS_LATE_NS > world->now_ns;
    return !dgraft_node_set_has(timers->struck, id) && !(has_hung && timers->newest.term != timers->outage_term);
}

/* Compares the state after a command with the one before. */
static void check_ends(const struct sim_life_member *member, const struct command *command, uint64_t time_ns)
{
    const struct sim_timers *timers = member->world->timers;
    const struct sim_life_leases *before = &timers->leases;
    const struct sim_life_leases *after = &member->state.leases;
    for (uint32_t holder = 0; holder < SIM_LIFE_HOLDERS; holder++) {
        const uint64_t deadline_ns = before->deadlines_ns[holder];
        if (deadline_ns != 0 && member->world->now_ns >= timers->punctual_ns &&
            time_ns > deadline_ns + SIM_TIMERS_LATE_NS) {
            sim_life_fail(member, "L-DUE", "has not ended lease %u, which is overdue by %llu ms", holder,
                          (unsigned long long)((time_ns - deadline_ns) / NS_PER_MS));
        }
        if (deadline_ns != 0 && after->deadlines_ns[holder] == 0) {
            sim_life_note(member, SIM_COUNT_TIMERS_ENDED);
            if (timers->is_watching && holder < SIM_TIMERS_STEADY) {
                sim_life_fail(member, "I-DUE-KEPT", "ends lease %u, although its holder renews it", holder);
            }
        }
    }

    const dgraft_node_id id = (dgraft_node_id)command->subject;
    if (command->verb == VERB_GONE && before->runs[id] != after->runs[id]) {
        sim_life_note(member, SIM_COUNT_TIMERS_GONE);
        if (timers->is_watching && is_in_touch(member->world, id)) {
            sim_life_fail(member, "I-DUE-KEPT", "declares member %u gone, which runs and is in touch", id);
        }
    }
}

static void check_command(const struct sim_life_member *member, const struct command *command,
                          const struct dgraft_replica_context *context)
{
    struct sim_timers *timers = member->world->timers;
    const bool is_due = command->verb >= VERB_EXPIRE;
    if (is_due && context->term == sim_timers_own_term(member) &&
        sim_timers_log_time_ns(member) > context->time_ns + SIM_TIMERS_STALL_NS) {
        sim_timers_note_onset(member); /* the command was under way for that long */
    }
    if (context->index <= timers->newest.index) {
        return;
    }

    sim_trace_line(&member->world->run->trace, member->id, "timers: entry %llu of %llu ms has verb %u for %u",
                   (unsigned long long)context->index, (unsigned long long)(context->time_ns / NS_PER_MS),
                   (unsigned)command->verb, (unsigned)command->subject);
    if (context->term != timers->newest.term) {
        timers->must_see = timers->newest.index;
    }
    if (is_due) {
        check_due(member, command, context);
        timers->must_see = context->index;
    }

    timers->newest = (struct dgraft_position){.index = context->index, .term = context->term};
    check_ends(member, command, context->time_ns);
    timers->leases = member->state.leases;
}

static void end_leases(struct sim_life_leases *leases, uint64_t time_ns)
{
    for (uint32_t holder = 0, ended = 0; holder < SIM_LIFE_HOLDERS && ended < ENDED_MAX; holder++) {
        if (leases->deadlines_ns[holder] != 0 && leases->deadlines_ns[holder] <= time_ns) {
            leases->deadlines_ns[holder] = 0;
            ended++;
        }
    }
}

static size_t apply_command(void *state, const void *bytes, size_t size, void *result)
{
    struct sim_life_member *member = state;
    struct sim_life_leases *leases = &member->state.leases;
    struct dgraft_replica_context context;
    struct command command = {.verb = 0};
    if (size == sizeof command) {
        memcpy(&command, bytes, size);
    }
    if (command.verb == 0) {
        return member->world->timers->plain.apply(state, bytes, size, result);
    }

    (void)dgraft_replica_get_context(&context);
    leases->newest = context.index;
    if (command.verb == VERB_RENEW) {
        leases->deadlines_ns[command.subject] = context.time_ns + command.value;
    } else if (command.verb == VERB_HELLO) {
        leases->runs[command.subject] = context.index;
        leases->starts[command.subject] = command.value;
    } else if (command.verb == VERB_PUT) {
        leases->item_deadline_ns = context.time_ns + command.value;
    } else if (command.verb == VERB_DROP) {
        leases->item_deadline_ns = leases->item_deadline_ns > context.time_ns ? leases->item_deadline_ns : 0;
    } else if (command.verb == VERB_EXPIRE) {
        end_leases(leases, context.time_ns);
    } else if (leases->runs[command.subject] == command.value) {
        leases->runs[command.subject] = leases->starts[command.subject] = 0;
    }

    if (!sim_life_is_dead(member)) {
        check_command(member, &command, &context);
    }
    return 0;
}

static bool save_state(void *state, struct dgraft_replica_writer *writer)
{
    const struct sim_life_member *member = state;
    dgraft_replica_write(writer, &member->state.leases, sizeof member->state.leases);
    return member->world->timers->plain.save(state, writer);
}

static bool load_state(void *state, const void *bytes, size_t size)
{
    struct sim_life_member *member = state;
    const size_t own_bytes = sizeof member->state.leases;
    memcpy(&member->state.leases, bytes, own_bytes);
    return member->world->timers->plain.load(state, (const uint8_t *)bytes + own_bytes, size - own_bytes);
}

void sim_timers_extend_program(struct sim_life_member *member, struct dgraft_replica_options *options)
{
    struct sim_timers *timers = member->world->timers;
    timers->plain = *options;
    *sim_timers_process_of(member) = (struct sim_timers_process){.term = 0};
    options->apply = apply_command;
    options->save = save_state;
    options->load = load_state;
    options->next_due = next_due;
    options->version = timers->version;
    options->election_timeout_ms = timers->election_timeout_ms;
    options->own_loop = timers->has_own_loop;
}

static void take_end(void *is_under_way, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    (void)end, (void)result;
    if (is_under_way != NULL) {
        *(bool *)is_under_way = false;
    }
}

/* Returns whether the call has started. Its end clears *is_under_way, which may be NULL. */
static bool submit_command(struct sim_life_member *member, struct command command, bool *is_under_way)
{
    const struct dgraft_replica_call call = {.done = take_end, .argument = is_under_way, .timeout_ms = TIMEOUT_MS};
    sim_life_wake(member);
    return dgraft_replica_submit_async(member->host.process.replica, &command, sizeof command, &call) ==
           DGRAFT_REPLICA_STARTED;
}

/* I-DUE-READ */
static void look_at_items(void *state, void *argument)
{
    const struct sim_life_member *member = state;
    const struct sim_timers_process *process = argument;
    const struct sim_timers *timers = member->world->timers;
    const uint64_t deadline_ns = member->state.leases.item_deadline_ns;
    struct dgraft_replica_context context;
    if (!dgraft_replica_get_context(&context) || context.index < member->state.leases.newest) {
        sim_life_fail(member, "I-DUE-READ", "gives a read the context of entry %llu",
                      (unsigned long long)context.index);
    } else if (timers->judges_reads && deadline_ns != 0 && deadline_ns + READ_LATE_NS < process->read_at_ns) {
        sim_life_fail(member, "I-DUE-READ", "reads an item that had expired %llu ms before the read began",
                      (unsigned long long)((process->read_at_ns - deadline_ns) / NS_PER_MS));
    }
    member->world->run->counts.of[SIM_COUNT_TIMERS_READ]++;
}

static void end_read(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct sim_timers_process *process = argument;
    (void)end, (void)result;
    process->read_at_ns = 0;
}

/* The log time is no earlier than this. */
static uint64_t earliest_wall_ns(const struct sim_life_world *world)
{
    uint64_t earliest_ns = UINT64_MAX;
    for (dgraft_node_id id = 1; id <= world->size; id++) {
        earliest_ns = dgraft_min(earliest_ns, sim_life_wall_ns(&world->members[id], world->now_ns));
    }
    return earliest_ns;
}

/* Reads the item, and renews it now and then. */
static void use_item(struct sim_life_member *member)
{
    struct sim_life_world *world = member->world;
    struct sim_timers_process *process = sim_timers_process_of(member);
    const struct dgraft_replica_call call = {.done = end_read, .argument = process, .timeout_ms = TIMEOUT_MS};
    if (process->read_at_ns == 0 &&
        dgraft_replica_read_async(member->host.process.replica, look_at_items, &call) == DGRAFT_REPLICA_STARTED) {
        process->read_at_ns = earliest_wall_ns(world);
    }
    if (member->state.leases.item_deadline_ns == 0) {
        const uint64_t life_ns = sim_life_draw_ms(world, 300, 2000);
        (void)submit_command(member, (struct command){.verb = VERB_PUT, .value = life_ns}, NULL);
    }
    sim_life_wake(member);
}

/* A steady holder has one call at a time at each member, so it reaches any leader that serves. */
void sim_timers_call(struct sim_life_member *member)
{
    struct sim_life_world *world = member->world;
    struct sim_timers_process *process = sim_timers_process_of(member);
    if (member->state.leases.starts[member->id] != member->host.starts && !process->says_hello) {
        const struct command hello = {.verb = VERB_HELLO, .subject = member->id, .value = member->host.starts};
        process->says_hello = submit_command(member, hello, &process->says_hello);
    }
    if (world->is_idle) {
        return;
    }

    use_item(member);
    for (uint32_t holder = 0; holder < SIM_TIMERS_STEADY; holder++) {
        if (!process->renews[holder] && world->now_ns >= process->renew_at_ns[holder]) {
            const struct command renewal = {.verb = VERB_RENEW, .subject = holder, .value = SIM_TIMERS_LEASE_NS};
            process->renews[holder] = submit_command(member, renewal, &process->renews[holder]);
            process->renew_at_ns[holder] = world->now_ns + sim_life_draw_ms(world, 500, 1000);
        }
    }

    if (sim_random_chance(world->random, world->timers->brief_leases / world->size)) {
        const uint64_t holder = sim_random_between(world->random, SIM_TIMERS_STEADY, SIM_LIFE_HOLDERS - 1);
        const uint64_t lease_ns = sim_random_below(world->random, SIM_TIMERS_LEASE_NS);
        (void)submit_command(member, (struct command){.verb = VERB_RENEW, .subject = holder, .value = lease_ns}, NULL);
    }
}
