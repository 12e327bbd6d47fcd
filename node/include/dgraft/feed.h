/* The feed of changes: the events that `apply` publishes, as other processes get them. caller.h and kv.h include this
 * header, and have the calls that follow a feed.
 *
 * A *cursor* names a place in the log. After it come all matching events, once and in log order, or a *gap* is
 * reported. That holds across failovers and restarts. Only committed commands are seen, and the events of one command
 * are never split between pages. So a consumer that stores the cursor atomically with its own output handles each event
 * exactly once.
 *
 * A member has the newest `feed_mib` of events in memory, and keeps them across a clean restart. After a crash or a
 * leader's snapshot it has only those since its snapshot, or with a state on a disk, those of commands that were not
 * yet in its log. An older cursor is a gap, and so is one beyond the log or from before a restore. A consumer holds
 * nothing back: its pages get the spare bandwidth, and the leader forgets it after three silent seconds. */
#ifndef DGRAFT_FEED_H
#define DGRAFT_FEED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_FEED_TOPIC_BYTES_MAX 4096u /* largest size of a topic, or of a prefix */
/* Of the events of one command together. Each counts with its topic, its data and up to 31 further bytes. */
#define DGRAFT_FEED_COMMAND_BYTES_MAX 1056768u

/* All zero: none yet. */
struct dgraft_feed_cursor {
    uint64_t cluster; /* a number that changes with each restore */
    uint64_t index;   /* of the last entry whose events were seen */
};

enum dgraft_feed_kind {
    DGRAFT_FEED_EVENT = 1,  /* from dgraft_replica_publish */
    DGRAFT_FEED_PUT = 2,    /* of raftd: `topic` is the key, and `data` the value */
    DGRAFT_FEED_DELETE = 3, /* the same, for a key that was removed */
    DGRAFT_FEED_RESET = 4,  /* this one and the next two come only from dgraft_kv_watch */
    DGRAFT_FEED_READY = 5,
    DGRAFT_FEED_CURSOR = 6
};

struct dgraft_feed_event {
    enum dgraft_feed_kind kind;
    uint64_t index;    /* of the command that has published it */
    uint64_t time_ns;  /* that command's log time, since 1970 */
    const void *topic; /* these two are never NULL. They are not aligned, and no zero byte follows them */
    const void *data;
    size_t topic_size;
    size_t size;
};

/* Receives an event, which is valid until it returns. Returns false to stop after it. It runs on the thread that has
 * made the call. No exception and no longjmp may leave it. */
typedef bool dgraft_feed_visit(void *context, const struct dgraft_feed_event *event);

/* Visits the events in the reply to an asynchronous FOLLOW (caller.h), and advances the cursor. If `visit` returns
 * false, the cursor stays before the first command that has an event left. Returns false, and does nothing, if the
 * bytes are no such reply, or an argument is NULL. */
bool dgraft_feed_read(const void *reply, size_t size, struct dgraft_feed_cursor *cursor, dgraft_feed_visit *visit,
                      void *context);

#ifdef __cplusplus
}
#endif

#endif
