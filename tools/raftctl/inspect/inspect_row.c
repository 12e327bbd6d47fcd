/* Formats the rows of the tables that `raftctl inspect` prints for people (inspect_row.h). */
#include "inspect_row.h"

#include "inspect_hint.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>

#define HINT_BYTES   96u /* length before it is cut to HINT_COLUMNS */
#define HINT_COLUMNS 31u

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
        (void)snprintf(row, ROW_BYTES, "  %12s  %-8s %11" PRIu64 " %12s %12s %9s", segment_number(path),
                       verdict(header->refusal), header->file_bytes, "-", "-", "-");
        return;
    }
    (void)snprintf(row, ROW_BYTES, "  %12" PRIu64 "  %-8s %11" PRIu64 " %12" PRIu64 " %12" PRIu64 "  %08" PRIx32,
                   header->sequence, "ok", header->file_bytes, header->first_batch, header->first, header->chain);
}

void inspect_row_snapshot(const struct dgraft_snapshot_header *header, char *row)
{
    if (header->refusal != DGRAFT_ACCEPT) {
        (void)snprintf(row, ROW_BYTES, "  %12s %10s  %-8s %11" PRIu64 "  %16s", "-", "-", verdict(header->refusal),
                       header->file_bytes, "-");
        return;
    }
    (void)snprintf(row, ROW_BYTES, "  %12" PRIu64 " %10" PRIu64 "  %-8s %11" PRIu64 "  %016" PRIx64,
                   header->snapshot.position.index, header->snapshot.position.term, "ok", header->snapshot.size,
                   header->snapshot.digest);
}

static void wall_clock(uint64_t wall_ns, char *text, size_t text_bytes)
{
    struct tm parts;
    uint64_t seconds = wall_ns / 1000000000u;
    time_t time = seconds > INT32_MAX * UINT64_C(8) ? -1 : (time_t)seconds; /* damage may result in an invalid date */
    if (wall_ns == 0 || time < 0 || gmtime_r(&time, &parts) == NULL ||
        strftime(text, text_bytes, "%m-%d %H:%M:%S", &parts) == 0) {
        (void)snprintf(text, text_bytes, "-");
    }
}

void inspect_row_batch(const char *path, const struct dgraft_batch *batch, char *row)
{
    char written[32];
    if (batch->refusal != DGRAFT_ACCEPT) {
        (void)snprintf(row, ROW_BYTES, "  %7s %7" PRIu64 " %9s  %-8s", segment_number(path), batch->offset, "-",
                       verdict(batch->refusal));
        return;
    }
    wall_clock(batch->wall_clock_ns, written, sizeof(written));
    (void)snprintf(row, ROW_BYTES, "  %7s %7" PRIu64 " %9" PRIu64 "  %-8s %9" PRIu64 " %5u %9" PRIu64 "  %s",
                   segment_number(path), batch->offset, batch->number, batch->mends ? "mends" : "ok", batch->first - 1,
                   batch->count, batch->commit, written);
}

void inspect_row_record(const struct inspect_options *options, const struct dgraft_record *record,
                        enum dgraft_refusal refusal, char *row)
{
    char hint[HINT_BYTES];
    (void)(options->foreign ? inspect_hint_foreign : inspect_hint)(record, refusal, hint, sizeof(hint));
    if (refusal != DGRAFT_ACCEPT) {
        (void)snprintf(hint, sizeof(hint), "%s: not readable", dgraft_refusal_name(refusal));
    }
    if (strlen(hint) > HINT_COLUMNS) {
        memcpy(hint + HINT_COLUMNS - 3, "...", 4);
    }
    (void)snprintf(row, ROW_BYTES, "  %10" PRIu64 " %6" PRIu64 "  %-10s %5u %9u%s%s", record->entry.index,
                   record->entry.term, inspect_kind_name(record->entry.kind), record->tag, record->entry.payload_bytes,
                   hint[0] == '\0' ? "" : "  ", hint);
}

void inspect_text_batch_heading(FILE *stream)
{
    (void)fprintf(stream, "%s\n", BATCHES_HEADING);
}

void inspect_text_batch(FILE *stream, const char *path, const struct dgraft_batch *batch)
{
    char row[ROW_BYTES];
    inspect_row_batch(path, batch, row);
    (void)fprintf(stream, "%s\n", row);
}

void inspect_text_record(FILE *stream, const struct inspect_options *options, const struct dgraft_record *record,
                         enum dgraft_refusal refusal)
{
    char row[ROW_BYTES];
    inspect_row_record(options, record, refusal, row);
    (void)fprintf(stream, "%s\n", row);
    inspect_payload_print(stream, inspect_payload_form(options), record, refusal);
}
