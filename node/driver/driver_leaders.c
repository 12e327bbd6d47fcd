/* Moves the leadership to the members of the option `leaders`. Elections ignore that list, because any voter may be the
 * only one with the whole log.
 *
 * Only a follower knows whether it is healthy and has applied its log. So it offers to take over if its own list ranks
 * it above the leader, and the leader accepts if its list agrees. Two members with opposite lists never agree.
 *
 * A transfer stops proposals, so the offer must have lasted for a pause, which doubles with each attempt. A member that
 * keeps restarting soon runs for less than its pause. Followers count the handovers too, because any of them may lead
 * next.
 *
 * A leader that closes asks all members of the list for offers, and needs no pause. It passes over those that have run
 * for less than an election timeout, because they may ignore votes (core/election/transfer.c). */
#include "driver_top.h"
#include "wire/posix/min_max.h"

/* The first pause in election timeouts, and how often it doubles: by default from 0.6 s to ten minutes. Longer pauses
 * would stop proposals less often, but leave a worse member in the lead for longer. */
#define PAUSE_TIMEOUTS 2u
#define DOUBLINGS_MAX  10u

/* The attempts are forgotten when the member has led for a minute, or the last one is an hour older than its pause.
 * Otherwise restarts that are months apart would add up to the longest pause. */
#define PROVEN_NS (60 * NS_PER_S)
#define FORGET_NS (3600 * NS_PER_S)

/* Returns the grace time, which is longer than a round trip, and much shorter than a transfer may take. */
static dgraft_time_ns grace_ns(const struct dgraft_driver *driver)
{
    return driver->base.options.core.election_timeout_ns / 4;
}

/* A member's rank is its place in the list. 0 is the best, and the list's length means that it is not listed. */
static dgraft_time_ns pause_ns(const struct dgraft_driver *driver, uint32_t rank)
{
    return PAUSE_TIMEOUTS * driver->base.options.core.election_timeout_ns << driver->leaders.attempts[rank].count;
}

static void count_attempt(struct dgraft_driver *driver, uint32_t rank)
{
    struct handover_attempts *attempts = &driver->leaders.attempts[rank];
    attempts->count += attempts->count < DOUBLINGS_MAX;
    attempts->newest_ns = driver->base.now_ns;
}

static void forget_attempts(struct dgraft_driver *driver, dgraft_node_id leader)
{
    struct driver_leaders *leaders = &driver->leaders;
    const dgraft_time_ns now_ns = driver->base.now_ns;
    for (uint32_t rank = 0; rank < leaders->list.count; rank++) {
        const bool has_proven_itself = leaders->list.ids[rank] == leader && now_ns - leaders->since_ns >= PROVEN_NS;
        const bool is_long_ago = now_ns - leaders->attempts[rank].newest_ns >= pause_ns(driver, rank) + FORGET_NS;
        if (has_proven_itself || is_long_ago) {
            leaders->attempts[rank].count = 0;
        }
    }
}

/* Returns whether the new leader, of this rank, seems to have taken over by a handover. No message says so. */
static bool looks_like_handover(const struct dgraft_driver *driver, const struct dgraft_core_status *core,
                                uint32_t rank)
{
    const struct driver_leaders *leaders = &driver->leaders;
    if (leaders->leader == 0 || leaders->leader == core->self) {
        return false; /* no leader was known before; or it was this node, which has counted its own handover */
    }

    /* A handover takes one term, goes to a better member, and follows that member's pause. */
    return core->term == leaders->term + 1 && rank < dgraft_leaders_rank(&leaders->list, leaders->leader) &&
           driver->base.now_ns - leaders->since_ns >= pause_ns(driver, rank);
}

static void note_leadership(struct dgraft_driver *driver, const struct dgraft_core_status *core)
{
    struct driver_leaders *leaders = &driver->leaders;
    const uint32_t rank = dgraft_leaders_rank(&leaders->list, core->leader);
    if (looks_like_handover(driver, core, rank)) {
        count_attempt(driver, rank);
    }
    leaders->leader = core->leader;
    leaders->term = core->term;
    leaders->since_ns = driver->base.now_ns;
}

/* Under load every follower is some entries behind. So `due`, which a member must have reached to count as keeping up,
 * is the commit index of one period ago. A leader compares it with what the followers have stored. A follower compares
 * it with what it has applied, so its period also allows for three of its program's commits, which may be slow. */
