/* Finds out what is wrong with a cluster (status_judge.h). */
#include "status_check.h"
#include "status_writes.h"

#include <string.h>

#define SESSIONS_MAX   4096u /* beyond it, a new one replaces another (docs/node.md) */
#define PAIR_BYTES_MAX (1024u * 1024 + 8192)

/* A node checks once a second whether its files exist. If all directories are deleted together, a leader may therefore
 * seem intact for a moment after the first node has noticed. */
#define NOTICE_LOSS_MS 3000u

const char *status_cause_name(enum status_cause_kind kind)
{
    static const char *const names[] = {"",
#define NAME(kind, name, severity, describe) name,
                                        STATUS_CAUSES(NAME)
#undef NAME
    };
    return names[kind];
}

enum status_severity status_cause_severity(enum status_cause_kind kind)
{
    static const enum status_severity severities[] = {STATUS_NOTE,
#define SEVERITY(kind, name, severity, describe) severity,
                                                      STATUS_CAUSES(SEVERITY)
#undef SEVERITY
    };
    return severities[kind];
}

static uint64_t memory_bound(const struct status_row *row)
{
    return status_number(json_object_get(row->json, "kv"), "memory_max");
}

static uint64_t memory_used(const struct status_row *row)
{
    return status_number(json_object_get(row->json, "kv"), "memory");
}

static double memory_share(const struct status_row *row)
{
    return memory_bound(row) != 0 ? (double)memory_used(row) / (double)memory_bound(row) : 0;
}

/* Checks whether a node's store has room. Returns NONE if it has. */
static struct status_cause memory_cause(const struct status_row *row)
{
    const uint64_t most = memory_bound(row);
    const uint64_t used = memory_used(row);
    const char *limit = status_string(json_object_get(row->json, "kv"), "limit", "memory");
    struct status_cause cause = {.node = row->node,
                                 .limit_mib = most >> 20,
                                 .used_mib = used >> 20,
                                 .since_ms = STATUS_UNKNOWN_MS,
                                 .is_volume = strcmp(limit, "volume") == 0};
    if (most != 0 && used >= most / 10 * 9) {
        cause.kind = used + PAIR_BYTES_MAX > most ? STATUS_CAUSE_STORE_FULL : STATUS_CAUSE_STORE_FILLS;
    }
    return cause;
}

bool status_store_is_full(const struct status_row *row)
{
    return memory_cause(row).kind == STATUS_CAUSE_STORE_FULL;
}

/* Checks the stores of the leader, which refuses writes at its bound, and of the fullest member, which cannot. Members
 * with the leader's bound fill up together with it, and are not named as well. */
static void judge_memory(struct status_check *check)
{
    const struct status_row *best = check->out->best;
    const struct status_row *fullest = best;
    size_t index;
    const json_t *member;

    json_array_foreach(json_object_get(best->json, "members"), index, member)
    {
        const struct status_row *row = status_row_of(check, check->now, status_number(member, "id"));
        if (row != NULL && memory_share(row) > memory_share(fullest)) {
            fullest = row;
        }
    }

    const struct status_cause of_best = memory_cause(best);
    const struct status_cause of_fullest = memory_cause(fullest);
    if (of_best.kind != STATUS_CAUSE_NONE) {
        status_check_add(check, of_best);
    }
    if (of_fullest.kind != STATUS_CAUSE_NONE &&
        (of_fullest.kind != of_best.kind || of_fullest.limit_mib != of_best.limit_mib)) {
        status_check_add(check, of_fullest);
    }
}

/* Returns whether the leader is known to have all that a node without files has committed. */
static bool leader_has_data_of(const struct status_check *check, const struct status_row *row)
{
    const struct status_row *leader = check->out->best;
    const json_t *member = status_member_of(leader->json, row->node);
    const uint64_t lost_ms = status_since(json_object_get(row->json, "since"), "poisoned_ms");
    if (!check->out->led || leader->halted != NULL || status_repairs(leader) || lost_ms == STATUS_UNKNOWN_MS ||
        lost_ms < NOTICE_LOSS_MS) {
        return false;
    }

    /* Initial members that were formatted again have the cluster's number, but know neither this disk nor its data. */
    return (member == NULL || status_has_own_disk(row, member)) &&
           !status_set_has(json_object_get(leader->json, "strangers"), row->node) && leader->term >= row->term &&
           leader->commit >= row->commit &&
           status_differs_at(json_object_get(row->json, "kv"), json_object_get(leader->json, "kv")) == 0;
}

/* Checks, for each server that has lost its files, whether its process may be ended. */
static void judge_lost_files(struct status_check *check)
{
    for (unsigned i = 0; i < check->now->count; i++) {
        const struct status_row *row = &check->now->rows[i];
        if (!status_flag(json_object_get(row->json, "disk"), "files_lost")) {
            continue;
        }
        const bool safe = leader_has_data_of(check, row);
        status_check_add(check, (struct status_cause){.kind = safe ? STATUS_CAUSE_REPLACEABLE : STATUS_CAUSE_LAST_COPY,
                                                      .node = row->node,
                                                      .peer = safe ? check->out->best->node : 0,
                                                      .since_ms = STATUS_UNKNOWN_MS});
    }
}

