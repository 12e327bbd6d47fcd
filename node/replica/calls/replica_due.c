/* Decides when `next_due` runs, notices stalls, and proposes the command (replica_due.h). */
#include "replica_call.h"
#include "wire/posix/min_max.h"

#include <string.h>

/* A gap of more than this in the leader's service is a stall. A loaded machine causes shorter ones all the time. */
#define STALL_NS NS_PER_S

/* An idle leader collects this often, so that a longer gap shows a stall. */
#define COLLECT_EVERY_NS (STALL_NS / 4)

/* `next_due` may search the whole state, so changes make it run at most this often. That also paces its commands. */
#define PACE_NS (10 * NS_PER_MS)

#define WARN_AT_IN_A_ROW 1000u

/* After this many commands that are alike, the timer is stuck. Each further one waits an eighth longer, up to a limit.
 * Fewer may be a backlog with one deadline. */
#define STUCK_REPEATS 100u
#define PAUSE_MAX_NS  NS_PER_S

/* A time that is computed from `heard_ns` varies by less than this from call to call. */
#define ALIKE_NS (10 * NS_PER_US)

static bool has_usable_state(struct dgraft_replica *replica)
{
    return !atomic_load(&replica->closing) && !dgraft_calls_lack_state(replica) &&
           !dgraft_replica_distrusts_state(replica);
}

static void begin_term(struct due_timer *timer, const struct driver_serving *serving)
{
    timer->log_time_ns = timer->served_at_ns = timer->serving_since_ns = serving->log_time_ns;
    timer->due_at_ns = 0;
    timer->in_a_row = 0;
    timer->streak = (struct due_streak){.repeats = 0};
    timer->has_settled = false;
}

/* Holders cannot renew during a pause, a long callback, a jump of the clocks, or while a disk is full or hangs. The
 * first three leave a gap between collections. A disk shows as a log without room, or as entries that are not applied.
 * It is not enough to watch the due command:
 *   1. The disk hangs, and a renewal for 3 s is appended. Its holder waits for the answer.
 *   2. After 2.5 s the old deadline comes, and the due command is appended.
 *   3. After 3.1 s both are applied. The next due command ends the lease before its holder can renew it. */
static void watch_for_stall(struct due_timer *timer, const struct driver_serving *serving, dgraft_index applied)
{
    const uint64_t now_ns = serving->log_time_ns;
    const bool is_stuck = applied == timer->applied && applied < serving->last;
    if (now_ns > timer->served_at_ns + STALL_NS) {
        timer->serving_since_ns = now_ns;
        timer->is_outdated = true;
    }
    if (serving->has_room && !is_stuck && !timer->is_proposed) {
        timer->served_at_ns = now_ns;
    }

    /* Until an entry has it, the log time can fall with the clocks. A time from before that might never come. */
    if (now_ns < timer->log_time_ns) {
        timer->serving_since_ns = dgraft_min(timer->serving_since_ns, now_ns);
        timer->served_at_ns = dgraft_min(timer->served_at_ns, now_ns);
        timer->is_outdated = true;
    }
    timer->log_time_ns = now_ns;
}

/* Returns when `next_due` should run, but no later than the next collection. */
static dgraft_time_ns ask_at_ns(const struct due_timer *timer)
{
    const dgraft_time_ns collect_at_ns = timer->collected_at_ns + COLLECT_EVERY_NS;
    if (timer->is_proposed) {
        return collect_at_ns;
    }

    const uint64_t due_in_ns = dgraft_sub_or_zero(timer->due_at_ns, timer->log_time_ns);
    const dgraft_time_ns at_ns = timer->collected_at_ns + dgraft_min(due_in_ns, COLLECT_EVERY_NS);
    return timer->is_outdated ? dgraft_min(at_ns, timer->asked_at_ns + PACE_NS) : at_ns;
}

/* Reads wait for one command, so that a timer which is always due does not stop them. But one whose time is from before
 * a pause has not ended what has expired since, and then they wait for a second one. */
static bool take_settlement(struct due_timer *timer)
{
    if (!timer->has_settled) {
        return false;
    }

    timer->has_settled = false;
    timer->was_late = !timer->was_late && timer->log_time_ns > timer->asked_time_ns + COLLECT_EVERY_NS;
    return !timer->was_late;
}

