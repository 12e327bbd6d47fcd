/* The file that names the entries that `apply` was working on when a node's process ended (docs/log-format.md,
 * "Marker files"). A node that is closed overwrites it with zeros. */
#ifndef DGRAFT_NODE_APPLY_MARKER_H
#define DGRAFT_NODE_APPLY_MARKER_H

#include "storage/names/file_names.h"

#include <dgraft/fs.h>

#include <endian.h>

#define APPLY_MARKER_HEAD_BYTES 40u
#define APPLY_MARKER_TEXT_BYTES 448u

/* The file's first bytes. The numbers are little-endian. */
struct apply_marker {
    uint8_t head[APPLY_MARKER_HEAD_BYTES]; /* the disk id, and the interruption that the last start found */
    uint64_t first;                        /* of the entries under way; 0: `apply` is not running */
    uint64_t last;
    uint64_t check;
};

/* Entries that were being applied when the process ended, and have not been applied since. All zero: no such
 * entries. */
struct apply_interruption {
    dgraft_index first;
    dgraft_index last;
    uint32_t times; /* how often in a row the process ended there */
};

/* What is known about a directory, apart from its marker. */
struct apply_marker_scope {
    uint64_t store;       /* the disk id that it was made with */
    dgraft_index applied; /* a snapshot or a bookmark holds the entries up to this one */
    dgraft_index last;    /* of the log */
    bool running;         /* entries under way are being applied right now */
};

static inline uint64_t dgraft_apply_marker_check(dgraft_index first, dgraft_index last)
{
    return ~(first ^ (last << 32 | last >> 32));
}

static inline void dgraft_apply_marker_begin(struct apply_marker *marker, dgraft_index first, dgraft_index last)
{
    marker->first = htole64(first);
    marker->last = htole64(last);
    marker->check = htole64(dgraft_apply_marker_check(first, last));
}

static inline void dgraft_apply_marker_end(struct apply_marker *marker)
{
    marker->first = 0;
}

/* Fills in a marker that records an interruption, or none, and has no entries under way. */
void dgraft_apply_marker_encode(uint64_t store, const struct apply_interruption *interruption,
                                struct apply_marker *marker);

/* Returns whether a marker is intact, and of the disk with this id. */
bool dgraft_apply_marker_is_valid(const struct apply_marker *marker, uint64_t store);

/* Returns the interruption that a marker shows. Invalid bytes, and the marker of another directory, show none. */
struct apply_interruption dgraft_apply_marker_decode(const struct apply_marker *marker,
                                                     const struct apply_marker_scope *scope);

/* Reads a directory's marker. It is all zero if the file is missing, too short or unreadable. */
void dgraft_apply_marker_read(struct dgraft_fs *fs, const char *directory, struct apply_marker *marker);

/* Replaces a directory's marker. Returns the open file, or a negative number. */
int dgraft_apply_marker_create(const char *directory, const struct apply_marker *marker);
/* A failure is ignored: the marker only helps to explain a crash. */
void dgraft_apply_marker_write(int file, const struct apply_marker *marker);

/* Says what happened, and what to do about it. Returns text. */
char *dgraft_apply_marker_describe(const struct apply_interruption *interruption, char text[APPLY_MARKER_TEXT_BYTES]);

#endif
