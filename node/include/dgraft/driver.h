/* The driver joins core, wire and storage, without threads, sockets or clock. dgraft_node and the simulator use it.
 *
 *     loop: dgraft_driver_turn(driver, now, wall);
 *           if (dgraft_driver_write_ready(driver)) call dgraft_driver_perform, here or on another thread
 *           if (dgraft_driver_file_work_ready(driver)) call dgraft_driver_file_work, on a third thread
 *           wait until dgraft_driver_wake_at, a datagram, a proposal, or the end of perform or file_work
 *
 * One thread, the loop's, calls every function whose comment does not allow other threads. Any thread may make requests
 * (propose, read, change, transfer, snapshot, sessions, upgrade); the next turn handles them. Callbacks come from
 * within open, turn and close, unless a comment says otherwise. Memory is bounded: if a queue is full, further requests
 * are refused. */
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
    uint32_t size; /* `apply` finds 0, and sets the answer's size: at most DGRAFT_SESSION_ANSWER_BYTES_MAX */
    uint8_t bytes[DGRAFT_SESSION_ANSWER_BYTES_MAX] __attribute__((aligned)); /* aligned for any type */
};

/* A committed entry that is handed to the state machine. */
struct dgraft_applied {
    struct dgraft_position position;
    uint16_t tag;           /* the proposal's `tag` */
    const uint8_t *payload; /* contiguous view, valid during the call */
    uint32_t payload_bytes;
    /* The time of day when the command was proposed, by the clocks of a majority; the same on every node. Log time
     * never falls: while it is ahead of those clocks, it advances at 63/64 of their speed. */
    uint64_t log_time_ns;
    dgraft_index session; /* 0: the command belongs to no session */
    uint64_t sequence;    /* the command's number in the session */
    /* For a command of a session, `apply` writes the answer for retries here. NULL for other commands, and in
     * `apply_durably`. */
    struct dgraft_remembered *remembered;
    /* The proposal's `context`, if the command was proposed on this node since its last start; otherwise NULL. */
    void *proposal;
    /* The cluster's command version at this entry, 1 or more; the same on every node. */
    uint32_t version;
};

struct dgraft_snapshot_writer; /* opaque */
struct dgraft_feed_ring;

/* Adds bytes to the snapshot being made. Returns false if there is no memory; the snapshot is then abandoned. */
bool dgraft_snapshot_write(struct dgraft_snapshot_writer *writer, const void *bytes, size_t size);

/* The result of `save_piece` in struct dgraft_state_stream. */
enum dgraft_save_step {
    DGRAFT_SAVE_MORE = 1,   /* more pieces follow */
    DGRAFT_SAVE_DONE = 2,   /* this was the last piece */
    DGRAFT_SAVE_FAILED = 3, /* no snapshot can be made this time */
    DGRAFT_SAVE_WAIT = 4    /* another thread or process is still writing: call again soon */
};

/* Writes and reads the state in pieces, for a state machine that is too large to be held in memory twice. The loop
 * continues between the pieces, and the node holds at most 1 MiB and one piece in memory. All functions are called on
 * the loop's thread, with the machine's context. */
struct dgraft_state_stream {
    /* Begins to write the state as it is after the last command applied. Commands are applied between the pieces, and
     * must not show in them: keep a copy of what they change. Returns a pointer that save_piece, save_is_urgent and
     * save_end receive as `saving`; NULL if no snapshot can be made this time. One snapshot is written at a time. */
    void *(*save_begin)(void *context);
    /* Writes the next piece with dgraft_snapshot_write: at least one byte unless it is the last piece, best 64 KiB to 1
     * MiB. It is called when less than 1 MiB is still to be written to the disk, and within 50 ms after WAIT. */
    enum dgraft_save_step (*save_piece)(void *context, void *saving, struct dgraft_snapshot_writer *writer);
    /* Ends the save that save_begin began. The driver may call this before the last piece: if the disk is full, a
     * leader's snapshot is installed, or the node closes. */
    void (*save_end)(void *context, void *saving);

    /* Begins to read a state of `size` bytes, which save_piece wrote on this or another node. The machine's own state
     * stays in use meanwhile, and commands are applied to it. Returns a pointer that load_piece, load_take and
     * load_drop receive as `loading`; NULL if it cannot begin now: the driver tries again later, or, during a start,
     * the start fails. One state is read at a time. */
    void *(*load_begin)(void *context, uint64_t size);
    /* Reads the next bytes of the state. `bytes` is a view of any size, valid during the call. Returns false if the
     * bytes are invalid, or, with errno set to ENOMEM, if there is no memory: the start then fails, or the running node
     * halts. */
    bool (*load_piece)(void *context, void *loading, const uint8_t *bytes, size_t size);
    /* Replaces the machine's state with the state that load_piece has read, and ends the load. It is called when all
     * bytes have arrived, and the loop waits for it. Returns false as load_piece does. */
    bool (*load_take)(void *context, void *loading);
    /* Ends the load that load_begin began, and discards the bytes that were read. */
    void (*load_drop)(void *context, void *loading);

    /* The remaining three functions are for a machine that bounds its memory. */

    /* Returns whether the copies kept for save_piece take too much memory. While it returns true, the node goes on
     * writing the snapshot, but applies no commands. May be NULL. */
    bool (*save_is_urgent)(void *context, void *saving);
    /* Returns true if the machine freed a part of its own state to make space for a snapshot that it was loading, and
     * that state has not been replaced. The node's state is then not compared with other members'. If the load has
     * ended, the node applies no commands until it has called state_clear and rebuilt the state from its own snapshot
     * and log, as a start does. May be NULL. */
    bool (*state_is_lost)(void *context);
    /* Returns the machine to its state before the first command. Required if state_is_lost is set. */
    void (*state_clear)(void *context);
};

