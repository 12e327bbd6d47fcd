/* A deterministic simulation of replicated SQLite: the system's SQLite and the extension's own objects, in one thread.
 * The script `isolate` redirects the extension's calls of the system and of replica.h to the fakes in these files:
 *
 *   sqlsim_threads.c  coroutines, the scheduler and the clock
 *   sqlsim_process.c  threads, locks and the rest of a process
 *   sqlsim_files.c    files, on the simulated disk of node/testing/sim
 *   sqlsim_plain.c    SQLite's VFS "unix", for temporary and attached files
 *   sqlsim_log.c      a model of Raft: one list of commands, and how much of it each member has
 *   sqlsim_replica.c  a model of replica.h on top of that, with sqlsim_calls.c and sqlsim_ahead.c
 *
 * sqlsim_run.c runs one seed: clients (sqlsim_clients.c) work while faults strike (sqlsim_faults.c), and
 * sqlsim_history.c judges what they see. Each seed gets a real process of its own, so little is ever freed. */
#ifndef SQLSIM_H
#define SQLSIM_H

#include "node/testing/sim/sim_disk.h"
#include "wire/posix/time_units.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Begins the definition of what the extension calls instead of the function `name`. */
#define FAKE(type, name, ...)                                                                                          \
    __typeof__(name) fake_##name;                                                                                      \
    type fake_##name(__VA_ARGS__)

#define SQLSIM_MEMBERS_MAX   3u
#define SQLSIM_SEGMENT_BYTES (UINT64_C(8) << 20)
#define SQLSIM_ENTRY_BYTES   128u /* that a real log needs for a command, besides its own */
#define SQLSIM_NEVER         UINT64_MAX
#define SQLSIM_STUB          "/app.db"
#define SQLSIM_DATA          SQLSIM_STUB ".dgraft/data"

/* What a campaign counts, to show that it has tested something. */
/* clang-format off */
#define SQLSIM_COUNTS(X) \
    X(reads) X(commits) X(large_commits) X(vacuums) X(refused) X(refused_as_full) X(unknown) X(plain_faults) X(kills) \
    X(power_cuts) X(exits) X(handovers) X(cuts) X(slowdowns) X(fills) X(fills_of_all) X(damages) X(late_commands) X(saves) \
    X(loads) X(not_stored) X(states_lost) X(awaited) X(short_at_search) X(short_at_open) X(truncations) X(files_kept)
/* clang-format on */

struct sqlsim_outcome {
    uint64_t hash;
    uint64_t end_ns;
#define X(name) uint64_t name;
    SQLSIM_COUNTS(X)
#undef X
};

/* Conditions that excuse some failures of a member's statements. */
enum sqlsim_trouble {
    SQLSIM_APART,    /* it is down or cut off, or no majority is left */
    SQLSIM_SLOW,     /* its link or its applying is slow */
    SQLSIM_FULL,     /* its disk has a limit */
    SQLSIM_CROWDED,  /* so do the disks of a majority */
    SQLSIM_STRANDED, /* either of the two, unless all disks were filled at once while all was well */
    SQLSIM_DAMAGED,  /* its file is, or has not been rebuilt since */
    SQLSIM_TROUBLES
};

/* Most faults wait for one of these on their member. */
enum sqlsim_moment {
    SQLSIM_WRITES, /* any change of a file */
    SQLSIM_SYNCS,  /* a sync or a change of names */
    SQLSIM_SENDS,  /* a PART or COMMIT */
    SQLSIM_MOMENTS
};

struct sqlsim_snapshot {
    uint64_t index;
    uint8_t *bytes;
    size_t size;
};

struct sqlsim_member {
    unsigned id;
    struct sqlsim_process *process; /* NULL: it is down */
    struct dgraft_replica *replica; /* NULL: none is open */
    struct sim_disk *disk;
    uint64_t limit_bytes;               /* of files and log together; SQLSIM_NEVER: none */
    unsigned strike_in[SQLSIM_MOMENTS]; /* a fault waits for so many more */
    bool robbed;                        /* somebody takes at once what a truncation frees */
    bool cut;
    bool claimed;        /* by a `serve` that ends before it has started the member */
    uint64_t claimed_ns; /* when it last was */
    bool damaged;
    uint64_t rebuilt_at; /* the entry up to which it must apply after damage */
    uint64_t apply_ns;   /* while it is slow: the time for each command, and for each byte that it sends */
    uint64_t byte_ns;
    uint64_t troubled_ns[SQLSIM_TROUBLES]; /* when each trouble last held */

    /* The replica's directory. It takes room on the disk, but has no files there. */
    uint64_t stored;
    uint64_t log_begin; /* offsets in a row of segments */
    uint64_t log_end;
    uint64_t segments_end;
    uint64_t draft_bytes;
    struct sqlsim_snapshot snapshot;
    bool must_rebuild;
    uint64_t lost_to; /* where its log ended when it last lost entries */
};

