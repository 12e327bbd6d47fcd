/* Keeps one state on several computers. This header is all that a first program needs.
 *
 * Your program has a state: a counter, a table, a queue. It runs on several computers, say three, and each of these
 * *members* has a copy of the state in memory. A change of the state is a *command*: bytes in a format of your own.
 *
 *     dgraft_replica_submit  submits a command on any member and waits for its result
 *     apply                  your function. Every member calls it with the same commands in the same order, so that all
 *                            have the same state
 *     dgraft_replica_read    lets you look at the state when it includes every command that was done before
 *
 * A command is done once a majority of the members have it on their disks: two of three, three of five. From then on it
 * is never lost and never done twice. Commands work as long as a majority of the members run and reach each other. When
 * a member starts again, it restores its state. A program with one member works the same way, and can get more members
 * later.
 *
 * This counter continues where it was when the program is started again:
 *
 *     static size_t apply(void *state, const void *command, size_t size, void *result)
 *     {
 *         unsigned long *counter = state;
 *         (void)command, (void)size;
 *         *counter += 1;
 *         memcpy(result, counter, sizeof *counter);
 *         return sizeof *counter;
 *     }
 *
 *     unsigned long counter = 0;
 *     char why[DGRAFT_REPLICA_WHY_BYTES];
 *     struct dgraft_replica_result result;
 *     struct dgraft_replica_options options = {.directory = "data", .state = &counter, .apply = apply};
 *     struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
 *     if (replica != NULL && dgraft_replica_submit(replica, "add", 3, &result, 0) == DGRAFT_REPLICA_DONE) ...
 *     dgraft_replica_close(replica);
 *
 * Threads: any thread may call any function here at any time, but not after dgraft_replica_close has returned. The
 * replica has threads of its own. They call your functions, one call at a time, so your state needs no lock as long as
 * only these functions use it. Your functions must not call dgraft_replica_submit, _retry, _read or _close: these would
 * wait for themselves, and are refused.
 *
 * A thread that is cancelled (pthread_cancel) during a call completes it, and ends with its next one at the latest.
 *
 * Signals: handlers must not call these functions. Let the handler set a flag, and close the replica elsewhere; or end
 * the process without closing it: nothing is lost. If a handler interrupted a call on its own thread, calls from it are
 * refused, and dgraft_replica_close does nothing. The replica's threads block all signals but those of faults and
 * SIGPROF. Threads and child processes that your functions start inherit this, so reset their signal masks.
 *
 * Processes: a replica belongs to the process that opened it. In a child made by fork, calls end as NOT_DONE, or
 * GIVEN_UP for dgraft_replica_retry, the status says why, and dgraft_replica_close does nothing. So a program that
 * calls daemon() must open its replica after that. The parent is not affected.
 *
 * Fields that you leave 0 or NULL have a good default. Every error comes with a sentence that says what to do.
 *
 * The end of this header has calls that do not wait, results of any size, states on a disk, changes of members, backups,
 * and a check for your tests. node.h offers more, such as other transports, and opens the same directories. */
#ifndef DGRAFT_REPLICA_H
#define DGRAFT_REPLICA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_REPLICA_COMMAND_BYTES_MAX 1048576u /* largest size of a command */
#define DGRAFT_REPLICA_RESULT_BYTES_MAX  64u      /* most bytes that `apply` may return */
#define DGRAFT_REPLICA_WHY_BYTES         512u     /* space for the longest sentence */

#define DGRAFT_REPLICA_NO_DIGEST UINT64_C(0x7473656769646f6e) /* what `digest` returns if it fails */

struct dgraft_replica;        /* one member, as its own program sees it */
struct dgraft_replica_writer; /* receives the bytes that `save` writes */
struct dgraft_replica_reader; /* has those bytes for `load_from` */

enum dgraft_replica_admin {
    DGRAFT_REPLICA_ADMIN_DEFAULT = 0, /* on if `members` is set */
    DGRAFT_REPLICA_ADMIN_ON = 1,      /* without `members`, also set `listen`, so that raftctl can find the member */
    DGRAFT_REPLICA_ADMIN_OFF = 2
};

/* Options of dgraft_replica_open. `directory` and `apply` must be set. Strings are needed only until it returns,
 * `state` until dgraft_replica_close returns. No exception and no longjmp may leave your functions: the replica would
 * stay locked. */
struct dgraft_replica_options {
    /* The directory of this member, and of no other. The first start creates it; later ones find the member's data
     * there. While the other members run, do not copy it, empty it or restore an old version of it. */
    const char *directory;

    /* All members, as "1=HOST:PORT,2=HOST:PORT,3=HOST:PORT": a number from 1 to 64 for each, and the UDP address at
     * which the others reach it. Give every member the same list. NULL: this is the only member.
     *
     * The first start of several members waits until all of them run. From then on a majority is enough. If it fails
     * for some of them, correct the list, or whatever else they report, and start all of them again.
     *
     * To add a member, call dgraft_replica_add_member and start the new one with a longer list; the old ones may keep
     * theirs. Or start all members with the longer list, but that does not bring back a member that was removed. If a
     * single member may get others later, give it a list of one from the beginning.
     *
     * "4=HOST:PORT/learner" has the state, and can submit and read, but neither votes nor leads. The list decides that
     * only when a member begins or joins; later, use dgraft_replica_set_votes.
     *
     * If members get new addresses, correct the list, and start all members again with it, one by one or together. Any
     * number of them may move at once. A member that still has the old list takes part, too. */
    const char *members;
    unsigned id; /* this member's number in the list; 0: 1 */

