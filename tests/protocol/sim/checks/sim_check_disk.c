/* Checks what reached a node's disk, by decoding the synced bytes with storage's own decoders, but without its
 * state. */
#include "sim_check.h"
#include "storage/log/disk_format.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* Handles one batch; returns false to stop. */
typedef bool batch_found(struct sim_check *check, dgraft_node_id node, const struct dgraft_batch *batch,
                         const uint8_t *records);

/* Visits the batches that begin within a range of a segment's bytes. */
static bool each_batch(struct sim_check *check, dgraft_node_id node, const uint8_t *bytes, uint64_t size,
                       uint64_t begin, uint64_t end, batch_found *found)
{
    struct dgraft_segment_header header;
    struct dgraft_batch batch;

    if (size < DGRAFT_BLOCK_BYTES) {
        return true;
    }
    dgraft_segment_decode(bytes, dgraft_size_or_max(size), &header);
    if (header.refusal != DGRAFT_ACCEPT) {
        return true;
    }
    uint64_t at = dgraft_max(begin, DGRAFT_BLOCK_BYTES);
    while (at + DGRAFT_BATCH_HEADER_BYTES <= end) {
        const struct dgraft_place place = {header.identity.store, header.sequence, at};
        if (dgraft_batch_decode(bytes + at, &place, &batch) != DGRAFT_ACCEPT || batch.length > size - at) {
            return true;
        }
        if (!found(check, node, &batch, bytes + at + DGRAFT_BATCH_HEADER_BYTES)) {
            return false;
        }
        at += batch.length;
    }
    return true;
}

/* Finds the first index at which the log after a batch differs from the one before; 0: none. */
static dgraft_index first_difference(const struct sim_ghost *ghost, const struct dgraft_batch *batch,
                                     const dgraft_term *terms)
{
    for (dgraft_index i = batch->keep + 1; i <= ghost->last; i++) {
        const uint64_t nth = i - batch->keep - 1;
        if (nth >= batch->count || terms[nth] != ghost->terms[i]) {
            return i;
        }
    }
    return 0;
}

/* Returns whether a majority without this node holds an entry. A write that began before the entry was committed may
 * overwrite it late, if a disk stalls: (1) 4 holds (18, 4), which is not committed; (2) it receives (18, 5) from
 * another leader, and its write stalls; (3) a leader of term 6 commits (18, 4) with three others; (4) the write of 4
 * ends. Its copy was not needed, and 4 makes no false claim. */
static bool majority_besides(const struct sim_check *check, dgraft_node_id node, dgraft_index index, dgraft_term term)
{
    dgraft_node_set holders = 0;
    for (dgraft_node_id id = 1; id <= check->node_count; id++) {
        if (id != node && sim_ghost_any_disk_holds(check, &check->ghosts[id], (struct dgraft_position){index, term})) {
            holders |= dgraft_node_set_of(id);
        }
    }
    return sim_members_may_commit(check, (struct dgraft_position){index, term}, holders, NULL);
}

/* Checks what a disk loses from an index on: committed entries must have enough copies on other disks. */
static bool may_lose(struct sim_check *check, dgraft_node_id node, dgraft_index from)
{
    const struct sim_ghost *ghost = &check->ghosts[node];
    for (dgraft_index i = from; i <= ghost->last && i <= check->committed_last; i++) {
        if (check->committed[i].term == ghost->terms[i] &&
            (ghost->seen.commit >= i || !majority_besides(check, node, i, ghost->terms[i]))) {
            return sim_check_fail(check, "I-TRUNC: node %u overwrites (%llu, %llu), which is committed", node,
                                  (unsigned long long)i, (unsigned long long)ghost->terms[i]);
        }
    }
    return true;
}