/* The last-applied position of a state machine that is durable by itself. Store it unchanged. All zero: nothing is
 * applied yet. */
struct dgraft_bookmark {
    uint64_t cluster;                /* the cluster's number */
    uint64_t store;                  /* the node's disk id */
    struct dgraft_position position; /* the last entry that was applied */
    /* The log time of the entry at `position`. It distinguishes this cluster from one that was created again under the
     * same name. */
    uint64_t log_time_ns;
};

/* The value that a state machine's `digest` returns if it fails. Its bytes spell "nodigest". */
#define DGRAFT_NO_DIGEST UINT64_C(0x7473656769646f6e)

/* The user's state machine. None of these functions may call dgraft_driver_turn. In a dgraft_node, another thread may
 * use the driver while `apply` or `apply_durably` runs. These two may therefore only make requests and call
 * dgraft_driver_answer. No exception and no longjmp may leave a function of the state machine, or any other callback:
 * locks, files and memory would not be released. */
struct dgraft_state_machine {
    void *context;
    /* Applies committed commands in order. Each command is applied once per start: after a restart, the commands that
     * the newest snapshot does not hold are applied again. A command of a session is applied only if its sequence was
     * not applied before. This function cannot fail: a state machine that cannot continue must end its process. */
    void (*apply)(void *context, const struct dgraft_applied *entries, size_t count);
    /* Writes all of the state, as it is after the last command applied, with dgraft_snapshot_write. Equal states may
     * give different bytes. Returns false if no snapshot can be made this time. The loop waits for this function. NULL:
     * this state machine makes no snapshots. */
    bool (*snapshot)(void *context, struct dgraft_snapshot_writer *writer);
    /* Replaces all of the state with `bytes`, which `snapshot` wrote on this or another node: a view during the call.
     * It is called during a start, before anything is applied, and when this node is so far behind that its leader
     * sends a snapshot. Returns false if it fails: the start then fails, or the running node halts. NULL: this state
     * machine reads no snapshots. */
    bool (*restore)(void *context, const uint8_t *bytes, size_t size);
    /* Streams the state in pieces. If set, `snapshot` and `restore` are not used, and the stream's first seven
     * functions are required. Retained until close. */
    const struct dgraft_state_stream *stream;
    /* Set this instead of `apply` for a state machine that is durable by itself, such as a database. It applies the
     * commands and replaces the stored bookmark in one transaction. With count 0 there is only the bookmark to store.
     * After a restart, applying continues after the newest bookmark, and a snapshot is read only if it is newer.
     * `remembered` is always NULL: store the answers for retries in the database, by the bookmark's `cluster` and the
     * position of the entry, which the answer to a retry names. */
    void (*apply_durably)(void *context, const struct dgraft_applied *entries, size_t count,
                          const struct dgraft_bookmark *bookmark);
    /* The bookmark that `apply_durably` stored last. Opening the driver returns FOREIGN if the bookmark does not fit
     * the log. */
    struct dgraft_bookmark bookmark;
    /* Returns a hash of the state after the last command applied: equal for equal states, in every build of the program
     * that understands command version `version`. Members compare the hash about once a second, and less often if that
     * would take more than a twentieth of their time. The hash is also saved with each snapshot, and checked after
     * loading. This function is called like `apply`, and returns DGRAFT_NO_DIGEST if it fails. NULL: members compare
     * only the answers in `remembered`. */
    uint64_t (*digest)(void *context, uint32_t version);
    /* The newest command version that the machine understands: see dgraft_driver_upgrade. 0 means 1. */
    uint32_t version;
    const struct dgraft_machine_extension *extension; /* belongs to replica.h: leave it NULL */
    /* Returns about how many bytes a snapshot would have now; 0: unknown. It must be quick. The driver uses the figure
     * to judge whether the next snapshot fits on the disk. If the figure has fallen to a quarter of the last snapshot's
     * size, and that is 1 MiB or more, a new snapshot is made soon to free disk space, unless snapshots are made only
     * on request. NULL: a state that has shrunk causes no early snapshot. */
    uint64_t (*state_bytes)(void *context);
    struct dgraft_feed_ring *feed; /* belongs to replica.h and raftd: leave it NULL */
    /* The command version that a new cluster begins with, if this node is its first leader. 0 means 1. No member is
     * asked, so every initial member must understand it. Restored clusters keep their version. */
    uint32_t first_version;
};

/* The outcome of a proposal, or of a change of the members. */
enum dgraft_proposal_fate {
    DGRAFT_PROPOSAL_COMMITTED = 1, /* committed, and applied here */
    DGRAFT_PROPOSAL_REFUSED = 2,   /* never appended: it will never take effect */
    /* The proposal may or may not take effect. It was appended or forwarded; then leadership was lost, a snapshot
     * arrived, or the node halted, opened its storage again or closed. With the reason DONE, the command is committed,
     * but this node's state has diverged, so its result is withheld: a retry on another node gets the right one. */
    DGRAFT_PROPOSAL_UNKNOWN = 3,
    /* The session is closed, has expired or was never opened: open a new one. This try has no effect. It is unknown
     * whether an earlier try with the same sequence had one. */
    DGRAFT_PROPOSAL_NO_SESSION = 4,
    /* The sequence is 64 or more behind the newest that the session has applied. This try has no effect. It is unknown
     * whether an earlier try with the same sequence had one. */
    DGRAFT_PROPOSAL_FORGOTTEN = 5
};