    /* Passed to your functions, which keep your state there. */
    void *state;

    /* Carries out a command: changes `state`, writes up to 64 bytes to `result`, which is aligned for any type, and
     * returns how many. dgraft_replica_submit returns these bytes on the member where it was called.
     *
     * The result must depend on the state and the command alone, or the members' states will differ: do not use the
     * clock, random numbers, files or the network. Put such values into the command. This function cannot refuse a
     * command, but its result can say that nothing was changed.
     *
     * After a start it is called again for every command since the last save, or since the `bookmark`; some of these
     * calls come before dgraft_replica_open returns. */
    size_t (*apply)(void *state, const void *command, size_t size, void *result);

    /* `save` writes all of the state with dgraft_replica_write. `load` replaces all of it by bytes that `save` wrote,
     * perhaps on another member or in an older version of your program. They return false if they fail: then the state
     * is not saved this time, or this member does not start, or stops taking part.
     *
     * With these two the replica saves the state whenever the commands have taken `save_after_mib`, and deletes those
     * commands. Without them it keeps every command for ever, and each start applies them all. Set both or neither.
     *
     * They may take long: this member's commands wait meanwhile, but it keeps its role, unless `save` writes nothing
     * for 10 s. Saved bytes go to the disk while `save` runs. The bytes for `load` are all in memory during the call. */
    bool (*save)(void *state, struct dgraft_replica_writer *writer);
    bool (*load)(void *state, const void *bytes, size_t size);

    /* Receives one line for everything that a person should know, such as a member that has fallen silent or is
     * back, or a full disk. Like `apply`, it may delay commands, but not heartbeats. NULL: these lines are lost. */
    void (*log)(void *state, const char *line);

    /* File with the secret key that all members share, made by `raftctl key new FILE`. Without a key, anybody who can
     * send datagrams to a member can change the state. A second key in the file is accepted, too: docs/security.md says
     * how to change the key while the members run. NULL: no key, for networks that you trust. */
    const char *key_file;

    /* The address to receive at, "HOST:PORT", if this computer does not itself have the address that the others use, as
     * behind a network address translation (NAT) or in a container: "0.0.0.0:7001". NULL: the address in `members`. */
    const char *listen;

    unsigned first_start_ms; /* how long the first start waits for the other members; 0: 60,000 */

    /* Set this for one start after the directory was permanently lost, for example with its disk: the member gets a new
     * one, and the others fill it. If the member also has a new address, start the others again with the corrected list
     * first. Without this, a start refuses an empty directory if the member had another one,
     * because the program may just have been given the wrong name. Never use an old copy of the directory after
     * this. */
    bool directory_lost;

    /* Your program's name: at most 63 printable ASCII characters, the same in all its versions. It is stored in the
     * directory, and a directory with another name is refused, so that two programs cannot destroy each other's data.
     * NULL: any directory is opened. */
    const char *program;

    /* How long members wait for a silent leader before they elect another: 10 to 60,000; 0: 300. Give all members the
     * same value, at least five times the round trip between them; `log` reports a value that is too short. Commands
     * may wait twice this long after a start or after a leader fails, so give them a longer `timeout_ms`. Without
     * `members`, at most 300 is used. */
    unsigned election_timeout_ms;

    /* Receives the new leader, or 0 if there is none. It may make calls that do not wait. If leaders change
     * quickly, it receives only the newest. When this member is elected, it receives 0 until all commands that were done
     * before are applied here; the status does not wait for that. It is called again for each new term of this member,
     * perhaps without another call between. NULL: not needed. */
    void (*leader_changed)(void *state, struct dgraft_replica *replica, unsigned leader);

    /* Whether this member answers raftctl: status, changes of the members, transfer, snapshot and backup. With a
     * `key_file`, these need the cluster's or the clients' key. Without one, anybody who can reach the member's address
     * can use them, and can download the state. */
    enum dgraft_replica_admin admin;

    /* A file of 8 MiB for a flight record: the newest events of the protocol, without the commands' bytes. After an
     * incident, `raftctl replay` reads it. NULL: nothing is recorded. */
    const char *flight_path;

    /* Returns a hash of the state, so that members can check that they have the same. They compare it about once a
     * second, and less often if it would take more than a twentieth of their time. A loaded or restored state is
     * checked, too. A difference is logged, and shown in the status. A member that is in the minority, or has loaded
     * another state than was saved, still votes and applies. But it avoids leading, makes no backup, and saves only when
     * its log has grown four times as long as usual.
     *
     * Equal states must give equal hashes: leave out addresses, padding, and the order of a hash table. So must all
     * builds of your program: to change the hash, do so from a new `version` of the cluster on, which is passed here.
     * NULL: members compare only the bytes that `apply` returns. */
    uint64_t (*digest)(void *state, unsigned version);

    /* The newest version of your commands that this program understands: see dgraft_replica_upgrade. 0: 1. */
    unsigned version;

    /* Keeps commands for this many seconds after a save has made them unnecessary, unless the disk gets short. With a
     * backup from within that time, dgraft_replica_restore then reaches every moment since. 0: they are not kept. */
    unsigned keep_log_seconds;

