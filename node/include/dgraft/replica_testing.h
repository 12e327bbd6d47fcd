/* Finds bugs that make the members' states differ: in a running cluster with `digest`, and in unit tests and fuzzers
 * with dgraft_replica_check.
 *
 * The option `digest` returns a hash of the state, so that members can check that they have the same. They compare it
 * about once a second, and less often if it would take more than a twentieth of their time. A loaded or restored state
 * is checked, too. A difference is logged, and shown in the status. A member that is in the minority, or has loaded
 * another state than was saved, has *diverged*. It still votes and applies. But it answers no command, read or query,
 * avoids leading, makes no backup, and saves only when its log has grown four times as long as usual. While members
 * differ and no majority says who is right, none of them answers.
 *
 * Equal states must give equal hashes: leave out addresses, padding, and the order of a hash table. So must all builds
 * of your program: to change the hash, do so from a new `version` of the cluster on, which is passed here.
 *
 * With or without `digest`, members also compare the bytes that `apply` returns. If only these put a member in the
 * minority, it counts as diverged until its state is rebuilt from the log alone, or from another member. */
#include "replica.h" /* which includes this header in its place */

#ifndef DGRAFT_REPLICA_TESTING_H
#define DGRAFT_REPLICA_TESTING_H

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_REPLICA_NO_DIGEST UINT64_C(0x7473656769646f6e) /* what `digest` returns if it fails */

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
     * read into memory; no file is changed. The loaded state must have the digest that was saved with it, which exposes
     * a digest that has a new random seed at each start. */
    const char *path;
    uint64_t seed; /* chooses where the state is saved and loaded */

    /* The program before an upgrade, whose `state` may be the same. It applies the commands up to its `version` and
     * must agree on them, and each program loads what the other has saved meanwhile. NULL: versions are not
     * compared. */
    const struct dgraft_replica_options *older;

    unsigned pause_ms;   /* between the first two runs; 0: 2. Set 1,000 to find a clock of whole seconds, like time() */
    unsigned timeout_ms; /* how long one call of your functions may take; 0: 10,000 */

    void *argument; /* what `apply` finds in its context, for every command, in the runs with `caller_waits` */

    /* Set these for what is the same on all members, so that the state may depend on it. The check then does not vary
     * it. Nearly all floating-point arithmetic depends on the rounding mode. */
    bool same_time_zone;
    bool same_locale;
    bool same_rounding;

    /* For a program with `commit`: opens or creates its store in `folder`, as at a start. Returns the program's options
     * with the stored `bookmark`, or NULL on failure. They must stay valid, so make them static. Each process of the
     * check calls it once, and ends without closing the store. NULL: the state is in memory. */
    const struct dgraft_replica_options *(*open)(const char *folder);
};

/* What the check found, by its likely cause. */
enum dgraft_replica_finding {
    DGRAFT_REPLICA_FOUND_NOTHING = 0,
    DGRAFT_REPLICA_FOUND_APPLY = 1,     /* `apply` or `digest` depends on more than the state and the command */
    DGRAFT_REPLICA_FOUND_SAVE_LOAD = 2, /* `save` and `load` do not keep the state */
    DGRAFT_REPLICA_FOUND_VERSION = 3,   /* the older program disagrees before the cluster's version has risen */
    DGRAFT_REPLICA_FOUND_RESULTS = 4,   /* only results differ, probably in unset padding */
    DGRAFT_REPLICA_FOUND_CRASH = 5,     /* one of your functions crashed, exited, hung, or gave too many bytes */
    DGRAFT_REPLICA_NOT_CHECKED = 6,     /* wrong options or files, a missed comparison, or a fault that may be no bug */
    DGRAFT_REPLICA_FOUND_DISK = 7       /* only with `open`: a batch, the bookmark, `roll_back` or a view is wrong */
};

struct dgraft_replica_check_report {
    /* The first command after which the states differ, or else the first whose events or results differ. If a state
     * differs as soon as it is loaded, the last command before `save`. If a function fails, the last command that was
     * given to `apply`. 0: no command. */
    uint64_t index;
    bool states_differ;
    bool results_differ;
    char why[DGRAFT_REPLICA_WHY_BYTES]; /* what was found and what to do; or what was checked, and what was not */
};

/* Runs commands as members would, in about forty forked processes, and compares results, events and states. Let your
 * test fail unless it returns FOUND_NOTHING. `report`, which may be NULL, also says what was not checked.
 *
 *     options  It uses `state`, which must be as before the first command, `apply`, `save`, `freeze`, `load` or
 *              `load_from`, `digest`, `version` and `program`. `commit` needs `open`. `own_loop` is ignored.
 *     states   Compared by `digest`, or else by how often each byte value occurs in what `save` writes. Only results
 *              are compared if there is no `save`, or if two saves of one state differ, as with a gzip header's time.
 *     varied   Process ids, the time, the seeds of rand() and drand48(), unset memory, and the addresses of local
 *              variables and new allocations. A saved state is loaded into a fresh, an older or a newer one. Some runs
 *              differ only in one *condition*, which the report names: `caller_waits`, the time zone, the locale or the
 *              rounding mode.
 *     open     The options that it returns replace `options`, which may be NULL. They need `commit` and `roll_back`,
 *              and `older` must be NULL. Each process gets a temporary folder in $TMPDIR. The check varies and rolls
 *              back batches, and applies commands between `freeze` and `save`. It reopens the store after an exit, and
 *              after each of 20 kills that follow single writes in `commit`.
 *     caller   Your state is unchanged if it is all in private memory. Other threads must hold no lock that your
 *              functions need. Flush the streams that those write to, except stdout and stderr. Do not open the store
 *              first: its threads and locks would not survive fork. A fuzzer sees no coverage from other processes, so
 *              let it call `apply`, too.
 *     cost     Each command is applied about 25 times, or 80 with `open`; up to twice as often without `digest`. No
 *              port is needed, and no file without `open`.
 *
 * It returns NOT_CHECKED in these cases:
 *
 *     missed   `save` or `digest` fails for every state after a command, or no command has the version of `older`. But
 *              a check without commands passes, and so does a `path` with none of that version.
 *     failed   `save`, `freeze` or `digest` fails after the last command, after the last one of `older`, or for a
 *              backup's state. There, `save` and `freeze` must work or call dgraft_replica_save_later. Earlier failures
 *              are only counted in `why`.
 *     unsure   Without `digest`, two saves differ, which equal states may cause.
 *     crashed  A function crashes or hangs only under one such condition, or may have missed the program's signal
 *              handlers or other threads, such as Go's.
 *
 * It can miss these:
 *
 *     fork     A dependence on what the processes inherit: the rest of the environment, and the addresses of functions,
 *              static variables, `state` and earlier allocations.
 *     omitted  Data that `save`, `load` or `commit` leaves out, unless `digest`, a result or a later save shows it.
 *              Pickles are compared only right after a load.
 *     undone   A difference that later commands undo: a slow or stored state is not compared after each one.
 *     mmap     A second transaction in a store that writes only through mmap, because a timer then does the kills. So
 *              check LMDB without MDB_WRITEMAP.
 *     untried  Bugs in `query`, `next_due`, `clear`, `is_empty` or an interrupted `load`; power failures, because a
 *              kill loses no write; and replies, which may differ between members. */
enum dgraft_replica_finding dgraft_replica_check(const struct dgraft_replica_options *options,
                                                 const struct dgraft_replica_check_options *check,
                                                 struct dgraft_replica_check_report *report);

#ifdef __cplusplus
}
#endif

#endif
