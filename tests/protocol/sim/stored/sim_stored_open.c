/* Opens the replica of a member of the act "stored", and does what a refusal asks of the operator (sim_stored.h). */
#include "sim_stored.h"
#include "storage/names/file_names.h"

#include <string.h>

/* A save that is put off is repeated after so many times as long as the attempt took. */
#define PUT_OFF_REST_TIMES 10u

/* After a digest, a member takes no other for this many times as long. */
#define DIGEST_PAUSE_TIMES 10u

static void leave_turn(void *context)
{
    struct sim_stored_member *member = context;
    member->process->has_left_turn = true;
}

/* Lets one of the program's functions take long, while the member runs brief turns and all else goes on. */
static void reenter_turn(void *context)
{
    struct sim_stored_member *member = context;
    struct sim_stored_world *world = member->world;
    const uint64_t pause_times = member->process->digested ? DIGEST_PAUSE_TIMES : 0;

    member->process->digested = false;
    if (world->faulty && sim_stored_may_be_late(member) && sim_random_chance(world->random, world->plan.slow_calls)) {
        sim_stored_note(member, SIM_COUNT_STORED_SLOW_CALL);
        world->busy = member;
        sim_host_plan_turn(&member->host, world->now_ns);
        const uint64_t takes_ns =
            sim_stored_draw_ms(world, 1, sim_random_chance(world->random, SIM_PERCENT(10)) ? 900 : 30);
        (void)sim_stored_wait(world, takes_ns);
        member->process->slow_ns += takes_ns;
        const uint64_t pause_end_ns = world->now_ns + pause_times * takes_ns;
        world->digests_from_ns = dgraft_max(world->digests_from_ns, pause_end_ns);
        if (world->plan.late_saves != 0 && world->now_ns + PUT_OFF_REST_TIMES * takes_ns > world->saves_from_ns) {
            world->saves_from_ns = world->now_ns + PUT_OFF_REST_TIMES * takes_ns;
        }
        world->busy = NULL;
    }
    member->process->has_left_turn = false;
}

static void run_driver(void *context, struct dgraft_driver *driver, atomic_bool *turn_wanted)
{
    struct sim_stored_member *member = context;
    member->host.process.driver = driver;
    member->host.process.turn_wanted = turn_wanted;
    if (driver == NULL) {
        return;
    }

    dgraft_driver_set_threads(driver, &(struct driver_threads){.leave = leave_turn,
                                                               .reenter = reenter_turn,
                                                               .context = member,
                                                               .snapshot_calls = SNAPSHOT_CALLS_LIKE_APPLY});
    if (!sim_stored_is_dead(member)) {
        sim_stored_check_started(member);
    }
    sim_host_plan_turn(&member->host, member->world->now_ns);
}

static void adjust_driver(void *context, struct dgraft_driver_options *options)
{
    struct sim_stored_member *member = context;
    const struct sim_stored_plan *plan = &member->world->plan;
    member->host.process.replica = options->machine.context; /* the program's functions run before the open returns */

    sim_host_adjust_driver(&member->host, options, plan->snapshot_every);
    if (plan->volume_bytes != 0) {
        options->snapshot_log_bytes = 8 * SIM_HOST_SEGMENT_BYTES; /* in the ratios of replica.h */
        options->snapshot_tail_bytes = options->snapshot_long_tail_bytes = 4 * SIM_HOST_SEGMENT_BYTES;
    } else {
        options->snapshot_log_bytes = 0;
        options->snapshot_long_tail_bytes = plan->snapshot_every % 4 == 0 ? SIM_HOST_SEGMENT_BYTES : 0;
    }
}

static void await_turn(void *member, dgraft_time_ns until_ns)
{
    sim_stored_leave_loop(member);
    sim_host_await(member, until_ns);
    sim_stored_enter_loop(member);
}

void sim_stored_mount(struct sim_stored_member *member)
{
    sim_host_mount(&member->host, member->disk);
    member->host.system.adjust_driver = adjust_driver;
    member->host.system.run_driver = run_driver;
    member->host.system.await_turn = await_turn;
    member->host.system.run_loop = sim_stored_run_loop;
}

static void empty_state(struct sim_stored_member *member)
{
    member->versions[0] = (struct sim_stored_state){.damage = SIM_STORED_WHOLE};
    member->newest = 0;
}

/* Does what replica.h asks of a program without `clear`, or of its operator. */
static void stand_in_for_clear(struct sim_stored_member *member)
{
    const struct sim_stored_state *state = &member->versions[member->newest];
    const bool is_stuck = member->status.health == DGRAFT_HEALTH_STATE_LOST && member->status.core.snapshot.size == 0;
    if (!member->world->plan.has_clear && state->damage != SIM_STORED_FOREIGN &&
        !member->world->plan.has_earlier_data && (dgraft_get_u64(state->bookmark) == 0 || is_stuck)) {
        empty_state(member);
    }
}