    /* Ends a transaction of a state on a disk. It follows a *batch*, on the same thread: up to 256 calls of `apply`, or
     * one of `load` or `clear`. Store their effects and the DGRAFT_REPLICA_BOOKMARK_BYTES at `bookmark`, together or not
     * at all; no sync is needed. Until it returns, those commands do not end, and no function but `apply` receives the
     * state. If it fails, call dgraft_replica_not_stored or _state_lost. NULL: each start rebuilds the state.
     *
     * If commands can be applied twice, you may store an older bookmark than the state's. A retry may then get the second
     * result, and a local read see the state in between. If it is older than the last save, a start loads that. */
    void (*commit)(void *state, const void *bookmark);

    /* The bookmark that was stored last: commands up to it are not applied again. It is needed only until
     * dgraft_replica_open returns. NULL, or all zero: there is none. For the first start, see `is_empty`. At a later one
     * the state must be empty, unless `load` or `clear` replaces it. If these are not atomic, they must remove the stored
     * bookmark first. `load` must not restore another member's bookmark. Before a start replaces a state that may have data
     * of its own, it calls `save` on the caller's thread, and keeps a backup `replaced-*` in the directory. */
    const void *bookmark;

    /* Returns a view of the state that later commands do not change; NULL: it has failed, or has called
     * dgraft_replica_save_later. `save` then receives the view instead of `state`, on a thread of its own, while your other
     * functions go on. It is called exactly once for each view, and frees it. There is one view at a time, and `load` waits
     * until it is freed. */
    void *(*freeze)(void *state);

    /* Instead of `load`, for a state that does not fit in memory: reads the saved bytes with dgraft_replica_take. */
    bool (*load_from)(void *state, struct dgraft_replica_reader *reader);

    /* Makes the state as it was before the first command, without a bookmark. It stands in for `load` while
     * there is no saved state: after dgraft_replica_state_lost, or at a restart without a `bookmark`. False: it failed. */
    bool (*clear)(void *state);

    /* The members that should lead, the best first: "1,2". Give all members the same list. Another voter leads only until
     * one of these is healthy and has caught up, so work that is meant for them should check `stands_in` in the status.
     * `leaders` in node.h has the details. NULL: any voter. */
    const char *leaders;

    /* dgraft_replica_open gives up soon after *cancel_start has become non-zero. Another thread or a signal handler may
     * set it, so it can be a `volatile sig_atomic_t`. It is needed only until that call returns. NULL: not needed. */
    const volatile int *cancel_start;

    /* The state is saved when the commands take this many MiB on the disk, and at least as much as the last saved state.
     * A save that fails is tried again. 0: 64. */
    unsigned save_after_mib;

    /* Ignores reports that the leader's port is closed, so a crashed leader is replaced only after the election timeout.
     * Set it on all members if a firewall rejects datagrams while it reloads. */
    bool no_early_election;
    unsigned char reserved[3]; /* 0 */

    /* Returns whether a state on a disk is as before the first command. It is asked at a start without a `bookmark`. If
     * the member has neither a command nor a saved state yet, data that is there comes from before dgraft. An only
     * member with `save` makes it the first saved state of its new cluster, which begins with its `version`. Any other
     * member is refused: give each the data with `from_state`. NULL: an only member with `save` saves its state
     * at the first start, or as soon as it can, in version 1. In all other cases the state must be empty: a rebuild erases
     * it. */
    bool (*is_empty)(void *state);

    /* Undoes all changes since the last `commit`, if there are any. It ends a batch that has failed, on that batch's
     * thread, as LMDB needs. NULL: roll back yourself, before you report the failure. */
    void (*roll_back)(void *state);
};

/* Opens this member, and creates its directory at the first start. Returns NULL on failure, and writes a sentence with
 * the cause and the remedy to `why`, which has space for `why_bytes` (DGRAFT_REPLICA_WHY_BYTES is enough).
 *
 * It returns before the members have found each other: dgraft_replica_submit and _read wait for that. Only the first
 * start waits for the others, and a new member waits until it has been accepted. */
struct dgraft_replica *dgraft_replica_open(const struct dgraft_replica_options *options, char *why, size_t why_bytes);

/* How a call ended. */
enum dgraft_replica_end {
    DGRAFT_REPLICA_DONE = 0,
    DGRAFT_REPLICA_NOT_DONE = 1, /* and never will be: see `why` */
    DGRAFT_REPLICA_UNKNOWN = 2,  /* the time was up, or the replica was closed, after the command was sent: it may have
                                    been done, or may still be done. Call dgraft_replica_retry to find out */
    DGRAFT_REPLICA_GIVEN_UP = 3  /* only for a retry: as UNKNOWN, but calling again on this replica does not
                                    help. `why` says what does */
};

struct dgraft_replica_result {
    size_t size;                                          /* DONE: how many bytes `apply` returned */
    unsigned char bytes[DGRAFT_REPLICA_RESULT_BYTES_MAX]; /* the bytes that it returned */
    char why[DGRAFT_REPLICA_WHY_BYTES];                   /* otherwise: one sentence with the cause and the remedy */
    uint64_t session;                                     /* used by dgraft_replica_retry; do not change it */
    uint64_t sequence;
    uint64_t token;
    bool delivered; /* DONE: `apply` ran for this call with `caller_waits` set: see dgraft_replica_get_context */
    /* DONE, but `bytes` is unknown, and `size` is 0: a start with a `bookmark` has skipped the command, on this member or
     * on the one that sent it a saved state. */
    bool result_lost;
    bool reply_lost; /* DONE, but if `apply` gave a reply, this member does not have it: see dgraft_replica_reply */
    void *reply;     /* DONE: that reply; NULL: none. Pass it to free(), except in `done`. Only commands set it */
    size_t reply_size;
};

