/* Encodes the records of this node's proposals, and adds them to the log cache. */
#include "requests_encode.h"
#include "wire/posix/min_max.h"

#include <assert.h>
#include <string.h>

void dgraft_proposals_release(struct requests *requests, const struct dgraft_proposal *proposal)
{
    dgraft_base_call_released(requests->base, proposal->released, proposal->context);
}

/* Copies a payload into its record. */
static void copy_payload(const struct dgraft_proposal *proposal, uint32_t payload_bytes, uint8_t *at)
{
    /* A record is padded with zeros to a multiple of 8. The payload then overwrites the start of that last word. */
    if (payload_bytes % 8 != 0) {
        dgraft_put_u64(at + payload_bytes - payload_bytes % 8, 0);
    }
    if (proposal->made_bytes > 0) {
        memcpy(at, proposal->made, proposal->made_bytes);
        at += proposal->made_bytes;
    }

    for (size_t i = 0; i < piece_count(proposal); i++) {
        if (proposal->pieces[i].iov_len > 0) { /* an empty piece may have no address */
            memcpy(at, proposal->pieces[i].iov_base, proposal->pieces[i].iov_len);
        }
        at += proposal->pieces[i].iov_len;
    }
}

/* Encodes one record, and adds it to the log cache. `copy` holds the record if it is not in the record arena; its
 * reference passes to the log cache.
 *
 * A `whole` record includes its payload. Otherwise the program's pieces and the padding are left out, which spares
 * copying a large payload. The slot's `gathered` then points to the proposal, whose pieces are written and sent from
 * the program's memory, and released later. */
static void encode_proposal(struct requests *requests, const struct dgraft_entry *entry,
                            struct dgraft_proposal *proposal, struct dgraft_buffer *copy, uint64_t log_time_ns)
{
    const bool command = entry->kind == DGRAFT_ENTRY_COMMAND; /* a SESSION entry has no tag, and is in no session */
    const struct dgraft_record record = {.entry = *entry,
                                         .tag = command ? proposal->tag : 0,
                                         .flags = command && proposal->session != 0 ? DGRAFT_RECORD_IN_SESSION : 0,
                                         .log_time_ns = log_time_ns};
    const bool whole = copy != NULL || is_small(requests, proposal, entry->payload_bytes);
    const size_t bytes = arena_bytes_of(requests, proposal, entry->payload_bytes);
    struct dgraft_buffer *buffer = copy;
    uint8_t *at = copy != NULL ? copy->bytes : dgraft_record_arena_take(&requests->log->arena, bytes, &buffer);

    dgraft_log_cache_push(&requests->log->cache, &(struct log_cache_slot){.entry = *entry,
                                                                          .record = at,
                                                                          .buffer = buffer,
                                                                          .proposal = proposal,
                                                                          .gathered = whole ? NULL : proposal});
    dgraft_record_encode_header(&record, at);
    at += DGRAFT_RECORD_HEADER_BYTES;
    if (!whole) {
        memcpy(at, proposal->made, proposal->made_bytes); /* the session head, if the command has one */
        return;
    }

    copy_payload(proposal, entry->payload_bytes, at);
    dgraft_proposals_release(requests, proposal); /* the caller gets the payload back before the answer */
}

/* Encodes the first `count` proposals of the group, and releases their payloads. They are plain: small commands in one
 * piece and in no session. For speed, it fills the record arena and the log cache directly, and updates their counts
 * once. The space was reserved before the group was stepped. */
static void encode_plain(struct requests *requests, const struct dgraft_action_write *write, uint32_t count,
                         uint64_t log_time_ns)
{
    struct dgraft_proposal **group = requests->proposals.group;
    struct log_cache_slot *const slots = requests->log->cache.slots;
    const size_t mask = requests->log->cache.capacity - 1;
    const struct dgraft_entry *entries = requests->proposals.entries;
    struct dgraft_buffer *chunk = requests->log->arena.current;
    uint8_t *const begin = chunk->bytes + requests->log->arena.used;
    uint8_t *at = begin;
    const dgraft_index first = write->first;
    const dgraft_term term = write->entry_term;
    struct dgraft_record record = {.entry = {.term = term, .kind = DGRAFT_ENTRY_COMMAND}, .log_time_ns = log_time_ns};

    for (uint32_t i = 0; i < count; i++) {
        struct dgraft_proposal *proposal = group[i];
        const uint32_t size = entries[i].payload_bytes;
        __builtin_prefetch(&slots[(first + i + LOG_CACHE_SLOTS_AHEAD) & mask], 1);
        dgraft_record_arena_prefetch(at);
        record.entry.index = first + i;
        record.entry.payload_bytes = size;
        record.tag = proposal->tag;
        record.payload = proposal->pieces[0].iov_base;
        const uint32_t checksum = dgraft_record_encode(&record, at);
        struct log_cache_slot *slot = &slots[(first + i) & mask];
        slot->entry = (struct dgraft_entry){.index = first + i,
                                            .term = term,
                                            .payload_bytes = size,
                                            .checksum = checksum,
                                            .kind = DGRAFT_ENTRY_COMMAND};
        slot->record = at;
        slot->buffer = chunk;
        slot->proposal = proposal;
        slot->gathered = NULL;
        at += dgraft_record_bytes(size);
    }

    (void)dgraft_record_arena_take(&requests->log->arena, (size_t)(at - begin), &chunk);
    dgraft_log_cache_pushed(&requests->log->cache, count, chunk);

    /* `released` is the program's code. In a loop of its own it runs only after the record arena and the log cache have
     * counted the new records. */
    for (uint32_t i = 0; i < count; i++) {
        dgraft_proposals_release(requests, group[i]);
    }
}

void dgraft_proposals_encode(struct requests *requests, const struct dgraft_action_write *write)
{
    struct pending_proposals *proposals = &requests->proposals;
    const uint64_t log_time_ns = dgraft_log_stamp(requests->log);

    /* The core may have accepted only the front of the group. The rest is refused by an outcome (requests_group.c). */
    const uint32_t plain = dgraft_min32(proposals->plain_count, write->count);
    assert(write->skip == 0 && write->first == requests->log->cache.end);
    if (plain > 0) {
        encode_plain(requests, write, plain, log_time_ns);
    }

    /* A loop of its own, because reading a value as a whole is slow just after its fields were stored. */
    for (uint32_t i = plain; i < write->count; i++) {
        proposals->entries[i].index = write->first + i;
        proposals->entries[i].term = write->entry_term;
    }

    for (uint32_t i = plain; i < write->count; i++) {
        encode_proposal(requests, &proposals->entries[i], proposals->group[i], proposals->copies[i], log_time_ns);
    }
}
