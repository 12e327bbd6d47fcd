/* The driver's state. Its files, from the top down:
 *
 *   driver.c            open, close
 *   driver_turn.c       one turn, and when the next is due
 *   driver_receive.c    turns datagrams into events and clients' requests
 *   driver_reopen.c     opens the store again, after damage or when a full disk has room
 *   driver_start.c      starts the core with the contents of the store
 *   driver_status.c     the status for people and programs
 *
 *   driver_actions.c    carries out the core's actions:
 *   driver_write.c        WRITE actions become group commits
 *   driver_poll.c         when a busy node polls instead of sleeping or writing
 *   driver_send.c         a SEND becomes frames
 *   driver_flow.c         how many entries may be in flight to each follower
 *   driver_apply.c        hands committed entries to the state machine
 *   driver_bookmark.c     state machines that are durable by themselves
 *   driver_snapshots.c    snapshots made here, compaction, the order of jobs on files (driver_files.h)
 *   driver_postpone.c     postpones snapshots while the log grows quickly
 *   driver_install.c      stores, checks and installs a leader's snapshot
 *   driver_mend.c         replaces damaged entries by those of peers
 *
 *   driver_door.c       requests from any thread
 *   driver_calls.c      calls of the program's functions
 *   driver_proposals.c  proposals: queued, framed, answered
 *   driver_reads.c      reads: queued, passed to the core, answered
 *   driver_changes.c    changes of the members: queued, passed to the core, framed, answered
 *   driver_transfer.c   transfers of leadership
 *   driver_aside.c      hands over the leadership while the state machine hangs
 *   driver_members.c    the members, their addresses, and which of them the transport reaches
 *   driver_ways.c       members that answer from another address than the listed one
 *   driver_acquaint.c   whether a peer belongs to this cluster, and which features it understands
 *   driver_sessions.c   client sessions and the log's time
 *   driver_damage.c     stored data that cannot be read
 *   driver_room.c       space on the disk, and a disk that fails or is full
 *   driver_scrub.c      checks stored data in the background
 *   driver_spare.c      prepares disk space ahead of the log
 *
 *   driver_step.c       passes one event through the core
 *   driver_flight.c     the flight recorder for the core
 *   driver_base.c       functions that all files use */
#ifndef DGRAFT_NODE_DRIVER_STATE_H
#define DGRAFT_NODE_DRIVER_STATE_H

#include "driver_files.h"
#include "record_ring.h"
#include "sessions.h"
#include "window.h"

#include <dgraft/driver.h>

#include <pthread.h>
#include <stdatomic.h>

/* How many answers the core may wait for. They are stepped after the actions that requested them. */
#define DRIVER_ANSWERS_MAX 64u

/* How many proposals may be stepped as one event. */
#define DRIVER_GROUP_MAX 1024u

/* Size in the ring of an entry that the core makes itself; room for two is kept free. */
#define DRIVER_MADE_BYTES (DGRAFT_RECORD_HEADER_BYTES + DGRAFT_MEMBERSHIP_BYTES_MAX + 8u)
#define DRIVER_MADE_ROOM  (2u * DRIVER_MADE_BYTES)

/* How many MEMBERSHIP entries are accepted from one frame; later entries are sent again. */
#define DRIVER_MEMBERSHIPS_MAX 8u

/* How many bytes of records may be in all datagrams of one SEND, and in a frame that is sent in fragments on any path. */
#define DRIVER_FRAGMENTED_BYTES (64u * 1024)

/* How often a node whose disk ran full checks whether it can continue. This reads its log, so not more often. */
#define DRIVER_COME_BACK_NS UINT64_C(1000000000)

/* How many appends may wait for a flush, because their heads are kept until then. */
#define DRIVER_HEADS_MAX 128u

enum write_state {
    WRITE_IDLE,
    WRITE_READY, /* prepared: dgraft_driver_perform must be called */
    WRITE_PERFORMING,
    WRITE_DONE /* performed: the next turn completes it */
};

/* A queue of proposals or reads, linked by their `next`. */
struct proposal_queue {
    struct dgraft_proposal *first;
    struct dgraft_proposal *last;
    uint32_t count;
};

struct read_queue {
    struct dgraft_read *first;
    struct dgraft_read *last;
    uint32_t count;
};

/* Copied records of a FETCH_ANSWER; count 0: none. They are rare, so copying them is acceptable. */
struct driver_mend {
    uint64_t seq;
    dgraft_index first;
    uint32_t count;
    bool writing;
    uint8_t *bytes;
    size_t size;
    struct dgraft_entry *entries;
    struct iovec piece;
};