/* Checks whether clients find the leader: the other members send them to its own address. If no member answers at its
 * own, this client has other addresses of them all, among which it finds the leader. */
static void judge_path_to_leader(const struct status_check *check)
{
    for (unsigned i = 0; i < check->out->count; i++) {
        struct status_cause *cause = &check->out->causes[i];
        if (cause->kind == STATUS_CAUSE_AWAY && cause->node == check->out->best->node && check->at_home > 0) {
            cause->kind = STATUS_CAUSE_LEADER_AWAY;
        }
    }
}

static bool some_disk_explains_wait(const struct status_view *view)
{
    for (unsigned i = 0; i < view->count; i++) {
        if (status_disk_hangs(&view->rows[i]) || status_snapshot_wait_ms(&view->rows[i]) != 0) {
            return true;
        }
    }
    return false;
}

/* Checks whether the leader commits, and whether the cluster could lose another voter. */
static void judge_leader(struct status_check *check)
{
    const struct status_row *leader = check->out->best;
    const struct status_row *first = status_row_of(check, check->first, leader->node);
    const uint64_t commit = first != NULL ? first->commit : leader->commit;
    const uint64_t last = first != NULL ? first->last : leader->last;
    if ((last > commit && leader->commit <= commit) || status_row_blames(leader, "nothing_committed")) {
        const json_t *health = json_object_get(leader->json, "health");
        const uint64_t since_ms = status_since(health, "commit_wait_ms");
        /* The leader's own words would repeat the advice for followers that report their disks themselves. */
        const bool quotes = status_row_blames(leader, "nothing_committed") && !some_disk_explains_wait(check->now);
        status_check_add(check, (struct status_cause){
                                    .kind = STATUS_CAUSE_NOT_COMMITTING,
                                    .since_ms = since_ms,
                                    .message = quotes ? status_string(leader->json, "unhealthy_why", NULL) : NULL});
    }

    bool fragile = false;
    check->out->has_majority = leader->halted == NULL && !status_repairs(leader);
    for (unsigned group = 0; group < VOTERS_GROUPS; group++) {
        const struct voters *voters = &check->voters[group];
        fragile = fragile || (voters->all >= 3 && voters->good + voters->missed <= status_majority_of(voters));
        check->out->has_majority =
            check->out->has_majority && (voters->all == 0 || voters->good >= status_majority_of(voters));
    }

    uint64_t stopped_ms;
    if (fragile && status_writes_of(check->out, &stopped_ms) != STATUS_WRITES_STOPPED) {
        status_check_add(check, (struct status_cause){.kind = STATUS_CAUSE_FRAGILE, .since_ms = STATUS_UNKNOWN_MS});
    }

    const uint64_t sessions = status_number(json_object_get(leader->json, "sessions"), "open");
    if (sessions >= SESSIONS_MAX) {
        status_check_add(check, (struct status_cause){
                                    .kind = STATUS_CAUSE_CROWDED, .count = sessions, .since_ms = STATUS_UNKNOWN_MS});
    }
    if (status_flag(leader->json, "joint")) {
        status_check_add(check, (struct status_cause){.kind = STATUS_CAUSE_JOINT, .since_ms = STATUS_UNKNOWN_MS});
    }
}

/* Returns the row of a server that belongs to another cluster than `best`; NULL: there is none. */
static const struct status_row *of_another_cluster(const struct status_view *view, const struct status_row *best)
{
    for (unsigned i = 0; i < view->count; i++) {
        if (view->rows[i].json != NULL && strcmp(view->rows[i].cluster_id, best->cluster_id) != 0) {
            return &view->rows[i];
        }
    }
    return NULL;
}

/* Notes servers that are not members: they were removed, or not added yet. */
static void judge_others(struct status_check *check)
{
    for (unsigned i = 0; i < check->now->count; i++) {
        const struct status_row *row = &check->now->rows[i];
        if (row->json != NULL && row->node != 0 && check->out->led &&
            status_member_of(check->out->best->json, row->node) == NULL) {
            status_check_add(check, (struct status_cause){.kind = STATUS_CAUSE_NO_MEMBER,
                                                          .node = row->node,
                                                          .since_ms = STATUS_UNKNOWN_MS});
        }
    }
}

static void decide_health(struct status_judgement *out)
{
    bool fault = false;
    bool passing = false;
    for (unsigned i = 0; i < out->count; i++) {
        const enum status_severity severity = status_cause_severity(out->causes[i].kind);
        fault = fault || severity == STATUS_FAULT || severity == STATUS_CONFLICT;
        passing = passing || severity == STATUS_PASSING;
    }
    out->healthy = out->led && out->members > 0 && !fault && !passing;
    /* Without a leader only the first cause counts, because one may be elected in a moment. */
    out->passing = out->led ? passing && !fault : status_cause_severity(out->causes[0].kind) == STATUS_PASSING;
}