struct dgraft_proposal_answer {
    enum dgraft_proposal_fate fate;
    enum dgraft_outcome reason;      /* for REFUSED and UNKNOWN */
    struct dgraft_position position; /* for COMMITTED and UNKNOWN */
    dgraft_node_id leader;           /* 0: unknown */
    /* For COMMITTED in a session: an earlier try was applied, and this one was not. `position` is then that of the
     * earlier try. Also set for an upgrade to a version that the cluster has already. */
    bool repeated;
    /* The state machine's answer to a command of a session: a view during the call. NULL outside of sessions. */
    const struct dgraft_remembered *remembered;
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
    const struct iovec *pieces; /* the command's payload */
    size_t piece_count;
    uint16_t tag;  /* passed to `apply` with the payload */
    void *context; /* passed to `apply` as `proposal`, and to `answered` and `released` */
    void (*answered)(void *context, const struct dgraft_proposal_answer *answer);
    /* Optional. If set, a large payload is read in place. Called once, when the driver no longer needs the payload. */
    void (*released)(void *context);
    /* The client's session [§6.3]; 0: none. A command with a given session and sequence is applied once, however often
     * it is proposed and on whichever node, and each try gets the same answer. Up to 64 sequences may be in flight, in
     * any order. */
    dgraft_index session;
    /* The command's number in the session, from 1 on. Each command has its own number, and a retry keeps it. */
    uint64_t sequence;
    struct dgraft_proposal *next; /* belongs to the driver */
    enum dgraft_entry_kind kind;  /* belongs to the driver */
    uint32_t made_bytes;          /* belongs to the driver */
    uint8_t made[16];             /* belongs to the driver: bytes that it puts before the payload */
    uint64_t under_way;           /* belongs to the driver: detects a proposal that is proposed again while in flight */
    /* A random number that the client draws for each session, and gives when it opens, uses and closes it. A restored
     * or newly formatted cluster gives out the same session ids again, and only the token tells the sessions apart. If
     * the session has another token, the answer is NO_SESSION; until the leader has applied the session's entry, it is
     * REFUSED with BUSY. The token is not checked if it is 0, or if the session was opened with token 0 and a timeout
     * of whole seconds. */
    uint64_t session_token;
};

/* A linearizable read. `ready` is called once: with OK when the state machine holds everything that was committed
 * before the read was made, or with NOT_LEADER, BUSY, CLOSED, or DAMAGED if the state has diverged. `leader` is the
 * node that leads, as far as this one knows; 0: unknown. The struct is retained until `ready` is called. */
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
    /* Receives the result. DONE: `leader` leads now. NOT_LEADER: ask `leader`, if it is not 0. TRANSFERRING: another
     * transfer is in progress. INVALID: the target is not a voter, or, with target 0, no other voter was heard lately.
     * CHANGING: the membership changed meanwhile. EXPIRED: no voter took over within an election timeout, or this node
     * stepped down first; it still leads if `leader` names it. DISK: this node has halted. UNKNOWN: the node closed, or
     * opened its storage again. */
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
    DGRAFT_CHANGE_ADD_VOTER = 2, /* adds a learner, which is promoted once it has caught up */
    DGRAFT_CHANGE_PROMOTE = 3,   /* an existing learner becomes a voter once it has caught up */
    DGRAFT_CHANGE_DEMOTE = 4,    /* a voter becomes a learner */
    DGRAFT_CHANGE_REMOVE = 5,
    DGRAFT_CHANGE_MOVE = 6 /* a member gets another address; nodes of every version understand this */
};

/* The answer to a change of the members. COMMITTED means that the members are as requested, though a new voter may
 * still have to catch up. */
struct dgraft_change_answer {
    enum dgraft_proposal_fate fate;
    enum dgraft_outcome reason; /* for REFUSED and UNKNOWN */
    dgraft_node_id leader;      /* 0: unknown */
    const char *why;            /* for REFUSED and UNKNOWN: one sentence for people; valid during the call */
    bool outdated;              /* for REFUSED: the membership that the change was meant for is no longer current */
    bool lasting;               /* for REFUSED: the change is impossible for as long as the members stay the same */
};

/* A change of the members, requested from the leader. Retained until `answered`, which is called once. It is refused
 * with CHANGING while another is in progress, or until the leader has committed an entry of its own term. A change that
 * removes or demotes a voter is refused, after two election timeouts at most, if the remaining voters that answer and
 * have the committed entries would not be a majority: nothing could be committed then until others return or catch up,
 * and the change could not be undone. */
struct dgraft_change {
    enum dgraft_change_kind kind;
    dgraft_node_id member;
    /* The address of an added or moved member: "HOST:PORT". Borrowed until `answered`. */
    const char *address;
    /* The disk id of an added member; 0: the leader records the id when it first hears the member. Set it when adding
     * the disk of a removed member, which may not be recognized otherwise. */
    uint64_t store;
    void *context;
    void (*answered)(void *context, const struct dgraft_change_answer *answer);
    uint64_t id;                /* belongs to the driver */
    struct dgraft_change *next; /* belongs to the driver */
    /* Makes the change even if too few voters answer or keep up, or if it moves the leader while a member's dgraft
     * version would then send only to the new address. */
    bool force;
    /* The index of the entry with the membership that the change is meant for; 0: any membership. If another membership
     * is current by then, a change that is already visible in it is COMMITTED, and any other is refused as outdated. So
     * a repeated request is carried out once. */
    dgraft_index membership;
    uint32_t membership_checksum; /* dgraft_members_checksum of the membership at index `membership` */
    dgraft_time_ns stepped_at_ns; /* belongs to the driver */
    uint64_t stepped_round;       /* belongs to the driver */
    dgraft_index stepped_commit;  /* belongs to the driver */
};

