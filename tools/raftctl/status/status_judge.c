/* Finds out what is wrong with a cluster (status_judge.h). */
#include "status_look.h"

#include <stdlib.h>
#include <string.h>

#define SESSIONS_MAX   4096u /* beyond it, a new one replaces another (docs/embedding.md) */
#define PAIR_BYTES_MAX (1024u * 1024 + 8192)

/* A node checks once a second whether its files exist. If all directories are deleted together, a leader may therefore
 * seem intact for a moment after the first node has noticed. */
#define NOTICE_LOSS_MS 3000u

const char *status_cause_name(enum status_cause_kind kind)
{
    static const char *const names[] = {"",
#define NAME(kind, name, severity) name,
                                        STATUS_CAUSES(NAME)
#undef NAME
    };
    return names[kind];
}

enum status_severity status_cause_severity(enum status_cause_kind kind)
{
    static const enum status_severity severities[] = {STATUS_NOTE,
#define SEVERITY(kind, name, severity) severity,
                                                      STATUS_CAUSES(SEVERITY)
#undef SEVERITY
    };
    return severities[kind];
}

/* Returns in which groups a member votes: a set of bits 1 << VOTERS_PRESENT and 1 << VOTERS_OUTGOING. */
static unsigned votes_in(const struct status_row *best, const json_t *member)
{
    const char *role = json_string_value(json_object_get(member, "role"));
    const json_t *outgoing = json_object_get(member, "outgoing");
    const bool learns = role != NULL && strcmp(role, "learner") == 0;
    const bool leaves = role != NULL && strcmp(role, "outgoing") == 0;
    /* An older server does not report whether a voter was one before. It was, unless it is just being promoted. */
    const bool before = outgoing != NULL ? json_is_true(outgoing) : !learns;
    const bool joint = json_is_true(json_object_get(best->json, "joint"));
    return (learns || leaves ? 0u : 1u << VOTERS_PRESENT) | (joint && before ? 1u << VOTERS_OUTGOING : 0u);
}

static bool has(const json_t *set, uint64_t node)
{
    size_t place;
    const json_t *item;
    json_array_foreach(set, place, item)
    {
        if (json_is_integer(item) && (uint64_t)json_integer_value(item) == node) {
            return true;
        }
    }
    return false;
}

/* Checks whether other nodes report that a member belongs to another cluster. If there is a leader, only its followers
 * are believed. Without one, if two nodes report it of each other, the one with the lower id is believed. */
static bool judge_cluster(struct look *look, uint64_t node)
{
    const struct status_row *row = status_row_of(look, look->now, node);
    for (unsigned i = 0; i < look->now->count; i++) {
        const struct status_row *other = &look->now->rows[i];
        const bool mutual = row != NULL && has(json_object_get(row->json, "strangers"), other->node);
        const bool believed = look->out->led ? other->leader == look->out->best->node : !mutual || other->node < node;
        if (other->json != NULL && believed && has(json_object_get(other->json, "strangers"), node)) {
            status_look_add(look, (struct status_cause){.kind = STATUS_CAUSE_STRANGER,
                                                        .node = node,
                                                        .other = other->node,
                                                        .since_ms = STATUS_UNKNOWN_MS});
            return false;
        }
    }
    return true;
}

/* Checks what a node reports about its disk. Returns whether the node takes part fully. */
static bool judge_disk(struct look *look, const struct status_row *row)
{
    const json_t *disk = json_object_get(row->json, "disk");
    const json_t *since_ms = json_object_get(row->json, "since");
    struct status_cause cause = {
        .node = row->node, .since_ms = status_since(since_ms, "disk_ms"), .detail = row->poisoned};
    if (row->poisoned != NULL) {
        cause.kind =
            json_is_true(json_object_get(disk, "waits_for_room")) ? STATUS_CAUSE_DISK_FULL : STATUS_CAUSE_POISONED;
        cause.since_ms = status_since(since_ms, "poisoned_ms");
        status_look_add(look, cause);
        return false;
    }
    if (json_is_true(json_object_get(disk, "lacks_room"))) {
        cause.kind = STATUS_CAUSE_DISK_SHORT;
        status_look_add(look, cause);
    } else if (json_is_true(json_object_get(disk, "slow"))) {
        cause.kind = STATUS_CAUSE_DISK_SLOW;
        status_look_add(look, cause);
    }
    if (json_is_true(json_object_get(json_object_get(row->json, "snapshots"), "last_failed"))) {
        status_look_add(look, (struct status_cause){.kind = STATUS_CAUSE_SNAPSHOT_FAILED,
                                                    .node = row->node,
                                                    .since_ms = STATUS_UNKNOWN_MS,
                                                    .detail = row->server});
    }
    if (row->recovering) {
        cause.kind = STATUS_CAUSE_RECOVERING;
        cause.since_ms = STATUS_UNKNOWN_MS;
        status_look_add(look, cause);
        return false;
    }
    cause.other = status_number(row->json, "remembered_by");
    if (cause.other != 0) {
        cause.kind = STATUS_CAUSE_REMEMBERED;
        cause.since_ms = STATUS_UNKNOWN_MS;
        status_look_add(look, cause);
        return false;
    }
    if (status_repairs(row)) {
        status_look_add(look, (struct status_cause){.kind = STATUS_CAUSE_DAMAGED,
                                                    .node = row->node,
                                                    .amount = status_repair_entries(row),
                                                    .since_ms = STATUS_UNKNOWN_MS});
        return false;
    }
    return true;
}