static void advance_due_index(struct dgraft_driver *driver, const struct dgraft_core_status *core)
{
    struct driver_leaders *leaders = &driver->leaders;
    const dgraft_time_ns commits_ns = driver->base.leads ? 0 : 3 * driver->applier.cost.fixed_ns;
    if (driver->base.now_ns - leaders->marked_at_ns >= grace_ns(driver) + commits_ns) {
        leaders->due = leaders->next_due;
        leaders->next_due = driver->base.leads ? core->commit : driver->health_tracker.progress.leader_commit;
        leaders->marked_at_ns = driver->base.now_ns;
    }
}

static bool is_fit_to_lead(const struct dgraft_driver *driver, const struct dgraft_core_status *core)
{
    const bool is_healthy =
        driver->health_tracker.watch.cause == HEALTH_CAUSE_NONE && driver->health_tracker.progress.caught_up;
    if (!is_healthy) {
        return false;
    }
    if (core->disk_alarm || driver->base.health.reluctant) {
        return false; /* its disk is slow or nearly full, or its state is not usable: the core avoids leading */
    }
    if (dgraft_health_tracker_refuses_to_lead(&driver->health_tracker) || atomic_load(&driver->leaving.asked)) {
        return false; /* it has been slow lately, or is closing, and would ignore the leader's TIMEOUT_NOW */
    }

    /* A leader that must first apply a backlog could answer nothing meanwhile. */
    return dgraft_node_set_has(core->membership.voters, core->self) && driver->applier.applied >= driver->leaders.due;
}

static bool offers_to_lead(const struct dgraft_driver *driver, const struct dgraft_core_status *core)
{
    const struct driver_leaders *leaders = &driver->leaders;
    if (core->leader == 0 || !is_fit_to_lead(driver, core)) {
        return false;
    }

    /* It offers unasked to a worse leader, and to any leader that asks because it is closing. */
    return dgraft_leaders_rank(&leaders->list, core->self) < dgraft_leaders_rank(&leaders->list, core->leader) ||
           dgraft_peers_intends_handover(&driver->peers, core->leader, leaders->since_ns);
}

/* Returns the voters of the list to which this node could hand over now. */
static dgraft_node_set find_candidates(const struct dgraft_driver *driver, const struct dgraft_core_status *core)
{
    const struct driver_leaders *leaders = &driver->leaders;
    dgraft_node_set candidates = 0;
    if (core->role != DGRAFT_ROLE_LEADER || core->transfer_target != 0) {
        return 0; /* it has no leadership to give, or is handing it over already */
    }
    if (core->membership.outgoing != 0 || core->membership.index > core->commit) {
        return 0; /* a change of members is under way, so the voters are not settled */
    }

    for (const struct dgraft_peer_status *peer = core->peers; peer < core->peers + core->peer_count; peer++) {
        /* Proposals stop until the successor has the whole log, so it must answer, and lack little. */
        const bool keeps_up = peer->recent && peer->match >= leaders->due;
        if (peer->voter && keeps_up && dgraft_leaders_rank(&leaders->list, peer->id) < leaders->list.count) {
            candidates |= dgraft_node_set_of(peer->id);
        }
    }
    return candidates;
}

static void hand_over(struct dgraft_driver *driver, uint32_t rank)
{
    const dgraft_node_id id = driver->leaders.list.ids[rank];
    struct dgraft_event event = {.kind = DGRAFT_EVENT_TRANSFER,
                                 .u.transfer = {.id = dgraft_base_next_id(&driver->base), .target = id}};
    dgraft_base_log(&driver->base, DGRAFT_LOG_INFO, "node %u hands over to node %u, which the list of leaders prefers",
                    driver->base.identity.node, id);
    count_attempt(driver, rank);
    dgraft_driver_step(driver, &event);
}

/* Hands over to the best member that ranks above this node and has offered for its whole pause. An offer is accepted
 * only in the turn in which it arrives: later, its sender may have stopped. */
static void accept_offer(struct dgraft_driver *driver, const struct dgraft_core_status *core)
{
    const struct driver_leaders *leaders = &driver->leaders;
    const dgraft_time_ns now_ns = driver->base.now_ns;
    const dgraft_node_set candidates = find_candidates(driver, core);
    const uint32_t own_rank = dgraft_leaders_rank(&leaders->list, core->self);

    for (uint32_t rank = 0; rank < own_rank; rank++) {
        const dgraft_node_id id = leaders->list.ids[rank];
        if (!dgraft_node_set_has(candidates, id) ||
            !dgraft_peers_intends_handover(&driver->peers, id, leaders->since_ns)) {
            continue;
        }

        /* The pause counts from the first offer, the election or the last attempt, whichever was last. */
        const struct peer_handover_intent *offer = &driver->peers.of[id].handover_intent;
        const dgraft_time_ns due_ns =
            dgraft_max(dgraft_max(offer->since_ns, leaders->since_ns), leaders->attempts[rank].newest_ns) +
            pause_ns(driver, rank);
        if (now_ns >= due_ns && offer->at_ns == now_ns) {
            hand_over(driver, rank);
        }
        if (now_ns + driver->base.options.core.election_timeout_ns >= due_ns) {
            return; /* this member's pause is over, or nearly so: a worse one would only hand over again */
        }
    }
}

