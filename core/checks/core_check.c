/* The invariants that hold between steps (rule C11), each with a sentence that describes it. The host calls this check;
 * dgraft_step never does. */
#include "../parts.h"

static const char *check_state(const struct dgraft_core *core)
{
    if (core->durable_term > core->written_term) {
        return "the durable term is at most the one written";
    }
    if (!core->halted && (core->written_term != core->term || core->written_vote != core->vote)) {
        return "between steps the newest WRITE says the current term and vote";
    }
    if (core->vote != 0 && !dgraft_node_id_valid(core->vote)) {
        return "a vote is for a node id, or for nobody";
    }
    if (core->durable_seq > core->write_seq) {
        return "only what was written is durable";
    }
    return NULL;
}

static const char *check_order(const struct dgraft_core *core)
{
    if (core->applied > core->apply_sent) {
        return "only what was handed over is applied";
    }
    if (core->apply_sent > core->commit) {
        return "only what is committed is applied";
    }
    if (core->apply_sent > core->durable) {
        return "only what is durable here is applied";
    }
    if (core->commit > core->last.index) {
        return "commit is at most the last index";
    }
    if (core->durable > core->last.index || core->verified > core->last.index) {
        return "what is durable or verified is in the log";
    }
    if (core->asked.index > core->last.index) {
        return "the host is asked for the term of an entry in the log";
    }
    if (core->last.term > core->term) {
        return "no entry is of a later term than the current one";
    }
    return NULL;
}

static const char *check_runs(const struct dgraft_core *core)
{
    struct dgraft_term_run before = {.first = core->compacted.index, .term = 0};
    dgraft_term least = 0;
    for (uint32_t i = 0; i < core->runs_count; i++) {
        const struct dgraft_term_run run = *dgraft_core_run(core, i);
        const bool unknown = run.term == 0 && core->repairing; /* the entry is damaged */
        const bool is_new_run = run.first > before.first && (i == 0 || run.term != before.term);
        const bool term_ascends = unknown || (run.term != 0 && run.term >= least);
        if (!is_new_run || !term_ascends) {
            return "runs of terms ascend in index and term";
        }
        least = dgraft_core_max(least, run.term);
        before = run;
    }

    if (core->runs_count == 0) {
        return dgraft_position_equal(core->last, core->compacted) ? NULL : "a log without runs is empty";
    }
    return before.first > core->last.index || before.term != core->last.term ? "the newest run ends the log" : NULL;
}

static const char *check_repair(const struct dgraft_core *core)
{
    dgraft_index behind = core->compacted.index;
    if (!core->repairing) {
        return core->damage_count != 0 || core->repair_writing ? "damage is known to a node that repairs" : NULL;
    }
    if (core->role != DGRAFT_ROLE_FOLLOWER) {
        return "a node whose entries are damaged neither campaigns nor leads";
    }
    if (core->durable > core->intact) {
        return "nothing after damage is acknowledged or applied";
    }

    for (uint32_t i = 0; i < core->damage_count; i++) {
        const struct dgraft_damage *damage = &core->damage[i].damage;
        const bool in_order = behind < damage->first && damage->first <= damage->last;
        const bool anchored = damage->last <= damage->anchor.index && damage->anchor.index <= core->last.index;
        if (!in_order || !anchored) {
            return "ranges of damage are in the log, and in order";
        }
        behind = damage->last;
    }
    return core->fetch_nth != 0 && core->fetch_nth >= core->damage_count ? "what is asked for is damaged" : NULL;
}

static const char *check_writes(const struct dgraft_core *core)
{
    uint64_t seq = core->durable_seq;
    dgraft_term term = core->durable_term;
    for (uint32_t i = 0; i < core->writes_count; i++) {
        const struct pending_write *write = &core->writes[(core->writes_head + i) % DGRAFT_CORE_WRITES];
        if (write->seq <= seq || write->term < term || write->last > core->last.index) {
            return "writes in progress ascend in number and term, and end within the log";
        }
        seq = write->seq;
        term = write->term;
    }

    return core->writes_count == 0 && core->durable_seq != core->write_seq
               ? "every write that is not durable is in progress"
               : NULL;
}

static const char *check_role(const struct dgraft_core *core)
{
    const bool leads = core->role == DGRAFT_ROLE_LEADER;
    if (leads != (core->leader == core->config.self)) {
        return "a node follows itself exactly when it leads";
    }

    /* A leader that has removed itself leads until that is committed and told [§4.2.2]. */
    const bool has_changed_members = core->membership.index > core->term_start || core->leaving_round != 0;
    const bool may_be_leaving = leads && !core->halted && has_changed_members;
    if (core->role != DGRAFT_ROLE_FOLLOWER && !dgraft_core_promotable(core) && !may_be_leaving) {
        return "only a sound voter campaigns, and leads but for its own removal";
    }
    if ((leads || core->role == DGRAFT_ROLE_CANDIDATE) && core->vote != core->config.self) {
        return "a candidate or leader has its own vote";
    }
    if (!leads && core->change_pending) {
        return "changes wait at a leader only";
    }
    if (core->reads_count != 0 && core->leader == 0) {
        return "reads wait where a leader is known";
    }
    if (core->role == DGRAFT_ROLE_CANDIDATE && core->leader != 0) {
        return "a candidate follows nobody";
    }
    if (core->votes != 0 && (core->role == DGRAFT_ROLE_FOLLOWER || core->vote != core->config.self)) {
        return "votes count for a candidate that has its own";
    }
    return NULL;
}