/* A client's request. Its payload is a view during the call. To use the payload later, take a reference to `buffer`.
 * Take and release the reference where dgraft_driver_turn may be called or in callbacks, but not in `apply` or
 * `apply_durably`. */
struct dgraft_request {
    struct dgraft_client_request request;
    struct dgraft_address source;
    struct dgraft_buffer *buffer;
};

/* Receives clients' requests. Answer them with dgraft_driver_answer. */
struct dgraft_request_handler {
    void *context;
    void (*request)(void *context, struct dgraft_driver *driver, const struct dgraft_request *request);
};

enum dgraft_log_level {
    DGRAFT_LOG_ERROR = 1, /* the node halts, or data is in danger */
    DGRAFT_LOG_WARNING = 2,
    DGRAFT_LOG_INFO = 3, /* for example role, term and leader */
    DGRAFT_LOG_DEBUG = 4
};

/* Receives diagnostic messages; a driver logs none if `log` is NULL. `text` is one line without a line break. A
 * dgraft_node calls `log` like `apply`: commands wait for it, heartbeats do not. If 1 MiB of lines is waiting, further
 * ones are dropped and counted; for warnings and errors the limit is 2 MiB. */
struct dgraft_log_sink {
    void *context;
    void (*log)(void *context, enum dgraft_log_level level, const char *text);
};

/* Adds the program's own samples to the node's metrics (metrics.h), also to those that raftctl fetches. `write` returns
 * as snprintf does, and should give each sample the label `node`. `text` is NULL if text_bytes is 0. Any thread may
 * call `write`, even while other callbacks run. */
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
    /* Retained until close; the driver adds the peers from the membership. Seal it (sealing.h), or open it with
     * `loopback_only`. */
    struct dgraft_transport *transport;
    /* The transport for clients, retained until close. The driver then refuses peers' frames on it, and clients' frames
     * on `transport`. NULL: clients use the peers' transport. */
    struct dgraft_transport *client_transport;
    struct dgraft_state_machine machine;
    struct dgraft_request_handler requests; /* optional */
    struct dgraft_log_sink sink;            /* optional */
    struct dgraft_listener listener;        /* optional */
    /* Reads the clock that also gives `turn` its time. Called on any thread, to check a lease just before a read is
     * answered, and to measure writes. Required if core.lease_drift_ppm is not 0. */
    dgraft_time_ns (*clock)(void *context);
    void *clock_context;
    /* The size of the memory for recent records; 0: 16 MiB. Up to core.uncommitted_bytes_max of uncommitted commands
     * are held in addition. */
    size_t cache_bytes_max;
    /* Payloads up to this size are copied into the record arena. A larger one is copied into a buffer of its own, or
     * read in place if its proposal has `released`. 0: 1,024. The driver caps the value at a limit that is between 16
     * and 64 KiB, depending on cache_bytes_max. */
    size_t small_bytes;
    /* How many proposals may be queued or unanswered at once, and how many reads may be queued. Further ones are
     * refused as BUSY. 0: 65,536. */
    uint32_t proposals_max;
    /* Makes a snapshot after this many entries; 0: the number of entries does not matter. If snapshot_log_bytes is 0,
     * too, snapshots are made only on request. core.compact_tail says how much of the log before a snapshot is kept. */
    uint64_t snapshot_every;
    /* Makes a snapshot when the entries since the last one take this many bytes of the log, and at least as many as
     * that snapshot. While the log grows quickly and the disk has plenty of free space, they may take four times as
     * many as that snapshot. 0: the size of the log does not matter. */
    uint64_t snapshot_log_bytes;
    /* How many bytes of stored data to read per second in the background, so that damage is found while other nodes
     * have the data; 0: none. dgraft_driver_file_work reads them in steps of 256 KiB. */
    uint64_t scrub_bytes_per_s;
    /* A number that must differ at each start. The driver numbers large messages with it, and peers distinguish this
     * process from others by it. 0: the driver draws it at random. */
    uint64_t fragment_seed;
    /* The flight recorder's options. If `path` is NULL, there is no recorder. If `fs` is NULL, the driver's file system
     * is used. The driver fills in `cluster`. If the recorder's disk is full or fails, the record ends, and the driver
     * logs that and continues. */
    struct dgraft_flight_options flight;
    /* Checks the core after every step, and the driver after every turn, which is slow. A broken invariant ends the
     * process with a message. */
    bool check_invariants;
    /* Limits the bytes of the entries that are kept before a snapshot; 0: only core.compact_tail limits them. */
    uint64_t snapshot_tail_bytes;
    /* The members' current addresses, if the log may have old ones: see `addresses` in struct dgraft_node_options. Only
     * ids and addresses are used. Borrowed for the call; NULL: the addresses in the log are used. */
    const struct dgraft_members *addresses;
    /* The memory for messages that arrive in several datagrams; the same amount is used for those being sent. Clients
     * get half. Messages that do not fit must be sent again. 0: 64 MiB. Any other value is raised so that 32 messages
     * of the largest size can arrive, and 6 be sent. */
    size_t fragmented_bytes_max;
    /* Accepts commands on any member, and forwards them to the leader: see `forward` in struct dgraft_node_options. */
    bool forward;
    struct dgraft_own_metrics metrics; /* optional */
    /* The members that should lead: see `leaders` in struct dgraft_node_options. Borrowed for the call. */
    const char *leaders;
    /* Ignores reports that the leader's port is closed: see `no_early_election` in struct dgraft_node_options. */
    bool no_early_election;
    /* A machine with `apply_durably` keeps this much of the log before a snapshot, or a sixteenth of the snapshot's
     * size if that is more, however many entries these are. While the node is the only member, or its disk has little
     * free space, core.compact_tail and snapshot_tail_bytes apply instead. 0: those two apply.
     * For a day after a request of `raftctl archive`, any machine keeps such a tail of snapshot_tail_bytes or more. */
    uint64_t snapshot_long_tail_bytes;
};

