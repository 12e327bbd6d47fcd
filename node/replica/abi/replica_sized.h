/* What the entry points of replica.h share, to translate between a program's structs and the library's own. */
#ifndef REPLICA_SIZED_H
#define REPLICA_SIZED_H

#include "wire/posix/min_max.h"

#include <dgraft/replica.h>
#include <string.h>

#define TOO_NEW "the program sets a field that is newer than this libdgraft: install a newer one, or leave the field 0"

/* A struct of the program, and one of the library's that can stand in for it. */
struct sized_pair {
    void *theirs; /* may be NULL */
    size_t their_bytes;
    void *own;
    size_t own_bytes;
};

#define PAIR(kind, theirs, own)                                                                                        \
    ((struct sized_pair){(void *)(uintptr_t)(theirs), sizes->kind, (own), dgraft_replica_header_sizes.kind})

static inline size_t common_bytes(struct sized_pair pair)
{
    return dgraft_min_size(pair.their_bytes, pair.own_bytes);
}

static inline bool is_shared(struct sized_pair pair)
{
    return pair.their_bytes == pair.own_bytes || pair.theirs == NULL;
}

/* Returns the struct for the library to use: the program's, or a copy of it. */
static inline void *copy_in(struct sized_pair pair)
{
    if (is_shared(pair)) {
        return pair.theirs;
    }
    memset(pair.own, 0, pair.own_bytes);
    return memcpy(pair.own, pair.theirs, common_bytes(pair));
}

/* After copy_in: writes the copy back. */
static inline void copy_out(struct sized_pair pair)
{
    if (!is_shared(pair)) {
        memset(pair.theirs, 0, pair.their_bytes);
        memcpy(pair.theirs, pair.own, common_bytes(pair));
    }
}

/* Returns whether the program sets a field that this library lacks. Added fields have no padding between them. */
static inline bool is_too_new(struct sized_pair pair)
{
    const unsigned char *bytes = pair.theirs;
    for (size_t i = pair.own_bytes; i < pair.their_bytes && bytes != NULL; i++) {
        if (bytes[i] != 0) {
            return true;
        }
    }
    return false;
}

#define END_OF(type, field) (offsetof(struct type, field) + sizeof((struct type *)NULL)->field)

/* The sizes for the functions with plain names: the last fields in version 0.2.0. They stay as they are when a struct
 * grows. */
static const struct dgraft_replica_sizes first_sizes = {.options = END_OF(dgraft_replica_options, version),
                                                        .result = END_OF(dgraft_replica_result, delivered),
                                                        .status = END_OF(dgraft_replica_status, time_ahead_ns),
                                                        .call = END_OF(dgraft_replica_call, local),
                                                        .context = END_OF(dgraft_replica_context, version),
                                                        .source = END_OF(dgraft_replica_source, backup),
                                                        .command = END_OF(dgraft_replica_command, version),
                                                        .check_options =
                                                            END_OF(dgraft_replica_check_options, timeout_ms),
                                                        .check_report = END_OF(dgraft_replica_check_report, why)};

#endif
