/* The parts of dgraft_replica_check.
 *
 * The caller forks a supervisor, which has signals of its own choice and never calls the program. The supervisor forks
 * one process for each *run*, one after the other. The first run records its results and digests in shared memory, and
 * the others compare theirs with these. A *point* is a number of commands: point 0 is before the first one.
 *
 * If a program without `digest` passes, the runs are repeated with a *tally* of its saved bytes as the digest.
 *
 * With `open`, each run begins with an empty folder, except a reopener, which finds what a writer has left. A run
 * commits before any function but `apply` sees the state, and when its batch is full.
 *
 *   replica_check.c          the caller's side
 *   replica_check_folder.c   makes and removes the folder of a store
 *   replica_check_input.c    collects the commands
 *   replica_check_kill.c     ends a run in the middle of `commit`
 *   replica_check_omission.c finds comparisons that never took place
 *   replica_check_plan.c     chooses the runs, and narrows a difference down to one command
 *   replica_check_process.c  makes and watches processes
 *   replica_check_run.c      calls the program's functions
 *   replica_check_save.c     saves and loads in a run
 *   replica_check_store.c    opens a store and commits in a run
 *   replica_check_vary.c     changes unset memory, the time zone and the like
 *   replica_check_report.c   describes the outcome */
#ifndef REPLICA_CHECK_H
#define REPLICA_CHECK_H

#include <dgraft/driver.h>
#include <dgraft/program.h>
#include <dgraft/replica.h>

#include <limits.h>
#include <signal.h>
#include <stdatomic.h>

enum { CHECK_SAVES_MAX = 7 };   /* points at which the state is saved */
enum { CHECK_BATCH_MAX = 256 }; /* commands in a batch, as in a member */
enum { CHECK_REPORTED_BYTES = 120 };

/* Unset memory holds these bytes, in the second run and in all others. */
enum { CHECK_FILL_SECOND = 0x5a, CHECK_FILL_OTHERS = 0xa5 };

#define CHECK_NO_POINT SIZE_MAX

struct check_input {
    struct dgraft_applied *commands;
    size_t count;
    size_t capacity;
    bool has_base; /* a directory's saved state comes before the commands */
    uint8_t *base;
    size_t base_bytes;
    dgraft_index base_index;
    uint32_t base_version; /* at point 0 */
    uint64_t saved_digest; /* of the saved state, if saved_version is not 0 */
    uint32_t saved_version;
    bool no_memory;
};

/* What the first run saw at a point, and in the command before it. */
struct check_record {
    uint8_t result[DGRAFT_REPLICA_RESULT_BYTES_MAX];
    uint64_t unstable; /* one bit for each byte of the result that later runs ignore */
    uint64_t digest;
    uint64_t events; /* a hash of them */
    uint32_t result_bytes;
    unsigned failed; /* in any run: one bit for each enum check_function */
    bool has_digest;
};

/* A saved state in the check's memory file. */
struct check_saved {
    bool exists;
    size_t point;
    uint64_t offset;
    size_t size;
};

enum check_role {
    CHECK_FIRST = 1, /* applies all commands, and records */
    CHECK_SECOND,    /* does the same in other circumstances */
    CHECK_SAVER,     /* also saves */
    CHECK_LOADER,    /* applies some commands, loads a state, and goes on from there */
    CHECK_VARIED,    /* applies all commands under another condition */
    CHECK_CONTROL,   /* finds out whether two saves of one state differ */
    /* Only with `open`. */
    CHECK_PROBE,   /* tells the supervisor the program's options */
    CHECK_BATCHER, /* applies all commands in batches of one size */
    CHECK_UNDOER,  /* rolls batches back, and applies them again */
    CHECK_VIEWER,  /* saves each view after further commands */
    CHECK_WRITER,  /* applies some commands, and ends in or after their last `commit` */
    CHECK_REOPENER /* goes on from the bookmark that the writer has left */
};