/* Opens the directory, loads its snapshot and starts the core. Returns OK; CONFIG if the options cannot work; FOREIGN
 * if the directory belongs to another node, or the bookmark does not fit the log; DAMAGED if data is lost that no other
 * node can supply; NO_MEMORY; or another error, such as those of dgraft_storage_open, dgraft_config_check and
 * dgraft_flight_open. `why` names the cause. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_open(const struct dgraft_driver_options *options,
                                                      dgraft_time_ns now_ns, struct dgraft_driver **out,
                                                      struct dgraft_why *why);

/* Handles everything that arrived, was proposed or became durable since the last turn; sends, applies, and plans the
 * next write. wall_ns is the time of day; it is used for log times, for storage.keep_log_ns and for reports, but not
 * for the protocol's timeouts. */
void dgraft_driver_turn(struct dgraft_driver *driver, dgraft_time_ns now_ns, uint64_t wall_ns);

/* Returns when to call dgraft_driver_turn at the latest; 0: at once. */
dgraft_time_ns dgraft_driver_wake_at(const struct dgraft_driver *driver);

/* Returns true when a write waits for dgraft_driver_perform. The next turn after perform takes its result. */
bool dgraft_driver_write_ready(const struct dgraft_driver *driver);

/* Performs and syncs the write that a turn has planned, if there is one. Any thread; turns may continue meanwhile. */
void dgraft_driver_perform(struct dgraft_driver *driver);

/* Returns true when dgraft_driver_file_work has work to do, such as writing a snapshot or scrubbing. */
bool dgraft_driver_file_work_ready(const struct dgraft_driver *driver);

/* Does one step of the work on files, such as writing a snapshot or scrubbing: it reads, or writes and syncs, about 1
 * MiB. Any thread, one at a time; turns and perform may continue meanwhile, and the next turn takes the result. Returns
 * whether there was anything to do. */
bool dgraft_driver_file_work(struct dgraft_driver *driver);

/* Prepares the next segment outside of the commit path, as dgraft_storage_spare does. Any thread. */
void dgraft_driver_spare(struct dgraft_driver *driver);

/* Returns whether dgraft_driver_spare should be called, because the log has begun a new segment. Any thread. */
bool dgraft_driver_wants_spare(const struct dgraft_driver *driver);

/* Returns whether the disk lacks the space for the next segment, or a write has failed for lack of disk space, file
 * descriptors or memory, as dgraft_storage_lacks_room does. Call dgraft_driver_spare again every second to find out
 * when that has ended. Any thread. */
bool dgraft_driver_lacks_room(const struct dgraft_driver *driver);

/* Does one step towards storage.spares prepared segments, as dgraft_storage_fill does. Call it while the node is idle.
 * Any thread, one at a time. Returns whether there is more to do. */
bool dgraft_driver_fill(struct dgraft_driver *driver);

/* Returns whether dgraft_driver_fill has work to do. Any thread. */
bool dgraft_driver_wants_fill(const struct dgraft_driver *driver);

/* Writes the flight recorder's new events to its file, without syncing. Does nothing if there is no recorder, or
 * nothing new. Any thread, one at a time; turns may continue meanwhile. Several times a second is enough. */
void dgraft_driver_flight_write(struct dgraft_driver *driver);

/* Writes the flight recorder's remaining events for a process that is about to die, as dgraft_flight_save does. It may
 * be called from a signal handler. */
void dgraft_driver_flight_save(const struct dgraft_driver *driver);

/* Queues a proposal for the next turn. Returns OK, BUSY, TOO_LARGE, CLOSED or MISUSE. MISUSE means that `answered` is
 * NULL, the proposal is still in flight, it has a session but no sequence, or one of these two exceeds
 * DGRAFT_RECORD_NUMBER_MAX. After an error the proposal is not retained, and no callback is called for it. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_propose(struct dgraft_driver *driver,
                                                         struct dgraft_proposal *proposal);

/* Proposes to open a session, as dgraft_driver_propose does, but without pieces, tag, session and sequence. When the
 * proposal is COMMITTED, position.index is the session's id. The session ends if it is unused for timeout_ns (1 to
 * DGRAFT_SESSION_TIMEOUT_MAX_NS) of log time, of which at most ten seconds count between two entries. It also ends if
 * it is the least recently used of 4,096 sessions and another one is opened. After UNKNOWN, open another session: the
 * first one expires. A `session_token` lengthens the timeout by less than two seconds. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_session_open(struct dgraft_driver *driver,
                                                              struct dgraft_proposal *proposal, uint64_t timeout_ns);

/* Proposes to close a session, as dgraft_driver_propose does, but without pieces, tag, session and sequence in the
 * proposal. The result is COMMITTED even if there is no such session, but see `session_token`. Returns MISUSE if
 * `session` is 0 or exceeds DGRAFT_RECORD_NUMBER_MAX. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_session_close(struct dgraft_driver *driver,
                                                               struct dgraft_proposal *proposal, dgraft_index session);

/* Proposes to raise the cluster's command version to `version` (2 or more), as dgraft_driver_propose does, but without
 * pieces, tag, session and sequence. A cluster's version never falls. The result is COMMITTED if the cluster has this
 * version or a later one. It is REFUSED with INVALID unless every member reports, after the request, that it
 * understands the version: `versions` in the status then shows which member has not. Later proposals do not wait for
 * these reports. After the upgrade, a node whose state machine is older halts. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_upgrade(struct dgraft_driver *driver, struct dgraft_proposal *proposal,
                                                         uint32_t version);

/* Returns a hash of all sessions: it is the same on all nodes that applied the same entries. Cost: linear in the size
 * of the sessions. */
