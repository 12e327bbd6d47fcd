/* The act "stored": replicas whose state is on a disk of limited size, which it shares with the log.
 *
 * It runs after the other acts, on a cluster of its own. Each member is a replica that is opened as a program opens it
 * (sim_host.h). A slow function of the program lets brief turns run. `freeze` is left out because it needs a thread,
 * and the act "life" makes directories. A quarter of the seeds have the option `own_loop`.
 *
 *   sim_stored.c          what a seed draws, the trials after the faults, and the rules L-*
 *   sim_stored_trust.c    the trials of the rules I-TRUST and L-SENT
 *   sim_stored_space.c    the act "space", which uses the same members
 *   sim_stored_slow.c     its scenes with slow and hanging snapshots
 *   sim_stored_world.c    events and the network
 *   sim_stored_faults.c   the faults that come from outside
 *   sim_stored_member.c   a member's process and disk
 *   sim_stored_open.c     opening its replica, and what the operator does after a refusal
 *   sim_stored_loop.c     the program's own loop, and the rules I-LOOP and L-LOOP
 *   sim_stored_files.c    renames that fail, snapshots that rot, and the rule I-ASIDE
 *   sim_stored_program.c  the program's functions, and the faults within them
 *   sim_stored_calls.c    commands, retries and reads
 *   sim_stored_check.c    the rules for states and snapshots
 *
 *   I-ONCE     All states have the same commands in the same order, and each at most once.
 *   I-CALL     A command that is DONE has the result of that one effect. One that is NOT_DONE has no effect.
 *   I-DONE     A call has exactly one `done`, unless its process ends.
 *   I-KEPT     A command that is DONE is in some member's log or snapshot.
 *   I-READ     A read sees all commands that were DONE before. A local read sees no less than the last one did.
 *   I-LOCAL    A local read is done, with or without room, unless the state is lost or diverged, or slow callbacks use
 *              up its time.
 *   I-ANSWER   A member that knows that it has diverged lets no read look at its state, and gives no result.
 *   I-BATCH    A batch ends with `commit` or `roll_back`, before its turn ends and before anything else sees the state.
 *   I-ERASE    `load` and `clear` take commands from a state only if it is not trusted, and the log has them undamaged.
 *              They never take an only member's data from before its first start, and take unknown data only
 *              after a backup of it, or if the start has found lost.mark. A state that equals the snapshot stays.
 *   I-COPY     A start that finds lost.mark does not call `save`.
 *   I-AHEAD    A state that may have later commands than its bookmark gets no command until the last of them is known
 *              to be committed. No leader replaces that one.
 *   I-TRUST    A state that was lost or loaded wrongly is not used after a start. An outvoted one stays distrusted,
 *              also if a rebuild repeats its error. A state that is rebuilt rightly is confirmed without a command.
 *              Members that know their state to be wrong outvote nobody, although they restart and datagrams are lost.
 *   I-SUSPECT  A snapshot of a state that is known to be wrong says so. No other member takes it, and its own
 *              member distrusts its state after loading it. No member sends a kind of CONSENT that belongs to offers.
 *   I-ASIDE    Only a newer trusted snapshot deletes or overwrites a trusted one, and a trusted aside.first stays. A
 *              damaged one overwrites none. A wrong state does not make a snapshot suspect that it has only received.
 *              Every whole file that is set aside can be restored.
 *   I-ROOM     No member says that the majority lacks room, long after all have some again.
 *   I-LOOP     With `own_loop`, the program's functions run only in an open or a dispatch. A dispatch leaves no batch
 *              open, and commits a replaced state with an empty bookmark. The status names a loop that is late by two
 *              seconds. Neither the status nor the metrics blame `apply` for it.
 *   L-LOOP     A late loop does not shrink the batches. Its member goes on leading until the write-stall time has
 *              passed, and then hands over.
 *   L-ROOM     Within seconds of having room, every member has all commands, and has made a save that lacked room.
 *   L-NEEDED   A member whose state has no room votes and stores, if the others need it.
 *   L-SENT     A member that is behind gets a snapshot once a trusted voter has room, and so can lead.
 *
 * The rules L-* excuse a member from which a wrong leader withholds its snapshot while no trusted voter can take
 * over. */
#ifndef SIM_STORED_H
#define SIM_STORED_H

#include "tests/protocol/sim/host/sim_host.h"

#define SIM_STORED_DIRECTORY     "data"
#define SIM_STORED_MEMBERS_MAX   3u
#define SIM_STORED_VERSIONS_MAX  32u            /* commits that the program may leave unsynced */
#define SIM_STORED_FOREIGN_BYTES "foreign data" /* how a copy of such a state ends */
#define SIM_STORED_CALLS_MAX     4096u

