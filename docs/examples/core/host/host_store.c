/* A store that keeps the log in memory, and a journal of its changes on the medium.
 *
 * Areas 0 and 1 hold journals: a head with a generation, room for seals, then records. Each record repeats one
 * store_write. The journal with the higher generation counts, and ends at the first record whose checksum is wrong.
 * Areas 2 and 3 hold the snapshot and the draft; the head says which is which.
 *
 * A start, a snapshot or a full area begins the next journal in the other area. Its head is written last, so a crash
 * leaves either the old journal or the complete new one.
 *
 * A damaged record or head looks like an unfinished write. So each sync is followed by a seal, which says how much of
 * the journal is durable, and by a second sync. The store does not open if it finds less than a seal says. */
#include "host_store.h"

#include "host_bytes.h"

enum { HEAD_BYTES = 128 + 8 * HOST_MEMBERS_MAX, RECORD_BYTES_MAX = 64 + sizeof(((struct log_entry *)0)->payload) };
enum { SEAL_BYTES = 16, SEALS_MAX = 64, RECORDS_OFFSET = HEAD_BYTES + SEALS_MAX * SEAL_BYTES };
enum { SNAPSHOT_AREA_A = 2, SNAPSHOT_AREA_B = 3 };
enum { FORM_NO_ENTRY, FORM_ENTRY, FORM_HASHED_ENTRY }; /* of a record; only hosts before 0.9.0 wrote FORM_ENTRY */

_Static_assert(RECORDS_OFFSET + (LOG_ENTRIES_MAX + 2) * RECORD_BYTES_MAX <= AREA_BYTES, "an area must hold a full log");
_Static_assert((size_t)STATE_BYTES_MAX <= AREA_BYTES, "a snapshot must fit into an area");

struct journal_head {
    uint64_t generation;
    uint32_t snapshot_area;
    struct store_head head;
};

struct record {
    dgraft_term term;
    dgraft_node_id vote;
    dgraft_index keep;
    bool has_entry;
    struct log_entry entry;
};

struct seal {
    uint64_t generation;
    uint32_t journal_bytes;
};

static bool pass_head(struct cursor *cursor, struct journal_head *journal)
{
    struct store_head *head = &journal->head;
    pass_u64(cursor, &journal->generation);
    journal->snapshot_area = pass_number(cursor, journal->snapshot_area, SNAPSHOT_AREA_B);
    pass_u64(cursor, &head->disk_id);
    head->joined = pass_number(cursor, head->joined, 1);
    pass_u64(cursor, &head->starts);
    pass_u64(cursor, &head->term);
    head->vote = pass_number(cursor, head->vote, DGRAFT_NODE_ID_MAX);
    pass_snapshot(cursor, &head->snapshot);
    pass_membership(cursor, &head->membership);
    pass_checksum(cursor);
    return !cursor->failed;
}

static bool pass_record(struct cursor *cursor, struct record *record)
{
    pass_u64(cursor, &record->term);
    record->vote = pass_number(cursor, record->vote, DGRAFT_NODE_ID_MAX);
    pass_u64(cursor, &record->keep);
    const uint32_t form = pass_number(cursor, record->has_entry ? FORM_HASHED_ENTRY : FORM_NO_ENTRY, FORM_HASHED_ENTRY);
    record->has_entry = form != FORM_NO_ENTRY;
    if (record->has_entry) {
        pass_entry(cursor, &record->entry);
    }
    if (form == FORM_HASHED_ENTRY) {
        pass_hash(cursor);
    }
    pass_checksum(cursor);
    return !cursor->failed;
}

static bool pass_seal(struct cursor *cursor, struct seal *seal)
{
    pass_u64(cursor, &seal->generation);
    seal->journal_bytes = pass_number(cursor, seal->journal_bytes, AREA_BYTES);
    pass_checksum(cursor);
    return !cursor->failed;
}

static uint32_t journal_area(const struct store *store)
{
    return (uint32_t)(store->generation % 2);
}

static uint32_t draft_area(const struct store *store)
{
    return store->snapshot_area == SNAPSHOT_AREA_A ? SNAPSHOT_AREA_B : SNAPSHOT_AREA_A;
}

