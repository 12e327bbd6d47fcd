/* Inspections for tools that read a large log, and cannot afford a call for each record, or to check all of it
 * twice. */
#ifndef DGRAFT_INSPECT_BULK_H
#define DGRAFT_INSPECT_BULK_H

#include <dgraft/inspect.h>

/* Receives a view of all records of the intact batch that was visited last, the term of its last one, and the visitor's context. */
typedef void dgraft_inspect_records(void *context, const uint8_t *bytes, size_t size, dgraft_term last_term);

/* As dgraft_inspect, but visitor->record gets only the records of batches that are damaged, or too large for memory. */
DGRAFT_MUST_USE enum dgraft_status dgraft_inspect_bulk(struct dgraft_fs *fs, const char *path,
                                                       const struct dgraft_inspect_visitor *visitor,
                                                       dgraft_inspect_records *records,
                                                       struct dgraft_inspect_summary *summary, struct dgraft_why *why);

/* As dgraft_inspect. If an `earlier` inspection of the directory found nothing damaged or torn, this one reads neither
 * the snapshot's contents nor the unused ends of segments. */
DGRAFT_MUST_USE enum dgraft_status dgraft_inspect_again(struct dgraft_fs *fs, const char *path,
                                                        const struct dgraft_inspect_visitor *visitor,
                                                        const struct dgraft_inspect_summary *earlier,
                                                        struct dgraft_why *why);

#endif