/* Returns the log time from which on the changes since the last call may have brought an overdue deadline. That is at
 * once if they may be old, like a command that has waited for a hanging disk. */
static uint64_t unknown_from_ns(const struct due_timer *timer)
{
    return dgraft_min(timer->asked_time_ns + 2 * PACE_NS, timer->asked_entry_ns + COLLECT_EVERY_NS);
}

/* Without room in the log no command can be written, and reads must go on. */
static void report_to_driver(struct due_timer *timer, struct dgraft_driver *driver,
                             const struct driver_serving *serving)
{
    const struct driver_timer_facts facts = {.is_running = serving->has_room,
                                             .term = timer->term,
                                             .due_ns = timer->is_proposed ? 0 : timer->due_at_ns,
                                             .unknown_ns = timer->is_outdated ? unknown_from_ns(timer) : UINT64_MAX,
                                             .has_settled = take_settlement(timer),
                                             .is_stuck = timer->streak.repeats >= STUCK_REPEATS};
    timer->is_unreported = false;
    dgraft_driver_note_timer(driver, facts);
}

bool dgraft_due_collect(struct dgraft_replica *replica, struct dgraft_driver *driver)
{
    struct due_timer *timer = &replica->pool->timer;
    const struct driver_serving serving = dgraft_driver_serving(driver);
    const dgraft_term term_before = timer->term;
    const bool is_usable = has_usable_state(replica);
    timer->term = is_usable ? serving.term : 0;
    timer->must_ask = false;
    if (timer->term == 0) {
        dgraft_driver_note_timer(driver, (struct driver_timer_facts){.is_running = is_usable});
        return false;
    }

    if (timer->term != term_before) {
        begin_term(timer, &serving);
    }

    dgraft_index applied;
    const struct sessions *sessions = dgraft_driver_sessions(driver, &applied);
    watch_for_stall(timer, &serving, applied);
    timer->is_outdated = timer->is_outdated || applied != timer->applied;
    timer->applied = applied;
    timer->collected_at_ns = dgraft_replica_clock_ns(replica);
    report_to_driver(timer, driver, &serving);
    if (ask_at_ns(timer) > timer->collected_at_ns) {
        return false;
    }

    timer->asked_entry_ns = dgraft_driver_applied_entry(driver).log_time_ns;
    timer->due.size = 0;
    timer->due.version = dgraft_sessions_version(sessions);
    timer->due.serving_since_ns = timer->serving_since_ns;
    dgraft_driver_heard_times(driver, timer->serving_since_ns, timer->due.heard_ns);
    timer->must_ask = true;
    return true;
}

/* Whatever has become of the command, `next_due` knows whether another one is needed. */
static void proposal_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct due_timer *timer = context;
    (void)answer;
    timer->is_proposed = false;
    timer->has_settled = true;
}

/* `apply` judges by the time that the command gets, which must not be from after a stall:
 *   1. One lease is overdue, and `next_due` asks for the command. Then the process is paused for 15 s.
 *   2. The command gets the time after the pause, and ends all leases, because nobody could renew.
 * A command that was due before the last stall has no grace to lose. It must not starve if every turn stalls. */
static uint64_t latest_time_ns(const struct due_timer *timer)
{
    return timer->due_at_ns <= timer->serving_since_ns ? UINT64_MAX : timer->log_time_ns + STALL_NS;
}

static void propose_command(struct dgraft_replica *replica, struct due_timer *timer)
{
    if (timer->due.size > sizeof timer->due.command) {
        if (!timer->was_too_large) {
            dgraft_replica_log(replica,
                               "`next_due` set a `size` of %zu, so its command is not submitted: write at most "
                               "%zu bytes",
                               timer->due.size, sizeof timer->due.command);
        }
        timer->was_too_large = true;
        return;
    }

    timer->was_too_large = false;
    if (++timer->in_a_row == WARN_AT_IN_A_ROW) {
        dgraft_replica_log(replica,
                           "`next_due` has had a due command %u times in a row, so the leader keeps writing: "
                           "check that `apply` ends what is due",
                           WARN_AT_IN_A_ROW);
    }

    timer->piece = (struct iovec){.iov_base = timer->due.command, .iov_len = timer->due.size};
    timer->proposal = (struct dgraft_proposal){
        .pieces = &timer->piece, .piece_count = 1, .context = timer, .answered = proposal_answered};
    timer->is_proposed =
        dgraft_driver_propose_until(replica->driver, &timer->proposal, latest_time_ns(timer)) == DGRAFT_OK;
}

