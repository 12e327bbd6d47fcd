/* The steps of dgraft_kv_watch: which request comes next, and what its answer means.
 *
 *     BEGINS --"now"--> LISTS <--> CATCHES_UP --the last keys--> FOLLOWS
 *        ^-----------------------------'---- a gap ----------------'
 *
 * The listing is no snapshot. But it begins after "now", and each of its pages is followed by the events up to that
 * page's entry. So at READY, the last word on each key is its newest change. Events are never left for the end, because
 * a long listing would outlast the leader's ring. */
#ifndef KV_WATCH_H
#define KV_WATCH_H

#include "kv_page.h"
#include "node/client/feed/feed_call.h"
#include "node/client/threads/client_threads.h"

enum watch_mode {
    WATCH_STORE,  /* as kv.h says */
    WATCH_ANY,    /* the same for raftd; for another program, as WATCH_CHANGES */
    WATCH_CHANGES /* lists nothing: an empty cursor gives CURSOR, and a gap is a failure */
};

enum watch_stage { WATCH_BEGINS, WATCH_LISTS, WATCH_CATCHES_UP, WATCH_FOLLOWS };

struct kv_watch {
    enum watch_mode mode; /* the owner sets these, and zeros the rest */
    const void *prefix;
    size_t prefix_size;
    struct dgraft_feed_cursor *cursor;
    dgraft_feed_visit *visit;
    void *context;

    enum watch_stage stage;
    struct dgraft_feed_cursor at;
    dgraft_index listed_at;     /* the entry of the last page of keys */
    bool has_ended;             /* `visit` has returned false */
    char gap[CLIENT_WHY_BYTES]; /* describes the last one; empty: none */
    struct kv_listing listing;
};

void dgraft_client_watch_begin(struct kv_watch *watch);

/* Makes the next request. Returns its payload, transferred; NULL if there is no memory. */
uint8_t *dgraft_client_watch_encode(const struct kv_watch *watch, struct client_request *request);

/* Takes that request when it has ended, and its answer. Returns NULL, or why the watch cannot go on. After a request
 * that has timed out, it may go on all the same. */
const char *dgraft_client_watch_take(struct kv_watch *watch, const struct client_request *request,
                                     const uint8_t *answer, size_t size);

/* Runs a watch on a client that this thread has entered. Returns false, and a sentence, unless `visit` has ended it. */
bool dgraft_client_watch_run(struct shared_client *shared, struct kv_watch *watch, char why[CLIENT_WHY_BYTES]);

#endif