/* Does what the message asks of the operator. */
static void settle_unsaved_state(struct sim_stored_member *member)
{
    struct dgraft_fs *fs = &member->disk->fs;
    if (!member->world->is_unsaved) {
        sim_stored_note(member, SIM_COUNT_STORED_UNSAVED);
    }
    member->world->is_unsaved = member->world->plan.has_earlier_data;
    if (!member->world->is_unsaved) { /* the power may fail here, too */
        (void)fs->ops->rename(fs, SIM_STORED_DIRECTORY "/" DGRAFT_UNSAVED_FILE,
                              SIM_STORED_DIRECTORY "/" DGRAFT_EMPTY_FILE);
    }
}

void sim_stored_follow_advice(struct sim_stored_member *member)
{
    if (strstr(member->status.unhealthy_why, DGRAFT_UNSAVED_FILE) != NULL) {
        settle_unsaved_state(member);
    }
    stand_in_for_clear(member);
}

static void explain_refusal(struct sim_stored_member *member, const struct dgraft_why *why)
{
    const enum dgraft_status status = why->code;
    if (status == DGRAFT_STATUS_FOREIGN && member->process->copy_put_off) {
        sim_stored_note(member, SIM_COUNT_STORED_SAVE_PUT_OFF);
    } else if (status == DGRAFT_STATUS_FOREIGN && member->process->state.damage == SIM_STORED_FOREIGN) {
        sim_stored_note(member, SIM_COUNT_STORED_NOT_EMPTY);
        empty_state(member);
    } else if (status == DGRAFT_STATUS_FOREIGN && strstr(why->text, DGRAFT_UNSAVED_FILE) != NULL &&
               (member->doubted || dgraft_get_u64(member->process->state.bookmark) == 0)) {
        settle_unsaved_state(member);
    } else if (member->process->losses == 0 && !(status == DGRAFT_STATUS_FULL && member->disk_bytes != UINT64_MAX) &&
               !(status == DGRAFT_STATUS_DAMAGED && member->world->may_refuse)) {
        sim_stored_fail(member, "L-ROOM", "does not open: %s", why->text);
    }
}

static void log_line(void *context, const char *text)
{
    const struct sim_stored_member *member = context;
    sim_trace_line(&member->world->run->trace, member->id, "%s: %s", sim_stored_is_dead(member) ? "dead" : "says",
                   text);
}

static enum dgraft_status keep_ahead(void *member, struct dgraft_why *why)
{
    (void)why;
    sim_stored_fail(member, "I-AHEAD", "gives up a state whose commands are all committed");
    return DGRAFT_OK;
}

/* Every other start acts like a program that writes in place, and finds its last command in the log. */
static void tell_ahead(struct sim_stored_member *member, struct replica_private_options *extras)
{
    struct dgraft_bookmark bookmark = {.cluster = 0};
    (void)dgraft_replica_bookmark_decode(member->process->state.bookmark, &bookmark);
    if (member->host.starts % 2 == 0 && bookmark.position.index != 0 && bookmark.position.index < member->applied_to) {
        sim_stored_note(member, SIM_COUNT_STORED_AHEAD);
        member->process->ahead_to = extras->ahead_to = member->applied_to;
        extras->keep_ahead = keep_ahead;
        extras->keeper = member;
    }
}

static void open_replica(void *context)
{
    struct sim_stored_member *member = context;
    struct sim_stored_world *world = member->world;
    struct replica_private_options extras = {.system = &member->host.system};
    struct dgraft_replica_options options = sim_stored_program(member);
    struct dgraft_why why;

    options.members = world->list;
    options.id = member->id;
    options.bookmark = member->process->state.bookmark;
    options.log = log_line;
    options.own_loop = world->loops.are_on;
    options.first_start_ms = SIM_HOST_FIRST_START_MS;
    options.cancel_start = &member->host.process.is_cancelled;
    if (world->plan.volume_bytes != 0) {
        extras.footprint = &member->process->footprint;
        sim_stored_note_footprint(member);
    }
    tell_ahead(member, &extras);

    const uint64_t gives_up_ns = world->now_ns + SIM_HOST_FIRST_START_MS * NS_PER_MS;
    sim_stored_enter_loop(member);
    member->host.process.replica = dgraft_open_replica(&options, &extras, &why);
    sim_stored_leave_loop(member);

    if (member->host.process.replica != NULL || sim_stored_is_dead(member)) {
        return;
    }
    sim_trace_line(&world->run->trace, member->id, "stored: does not open: %s", why.text);

    /* A member that has to join gives up if no leader answers in time, and is started again. */
    const bool has_given_up =
        why.code == DGRAFT_STATUS_CONFIG && world->plan.members > 1 && world->now_ns >= gives_up_ns;
    if (!has_given_up) {
        explain_refusal(member, &why);
    }
}

static void end_if_refused(struct sim_stored_member *member)
{
    const struct sim_process *process = &member->host.process;
    if (!process->task.is_under_way && process->replica == NULL && !sim_stored_is_dead(member)) {
        sim_stored_crash(member, SIM_CRASH_PROCESS);
    }
}

void sim_stored_open(struct sim_stored_member *member)
{
    dgraft_sim_task_start(&member->host.process.task, open_replica, member);
    end_if_refused(member);
}

void sim_stored_resume(struct sim_stored_member *member)
{
    if (member->host.process.task.is_under_way) {
        dgraft_sim_task_resume(&member->host.process.task);
        end_if_refused(member);
    }
}