#define SIM_STORED_COMMAND_BYTES_MAX 1200u
#define SIM_STORED_LARGE_BYTES       4000u /* of a command that travels in fragments; only in sim_stored_slow.c */

#define SIM_STORED_SETTLE_NS       (6 * NS_PER_S)
#define SIM_STORED_WRITE_STALL_NS  (10 * NS_PER_S) /* that of replica.h */
#define SIM_STORED_POLL_NS         (50 * NS_PER_MS)
#define SIM_STORED_REBUILD_MAX_NS  (30 * NS_PER_S) /* the longest pause of replica.h before it rebuilds a state */
#define SIM_STORED_HANDOVER_MAX_NS (50 * NS_PER_S) /* the longest pause of a leader between attempts to hand over */

/* The state, as `save` writes it after its padding. */
struct sim_stored_data {
    uint64_t count;     /* of its commands */
    uint64_t earlier;   /* 1: it has the data from before the first start */
    uint64_t error;     /* 0: it is right; otherwise the number of the fault that has made it wrong */
    uint64_t known;     /* in a snapshot: it is wrong, and the member that saved it had to know that */
    uint64_t misloaded; /* in a snapshot: it comes from a wrong load, so loading it is one, too */
};

enum sim_stored_damage {
    SIM_STORED_WHOLE = 0,
    SIM_STORED_UNMARKED, /* no mark tells a start, so the program must find it again */
    SIM_STORED_MARKED,
    SIM_STORED_FOREIGN /* it has data from before the first start */
};

/* One version of the program's database. */
struct sim_stored_state {
    struct sim_stored_data data;
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
    enum sim_stored_damage damage;
    uint64_t misloaded_in; /* the start in which `load` has made it wrong; 0: it has not */
};

enum sim_stored_batch { SIM_STORED_CLOSED = 0, SIM_STORED_APPLIES, SIM_STORED_REPLACES, SIM_STORED_FAILED };

/* What the program and the checks keep for as long as a member's process runs. */
struct sim_stored_process {
    struct dgraft_machine_footprint footprint;
    bool usable; /* its replica is open, and has had a turn as a member */
    uint32_t restless_turns;
    bool has_left_turn; /* brief turns may run */
    bool is_in_loop;    /* it is being opened, or dispatches */
    uint64_t slow_ns;   /* how long its program's functions have taken in all */

    struct sim_stored_state state; /* with the open batch */
    enum sim_stored_batch batch;
    dgraft_index ahead_to; /* as it has told the replica; 0: it has not, or the state was replaced */
    uint32_t losses;       /* reported by this process */
    uint64_t seen;         /* commands that a local read must see */
    bool copy_put_off;     /* by `save`, during the start */
    bool digested;         /* in the call that has just ended */
    bool took_suspect;     /* `load` has, in this turn */
    uint64_t saved_error;  /* in its last save, if it knew of it; otherwise 0 */
    uint64_t knows_ns;     /* since when it has known of its error, and has had room for a mark; 0: it has not */
    uint64_t installed;    /* as in the last status */
    uint32_t replacements; /* calls of `load` and `clear` */
    bool found_lost_mark;  /* at its start */
    bool load_lacked_room; /* the last `load` has, for the next */
    struct sim_stored_data loading;
};

struct sim_stored_member {
    struct sim_host host; /* its `replica` is set while it is still being opened */
    struct sim_stored_world *world;
    dgraft_node_id id;
    struct sim_disk *disk;
    const struct dgraft_fs_ops *plain_ops;
    struct dgraft_fs_ops disk_ops;      /* those, with `free_bytes` and the checks of sim_stored_files.c */
    uint64_t disk_bytes;                /* UINT64_MAX: no limit, as in the next */
    uint64_t map_bytes;                 /* the state's own limit */
    struct sim_stored_process *process; /* NULL: down */
    dgraft_index applied_to;            /* the newest entry that any of its processes has applied */
    struct dgraft_driver_status status; /* after its last turn or start */

    /* The synced version, then the later commits. */
    struct sim_stored_state versions[SIM_STORED_VERSIONS_MAX];
    uint32_t newest;

    uint64_t slow_work_ns; /* each step of its snapshots takes this much longer */
    bool draft_hangs;      /* its jobs stop once it has begun the file of a snapshot */

    uint64_t late_once_ns;   /* its next dispatch is this late */
    uint64_t late_always_ns; /* and each one after the faults */
    uint64_t largest_batch;  /* in commands, since a trial has reset it */