/* Changes the store in memory. Returns false if the record does not continue the log, or the log is full. */
static bool apply_record(struct store *store, const struct record *record)
{
    if (record->keep < store->compacted.index || record->keep > store->last) {
        return false;
    }
    store->head.term = record->term;
    store->head.vote = record->vote;
    store->last = record->keep;
    if (!record->has_entry) {
        return true;
    }
    if (store->last - store->compacted.index >= LOG_ENTRIES_MAX) {
        return false;
    }
    store->last++;
    store->log[store->last % LOG_ENTRIES_MAX] = record->entry;
    return true;
}

static bool append_record(struct store *store, struct record *record)
{
    uint8_t bytes[RECORD_BYTES_MAX];
    struct cursor writer = {.out = bytes, .size = sizeof bytes};
    const size_t offset = store->journal_bytes;
    if (!pass_record(&writer, record)) {
        return false;
    }
    store->journal_bytes += writer.at;
    return store->medium.write(store->medium.context, journal_area(store), offset, bytes, writer.at);
}

static bool sync_and_seal(struct store *store)
{
    const struct medium *medium = &store->medium;
    uint8_t bytes[SEAL_BYTES];
    struct cursor writer = {.out = bytes, .size = sizeof bytes};
    struct seal seal = {store->generation, (uint32_t)store->journal_bytes};
    const size_t offset = HEAD_BYTES + (size_t)store->seals * SEAL_BYTES;
    store->seals++;
    store->sealed_bytes = store->journal_bytes;
    return medium->sync(medium->context) && pass_seal(&writer, &seal) &&
           medium->write(medium->context, journal_area(store), offset, bytes, sizeof bytes) &&
           medium->sync(medium->context);
}

/* Writes the head and the entries after the snapshot as the next journal, and syncs it. */
static bool begin_journal(struct store *store)
{
    const struct medium *medium = &store->medium;
    store->generation++;
    store->journal_bytes = RECORDS_OFFSET;
    store->seals = 0;
    if (!medium->erase(medium->context, journal_area(store))) {
        return false;
    }
    for (dgraft_index keep = store->head.snapshot.position.index; keep < store->last; keep++) {
        struct record record = {store->head.term, store->head.vote, keep, true, *store_entry(store, keep + 1)};
        if (!append_record(store, &record)) {
            return false;
        }
    }
    uint8_t bytes[HEAD_BYTES];
    struct cursor writer = {.out = bytes, .size = sizeof bytes};
    struct journal_head head = {store->generation, store->snapshot_area, store->head};
    return medium->sync(medium->context) && pass_head(&writer, &head) &&
           medium->write(medium->context, journal_area(store), 0, bytes, writer.at) && sync_and_seal(store);
}

/* Loads the newer of the two heads. Returns false if neither is intact. */
static bool load_head(struct store *store)
{
    store->generation = 0;
    for (uint32_t area = 0; area < 2; area++) {
        uint8_t bytes[HEAD_BYTES];
        struct cursor reader = {.in = bytes, .size = sizeof bytes};
        struct journal_head found = {.generation = 0};
        if (!store->medium.read(store->medium.context, area, 0, bytes, sizeof bytes)) {
            return false;
        }
        if (pass_head(&reader, &found) && found.generation > store->generation) {
            store->generation = found.generation;
            store->snapshot_area = found.snapshot_area;
            store->head = found.head;
        }
    }
    return store->generation != 0;
}

static bool replay_journal(struct store *store)
{
    store->compacted = store->head.snapshot.position;
    store->last = store->compacted.index;
    store->journal_bytes = RECORDS_OFFSET;
    while (store->journal_bytes + RECORD_BYTES_MAX <= AREA_BYTES) {
        uint8_t bytes[RECORD_BYTES_MAX];
        struct cursor reader = {.in = bytes, .size = sizeof bytes};
        struct record record = {.has_entry = false};
        if (!store->medium.read(store->medium.context, journal_area(store), store->journal_bytes, bytes,
                                sizeof bytes)) {
            return false;
        }
        if (!pass_record(&reader, &record)) {
            break;
        }
        if (!apply_record(store, &record)) {
            return false;
        }
        store->journal_bytes += reader.at;
    }
    return true;
}

