/* Adds entries to the log cache. */
#include "log.h"

void dgraft_log_append_received(struct log *log, const struct dgraft_action_write *write,
                                const struct log_records *records)
{
    /* The log already has the first `skip` entries of the frame. */
    const uint8_t *record = records->bytes;
    for (uint32_t i = 0; i < write->skip; i++) {
        record += dgraft_record_bytes(records->entries[i].payload_bytes);
    }

    /* The log's time follows these entries, so that this node stamps no earlier time if it becomes the leader. */
    dgraft_log_see_time(log, dgraft_log_cache_push_records(&log->cache, records->entries + write->skip, write->count,
                                                           record, records->buffer));
}

void dgraft_log_append_noop(struct log *log, const struct dgraft_action_write *write)
{
    const struct dgraft_record record = {
        .entry = {.index = write->first, .term = write->entry_term, .kind = DGRAFT_ENTRY_NOOP},
        .payload = (const uint8_t *)"",
        .log_time_ns = dgraft_log_stamp(log)};
    dgraft_log_append_record(log, &record, NULL);
}