/* A batch supersedes what a disk held after batch->keep. */
static bool shortens(struct sim_check *check, dgraft_node_id node, const struct dgraft_batch *batch,
                     const dgraft_term *terms)
{
    struct sim_ghost *ghost = &check->ghosts[node];
    const dgraft_index differs = first_difference(ghost, batch, terms);

    if (differs == 0) {
        check->counts->of[SIM_COUNT_REWRITE]++;
        return true;
    }
    check->counts->of[SIM_COUNT_TRUNCATION]++;
    ghost->shortened_at = check->pieces;
    ghost->replaced = (struct dgraft_position){ghost->last, ghost->terms[ghost->last]};
    if (differs - batch->keep > batch->count) {
        return sim_check_fail(check, "I-TRUNC: node %u cuts its log at %llu without a conflict", node,
                              (unsigned long long)differs);
    }
    return may_lose(check, node, differs);
}

/* Handles a batch that restarts the log after a snapshot. The snapshot must exist, and its last entry must not have
 * been in the log. */
static bool begins_anew(struct sim_check *check, dgraft_node_id node, const struct dgraft_batch *batch)
{
    struct sim_ghost *ghost = &check->ghosts[node];

    if (batch->keep > ghost->snapshot.index || batch->floor.index != batch->keep ||
        check->committed[batch->keep].term != batch->floor.term) {
        return sim_check_fail(check, "I-SNAP: node %u begins its log anew behind (%llu, %llu); its snapshot is of %llu",
                              node, (unsigned long long)batch->keep, (unsigned long long)batch->floor.term,
                              (unsigned long long)ghost->snapshot.index);
    }

    const bool held = batch->keep <= ghost->last && ghost->terms[batch->keep] == batch->floor.term;
    if (held) {
        return true; /* a start writes its newest batch again: what it holds is compared like that of any other */
    }

    const bool conflicts = batch->keep <= ghost->last;
    if (!may_lose(check, node, batch->keep + 1)) {
        return false;
    }

    check->counts->of[SIM_COUNT_SNAPSHOT_CONFLICT] += conflicts;
    check->counts->of[SIM_COUNT_SNAPSHOT_RECOVERED] += !ghost->running;
    if (!sim_ghost_reserve(ghost, batch->keep)) {
        return sim_check_fail(check, "out of memory");
    }

    for (dgraft_index i = 1; i <= batch->keep; i++) {
        ghost->terms[i] = check->committed[i].term;
    }

    ghost->last = batch->keep;
    ghost->shortened_at = check->pieces;
    return true;
}

/* Reads the records of a batch into the tree; their terms go to `terms`. */
static bool read_records(struct sim_check *check, dgraft_node_id node, const struct dgraft_batch *batch,
                         const uint8_t *records, dgraft_term *terms)
{
    const struct sim_ghost *ghost = &check->ghosts[node];
    dgraft_term before = batch->keep == 0 ? 0 : ghost->terms[batch->keep];
    size_t left = (size_t)(batch->length - DGRAFT_BATCH_HEADER_BYTES);

    /* A torn batch may pass all its CRC32Cs. Recovery may sync it, but its copy would have a higher number. */
    const bool may_be_torn = !ghost->running && batch->number <= ghost->unsynced_number;

    for (uint32_t i = 0; i < batch->count; i++) {
        struct dgraft_record record;
        struct sim_command command = {0};
        dgraft_index session = 0;
        size_t used = 0;
        const enum dgraft_refusal refusal = dgraft_record_decode(records, left, &record, &used);
        if (refusal != DGRAFT_ACCEPT && !ghost->running) {
            return false; /* recovery synced the torn tail together with the data before it */
        }
        if (refusal != DGRAFT_ACCEPT) {
            return sim_check_fail(check, "I-DUR: node %u syncs a batch whose record %u is %s", node, i,
                                  dgraft_refusal_name(refusal));
        }
        if (record.entry.index != batch->first + i) {
            return !may_be_torn &&
                   sim_check_fail(check, "I-DUR: node %u syncs a batch whose record %u is an old one", node, i);
        }
        if (record.entry.kind == DGRAFT_ENTRY_COMMAND && !sim_record_command(&record, &command, &session)) {
            return !may_be_torn && sim_check_fail(check, "I-DUR: node %u syncs a command that nobody proposed", node);
        }
        const struct sim_entry entry = {
            .term = record.entry.term,
            .before = before,
            .hash = XXH3_64bits_withSeed(record.payload, record.entry.payload_bytes, record.tag),
            .operation = command.operation,
            .session = session,
            .kind = record.entry.kind,
        };
        if (!sim_check_entry(check, record.entry.index, &entry, "on a disk")) {
            return false;
        }
        if (entry.kind == DGRAFT_ENTRY_MEMBERSHIP &&
            !sim_members_note(check, (struct dgraft_position){record.entry.index, entry.term}, record.payload,
                              record.entry.payload_bytes)) {
            return false;
        }
        if (entry.kind == DGRAFT_ENTRY_SESSION && !sim_check_upgrade(check, &record)) {
            return false;
        }
        terms[i] = before = record.entry.term;
        records += used;
        left -= used;
    }
    return true;
}