/* Checks whether a node can open what the others seal, while their key is being changed. */
static void judge_keys(struct look *look, const struct status_row *row)
{
    const json_t *keys = json_object_get(row->json, "keys");
    for (unsigned i = 0; i < look->now->count && json_array_size(keys) > 0; i++) {
        const struct status_row *other = &look->now->rows[i];
        const char *sealed = json_string_value(json_array_get(json_object_get(other->json, "keys"), 0));
        bool opens = sealed == NULL;
        for (size_t place = 0; place < json_array_size(keys) && !opens; place++) {
            const char *key = json_string_value(json_array_get(keys, place));
            opens = key == NULL || strcmp(key, sealed) == 0;
        }
        if (!opens) {
            status_look_add(look, (struct status_cause){.kind = STATUS_CAUSE_OTHER_KEY,
                                                        .node = row->node,
                                                        .other = other->node,
                                                        .since_ms = STATUS_UNKNOWN_MS,
                                                        .detail = sealed});
            return;
        }
    }
}

/* Checks whether a node follows the present leader. */
static bool judge_following(struct look *look, const struct status_row *row)
{
    struct status_cause cause = {.node = row->node, .other = row->leader, .amount = row->term};
    if (row->leader == look->out->best->node) {
        return true;
    }
    cause.since_ms = status_since_leader(row);
    cause.kind = row->leader == 0           ? STATUS_CAUSE_FOLLOWS_NOBODY
                 : row->leader == row->node ? STATUS_CAUSE_STILL_LEADS
                                            : STATUS_CAUSE_FOLLOWS_OTHER;
    status_look_add(look, cause);
    return false;
}

/* Compares a member's log with the leader's. An older answer of one is compared with a newer one of the other, so that
 * events between the two answers cannot cause a false alarm. Returns whether the member has everything that was
 * committed at the first look. */
static bool judge_log(struct look *look, const struct status_row *row, const json_t *member)
{
    const struct status_row *leader = look->out->best;
    const struct status_row *best_first = status_view_best(look->first);
    const struct status_row *leader_first = status_row_of(look, look->first, leader->node);
    const struct status_row *row_first = status_row_of(look, look->first, row->node);
    const json_t *member_first = leader_first != NULL ? status_member_of(leader_first, row->node) : NULL;
    /* A node of a newer term may have truncated what it had acknowledged. */
    const uint64_t acknowledged =
        leader_first != NULL && leader_first->term == row->term ? status_number(member_first, "match") : 0;
    const uint64_t wanted = best_first != NULL ? best_first->commit : leader->commit;
    struct status_cause cause = {.node = row->node, .since_ms = STATUS_UNKNOWN_MS};
    /* A leader has everything that was committed in its own term and in older ones [§3.6.3]. */
    if (row_first != NULL && row_first->term <= leader->term && row_first->commit > leader->last) {
        cause.kind = STATUS_CAUSE_AHEAD;
        cause.amount = row_first->commit;
        cause.other = leader->last;
    } else if (acknowledged > row->last) {
        cause.kind = STATUS_CAUSE_SET_BACK;
        cause.amount = row->last;
        cause.other = acknowledged;
    } else if (json_is_false(json_object_get(member, "reachable"))) {
        cause.kind = STATUS_CAUSE_UNHEARD;
        cause.since_ms = status_since(member, "heard_ms");
    } else if (row->applied < wanted) {
        cause.kind = STATUS_CAUSE_BEHIND;
        cause.amount = (leader->commit > wanted ? leader->commit : wanted) - row->applied;
        cause.other = row_first != NULL && row_first->applied < row->applied;
    } else {
        return true;
    }
    status_look_add(look, cause);
    return false;
}

