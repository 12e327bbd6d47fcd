/* Finds out why a cluster has no leader (status_check.h). */
#include "status_check.h"
#include "wire/posix/min_max.h"

#include <dgraft/membership.h>
#include <string.h>

/* Returns whether there is a candidate, or the term has changed since the first poll. */
static bool election_seen(const struct status_check *check)
{
    for (unsigned i = 0; i < check->now->count; i++) {
        const struct status_row *row = &check->now->rows[i];
        const struct status_row *before = row->json != NULL ? status_row_of(check, check->first, row->node) : NULL;
        if (row->json == NULL || status_member_of(check->out->best->json, row->node) == NULL) {
            continue;
        }
        if (strcasestr(row->role, "candidate") != NULL || (before != NULL && before->term != row->term)) {
            return true;
        }
    }
    return false;
}

/* Returns what prevents a group of voters from electing a leader; NONE: nothing does. */
static enum status_cause_kind no_quorum_reason(const struct voters *voters)
{
    const unsigned counting = voters->answering - voters->mute;
    const unsigned silent = voters->all - voters->answering;
    if (voters->all - voters->forgetful < status_majority_of(voters)) {
        return STATUS_CAUSE_FEW_REMEMBER;
    }
    if (counting + silent < status_majority_of(voters)) {
        return STATUS_CAUSE_FEW_VOTE;
    }
    if (counting < status_majority_of(voters)) {
        return STATUS_CAUSE_FEW_ANSWER;
    }

    /* A node that has moved finds those that have not, and they answer it. */
    const unsigned find_each_other = counting - voters->away + (voters->away > 0 ? 1 : 0);
    return find_each_other < status_majority_of(voters) ? STATUS_CAUSE_SCATTERED : STATUS_CAUSE_NONE;
}

/* Finds out which voters must be started, and sets `must_start` in their causes. */
static void judge_missing(struct status_check *check, struct status_cause *cause)
{
    unsigned all = 0; /* groups that need each of their silent voters */
    unsigned some = 0;
    for (unsigned group = 0; group < VOTERS_GROUPS; group++) {
        const struct voters *voters = &check->voters[group];
        if (voters->all > 0 && no_quorum_reason(voters) == STATUS_CAUSE_FEW_ANSWER) {
            const unsigned lacking = status_majority_of(voters) - (voters->answering - voters->mute);
            all |= lacking == voters->all - voters->answering ? 1u << group : 0u;
            some |= 1u << group;
            check->out->lacks_disks = check->out->lacks_disks || lacking > voters->hindered;
            cause->count = dgraft_max(cause->count, lacking);
        }
    }

    for (unsigned i = 0; i < check->out->count; i++) {
        struct status_cause *silent = &check->out->causes[i];
        if (silent->kind == STATUS_CAUSE_SILENT) {
            silent->must_start = (silent->voter_groups & (all != 0 ? all : some)) != 0;
            cause->silent_count += silent->must_start;
        }
    }

    if (all != 0) {
        cause->count = cause->silent_count;
    }
}

/* Returns whether a new cluster waits for initial members that do not answer, and sets `must_start` in their causes. */
static bool judge_awaited(struct status_check *check, struct status_cause *cause)
{
    const dgraft_node_set awaited = status_nodes_in(json_object_get(check->out->best->json, "awaited"));
    for (unsigned i = 0; i < check->out->count; i++) {
        struct status_cause *silent = &check->out->causes[i];
        if (silent->kind == STATUS_CAUSE_SILENT && (awaited & status_set_of_node(silent->node)) != 0) {
            silent->must_start = true;
            cause->count = ++cause->silent_count;
        }
    }
    return cause->count != 0;
}

/* Returns whether a node has heard its leader since the first poll. */
static bool hears_leader(const struct status_check *check, const struct status_row *row)
{
    const struct status_row *first = status_row_of(check, check->first, row->node);
    const uint64_t since_ms = status_since(json_object_get(row->json, "since"), "leader_ms");
    const uint64_t first_ms =
        first != NULL ? status_since(json_object_get(first->json, "since"), "leader_ms") : since_ms;
    /* The last half of the time between the polls counts, because the leader may have ended after the first one. */
    return since_ms != STATUS_UNKNOWN_MS && first_ms < since_ms && first->leader == row->leader &&
           status_since(status_member_of(row->json, row->leader), "heard_ms") < (since_ms - first_ms) / 2;
}

