/* Directories of a cluster's nodes as storage writes them, in memory, with whatever entries a test wants. */
#ifndef DIRECTORY_RIG_H
#define DIRECTORY_RIG_H

#include <dgraft/storage.h>

enum { DIRECTORY_VOTERS = 3, DIRECTORY_ENTRIES_MAX = 32 };

/* What one write brings: entries keep + 1 to keep + count, all of one term, whose payloads are "<mark>-<index>-<term>"
 * repeated up to 24 bytes. */
struct directory_write {
    dgraft_index keep;
    uint32_t count;
    dgraft_term term;
    dgraft_index commit;
    char mark;         /* 0: 'e' */
    uint64_t sequence; /* not 0: the entry is this command of session 1, whose number and sequence begin the payload */
};

/* Formats a directory of this node, cluster and store; entry 1 makes 1, 2 and 3 voters. Ends the test when it fails. */
void directory_format(struct dgraft_fs *fs, const char *path, dgraft_node_id node, uint64_t cluster);

/* Opens it, does the writes, closes it. */
void directory_fill(struct dgraft_fs *fs, const char *path, const struct directory_write *writes, size_t count);

/* Opens it, makes a snapshot of its own behind a position (some bytes: no machine's), closes it. */
void directory_snapshot(struct dgraft_fs *fs, const char *path, struct dgraft_position position);

/* Writes the payload of an entry, 24 bytes without an end. */
void directory_payload(char mark, dgraft_index index, dgraft_term term, char out[24]);

#endif
