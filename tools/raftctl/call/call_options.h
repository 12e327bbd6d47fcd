/* The common part of `submit` and `query`: their options, their input, and how they open a caller. */
#ifndef RAFTCTL_CALL_OPTIONS_H
#define RAFTCTL_CALL_OPTIONS_H

#include "tools/raftctl/common/client_options.h"

#include <dgraft/caller.h>

struct call_options {
    struct client_options client;
    const char *noun;    /* "command" or "query", for messages */
    const char *text;    /* the argument; NULL or "-": standard input */
    const char *program; /* NULL: any */
    bool json;
};

/* For argp's children; its input is a struct call_options with `noun` and the default timeout. */
extern const struct argp call_argp;

/* A caller, and what it is to send. */
struct call {
    struct dgraft_caller *caller;
    const void *bytes;
    size_t size;
    uint8_t *buffer; /* has the bytes, if they were read */
};

/* Reads the command or query, and opens a caller. On failure prints a sentence to stderr, and returns false. */
bool call_open(const char *title, const struct call_options *options, struct call *call);
void call_close(struct call *call);

/* Returns the JSON field `cause` for a call that ended as NOT_DONE. */
const char *call_cause_name(const struct dgraft_replica_result *result);

/* Writes bytes to standard output as they are, but escapes control characters for a terminal. `bytes` may be NULL if
 * `size` is 0. */
void call_print_bytes(const void *bytes, size_t size);

#endif