/* Checks whether members follow a leader that does not answer here. Only a second poll shows whether they hear it. */
static bool judge_hidden(const struct status_check *check, struct status_cause *cause)
{
    bool follow = false;
    for (unsigned i = 0; i < check->now->count; i++) {
        const struct status_row *row = &check->now->rows[i];
        const json_t *leader = row->json != NULL ? status_member_of(check->out->best->json, row->leader) : NULL;
        const struct status_row *there = leader != NULL ? status_row_of(check, check->now, row->leader) : NULL;
        const bool other = there != NULL && status_has_other_disk(there, leader);
        if (leader == NULL || row->leader != check->out->best->leader || row->node > DGRAFT_NODE_ID_MAX ||
            row->node == 0 || (there != NULL && !other)) {
            continue;
        }
        follow = true;
        cause->node = row->leader;
        cause->has_other_disk = other;
        cause->address = status_string(leader, "address", NULL);
        cause->followers |= hears_leader(check, row) ? UINT64_C(1) << (row->node - 1) : 0;
    }

    cause->kind = cause->followers != 0 ? STATUS_CAUSE_LEADER_HIDDEN : STATUS_CAUSE_LEADER_GONE;
    return cause->followers != 0 || (follow && check->first == check->now);
}

void status_judge_leaderless(struct status_check *check)
{
    const struct status_row *best = check->out->best;
    const bool apart = status_flag(best->json, "clients_apart") || check->now->by_tcp; /* from the members' address */

    /* A directory that was made with --replace is recovering from the start. */
    if (check->out->members == 0 && best->last == 0 && (!best->recovering || best->generation != 0)) {
        check->out->causes[0] = (struct status_cause){.kind = STATUS_CAUSE_EMPTY,
                                                      .node = best->node,
                                                      .is_replacement = best->generation != 0,
                                                      .since_ms = STATUS_UNKNOWN_MS,
                                                      .server = apart ? NULL : best->server};
        return;
    }

    const enum status_cause_kind present = no_quorum_reason(&check->voters[VOTERS_PRESENT]);
    const enum status_cause_kind outgoing =
        check->voters[VOTERS_OUTGOING].all > 0 ? no_quorum_reason(&check->voters[VOTERS_OUTGOING]) : STATUS_CAUSE_NONE;
    struct status_cause cause = {.since_ms = status_since_leader(best)};
    if (judge_hidden(check, &cause)) {
        check->out->causes[0] = cause;
        return;
    }

    const struct voters *voters = &check->voters[VOTERS_PRESENT];
    check->out->lacks_entries =
        voters->damaged > 0 && voters->answering - voters->mute - voters->damaged < status_majority_of(voters);
    cause = (struct status_cause){.since_ms = cause.since_ms};
    if ((present == STATUS_CAUSE_NONE || present == STATUS_CAUSE_FEW_ANSWER) && judge_awaited(check, &cause)) {
        cause.kind = STATUS_CAUSE_FEW_ANSWER;
        cause.is_first_start = true;
    } else if (present != STATUS_CAUSE_NONE || outgoing != STATUS_CAUSE_NONE) {
        /* The kinds are in the order of their weight. */
        cause.kind =
            present == STATUS_CAUSE_NONE || (outgoing != STATUS_CAUSE_NONE && outgoing < present) ? outgoing : present;
        if (cause.kind == STATUS_CAUSE_FEW_ANSWER) {
            judge_missing(check, &cause);
        }
    } else if (election_seen(check)) {
        cause.kind = STATUS_CAUSE_ELECTION;
    } else if (best->leader != 0 && status_row_of(check, check->now, best->leader) == NULL) {
        cause.kind = STATUS_CAUSE_LEADER_GONE;
        cause.node = best->leader;
    } else {
        cause.kind = STATUS_CAUSE_NO_CANDIDATE;
    }
    check->out->causes[0] = cause;
}
