/* Replies of any size, and the table that keeps those whose calls have ended as UNKNOWN. For the node's threads. */
#ifndef REPLICA_REPLIES_H
#define REPLICA_REPLIES_H

#include "node/driver/private/driver_private.h"

#define REPLY_BUCKETS 1024u

struct call_reply {
    uint8_t *bytes; /* NULL: there are none */
    size_t size;
    size_t capacity;
    bool known; /* `apply` has run here, and these are all the bytes that it gave */
};

/* A command of this member that a retry may ask for. */
struct kept_reply {
    struct dgraft_session_head head;
    struct call_reply reply;
    struct kept_reply *next_in_bucket;
    struct kept_reply *older;
    struct kept_reply *newer;
};

/* All zero is an empty table. */
struct kept_replies {
    struct kept_reply *oldest;
    struct kept_reply *newest;
    unsigned count;
    size_t bytes;
    struct kept_reply *buckets[REPLY_BUCKETS];
};

/* Without memory, the reply is no longer known. */
void dgraft_reply_add(struct call_reply *reply, const void *bytes, size_t size);
void dgraft_reply_free(struct call_reply *reply);

bool dgraft_replies_have(struct kept_replies *table, const struct dgraft_session_head *head);
/* Moves a command's reply into the table, and replaces any other. One that is not known is awaited from now on. */
void dgraft_replies_keep(struct kept_replies *table, const struct dgraft_session_head *head, struct call_reply *reply);
/* Removes a command from the table, and returns its reply. */
struct call_reply dgraft_replies_take(struct kept_replies *table, const struct dgraft_session_head *head);
void dgraft_replies_free(struct kept_replies *table);

#endif