/* Handles entries that replace damaged ones. They must be equal to the old ones; except if a snapshot holds others, and
 * will replace the log; or if a leader contradicts the old ones: then the new ones are committed
 * (docs/decisions/0011-repair.md). */
static bool repaired(struct sim_check *check, dgraft_node_id node, const struct dgraft_batch *batch,
                     const uint8_t *records)
{
    struct sim_ghost *ghost = &check->ghosts[node];
    dgraft_term *terms = calloc((size_t)batch->count + 1, sizeof *terms);
    if (terms == NULL) {
        return sim_check_fail(check, "out of memory");
    }

    struct dgraft_batch as_written = *batch;
    as_written.keep = batch->first - 1;
    bool good = batch->keep == ghost->last && batch->first - 1 + batch->count <= ghost->last;
    if (good && !read_records(check, node, &as_written, records, terms)) {
        free(terms);
        return false; /* it has said what is wrong, if anything is */
    }

    for (uint32_t i = 0; i < batch->count && good; i++) {
        const dgraft_index index = batch->first + i;
        const bool committed = index <= check->committed_last && check->committed[index].term == terms[i];
        good = committed || ghost->terms[index] == terms[i];
        ghost->terms[index] = terms[i];
    }

    free(terms);
    return good ||
           sim_check_fail(check, "I-MEND: node %u repairs entries %llu to %llu with others", node,
                          (unsigned long long)batch->first, (unsigned long long)(batch->first + batch->count - 1));
}

static bool batch_synced(struct sim_check *check, dgraft_node_id node, const struct dgraft_batch *batch,
                         const uint8_t *records)
{
    struct sim_ghost *ghost = &check->ghosts[node];

    if (batch->restart && !begins_anew(check, node, batch)) {
        return false;
    }
    if (batch->mends) {
        return repaired(check, node, batch, records);
    }

    /* The end was lost, and a start that failed has begun the next segment: its header may show the next start more. */
    if (batch->keep > ghost->last && batch->keep <= ghost->may_keep) {
        ghost->last = batch->keep;
    }

    ghost->may_keep = 0;
    if (batch->keep > ghost->last || (batch->count > 0 && batch->first != batch->keep + 1)) {
        return sim_check_fail(check, "I-DUR: node %u syncs a batch that keeps %llu of %llu entries", node,
                              (unsigned long long)batch->keep, (unsigned long long)ghost->last);
    }

    dgraft_term *terms = calloc((size_t)batch->count + 1, sizeof *terms);
    if (terms == NULL || !sim_ghost_reserve(ghost, batch->keep + batch->count)) {
        free(terms);
        return sim_check_fail(check, "out of memory");
    }

    const bool good = read_records(check, node, batch, records, terms) &&
                      (batch->keep == ghost->last || shortens(check, node, batch, terms));
    if (good) {
        memcpy(&ghost->terms[batch->keep + 1], terms, batch->count * sizeof *terms);
        ghost->last = batch->keep + batch->count;
        sim_trace_line(check->trace, node, "disk: batch %llu keeps %llu, ends at %llu",
                       (unsigned long long)batch->number, (unsigned long long)batch->keep,
                       (unsigned long long)ghost->last);
    }

    free(terms);
    return good;
}