/* Reads that were passed to the core under one id. `index` is set when they only wait for the state machine. */
struct read_group {
    struct read_queue reads;
    uint64_t id;
    dgraft_index index;            /* 0: the core has not answered yet */
    dgraft_time_ns lease_until_ns; /* 0: confirmed by a round of heartbeats */
    dgraft_time_ns give_up_at_ns;  /* set together with `index` */
};

/* Entries that cannot be read because of an I/O error, not because they are damaged. */
struct driver_unread {
    dgraft_time_ns since_ns;
    dgraft_time_ns newest_ns;
};

/* The memberships in a frame, or those that one event of the core makes: at most DRIVER_MEMBERSHIPS_MAX. */
struct driver_named {
    uint32_t count;
    struct dgraft_members members[DRIVER_MEMBERSHIPS_MAX];
    struct dgraft_membership told[DRIVER_MEMBERSHIPS_MAX]; /* the same for the core, without addresses */
};

/* A peer's frame that is being handled. */
struct driver_frame {
    const uint8_t *records; /* one after the other */
    struct dgraft_buffer *buffer;
    const struct dgraft_entry *entries;
    const struct driver_named *named; /* NULL: it cannot contain any */
};

/* Buffers into which driver_receive.c decodes a frame; reused for each. */
struct driver_scratch {
    struct dgraft_entry *entries;
    size_t entries_max;
    struct driver_named *named;
};

/* The queues for requests from any thread. They accept requests at any time, even while a callback delays the turn. The
 * lock is held for a few instructions only, and never during a callback. Each turn takes the waiting requests, and does
 * not lock if there are none. */
enum driver_waiting {
    WAITING_PROPOSALS = 1,
    WAITING_READS = 2,
    WAITING_CHANGES = 4,
    WAITING_TRANSFER = 8,
    WAITING_SNAPSHOT = 16,
};
struct driver_door {
    pthread_mutex_t lock;
    atomic_uint waiting; /* bits of enum driver_waiting for the other fields; written with the lock, read without it */
    bool closed;
    bool transferring;                  /* a transfer was requested, and has not ended */
    bool snapshot;                      /* a snapshot is requested */
    enum dgraft_status snapshot_status; /* the answer to a further request */
    struct proposal_queue proposals;
    struct read_queue reads;
    struct dgraft_change *changes; /* oldest first */
    uint32_t changes_unanswered;   /* these, and those that a turn has taken */
    struct dgraft_transfer *transfer;
};

struct driver_late;
struct driver_corrections;

/* What a turn calls if it runs on a thread of its own; otherwise all are NULL. */
struct driver_threads {
    void (*leave)(void *context); /* the state machine begins to apply: another thread may run turns */
    void (*come_back)(void *context);
    void (*make_way)(void *context);                             /* other threads can propose again */
    bool (*await_peers)(void *context, dgraft_time_ns until_ns); /* polls; returns whether a datagram has arrived */
    void *context;
};

struct driver_calls {
    atomic_uintptr_t thread;   /* the thread in whose turn callbacks are made; 0: none */
    bool machine_runs;         /* the state machine is applying commands, and the turn is not locked */
    struct driver_late *first; /* calls that wait until it has returned */
    struct driver_late *last;
    uint32_t requests;           /* number of clients' requests among them */
    size_t request_bytes;        /* of their payloads */
    struct driver_late *answers; /* to clients, given by the state machine; used with the door's lock */
    struct driver_threads threads;
};

struct driver_members {
    struct dgraft_members now;              /* in force: the core's membership, with addresses */
    struct driver_corrections *corrections; /* of addresses in the log; NULL: the program gives none */
    struct dgraft_members before;
    dgraft_index index; /* of the entries that name them; 0: none */
    dgraft_index before_index;
    dgraft_index moved_index; /* of the entry whose addresses `now` corrects (moved_members.h); 0: none */
    struct dgraft_members applied;
    dgraft_index applied_index;
    dgraft_node_set reached; /* nodes whose address the transport has */
    dgraft_node_set guests;  /* those of them that are not members, known only from their requests */
    char (*addresses)[DGRAFT_ADDRESS_TEXT_BYTES]; /* as passed to the transport, by id */
};

struct driver_changes {
    struct dgraft_change *held;    /* waits until enough voters answer, or it is refused */
    struct dgraft_change *asked;   /* being made by the core */
    struct dgraft_change *stepped; /* being stepped: its address is that of a new member */
};

struct driver_pump {
    struct dgraft_core *before;                      /* copy of the core before a step, for checking invariants */
    struct dgraft_event answers[DRIVER_ANSWERS_MAX]; /* ring: first, count */
    uint32_t answers_first;
    uint32_t answers_count;
    uint64_t steps;
};