void dgraft_driver_prefer_leaders(struct dgraft_driver *driver)
{
    if (driver->leaders.list.count == 0) {
        return; /* the option is not set */
    }

    struct dgraft_core_status core;
    dgraft_node_set partners = 0;
    dgraft_core_status(driver->core, &core);

    /* A term has one leader at most, so a new term with a known leader is a new leadership. */
    if (core.leader != 0 && core.term != driver->leaders.term) {
        note_leadership(driver, &core);
    }

    forget_attempts(driver, core.leader);
    advance_due_index(driver, &core);

    /* The partners are told that this node intends a handover. From a follower that is an offer, and from a closing
     * leader a request for offers. A leader in any other stage of closing accepts none. */
    if (core.role != DGRAFT_ROLE_LEADER) {
        partners = offers_to_lead(driver, &core) ? dgraft_node_set_of(core.leader) : 0;
    } else if (driver->leaving.stage == LEAVING_OFFERS) {
        partners = find_candidates(driver, &core);
    } else if (driver->leaving.stage == LEAVING_NOT) {
        accept_offer(driver, &core);
    }
    dgraft_peers_intend_handover(&driver->peers, partners);
}

/* A process that has just started may not know yet from which addresses the others send, and would ignore their votes.
 * A start time of 0 is unknown. */
static bool has_just_started(const struct dgraft_driver *driver, dgraft_node_id id)
{
    const dgraft_time_ns started_ns = dgraft_peers_started_at(&driver->peers, id);
    return started_ns != 0 && driver->base.now_ns - started_ns < driver->base.options.core.election_timeout_ns;
}

/* The leader asked for offers when the stage began, an election timeout before its end. It waits for the best candidate
 * until the grace time is over, and then takes the best that has offered. */
bool dgraft_driver_awaits_offers(struct dgraft_driver *driver)
{
    const struct dgraft_leaders *list = &driver->leaders.list;
    const dgraft_time_ns asked_at_ns = driver->leaving.until_ns - driver->base.options.core.election_timeout_ns;
    struct dgraft_core_status core;

    dgraft_core_status(driver->core, &core);
    const dgraft_node_set candidates = find_candidates(driver, &core);
    for (uint32_t rank = 0; rank < list->count; rank++) {
        if (!dgraft_node_set_has(candidates, list->ids[rank]) || has_just_started(driver, list->ids[rank])) {
            continue;
        }
        if (dgraft_peers_intends_handover(&driver->peers, list->ids[rank], asked_at_ns)) {
            driver->leaving.preferred = true;
            hand_over(driver, rank);
            return false;
        }
        if (driver->base.now_ns < asked_at_ns + grace_ns(driver)) {
            return true; /* the next heartbeat wakes this node */
        }
    }
    return false;
}

void dgraft_driver_report_leaders(const struct dgraft_driver *driver, struct dgraft_driver_status *status)
{
    const struct dgraft_leaders *list = &driver->leaders.list;
    status->leaders = *list;

    /* A leader that is not in the list only stands in. Its rank is the list's length. */
    status->stands_in =
        list->count > 0 && status->core.leader != 0 && dgraft_leaders_rank(list, status->core.leader) == list->count;
}

struct driver_leadership dgraft_driver_leadership(const struct dgraft_driver *driver)
{
    struct dgraft_core_status core;
    dgraft_core_status(driver->core, &core);
    const bool leads = core.leader == core.self;

    /* The core's applied index never falls, so it is ahead while a lost state is rebuilt. */
    const bool rebuilds = driver->applier.state_lost || driver->applier.applied < core.applied;

    /* A new leader has all that earlier ones committed only once it has applied an entry of its own term [§6.4]. */
    return (struct driver_leadership){
        .leader = core.leader,
        .own_term = leads ? core.term : 0,
        .is_behind = leads && (rebuilds || !dgraft_health_tracker_applied_this_term(&driver->health_tracker))};
}

bool dgraft_driver_is_behind(const struct dgraft_driver *driver)
{
    const struct base *base = &driver->base;
    const dgraft_index applied = driver->applier.applied;
    const bool is_current = base->term != 0 && applied >= base->commit && !driver->applier.state_lost &&
                            dgraft_core_term_at(driver->core, applied) == base->term;
    return !is_current && dgraft_driver_leadership(driver).is_behind;
}
