/* The contents of a snapshot: the members, the sessions, and the state machine's own state. The format is the same on
 * disk and on the wire. Digest and position are not part of it: they are in the file's header and in each message. */
#ifndef DGRAFT_NODE_SNAPSHOT_STATE_H
#define DGRAFT_NODE_SNAPSHOT_STATE_H

#include "sessions.h"

#include <dgraft/driver.h>

/* In a snapshot's file, the contents follow a header of this size (docs/log-format.md). */
#define SNAPSHOT_FILE_HEADER_BYTES 4096u

#define SNAPSHOT_STATE_HEAD_BYTES 32u

/* The most bytes that header and members can take at the beginning of a snapshot. */
#define SNAPSHOT_STATE_FRONT_MAX (SNAPSHOT_STATE_HEAD_BYTES + DGRAFT_MEMBERSHIP_BYTES_MAX)

/* A buffer that grows, unless `pass_on` is set: that function then receives the bytes instead. */
struct dgraft_snapshot_writer {
    uint8_t *bytes;
    size_t size;
    size_t capacity;
    bool failed; /* dgraft had no memory for the bytes, so the state machine is not to blame */
    bool (*pass_on)(void *context, const uint8_t *bytes, size_t size);
    void *context;
    uint32_t version; /* of the commands in the state that a machine's `snapshot` writes */
};

/* The parts of a snapshot before the state machine's state. */
struct snapshot_state {
    dgraft_index members_index; /* of the entry that names them */
    struct dgraft_members members;
    struct sessions sessions; /* owned */
    size_t front_bytes;       /* offset of the state machine's state */
};

/* Writes everything before the state machine's part. Returns false if there is no memory. */
bool dgraft_snapshot_state_begin(struct dgraft_snapshot_writer *writer, dgraft_index members_index,
                                 const struct dgraft_members *members, const struct sessions *sessions);

/* Returns a checksum of a snapshot's members, which is never 0. */
uint64_t dgraft_snapshot_members_checksum(dgraft_index members_index, const struct dgraft_members *members);

/* Returns the size of everything before the machine's state, from a snapshot's first SNAPSHOT_STATE_HEAD_BYTES. */
uint64_t dgraft_snapshot_front_bytes(const uint8_t *head);

/* Reads from an open snapshot file, at an offset in its contents. Returns whether it got all `size` bytes. */
bool dgraft_snapshot_contents_read(struct dgraft_fs *fs, int file, uint64_t offset, uint8_t *bytes, size_t size);

struct snapshot_front {
    uint64_t bytes;          /* of everything before the machine's state; 0: the file cannot be read */
    uint32_t sessions_bytes; /* of the sessions, with which the front ends; 0: the magic number is wrong */
};

/* Finds the front in an open snapshot file. The sizes are not checked, so that the sessions of a damaged snapshot can
 * be found: they have a version and a checksum of their own. */
struct snapshot_front dgraft_snapshot_front_find(struct dgraft_fs *fs, int file);

/* Reads the first `size` bytes of a snapshot with `total` bytes and this index: at least everything before the
 * machine's state. Returns ACCEPT; SHORT, MAGIC, VERSION, LENGTH, FIELD, or why the members or the sessions were
 * refused; `out` is then empty. Time and memory are limited by size. */
enum dgraft_refusal dgraft_snapshot_state_decode(const uint8_t *bytes, size_t size, uint64_t total, dgraft_index index,
                                                 struct snapshot_state *out);

/* Reads only the members, from the first bytes of a snapshot. */
enum dgraft_refusal dgraft_snapshot_members_decode(const uint8_t *bytes, size_t size, dgraft_index index,
                                                   struct dgraft_members *members, dgraft_index *members_index);

/* As dgraft_snapshot_members_in. Returns 1; 0: the file names no members; or a negative errno. */
int dgraft_snapshot_members_find(struct dgraft_fs *fs, const char *path, dgraft_index last,
                                 struct dgraft_members *members, dgraft_index *index);

/* Reads the members of the storage's newest snapshot; *index 0: there is none. Returns OK, DAMAGED, IO. */
DGRAFT_MUST_USE enum dgraft_status dgraft_snapshot_members_read(struct dgraft_storage *storage,
                                                                struct dgraft_members *members, dgraft_index *index,
                                                                struct dgraft_why *why);

#endif
