/* Upgrades, at the leader. An upgrade cannot be undone, so it is appended only if every member says after the request
 * that it understands the version. It waits here for these answers, and then returns to the queue of proposals.
 *
 * Nothing is decided before the leader has applied the log that it had when it began to ask. That log may hold an
 * earlier try of the same upgrade, and it holds an entry of the leader's own term.
 *
 * A new cluster gets its machine's `first_version` from an ordinary UPGRADE entry, for which no member is asked. It
 * directly follows the leader's no-op, so every later leader either has it, or finds the cluster still new. */
#include "requests_parts.h"
#include "wire/posix/min_max.h"

/* Returns the version that a proposal asks for; 0: it is no upgrade. */
static uint32_t version_of(const struct dgraft_proposal *proposal)
{
    return proposal->kind == DGRAFT_ENTRY_SESSION ? dgraft_sessions_upgrade_in(proposal->made, proposal->made_bytes)
                                                  : 0;
}

static void append_to(struct dgraft_proposal **list, struct dgraft_proposal *proposal)
{
    while (*list != NULL) {
        list = &(*list)->next;
    }
    proposal->next = NULL;
    *list = proposal;
}

/* An approval lasts for one turn. After that, a member may have changed since it answered. */
bool dgraft_upgrades_must_wait(const struct requests *requests, const struct dgraft_proposal *proposal)
{
    const struct pending_upgrades *upgrades = &requests->upgrades;
    return version_of(proposal) != 0 &&
           (proposal != upgrades->approved || upgrades->approved_in_turn != requests->base->turns);
}

void dgraft_upgrades_hold(struct requests *requests, struct dgraft_proposal *proposal)
{
    append_to(&requests->upgrades.later, proposal);
    dgraft_base_request_turn(requests->base);
}

static void begin_asking(struct requests *requests)
{
    struct pending_upgrades *upgrades = &requests->upgrades;
    struct dgraft_core_status core;
    dgraft_core_status(requests->base->core, &core);
    upgrades->asking = upgrades->later;
    upgrades->later = NULL;

    /* Only answers after the request count. It may have arrived after the turn began, so the clock is read again. A
     * driver without a clock reads 0. */
    upgrades->since_ns = dgraft_base_clock_ns(requests->base);
    upgrades->since_ns = dgraft_max(upgrades->since_ns, requests->base->now_ns);
    upgrades->term = core.term;
    upgrades->round = core.round;
    upgrades->last = core.last.index;
    dgraft_reads_begin_round(requests);
}

/* Moves the upgrades that the members are being asked about back to the front of `later`, in their order. */
static void stop_asking(struct pending_upgrades *upgrades)
{
    struct dgraft_proposal **end = &upgrades->asking;
    while (*end != NULL) {
        end = &(*end)->next;
    }
    *end = upgrades->later;
    upgrades->later = upgrades->asking;
    upgrades->asking = NULL;
}

void dgraft_upgrades_refuse_all(struct requests *requests)
{
    struct dgraft_core_status core;
    dgraft_core_status(requests->base->core, &core);
    const struct dgraft_proposal_answer reply = {.fate = DGRAFT_PROPOSAL_REFUSED,
                                                 .reason = DGRAFT_OUTCOME_NOT_LEADER,
                                                 .leader = requests->base->closing ? 0 : core.leader};
    stop_asking(&requests->upgrades);
    while (requests->upgrades.later != NULL) {
        struct dgraft_proposal *proposal = requests->upgrades.later;
        requests->upgrades.later = proposal->next;
        dgraft_proposals_end(requests, proposal, &reply);
    }
}

/* Puts an upgrade at the front of the proposals. The members are asked again for the others, which its entry may make
 * unnecessary. */
static void approve_upgrade(struct requests *requests, struct dgraft_proposal *proposal)
{
    struct proposal_queue *queue = &requests->proposals.queue;
    proposal->next = queue->first;
    queue->first = proposal;
    if (queue->last == NULL) {
        queue->last = proposal;
    }
    queue->count++;
    requests->upgrades.approved = proposal;
    requests->upgrades.approved_in_turn = requests->base->turns;
    stop_asking(&requests->upgrades);
}

