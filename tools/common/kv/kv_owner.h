/* Decides whether files hold raftd's keys or another program's data. raftd would ignore another program's commands, and
 * delete them at its first snapshot. */
#ifndef KV_OWNER_H
#define KV_OWNER_H

#include "node/client/kv/kv_protocol.h"

#include <dgraft/fs.h>
#include <dgraft/record.h>
#include <dgraft/why.h>

/* Returns whether a node's directory, one of its files, or a backup belongs to another program, and says why in `why`
 * (may be NULL). Files that are damaged or cannot be read prove nothing: whatever opens them next reports that. Never
 * writes. Reads the log once; of a directory that is marked as raftd's, only the newest segment with commands. */
bool kv_foreign(struct dgraft_fs *fs, const char *path, struct dgraft_why *why);

/* The same without reading a directory's log, for a caller that parses every command anyway. */
bool kv_foreign_apart_from_log(struct dgraft_fs *fs, const char *path);

/* What a caller has seen that reads a whole log anyway, from its oldest segment on. All zero at the beginning. */
struct kv_seen {
    uint64_t sequence;            /* of the newest segment with a command */
    uint64_t foreign_sequence;    /* of the newest one with a command that is not raftd's */
    dgraft_index foreign_command; /* that command; 0: none */
};

/* Takes an intact record of the segment `sequence`. */
void kv_seen_add(struct kv_seen *seen, uint64_t sequence, const struct dgraft_record *record);

/* As kv_foreign, for a directory without damage. Reads neither its log nor all of the `snapshot` in force. */
bool kv_foreign_as_seen(struct dgraft_fs *fs, const char *path, const struct kv_seen *seen, dgraft_index snapshot);

/* Reads the first `size` bytes of the state machine's part of a snapshot file. Returns false if it cannot. */
bool kv_state_head_read(struct dgraft_fs *fs, const char *path, uint8_t *head, size_t size);

#endif