struct sqlsim_process {
    unsigned id;
    struct sqlsim_member *member;
    uint8_t *variables;          /* the extension's static ones */
    struct sql_cluster *cluster; /* of the member that it has started last */
    bool exits;
    bool is_audited;
    bool has_read;        /* so its file is known to be whole */
    uint32_t newest_read; /* the position in the history */
    unsigned clients;     /* that have not finished */
    uint32_t must_keep;   /* the change counter of a file whose last commit the log has lost; 0: none */
};

struct sqlsim_world {
    uint64_t seed;
    bool traces;
    struct sim_random random;
    struct sim_random ahead_random; /* for sqlsim_ahead.c */
    uint64_t now_ns;
    struct sqlsim_outcome *outcome;
    struct sqlsim_process *process; /* of the running thread; NULL: it belongs to the simulator */
    unsigned member_count;
    struct sqlsim_member members[SQLSIM_MEMBERS_MAX];
    uint64_t stray_ns; /* when changes were last committed that had been delayed for long */
    bool all_full;
    bool healed; /* faults have ended */

    /* Drawn for each seed. */
    unsigned switch_percent; /* how often a thread that could go on lets another one run */
    uint64_t delay_ns;       /* of a message, at most */
    uint64_t think_ns;       /* of a client, at most */
    unsigned save_every;     /* commands */
    uint64_t entry_bytes;    /* that each command takes in the log besides its own */
    unsigned wait_ms;
    bool large; /* some rows need several commands */
    bool plain_faults;
    bool doubts_logs; /* starts do not know how much of their logs is committed, and may lose the end */
};

extern struct sqlsim_world world;

#define EACH_MEMBER(member)                                                                                            \
    for (struct sqlsim_member *member = world.members; member < world.members + world.member_count; member++)

static inline uint64_t draw(uint64_t first, uint64_t last)
{
    return sim_random_between(&world.random, first, last);
}

static inline bool chance(unsigned percent)
{
    return draw(0, 99) < percent;
}

/* ---- sqlsim_run.c ---- */

/* Ends the real process, with status 0 if it has found nothing. */
_Noreturn void sqlsim_run(uint64_t seed, bool traces, struct sqlsim_outcome *outcome);

void sqlsim_trace(const char *format, ...) __attribute__((format(printf, 1, 2)));
void sqlsim_fail(const char *format, ...) __attribute__((noreturn, format(printf, 1, 2)));

/* Notes a finding of liveness. The run goes on, and reports the first of these at its end, unless sqlsim_fail ends it. */
void sqlsim_stall(const char *format, ...) __attribute__((format(printf, 1, 2)));
bool sqlsim_has_stalled(void);

void *sqlsim_allocate(size_t size);

/* Returns memory for `size` bytes that begins with the first `old_size` of `memory`, which is NULL or was returned here. */
void *sqlsim_grow(void *memory, size_t old_size, size_t size);

/* ---- sqlsim_threads.c ---- */

/* Runs the first thread. The extension's variables as they are now become those of each new process. */
_Noreturn void sqlsim_threads_run(void *(*run)(void *));

/* Returns a number for sqlsim_join. */
uint64_t sqlsim_spawn(struct sqlsim_process *process, const char *name, void *(*run)(void *), void *argument);
void sqlsim_join(uint64_t number);
const char *sqlsim_thread_name(void);
void sqlsim_threads_end(const struct sqlsim_process *process);
void sqlsim_threads_print(void);

/* Waits until `channel`, which is any address, is woken, or until `end_ns`. It may return early. */
void sqlsim_wait(const void *channel, uint64_t end_ns, const char *what);
void sqlsim_wake(const void *channel);
void sqlsim_sleep(uint64_t duration_ns);

/* Lets other threads run, sometimes. */
void sqlsim_yield(void);

/* ---- sqlsim_files.c and sqlsim_plain.c ---- */

uint64_t sqlsim_used_bytes(const struct sqlsim_member *member);
uint64_t sqlsim_free_bytes(const struct sqlsim_member *member);

/* Loses some of what was not synced. */
void sqlsim_cut_power(struct sqlsim_member *member);

/* Makes the replica's directory, in the running process. Returns 0 or an errno; EEXIST if it was complete. */
int sqlsim_make_directory(const char *path);

void sqlsim_plain_register(void);

/* For the running thread: one of its next changes of a plain file may fail; and whether one has. */
extern _Thread_local bool sqlsim_plain_may_fail;
extern _Thread_local bool sqlsim_plain_failed;

/* ---- sqlsim_faults.c ---- */

void sqlsim_start_process(struct sqlsim_member *member);

/* For the running process. Returns whether a fault is about to strike. */
bool sqlsim_note_moment(enum sqlsim_moment moment);

/* Returns once faults have ended, and all members run. */
void sqlsim_run_faults(uint64_t duration_ns);

/* Call it before a trouble ends. */
void sqlsim_note_troubles(void);

/* Returns whether a member has had a trouble since `since_ns`, or so shortly before that it may not have recovered. */
bool sqlsim_was_troubled(struct sqlsim_member *member, enum sqlsim_trouble trouble, uint64_t since_ns);

/* ---- sqlsim_clients.c ---- */

/* Works until faults have ended and it has committed once more. */
void *sqlsim_run_client(void *unused);

/* Reads everything, and has SQLite check the file. */
void *sqlsim_run_auditor(void *unused);

#endif
