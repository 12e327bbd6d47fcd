/* Formats the rows of the tables that `raftctl inspect` prints for people (inspect_row.h). */
#include "inspect_row.h"

#include "inspect_hint.h"
#include "tools/common/cli/cli_column.h"
#include "tools/common/cli/time/cli_rfc3339.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define HINT_BYTES 120u /* of a shortened table on a terminal */

#define INDEX_WIDTH 9 /* at least, in the table of batches, which then fits into 80 columns */

static const char *verdict(enum dgraft_refusal refusal)
{
    return refusal == DGRAFT_ACCEPT ? "ok" : dgraft_refusal_name(refusal);
}

/* Returns the number in a segment's name, without leading zeros; "?" for another name. */
static const char *segment_number(const char *path)
{
    const char *dash = strrchr(path, '-');
    const char *digits = dash == NULL ? "" : dash + 1 + strspn(dash + 1, "0");
    size_t length = strlen(digits);
    return length >= 1 && length <= 16 && strspn(digits, "0123456789") == length ? digits : "?";
}

void inspect_row_slot(const struct dgraft_state_slot *slot, char *row)
{
    if (slot->refusal != DGRAFT_ACCEPT) {
        (void)snprintf(row, ROW_BYTES, "  %4u %8" PRIu64 "  %-8s %8s %12s %5s %11s %5s", slot->slot, slot->offset,
                       verdict(slot->refusal), "-", "-", "-", "-", "-");
        return;
    }
    (void)snprintf(row, ROW_BYTES, "  %4u %8" PRIu64 "  %-8s %8" PRIu64 " %12" PRIu64 " %5u %11u %5u", slot->slot,
                   slot->offset, "ok", slot->version, slot->term, slot->vote, slot->generation, slot->identity.node);
}

void inspect_row_segment(const char *path, const struct dgraft_segment_header *header, char *row)
{
    if (header->refusal != DGRAFT_ACCEPT) {
        (void)snprintf(row, ROW_BYTES, "  %12s  %-8s %11" PRIu64 " %12s %14s %9s", segment_number(path),
                       verdict(header->refusal), header->file_bytes, "-", "-", "-");
        return;
    }
    (void)snprintf(row, ROW_BYTES, "  %12" PRIu64 "  %-8s %11" PRIu64 " %12" PRIu64 " %14" PRIu64 "  %08" PRIx32,
                   header->sequence, "ok", header->file_bytes, header->first_batch, header->first, header->chain);
}

void inspect_row_snapshot(const struct dgraft_snapshot_header *header, char *row)
{
    if (header->refusal != DGRAFT_ACCEPT) {
        (void)snprintf(row, ROW_BYTES, "  %14s %11s  %-8s %11" PRIu64 "  %16s", "-", "-", verdict(header->refusal),
                       header->file_bytes, "-");
        return;
    }
    (void)snprintf(row, ROW_BYTES, "  %14" PRIu64 " %11" PRIu64 "  %-8s %11" PRIu64 "  %016" PRIx64,
                   header->snapshot.position.index, header->snapshot.position.term, "ok", header->snapshot.size,
                   header->snapshot.digest);
}

struct batch_row inspect_row_of_batch(const char *path, const struct dgraft_batch *batch)
{
    return (struct batch_row){.segment = strtoull(segment_number(path), NULL, 10),
                              .offset = batch->offset,
                              .number = batch->number,
                              .keep = batch->first - 1,
                              .commit = batch->commit,
                              .wall_clock_ns = batch->wall_clock_ns,
                              .count = batch->count,
                              .refusal = (uint8_t)batch->refusal,
                              .mends = batch->mends};
}

void inspect_row_print_batch(FILE *stream, const struct batch_row *row)
{
    char written[CLI_RFC3339_BYTES];
    char segment[24] = "?";
    const int width = cli_column_width(INDEX_WIDTH, row->keep);
    if (row->segment != 0) {
        (void)snprintf(segment, sizeof segment, "%" PRIu64, row->segment);
    }

    if (row->refusal != DGRAFT_ACCEPT) {
        (void)fprintf(stream, "  %7s %7" PRIu64 " %9s  %-8s\n", segment, row->offset, "-",
                      verdict((enum dgraft_refusal)row->refusal));
        return;
    }
    (void)fprintf(stream, "  %7s %7" PRIu64 " %9" PRIu64 "  %-8s %*" PRIu64 " %5u %*" PRIu64 "  %s\n", segment,
                  row->offset, row->number, row->mends ? "repairs" : "ok", width, row->keep, row->count, width,
                  row->commit, cli_rfc3339(row->wall_clock_ns, written));
}

char *inspect_hint_whole(const struct inspect_options *options, const struct dgraft_record *record,
                         enum dgraft_refusal refusal)
{
    const size_t size = refusal == DGRAFT_ACCEPT ? inspect_hint_bytes(record) : 64;
    char *hint = malloc(size);
    return hint == NULL ? NULL : (options->foreign ? inspect_hint_foreign : inspect_hint)(record, refusal, hint, size);
}

void inspect_text_batch_heading(FILE *stream, dgraft_index last)
{
    const int width = cli_column_width(INDEX_WIDTH, last);
    (void)fprintf(stream, "  segment  offset     batch  verdict  %*s count %*s  written\n", width, "keep", width,
                  "commit");
}

void inspect_text_batch(FILE *stream, const char *path, const struct dgraft_batch *batch)
{
    const struct batch_row row = inspect_row_of_batch(path, batch);
    inspect_row_print_batch(stream, &row);
}

void inspect_text_record(FILE *stream, const struct inspect_options *options, const struct dgraft_record *record,
                         enum dgraft_refusal refusal, enum inspect_status status)
{
    char time[CLI_RFC3339_BYTES];
    char *hint = inspect_hint_whole(options, record, refusal);
    (void)fprintf(stream, "  %14" PRIu64 " %11" PRIu64 "  %-27s  %-10s %5u %9u  ", record->entry.index,
                  record->entry.term, cli_rfc3339(record->log_time_ns, time), inspect_kind_name(record->entry.kind),
                  record->tag, record->entry.payload_bytes);
    if (refusal != DGRAFT_ACCEPT) {
        (void)fprintf(stream, "%-11s  %s: not readable\n", inspect_status_name(status), dgraft_refusal_name(refusal));
    } else {
        inspect_text_finish(stream, status, hint == NULL ? "(out of memory)" : hint, options->shorten ? HINT_BYTES : 0);
    }
    free(hint);
    inspect_payload_print(stream, inspect_payload_form(options), record, refusal);
}

void inspect_text_finish(FILE *stream, enum inspect_status status, const char *text, size_t bytes_max)
{
    const size_t size = strlen(text);
    size_t shown = bytes_max != 0 && size > bytes_max ? bytes_max : size;
    while (shown > 0 && (text[shown] & 0xc0) == 0x80) { /* within a character */
        shown--;
    }
    (void)fprintf(stream, "%-*s%.*s%s\n", size == 0 ? 0 : 13, inspect_status_name(status), (int)shown, text,
                  shown < size ? "..." : "");
}