/* Decides the oldest upgrade. Returns false if it has to wait. */
static bool decide_oldest(struct requests *requests, dgraft_index applied, uint32_t in_force)
{
    struct pending_upgrades *upgrades = &requests->upgrades;
    struct dgraft_proposal *proposal = upgrades->asking;
    const dgraft_node_id self = requests->base->identity.node;
    if (version_of(proposal) <= in_force) { /* the cluster has this version already, so no entry is needed */
        const struct dgraft_proposal_answer done = {
            .fate = DGRAFT_PROPOSAL_COMMITTED, .repeated = true, .leader = self};
        upgrades->asking = proposal->next;
        dgraft_proposals_end(requests, proposal, &done);
        return true;
    }

    const enum version_poll poll =
        dgraft_peers_poll_version(requests->peers, version_of(proposal), upgrades->since_ns, upgrades->round);
    if (poll == VERSION_POLL_OPEN || applied < upgrades->last) {
        return false; /* answers are missing, or an entry that is not applied yet may be an earlier try */
    }

    upgrades->asking = proposal->next;
    if (poll == VERSION_POLL_PASSED) {
        approve_upgrade(requests, proposal);
    } else { /* a member is too old for the version, or has stayed silent */
        const struct dgraft_proposal_answer refusal = {
            .fate = DGRAFT_PROPOSAL_REFUSED, .reason = DGRAFT_OUTCOME_INVALID, .leader = self};
        dgraft_proposals_end(requests, proposal, &refusal);
    }
    return true;
}

void dgraft_upgrades_decide(struct requests *requests, dgraft_index applied, const struct sessions *sessions)
{
    struct pending_upgrades *upgrades = &requests->upgrades;
    struct dgraft_core_status core;
    if (upgrades->asking == NULL && upgrades->later == NULL) {
        return;
    }

    dgraft_core_status(requests->base->core, &core);
    const bool asked_in_earlier_term = upgrades->asking != NULL && core.term != upgrades->term;
    if (!requests->base->leads || asked_in_earlier_term) { /* another leader may have changed the members since */
        dgraft_upgrades_refuse_all(requests);
        return;
    }
    if (upgrades->asking == NULL) {
        begin_asking(requests);
    }

    while (upgrades->asking != NULL && decide_oldest(requests, applied, dgraft_sessions_version(sessions))) {
    }
}

/* Returns whether the log has only the initial members and the no-ops of leaders. Each term begins with its no-op, so
 * any other entry has the term of the one before it. A restored cluster has a snapshot. */
static bool cluster_is_new(const struct requests *requests)
{
    struct dgraft_core_status core;
    dgraft_core_status(requests->base->core, &core);
    if (core.snapshot.position.index != 0) {
        return false;
    }

    for (dgraft_index index = 1; index < core.last.index; index++) {
        if (dgraft_log_term_at(requests->log, index) == dgraft_log_term_at(requests->log, index + 1)) {
            return false;
        }
    }
    return true;
}

static void first_upgrade_ended(void *context, const struct dgraft_proposal_answer *answer)
{
    struct dgraft_proposal *proposal = context;
    (void)answer; /* if the entry is lost, the next leader appends another */
    proposal->answered = NULL;
}

bool dgraft_upgrades_queue_first(struct requests *requests)
{
    struct dgraft_proposal *proposal = &requests->upgrades.first;
    const uint32_t version = requests->base->options.machine.first_version;
    if (version < 2) {
        return false; /* a cluster has version 1 without any entry */
    }
    const bool is_under_way = proposal->answered != NULL;
    if (is_under_way || !cluster_is_new(requests)) {
        return false;
    }

    *proposal = (struct dgraft_proposal){.context = proposal,
                                         .answered = first_upgrade_ended,
                                         .kind = DGRAFT_ENTRY_SESSION,
                                         .made_bytes = DGRAFT_SESSION_BYTES};
    dgraft_session_entry_encode(&(struct dgraft_session_entry){.act = DGRAFT_SESSION_UPGRADE, .version = version},
                                proposal->made);
    dgraft_proposals_count(requests, 1);
    requests->proposals.total++;
    approve_upgrade(requests, proposal);
    return true;
}