static bool differ(const json_t *hash, const json_t *other)
{
    return json_is_string(hash) && json_is_string(other) &&
           strcmp(json_string_value(hash), json_string_value(other)) != 0;
}

/* Returns an index up to which two nodes have applied different commands, as far as their hashes tell; 0: none. While
 * they apply more, they are compared at round indexes that both have passed. */
static uint64_t differs_at(json_t *mine, const json_t *other)
{
    const char *index;
    json_t *hash;
    if (status_number(mine, "applied") == status_number(other, "applied") &&
        differ(json_object_get(mine, "hash"), json_object_get(other, "hash"))) {
        return status_number(mine, "applied");
    }
    json_object_foreach(json_object_get(mine, "hashes"), index, hash)
    {
        if (differ(hash, json_object_get(json_object_get(other, "hashes"), index))) {
            return strtoull(index, NULL, 10);
        }
    }
    return 0;
}

/* Checks that a node has the same data as the leader. */
static bool judge_data(struct look *look, const struct status_row *row)
{
    const uint64_t index = differs_at(json_object_get(row->json, "kv"), json_object_get(look->out->best->json, "kv"));
    if (index != 0) {
        status_look_add(look, (struct status_cause){.kind = STATUS_CAUSE_DIFFERS,
                                                    .node = row->node,
                                                    .other = look->out->best->node,
                                                    .amount = index,
                                                    .since_ms = STATUS_UNKNOWN_MS});
    }
    return index == 0;
}

/* Reports other nodes that answer with a member's id, and counts them in *claims. `row` is the member's answer; NULL:
 * none. Returns false if `row` has another disk than the member, which one of the others has. */
static bool judge_claims(struct look *look, const json_t *member, const struct status_row *row, unsigned *claims)
{
    const char *address = json_string_value(json_object_get(member, "address"));
    bool own = true;
    for (unsigned i = 0; i < look->now->count; i++) {
        const struct status_row *other = &look->now->rows[i];
        if (other->json == NULL || other->node != status_number(member, "id") || other == row ||
            (row != NULL && status_row_same_process(other, row))) {
            continue;
        }
        /* A directory that was made with --replace is empty until the leader finds it. */
        const bool waits = row == NULL && other->generation != 0 && other->last == 0;
        const bool mistaken = row != NULL && row->generation == 0 && status_has_own_disk(other, member) &&
                              status_has_other_disk(row, member);
        status_look_add(look,
                        (struct status_cause){.kind = waits || mistaken ? STATUS_CAUSE_ELSEWHERE : STATUS_CAUSE_CLAIMED,
                                              .node = other->node,
                                              .other = mistaken,
                                              .since_ms = STATUS_UNKNOWN_MS,
                                              .detail = other->server,
                                              .other_detail = address});
        own = own && !mistaken;
        ++*claims;
    }
    return own;
}

static bool is_silent(const struct status_view *view, const char *address)
{
    for (unsigned i = 0; i < view->count; i++) {
        if (view->rows[i].json == NULL && status_row_is_at(&view->rows[i], address)) {
            return true;
        }
    }
    return false;
}

enum place { PLACE_OWN, PLACE_AWAY, PLACE_EXCHANGED };

/* Checks that a node does not answer at the address of another member. If nothing answers at its own, that is noted only:
 * this client may have to use other addresses than the members. */
static enum place judge_address(struct look *look, const json_t *member, const struct status_row *row)
{
    const char *address = json_string_value(json_object_get(member, "address"));
    const uint64_t there = status_member_at(look->out->best, row);
    const bool exchanged = there != 0 && there != row->node;
    look->at_home += status_row_is_at(row, address) ? 1 : 0;
    if (!status_row_is_at(row, address) && (exchanged || is_silent(look->now, address))) {
        status_look_add(look, (struct status_cause){.kind = exchanged ? STATUS_CAUSE_EXCHANGED : STATUS_CAUSE_AWAY,
                                                    .node = row->node,
                                                    .other = there,
                                                    .since_ms = STATUS_UNKNOWN_MS,
                                                    .detail = row->server,
                                                    .other_detail = address});
        return exchanged ? PLACE_EXCHANGED : PLACE_AWAY;
    }
    return PLACE_OWN;
}

