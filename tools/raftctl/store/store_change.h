/* What `raftctl put` and `delete` share: they send one change, which may have a condition. */
#ifndef RAFTCTL_STORE_CHANGE_H
#define RAFTCTL_STORE_CHANGE_H

#include "node/client/kv/kv_request.h"
#include "tools/raftctl/common/client_options.h"

#define EXIT_CONDITION_FAILED 3

/* The end of both commands' help. */
#define STORE_CONDITION_HELP                                                                                           \
    "If the condition does not hold, nothing is changed, and the exit code is 3. A cluster with command version 1 "    \
    "needs `raftctl upgrade` once."

/* Sends a change whose key and value are within their limits, and returns the exit code. After success *index is its
 * entry; otherwise a sentence was printed to stderr. */
int store_change(const char *program, const struct client_options *options, const struct kv_request *request,
                 uint64_t *index);

/* Prints a change that was made. */
void store_change_print_json(const struct kv_request *request, uint64_t index);

#endif
