/* Follows a state that the program has reported as lost, until it is rebuilt. The core does not notice: the node goes
 * on voting and storing. To the other modules it looks like one that has just started, and has applied nothing yet.
 *
 *     NONE -> REPORTED -> WAITS -> REPLAYS -> NONE         snapshotter_rebuild.c replaces the state, or a leader's
 *                 ^-------------------'                    snapshot does */
#include "applier.h"
#include "wire/posix/min_max.h"

/* The first attempt is made at once. The pauses before further ones double between these limits: a brief fault should
 * cost little time, and a lasting one should not keep the disk busy with loading snapshots. */
#define BACKOFF_MIN_NS (250 * NS_PER_MS)
#define BACKOFF_MAX_NS (30 * NS_PER_S)

/* The longest pause if the state lacked disk space. An operator who frees some should soon see the effect. */
#define BACKOFF_FULL_NS (2 * NS_PER_S)

/* A state that has lasted this long is rebuilt at once when it is lost again. An earlier loss probably has the same
 * cause as the last one, so the pauses go on growing. */
#define QUIET_NS (2 * BACKOFF_MAX_NS)

/* How much of the log one turn checks. More would end the check in fewer turns, but messages would wait longer. */
#define CHECK_BYTES ((size_t)1024 * 1024)

static bool reports_loss(struct applier *applier)
{
    const struct dgraft_state_machine *machine = &applier->base->options.machine;
    return machine->extension != NULL && machine->extension->is_lost != NULL &&
           machine->extension->is_lost(machine->context, &applier->rebuild.why);
}

bool dgraft_applier_notice_loss(struct applier *applier)
{
    struct apply_rebuild *rebuild = &applier->rebuild;
    if (!applier->state_lost && reports_loss(applier)) {
        if (rebuild->stage == REBUILD_NONE && applier->base->now_ns - rebuild->ended_ns >= QUIET_NS) {
            rebuild->backoff_ns = 0;
        }
        rebuild->stage = REBUILD_REPORTED;
        dgraft_applier_lose_state(applier);
    }
    return applier->state_lost;
}

void dgraft_applier_report_loss(struct applier *applier, const char *cause)
{
    (void)dgraft_why_set(&applier->rebuild.why, DGRAFT_STATUS_DAMAGED, "%s", cause);
    applier->rebuild.stage = REBUILD_REPORTED;
    dgraft_applier_lose_state(applier);
}

/* A rebuild takes the sessions back to an earlier entry, but the cluster's command version never falls. */
uint32_t dgraft_applier_known_version(const struct applier *applier)
{
    const uint32_t version = dgraft_sessions_version(&applier->sessions);
    return dgraft_max32(version, applier->rebuild.version);
}

/* Forgets what was applied, and sets the time of the next attempt.
 *
 * A state counts as rebuilt only beyond the entries at which it was lost, because they may fail again. And reads may
 * have seen all up to its bookmark, which after a start is ahead of the entries that the core has handed out. */
static void await_attempt(struct applier *applier)
{
    struct apply_rebuild *rebuild = &applier->rebuild;
    const dgraft_index reached = dgraft_applier_has_applied(applier, applier->apply_limit)
                                     ? applier->bookmark.position.index
                                     : applier->apply_limit;
    rebuild->stage = REBUILD_WAITS;
    rebuild->until = dgraft_max(reached, rebuild->until);
    rebuild->check_end = 0;
    rebuild->version = dgraft_applier_known_version(applier);
    if (rebuild->why.code == DGRAFT_STATUS_FULL && rebuild->backoff_ns > BACKOFF_FULL_NS) {
        rebuild->backoff_ns = BACKOFF_FULL_NS;
    }

    /* The extra nanosecond puts even the first attempt into a later turn, so that a leader can begin to hand over. */
    rebuild->at_ns = applier->base->now_ns + 1 + rebuild->backoff_ns;
    rebuild->backoff_ns = rebuild->backoff_ns == 0 ? BACKOFF_MIN_NS : 2 * rebuild->backoff_ns;
    rebuild->backoff_ns = dgraft_min(rebuild->backoff_ns, BACKOFF_MAX_NS);
    dgraft_applier_lose_state(applier);
    dgraft_applier_rewind(applier);
    dgraft_base_note_change(applier->base);
    dgraft_base_log(applier->base, DGRAFT_LOG_ERROR, "the state of node %u is lost, and is to be rebuilt: %.400s",
                    applier->base->identity.node, rebuild->why.text);
}