static void state_synced(struct sim_check *check, dgraft_node_id node, const uint8_t *bytes, uint64_t size)
{
    struct sim_ghost *ghost = &check->ghosts[node];
    struct dgraft_state_slot newest = {0};

    for (uint32_t number = 0; number < DGRAFT_STATE_SLOTS && (number + 1) * DGRAFT_BLOCK_BYTES <= size; number++) {
        struct dgraft_state_slot slot;
        dgraft_slot_decode(bytes + (size_t)number * DGRAFT_BLOCK_BYTES, DGRAFT_BLOCK_BYTES, number, &slot);
        if (slot.refusal == DGRAFT_ACCEPT && slot.version >= newest.version) {
            newest = slot;
        }
    }

    if (newest.term < ghost->state_term) {
        sim_check_fail(check, "I-TERM: node %u saves term %llu after %llu", node, (unsigned long long)newest.term,
                       (unsigned long long)ghost->state_term);
        return;
    }
    if (newest.term == ghost->state_term && ghost->state_vote != 0 && newest.vote != ghost->state_vote) {
        sim_check_fail(check, "I-VOTE: node %u saves vote %u after %u in term %llu", node, newest.vote,
                       ghost->state_vote, (unsigned long long)newest.term);
        return;
    }
    if (!sim_ghost_reserve_votes(ghost, newest.term)) {
        sim_check_fail(check, "terms run away: %llu", (unsigned long long)newest.term);
        return;
    }

    ghost->state_term = newest.term;
    ghost->state_vote = newest.vote;
    ghost->votes_durable[newest.term] = newest.vote;
    sim_trace_line(check->trace, node, "disk: term %llu, vote %u", (unsigned long long)newest.term, newest.vote);
}

void sim_check_synced(struct sim_check *check, dgraft_node_id node, const char *path, const uint8_t *bytes,
                      uint64_t size, uint64_t begin, uint64_t end)
{
    const char *name = strrchr(path, '/');

    name = name == NULL ? path : name + 1;
    if (strcmp(name, DGRAFT_STATE_FILE) == 0 || strcmp(name, DGRAFT_STATE_DRAFT) == 0) {
        state_synced(check, node, bytes, size);
        return;
    }
    if (strcmp(name, DGRAFT_SNAPSHOT_PART_FILE) == 0) {
        sim_check_part_synced(check, node, bytes, begin, end);
        return;
    }
    if (strcmp(name, DGRAFT_SNAPSHOT_DRAFT) == 0 || dgraft_snapshot_named(name).index != 0) {
        return; /* it counts only when it has its name */
    }
    each_batch(check, node, bytes, size, begin, end, batch_synced);
}

/* Returns a copy of the terms of all entries on a disk; NULL if there is no memory, which is noted. */
static dgraft_term *terms_of(struct sim_check *check, const struct sim_ghost *ghost)
{
    const dgraft_index last = sim_ghost_last(ghost);
    dgraft_term *terms = calloc((size_t)last + 1, sizeof *terms);
    if (terms == NULL) {
        sim_check_fail(check, "out of memory");
        return NULL;
    }
    for (dgraft_index i = 1; i <= last; i++) {
        terms[i] = sim_ghost_term(check, ghost, i);
    }
    return terms;
}

void sim_check_down(struct sim_check *check, dgraft_node_id node)
{
    struct sim_ghost *ghost = &check->ghosts[node];

    /* An opening may fail, and the next one can still find the remains of batches that were under way at the crash. */
    if (ghost->running) {
        ghost->unsynced_count = 0;
    }
    ghost->running = false;
    ghost->stored_digest = 0;
    ghost->lagged = 0;
    free(ghost->before_crash);
    ghost->before_last = sim_ghost_last(ghost);
    ghost->before_crash = terms_of(check, ghost);
}

