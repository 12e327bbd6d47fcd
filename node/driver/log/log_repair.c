/* Replaces damaged entries by those that peers supply. The core decides what to request and what to accept; this file
 * adds the entries to a write. It copies them, because all of this is rare. */
#include "log.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

void dgraft_log_take_repair(struct log *log, const struct dgraft_action_mend *mend, const struct log_records *records)
{
    struct log_pending_repair *taken = &log->repair;
    assert(taken->count == 0 && mend->count > 0);
    size_t size = 0;

    for (uint32_t i = 0; i < mend->count; i++) {
        size += dgraft_record_bytes(records->entries[i].payload_bytes);
    }

    uint8_t *bytes = malloc(size);
    struct dgraft_entry *entries = malloc(mend->count * sizeof *entries);
    if (bytes == NULL || entries == NULL) {
        /* The core waits for this write, and has no way to learn that it was dropped. */
        const struct dgraft_why why = {.text = "out of memory while entries are repaired"};
        free(bytes);
        free(entries);
        dgraft_health_notice_fatal(log->base, &why);
        return;
    }

    memcpy(bytes, records->bytes, size);
    memcpy(entries, records->entries, mend->count * sizeof *entries);
    *taken = (struct log_pending_repair){.seq = mend->seq,
                                         .first = mend->first,
                                         .count = mend->count,
                                         .bytes = bytes,
                                         .size = size,
                                         .entries = entries,
                                         .piece = {bytes, size}};
}

void dgraft_log_plan_repair(struct log *log, struct dgraft_storage_write *write)
{
    struct log_pending_repair *repair = &log->repair;
    if (repair->count == 0 || repair->writing) {
        return;
    }
    if (write->count > 0) {
        return; /* a write has either new entries or repaired ones, so the repair waits for the next */
    }

    repair->writing = true;
    write->log = true;
    write->mends = true;
    write->keep = write->last.index; /* a repair truncates nothing */
    write->first = repair->first;
    write->count = repair->count;
    write->records = &repair->piece;
    write->record_pieces = 1;
    write->entries = repair->entries;
}

void dgraft_log_drop_repair(struct log *log)
{
    free(log->repair.bytes);
    free(log->repair.entries);
    log->repair = (struct log_pending_repair){.count = 0};
}

/* A repair that was not part of the write which has just ended stays for the next one. */
void dgraft_log_end_repair(struct log *log)
{
    if (log->repair.writing) {
        dgraft_log_drop_repair(log);
    }
}