struct driver_recorder {
    struct dgraft_flight *flight; /* NULL: no recorder */
    bool failed;                  /* it failed, and this was logged */
};

struct driver_applying {
    dgraft_index to;    /* the core wants entries applied up to here */
    bool put_off;       /* applying was postponed in the last turn, because of a write */
    uint64_t arrived;   /* entries from a leader since the last applying */
    uint32_t batch_max; /* how many commands the state machine gets at once, depending on its speed */
    bool in_sessions;   /* the batch has a command of a session */
    dgraft_time_ns complain_at_ns;
    struct dgraft_applied *batch;
    struct dgraft_remembered *remembered; /* where it writes the answers to remember */
    uint8_t *scratch;
    size_t scratch_bytes;
    uint64_t store;                  /* the store's identity when the directory was made, for bookmarks */
    struct dgraft_bookmark bookmark; /* the newest one of a machine that is durable by itself; otherwise all zero */
    dgraft_index evict_after;        /* a leader checks its window again when the log is longer */
    dgraft_time_ns again_at_ns;      /* entries could not be read: do not try before this time */
};

/* How fast the state machine applies (driver_pace.c). */
struct driver_pace {
    dgraft_index from;    /* applied when the watch began */
    dgraft_index to;      /* committed at that time */
    dgraft_time_ns at_ns; /* that time */
    bool lags;
    dgraft_index taken;        /* applied when new entries were taken last, while it lagged */
    dgraft_time_ns take_at_ns; /* the earliest time for the next ones */
    dgraft_time_ns say_at_ns;
};

/* The next write, which is being prepared. */
struct driver_pending {
    bool state;
    bool log;
    dgraft_term term;
    dgraft_node_id vote;
    dgraft_index keep;
    dgraft_term restart; /* the log restarts after (keep, this); 0: it continues */
    uint64_t seq;        /* 0: no write is pending */
};

/* The write under way. */
struct driver_writing {
    uint64_t seq;
    dgraft_index last;
    bool log;
    uint32_t count;         /* of its entries */
    dgraft_time_ns took_ns; /* duration of the last one, on any thread */
    bool quick;             /* as determined by that duration */
    _Atomic int state;      /* enum write_state */
    struct pieces pieces;
    struct dgraft_entry *entries;
    size_t entries_capacity;
    struct dgraft_buffer **buffers; /* references held until the write is complete */
    size_t buffers_count;
    size_t buffers_capacity;
    dgraft_time_ns mark_floor_at_ns; /* 0: the floor is marked, or writes continue */
};

struct driver_damage {
    bool noticed;     /* an entry could not be read: the core must be told */
    bool saves_first; /* before that, a snapshot should be made that includes the damaged entries */
    bool told;        /* the core was told: nothing more is read before the store is opened again */
    bool hopeless;    /* the damage cannot be repaired: this node must stop taking part */
    struct dgraft_why why;
    struct driver_unread unread;
};

struct driver_reopening {
    bool wanted;
    uint64_t count;
    uint32_t for_nothing;          /* openings in close succession that found no damage */
    uint32_t in_a_row;             /* openings in close succession, for any reason */
    dgraft_time_ns quiet_since_ns; /* time of the first turn after the store was opened; 0: not yet */
};

struct driver_room {
    bool poisoned;
    bool files_lost; /* poisoned, and the directory no longer holds what the state machine has applied */
    bool told_full;  /* what the core was last told about the disk's space */
    struct dgraft_why why;
    dgraft_time_ns poisoned_at_ns;
    dgraft_time_ns come_back_at_ns; /* poisoned because the disk is full: when to check again; 0: it is not */
    uint64_t came_back;
    dgraft_time_ns look_at_ns; /* when to check whether the directory still exists */
};

struct driver_polling {
    dgraft_time_ns until_ns; /* the loop should not sleep before this time */
    bool more_follows;       /* the newest append filled its datagram */
};

struct driver_postponing {
    dgraft_time_ns until_ns;   /* the next snapshot is not postponed beyond this time */
    dgraft_time_ns look_at_ns; /* when to check the free space again; 0: no snapshot was postponed */
};

struct driver_scrub {
    dgraft_time_ns at_ns; /* earliest time for the next step */
    bool damage_found;    /* when the store was last opened */
    uint64_t found;
};

struct driver_sending {
    struct pieces pieces;
    uint8_t (*heads)[DGRAFT_FRAME_HEAD_MAX]; /* of appends sent since the last flush */
    uint32_t heads_count;
    uint8_t *scratch; /* for records read from segments */
    size_t scratch_bytes;
    uint8_t *chunk; /* for a part of a snapshot */
    size_t chunk_bytes;
};