/* Something in which members may differ, and which a forked process would inherit. */
enum check_condition {
    CHECK_AS_CALLED = 0,
    CHECK_CALLER_WAITS,
    CHECK_ZONE_EAST,
    CHECK_ZONE_WEST,
    CHECK_LOCALE_FOREIGN,
    CHECK_LOCALE_C,
    CHECK_ROUND_UP,
    CHECK_ROUND_DOWN,
    CHECK_LAST_CONDITION = CHECK_ROUND_DOWN
};

/* How far a `commit` has got. */
struct check_progress {
    unsigned writes; /* to the folder */
    dgraft_time_ns time_ns;
};

enum check_program { CHECK_CURRENT = 0, CHECK_OLDER = 1, CHECK_PROGRAMS = 2 };

struct check_run {
    enum check_role role;
    enum check_program program;
    enum check_condition condition;
    size_t end; /* the last point */
    /* Digests are compared at the points where the state is saved, and as often as possible between these two. */
    size_t watch_from;
    size_t watch_to;
    /* For a loader. */
    enum check_program saved_by;
    struct check_saved saved;
    size_t history; /* the point that it reaches before it loads; CHECK_NO_POINT: its state is fresh */
    bool of_view;   /* a viewer has saved the state */
    /* For a control. */
    unsigned wait_ms; /* between its two saves */
    /* For a batcher. */
    size_t batch_size; /* 0: CHECK_BATCH_MAX */
    /* For a writer and its reopener. The writer's last batch has the commands between these two points. */
    size_t batch_from;
    size_t batch_to;
    struct check_progress kill_at; /* one of the two is set; neither: the writer exits */
};

enum check_function {
    CHECK_IN_LIBRARY = 0,
    CHECK_IN_APPLY,
    CHECK_IN_SAVE,
    CHECK_IN_LOAD,
    CHECK_IN_DIGEST,
    CHECK_IN_OPEN,
    CHECK_IN_COMMIT,
    CHECK_IN_ROLL_BACK,
    CHECK_IN_FREEZE
};

enum check_end {
    CHECK_EXITED = 0, /* the process ended without saying why */
    CHECK_COMPLETE,
    CHECK_SIGNALLED,
    CHECK_HUNG,
    CHECK_LONG_RESULT,
    CHECK_LONG_EVENTS,
    CHECK_LOAD_REFUSED,
    CHECK_LOAD_DIFFERS, /* from the digest in the file */
    CHECK_STATE_LOST,
    CHECK_NOT_STORED,
    CHECK_OPEN_FAILED,
    CHECK_FOLDER_IGNORED, /* `open` found a bookmark in an empty folder */
    CHECK_NO_BOOKMARK,
    CHECK_BAD_BOOKMARK,
    CHECK_NO_RESOURCES
};

struct check_outcome {
    enum check_end end;
    int code; /* the exit status, the signal, or errno */
    enum check_function function;
    size_t point;                        /* of that function's call; for `apply`, the point after the command */
    char reported[CHECK_REPORTED_BYTES]; /* why that function has failed, in the program's words */
    bool loaded;                         /* a loader has reached its `load` */
    struct check_progress last_commit;   /* of a writer that was not killed */

    size_t equal_at;    /* the last point with equal digests, or the one at which the comparison began */
    size_t state_at;    /* the first point with different digests, or CHECK_NO_POINT */
    size_t result_at;   /* the point after the first command with different results, or CHECK_NO_POINT */
    size_t result_byte; /* the first byte in which these differ */
    size_t events_at;   /* the point after the first command with different events; 0: none */
    bool result_set;    /* some results differ in more than bytes that are known to be unset */
};