/* Returns false if a seal in the area covers more than was replayed: a record, or the newer head, is damaged. */
static bool check_seals(const struct store *store, uint32_t area)
{
    for (size_t offset = HEAD_BYTES; offset < RECORDS_OFFSET; offset += SEAL_BYTES) {
        uint8_t bytes[SEAL_BYTES];
        struct cursor reader = {.in = bytes, .size = sizeof bytes};
        struct seal seal = {.generation = 0};
        if (!store->medium.read(store->medium.context, area, offset, bytes, sizeof bytes)) {
            return false;
        }
        if (!pass_seal(&reader, &seal) || seal.generation < store->generation) {
            continue;
        }
        if (seal.generation > store->generation || seal.journal_bytes > store->journal_bytes) {
            return false;
        }
    }
    return true;
}

bool store_format(struct store *store, const struct medium *medium, uint64_t disk_id, dgraft_node_set voters)
{
    store->medium = *medium;
    store->head = (struct store_head){.disk_id = disk_id, .joined = voters == 0};
    store->compacted = (struct dgraft_position){0, 0};
    store->last = 0;
    store->generation = 0;
    store->snapshot_area = SNAPSHOT_AREA_A;
    if (voters != 0) { /* every founder's log begins with the same entry */
        const struct log_entry first = {.head = {.index = 1, .term = 1, .kind = DGRAFT_ENTRY_MEMBERSHIP},
                                        .payload.membership = {.index = 1, .voters = voters}};
        apply_record(store, &(struct record){.term = 1, .has_entry = true, .entry = first});
    }
    return medium->erase(medium->context, journal_area(store)) && begin_journal(store);
}

bool store_open(struct store *store, const struct medium *medium)
{
    store->medium = *medium;
    /* If only the process has died, the newest head may not be durable yet, and the older journal is about to go. */
    if (!medium->sync(medium->context) || !load_head(store) || !replay_journal(store) || !check_seals(store, 0) ||
        !check_seals(store, 1)) {
        return false;
    }
    store->head.starts++;
    return begin_journal(store); /* nothing can be appended to the old one, whose end may be torn */
}

bool store_write(struct store *store, dgraft_term term, dgraft_node_id vote, dgraft_index keep,
                 const struct log_entry *entry)
{
    struct record record = {.term = term, .vote = vote, .keep = keep, .has_entry = entry != NULL};
    if (entry != NULL) {
        record.entry = *entry;
    }
    if (store->journal_bytes + RECORD_BYTES_MAX > AREA_BYTES && !begin_journal(store)) {
        return false;
    }
    return apply_record(store, &record) && append_record(store, &record);
}

bool store_sync(struct store *store)
{
    if (store->journal_bytes == store->sealed_bytes) {
        return store->medium.sync(store->medium.context); /* only the draft can have changed */
    }
    if (store->seals == SEALS_MAX) {
        return begin_journal(store);
    }
    return sync_and_seal(store);
}

const struct log_entry *store_entry(const struct store *store, dgraft_index index)
{
    if (index <= store->compacted.index || index > store->last) {
        return NULL;
    }
    return &store->log[index % LOG_ENTRIES_MAX];
}

void store_compact(struct store *store, struct dgraft_position position)
{
    store->compacted = position;
}

bool store_write_draft(struct store *store, size_t offset, const void *bytes, size_t size)
{
    const struct medium *medium = &store->medium;
    if (offset == 0 && !medium->erase(medium->context, draft_area(store))) {
        return false;
    }
    return medium->write(medium->context, draft_area(store), offset, bytes, size);
}

bool store_read_draft(struct store *store, void *bytes, size_t size)
{
    return store->medium.read(store->medium.context, draft_area(store), 0, bytes, size);
}

bool store_adopt_draft(struct store *store, const struct dgraft_snapshot *snapshot,
                       const struct dgraft_membership *membership)
{
    const struct log_entry *last_covered = store_entry(store, snapshot->position.index);
    if (last_covered == NULL || last_covered->head.term != snapshot->position.term) {
        store->compacted = snapshot->position;
        store->last = snapshot->position.index;
    }
    store->head.snapshot = *snapshot;
    store->head.membership = *membership;
    store->snapshot_area = draft_area(store);
    return begin_journal(store); /* its first sync covers the draft */
}

bool store_read_snapshot(struct store *store, size_t offset, void *bytes, size_t size)
{
    return store->medium.read(store->medium.context, store->snapshot_area, offset, bytes, size);
}
