/* Decides when `next_due` runs, notices stalls, and proposes the command (replica_due.h). */
#include "replica_call.h"
#include "wire/posix/min_max.h"

/* A gap of more than this in the leader's service is a stall. A loaded machine causes shorter ones all the time. */
#define STALL_NS NS_PER_S

/* An idle leader collects this often, so that a longer gap shows a stall. */
#define COLLECT_EVERY_NS (STALL_NS / 4)

/* `next_due` may search the whole state, so changes make it run at most this often. That also paces its commands. */
#define PACE_NS (10 * NS_PER_MS)

#define WARN_AT_IN_A_ROW 1000u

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

bool dgraft_due_collect(struct dgraft_replica *replica, struct dgraft_driver *driver)
{
    struct due_timer *timer = &replica->pool->timer;
    const struct driver_serving serving = dgraft_driver_serving(driver);
    const dgraft_term term_before = timer->term;
    timer->term = has_usable_state(replica) ? serving.term : 0;
    timer->must_ask = false;
    if (timer->term == 0) {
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
    if (ask_at_ns(timer) > timer->collected_at_ns) {
        return false;
    }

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
    timer->is_outdated = false;
    if (timer->due_at_ns > timer->log_time_ns) {
        timer->in_a_row = 0;
        return;
    }

    if (has_usable_state(replica)) { /* `next_due` may have found the state lost */
        propose_command(replica, timer);
    }
    timer->due_at_ns = DGRAFT_REPLICA_NEVER;
    timer->is_outdated = true;
}

dgraft_time_ns dgraft_due_wake_at(const struct due_timer *timer)
{
    return timer->term != 0 ? ask_at_ns(timer) : UINT64_MAX;
}
