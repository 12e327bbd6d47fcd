/* Does the work of dgraft_history_check alongside an inspection, so that the log is read once for both. The tap takes
 * the intact batches from the inspection's visitor, and reads by itself only kept segments and what the inspection
 * skips. */
#ifndef DGRAFT_STORAGE_HISTORY_TAP_H
#define DGRAFT_STORAGE_HISTORY_TAP_H

#include <dgraft/history.h>

struct history_tap;

/* Reads the kept segments of a directory, which is retained. Returns NULL if there is no memory. */
struct history_tap *dgraft_history_tap_new(struct dgraft_fs *fs, const char *directory);
void dgraft_history_tap_free(struct history_tap *tap);

void dgraft_history_tap_segment(struct history_tap *tap, const struct dgraft_segment_header *header);
void dgraft_history_tap_batch(struct history_tap *tap, const struct dgraft_batch *batch);
void dgraft_history_tap_record(struct history_tap *tap, const struct dgraft_record *record);

/* As dgraft_history_check, after the inspection. If that has found damage, everything is read again. */
DGRAFT_MUST_USE enum dgraft_status dgraft_history_tap_finish(struct history_tap *tap,
                                                             const struct dgraft_inspect_summary *summary,
                                                             struct dgraft_history_report *report,
                                                             struct dgraft_why *why);

#endif