/* The rules for the membership, as far as a single core can check them. */
static const char *check_membership_state(const struct dgraft_core *core)
{
    const dgraft_node_set all = dgraft_membership_all(&core->membership);
    const dgraft_node_set others = (all | core->departing) & ~dgraft_node_set_of(core->config.self);
    dgraft_node_set peers = 0;
    if (all != 0 && !dgraft_core_membership_valid(core, &core->membership)) {
        return "a membership has a voter, and each of its learners is no voter";
    }
    if (core->membership.index > core->last.index) {
        return "the current membership is that of an entry of the log";
    }
    if (core->before.voters != 0 && core->before.index >= core->membership.index) {
        return "the membership before is that of an older entry";
    }

    for (uint32_t i = 0; i < core->peer_count; i++) {
        const struct peer *peer = &core->peers[i];
        if ((i > 0 && peer->id <= core->peers[i - 1].id) || core->slot_of[peer->id] != i + 1) {
            return "peers have slots in the order of their ids";
        }
        peers |= dgraft_node_set_of(peer->id);
    }

    if (peers != others) {
        return "peers are the other members, and removed ones that are being told so";
    }
    if ((core->departing & all) != 0 || (core->departing != 0 && core->role != DGRAFT_ROLE_LEADER)) {
        return "a leader tells only removed nodes of their removal";
    }
    return NULL;
}

static const char *check_peer(const struct dgraft_core *core, const struct peer *peer)
{
    const struct sent_append *ring = dgraft_core_ring_const(core, peer);
    uint64_t bytes = 0;
    if (peer->match >= peer->next) {
        return "match is below next";
    }
    if (peer->match > core->last.index || peer->next > core->last.index + 1) {
        return "no peer matches, or is sent, what the leader does not have";
    }
    if (peer->inflight_count > core->config.inflight_max) {
        return "a window holds at most inflight_max appends";
    }

    for (uint32_t i = 0; i < peer->inflight_count; i++) {
        bytes += ring[(peer->inflight_head + i) % core->config.inflight_max].bytes;
    }

    if (bytes != peer->inflight_bytes) {
        return "a window's bytes are those of its appends";
    }
    return peer->acked_round > core->round ? "no round is answered before it began" : NULL;
}

/* Returns whether a peer's disk is an older copy: it no longer has what it acknowledged. */
static bool rolled_back(const struct dgraft_core *core)
{
    bool any = false;
    for (uint32_t i = 0; i < core->peer_count; i++) {
        any = any || core->peers[i].rolled_back;
    }
    return any;
}

static const char *check_leader(const struct dgraft_core *core)
{
    if (core->role != DGRAFT_ROLE_LEADER) {
        return core->announced != 0 || core->early_committers != 0 ? "announcements end with the leadership" : NULL;
    }
    if (core->announced > core->durable) {
        return "what a leader has announced is durable";
    }
    if (!dgraft_core_state_durable(core)) {
        return "a leader's term and vote are durable";
    }

    const bool noop_is_compacted = core->term_start <= core->compacted.index;
    const bool has_noop = core->last.index >= core->term_start &&
                          (noop_is_compacted || dgraft_core_term_at(core, core->term_start) == core->term);
    if (core->last.term != core->term || !has_noop) {
        return "a leader's log ends with its own term";
    }

    /* Otherwise another leader or other voters may have made the commit, or a peer has lost its entries since. */
    const bool has_counted_commit =
        core->commit >= core->term_start && core->commit >= core->membership.index && !rolled_back(core);
    if (has_counted_commit && dgraft_core_quorum(core, QUORUM_OF_MATCH) < core->commit) {
        return "what a leader committed, a majority holds durably";
    }

    /* A new leader may inherit two memberships whose commit it has not learned yet. */
    if (core->before.voters != 0 && core->membership.index > core->term_start && core->before.index > core->commit) {
        return "at most one membership of a leader's log is uncommitted";
    }
    if (core->change_pending && core->change_index > core->membership.index) {
        return "a change waits for an entry of the log";
    }
    if (core->commit == core->last.index && core->bytes_proposed != core->bytes_committed) {
        return "when all is committed, no bytes are uncommitted";
    }

    for (uint32_t i = 0; i < core->peer_count; i++) {
        const char *broken = check_peer(core, &core->peers[i]);
        if (broken != NULL) {
            return broken;
        }
    }
    return NULL;
}

const char *dgraft_core_check(const struct dgraft_core *core)
{
    static const char *(*const checks[])(const struct dgraft_core *) = {
        check_state,  check_order, dgraft_core_check_snapshot, check_runs,  check_repair,
        check_writes, check_role,  check_membership_state,     check_leader};
    if (!core->started) {
        return NULL;
    }

    /* A check may rely on the rules of those before it. */
    for (size_t i = 0; i < sizeof checks / sizeof checks[0]; i++) {
        const char *broken = checks[i](core);
        if (broken != NULL) {
            return broken;
        }
    }
    return NULL;
}