bool status_is_only_missed(const struct status_cause *cause)
{
    return (cause->kind == STATUS_CAUSE_SILENT || cause->kind == STATUS_CAUSE_NODE_ABSENT) && cause->nodes != 0;
}

bool status_is_stable(const struct status_judgement *before, const struct status_judgement *now)
{
    for (unsigned i = 0; i < now->count; i++) {
        const enum status_severity severity = status_cause_severity(now->causes[i].kind);
        if (before == NULL && status_is_only_missed(&now->causes[i])) {
            return false; /* the others may not have noticed yet that it has stopped */
        }
        if (before == NULL
                ? severity == STATUS_PASSING || severity == STATUS_CONFLICT
                : severity == STATUS_CONFLICT && !status_has_cause(before, now->causes[i].kind, now->causes[i].node)) {
            return false;
        }
    }
    return !now->passing;
}

static const struct status_row *first_foreign(const struct status_view *view)
{
    for (unsigned i = 0; i < view->count; i++) {
        if (view->rows[i].foreign) {
            return &view->rows[i];
        }
    }
    return NULL;
}

/* Returns whether more servers answer for other clusters than for the watched one, as late in a restore. */
static bool is_outnumbered(const struct status_view *view)
{
    int lead = 0;
    for (unsigned i = 0; i < view->count; i++) {
        lead += view->rows[i].foreign ? -1 : view->rows[i].json != NULL;
    }
    return lead < 0;
}

static bool is_ignored(const struct status_judgement *judged, const json_t *member)
{
    return (judged->ignored & status_set_of_node(status_number(member, "id"))) != 0;
}

void status_judge(const struct status_view *first, const struct status_view *now, struct status_judgement *out)
{
    struct status_check check = {.first = first, .now = now, .out = out};
    size_t index;
    const json_t *member;

    memset(out, 0, sizeof(*out));
    out->by_tcp = now->by_tcp;
    out->ignored = now->ignored;
    status_check_note_refusals(&check);
    out->best = status_view_best(now);
    const struct status_row *foreign = first_foreign(now);
    if (out->best == NULL) {
        status_check_add(&check, (struct status_cause){.kind = STATUS_CAUSE_NOBODY,
                                                       .count = now->count,
                                                       .server = foreign != NULL ? foreign->server : NULL,
                                                       .since_ms = STATUS_UNKNOWN_MS});
        return;
    }

    const struct status_row *other = is_outnumbered(now) ? foreign : of_another_cluster(now, out->best);
    if (other != NULL) {
        status_check_add(&check, (struct status_cause){.kind = STATUS_CAUSE_TWO_CLUSTERS,
                                                       .peer = status_member_at(out->best, other),
                                                       .server = other->server,
                                                       .since_ms = STATUS_UNKNOWN_MS});
        /* No list of members can be trusted. The advice may be to stop nodes, so a last copy is still named. */
        out->is_ambiguous = true;
        judge_lost_files(&check);
        return;
    }

    out->led = out->best->node != 0 && out->best->leader == out->best->node;

    /* The first place is kept for the reason why there is no leader, which follows from the counts of voters. */
    out->count = out->led ? 0 : 1;
    json_array_foreach(json_object_get(out->best->json, "members"), index, member)
    {
        if (!is_ignored(out, member)) {
            status_judge_member(&check, member);
        }
    }

    if (out->led) {
        /* Both need what the loop has found: which members answer at another address, and how many voters are good. */
        judge_path_to_leader(&check);
        judge_leader(&check);
    } else {
        status_judge_leaderless(&check);
    }

    status_judge_program(&check);
    judge_memory(&check);
    judge_others(&check);
    for (const struct status_row *row = now->rows; row < now->rows + now->count; row++) {
        if (row->foreign) {
            status_check_add(&check, (struct status_cause){.kind = STATUS_CAUSE_TWO_CLUSTERS,
                                                           .node = status_member_at(out->best, row),
                                                           .server = row->server,
                                                           .since_ms = STATUS_UNKNOWN_MS});
        }
    }

    judge_lost_files(&check);
    decide_health(out);
}

bool status_has_cause(const struct status_judgement *judged, enum status_cause_kind kind, uint64_t node)
{
    for (unsigned i = 0; i < judged->count; i++) {
        if (judged->causes[i].kind == kind && judged->causes[i].node == node) {
            return true;
        }
    }
    return false;
}

bool status_members_are_changing(const struct status_judgement *judged)
{
    const json_t *member;
    size_t index;
    if (judged->node != 0 || !judged->led) {
        return false;
    }

    const struct status_row *leader = judged->best;
    json_array_foreach(json_object_get(leader->json, "members"), index, member)
    {
        if (status_flag(member, "promote") && !is_ignored(judged, member)) {
            return true;
        }
    }

    return status_flag(leader->json, "joint") ||
           leader->commit < status_number(json_object_get(leader->json, "membership"), "index");
}
