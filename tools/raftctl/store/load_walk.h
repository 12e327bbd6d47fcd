/* Finds the regular files below some paths, in the order of their names. */
#ifndef RAFTCTL_LOAD_WALK_H
#define RAFTCTL_LOAD_WALK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct load_walk; /* opaque */

enum load_walk_kind {
    LOAD_WALK_FILE = 1,
    LOAD_WALK_OTHER = 2, /* a link, a device or similar: not loaded */
    LOAD_WALK_ERROR = 3, /* cannot be read: `error` says why */
    LOAD_WALK_END = 4    /* `error` is not 0 if there may be further files, which cannot be found */
};

struct load_entry {
    enum load_walk_kind kind;
    const char *path; /* the given path and what is below it; a view until the next entry */
    uint64_t bytes;
    int error;
};

/* `paths` ends with NULL. Links given in `paths` are followed, those found below them are not. Returns NULL, and errno,
 * on failure. */
struct load_walk *load_walk_open(char *const *paths);
struct load_entry load_walk_next(struct load_walk *walk);
void load_walk_close(struct load_walk *walk);

/* Counts files and their bytes. */
void load_walk_count(char *const *paths, uint64_t *files, uint64_t *bytes);

#endif
