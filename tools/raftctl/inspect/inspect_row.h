/* Formats the rows of inspect's tables. A `char *row` is a buffer of ROW_BYTES. */
#ifndef RAFTCTL_INSPECT_ROW_H
#define RAFTCTL_INSPECT_ROW_H

#include "inspect_view.h"

#define ROW_BYTES 256u

#define SLOTS_HEADING     "  slot   offset  verdict      save         term  vote  generation  node"
#define SNAPSHOTS_HEADING "           index        term  verdict         bytes            digest"
#define SEGMENTS_HEADING  "       segment  verdict        bytes  first batch    first index     chain"
#define RECORDS_HEADING                                                                                                \
    "           index        term  time                         kind         tag    length  status       payload"

void inspect_row_slot(const struct dgraft_state_slot *slot, char *row);
void inspect_row_segment(const char *path, const struct dgraft_segment_header *header, char *row);
void inspect_row_snapshot(const struct dgraft_snapshot_header *header, char *row);

/* What the table shows of a batch. */
struct batch_row {
    uint64_t segment; /* the number in its file's name; 0: none */
    uint64_t offset;
    uint64_t number;
    dgraft_index keep;
    dgraft_index commit;
    uint64_t wall_clock_ns;
    uint32_t count;
    uint8_t refusal;
    bool mends;
};

struct batch_row inspect_row_of_batch(const char *path, const struct dgraft_batch *batch);
void inspect_row_print_batch(FILE *stream, const struct batch_row *row);

#endif