    uint64_t withheld_ns; /* when it was last told that a snapshot is withheld; 0: never */
    bool stays_down;
    bool doubted;         /* a start may replace the state, because it was lost or replaced before */
    uint64_t diverged_ns; /* when it last knew that it had diverged */
    uint64_t known_error; /* an error that its marks must remember; 0: none */
    uint64_t wrong_place; /* the command at this place always makes its state wrong; 0: none does */
    uint64_t load_error;  /* every `load` gives its state this error; 0: none does */
    dgraft_index damaged; /* the entry that was last damaged in its log; 0: none was */

    char last_trusted[SIM_DISK_PATH_BYTES]; /* the snapshot that only suspect ones have followed; empty: none */
    char unloaded[SIM_DISK_PATH_BYTES];     /* a trusted one that arrived beside the present wrong state; empty: none */
};

enum sim_stored_call_kind { SIM_STORED_COMMAND, SIM_STORED_READ, SIM_STORED_LOCAL_READ };

struct sim_stored_call {
    struct sim_stored_member *member;
    enum sim_stored_call_kind kind;
    uint32_t bytes;
    bool retried;
    bool has_ended;
    bool refused;     /* it has ended as NOT_DONE */
    bool may_fail;    /* a local read that began while the state was lost */
    uint32_t losses;  /* of the process when it began */
    uint64_t must;    /* a read: how many commands it must see */
    uint64_t place;   /* a command: its place in all states, from 1; 0: it was not applied */
    uint64_t open_in; /* the start of its member that owes it a `done`; 0: none does */
    dgraft_index index;
    dgraft_time_ns began_ns;
    dgraft_time_ns deadline_ns;
    struct dgraft_replica_result *unknown; /* for a retry; NULL: none is due */
};

/* What a seed draws. Rates are per million. */
struct sim_stored_plan {
    uint32_t members;
    bool has_digest, has_roll_back, has_clear, has_is_empty, has_load_from;
    bool replaces_in_place; /* `load` and `clear` cannot be rolled back */
    bool loads_after_clear; /* a `load` has no room beside a state with commands */
    bool has_earlier_data;  /* an only member's state does not begin empty, and nothing tells the library */
    bool has_map;           /* states run into a limit of their own, too */
    uint32_t relief;        /* how often room is given back, for every two times that it is taken */
    uint32_t syncs;         /* commits that are durable at once */
    uint32_t wrong_loads;   /* the following are rates of calls of the program's functions */
    uint32_t wrong_applies;
    uint32_t losses;
    uint32_t crashes;
    uint32_t failed_saves;
    uint32_t late_saves;
    uint32_t slow_calls;
    dgraft_node_id rotting; /* the member whose log gets damaged; 0: none */
    uint64_t snapshot_every;
    uint64_t command_bytes; /* by which each command makes the state grow */
    uint64_t work_ms;       /* the longest step of a job on files, during the faults */
    uint64_t call_every_ns;
    uint64_t fault_every_ns;

    /* Only the act "space" sets these. */
    uint64_t volume_bytes;
    uint64_t state_bytes_max;
};

/* The option `own_loop`. It has its own random numbers, so that it does not change the seeds without it. */
struct sim_stored_loops {
    struct sim_random random;
    bool are_on;
    uint32_t brief_delays; /* per million dispatches, as is the next */
    uint32_t long_delays;
    const struct sim_stored_member *leader; /* the one on trial; NULL: none */
    dgraft_term term;                       /* in which it leads */
};

struct sim_stored_world {
    struct sim_run *run;
    struct sim_random *random;
    struct sim_stored_plan plan;
    struct sim_stored_loops loops;
    struct sim_queue queue;
    struct sim_network network;
    struct sim_counts counts; /* of its network and disks, which the campaign does not report */
    struct dgraft_memory_hub *hub;
    char list[SIM_STORED_MEMBERS_MAX * SIM_HOST_ADDRESS_BYTES]; /* of the members */
    uint64_t now_ns;
    bool faulty;
    bool calling;
    bool may_refuse;    /* the only copy of a log is damaged, so its member may stop, or not start */
    bool is_unsaved;    /* the earlier data is lost before its first save: its member waits for a restore */
    uint64_t errors;    /* how many states were made wrong */
    uint64_t confirmed; /* the last of those errors that a majority has turned out to share during a save */
    uint32_t losses;
    uint64_t digests_from_ns; /* when no member pauses after a slow digest any more */
    uint64_t saves_from_ns;   /* or after a slow save that was put off */
    uint64_t short_ns;        /* when a member was last seen without room */
    uint64_t noticed_ns;      /* when a notice of that last arrived, which may take seconds */
    struct sim_stored_member members[SIM_STORED_MEMBERS_MAX + 1]; /* by id */
    struct sim_stored_member *last;
    struct sim_stored_member *busy; /* the one whose turn waits for its program; NULL: none */