/* Submits a command of `size` bytes, 0 to DGRAFT_REPLICA_COMMAND_BYTES_MAX, and waits until it is done, for
 * `timeout_ms` milliseconds at most (0: 10,000). It may be called on any member. The command is copied. `result` may be
 * NULL.
 *
 * You need not handle lost messages or failing members: the replica tries again until the time is up, and applies the
 * command once.
 *
 * One call takes as long as a write to a disk, and a message to another member and back: often less than a millisecond.
 * Commands of several threads are written and sent together, so more threads get more commands done. The call
 * returns when this member has applied the command.
 *
 * A member that was removed, has lost its files, has a failed disk or is too old cannot get commands done. It ends new
 * ones, and reads that are not `local`, as NOT_DONE at once. A member with a full disk lets them wait. */
enum dgraft_replica_end dgraft_replica_submit(struct dgraft_replica *replica, const void *command, size_t size,
                                              struct dgraft_replica_result *result, unsigned timeout_ms);

/* Continues a command that ended as UNKNOWN: pass the same command and the same `result`. If the command was done
 * meanwhile, this returns DONE with the bytes that `apply` returned then. Otherwise the command is done now. In both
 * cases it is applied once. Call it as long as it returns UNKNOWN.
 *
 * It returns GIVEN_UP if the members no longer remember whether the command was done. They do so for an hour, or less
 * if thousands of other commands end as UNKNOWN meanwhile, or if the cluster is restored from a backup. Your state can
 * then tell, if your commands have numbers of your own and it keeps them; the same helps after the program was started
 * again. It also returns GIVEN_UP on a member that cannot get commands done, and if the replica is closed. When you
 * have opened a closed one again in the same process, pass `result` to the new one. Returns NOT_DONE if `result` does
 * not come from an UNKNOWN command. */
enum dgraft_replica_end dgraft_replica_retry(struct dgraft_replica *replica, const void *command, size_t size,
                                             struct dgraft_replica_result *result, unsigned timeout_ms);

/* Calls look(state, argument) once this member's state includes every command that was done, on any member, before this
 * call. No command is applied while `look` runs, so it can read the state without a lock; it should copy what it needs
 * to `argument` and return soon, and must not change the state. Waits for `timeout_ms` milliseconds at most (0:
 * 10,000). Returns DONE after `look` has returned; NOT_DONE if it was not called and never will be. With `look` NULL it
 * only waits until the state is up to date. `result` may be NULL; only its `why` is changed. */
enum dgraft_replica_end dgraft_replica_read(struct dgraft_replica *replica, void (*look)(void *state, void *argument),
                                            void *argument, struct dgraft_replica_result *result, unsigned timeout_ms);

/* For `save` only: adds bytes to the saved state. */
void dgraft_replica_write(struct dgraft_replica_writer *writer, const void *bytes, size_t size);

/* For `save` only: returns the version of the cluster's commands in that state. Every member can load a format that this
 * version of your program knows. */
unsigned dgraft_replica_save_version(const struct dgraft_replica_writer *writer);

#define DGRAFT_REPLICA_MEMBERS_MAX   16u
#define DGRAFT_REPLICA_ADDRESS_BYTES 264u

struct dgraft_replica_member {
    unsigned id;
    bool votes;  /* false for a learner, and while a new member catches up */
    bool silent; /* this member has not heard it for five seconds, or four election timeouts if that is longer */
    char address[DGRAFT_REPLICA_ADDRESS_BYTES];
    unsigned version; /* the newest that it understands; 0: unknown, because it is down or runs dgraft 0.1 */
};

struct dgraft_replica_status {
    unsigned id;      /* this member */
    unsigned leader;  /* the member that orders all commands at the moment; 0: there is none, and commands wait */
    unsigned members; /* the number of members */
    bool healthy;     /* it has caught up, stores, and is in contact with a leader; otherwise `why` has the cause */
    char why[DGRAFT_REPLICA_WHY_BYTES];
    struct dgraft_replica_member member[DGRAFT_REPLICA_MEMBERS_MAX]; /* the first `members`, in the order of ids */
    unsigned version;    /* of the cluster's commands, as far as this member has applied them */
    bool states_differ;  /* `digest` differs between members, or from the saved one: the program has a bug */
    bool results_differ; /* `apply` has returned different bytes on members: a bug, or unset padding */
    char difference[DGRAFT_REPLICA_WHY_BYTES]; /* if either is set: which members and entries, and what to do */
    uint64_t time_ahead_ns; /* how far the log's time is ahead of this member's clock, because a leader's clock was */
    bool stands_in;         /* the leader is not in `leaders`, and hands over when it can */
    /* Members with `commit` report when their disks run short, and too few voters are left. The logs still take some MiB
     * of commands, so send only those that must get through. */
    bool majority_lacks_room;
    bool lacks_room; /* this member, for its log, its state, or a snapshot that it needs */
};