struct driver_proposals {
    struct proposal_queue queue;                     /* not stepped yet */
    _Atomic uint32_t unanswered;                     /* queued or in the window; written in turns, read by any thread */
    struct dgraft_proposal *group[DRIVER_GROUP_MAX]; /* the proposals of the PROPOSE being stepped */
    struct dgraft_buffer *copies[DRIVER_GROUP_MAX];  /* copies of their payloads, except small ones */
    struct dgraft_entry entries[DRIVER_GROUP_MAX];
    uint32_t group_count;
    uint32_t plain_count; /* plain proposals at the front of the group, which get their checksums when framed */
    uint64_t next_id;
    uint64_t total;
    struct proposal_queue zombies; /* answered and overwritten, but their bytes are still being written */
};

struct driver_reads {
    struct read_queue queue; /* not stepped yet */
    struct read_group *groups;
    uint32_t groups_count;
    uint32_t groups_max;
    dgraft_time_ns give_up_at_ns; /* the earliest of all groups; UINT64_MAX: none waits */
};

struct driver_transfer {
    struct dgraft_transfer *asked; /* under way */
    uint64_t id;
};

/* The state machine's call under way, as seen by the turns beside it. */
struct driver_aside {
    dgraft_time_ns since_ns;         /* time of the first of these turns; 0: there was none */
    dgraft_time_ns ask_at_ns;        /* when to ask the next voter to lead; 0: none was asked */
    dgraft_node_id asked;            /* the last voter that was asked */
    dgraft_time_ns refuses_until_ns; /* until then this node does not take over from a leader */
};

struct driver_counts {
    uint64_t refused[DGRAFT_REFUSAL_TOTAL];
    struct dgraft_address refused_last;
    uint64_t frames_sent;
    uint64_t frames_received;
    uint64_t frames_overheard;
    uint64_t turns;
};

struct dgraft_driver {
    /* Used by all files. */
    struct dgraft_driver_options options;
    struct dgraft_identity identity;
    uint32_t generation;
    struct dgraft_core *core;
    struct dgraft_actions *actions;
    void (*carry_out)(struct dgraft_driver *driver, const struct driver_frame *frame); /* dgraft_driver_carry_out */
    dgraft_time_ns now_ns;
    uint64_t wall_ns;
    struct dgraft_storage *storage;
    pthread_rwlock_t store_lock; /* held for writing while `storage` is replaced; threads that prepare segments hold it
                                    for reading */
    struct window window;
    struct record_ring ring;
    dgraft_index durable; /* last index that storage reported as durable */
    dgraft_index commit;  /* from the core's notices */
    dgraft_index applied;
    _Atomic dgraft_index machine_at; /* what the state machine has applied, for threads that ask outside of a turn */
    bool leads;
    struct sessions sessions; /* after entry `applied` */
    uint64_t log_time_ns;     /* no entry here has a later time */
    struct dgraft_fragments *fragments;
    struct dgraft_fragments *client_fragments; /* NULL: clients use the peers' transport */
    dgraft_time_ns fragments_at_ns;
    uint64_t lag_bytes[DGRAFT_NODE_ID_MAX + 1]; /* the last reported lag of each peer */
    uint64_t asked[DGRAFT_NODE_ID_MAX + 1];     /* token of each peer's newest question; 0: none, or answered */
    bool more_waits;                            /* the next turn must handle further datagrams or entries */
    bool closing;
    struct driver_door door;
    struct driver_calls calls;

    /* Each used by the file that it is named after. */
    struct driver_acquaint *acquaint;
    struct driver_ways *ways;
    struct driver_members members;
    struct driver_changes changes;
    struct driver_pump pump;         /* driver_step.c */
    struct driver_recorder recorder; /* driver_flight.c */
    struct driver_scratch scratch;   /* driver_receive.c */
    struct driver_applying applying;
    struct driver_pace pace;
    struct driver_pending pending; /* driver_write.c */
    struct driver_writing writing;
    struct driver_polling polling; /* driver_poll.c */
    struct driver_mend mend;
    struct driver_damage damage;
    struct driver_reopening reopening;
    struct driver_room room;
    struct driver_files files;
    struct driver_postponing postponing; /* driver_postpone.c */
    struct driver_scrub scrub;
    struct driver_sending sending;
    struct driver_flow *flow;
    struct driver_proposals proposals;
    struct driver_reads reads;
    struct driver_transfer transfer;
    struct driver_aside aside;
    struct driver_counts counts;
};

#endif