static bool batch_unsynced(struct sim_check *check, dgraft_node_id node, const struct dgraft_batch *batch,
                           const uint8_t *records)
{
    struct sim_ghost *ghost = &check->ghosts[node];

    (void)records;
    ghost->unsynced_number = dgraft_max(batch->number, ghost->unsynced_number);
    if (ghost->unsynced_count++ == 0 || batch->keep < ghost->unsynced_keep) {
        ghost->unsynced_keep = batch->keep;
    }
    return true;
}

void sim_check_unsynced(struct sim_check *check, dgraft_node_id node, const uint8_t *bytes, uint64_t size,
                        uint64_t begin, uint64_t end)
{
    each_batch(check, node, bytes, size, begin, end, batch_unsynced);
}

/* Checks that the log still holds everything that was durable before, except what a batch under way superseded. */
static bool kept(struct sim_check *check, dgraft_node_id node)
{
    const struct sim_ghost *ghost = &check->ghosts[node];
    const struct dgraft_position snapshot = ghost->snapshot;
    dgraft_index must = ghost->before_last;

    if (ghost->before_crash == NULL) {
        return true;
    }
    if (snapshot.index > ghost->before_last || ghost->before_crash[snapshot.index] != snapshot.term) {
        return true; /* a snapshot had got its name before, and replaced the log */
    }
    for (dgraft_index i = 1; i <= ghost->before_last; i++) {
        if (sim_ghost_term(check, ghost, i) != ghost->before_crash[i]) {
            must = i - 1;
            break;
        }
    }
    if (must == ghost->before_last || (ghost->unsynced_count > 0 && ghost->unsynced_keep <= must)) {
        return true;
    }
    return sim_check_fail(check, "I-DUR: node %u had (%llu, %llu) on its disk; after the restart its log ends at %llu",
                          node, (unsigned long long)must + 1, (unsigned long long)ghost->before_crash[must + 1],
                          (unsigned long long)sim_ghost_last(ghost));
}

void sim_check_forgot(struct sim_check *check, dgraft_node_id node, uint64_t store)
{
    struct sim_ghost *ghost = &check->ghosts[node];

    free(ghost->lost_terms);
    ghost->lost_terms = terms_of(check, ghost);
    ghost->lost_last = ghost->lost_terms == NULL ? 0 : sim_ghost_last(ghost);
    ghost->lost_disk_id = ghost->store;
    ghost->state_term = 0;
    ghost->state_vote = 0;
    ghost->store = store;
    ghost->seen = (struct dgraft_core_status){.self = node};
    for (dgraft_term term = 0; term < ghost->vote_capacity; term++) {
        ghost->votes_durable[term] = 0;
        ghost->votes_sent[term] = 0;
    }
}

void sim_check_lost_end(struct sim_check *check, dgraft_node_id node, uint64_t store, dgraft_index last)
{
    struct sim_ghost *ghost = &check->ghosts[node];

    sim_check_forgot(check, node, store);
    ghost->may_keep = ghost->last;
    ghost->last = last;
    free(ghost->before_crash);
    ghost->before_crash = NULL;
    ghost->before_last = 0;
    ghost->unsynced_count = 0;
}

void sim_check_wiped(struct sim_check *check, dgraft_node_id node, uint64_t store)
{
    struct sim_ghost *ghost = &check->ghosts[node];

    sim_check_forgot(check, node, store);
    free(ghost->terms);
    ghost->terms = NULL;
    ghost->capacity = 0;
    ghost->last = 0;
    ghost->snapshot = (struct dgraft_position){0, 0};
    free(ghost->before_crash);
    ghost->before_crash = NULL;
    ghost->before_last = 0;
    ghost->unsynced_count = 0;
}