/* Reports this member's status, without waiting for others. It reflects every call that has ended on this member. If
 * something should be done on one member only, do it where `leader` equals `id`; but for a moment two members, or none,
 * may believe that they are the leader. */
void dgraft_replica_get_status(struct dgraft_replica *replica, struct dgraft_replica_status *status);

/* Writes this member's metrics in Prometheus' text format, for your HTTP server, and returns their length as snprintf
 * does; 65,536 bytes are always enough. It does not wait for your functions. A closed replica gives an empty text. */
size_t dgraft_replica_metrics(struct dgraft_replica *replica, char *text, size_t text_bytes);

/* Closes this member. Calls that still wait return first, as UNKNOWN or NOT_DONE. A member that takes part ends its
 * sessions, except those with an UNKNOWN command. A leader then hands over to a voter that answers, so that the others
 * need not wait. Each of these two steps takes an election timeout at most, plus the time that `apply` needs for the
 * batch under way, which has up to 256 commands. When it has returned, your functions are not called any more.
 * Nothing is lost if a program ends without this call, even if it is killed. NULL is ignored. */
void dgraft_replica_close(struct dgraft_replica *replica);

/* ---- Calls that do not wait, large results, and reads without a majority. A first program needs none of this. ---- */

/* Limits for the calls of one member that are under way. Beyond them a call that does not wait is refused as BUSY, and
 * the others wait, for their `timeout_ms` at most. A read whose time is up still counts while this member waits for its
 * leader's answer, so after BUSY try again on a timer, too. Local reads have a separate limit of as many calls. */
#define DGRAFT_REPLICA_CALLS_MAX      4096u
#define DGRAFT_REPLICA_CALL_BYTES_MAX 67108864u /* of their commands together */

/* Options of one call. They are copied. */
struct dgraft_replica_call {
    /* For the _async functions: receives the end of the call. `result` is valid until it returns. */
    void (*done)(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result);
    void *argument;      /* passed to `look` and the functions here, and offered to `apply` in its context */
    unsigned timeout_ms; /* 0: 10,000 */

    /* For a command: the result of a call that ended as UNKNOWN, which this one continues as dgraft_replica_retry does.
     * NULL: the command is new. */
    const struct dgraft_replica_result *retry;

    /* For a read: looks at this member's state as it is. That needs no other member, but the state may be old. */
    bool local;
    unsigned char reserved[7]; /* 0 */

    /* For the _with functions: `timeout_ms` counts from this member's last progress, so the call waits for as long as
     * the member catches up. It makes progress while it transfers, commits or applies a backlog or a saved state, and
     * for up to a minute in one step of that, such as a sync. It makes none while it cannot store its state, or merely
     * keeps up with the commands of others.
     *
     * The function is called on the caller's thread, about ten times a second, and must not call the replica. It may set
     * *progress to a number that changes while a long `apply` or load advances. If it returns false, the time is up.
     * NULL: `timeout_ms` counts from the start of the call. */
    bool (*keeps_waiting)(void *argument, uint64_t *progress);
};

/* Whether a call that does not wait was started. If not, nothing was done and `done` is not called. */
enum dgraft_replica_start {
    DGRAFT_REPLICA_STARTED = 0,
    DGRAFT_REPLICA_BUSY = 1,   /* too many calls are under way: try again when one has ended */
    DGRAFT_REPLICA_CLOSED = 2, /* the replica is closed, or belongs to the parent process */
    DGRAFT_REPLICA_INVALID = 3 /* no `done`, too large a command, nothing to retry, or called from a signal handler */
};

/* Returns a sentence with the cause and the remedy. */
const char *dgraft_replica_start_text(enum dgraft_replica_start start);

/* As dgraft_replica_submit and dgraft_replica_read, but they return at once. The command is copied. After STARTED,
 * `done` is called exactly once: perhaps before this function has returned, and before dgraft_replica_close returns at
 * the latest.
 *
 * `done` runs on one of the replica's threads, never on the caller's, and one call at a time with your other functions.
 * So it may use the state, and it comes late while another of them runs. It may call these two functions, but none that
 * waits. Commands wait while it runs; heartbeats do not. To pass the result to an event loop, queue it and wake the
 * loop, as docs/examples/uv_server.c does.
 *
 * Commands of one thread that end as DONE took effect in the order in which it submitted them, also if the leader
 * changed. All calls from your functions count as one thread. A retry has no order. While a member of version 0.1.1
 * leads, the commands of a thread are sent one by one. A read includes the commands that had ended before it began. */
enum dgraft_replica_start dgraft_replica_submit_async(struct dgraft_replica *replica, const void *command, size_t size,
                                                      const struct dgraft_replica_call *call);
enum dgraft_replica_start dgraft_replica_read_async(struct dgraft_replica *replica,
                                                    void (*look)(void *state, void *argument),
                                                    const struct dgraft_replica_call *call);

/* As dgraft_replica_submit and dgraft_replica_read, with the options of `call`. They wait, and do not use `done`. */
enum dgraft_replica_end dgraft_replica_submit_with(struct dgraft_replica *replica, const void *command, size_t size,
                                                   const struct dgraft_replica_call *call,
                                                   struct dgraft_replica_result *result);
enum dgraft_replica_end dgraft_replica_read_with(struct dgraft_replica *replica,
                                                 void (*look)(void *state, void *argument),
                                                 const struct dgraft_replica_call *call,
                                                 struct dgraft_replica_result *result);