/* Checks what the leader reports about a member's disk; without a leader, the best-informed node. `claims` tells how many
 * other nodes answer with its id. Returns whether the leader hears the recorded disk. */
static bool judge_store(struct look *look, const json_t *member, const struct status_row *row, unsigned claims)
{
    struct status_cause cause = {.node = status_number(member, "id"), .since_ms = STATUS_UNKNOWN_MS};
    if (row != NULL && row->recovering) {
        return false; /* the node reports this itself */
    }
    const bool foreign = json_is_string(json_object_get(member, "foreign_store"));
    if (foreign && row != NULL && status_has_own_disk(row, member)) { /* so the other one is another node */
        cause.kind = STATUS_CAUSE_CLAIMED_UNSEEN;
        cause.detail = json_string_value(json_object_get(member, "address"));
        if (claims == 0) {
            status_look_add(look, cause);
        }
        return true;
    }
    const bool exchanged =
        look->out->led && claims == 0 && row != NULL && row->generation == 0 && status_has_other_disk(row, member);
    if (json_is_true(json_object_get(member, "recovering"))) {
        cause.kind = STATUS_CAUSE_RECOVERING;
    } else if (exchanged && !foreign && json_is_true(json_object_get(member, "reachable"))) {
        cause.kind = STATUS_CAUSE_ELSEWHERE; /* the leader hears the member's own disk */
        cause.other = 1;
        cause.other_detail = json_string_value(json_object_get(member, "address"));
    } else if (foreign || exchanged) {
        cause.kind = STATUS_CAUSE_FOREIGN_STORE;
    } else {
        return true;
    }
    if (claims == 0) {
        status_look_add(look, cause);
    }
    return false;
}

/* Describes a member that does not answer, with what the others report about it. */
static struct status_cause silent(const struct status_view *view, const json_t *member, unsigned votes)
{
    const char *address = json_string_value(json_object_get(member, "address"));
    struct status_cause cause = {.kind = STATUS_CAUSE_SILENT,
                                 .node = status_number(member, "id"),
                                 .since_ms = status_since(member, "heard_ms"),
                                 .amount = votes,
                                 .detail = address};
    for (unsigned i = 0; address != NULL && i < view->count; i++) {
        const struct status_row *row = &view->rows[i];
        const json_t *refused = json_object_get(row->json, "refused");
        const char *from = json_string_value(json_object_get(row->json, "refused_from"));
        if (row->json != NULL && status_row_is_at(row, address)) {
            cause.other = row->node;
        }
        /* A node without a key does not recognize sealed datagrams as its own protocol. */
        const bool open = json_is_false(json_object_get(row->json, "sealed"));
        const uint64_t sealed_otherwise = status_number(refused, "KEY") + status_number(refused, "UNSEALED") +
                                          (open ? status_number(refused, "MAGIC") : 0);
        if (from != NULL && strcmp(from, address) == 0 && sealed_otherwise > 0) {
            cause.other_detail = row->server;
        }
    }
    return cause;
}

/* Counts a voter that answers. */
static void count_answering(struct look *look, unsigned votes, const struct voters *voter)
{
    for (unsigned group = 0; group < VOTERS_GROUPS; group++) {
        if ((votes >> group & 1) != 0) {
            look->voters[group].answering++;
            look->voters[group].good += voter->good;
            look->voters[group].forgetful += voter->forgetful;
            look->voters[group].mute += voter->mute;
            look->voters[group].away += voter->away;
        }
    }
}

