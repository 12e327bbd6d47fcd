/* The requests that the service has under way (kv_service.h). */
#ifndef KV_SERVICE_STATE_H
#define KV_SERVICE_STATE_H

#include "kv_command.h"
#include "kv_list.h"
#include "kv_service.h"
#include "node/protocol/reply.h"

#include <xxhash.h>

/* Clients choose the names. With uthash's default function they could cause collisions on purpose more easily than with
 * XXH3. */
#define HASH_FUNCTION(key, length, value) ((value) = (unsigned)XXH3_64bits((key), (length)))
#include <uthash.h>

#define CANCELS_KEPT 16384u /* entries, for which a repeated CANCEL gets its answer again; above a window of `load` */

/* Identifies a request: a retry has the same name. */
struct name {
    uint64_t client;
    uint64_t sequence;
    uint64_t kind; /* a CANCEL has the other two in common with its change */
};

/* A request under way. */
struct context {
    struct kv_service *service;
    struct reply reply;
    struct name name;
    uint32_t kind;
    struct kv_command command;           /* has views of `buffer` */
    struct dgraft_buffer *buffer;        /* kept until the proposal's bytes are released, or the read is answered */
    size_t bytes;                        /* size of the payload */
    uint64_t put_bytes;                  /* the most that it adds to the store */
    struct iovec piece;                  /* the payload */
    uint8_t cancel[KV_CANCEL_BYTES_MAX]; /* that of a CANCEL, which keeps no buffer */
    struct dgraft_proposal proposal;
    struct dgraft_read read;
    bool answered;
    bool released;
    uint64_t lock_hash;     /* of the key, while it is among `lock_puts`; otherwise 0 */
    struct context *rivals; /* puts of the same lock that wait for this one's result */
    struct context *next;   /* among those, `lock_puts`, or the unused ones */
    UT_hash_handle hh;      /* table of those that wait for their answer, by name */
};

struct kv_service {
    struct kv_service_options options;
    struct context *contexts; /* an array of twice requests_max */
    struct context *free;
    struct context *waiting;
    struct context *lock_puts;     /* proposed, and not answered yet */
    struct kv_service_stats stats; /* without the refusals */
    struct kv_service_counts counts;
    uint64_t put_bytes;                   /* of all requests that wait for their answer */
    uint32_t version;                     /* of the cluster's commands, when it was last looked up; it never falls */
    uint32_t lists;                       /* under way */
    uint32_t cancels;                     /* under way */
    uint32_t openings;                    /* of sessions, under way */
    dgraft_index cancelled[CANCELS_KEPT]; /* the entries of recent CANCELs, by the remainder of their index */
    uint64_t volume_bytes;                /* when a PUT was last about to be refused; 0: unknown */
    _Atomic uint64_t sessions_bytes;      /* in a snapshot, as of the last PUT */
    uint8_t found[KV_LIST_BYTES_MAX];     /* buffer for the answer to a GET or LIST */
};

/* kv_locks.c */

/* Returns whether a put may replace this value even in a full store. */
bool kv_locks_has_room(const uint8_t *value, uint32_t bytes, const struct kv_command *put);

/* Returns whether an unconditional change would let the next contender run beside a lock's holder. */
bool kv_locks_would_break(const struct context *context);

/* Returns whether a put expects another value than a lock has here. After a read, it has failed without an entry. */
bool kv_locks_is_outdated(const struct context *context);

/* Call it before any proposal. Returns false if the request must wait for another put of the same lock. */
bool kv_locks_begin_put(struct context *context);

/* Call it when a proposal has its result, until it returns NULL. Returns a request that has waited for that. */
struct context *kv_locks_end_put(struct context *context);

#endif