/* What `apply` can learn about its command. */
struct dgraft_replica_context {
    /* These are the same on all members, so the state may depend on them. */
    uint64_t index; /* the command's place in the log: it grows, with gaps */
    uint64_t term;  /* grows with each new leader */
    /* The leader's time of day when it took the command, since 1970. It never falls: after a leader whose clock was
     * ahead, it goes on at 63/64 of real time until the clocks have caught up. */
    uint64_t time_ns;

    /* Whether a call on this member waits for the command, and that call's `argument`. `apply` can store a result of any
     * size there: a call that has an `argument`, and every call once `apply` has asked for a context, does not end while
     * its `apply` runs, even if its time is up. The call's result then says `delivered`. It does not if `apply` ran
     * before a retry began, or if this member received the command's effect in a snapshot. The state and the bytes that
     * `apply` returns must not depend on these two fields. */
    bool caller_waits;
    void *argument;

    unsigned version; /* of the cluster's commands, from 1 on: the same on all members, like `index` */
};

/* For `apply` only: describes the command that it was given. Returns false anywhere else. */
bool dgraft_replica_get_context(struct dgraft_replica_context *context);

/* How many replies a member keeps for retries, and how many bytes. Beyond either, it drops the oldest. */
#define DGRAFT_REPLICA_KEPT_REPLIES_MAX     8192u
#define DGRAFT_REPLICA_KEPT_REPLY_BYTES_MAX 67108864u /* the newest one may be larger */

/* For `apply` only: adds bytes to the command's *reply*, a result of any size besides the bytes that `apply` returns.
 * Call it on every member alike: only the caller's member copies them. If the call has ended as UNKNOWN, that member keeps
 * the reply until a retry has it. The result says `reply_lost` if the member has dropped it, had no memory for it, was
 * closed meanwhile, or received the command's effect in a saved state. Members do not compare replies. */
void dgraft_replica_reply(const void *bytes, size_t size);

/* ---- A state on a disk: see the options from `commit` on, and docs/examples/sqlite.c. ---- */

#define DGRAFT_REPLICA_BOOKMARK_BYTES 64u

/* For `save` only: returns false once its bytes are discarded, because the replica closes, its disk has failed, or the
 * state is to be replaced. A long `save` should then return, because the replica may be waiting for that. */
bool dgraft_replica_save_is_wanted(const struct dgraft_replica_writer *writer);

/* For `freeze` only, or for `save` if there is no `freeze`: puts the save off. Call it, then return NULL or false. That
 * is no failure, and the replica asks again soon. `progress` is any number that changes while the state gets nearer to
 * being saved. If it stays the same for a minute, the save counts as failed. */
void dgraft_replica_save_later(uint64_t progress);

/* For your functions only: tells about how many bytes `save` would write now. If that has fallen to a quarter, the state
 * is saved soon, which frees the space of the last save. Without it, the next save waits for the commands. */
void dgraft_replica_note_size(uint64_t bytes);

/* For `load_from` only: copies the next saved bytes, and returns how many. That is less than `size` only at their end,
 * after a failure, or if the replica closes. The second function returns how many are left. */
size_t dgraft_replica_take(struct dgraft_replica_reader *reader, void *bytes, size_t size);
uint64_t dgraft_replica_bytes_left(const struct dgraft_replica_reader *reader);

/* For `apply` and `commit` only: reports that the batch cannot be stored now, as on a full disk, and that the state is
 * whole as of the last `commit`. `why` is for the log and the status; `replica` may be NULL. No further command of the
 * batch is applied, no result of it counts, and `roll_back` ends it.
 *
 * The member is then not healthy, hands over the leadership, and saves nothing, but still votes and answers local reads.
 * Its other calls wait. It applies the commands again at least once a second. While a majority commits without it, it
 * stores no new commands. In `load` or `clear`, in the `commit` after them, and in a program without `commit`, this means
 * the same as dgraft_replica_state_lost, with pauses of up to 2 s. */
void dgraft_replica_not_stored(struct dgraft_replica *replica, const char *why);

/* Reports that the state is damaged. `why` is for the log and the status. Any thread may call it; in your functions,
 * `replica` may be NULL. The result of the `apply` or `look` that calls it does not count, nor do those that still await
 * `commit`. `roll_back` ends their batch; without it, roll back first, because `load` or `clear` may come on another
 * thread. The `look` is called again later. `log`, `leader_changed` and the `done` of a failed call may meet the damaged
 * state.
 *
 * The member is then not healthy, hands over the leadership, and saves nothing, but still votes and stores commands. It
 * checks its saved state and the commands after that. If they are whole, it rebuilds the state with `load` or `clear`,
 * and applies those commands again. If that fails, it tries again after growing pauses of up to 30 s. Its calls wait
 * meanwhile, and a start ignores the `bookmark`. */
void dgraft_replica_state_lost(struct dgraft_replica *replica, const char *why);

/* ---- Changes of members, upgrades, and backups. `raftctl` does the same from outside. ----
 *
 * These calls work on any member. Like dgraft_replica_submit they wait for `timeout_ms` at most (0: 10,000), return
 * when the replica closes, and are refused in your functions. `result` may be NULL; only its `why` is changed. After
 * UNKNOWN, make the same call again on the same replica: it is a retry, and continues the earlier one. The first five
 * need a majority, and a leader of version 0.2.0 or later.
 *
 * DONE means that the result was in force during the call, and that this member's status has shown it. NOT_DONE means
 * that neither this call nor the one that it continues takes effect from now on. docs/embedding.md lists the
 * exceptions. */