    struct sim_stored_call calls[SIM_STORED_CALLS_MAX];
    uint32_t call_count;
    uint64_t applied;                             /* commands in the newest state */
    uint64_t skipped;                             /* the most that a member has started with */
    const struct sim_stored_call *done;           /* the last of them that was DONE; NULL: none */
    uint64_t done_ns[SIM_STORED_MEMBERS_MAX + 1]; /* when each member last had a command DONE */
    uint32_t order[SIM_STORED_CALLS_MAX + 1];     /* the call at each place */
};

enum sim_stored_event { SIM_STORED_ARRIVE = SIM_HOST_EVENTS, SIM_STORED_START, SIM_STORED_CALL, SIM_STORED_FAULT };

/* The power fails within a call of the library, which then runs to its end. Nothing that it does then counts. */
static inline bool sim_stored_is_dead(const struct sim_stored_member *member)
{
    return member->disk->crashed;
}

/* Only then can a program use its replica outside the callbacks. */
static inline bool sim_stored_is_open(const struct sim_stored_member *member)
{
    return member->host.process.replica != NULL && !member->host.process.task.is_under_way;
}

/* Returns whether the member's program may take long now. Time passes only within one such wait at once. It cannot pass
 * on the thread of an open, nor may the open continue meanwhile. */
static inline bool sim_stored_may_be_late(const struct sim_stored_member *member)
{
    return member->world->busy == NULL && !sim_stored_is_dead(member) && sim_stored_is_open(member);
}

/* Returns a member's `disk_bytes` without other programs' files. */
static inline uint64_t sim_stored_whole_disk(const struct sim_stored_world *world)
{
    return world->plan.volume_bytes != 0 ? world->plan.volume_bytes : UINT64_MAX;
}

/* sim_stored.c */
/* If the seed has this act: draws a plan, and plays it on a new cluster. Returns false after a finding. */
bool sim_stored_run(struct sim_run *run, enum sim_act act, void (*draw)(struct sim_stored_plan *, struct sim_random *),
                    bool (*play)(struct sim_stored_world *));
/* Starts the members, and waits until all are healthy and have done a command. Returns false after a finding. */
bool sim_stored_recovers(struct sim_stored_world *world);

/* sim_stored_trust.c */
/* Runs one trial, if no state has been wrong so far. Returns false after a finding. */
bool sim_stored_try_trust(struct sim_stored_world *world);

/* sim_stored_slow.c */
/* Plays one scene on a cluster without other faults, and ends its own. Returns false after a finding. */
bool sim_stored_slow_down(struct sim_stored_world *world);
/* Returns how much longer than usual its next job takes; UINT64_MAX: it hangs. */
uint64_t sim_stored_work_delay_ns(const struct sim_stored_member *member);

/* sim_stored_world.c */
bool sim_stored_world_open(struct sim_stored_world *world);
void sim_stored_world_close(struct sim_stored_world *world);
void sim_stored_later(struct sim_stored_world *world, uint64_t delay_ns, enum sim_stored_event event,
                      dgraft_node_id id);
/* Runs the events of so long a time. Returns false after a finding, or at the limit of events. */
bool sim_stored_wait(struct sim_stored_world *world, uint64_t duration_ns);
uint64_t sim_stored_draw_ms(struct sim_stored_world *world, uint64_t least, uint64_t most);
/* Counts and traces something that has happened to a member. */
void sim_stored_note(const struct sim_stored_member *member, enum sim_count count);
/* Reports a finding, unless the member is dead. Returns false. */
__attribute__((format(printf, 3, 4))) bool sim_stored_fail(const struct sim_stored_member *member, const char *rule,
                                                           const char *format, ...);

/* sim_stored_faults.c */
void sim_stored_cause_fault(struct sim_stored_world *world);
void sim_stored_end_faults(struct sim_stored_world *world);
/* Returns whether the entry `damaged` is still missing in the log. */
bool sim_stored_log_is_damaged(struct sim_stored_member *member);
/* Damages a committed command after the member's snapshot. Returns false if it cannot now. */
bool sim_stored_damage_log(struct sim_stored_member *member);