/* What the runs could see. */
struct check_coverage {
    bool has_digest;                                 /* `digest`, or a tally, has succeeded */
    bool saves_vary;                                 /* two saves of one state differ */
    bool saves_no_pickle;                            /* some tallied save was not made by Python's pickle */
    bool has_saved_digest;                           /* it was compared with the one in the files */
    bool has_loaded[CHECK_PROGRAMS][CHECK_PROGRAMS]; /* [saved by][loaded by], a state after some command */
    bool has_loaded_view;
    bool has_compared[CHECK_PROGRAMS]; /* a digest with the first run's, likewise */
    bool has_compared_after_load;
    bool lacks_heap_fill;
    bool lacks_locale; /* with a decimal comma */
    bool lacks_rounding;
    bool lacks_writes; /* `commit` was not seen to write, so its kills were timed */
};

/* A failure of `save`, `freeze` or `digest` after the last command of the check, or of the older program. No later
 * state shows that the function works again. */
struct check_final_failure {
    bool exists;
    enum check_function function;
    size_t point;
    enum check_program program;
    enum check_condition condition;
    bool follows_load;
};

/* The memory that the supervisor shares with the runs. */
struct check_shared {
    _Atomic uint64_t calls; /* rises while a run makes progress */
    struct check_outcome outcome;
    struct check_coverage coverage;
    struct check_final_failure final_failure; /* the first one */
    struct check_saved saved[CHECK_PROGRAMS][CHECK_SAVES_MAX];
    uint64_t file_bytes;
    bool has_bookmark; /* a `commit` in the folder has received one, and has returned */
    /* From the probe. The supervisor compares the pointers with NULL, and follows only `program`. */
    struct dgraft_replica_options probed;
    char probed_name[DGRAFT_PROGRAM_NAME_BYTES + 1];
    struct check_record records[]; /* one for each point */
};

struct check {
    const struct dgraft_replica_options *programs[CHECK_PROGRAMS];
    struct dgraft_replica_check_options options; /* with the defaults filled in */
    struct dgraft_replica *replica;              /* has no node: the program is called through it, as in a member */
    struct check_input input;
    struct check_shared *shared;
    int file;
    char folder[PATH_MAX];          /* only with `open` */
    size_t points[CHECK_SAVES_MAX]; /* at which the state is saved, in ascending order */
    size_t point_count;
    size_t older_end;    /* the older program understands the commands up to this point */
    bool compares_saves; /* a tally stands in for `digest` */
    /* What the caller has, and the runs lack. */
    bool has_threads;
    sigset_t handled;
};

struct check_verdict {
    enum dgraft_replica_finding finding;
    struct dgraft_replica_check_report report;
};

static inline unsigned dgraft_check_version(const struct dgraft_replica_options *program)
{
    return program->version != 0 ? program->version : 1;
}

static inline bool dgraft_check_can_load(const struct dgraft_replica_options *program)
{
    return program->load != NULL || program->load_from != NULL;
}

static inline bool dgraft_check_is_on_disk(const struct check *check)
{
    return check->options.open != NULL;
}

static inline bool dgraft_check_is_killed(const struct check_run *run)
{
    return run->kill_at.writes != 0 || run->kill_at.time_ns != 0;
}

/* Returns whether a run tests what only a state on a disk must do. */
static inline bool dgraft_check_tests_store(const struct check_run *run)
{
    return run->role > CHECK_PROBE || run->of_view;
}

static inline uint32_t dgraft_check_version_at(const struct check *check, size_t point)
{
    return point > 0 ? check->input.commands[point - 1].version : check->input.base_version;
}

