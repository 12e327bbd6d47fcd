/* Makes a well-framed message from a fuzzer's bytes (hostile_message.h). */
#include "hostile_message.h"

#include <dgraft/membership.h>
#include <dgraft/message_fields.h>
#include <dgraft/session_entry.h>

#include <stdio.h>
#include <string.h>

enum { ENTRIES_MAX = 8, PAYLOAD_BYTES = 160 };

struct reader {
    const uint8_t *at;
    const uint8_t *end;
};

static uint8_t next(struct reader *reader)
{
    return reader->at < reader->end ? *reader->at++ : 0;
}

static uint64_t number(const struct hostile_view *view, struct reader *reader)
{
    const struct dgraft_core_status *core = view->core;
    const uint64_t bases[8] = {0,
                               core->term,
                               core->last.index,
                               core->commit,
                               core->round,
                               core->snapshot.position.index,
                               core->receiving.position.index,
                               DGRAFT_RECORD_NUMBER_MAX};
    const uint8_t code = next(reader);
    const uint64_t base = bases[code >> 5];
    const uint64_t distance = code & 15u;
    if ((code & 16) == 0) {
        return base + distance;
    }
    return base > distance ? base - distance : 0;
}

void hostile_members(uint32_t voters, uint8_t *out, uint32_t *bytes)
{
    struct dgraft_members members = {.count = voters};
    for (uint32_t i = 0; i < voters; i++) {
        members.items[i] = (struct dgraft_member){.id = i + 1, .roles = DGRAFT_MEMBER_VOTER};
        (void)snprintf(members.items[i].address, sizeof members.items[i].address, "node:%u", i + 1);
    }
    *bytes = (uint32_t)dgraft_membership_encode(&members, out);
}

/* Writes what an entry says; most are commands. */
static void payload(uint8_t code, struct dgraft_record *record, uint8_t *out)
{
    const struct dgraft_session_entry session = {.act = DGRAFT_SESSION_OPEN, .timeout_ns = 1000000000};
    const struct dgraft_session_head head = {.session = 1 + (code >> 4), .sequence = 1 + (code & 7u)};
    record->entry.kind = DGRAFT_ENTRY_COMMAND;
    record->entry.payload_bytes = (code & 8) == 0 ? 8 : PAYLOAD_BYTES;
    memset(out, code, PAYLOAD_BYTES);
    if (code % 8 == 1) {
        record->entry.kind = DGRAFT_ENTRY_NOOP;
        record->entry.payload_bytes = 0;
    } else if (code % 8 == 2) {
        record->entry.kind = DGRAFT_ENTRY_MEMBERSHIP;
        hostile_members(1 + (code >> 4) % 4, out, &record->entry.payload_bytes);
    } else if (code % 8 == 3) {
        record->entry.kind = DGRAFT_ENTRY_SESSION;
        record->entry.payload_bytes = DGRAFT_SESSION_BYTES;
        dgraft_session_entry_encode(&session, out);
    } else if (code % 8 == 4) {
        record->flags = DGRAFT_RECORD_IN_SESSION;
        record->entry.payload_bytes = PAYLOAD_BYTES;
        dgraft_session_head_encode(&head, out);
    }
}

/* Writes an entry's record and returns its size. */
static size_t write_record(uint8_t code, const struct dgraft_entry *before, struct dgraft_entry *entry, uint8_t *out)
{
    struct dgraft_record record = {.entry = {.index = before->index + 1, .term = before->term + (code >> 7)}};
    uint8_t *bytes = out + DGRAFT_RECORD_HEADER_BYTES;
    payload(code & 127, &record, bytes);
    memset(bytes + record.entry.payload_bytes, 0, dgraft_record_padding(record.entry.payload_bytes));
    record.entry.checksum = dgraft_crc32c(0, bytes, record.entry.payload_bytes);
    dgraft_record_encode_header(&record, out);
    *entry = record.entry;
    return dgraft_record_bytes(record.entry.payload_bytes);
}

size_t hostile_message(const struct hostile_view *view, const uint8_t *data, size_t size, size_t *used,
                       uint8_t out[HOSTILE_BYTES_MAX])
{
    struct reader reader = {data, data + size};
    const uint8_t from = next(&reader);
    struct dgraft_message message = {.from = 2 + from % 4u, .store = (from & 128) != 0 ? 5 : 0};
    uint64_t values[DGRAFT_MESSAGE_FIELDS_MAX];
    uint8_t tail[HOSTILE_BYTES_MAX - DGRAFT_FRAME_HEAD_MAX];
    size_t tail_bytes = 0;
    static const uint8_t types[] = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 19, 16, 17};
    const uint32_t type = types[next(&reader) % sizeof types];
    const uint32_t count = dgraft_message_fields_count(type);
    message.term = number(view, &reader);
    for (uint32_t i = 0; i < count && count != UINT32_MAX; i++) {
        values[i] = number(view, &reader);
    }
    message.type = (enum dgraft_message_type)type;
    *used = (size_t)(reader.at - data);
    if (count == UINT32_MAX || message.term > DGRAFT_RECORD_NUMBER_MAX ||
        !dgraft_message_fields_set(&message, values)) {
        return 0;
    }
    const bool appends = type == DGRAFT_MESSAGE_APPEND;
    if (appends || type == DGRAFT_MESSAGE_FETCH_ANSWER) {
        uint32_t *entries = appends ? &message.u.append.count : &message.u.fetch_answer.count;
        struct dgraft_entry entry = {.index = message.u.append.prev.index, .term = message.u.append.prev.term};
        if (!appends) {
            entry = (struct dgraft_entry){.index = message.u.fetch_answer.first - 1, .term = message.term};
        }
        entry.term = entry.term == 0 ? 1 : entry.term;
        *entries %= ENTRIES_MAX + 1;
        for (uint32_t i = 0; i < *entries; i++) {
            tail_bytes += write_record(next(&reader), &entry, &entry, tail + tail_bytes);
        }
    } else if (type == DGRAFT_MESSAGE_SNAPSHOT_CHUNK) {
        message.u.snapshot_chunk.bytes = 1 + message.u.snapshot_chunk.bytes % PAYLOAD_BYTES;
        tail_bytes = message.u.snapshot_chunk.bytes + dgraft_record_padding(message.u.snapshot_chunk.bytes);
        memset(tail, 0, tail_bytes);
        memset(tail, next(&reader), message.u.snapshot_chunk.bytes);
    }
    *used = (size_t)(reader.at - data);
    const struct dgraft_frame_header header = {.cluster = view->cluster, .to = dgraft_node_set_of(1)};
    const struct iovec piece = {.iov_base = tail, .iov_len = tail_bytes};
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    const size_t head_bytes = dgraft_frame_encode(&header, &message, &piece, tail_bytes > 0 ? 1 : 0, head);
    memcpy(out, head, head_bytes);
    memcpy(out + head_bytes, tail, tail_bytes);
    return head_bytes + tail_bytes;
}