uint64_t dgraft_driver_sessions_digest(const struct dgraft_driver *driver);

/* Queues a read for the next turn. Returns OK, BUSY, CLOSED, or MISUSE (no `ready`). */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_read(struct dgraft_driver *driver, struct dgraft_read *read);

/* Begins a transfer with the next turn. Returns OK; or BUSY (another one is queued or in progress), CLOSED, or MISUSE
 * (no `ended`): `ended` is then not called. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_transfer(struct dgraft_driver *driver,
                                                          struct dgraft_transfer *transfer);

/* Queues a change of the members for the next turn. Returns OK; or BUSY (1,024 others wait for their answers), CLOSED,
 * or MISUSE (no `answered`, or an unknown `kind`): `answered` is then not called. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_change(struct dgraft_driver *driver, struct dgraft_change *change);

/* Requests a snapshot of the applied state, which the next turn begins. A leader first finishes sending its last
 * snapshot, for up to ten minutes, and a node that has only just started waits until it can make one. A snapshot that
 * fails is tried again. Returns OK; BUSY if one is being made or was requested already; UNSUPPORTED if the state
 * machine makes none; DAMAGED if the state has diverged (see `keeps_snapshot` in the status) or is being rebuilt; or
 * CLOSED if the node is closing, or has halted for another reason than a full disk. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_snapshot(struct dgraft_driver *driver);

/* Copies bytes of the newest snapshot's file, to make a backup that dgraft_stored_state_load and `raftctl format
 * --from` can read. *index is the last entry that the snapshot holds. If it changes between two calls, there is a newer
 * snapshot: begin again. *got is less than `size` only at the end of the file. Returns OK, GONE (no snapshot), IO, or
 * DAMAGED (the snapshot may hold a diverged state). The loop waits while the disk is read, so ask for little. Call it
 * from callbacks, or wherever dgraft_driver_turn may be called. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_copy_snapshot(struct dgraft_driver *driver, uint64_t offset,
                                                               void *bytes, size_t size, size_t *got,
                                                               dgraft_index *index, struct dgraft_why *why);

/* Answers a request, at once or later. The answer may be lost on the way. answer->payload is borrowed. Call it from
 * callbacks, also from `apply`, or wherever dgraft_driver_turn may be called. */
void dgraft_driver_answer(struct dgraft_driver *driver, const struct dgraft_address *to,
                          const struct dgraft_client_answer *answer);

/* Statistics of sessions since the start. */
struct dgraft_sessions_stats {
    uint64_t open; /* sessions that are open now */
    uint64_t opened;
    uint64_t closed;
    uint64_t expired;
    uint64_t evicted;   /* ended because the session table was full */
    uint64_t repeated;  /* commands not applied again, because an earlier try had been */
    uint64_t forgotten; /* commands not applied, because their sequences were too old to check */
    uint64_t unknown;   /* commands not applied, because there was no such session */
};

/* Statistics of snapshots since the start. */
struct dgraft_snapshots_stats {
    uint64_t made;
    uint64_t received;  /* received completely from a leader */
    uint64_t installed; /* received snapshots that replaced the log */
    uint64_t chunks_sent;
    uint64_t chunks_stored;
    uint64_t failed; /* failed attempts to make or receive a snapshot: no memory, no disk space, or damage */
};

/* Whether a node is healthy, and if not, why. If there are several reasons, a cause is reported before its effects. A
 * write or a log counts as stalled after core.write_stall_ns, but two seconds at least; after ten seconds if that
 * option is 0. */
