/* Encodes the files of an archive's folder in the formats of a node's directory (archive_files.h). */
#include "archive_files.h"
#include "storage/log/batch_sums.h"
#include "storage/log/disk_format.h"

#include <assert.h>
#include <string.h>

#define STATE_SAVES 2u /* one for each pair of slots */

_Static_assert(ARCHIVE_STATE_BYTES == DGRAFT_STATE_BYTES, "`state` has all of its slots");
_Static_assert(ARCHIVE_HEAD_BYTES == DGRAFT_BLOCK_BYTES + DGRAFT_BATCH_HEADER_BYTES, "two headers precede the records");
_Static_assert(ARCHIVE_TAIL_BYTES == 2 * DGRAFT_BATCH_HEADER_BYTES, "a mark and zeros follow them");

void dgraft_archive_encode_state(const struct dgraft_identity *identity, uint8_t out[ARCHIVE_STATE_BYTES])
{
    for (uint64_t save = 1; save <= STATE_SAVES; save++) {
        const struct dgraft_state_slot slot = {.version = save, .term = DGRAFT_ARCHIVE_TERM, .identity = *identity};
        uint8_t *pair = out + (size_t)dgraft_slot_of_version(save) * DGRAFT_BLOCK_BYTES;
        dgraft_slot_encode(&slot, pair);
        memcpy(pair + DGRAFT_BLOCK_BYTES, pair, DGRAFT_BLOCK_BYTES);
    }
}

struct archive_piece dgraft_archive_origin(const struct dgraft_identity *identity, struct dgraft_position begin)
{
    return (struct archive_piece){
        .sequence = ARCHIVE_FIRST_PIECE - 1, .identity = *identity, .mark = {.number = 1, .floor = begin}};
}

/* Returns an empty batch that follows another one, after which the log ends with `last`. */
static struct dgraft_batch batch_after(const struct dgraft_batch *before, struct dgraft_position last)
{
    return (struct dgraft_batch){.number = before->number + 1,
                                 .previous = before->checksum,
                                 .keep = last.index,
                                 .first = last.index + 1,
                                 .floor = last,
                                 .commit = last.index,
                                 .membership = before->membership,
                                 .saves = STATE_SAVES,
                                 .term = DGRAFT_ARCHIVE_TERM};
}

/* Adds the records after the batch's `keep` to it, and drops the others. Returns the log's new end. */
static struct dgraft_position add_records(struct dgraft_batch *batch, struct archive_records *records,
                                          uint64_t *log_time_ns)
{
    struct dgraft_position last = batch->floor;
    const uint8_t *end = records->bytes + records->size;
    for (const uint8_t *at = records->bytes; at < end;) {
        struct dgraft_record record;
        const enum dgraft_refusal refusal = dgraft_record_decode_header(at, (size_t)(end - at), &record);
        assert(refusal == DGRAFT_ACCEPT && record.entry.index <= last.index + 1);
        (void)refusal;
        at += dgraft_record_bytes(record.entry.payload_bytes);
        if (record.entry.index <= batch->keep) {
            records->bytes = at;
            continue;
        }

        last = (struct dgraft_position){record.entry.index, record.entry.term};
        *log_time_ns = record.log_time_ns;
        batch->count++;
        if (record.entry.kind == DGRAFT_ENTRY_MEMBERSHIP) {
            batch->membership = last.index;
        }
    }

    records->size = (size_t)(end - records->bytes);
    return last;
}

/* The mark proves that the batch was durable, so that damage to it does not pass for a torn write. */
void dgraft_archive_encode_piece(struct archive_piece *piece, struct archive_records *records,
                                 uint8_t head[ARCHIVE_HEAD_BYTES], uint8_t tail[ARCHIVE_TAIL_BYTES])
{
    struct dgraft_batch batch = batch_after(&piece->mark, piece->mark.floor);
    const struct dgraft_position last = add_records(&batch, records, &piece->log_time_ns);
    batch.commit = last.index;
    batch.wall_clock_ns = piece->through_ns = records->through_ns;
    dgraft_batch_sum(&batch, &(struct iovec){(void *)(uintptr_t)records->bytes, records->size}, records->size > 0);

    const struct dgraft_segment_header header = {.identity = piece->identity,
                                                 .sequence = ++piece->sequence,
                                                 .first_batch = batch.number,
                                                 .follows = piece->mark.number,
                                                 .chain = piece->mark.checksum,
                                                 .first = batch.first,
                                                 .made_bytes = ARCHIVE_HEAD_BYTES + records->size + ARCHIVE_TAIL_BYTES,
                                                 .version = DGRAFT_SEGMENT_VERSION};
    struct dgraft_place place = {piece->identity.store, piece->sequence, DGRAFT_BLOCK_BYTES};
    dgraft_segment_encode(&header, head);
    dgraft_batch_encode(&batch, &place, head + DGRAFT_BLOCK_BYTES);

    piece->mark = batch_after(&batch, last);
    piece->mark.wall_clock_ns = piece->run_ns = records->run_ns;
    dgraft_batch_sum(&piece->mark, NULL, 0);
    place.offset += batch.length;
    memset(tail, 0, ARCHIVE_TAIL_BYTES);
    dgraft_batch_encode(&piece->mark, &place, tail);
}