/* Adds a member with a number from 1 to 64, which the others reach at `address`, "HOST:PORT". Start it before or after
 * this call, with a list that has its address and those of the others. It votes once it has caught up, unless
 * `address` ends in "/learner". */
enum dgraft_replica_end dgraft_replica_add_member(struct dgraft_replica *replica, unsigned id, const char *address,
                                                  struct dgraft_replica_result *result, unsigned timeout_ms);

/* Removes a member, which may be down, the leader, or this one. This is refused if the remaining members that answer
 * would not be a majority. The member returns only if it is added again, whatever the lists of members say; for
 * older versions, see docs/upgrading.md. */
enum dgraft_replica_end dgraft_replica_remove_member(struct dgraft_replica *replica, unsigned id,
                                                     struct dgraft_replica_result *result, unsigned timeout_ms);

/* Makes a member a voter or a learner. Like one that is added, a new voter votes once it has caught up, which
 * may be after DONE. A leader that loses its vote hands over. Taking a vote is refused if the remaining voters that
 * answer would not be a majority. */
enum dgraft_replica_end dgraft_replica_set_votes(struct dgraft_replica *replica, unsigned id, bool votes,
                                                 struct dgraft_replica_result *result, unsigned timeout_ms);

/* Makes member `id` the leader; 0: any other than the present one. The option `leaders` may soon undo this. */
enum dgraft_replica_end dgraft_replica_transfer(struct dgraft_replica *replica, unsigned id,
                                                struct dgraft_replica_result *result, unsigned timeout_ms);

/* Raises the version of the cluster's commands, which begins as 1 and never falls. This is refused unless every member
 * answers during the call, and has at least this `version` in its options. Returns DONE if the cluster has this version
 * or a later one.
 *
 * To add a command, give the program a higher `version`, and let `apply` treat the command as unknown while the version
 * in its context is lower. Restart the members one by one, then call this. From then on an older program stops before
 * it would apply a newer command, and dgraft 0.1 refuses the directories. */
enum dgraft_replica_end dgraft_replica_upgrade(struct dgraft_replica *replica, unsigned version,
                                               struct dgraft_replica_result *result, unsigned timeout_ms);

/* Saves this member's state with `save` now, so that the next start need not apply the commands before it. Returns when
 * the state is on the disk. Needs no other member, except that a start with a `bookmark` must have found a leader. It
 * is refused if the state is wrong: see `digest`. */
enum dgraft_replica_end dgraft_replica_save(struct dgraft_replica *replica, struct dgraft_replica_result *result,
                                            unsigned timeout_ms);

/* Writes a backup that includes every command that was done, on any member, before this call. This member saves its
 * state to a temporary file, and copies that to `file`; its log stays as it is. An older file is replaced only when the
 * new one is complete and checked. It keeps its group and permissions; if it cannot, only this user can read it, and `why`
 * says so although the call is DONE. Needs `save` and `load`, and a majority. Give a large state a longer `timeout_ms`. */
enum dgraft_replica_end dgraft_replica_backup(struct dgraft_replica *replica, const char *file,
                                              struct dgraft_replica_result *result, unsigned timeout_ms);

/* The state that dgraft_replica_restore begins with. */
struct dgraft_replica_source {
    const char *path; /* a backup, or the directory of a member */
    /* Accepts files that may lack commands that were done, as the directory of one of several members may. */
    bool accept_loss;
    /* To go back to before a mistake: the index of the last command to keep, or its latest log time in nanoseconds since
     * 1970; 0: no limit. If the files do not reach that far, `why` says how far they do. Members that were restored to
     * different entries refuse each other. */
    uint64_t last_index;
    uint64_t last_time_ns;
    const char *backup; /* an older backup, which the log in `path` continues; NULL: none */
    /* With `continue_log`: begins so many indexes higher, in case the old cluster went on after the files end. */
    uint64_t skip;
    /* Set this: the new cluster then continues the indexes, terms and log time after the last entry in the files, even
     * if it goes back to an earlier state. Otherwise it counts from the beginning, and `log` gets a warning. */
    bool continue_log;
    /* Instead of files: the cluster begins with `options->state` as it is, for data that was never replicated or whose
     * directory is lost. Several members need `digest`, by which those with different states refuse each other.
     * Only an only member can continue the log, from its `bookmark`. That is removed once the directory is made. */
    bool from_state;
    bool state_only; /* fills `options->state`, and makes no directory: for an export */
    /* Accepts a saved state that its member knew to be wrong: see `digest`. `accept_loss` does not. */
    bool accept_suspect;
    /* With `from_state`: the version of the commands that have made the state, at most the program's. 0: 1, but a state
     * with a `bookmark` is refused if the program's `version` is above 1. */
    unsigned version;
};

