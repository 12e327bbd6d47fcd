/* The replies to callers' newest commands. Every member keeps them, so that a request which is repeated gets its reply
 * from the next leader, too. They are apart from the replies to the member's own calls, which a crowd must not push
 * out. For the node's threads. */
#ifndef CALLERS_REPLIES_H
#define CALLERS_REPLIES_H

#include "node/replica/base/replica_replies.h"

#define CALLER_REPLIES_BYTES_MAX ((size_t)16 * 1024 * 1024)

struct caller_reply;

/* All zero is an empty table. Its items ascend by index. */
struct caller_replies {
    struct caller_reply *oldest;
    struct caller_reply *newest;
    size_t bytes;
    dgraft_index complete_from; /* from this entry on, an applied command without an item has no reply; 0: unknown */
};

/* Copies the reply to the command that was just applied. One that is not `known` is noted as lost. */
void dgraft_callers_replies_keep(struct caller_replies *table, dgraft_index index, const struct call_reply *reply);

/* Returns a view of the reply to a command that is done. Cost: linear in the number of newer replies. */
struct call_reply dgraft_callers_replies_find(const struct caller_replies *table, dgraft_index index);

/* Empties the table. Call it when the state is replaced, which skips commands. */
void dgraft_callers_replies_clear(struct caller_replies *table);

#endif
