/* Finds out whether the conditions of raftd's writes held. The log does not record that, so the writes are replayed.
 *
 * A key's value is known from entry 1 on, from the snapshot on, and after a write that certainly set it. Missing entries
 * make all values unknown again. Only hashes of 128 bits are kept, and only for the keys that are watched. */
#ifndef LOG_CONDITIONS_H
#define LOG_CONDITIONS_H

#include "log_filter.h"
#include "tools/raftctl/inspect/inspect_history.h"

enum log_condition { LOG_CONDITION_NONE = 0, LOG_CONDITION_HELD, LOG_CONDITION_FAILED, LOG_CONDITION_UNKNOWN };

struct log_conditions; /* opaque */

/* Returns NULL if there is no memory. A later lack of memory only makes conditions unknown. */
struct log_conditions *log_conditions_new(void);
void log_conditions_free(struct log_conditions *conditions);

/* Watch one command's key, or up to a million keys that pass a filter, which is retained. Call these before a replay. */
void log_conditions_watch(struct log_conditions *conditions, const struct kv_command *command);
void log_conditions_watch_all(struct log_conditions *conditions, const struct log_filter *filter);

/* Begins a replay. The snapshot, if there is one, is loaded next. */
void log_conditions_rewind(struct log_conditions *conditions);
void log_conditions_load(struct log_conditions *conditions, struct dgraft_fs *fs, const char *path,
                         const struct dgraft_snapshot *snapshot);

/* Notes that the next entry may not continue the state so far, even if its index does. */
void log_conditions_forget(struct log_conditions *conditions);

/* Applies the next entry of any kind, with the status that it has once it is committed: OK, UNVERIFIED, DUPLICATE or
 * REJECTED. Entries that may have been replaced must be left out. The result counts only if the entry has a condition. */
enum log_condition log_conditions_apply(struct log_conditions *conditions, const struct log_entry *entry,
                                        enum inspect_status status);

#endif
