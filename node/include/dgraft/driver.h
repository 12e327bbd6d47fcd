/* The driver joins core, wire and storage, without threads, sockets or clock. dgraft_node and the simulator use it.
 *
 *     loop: dgraft_driver_turn(driver, now, wall);
 *           if (dgraft_driver_write_ready(driver)) call dgraft_driver_perform, here or on another thread
 *           if (dgraft_driver_file_work_ready(driver)) call dgraft_driver_file_work, on a third thread
 *           wait until dgraft_driver_wake_at, a datagram, a proposal, or the end of perform or file_work
 *
 * One thread calls everything except dgraft_driver_perform, dgraft_driver_file_work and requests (propose, read,
 * change, transfer, snapshot, sessions). Any thread may make requests; the next turn handles them. All callbacks come
 * from within turn or close. Memory is bounded: if a queue is full, further requests are refused. */
#ifndef DGRAFT_DRIVER_H
#define DGRAFT_DRIVER_H

#include <dgraft/core.h>
#include <dgraft/flight.h>
#include <dgraft/fragment.h>
#include <dgraft/frame.h>
#include <dgraft/membership.h>
#include <dgraft/session_entry.h>
#include <dgraft/storage.h>
#include <dgraft/transport.h>

#ifdef __cplusplus
extern "C" {
#endif

struct dgraft_driver; /* opaque */

#define DGRAFT_SESSION_ANSWER_BYTES_MAX 64u

/* The state machine's answer to a command. It is stored with the session, and a retry gets the same one. */
struct dgraft_remembered {
    uint32_t size; /* 0 to DGRAFT_SESSION_ANSWER_BYTES_MAX; 0 when `apply` is called */
    uint8_t bytes[DGRAFT_SESSION_ANSWER_BYTES_MAX] __attribute__((aligned)); /* aligned for any type */
};

/* A committed entry that is handed to the state machine. */
struct dgraft_applied {
    struct dgraft_position position;
    uint16_t tag;
    const uint8_t *payload; /* contiguous view, valid during the call */
    uint32_t payload_bytes;
    uint64_t
        log_time_ns; /* the leader's time of day when it was proposed: the same on every node. It never falls: while it is ahead of the leader's clock, it goes on at 63/64 of its speed */
    dgraft_index session;                 /* 0: the command belongs to no session */
    uint64_t sequence;                    /* the command's number in the session */
    struct dgraft_remembered *remembered; /* in a session: write the answer for retries here; otherwise NULL */
    void *proposal;                       /* the proposal's context, if it was made on this node since its last start;
                                             otherwise NULL */
    uint32_t version; /* of the cluster's commands at this entry, from 1 on: the same on every node */
};

struct dgraft_snapshot_writer; /* opaque */

/* Adds bytes to the snapshot being made. Returns false if there is no memory; the snapshot is then abandoned. */
bool dgraft_snapshot_write(struct dgraft_snapshot_writer *writer, const void *bytes, size_t size);

enum dgraft_save_step {
    DGRAFT_SAVE_MORE = 1,
    DGRAFT_SAVE_DONE = 2,   /* this was the last piece */
    DGRAFT_SAVE_FAILED = 3, /* no snapshot can be made this time */
    DGRAFT_SAVE_WAIT = 4    /* another thread or process is still writing: call again soon */
};

/* Writes and reads the state in pieces, for a state machine that is too large to be held in memory twice. The loop
 * continues between the pieces, and the node holds at most 1 MiB and one piece in memory. All functions are called on
 * the loop's thread, with the machine's context. */
struct dgraft_state_stream {
    /* Begins to write the state as it is after the last command applied. Commands are applied between the pieces, and
     * must not show in them: keep a copy of what they change. Returns a pointer that the next two functions receive as
     * `saving`; NULL if no snapshot can be made this time. One snapshot is written at a time. */
    void *(*save_begin)(void *context);
    /* Writes the next piece with dgraft_snapshot_write: at least one byte unless it is the last piece, best 64 KiB to 1
     * MiB. It is called when less than 1 MiB is still to be written to the disk, and within 50 ms after WAIT. */
    enum dgraft_save_step (*save_piece)(void *context, void *saving, struct dgraft_snapshot_writer *writer);
    /* Ends the writing. This may come before the last piece: if the disk is full, a leader's snapshot is installed, or
     * the node closes. */
    void (*save_end)(void *context, void *saving);

    /* Begins to read a state of `size` bytes, which save_piece wrote on this or another node. The machine's own state
     * stays in use meanwhile, and commands are applied to it. Returns a pointer that the next three functions receive
     * as `loading`; NULL if it cannot begin now: the driver tries again later, or, during a start, the start fails. One
     * state is read at a time. */
    void *(*load_begin)(void *context, uint64_t size);
    /* Reads the next bytes, a view of any size during the call. Returns false if they are invalid, or, with errno set
     * to ENOMEM, if there is no memory: the start fails, or this node takes no further part. */
    bool (*load_piece)(void *context, void *loading, const uint8_t *bytes, size_t size);
    /* All bytes have arrived: replaces the machine's state with what was read, and ends the reading. The loop waits
     * for it. Returns false as load_piece does. */
    bool (*load_take)(void *context, void *loading);
    /* Ends the reading and discards what was read. */
    void (*load_drop)(void *context, void *loading);

    /* The rest may be NULL. It is for a machine that bounds its memory. */

    /* Returns whether the copies kept for save_piece take too much memory. While it returns true, the node goes on
     * writing the snapshot, but applies no commands. */
    bool (*save_is_urgent)(void *context, void *saving);
    /* Returns true if the machine freed a part of its own state to make space for a snapshot, and that state was not
     * replaced. The node is then not compared. If the reading has ended, it applies no commands until it has called
     * state_clear and rebuilt the state from its own snapshot and log, as a start does. */
    bool (*state_is_lost)(void *context);
    /* Returns the machine to its state before the first command. Required with state_is_lost. */
    void (*state_clear)(void *context);
};

/* How far a state machine that is durable by itself has applied the log. Store it unchanged. All zero: nothing is
 * applied yet. */
struct dgraft_bookmark {
    uint64_t cluster;
    uint64_t store; /* the node's disk id */
    struct dgraft_position position;
    uint64_t log_time_ns; /* of the entry there: tells this cluster from one that was created again under the same
                             name */
};

#define DGRAFT_NO_DIGEST UINT64_C(0x7473656769646f6e) /* "nodigest" */

/* The user's state machine. None of these functions may call dgraft_driver_turn. In a dgraft_node, another thread may
 * use the driver while `apply` or `apply_durably` runs. These two may therefore only make requests and call
 * dgraft_driver_answer. No exception and no longjmp may leave a function of the state machine, or any other callback:
 * locks, files and memory would stay behind. */
struct dgraft_state_machine {
    void *context;
    /* Applies committed commands in order. Each command comes once per start: after a restart the commands that the
     * newest snapshot does not hold come again. A command of a session comes only if its sequence was not applied
     * before. This function cannot fail: a state machine that cannot continue must end its process. */
    void (*apply)(void *context, const struct dgraft_applied *entries, size_t count);
    /* Writes all of the state, as it is after the last command applied, with dgraft_snapshot_write. Equal states may
     * give different bytes. Returns false if no snapshot can be made this time. NULL: this state machine makes no
     * snapshots. The loop waits for it. */
    bool (*snapshot)(void *context, struct dgraft_snapshot_writer *writer);
    /* Replaces all of the state with `bytes`, which `snapshot` wrote on this or another node: a view during the call.
     * It is called during a start, before anything is applied, and when this node is so far behind that its leader
     * sends a snapshot. Returns false if it fails: the start fails, or this node takes no further part. NULL: this
     * state machine reads no snapshots. */
    bool (*restore)(void *context, const uint8_t *bytes, size_t size);
    /* Streams the state in pieces. If set, `snapshot` and `restore` are not used, and all functions of the stream are
     * required. Retained until close. */
    const struct dgraft_state_stream *stream;
    /* Set this instead of `apply` for a state machine that is durable by itself, such as a database. It applies the
     * commands and replaces the stored bookmark in one transaction. With count 0 there is only the bookmark to store.
     * After a restart, applying continues after the newest bookmark, and a snapshot is read only if it is newer.
     * `remembered` is always NULL: store the answers for retries in the database, by the bookmark's `cluster` and the
     * position of the entry, which the answer to a retry names. */
    void (*apply_durably)(void *context, const struct dgraft_applied *entries, size_t count,
                          const struct dgraft_bookmark *bookmark);
    /* The bookmark that such a machine stored last. Opening returns FOREIGN if it does not fit the log. */
    struct dgraft_bookmark bookmark;
    /* Returns a hash of the state after the last command applied: equal for equal states, in every build of the program
     * that understands this `version` of the cluster. Members compare it about once a second, and less often if it
     * would take more than a twentieth of their time. It is also saved with each snapshot, and checked after loading.
     * It is called like `apply`, and returns DGRAFT_NO_DIGEST if it fails. NULL: members compare only the answers in
     * `remembered`. */
    uint64_t (*digest)(void *context, uint32_t version);
    /* The newest version of its commands that the machine understands: see dgraft_driver_upgrade. 0: 1. */
    uint32_t version;
    const struct dgraft_machine_extension *extension; /* belongs to replica.h: leave it NULL */
    /* Returns about how many bytes a snapshot would have now; 0: unknown. It must be quick. If that has fallen to a
     * quarter, a snapshot is made soon, which frees the space of the last one. NULL: that waits for the log. */
    uint64_t (*state_bytes)(void *context);
};

enum dgraft_proposal_fate {
    DGRAFT_PROPOSAL_COMMITTED = 1, /* committed, and applied here */
    DGRAFT_PROPOSAL_REFUSED = 2,   /* never appended: it will never take effect */
    DGRAFT_PROPOSAL_UNKNOWN = 3,   /* appended, then leadership was lost, a snapshot arrived, or the node closed */
    /* This try takes no effect. It is not known whether an earlier try with the same sequence did. */
    DGRAFT_PROPOSAL_NO_SESSION = 4, /* its session is closed, expired, or was never opened: open a new one */
    DGRAFT_PROPOSAL_FORGOTTEN = 5   /* its sequence is 64 or more behind the newest that the session applied */
};

struct dgraft_proposal_answer {
    enum dgraft_proposal_fate fate;
    enum dgraft_outcome reason;      /* for REFUSED and UNKNOWN */
    struct dgraft_position position; /* for COMMITTED and UNKNOWN */
    dgraft_node_id leader;           /* 0: unknown */
    /* For COMMITTED in a session. `repeated`: an earlier try was applied, and this one was not; `position` is that of
     * the earlier one. */
    bool repeated;
    const struct dgraft_remembered *remembered; /* view during the call; NULL outside of sessions */
    /* Whether the next answer follows as soon as `answered` returns. If threads wait for answers, collect them until
     * `more` is false, and then wake the threads: waking one costs more than its answer. */
    bool more;
};

/* A proposal. It is yours again, with its pieces and their bytes, after `answered` was called, which happens exactly
 * once.
 *
 * If `released` is set, a large payload is not copied but read in place until `released` is called, also exactly once,
 * before or after `answered`. The proposal is yours again after both calls. */
struct dgraft_proposal {
    const struct iovec *pieces;
    size_t piece_count;
    uint16_t tag;
    void *context; /* passed to `apply` as `proposal`, and to both callbacks */
    void (*answered)(void *context, const struct dgraft_proposal_answer *answer);
    void (*released)(void *context); /* optional: see above */
    /* The client's session [§6.3]; 0: none. A command with the same session and sequence is applied once, however often
     * it is proposed and on whichever node, and each try gets the same answer. Up to 64 sequences may be under way, in
     * any order. */
    dgraft_index session;
    uint64_t sequence;            /* from 1 on; each command of a session has its own number, and a retry keeps it */
    struct dgraft_proposal *next; /* this and the next four fields belong to the driver */
    enum dgraft_entry_kind kind;
    uint32_t made_bytes;
    uint8_t made[16];   /* bytes that the driver puts before the payload */
    uint64_t under_way; /* detects a proposal that is proposed again too early */
    /* A random number that the client draws for each session, and gives when it opens, uses and closes it. A restored
     * or newly formatted cluster gives out the same session ids again, and only the token tells the sessions apart. If
     * the session has another token, the answer is NO_SESSION; until the leader has applied the session's entry, it is
     * REFUSED with BUSY. 0: not checked; nor is a session that was opened with 0 and a timeout of whole seconds. */
    uint64_t session_token;
};

/* A linearizable read. `ready` is called once: with OK when the state machine holds everything that was committed
 * before the read was made, or with NOT_LEADER, BUSY or CLOSED. `leader` is the node that leads, as far as this one
 * knows; 0: unknown. Retained until then. */
struct dgraft_read {
    void *context;
    void (*ready)(void *context, enum dgraft_status status, dgraft_node_id leader);
    struct dgraft_read *next; /* belongs to the driver */
    dgraft_index index;       /* belongs to the driver */
};

/* A transfer of leadership [§3.10]. `ended` is called once; the struct is retained until then. One transfer at a
 * time. */
struct dgraft_transfer {
    void *context;
    dgraft_node_id target; /* a voter; 0: any voter that answers, and the next if that one does not take over */
    /* DONE: `leader` leads now. NOT_LEADER: ask `leader`, if it is not 0. TRANSFERRING: another transfer is under way.
     * INVALID: there is no such voter, or none was heard lately. CHANGING: the membership changed meanwhile. EXPIRED:
     * it took longer than an election timeout, and this node still leads. DISK: this node's disk failed. UNKNOWN: the
     * node closed. */
    void (*ended)(void *context, enum dgraft_outcome how, dgraft_node_id leader);
};

/* Receives every notice of the core, with the values before and after. Called on the loop's thread; must not block or
 * call into the driver. */
struct dgraft_listener {
    void *context;
    void (*notice)(void *context, const struct dgraft_action_notice *notice);
};

enum dgraft_change_kind {
    DGRAFT_CHANGE_ADD_LEARNER = 1,
    DGRAFT_CHANGE_ADD_VOTER = 2, /* a learner at first, which is promoted once it has caught up */
    DGRAFT_CHANGE_PROMOTE = 3,   /* the same for an existing learner */
    DGRAFT_CHANGE_DEMOTE = 4,    /* a voter becomes a learner */
    DGRAFT_CHANGE_REMOVE = 5,
    DGRAFT_CHANGE_MOVE = 6 /* a member gets another address; nodes of every version understand this */
};

/* COMMITTED: the members are as requested. A new voter may still have to catch up. */
struct dgraft_change_answer {
    enum dgraft_proposal_fate fate;
    enum dgraft_outcome reason; /* for REFUSED and UNKNOWN */
    dgraft_node_id leader;      /* 0: unknown */
    const char *why;            /* for REFUSED and UNKNOWN: one sentence for people; valid during the call */
    bool outdated;              /* for REFUSED: the membership that the change was meant for is no longer in force */
};

/* A change of the members, requested from the leader. Retained until `answered`, which is called once. It is refused
 * with CHANGING while another is under way, or until the leader has committed an entry. A change that takes a member's
 * vote is refused, after two election timeouts at most, if the remaining voters that answer and have the committed
 * entries would not be a majority: nothing could be committed then until others return or catch up, and the change
 * could not be undone. */
struct dgraft_change {
    enum dgraft_change_kind kind;
    dgraft_node_id member;
    const char *address; /* of an added or moved member: "HOST:PORT"; borrowed until `answered` */
    uint64_t store;      /* of an added member: its disk id; 0: the leader records it when it first hears the member.
                            Needed for the disk of a removed member, which may not be recognized otherwise */
    void *context;
    void (*answered)(void *context, const struct dgraft_change_answer *answer);
    uint64_t id;                /* belongs to the driver */
    struct dgraft_change *next; /* belongs to the driver */
    bool force;                 /* makes the change even if too few voters answer or keep up */
    /* The membership that the change is meant for: index of its entry, and dgraft_members_checksum. If another one is
     * in force by then, a change that is already visible in it is COMMITTED, and any other is refused as outdated, so
     * a repeated request is carried out once. Index 0: any membership. */
    dgraft_index membership;
    uint32_t membership_checksum;
    dgraft_time_ns stepped_at_ns; /* belongs to the driver */
    uint64_t stepped_round;       /* belongs to the driver */
    dgraft_index stepped_commit;  /* belongs to the driver */
};

/* A client's request. To use the view after the call, take a reference to `buffer`. Take and release it where
 * dgraft_driver_turn may be called or in callbacks, but not in `apply` or `apply_durably`. */
struct dgraft_request {
    struct dgraft_client_request request;
    struct dgraft_address source;
    struct dgraft_buffer *buffer;
};

struct dgraft_request_handler {
    void *context;
    void (*request)(void *context, struct dgraft_driver *driver, const struct dgraft_request *request);
};

enum dgraft_log_level {
    DGRAFT_LOG_ERROR = 1, /* the node stops taking part, or data is in danger */
    DGRAFT_LOG_WARNING = 2,
    DGRAFT_LOG_INFO = 3, /* for example role, term and leader */
    DGRAFT_LOG_DEBUG = 4
};

/* Receives the log's lines. NULL: no log. `text` is one line without a line break. A dgraft_node calls it
 * like `apply`: commands wait for it, heartbeats do not. Beyond 2 MiB of waiting lines, further ones are only counted. */
struct dgraft_log_sink {
    void *context;
    void (*log)(void *context, enum dgraft_log_level level, const char *text);
};

/* Adds the program's own samples to the node's metrics (metrics.h), also to those that raftctl fetches. `write` returns
 * as snprintf does, and should give each sample the label `node`. Any thread calls it, beside other callbacks. */
struct dgraft_own_metrics {
    void *context;
    size_t (*write)(void *context, dgraft_node_id node, char *text, size_t text_bytes);
};

struct dgraft_driver_options {
    struct dgraft_config core; /* `self` must be the id of the directory's node, and `seed` new at every start */
    struct dgraft_fs *fs;
    const char *directory;
    struct dgraft_storage_options storage;
    /* The directory's storage, if it is already open. It is transferred, even if opening the driver fails. NULL: the
     * driver opens it. */
    struct dgraft_storage *opened;
    struct dgraft_transport *transport; /* retained until close; the driver adds the peers from the membership */
    /* The transport for clients, retained until close. The driver then refuses peers' frames on it, and clients' frames
     * on the other one. NULL: clients use the peers' transport. */
    struct dgraft_transport *client_transport;
    struct dgraft_state_machine machine;
    struct dgraft_request_handler requests; /* optional */
    struct dgraft_log_sink sink;            /* optional */
    struct dgraft_listener listener;        /* optional */
    /* Reads the clock that also gives `turn` its time. Called on any thread, to check a lease just before a read is
     * answered, and to measure writes. Required if core.lease_drift_ppm is not 0. */
    dgraft_time_ns (*clock)(void *context);
    void *clock_context;
    size_t cache_bytes_max; /* size of the memory for recent records; 0: 16 MiB. Up to core.uncommitted_bytes_max of
                               uncommitted commands are held in addition */
    size_t small_bytes;     /* payloads up to this size are copied into the record arena, larger ones are copied apart,
                               or read in place if `released` is set; 0: 1,024. Limited to 16 to 64 KiB, depending on
                               cache_bytes_max */
    uint32_t proposals_max; /* waiting or unanswered at once; 0: 65,536 */
    /* When to make a snapshot: after this many entries, or when they take this many bytes of the log and at least as
     * many as the last snapshot. While the log grows quickly and the disk has plenty of free space, they may take four
     * times as many as the last snapshot. 0 in both: only on request. core.compact_tail says how much of the log before
     * it is kept. */
    uint64_t snapshot_every;
    uint64_t snapshot_log_bytes;
    /* How much stored data to read in the background, so that damage is found while other nodes have the data; 0:
     * none. It is read in steps of 256 KiB by dgraft_driver_file_work. */
    uint64_t scrub_bytes_per_s;
    uint64_t fragment_seed; /* must differ at each start: it numbers large messages, and tells this process from others;
                               0: the driver draws it at random */
    /* The flight recorder. path NULL: no recorder; fs NULL: the one above; the driver fills in `cluster`. If its disk
     * is full or fails, the record ends, and the driver logs that and continues. */
    struct dgraft_flight_options flight;
    bool check_invariants;        /* check the core after every step, and the driver after every turn: slow; a broken
                                     rule ends the process with a message */
    uint64_t snapshot_tail_bytes; /* limit for the entries kept before a snapshot; 0: only core.compact_tail limits
                                     them */
    /* Where members are, if the log may have old addresses: see `addresses` in struct dgraft_node_options. Only ids and
     * addresses are used. Borrowed for the call; NULL: the log is right. */
    const struct dgraft_members *addresses;
    /* Memory for the messages that arrive in several datagrams, and as much for those being sent; clients get half.
     * Further messages must be sent again. 0: 64 MiB. At least 32 of the largest can arrive, and 6 be sent. */
    size_t fragmented_bytes_max;
    /* Accepts commands on any member, and forwards them to the leader: see `forward` in struct dgraft_node_options. */
    bool forward;
    struct dgraft_own_metrics metrics; /* optional */
    /* The members that should lead: see `leaders` in struct dgraft_node_options. Borrowed for the call. */
    const char *leaders;
    bool no_early_election; /* see struct dgraft_node_options */
    /* A machine with `apply_durably` keeps this much of the log before a snapshot, or a sixteenth of the snapshot's
     * size if that is more, however many entries these are. While the node is the only member, or its disk has little
     * free space, core.compact_tail and snapshot_tail_bytes apply instead. 0: they always apply. */
    uint64_t snapshot_long_tail_bytes;
};

/* Opens directory and core. Returns CONFIG if the options cannot work, or what dgraft_storage_open, dgraft_config_check
 * or dgraft_flight_open return; why names the cause. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_open(const struct dgraft_driver_options *options,
                                                      dgraft_time_ns now_ns, struct dgraft_driver **out,
                                                      struct dgraft_why *why);

/* Handles everything that arrived, was proposed or became durable since the last turn; sends, applies, and plans the
 * next write. wall_ns is the time of day; it is used only for people and for log times. */
void dgraft_driver_turn(struct dgraft_driver *driver, dgraft_time_ns now_ns, uint64_t wall_ns);

/* Returns when to call dgraft_driver_turn at the latest; 0: at once. */
dgraft_time_ns dgraft_driver_wake_at(const struct dgraft_driver *driver);

/* Returns true when a write waits for dgraft_driver_perform. The next turn after perform takes its result. */
bool dgraft_driver_write_ready(const struct dgraft_driver *driver);

/* Writes and syncs what the last turn planned, if anything. Any thread; turns may continue meanwhile. */
void dgraft_driver_perform(struct dgraft_driver *driver);

/* Returns true when dgraft_driver_file_work has work to do on snapshot files. */
bool dgraft_driver_file_work_ready(const struct dgraft_driver *driver);

/* Does a part of this work: about 1 MiB read, or written and synced. Any thread, one at a time; turns and perform may
 * continue meanwhile, and the next turn takes the result. Returns whether there was anything to do. */
bool dgraft_driver_file_work(struct dgraft_driver *driver);

/* As the functions of the same names in storage.h: they prepare segments outside of the commit path, on any thread. */
void dgraft_driver_spare(struct dgraft_driver *driver);
bool dgraft_driver_wants_spare(const struct dgraft_driver *driver);
bool dgraft_driver_lacks_room(const struct dgraft_driver *driver);
bool dgraft_driver_fill(struct dgraft_driver *driver);
bool dgraft_driver_wants_fill(const struct dgraft_driver *driver);

/* Writes the flight recorder's new notes to its file, without syncing. Does nothing if there is no recorder, or nothing
 * new. Any thread, one at a time; turns may continue meanwhile. Several times a second is enough. */
void dgraft_driver_flight_write(struct dgraft_driver *driver);

/* As dgraft_flight_save: for a process that is about to die. It may be called from a signal handler. */
void dgraft_driver_flight_save(const struct dgraft_driver *driver);

/* Queues a proposal for the next turn. Returns OK; or BUSY, TOO_LARGE, CLOSED, or MISUSE (no `answered`; it is still
 * under way; a session without a sequence, or numbers above DGRAFT_RECORD_NUMBER_MAX): the proposal is then not
 * retained, and no callback is called for it. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_propose(struct dgraft_driver *driver,
                                                         struct dgraft_proposal *proposal);

/* Proposes to open a session, as dgraft_driver_propose does, but without pieces, tag, session and sequence. When the
 * proposal is COMMITTED, position.index is the session's id. The session ends if it is unused for timeout_ns (1 to
 * DGRAFT_SESSION_TIMEOUT_MAX_NS) of the log's time, of which at most ten seconds count between two entries; or if it is
 * the one unused longest when there are 4,096 others. After UNKNOWN open another session: the first one expires. A
 * `session_token` lengthens the timeout by less than two seconds. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_session_open(struct dgraft_driver *driver,
                                                              struct dgraft_proposal *proposal, uint64_t timeout_ns);

/* Proposes to close a session, in the same way. The result is COMMITTED even if there is no such session, but see
 * `session_token`. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_session_close(struct dgraft_driver *driver,
                                                               struct dgraft_proposal *proposal, dgraft_index session);

/* Proposes to raise the version of the cluster's commands to 2 or more, in the same way. A cluster begins with version 1, and its
 * version never falls. The result is COMMITTED if the cluster has this version or a later one. It is REFUSED with
 * INVALID unless every member says, after the request, that it understands the version: `versions` in the status then
 * shows which has not. Later proposals do not wait for these answers. Afterwards a node whose machine is older stops
 * taking part, and dgraft 0.1 refuses the log. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_upgrade(struct dgraft_driver *driver, struct dgraft_proposal *proposal,
                                                         uint32_t version);

/* Returns a hash of all sessions: it is the same on all nodes that applied the same entries. Cost: linear in the size
 * of the sessions. */
uint64_t dgraft_driver_sessions_digest(const struct dgraft_driver *driver);

/* Queues a read for the next turn. Returns OK, BUSY, CLOSED, or MISUSE (no `ready`). */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_read(struct dgraft_driver *driver, struct dgraft_read *read);

/* Begins a transfer with the next turn. Returns OK; or BUSY (another one waits already), CLOSED, or MISUSE (no
 * `ended`): `ended` is then not called. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_transfer(struct dgraft_driver *driver,
                                                          struct dgraft_transfer *transfer);

/* Queues a change of the members for the next turn. Returns OK; or BUSY (1,024 others wait for their answers), CLOSED,
 * or MISUSE (no `answered`, or an unknown `kind`): `answered` is then not called. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_change(struct dgraft_driver *driver, struct dgraft_change *change);

/* Requests a snapshot of the applied state, which the next turn begins; a leader first completes one that it is
 * sending, for up to ten minutes, and a node that has only just started waits until it can. A snapshot that fails is
 * tried again. Returns OK; BUSY: one is being made or awaited; UNSUPPORTED: the state machine makes none; DAMAGED: see `keeps_snapshot` in the status; CLOSED. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_snapshot(struct dgraft_driver *driver);

/* Copies bytes of the newest snapshot's file, to make a backup that dgraft_stored_state_load and `raftctl format
 * --from` can read. *index is the last entry that the snapshot holds. If it changes between two calls, there is a newer
 * snapshot: begin again. *got is less than `size` only at the end of the file. Returns OK, GONE (no snapshot), IO, or
 * DAMAGED (it may hold a wrong state). The loop waits while the disk is read, so ask for little. Call it from callbacks,
 * or wherever dgraft_driver_turn may be called. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_copy_snapshot(struct dgraft_driver *driver, uint64_t offset,
                                                               void *bytes, size_t size, size_t *got,
                                                               dgraft_index *index, struct dgraft_why *why);

/* Answers a request, at once or later. The answer may be lost on the way. answer->payload is borrowed. Call it from
 * callbacks, also from `apply`, or wherever dgraft_driver_turn may be called. */
void dgraft_driver_answer(struct dgraft_driver *driver, const struct dgraft_address *to,
                          const struct dgraft_client_answer *answer);

/* Statistics of sessions since the start. */
struct dgraft_sessions_stats {
    uint64_t open; /* now */
    uint64_t opened;
    uint64_t closed;
    uint64_t expired;
    uint64_t evicted;   /* to make room for others */
    uint64_t repeated;  /* commands not applied again, because an earlier try had been */
    uint64_t forgotten; /* commands not applied, because their sequences were too old to check */
    uint64_t unknown;   /* commands not applied, because there was no such session */
};

/* Statistics of snapshots since the start. */
struct dgraft_snapshots_stats {
    uint64_t made;
    uint64_t received;  /* received completely from a leader */
    uint64_t installed; /* of the received ones: those that replaced the log */
    uint64_t chunks_sent;
    uint64_t chunks_stored;
    uint64_t failed; /* attempts that failed: no memory, no space, or damaged in transit */
};

/* Whether a node is healthy, and if not, the first reason. */
enum dgraft_health {
    DGRAFT_HEALTH_OK = 1,           /* it has caught up, and has heard a leader lately; a leader: a majority */
    DGRAFT_HEALTH_POISONED = 2,     /* it takes no part */
    DGRAFT_HEALTH_NO_LEADER = 3,    /* it knows no leader, or has not heard it lately */
    DGRAFT_HEALTH_NOT_ACCEPTED = 4, /* it is not a member, or the members do not count its disk */
    DGRAFT_HEALTH_CATCHING_UP = 5,  /* it replays or repairs its log, awaits a snapshot, or lags by seconds */
    DGRAFT_HEALTH_STUCK = 6,        /* a function of the program has been running for seconds */
    DGRAFT_HEALTH_DIFFERS = 7,    /* its state differs from the saved one, or from a member's and no majority has it */
    DGRAFT_HEALTH_DISK_HANGS = 8, /* a write has lasted for core.write_stall_ns, or holds the node up for seconds */
    DGRAFT_HEALTH_NOT_COMMITTING = 9, /* it leads, and too few voters have stored anything for longer than that */
    DGRAFT_HEALTH_UNHEARD = 10,       /* it hears its leader, which does not hear it */
    DGRAFT_HEALTH_STATE_LOST = 11,    /* see dgraft_replica_state_lost */
    DGRAFT_HEALTH_NOT_STORED = 12,    /* see dgraft_replica_not_stored */
    DGRAFT_HEALTH_WRITES_WAIT = 13    /* it leads, and its log has waited for a snapshot for core.write_stall_ns */
};

/* A difference between members that have applied the same entries. */
struct dgraft_difference {
    dgraft_node_set members;  /* those that differ from this node; 0: there is no difference */
    dgraft_node_set minority; /* those that differ from what a majority has; 0: no majority is known to agree */
    dgraft_index first;       /* the difference was first seen in these entries */
    dgraft_index last;
};

/* What a node has found by comparing. A member is forgotten when it is started again. */
struct dgraft_comparison {
    dgraft_index compared; /* the newest entry at which this node has compared itself with another; 0: none */
    /* The answers to commands differ. That may be harmless: an answer may be a struct with unset padding. */
    struct dgraft_difference results;
    struct dgraft_difference states; /* the digests differ: a fault. It ends when they are equal again */
    dgraft_index
        load_differs; /* the state loaded from the snapshot at this entry lacks the saved digest; 0: no fault */
    char why[DGRAFT_WHY_BYTES]; /* describes the worst of these; empty if nothing differs */
};

struct dgraft_driver_status {
    struct dgraft_core_status core;
    struct dgraft_identity identity;
    struct dgraft_members members;
    uint32_t generation;
    uint64_t refused[DGRAFT_REFUSAL_TOTAL]; /* frames and datagrams that were dropped, by enum dgraft_refusal */
    struct dgraft_address refused_last;     /* where the newest of them came from */
    struct dgraft_transport_stats transport;
    uint64_t datagram_bytes;                        /* the largest datagram to peers; udp adapts it to their paths */
    struct dgraft_transport_stats client_transport; /* zero if clients use the peers' transport */
    bool sealed;                                    /* datagrams are encrypted and authenticated */
    struct dgraft_fragments_stats fragments;
    struct dgraft_storage_stats storage;
    struct dgraft_sessions_stats sessions;
    struct dgraft_snapshots_stats snapshots;
    uint64_t frames_sent;
    uint64_t frames_received;
    uint64_t frames_overheard; /* frames for other peers, on a transport that sends to all; not counted as refused */
    uint64_t proposals;        /* accepted since the start */
    uint64_t proposals_waiting;
    uint64_t cache_bytes;
    bool damage_found; /* the storage was damaged when it was last opened, even if that is repaired now */
    uint64_t reopened; /* how often the storage was opened again because of damage */
    uint64_t turns;
    uint64_t steps;
    uint64_t scrub_found; /* damage that was found in the background */
    bool poisoned;
    struct dgraft_why poisoned_why;
    bool waits_for_room; /* poisoned only because the disk is full: the node continues when there is space */
    uint64_t came_back;  /* how often it continued after that */
    bool records;        /* there is a flight recorder */
    struct dgraft_flight_stats flight;
    dgraft_time_ns poisoned_at_ns; /* when the node was poisoned; 0: it is not */
    bool lacks_room; /* the disk has no space for another segment, while writes continue until the current one is full;
                        or it has none for the snapshot that the leader sends, or that SQLite's log waits for */
    /* Members whose disks belong to another cluster of the same name, heard within a few election timeouts. This node
     * ignores them. Such a member needs a new directory (dgraft_node_format_replacement). */
    dgraft_node_set strangers;
    /* A member that remembers another disk for this node's id; 0: none has reported that. This node's disk is new, and
     * was formatted for an initial member although the cluster exists already, so it does not vote.
     * dgraft_node_format_replacement makes a disk that can. */
    dgraft_node_id remembered_by;
    uint64_t understood; /* features that every member understands: bits of enum dgraft_understands (frame.h) */
    uint32_t keys[2];    /* names of the keys (dgraft_key_name): datagrams are sealed with the first; 0: none */
    /* The newest attempt to make a snapshot failed. False again once there is a newer snapshot. */
    bool snapshot_failed;
    /* The node is poisoned because its files were deleted, or are too damaged to be opened again. The state machine's
     * memory may then be the last copy of the data. */
    bool files_lost;
    bool healthy; /* `health` is OK */
    enum dgraft_health health;
    char unhealthy_why[DGRAFT_WHY_BYTES]; /* one sentence; empty if the node is healthy */
    /* Members that this node has not heard for five seconds, or four election timeouts if that is longer. With udp every
     * node watches all others. With other transports the leader does, and a follower watches only its leader. */
    dgraft_node_set silent;
    dgraft_node_set unresolved;                     /* members whose names this node cannot look up */
    dgraft_time_ns heard_at_ns[DGRAFT_MEMBERS_MAX]; /* of each of `members`; 0: never, or it is this node */
    dgraft_time_ns at_ns;                           /* when this status was made, by the same clock */
    uint32_t version;                               /* of the cluster's commands, as far as this node has applied */
    /* For each of `members`: the newest version that it understands; 0: it has not reported that within some seconds,
     * because it is down or runs dgraft 0.1. */
    uint32_t versions[DGRAFT_MEMBERS_MAX];
    uint32_t own_version;       /* the same for this node */
    bool too_old;               /* this node is poisoned because its cluster has a later version than that */
    uint64_t log_time_ahead_ns; /* how far the log's time is ahead of this node's time of day */
    struct dgraft_comparison comparison;
    bool removed;       /* this node was a member; `health` is NOT_ACCEPTED */
    bool restart_helps; /* it is poisoned, and a new process may take part again; for liveness probes */
    /* Members that run, but are known not to store or vote, this node included. A leader also lists followers that do
     * not answer or store nothing. */
    dgraft_node_set unfit;
    dgraft_time_ns disk_wait_ns;   /* for how long a write has been waiting for the disk; 0: none is */
    dgraft_time_ns commit_wait_ns; /* of a leader: for how long entries have been waiting while none was committed */
    /* This node knows that its state is wrong, from this entry on at the earliest: it is in the minority, or has loaded
     * another state than was saved. It then avoids leading, makes no backup, and sends no snapshot that may be wrong.
     * 0: it is not known to be wrong. */
    dgraft_index wrong_from;
    bool keeps_snapshot;           /* for that reason it makes no snapshot, until its log grows too long */
    uint64_t reads_waiting;        /* that a turn has taken */
    struct dgraft_history history; /* all zero until there is a snapshot */
    struct dgraft_leaders leaders; /* from the options */
    bool stands_in;                /* the leader is not in that list, and hands over when it can */
    bool majority_lacks_room;      /* as in replica.h */
    dgraft_index leader_commit;    /* as the leader has last told it; UINT64_MAX: it sends a snapshot */
    struct dgraft_history_spans earlier_history; /* before the gaps that precede `history` */
    uint64_t keep_log_ns;                        /* from the options */
    uint64_t history_missing_ns;                 /* how much of that time lies in a gap, or before the history */
    bool room_is_short; /* the next snapshot would not fit, or a state on a disk has less free space than a segment */
    /* For how long the log has taken no entries, because a snapshot must make room on the disk first; 0: it takes them. */
    dgraft_time_ns snapshot_wait_ns;
    /* During that wait: what hinders the snapshot, and what to do, as a static text. NULL: it only takes its time. */
    const char *snapshot_hindrance;
    dgraft_node_set diverted; /* members to which this node sends at another address than the listed one */
    /* Follows the clock while this node's log, or a voter's, waits for a snapshot that has advanced within the write-stall
     * time. 0: that has never happened. */
    dgraft_time_ns snapshot_advanced_at_ns;
    /* Counts appends of which this node did not take all entries, and its commands that the leader refused as BUSY. Both
     * are sent again. */
    uint64_t entries_refused;
    /* This node's files take more of its volume than is free, and other files take less than an eighth of it. If space is
     * short, the volume is too small. */
    bool own_files_fill;
};
void dgraft_driver_status(const struct dgraft_driver *driver, struct dgraft_driver_status *status);

/* Answers everything that waits (UNKNOWN, REFUSED, CLOSED), marks the floor and closes the directory.
 * dgraft_driver_perform must not be running. The transport stays open. NULL is ignored. */
void dgraft_driver_close(struct dgraft_driver *driver);

/* Frees the driver without writing anything, as if the process had been killed. It calls no callbacks except save_end
 * and load_drop. Close the transports without a flush, because the memory of queued pieces is freed. For simulators. */
void dgraft_driver_abandon(struct dgraft_driver *driver);

#ifdef __cplusplus
}
#endif
#endif
