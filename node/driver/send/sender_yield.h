/* Leaves the leader's link to the commands. Once a commit is late, a follower that is far behind *yields* until it has
 * caught up, whether it is sent entries or a snapshot: its fragments slow down as soon as they meet a queue. That costs
 * little if commits are late because of a distance or a disk, and the link is free.
 *
 * It cannot help if the queue is short or fair, or on a connection. So while the link also holds up a follower that is
 * not behind, those that yield only *trickle*: they have one small message in flight, and rest for about three times as
 * long as it took, or less if the link is fast.
 *
 * On such a full link, one quorum comes first, beginning with the followers whose programs wait for commands. Clients
 * yield on the same sign (sender_spare.h).
 *
 * Once commits stop, the majority may need such a follower, and it yields no longer. */
#ifndef DGRAFT_NODE_SENDER_YIELD_H
#define DGRAFT_NODE_SENDER_YIELD_H

#include <dgraft/core.h>

/* On a connection, a follower that trickles has this much in flight. Otherwise it has one fragment. At 1 Mbit/s it
 * delays the commands by about 130 ms. */
#define TRICKLE_BYTES ((size_t)16 * 1024)

struct sender;

/* Times the commit of one entry after another. */
struct commit_watch {
    dgraft_index commit;
    dgraft_time_ns advanced_ns; /* when the commit index last rose */
    dgraft_index watched;       /* the log's last entry at `since_ns` */
    dgraft_time_ns since_ns;    /* 0: all entries are committed */
};

struct peer_yield {
    dgraft_time_ns waits_until_ns; /* its own program waits for the log */
    dgraft_time_ns sent_at_ns;     /* of its newest entries or chunk */
    dgraft_time_ns rests_until_ns; /* on a connection */
};

struct sender_yield {
    struct commit_watch watch;
    dgraft_node_set far_behind;
    dgraft_node_set yielding;
    dgraft_node_set trickling;
    dgraft_node_set unawaited;      /* they slow down at a queue, too */
    bool link_is_full;              /* it holds up a follower, and commits are late */
    dgraft_node_set held_up;        /* the link has held up their newest frame, */
    dgraft_node_set held_up_before; /* or the one before it */
    dgraft_time_ns heartbeats_late_until_ns;
    struct peer_yield peers[DGRAFT_NODE_ID_MAX + 1];
};

void dgraft_commit_watch_update(struct commit_watch *watch, dgraft_index commit, dgraft_index last,
                                dgraft_time_ns now_ns);
/* Return whether commits go on, and whether the watched entry is late. */
bool dgraft_commit_watch_advances(const struct commit_watch *watch, dgraft_time_ns now_ns);
bool dgraft_commit_watch_is_late(const struct commit_watch *watch, dgraft_time_ns now_ns);

/* Decides which followers yield. Call it in every turn. */
void dgraft_sender_yield_update(struct sender *sender);
/* Returns the bytes a second that the link is seen to carry, to all peers together. */
uint64_t dgraft_sender_link_rate(const struct sender *sender);
/* Note how far behind the receivers of a SEND are: one of entries, and one of a snapshot. */
void dgraft_sender_yield_note_entries(struct sender *sender, const struct dgraft_action_send *send);
void dgraft_sender_yield_note_chunk(struct sender *sender, dgraft_node_id id);
/* Notes the round trip of a heartbeat, which waits for no disk. */
void dgraft_sender_yield_note_trip(struct sender *sender, dgraft_node_id id, dgraft_time_ns trip_ns);
/* Note that entries or a chunk have left, and that some have arrived. */
void dgraft_sender_yield_note_sent(struct sender *sender, dgraft_node_id id);
void dgraft_sender_yield_note_delivered(struct sender *sender, dgraft_node_id id);
/* Returns whether a follower's entries must travel in fragments, because only those can yield. */
bool dgraft_sender_yield_needs_fragments(const struct sender *sender, dgraft_node_id id);
/* Returns whether a follower on a connection must be sent nothing now. The core asks again with the next heartbeat. */
bool dgraft_sender_yield_rests(const struct sender *sender, dgraft_node_id id);
/* Notes that a follower has forwarded a command, or has asked for a read. */
void dgraft_sender_yield_note_waiting(struct sender *sender, dgraft_node_id id);

#endif