/* A backlog of leases is due at the end of the grace period, command after command. Only their own deadlines show
 * whether it shrinks. */
static uint64_t ask_without_grace(struct dgraft_replica *replica, const struct due_timer *timer)
{
    struct dgraft_replica_due due = timer->due;
    due.size = 0;
    due.serving_since_ns = 0;
    return replica->program.next_due(replica->program.state, &due);
}

/* Begins a new streak unless the command that is due is like the last one. */
static void compare_with_streak(struct dgraft_replica *replica, struct due_timer *timer)
{
    struct due_streak *streak = &timer->streak;
    const size_t size = dgraft_min_size(timer->due.size, sizeof streak->command);
    const bool is_same_command = size == streak->size && memcmp(streak->command, timer->due.command, size) == 0;
    uint64_t graceless_ns = 0;
    if (streak->repeats > 0 && is_same_command && timer->due_at_ns <= streak->due_at_ns + ALIKE_NS) {
        graceless_ns = ask_without_grace(replica, timer);
        if (dgraft_sub_or_zero(graceless_ns, streak->graceless_ns) <= ALIKE_NS) {
            return;
        }
    }

    *streak = (struct due_streak){.size = size, .due_at_ns = timer->due_at_ns, .graceless_ns = graceless_ns};
    memcpy(streak->command, timer->due.command, size);
}

static void lengthen_streak(struct dgraft_replica *replica, struct due_timer *timer)
{
    struct due_streak *streak = &timer->streak;
    if (++streak->repeats < STUCK_REPEATS) {
        return;
    }

    if (streak->repeats == STUCK_REPEATS) {
        dgraft_replica_log(replica,
                           "`next_due` has asked for the same command at the same time %u times in a row, so the "
                           "leader slows it down: check that `apply` ends what is due",
                           STUCK_REPEATS);
    }
    streak->pause_ns = dgraft_min(dgraft_max(streak->pause_ns, PACE_NS) / 8 * 9, PAUSE_MAX_NS);
    streak->next_at_ns = timer->log_time_ns + streak->pause_ns;
}

/* Returns when `next_due` must run again at the latest. */
static uint64_t handle_due_command(struct dgraft_replica *replica, struct due_timer *timer)
{
    compare_with_streak(replica, timer);
    const uint64_t next_at_ns = timer->streak.next_at_ns;
    if (timer->log_time_ns < next_at_ns && next_at_ns <= timer->log_time_ns + PAUSE_MAX_NS) { /* clocks may step back */
        return next_at_ns;
    }

    if (has_usable_state(replica)) { /* `next_due` may have found the state lost */
        propose_command(replica, timer);
    }
    if (timer->is_proposed) {
        lengthen_streak(replica, timer);
    }
    timer->is_outdated = true;
    return DGRAFT_REPLICA_NEVER;
}

void dgraft_due_ask(struct dgraft_replica *replica)
{
    struct due_timer *timer = &replica->pool->timer;
    timer->must_ask = false;
    if (!has_usable_state(replica)) { /* that has changed since the collection */
        return;
    }

    atomic_store_explicit(&replica->function, "next_due", memory_order_relaxed);
    timer->due_at_ns = replica->program.next_due(replica->program.state, &timer->due);
    timer->asked_at_ns = timer->collected_at_ns;
    timer->asked_time_ns = timer->log_time_ns;
    timer->is_outdated = false;
    timer->is_unreported = true;
    if (timer->due_at_ns > timer->log_time_ns) {
        timer->in_a_row = timer->streak.repeats = 0;
    } else {
        timer->due_at_ns = handle_due_command(replica, timer);
    }
    timer->has_settled = !timer->is_proposed;
}

dgraft_time_ns dgraft_due_wake_at(const struct due_timer *timer)
{
    if (timer->term == 0) {
        return UINT64_MAX;
    }
    return timer->is_unreported || timer->has_settled ? 0 : ask_at_ns(timer);
}