enum dgraft_health {
    /* The node has caught up, and has heard a leader lately. A leader has heard a majority lately. */
    DGRAFT_HEALTH_OK = 1,
    /* The node has halted: it acknowledges nothing. */
    DGRAFT_HEALTH_POISONED = 2,
    /* The node knows no leader, or has not heard it lately; or it leads, and has not heard a majority lately. */
    DGRAFT_HEALTH_NO_LEADER = 3,
    /* The node is not a member, or the other members have not accepted its disk id. */
    DGRAFT_HEALTH_NOT_ACCEPTED = 4,
    /* The node replays or repairs its log, awaits a snapshot, or lags by seconds. */
    DGRAFT_HEALTH_CATCHING_UP = 5,
    /* A function of the program has been running for seconds, or has waited that long for a replica's `own_loop`; or
     * the node's loop has not run when it was due. */
    DGRAFT_HEALTH_STUCK = 6,
    /* The node's state may have diverged: it differs from the state that was saved, or it differs from another member's
     * and no majority is known to share it. */
    DGRAFT_HEALTH_DIFFERS = 7,
    /* A write has stalled (see core.write_stall_ns), or has held the node up for seconds. */
    DGRAFT_HEALTH_DISK_HANGS = 8,
    /* The node leads, and has committed nothing for longer than core.write_stall_ns, because too few voters store
     * entries. */
    DGRAFT_HEALTH_NOT_COMMITTING = 9,
    /* The node hears its leader, but the leader does not hear the node. */
    DGRAFT_HEALTH_UNHEARD = 10,
    /* The state is lost, and has not been rebuilt yet: see dgraft_replica_state_lost. */
    DGRAFT_HEALTH_STATE_LOST = 11,
    /* The state is intact, but the program cannot store it: see dgraft_replica_not_stored. */
    DGRAFT_HEALTH_NOT_STORED = 12,
    /* The node leads, and its log has stalled (see core.write_stall_ns) while waiting for a snapshot. */
    DGRAFT_HEALTH_WRITES_WAIT = 13
};

/* A difference between members that have applied the same entries. */
struct dgraft_difference {
    dgraft_node_set members;  /* the members that differ from this node; 0: there is no difference */
    dgraft_node_set minority; /* the members that differ from a majority; 0: no majority is known to agree */
    dgraft_index first;       /* the first entry of the range in which the difference was first seen */
    dgraft_index last;        /* the last entry of the range in which the difference was first seen */
};

/* The differences that a node has found by comparing itself with other members. A difference from a member is forgotten
 * when that member restarts. */
struct dgraft_comparison {
    dgraft_index compared; /* the newest entry at which this node has compared itself with another; 0: none */
    /* The answers to commands differ. A node in the minority has diverged. */
    struct dgraft_difference results;
    /* The digests of the states differ, which is a fault. The difference ends when they are equal again. */
    struct dgraft_difference states;
    /* The index of a snapshot whose state, once loaded, did not have the digest that was saved with it; 0: none. */
    dgraft_index load_differs;
    /* Describes the worst difference; empty if nothing differs. */
    char why[DGRAFT_WHY_BYTES];
    /* Voters that differ from this node while no majority says who is right. Until one does, this node's state is
     * *disputed*: it withholds its answers as a diverged one does, and sends no snapshot that may hold the
     * difference. */
    dgraft_node_set disputed_by;
};