void sim_ghost_free(struct sim_ghost *ghost)
{
    free(ghost->terms);
    free(ghost->lost_terms);
    free(ghost->votes_durable);
    free(ghost->votes_sent);
    free(ghost->before_crash);
}

static void *copy_of(const void *from, uint64_t count, size_t size, bool *whole)
{
    void *copy = from == NULL ? NULL : malloc((size_t)count * size + 1);
    if (copy != NULL) {
        memcpy(copy, from, (size_t)count * size);
    }
    *whole = *whole && (copy != NULL || from == NULL);
    return copy;
}

bool sim_ghost_copy(struct sim_check *check, dgraft_node_id node, struct sim_ghost *copy)
{
    const struct sim_ghost *ghost = &check->ghosts[node];
    bool whole = true;
    *copy = *ghost;
    copy->terms = copy_of(ghost->terms, ghost->capacity, sizeof *ghost->terms, &whole);
    copy->votes_durable = copy_of(ghost->votes_durable, ghost->vote_capacity, sizeof *ghost->votes_durable, &whole);
    copy->votes_sent = copy_of(ghost->votes_sent, ghost->vote_capacity, sizeof *ghost->votes_sent, &whole);
    copy->before_crash = copy_of(ghost->before_crash, ghost->before_last + 1, sizeof *ghost->before_crash, &whole);
    copy->lost_terms = NULL;
    copy->lost_last = 0;
    if (!whole) {
        sim_ghost_free(copy);
        *copy = (struct sim_ghost){.store = 0};
        return sim_check_fail(check, "out of memory");
    }
    return true;
}

void sim_check_set_back(struct sim_check *check, dgraft_node_id node, struct sim_ghost *older)
{
    struct sim_ghost *ghost = &check->ghosts[node];
    older->lost_terms = terms_of(check, ghost);
    older->lost_last = older->lost_terms == NULL ? 0 : sim_ghost_last(ghost);
    older->lost_disk_id = ghost->store;
    older->seen = (struct dgraft_core_status){.self = node};
    sim_ghost_free(ghost);
    *ghost = *older;
    *older = (struct sim_ghost){.store = 0};
}

void sim_check_opened(struct sim_check *check, dgraft_node_id node, const struct dgraft_core_status *status)
{
    struct sim_ghost *ghost = &check->ghosts[node];
    const dgraft_index last = sim_ghost_last(ghost);
    const dgraft_term last_term = sim_ghost_term(check, ghost, last);

    if (status->last.index != last || status->last.term != last_term) {
        sim_check_fail(check, "I-DUR: node %u opens with (%llu, %llu), its disk holds (%llu, %llu) for sure", node,
                       (unsigned long long)status->last.index, (unsigned long long)status->last.term,
                       (unsigned long long)last, (unsigned long long)last_term);
        return;
    }
    if (!kept(check, node) || !sim_check_begins(check, node, status)) {
        return;
    }
    if (status->term < ghost->state_term ||
        (status->term == ghost->state_term && ghost->state_vote != 0 && status->vote != ghost->state_vote)) {
        sim_check_fail(check, "I-TERM: node %u opens with term %llu and vote %u, its disk has %llu and %u", node,
                       (unsigned long long)status->term, status->vote, (unsigned long long)ghost->state_term,
                       ghost->state_vote);
        return;
    }
    if (status->commit > check->committed_last) {
        sim_check_fail(check, "I-CI: node %u opens with commit %llu; committed is %llu", node,
                       (unsigned long long)status->commit, (unsigned long long)check->committed_last);
        return;
    }
    if (ghost->unsynced_count > 0) {
        const bool same = last == ghost->before_last && last_term == ghost->before_crash[last];
        check->counts->of[same ? SIM_COUNT_UNSYNCED_LOST : SIM_COUNT_UNSYNCED_KEPT]++;
    }

    ghost->seen = *status;
    ghost->applied = 0;
    ghost->running = true;
}