/* sim_stored_member.c */
bool sim_stored_format(struct sim_stored_member *member);
void sim_stored_start(struct sim_stored_member *member);
void sim_stored_crash(struct sim_stored_member *member, enum sim_crash how);
void sim_stored_step(struct sim_stored_member *member, enum sim_host_event event);
/* Returns whether the state of a member that runs was reported as lost, and is not rebuilt yet. */
bool sim_stored_is_lost(const struct sim_stored_member *member);
/* Returns how much of the disk the files and the committed state take, and sets its free space by that. */
uint64_t sim_stored_measure(struct sim_stored_member *member);

/* sim_stored_open.c */
/* Completes the system of a member that has its disk. */
void sim_stored_mount(struct sim_stored_member *member);
/* Does what the last process has asked of the operator. Call it before a start. */
void sim_stored_follow_advice(struct sim_stored_member *member);
/* Begins and continues the open, until it has to wait. If it is refused, the process ends. */
void sim_stored_open(struct sim_stored_member *member);
void sim_stored_resume(struct sim_stored_member *member);

/* sim_stored_loop.c */
void sim_stored_draw_loops(struct sim_stored_world *world);
/* The calling thread is the program's between these two. */
void sim_stored_enter_loop(struct sim_stored_member *member);
void sim_stored_leave_loop(struct sim_stored_member *member);
/* The system's `run_loop`. */
void sim_stored_run_loop(void *context);
/* Checks that the library may call this function of the program now. */
void sim_stored_check_thread(const struct sim_stored_member *member, const char *function);
/* Checks that the wait for the loop does not count as time of the program's functions. */
void sim_stored_check_blame(const struct sim_stored_member *member);
/* Runs the trials of I-DONE and L-LOOP on a cluster that has recovered. Returns false after a finding. */
bool sim_stored_try_loop(struct sim_stored_world *world);

/* sim_stored_files.c */
bool sim_stored_has_lost_mark(const struct sim_stored_member *member);
/* Returns the path of the newest snapshot before the one at `path` (NULL: of all); empty: there is none. */
const char *sim_stored_snapshot_before(const struct sim_stored_member *member, const char *path);
/* Returns whether the header of the newest snapshot says that it is suspect. */
bool sim_stored_has_suspect_snapshot(const struct sim_stored_member *member);
void sim_stored_watch_files(struct sim_stored_member *member);
void sim_stored_check_unloaded(struct sim_stored_member *member);
/* Damages the snapshot that a wrong member keeps, and may soon set aside. */
void sim_stored_damage_snapshot(struct sim_stored_member *member);
/* May damage a snapshot that a member had not set aside yet when it ended. Its next start has to. */
void sim_stored_damage_older_snapshot(struct sim_stored_member *member);

/* sim_stored_program.c */
struct dgraft_replica_options sim_stored_program(struct sim_stored_member *member);
uint64_t sim_stored_state_bytes(const struct sim_stored_world *world, const struct sim_stored_state *state);
/* In the act "space": tells the replica the size of the committed state. */
void sim_stored_note_footprint(struct sim_stored_member *member);
/* Damages all versions of the state, and reports that. */
void sim_stored_lose_state(struct sim_stored_member *member);
/* Checks a state that the library gives to one of the program's functions. Returns false if that must do nothing. */
bool sim_stored_use_state(struct sim_stored_member *member, const char *function);

/* sim_stored_calls.c */
void sim_stored_call(struct sim_stored_world *world);
/* Starts one command at a member that is usable. Returns NULL after a finding. */
const struct sim_stored_call *sim_stored_submit(struct sim_stored_member *member, uint32_t bytes, uint64_t timeout_ms);

/* sim_stored_check.c */
/* Checks the command that `apply` has just counted. */
void sim_stored_check_applied(struct sim_stored_member *member, uint32_t number);
/* Returns whether the disk has a backup of a foreign state. */
bool sim_stored_has_copy(const struct sim_stored_member *member);
/* Before `load` or `clear` replaces the state by this one. */
void sim_stored_check_replacing(struct sim_stored_member *member, const struct sim_stored_data *data);
/* Take the member's status, and check it. */
void sim_stored_check_started(struct sim_stored_member *member);
void sim_stored_check_turned(struct sim_stored_member *member);
void sim_stored_check_snapshots(struct sim_stored_member *member);

/* Returns whether a member gives no answers, because its state has diverged or is disputed. */
static inline bool sim_stored_distrusts(const struct dgraft_driver_status *status)
{
    return status->wrong_from != 0 || status->comparison.disputed_by != 0;
}

#endif