void dgraft_applier_watch_loss(struct applier *applier)
{
    struct apply_rebuild *rebuild = &applier->rebuild;
    (void)dgraft_applier_notice_loss(applier);
    if (rebuild->stage == REBUILD_REPORTED) { /* `applied` could not go back while the batch was under way */
        await_attempt(applier);
    } else if (rebuild->stage == REBUILD_REPLAYS && applier->applied >= rebuild->until) {
        rebuild->stage = REBUILD_NONE;
        rebuild->ended_ns = applier->base->now_ns;
        dgraft_base_note_change(applier->base);
        dgraft_base_request_turn(applier->base); /* its chores tell the core that this node may lead again */
        dgraft_base_log(applier->base, DGRAFT_LOG_WARNING, "the state of node %u is rebuilt, up to entry %llu",
                        applier->base->identity.node, (unsigned long long)applier->applied);
    }
}

void dgraft_applier_note_replaced(struct applier *applier)
{
    applier->may_have_applied.index = 0; /* that doubt was about the old state */
    if (dgraft_machine_starts_quickly(&applier->base->options.machine)) {
        dgraft_applier_stamp_state(applier); /* so that a start can tell its bookmarks from those of the old state */
    }
    if (dgraft_applier_rebuilds(applier)) {
        applier->rebuild.stage = REBUILD_REPLAYS;
        applier->state_lost = false;
        dgraft_base_request_turn(applier->base); /* the entries after the new state can be applied now */
    }
}

void dgraft_applier_note_not_replaced(struct applier *applier, const char *cause)
{
    if (!reports_loss(applier)) { /* otherwise the machine has given its own cause */
        (void)dgraft_why_set(&applier->rebuild.why, DGRAFT_STATUS_DAMAGED, "%s", cause);
    }
    await_attempt(applier);
}

/* A rebuild erases the stored state, so it must first know that the log can be replayed. The entries are read from the
 * disk even if the log cache has them: after a crash only the disk would. */
bool dgraft_applier_check_log(struct applier *applier, dgraft_index after)
{
    struct apply_rebuild *rebuild = &applier->rebuild;
    struct log_read read;
    struct dgraft_why why;
    if (rebuild->check_end == 0) { /* the end is fixed now, or a growing log could keep the check from ending */
        rebuild->checked_to = after;
        rebuild->check_end = applier->log->durable;
    }

    /* Between two calls, a newer snapshot may have come, or the log may have been truncated. */
    const dgraft_index first = dgraft_max(rebuild->checked_to, after) + 1;
    const dgraft_index last = dgraft_min(rebuild->check_end, applier->log->durable);
    if (first > last || applier->base->options.machine.apply_durably == NULL) {
        return true; /* all was read, or the state is in memory, and no stored one would be erased */
    }

    const enum dgraft_status status =
        dgraft_log_read(applier->log, first, last, CHECK_BYTES, &applier->scratch, &read, &why);
    rebuild->checked_to = first - 1 + read.count;
    if (status == DGRAFT_STATUS_DAMAGED) {
        rebuild->check_end = 0; /* the check begins again after the repair */
        dgraft_health_notice_damage(applier->base, &why);
    } else if (status != DGRAFT_OK) {
        dgraft_applier_note_not_replaced(applier, why.text);
    }

    /* One call reads one part. The next turn reads on, or finds that the check is complete. */
    dgraft_base_request_turn(applier->base);
    return false;
}

/* No attempt can succeed without the operator, so none is planned. A leader's snapshot may still replace the state. */
void dgraft_applier_await_operator(struct applier *applier, const char *remedy)
{
    dgraft_why_remedy(&applier->rebuild.why, "; ", remedy);
    await_attempt(applier);
    applier->rebuild.at_ns = UINT64_MAX;
}

void dgraft_applier_rebuild_empty(struct applier *applier)
{
    const struct dgraft_state_machine *machine = &applier->base->options.machine;
    dgraft_applier_log_replacement(applier, 0);
    (void)dgraft_base_write_lines(applier->base); /* `clear` may take long, or end the process */
    dgraft_applier_begin_snapshot_call(applier);
    const bool cleared = machine->extension->clear(machine->context);
    dgraft_applier_end_snapshot_call(applier);
    if (cleared) {
        dgraft_applier_rewind(applier);
        dgraft_applier_forget_cluster(applier);
        dgraft_applier_note_replaced(applier);
    } else {
        dgraft_applier_note_not_replaced(applier, "the program's `clear` has failed");
    }
    dgraft_applier_resume(applier);
}