/* Makes `options->directory`, which must be missing or empty, for a member of a new cluster that begins with an old
 * one's state. Do this for every member in `options->members`, from the same source, then open them as usual.
 *
 * It checks the directory and reads the files once before it touches the state. Then it calls `load`, `digest`, `apply`
 * and `save` on this thread, and refuses a state that differs from the saved one. `options->state` must be as before the
 * first command, so a `bookmark` is refused. So is data that no saved state replaces, if `is_empty` reports it or the same
 * restore has left it.
 *
 * The state holds the restored one afterwards, or a part of it after a failure. `commit` gives such a part a bookmark of
 * its own: pass it to the next try. That replaces the part with `load`, or with `clear` if you have `is_empty`, or else
 * refuses it. Returns false on failure, and writes a sentence to `why`, as dgraft_replica_open does. */
bool dgraft_replica_restore(const struct dgraft_replica_options *options, const struct dgraft_replica_source *source,
                            char *why, size_t why_bytes);

/* ---- A check of your functions, for unit tests and fuzzers. ---- */

struct dgraft_replica_command {
    const void *bytes;
    size_t size;
    uint64_t time_ns; /* its log time, which must not fall; 0: 10 ms after the command before, from 1 January 2020 on */
    unsigned version; /* the cluster's, which must not fall; 0: as for the command before, at first the program's */
};

/* Set either `commands` or `path`. */
struct dgraft_replica_check_options {
    const struct dgraft_replica_command *commands; /* commands[0] has index 1 */
    size_t count;
    /* A backup, or the directory of a member, which may be running. Its saved state and the commands after that are
     * read into memory; no file is changed. The loaded state must have the digest that was saved with it, which shows a
     * seed that each start draws anew. */
    const char *path;
    uint64_t seed; /* chooses where the state is saved and loaded */

    /* The program before an upgrade, whose `state` may be the same. It applies the commands up to its `version` and must
     * agree on them, and each program loads what the other has saved meanwhile. NULL: versions are not compared. */
    const struct dgraft_replica_options *older;

    unsigned pause_ms;   /* between the first two runs; 0: 2. Set 1,000 to find a clock of whole seconds, like time() */
    unsigned timeout_ms; /* how long one call of your functions may take; 0: 10,000 */

    void *argument; /* what `apply` finds in its context, for every command, in the runs with `caller_waits` */

    /* Set these for what is the same on all members, so that the state may depend on it. The check then does not vary it.
     * Nearly all floating-point arithmetic depends on the rounding mode. */
    bool same_time_zone;
    bool same_locale;
    bool same_rounding;
};

/* What the check found, by its likely cause. */
enum dgraft_replica_finding {
    DGRAFT_REPLICA_FOUND_NOTHING = 0,
    DGRAFT_REPLICA_FOUND_APPLY = 1,     /* `apply` or `digest` depends on more than the state and the command */
    DGRAFT_REPLICA_FOUND_SAVE_LOAD = 2, /* `save` and `load` do not keep the state */
    DGRAFT_REPLICA_FOUND_VERSION = 3,   /* the older program disagrees before the cluster's version has risen */
    DGRAFT_REPLICA_FOUND_RESULTS = 4,   /* only results differ, probably in unset padding */
    DGRAFT_REPLICA_FOUND_CRASH = 5,     /* one of your functions crashed, exited, hung, or returned too many bytes */
    DGRAFT_REPLICA_NOT_CHECKED = 6      /* wrong options or files, or a failure that the check itself may have caused */
};

struct dgraft_replica_check_report {
    /* The first command after which the states differ, or else the first whose results differ. If a state differs as
     * soon as it is loaded, the last command before `save`. 0: no command. */
    uint64_t index;
    bool states_differ;
    bool results_differ;
    char why[DGRAFT_REPLICA_WHY_BYTES]; /* what was found and what to do; or what was checked, and what was not */
};

/* Runs commands as members would, in about forty processes, and compares results and digests. Of `options` it uses
 * `state`, which must be as before the first command, `apply`, `save`, `freeze`, `load` or `load_from`, `digest`,
 * `version` and `program`. With `commit` it returns NOT_CHECKED. It needs no port and writes no file. Without `digest`,
 * or `save` and `load`, it checks the rest, and the report says what it could not see. `report` may be NULL.
 *
 * The processes differ in their ids, the time, the seeds of rand() and drand48(), the contents of unset memory, and the
 * addresses of local variables and of memory that your functions allocate. Some load a saved state into a fresh one,
 * and some into an older or newer one. Some differ only in `caller_waits`, the time zone, the locale or the rounding
 * mode, and the report names which. They are made by fork, so the check cannot find a dependence on what they inherit:
 * the rest of the environment, and the addresses of functions, static variables, `state` and earlier allocations. A view
 * from `freeze` is saved at once, so the check does not show whether later commands change it.
 *
 * A crash or hang is NOT_CHECKED, with the reason, if it happens only under one of those four conditions, or if the
 * function may have missed the program's signal handlers or other threads, such as those of Go's runtime.
 *
 * Your state is not changed, if it is all in this process's private memory. Other threads may run, but must not hold a
 * lock that your functions need. Flush any stream other than stdout and stderr that your functions write to. A fuzzer
 * sees no coverage from other processes, so let it call `apply` itself, too.
 *
 * Each command is applied about twenty-five times. A slow `digest` is called less often until a difference shows, so one
 * that later commands undo may be missed. */
enum dgraft_replica_finding dgraft_replica_check(const struct dgraft_replica_options *options,
                                                 const struct dgraft_replica_check_options *check,
                                                 struct dgraft_replica_check_report *report);

#ifdef __cplusplus
}
#endif

#include "replica_abi.h" /* lets your program work with every later library */

#endif