struct dgraft_driver_status {
    struct dgraft_core_status core;
    struct dgraft_identity identity;
    struct dgraft_members members;
    /* How often this node has lost its term, its vote or the end of its log, as far as it knows. */
    uint32_t generation;
    uint64_t refused[DGRAFT_REFUSAL_TOTAL]; /* frames and datagrams that were dropped, by enum dgraft_refusal */
    struct dgraft_address refused_last;     /* the sender of the newest frame or datagram that was dropped */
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
    uint64_t frames_overheard;  /* frames for other peers, on a transport that sends to all; not counted as refused */
    uint64_t proposals;         /* proposals accepted since the start */
    uint64_t proposals_waiting; /* proposals that are queued or unanswered */
    uint64_t cache_bytes;       /* size of the recent records that are kept in memory */
    bool damage_found;          /* the storage was damaged when it was last opened, even if that is repaired now */
    uint64_t reopened;          /* how often the storage was opened again because of damage or a lost state */
    uint64_t turns;             /* turns since the start */
    uint64_t steps;             /* events passed to the core since the start */
    uint64_t scrub_found;       /* how often the background scrub has found damage */
    bool poisoned;              /* the node has halted: it acknowledges nothing */
    struct dgraft_why poisoned_why; /* why the node has halted */
    /* The node has halted only for lack of disk space, memory or file descriptors, and resumes when the shortage
     * ends. */
    bool waits_for_room;
    uint64_t came_back; /* how often the node has resumed after halting for a shortage */
    bool records;       /* there is a flight recorder */
    struct dgraft_flight_stats flight;
    dgraft_time_ns poisoned_at_ns; /* when the node halted; 0: it is not halted */
    /* The disk has no space for one of these: another segment (writes continue until the current one is full); the
     * snapshot that the leader sends; or, with a state on disk such as SQLite's, the snapshot that the log waits
     * for. */
    bool lacks_room;
    /* Members whose disks belong to another cluster of the same name, heard within a few election timeouts. This node
     * ignores them. Such a member needs a new directory (dgraft_node_format_replacement). */
    dgraft_node_set strangers;
    /* A member that remembers another disk for this node's id; 0: none has reported that. This node's disk is new, and
     * was formatted for an initial member although the cluster exists already, so this node does not vote.
     * dgraft_node_format_replacement makes a disk that can. */
    dgraft_node_id remembered_by;
    uint64_t understood; /* a constant: all bits of enum dgraft_understands (frame.h) */
    uint32_t keys[2];    /* names of the keys (dgraft_key_name): datagrams are sealed with the first; 0: none */
    /* The newest attempt to make a snapshot failed. False again once there is a newer snapshot. */
    bool snapshot_failed;
    /* The node has halted because its files were deleted, or are too damaged to be opened again. The state machine's
     * memory may then be the last copy of the data. */
    bool files_lost;
    bool healthy; /* `health` is OK */
    enum dgraft_health health;
    char unhealthy_why[DGRAFT_WHY_BYTES]; /* one sentence; empty if the node is healthy */
    /* Members that this node has not heard for five seconds, or four election timeouts if that is longer. With udp,
     * every node watches all others. With other transports the leader does, and a follower watches only its leader. */
    dgraft_node_set silent;
    dgraft_node_set unresolved; /* members whose names this node cannot look up */
    /* For each of `members`: when this node last heard it; 0: never, or it is this node. */
    dgraft_time_ns heard_at_ns[DGRAFT_MEMBERS_MAX];
    dgraft_time_ns at_ns; /* when this status was made, by the clock that gives turns their time */
    uint32_t version;     /* the cluster's command version, as far as this node has applied the log */
    /* For each of `members`: the newest command version that it understands; 0: it has not reported that within some
     * seconds, because it is down. */
    uint32_t versions[DGRAFT_MEMBERS_MAX];
    uint32_t own_version;       /* the newest command version that this node understands */
    bool too_old;               /* this node has halted because the cluster's command version exceeds own_version */
    uint64_t log_time_ahead_ns; /* how far the log's time is ahead of this node's time of day */
    struct dgraft_comparison comparison;
    bool removed;       /* this node was removed from the cluster; `health` is NOT_ACCEPTED */
    bool restart_helps; /* the node has halted, and a new process may work again; for liveness probes */
    /* Members that run, but are known not to store or vote, this node included. A leader also lists followers that do
     * not answer or store nothing. */
    dgraft_node_set unfit;
    dgraft_time_ns disk_wait_ns;   /* for how long a write has been waiting for the disk; 0: none is */
    dgraft_time_ns commit_wait_ns; /* on a leader: for how long entries have waited while none was committed */
    /* The earliest entry at which this node's state may have diverged; 0: it is not known to have diverged. The node
     * knows that it has if it is in the minority, or has loaded another state than was saved. It then avoids leading,
     * fails reads, reports no command as COMMITTED, makes no backup, and sends no snapshot that may hold that state. */
    dgraft_index wrong_from;
    /* The node makes no new snapshot, because its state has diverged. It makes one when its log grows too long. */
    bool keeps_snapshot;
    /* The number of unanswered reads, without those submitted since the last turn. */
    uint64_t reads_waiting;
    /* How far back the log reaches without a gap, including kept segments. All zero until there is a snapshot. */
    struct dgraft_history history;
    struct dgraft_leaders leaders; /* the members that should lead, from the option `leaders` */
    bool stands_in;                /* the leader is not in `leaders`, and hands over when it can */
    /* Too few voters have disk space: see the field of this name in replica_operations.h. */
    bool majority_lacks_room;
    /* The commit index that the leader last reported. UINT64_MAX while the leader sends this node a snapshot. */
    dgraft_index leader_commit;
    /* Older parts of the log that are still kept, but that gaps separate from `history`. */
    struct dgraft_history_spans earlier_history;
    uint64_t keep_log_ns;        /* the option storage.keep_log_ns */
    uint64_t history_missing_ns; /* how much of the last keep_log_ns the kept log does not cover */
    /* Disk space is short: the next snapshot would not fit, or a state on disk has less free space than a segment. */
    bool room_is_short;
    /* For how long the log has accepted no entries, because a snapshot must free disk space first, here or on too many
     * other members; 0: the log accepts entries. */
    dgraft_time_ns snapshot_wait_ns;
    /* While snapshot_wait_ns is not 0: a static text that says why the snapshot is delayed, and what to do. NULL: the
     * log does not wait, or the snapshot only needs more time. */
    const char *snapshot_hindrance;
    dgraft_node_set diverted; /* members to which this node sends at another address than the listed one */
    /* The last time at which this node's log, or a voter's, was waiting for a snapshot that had made progress within
     * the write-stall time. 0: that has never happened. */
    dgraft_time_ns snapshot_advanced_at_ns;
    /* Counts the appends of which this node did not accept all entries, and the times that the leader refused this
     * node's forwarded commands as BUSY. The entries and commands are sent again. */
    uint64_t entries_refused;
    /* This node's files take more of its volume than is free, and other files take less than an eighth of it. So if
     * disk space is short, the volume is too small. */
    bool own_files_fill;
    /* On a leader: followers that have twice had to begin again with a newer snapshot, and are still behind. */
    dgraft_node_set too_slow;
    /* By how much this node's time of day is ahead of most voters'; negative if it is behind. 0: it is not known to
     * differ by five seconds or more. */
    int64_t clock_error_ns;
    /* The initial members that must still answer before this node may become the cluster's first leader. */
    dgraft_node_set awaited;
    /* On a leader with leases: the voters that have no leases or a shorter election timeout, or that it has not heard
     * since its start. While there are any, each read takes a round of heartbeats. */
    dgraft_node_set unpromised;
    /* On a leader of replica.h: `next_due` keeps asking for the same command, which is therefore slowed down. */
    bool timer_stuck;
};

/* Fills in the node's current status. Call it on the loop's thread. */
void dgraft_driver_status(const struct dgraft_driver *driver, struct dgraft_driver_status *status);

/* Writes pending entries, answers all waiting requests (UNKNOWN, REFUSED or CLOSED if they are not done), closes the
 * directory as dgraft_storage_close does, and frees the driver. dgraft_driver_perform must not be running. The
 * transport stays open. NULL is ignored. */
void dgraft_driver_close(struct dgraft_driver *driver);

/* Frees the driver without writing anything, as if the process had been killed. It calls no callbacks except save_end
 * and load_drop. Close the transports without a flush, because the memory of queued pieces is freed. For simulators. */
void dgraft_driver_abandon(struct dgraft_driver *driver);

#ifdef __cplusplus
}
#endif
#endif