/* The output function of SplitMix64. */
static inline uint64_t dgraft_check_mix(uint64_t value)
{
    value = (value ^ (value >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    value = (value ^ (value >> 27)) * UINT64_C(0x94d049bb133111eb);
    return value ^ (value >> 31);
}

/* replica_check_folder.c: those that return false set errno. */

bool dgraft_check_make_folder(char folder[PATH_MAX]);
bool dgraft_check_empty_folder(const char *folder);
void dgraft_check_remove_folder(const char *folder);

/* replica_check_input.c: fills in `check->input`, which lasts as long as the process. */
bool dgraft_check_read_input(struct check *check, struct dgraft_why *why);

/* replica_check_kill.c: measures the `commit` between these two calls, and ends the run when it reaches `kill_at`. */

void dgraft_check_watch_commit(const struct check *check, struct check_progress kill_at);
struct check_progress dgraft_check_commit_progress(void);

/* replica_check_omission.c: names a comparison that replica_testing.h promises for the given functions, and that no run
 * has made; NULL: none. */
const char *dgraft_check_find_omission(const struct check *check);
#define CHECK_OLDER_NOT_RUN_TEXT "The older program was not run: begin with commands of its `version`"

/* replica_check_plan.c: makes all runs, until one finds a bug. */
void dgraft_check_make_runs(struct check *check, struct check_verdict *verdict);

/* replica_check_process.c */

/* Calls body(check, verdict) in the supervisor, and waits for its end. Returns false and sets errno if it cannot. */
bool dgraft_check_supervise(struct check *check, struct check_verdict *verdict,
                            void (*body)(struct check *, struct check_verdict *));
/* Makes one run in a new process. */
struct check_outcome dgraft_check_fork_run(const struct check *check, const struct check_run *run);
void dgraft_check_pause(unsigned pause_ms);

/* replica_check_run.c */

/* Makes a run in this process, and ends the process. */
_Noreturn void dgraft_check_run(const struct check *check, const struct check_run *run);
_Noreturn void dgraft_check_end_run(const struct check *check, enum check_end end);
/* Notes which of the program's functions is called next, in case it crashes or hangs. */
void dgraft_check_enter(const struct check *check, enum check_function function, size_t point);
/* Ends the run if that function has reported a failure. */
void dgraft_check_end_if_failed(const struct check *check);
/* Notes that this function, a `save`, `freeze` or `digest`, has failed without postponing. The run goes on. */
void dgraft_check_note_failure(const struct check *check);

/* replica_check_save.c */

/* `view` is what dgraft_check_freeze has returned at that point; NULL: the state is saved as it is now. */
struct check_saved dgraft_check_save(const struct check *check, size_t point, void *view);
void *dgraft_check_freeze(const struct check *check, size_t point);
/* Saves the state, and returns a hash of how often each byte value occurs, or DGRAFT_NO_DIGEST. */
uint64_t dgraft_check_tally_save(const struct check *check, size_t point);
void dgraft_check_load(const struct check *check, size_t point, const uint8_t *bytes, size_t size);
void dgraft_check_load_saved(const struct check *check, const struct check_saved *saved);

/* replica_check_store.c */

const struct dgraft_replica_options *dgraft_check_open_store(const struct check *check, const struct check_run *run);
/* Returns the point of the bookmark that `open` has returned, or CHECK_NO_POINT if the store rightly has none. */
size_t dgraft_check_find_bookmark(const struct check *check);
/* Ends the open batch, if there is one. The state is at this point. */
void dgraft_check_commit(const struct check *check, size_t point);
void dgraft_check_roll_back(const struct check *check, size_t point);

/* replica_check_vary.c */

/* Lets malloc fill new blocks with this byte. Returns false if the allocator does not, or only in part. */
bool dgraft_check_fill_heap(uint8_t fill);
/* Returns false if the run is not needed or not possible. */
bool dgraft_check_set_condition(const struct check *check, enum check_condition condition);

/* replica_check_report.c */

/* Returns what a run's outcome means. */
enum dgraft_replica_finding dgraft_check_judge(const struct check *check, const struct check_run *run,
                                               const struct check_outcome *outcome);
void dgraft_check_report_finding(const struct check *check, const struct check_run *run,
                                 const struct check_outcome *outcome, struct check_verdict *verdict);
void dgraft_check_report_nothing(const struct check *check, struct check_verdict *verdict);

#endif