static void judge_member(struct look *look, const json_t *member)
{
    const bool led = look->out->led;
    const uint64_t node = status_number(member, "id");
    const struct status_row *row = status_row_of(look, look->now, node);
    const unsigned votes = votes_in(look->out->best, member);
    look->out->members++;
    look->voters[VOTERS_PRESENT].all += votes >> VOTERS_PRESENT & 1;
    look->voters[VOTERS_OUTGOING].all += votes >> VOTERS_OUTGOING & 1;
    unsigned claims = 0;
    const bool own = judge_claims(look, member, row, &claims);
    bool good = judge_store(look, member, row, claims);
    if (row == NULL) {
        status_look_add(look, silent(look->now, member, votes));
        return;
    }
    look->out->reachable++;
    if (!own) {
        count_answering(look, votes, &(struct voters){.mute = 1});
        return;
    }
    const bool known = judge_cluster(look, node);
    const enum place place = judge_address(look, member, row);
    const bool placed = place != PLACE_EXCHANGED;
    const bool mute =
        !known || !placed || row->poisoned != NULL || row->recovering || status_number(row->json, "remembered_by") != 0;
    judge_keys(look, row);
    good = judge_disk(look, row) && known && placed && good;
    if (led) {
        good = good && judge_following(look, row) && judge_log(look, row, member) && judge_data(look, row);
    }
    if (json_is_true(json_object_get(member, "promote"))) {
        status_look_add(look, (struct status_cause){.kind = STATUS_CAUSE_PROMOTING, .node = node});
    }
    count_answering(
        look, votes,
        &(struct voters){
            .good = good, .forgetful = row->recovering, .mute = mute, .away = !mute && place == PLACE_AWAY});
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
static struct status_cause fullness(const struct status_row *row)
{
    const uint64_t most = memory_bound(row);
    const uint64_t used = memory_used(row);
    struct status_cause cause = {.node = row->node, .amount = most >> 20, .other = used >> 20};
    if (most != 0 && used >= most / 10 * 9) {
        cause.kind = used + PAIR_BYTES_MAX > most ? STATUS_CAUSE_STORE_FULL : STATUS_CAUSE_STORE_FILLS;
    }
    return cause;
}

/* Checks the stores of the leader, which refuses writes at its bound, and of the fullest member, which cannot. Members
 * with the leader's bound fill up together with it, and are not named as well. */
static void judge_memory(struct look *look)
{
    const struct status_row *best = look->out->best;
    const struct status_row *fullest = best;
    size_t place;
    const json_t *member;
    json_array_foreach(json_object_get(best->json, "members"), place, member)
    {
        const struct status_row *row = status_row_of(look, look->now, status_number(member, "id"));
        fullest = row != NULL && memory_share(row) > memory_share(fullest) ? row : fullest;
    }
    const struct status_cause of_best = fullness(best);
    const struct status_cause of_fullest = fullness(fullest);
    if (of_best.kind != STATUS_CAUSE_NONE) {
        status_look_add(look, of_best);
    }
    if (of_fullest.kind != STATUS_CAUSE_NONE &&
        (of_fullest.kind != of_best.kind || of_fullest.amount != of_best.amount)) {
        status_look_add(look, of_fullest);
    }
}

/* Returns whether the leader is known to have all that a node without files has committed. */
static bool leader_has_data_of(const struct look *look, const struct status_row *row)
{
    const struct status_row *leader = look->out->best;
    const json_t *member = status_member_of(leader, row->node);
    const uint64_t lost_ms = status_since(json_object_get(row->json, "since"), "poisoned_ms");
    if (!look->out->led || leader->poisoned != NULL || status_repairs(leader) || lost_ms == STATUS_UNKNOWN_MS ||
        lost_ms < NOTICE_LOSS_MS) {
        return false;
    }
    /* Founders that were formatted again have the cluster's number, but know neither this disk nor its data. */
    return (member == NULL || status_has_own_disk(row, member)) &&
           !has(json_object_get(leader->json, "strangers"), row->node) && leader->term >= row->term &&
           leader->commit >= row->commit &&
           differs_at(json_object_get(row->json, "kv"), json_object_get(leader->json, "kv")) == 0;
}

/* Checks, for each server that has lost its files, whether its process may be ended. */
static void judge_lost_files(struct look *look)
{
    for (unsigned i = 0; i < look->now->count; i++) {
        const struct status_row *row = &look->now->rows[i];
        if (!json_is_true(json_object_get(json_object_get(row->json, "disk"), "files_lost"))) {
            continue;
        }
        const bool safe = leader_has_data_of(look, row);
        status_look_add(look, (struct status_cause){.kind = safe ? STATUS_CAUSE_REPLACEABLE : STATUS_CAUSE_LAST_COPY,
                                                    .node = row->node,
                                                    .other = safe ? look->out->best->node : 0,
                                                    .since_ms = STATUS_UNKNOWN_MS});
    }
}

/* Checks whether clients find the leader: the other members send them to its own address. If no member answers at its
 * own, this client has other addresses of them all, among which it finds the leader. */
static void judge_way_to_leader(const struct look *look)
{
    for (unsigned i = 0; i < look->out->count; i++) {
        struct status_cause *cause = &look->out->causes[i];
        if (cause->kind == STATUS_CAUSE_AWAY && cause->node == look->out->best->node && look->at_home > 0) {
            cause->kind = STATUS_CAUSE_LEADER_AWAY;
        }
    }
}

/* Checks whether the leader commits, and whether the cluster could lose another voter. */
static void judge_leader(struct look *look)
{
    const struct status_row *leader = look->out->best;
    const struct status_row *first = status_row_of(look, look->first, leader->node);
    const uint64_t commit = first != NULL ? first->commit : leader->commit;
    const uint64_t last = first != NULL ? first->last : leader->last;
    if (last > commit && leader->commit <= commit) {
        status_look_add(
            look, (struct status_cause){.kind = STATUS_CAUSE_NOT_COMMITTING,
                                        .since_ms = status_since(json_object_get(leader->json, "since"), "commit_ms")});
    }
    bool fragile = false;
    for (unsigned group = 0; group < VOTERS_GROUPS; group++) {
        const struct voters *voters = &look->voters[group];
        fragile = fragile || (voters->all >= 3 && voters->good <= status_majority_of(voters));
    }
    if (fragile) {
        status_look_add(look, (struct status_cause){.kind = STATUS_CAUSE_FRAGILE});
    }
    const uint64_t sessions = status_number(json_object_get(leader->json, "sessions"), "open");
    if (sessions >= SESSIONS_MAX) {
        status_look_add(look, (struct status_cause){.kind = STATUS_CAUSE_CROWDED, .amount = sessions});
    }
    if (json_is_true(json_object_get(leader->json, "joint"))) {
        status_look_add(look, (struct status_cause){.kind = STATUS_CAUSE_JOINT});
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
static void judge_others(struct look *look)
{
    for (unsigned i = 0; i < look->now->count; i++) {
        const struct status_row *row = &look->now->rows[i];
        if (row->json != NULL && row->node != 0 && look->out->led &&
            status_member_of(look->out->best, row->node) == NULL) {
            status_look_add(look, (struct status_cause){.kind = STATUS_CAUSE_NO_MEMBER, .node = row->node});
        }
    }
}

static void conclude(struct status_judgement *out)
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

static bool has_cause(const struct status_judgement *judged, const struct status_cause *cause)
{
    for (unsigned i = 0; i < judged->count; i++) {
        if (judged->causes[i].kind == cause->kind && judged->causes[i].node == cause->node) {
            return true;
        }
    }
    return false;
}

bool status_is_settled(const struct status_judgement *before, const struct status_judgement *now)
{
    for (unsigned i = 0; i < now->count; i++) {
        const enum status_severity severity = status_cause_severity(now->causes[i].kind);
        if (before == NULL ? severity == STATUS_PASSING || severity == STATUS_CONFLICT
                           : severity == STATUS_CONFLICT && !has_cause(before, &now->causes[i])) {
            return false;
        }
    }
    return !now->passing;
}

void status_judge(const struct status_view *first, const struct status_view *now, struct status_judgement *out)
{
    struct look look = {.first = first, .now = now, .out = out};
    size_t place;
    const json_t *member;
    memset(out, 0, sizeof(*out));
    out->best = status_view_best(now);
    if (out->best == NULL) {
        status_look_add(&look, (struct status_cause){.kind = STATUS_CAUSE_NOBODY, .amount = now->count});
        return;
    }
    const struct status_row *other = of_another_cluster(now, out->best);
    if (other != NULL) {
        status_look_add(&look, (struct status_cause){.kind = STATUS_CAUSE_TWO_CLUSTERS,
                                                     .other = status_member_at(out->best, other),
                                                     .detail = other->server,
                                                     .other_detail = out->best->server});
        judge_lost_files(&look);
        return;
    }
    out->led = out->best->node != 0 && out->best->leader == out->best->node;
    out->count = out->led ? 0 : 1;
    json_array_foreach(json_object_get(out->best->json, "members"), place, member)
    {
        judge_member(&look, member);
    }
    if (out->led) {
        judge_way_to_leader(&look);
        judge_leader(&look);
    } else {
        status_judge_leaderless(&look);
    }
    judge_memory(&look);
    judge_others(&look);
    judge_lost_files(&look);
    conclude(out);
}
