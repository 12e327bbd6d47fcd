/* The act "life": a cluster of replicas from its first day to its worst. Members begin without a directory, and are
 * opened, backed up and restored by the code that users run, on a simulated system (node_system.h). The power may fail,
 * a disk fill up, or a datagram get lost at any point.
 *
 * It runs after the other acts, on a cluster of its own. The loop's threads, UDP, keys and name lookups are left out.
 *
 *   sim_life.c          what a seed draws, and what the operator does in turn
 *   sim_life_world.c    events, the network and the faults
 *   sim_life_system.c   the disk and the time of day of a member's host (sim_host.h)
 *   sim_life_member.c   a member's process
 *   sim_life_program.c  the program, and its commands
 *   sim_life_backup.c   backups, by a call and over the network
 *   sim_life_restore.c  restores, and what they must give
 *   sim_life_fence.c    the clocks during a restore, and the indexes that must follow it
 *
 *   I-ONE      All members belong to one cluster. One that has lost its directory starts only with `directory_lost`.
 *   I-ONCE     All states have the same commands in the same order, and each at most once. One that is DONE is among them.
 *   I-DATA     Every state that gets a command has the data from before the first start.
 *   I-BACKUP   A backup has a prefix of the committed commands, with all that were DONE before it began.
 *   I-RESTORE  A restore from a directory gives the commands of its whole log up to the chosen point, committed or not.
 *   I-FENCE    A restored cluster's indexes and terms exceed all that were applied before, unless nothing is skipped.
 *              If a clock is wrong by more than the time between two restores, they exceed its source cluster's.
 *   I-HISTORY  A member removes kept segments only for lack of space, even if its clock starts at 1970: no run lasts as
 *              long as it is to keep them.
 *   L-OPEN     A start or a restore fails only for a fault that it has met, or for a point that the files do not reach.
 *              Soon after the faults, every member is healthy, votes, and has all commands. */
#ifndef SIM_LIFE_H
#define SIM_LIFE_H

#include "node/replica/base/replica_state.h"
#include "tests/protocol/sim/host/sim_host.h"

#define SIM_LIFE_MEMBERS_MAX  4u
#define SIM_LIFE_OPERATOR     7u /* its host */
#define SIM_LIFE_COMMANDS_MAX 4000u
#define SIM_LIFE_HOLDERS      8u
#define SIM_LIFE_PADDING_MAX  6000u
#define SIM_LIFE_BACKUP_BYTES 131072u /* at most */
#define SIM_LIFE_SLOW_NS      (300 * NS_PER_MS)
#define SIM_LIFE_DATE_NS      (1800000000 * NS_PER_S) /* in 2027 */
#define SIM_LIFE_TEXT_BYTES   128u                    /* for an address, a directory or a list of members */

/* The state. `save` writes it without the unused numbers. */
struct sim_life_data {
    uint32_t count;
    uint32_t earlier;                        /* 1: it has the data from before the first start */
    uint16_t numbers[SIM_LIFE_COMMANDS_MAX]; /* of its commands */
};

/* What the act "timers" adds to the state (sim_timers.h). */
struct sim_life_leases {
    dgraft_index newest;                         /* of its commands */
    uint64_t deadlines_ns[SIM_LIFE_HOLDERS];     /* 0: that holder has no lease */
    uint64_t item_deadline_ns;                   /* of an item in a cache, which has no grace; 0: no item */
    dgraft_index runs[SIM_LIFE_MEMBERS_MAX + 1]; /* the index of each member's hello; 0: it is gone */
    uint64_t starts[SIM_LIFE_MEMBERS_MAX + 1];   /* name the processes that said them */
};

struct sim_life_state {
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
    struct sim_life_data data;
    struct sim_life_leases leases;
};

/* A command in a log. Its index and time are 0 if the cluster has inherited it. */
struct sim_life_entry {
    uint16_t number;
    dgraft_index index;
    uint64_t time_ns;
    unsigned version; /* that `apply` saw; 0: unknown */
};

struct sim_life_history {
    uint32_t count;
    struct sim_life_entry entries[SIM_LIFE_COMMANDS_MAX];
};

struct sim_life_backup {
    uint32_t must; /* commands that were DONE before it began */
    size_t size;   /* 0: there is none */
    uint8_t bytes[SIM_LIFE_BACKUP_BYTES];
};

/* A backup that the operator reads over the network. */
struct sim_life_fetch {
    struct dgraft_transport *transport;
    dgraft_node_id from; /* 0: none is under way */
    uint32_t method;
    uint64_t sequence;
    uint64_t ticket;
    bool has_begun;
    uint64_t offset;
    uint64_t until_ns;
    struct sim_life_backup backup;
};

struct sim_life_member {
    struct sim_host host;
    struct sim_life_world *world;
    dgraft_node_id id;
    struct sim_disk *disk;
    struct dgraft_fs_ops disk_ops;
    int (*remove_file)(struct dgraft_fs *fs, const char *path); /* the disk's own `unlink` */
    uint64_t disk_bytes;                                        /* UINT64_MAX: no limit */
    uint32_t listed; /* its list has the members up to this one; 0: it is not to run */
    uint64_t clock_ahead_ns;
    uint64_t restore_wall_ns; /* what its clock shows while it is restored; 0: it is not set */
    bool has_lost_disk;
    bool has_unset_clock; /* its time of day is in 1970 */
    bool had_disk_limit;  /* at some time since its process began */
    bool is_from_state;   /* it was restored from its state, and has synced no commit since */
    bool says_lost;       /* it has the option `directory_lost` */
    bool is_restoring;
    struct restoring *restoring; /* what sim_life_restore.c gives its process */
    struct dgraft_why why;       /* of its last start or restore */
    struct sim_life_state state;
    struct sim_life_state committed; /* these two only for a state on a disk */
    struct sim_life_state synced;
};

/* What a seed draws. Rates are per million. */
struct sim_life_plan {
    uint32_t founders;
    uint32_t joiners;
    bool is_stored;
    bool has_is_empty;
    bool has_earlier_data; /* the only founder's state does not begin empty */
    bool keeps_log;
    uint64_t date_ns; /* what a clock that is set adds to the world's time; 0: no clock is ever set */
    struct sim_disk_rates disk;
    uint32_t syncs;         /* commits that are durable at once */
    uint32_t struck_starts; /* starts and restores that a power failure or a full disk awaits */
    uint32_t padding_bytes; /* that `save` writes besides */
    uint64_t snapshot_every;
    uint64_t call_every_ns;
    uint64_t fault_every_ns;
};

struct sim_life_world {
    struct sim_run *run;
    struct sim_random *random;
    struct sim_random clock_random;
    struct sim_life_plan plan;
    struct sim_queue queue;
    struct sim_network network;
    struct sim_network_rates faulty_rates;
    struct sim_counts counts; /* of its network and disks, which the campaign does not report */
    struct dgraft_memory_hub *hub;
    uint64_t now_ns;
    bool is_faulty;
    bool is_idle;                 /* no commands are submitted */
    struct sim_life_member *busy; /* the world goes on within one of its callbacks; NULL: none */
    struct sim_life_member members[SIM_LIFE_MEMBERS_MAX + 1]; /* by id */
    uint32_t size;                                            /* members that are to run */
    uint32_t restores;
    char directory[SIM_LIFE_TEXT_BYTES];
    uint64_t cluster;       /* 0: no member has opened yet */
    dgraft_node_id adding;  /* the member that the operator is adding; 0: none */
    dgraft_node_id learner; /* the member that was restored as a learner; 0: none */

    struct dgraft_position highest;        /* the highest index and term of a command that this cluster has applied */
    struct dgraft_position highest_before; /* the same of all earlier clusters */
    struct dgraft_position fence;          /* this cluster must be beyond it */
    uint64_t restore_wall_ns;              /* the latest time by which a cluster may have chosen its first index */

    uint32_t submitted;
    struct sim_life_history history;            /* the committed commands, as far as a member has applied them */
    uint32_t places[SIM_LIFE_COMMANDS_MAX + 1]; /* of each command there, from 1; 0: it is not there */
    uint32_t done;                              /* the last place whose command was DONE */
    uint32_t failed;                            /* calls that were not DONE */
    uint32_t slow;                              /* calls that were DONE after more than SIM_LIFE_SLOW_NS */
    uint64_t submitted_ns[SIM_LIFE_COMMANDS_MAX + 1];
    struct sim_life_backup backup;         /* the newest of this cluster */
    struct sim_life_backup older_backup;   /* one of an earlier cluster */
    struct sim_life_history older_history; /* of that cluster */
    struct sim_life_fetch fetch;
    struct sim_callers *callers; /* NULL except in the act "callers" (sim_callers.h) */
    struct sim_archive *archive; /* the same, for "archive" (sim_archive.h) */
    struct sim_feed *feed;       /* the same, for "feed" (sim_feed.h) */
    struct sim_timers *timers;   /* the same, for "timers" (sim_timers.h) */
};

enum sim_life_event {
    SIM_LIFE_ARRIVE = SIM_HOST_EVENTS,
    SIM_LIFE_START,
    SIM_LIFE_CALL,
    SIM_LIFE_FAULT,
    SIM_LIFE_CALLER,
    SIM_LIFE_ARCHIVER,
    SIM_LIFE_CONSUMER,
    SIM_LIFE_HOLDER
};

/* The power fails within a call of the library, which then runs to its end. Nothing that it does then counts. */
static inline bool sim_life_is_dead(const struct sim_life_member *member)
{
    return member->disk->crashed;
}

/* Returns the member's time of day at this time of the world. */
static inline uint64_t sim_life_wall_ns(const struct sim_life_member *member, uint64_t now_ns)
{
    return member->has_unset_clock ? now_ns : member->world->plan.date_ns + member->clock_ahead_ns + now_ns;
}

/* The other acts that use this world follow one history, and count every member as a voter. */
static inline bool sim_life_is_plain(const struct sim_life_world *world)
{
    return world->callers == NULL && world->archive == NULL && world->feed == NULL && world->timers == NULL;
}

/* sim_life.c. These return false after a finding. */
/* Draws a world from this stream, and runs a story in it. */
bool sim_life_run(struct sim_run *run, struct sim_random *random, struct sim_callers *callers,
                  bool (*story)(struct sim_life_world *world));
bool sim_life_is_founded(struct sim_life_world *world);
/* Lets so much time pass, in which the operator makes backups, or repeats an addition until it is done. */
bool sim_life_operate(struct sim_life_world *world, uint64_t duration_ns);
bool sim_life_survives_its_loss(struct sim_life_world *world);
/* Ends the faults, and checks L-OPEN. */
bool sim_life_heals(struct sim_life_world *world);
/* The same after so many milliseconds of faults at most. Then the faults begin again. */
bool sim_life_recovers(struct sim_life_world *world, uint64_t faulty_ms);

/* sim_life_world.c */
bool sim_life_world_open(struct sim_life_world *world);
void sim_life_world_close(struct sim_life_world *world);
void sim_life_later(struct sim_life_world *world, uint64_t delay_ns, enum sim_life_event event, dgraft_node_id id);
/* Runs the events of so long a time. Returns false after a finding, or at the limit of events. */
bool sim_life_wait(struct sim_life_world *world, uint64_t duration_ns);
uint64_t sim_life_draw_ms(struct sim_life_world *world, uint64_t least, uint64_t most);
void sim_life_begin_faults(struct sim_life_world *world);
void sim_life_end_faults(struct sim_life_world *world);
/* May plan a power failure within the next so many operations of its disk, or fill that. */
void sim_life_strike(struct sim_life_member *member, uint64_t operations);
/* Counts and traces something that has happened to a member. */
void sim_life_note(const struct sim_life_member *member, enum sim_count count);
/* Reports a finding, unless the member is dead. Returns false. */
__attribute__((format(printf, 3, 4))) bool sim_life_fail(const struct sim_life_member *member, const char *rule,
                                                         const char *format, ...);

/* sim_life_system.c */
/* Replaces the member's disk by this one, which is transferred. Returns false if it is NULL. */
bool sim_life_mount(struct sim_life_member *member, struct sim_disk *disk);
/* Updates the free bytes of its disk. */
void sim_life_measure(struct sim_life_member *member);

/* sim_life_member.c */
/* Starts a process that runs this function. */
void sim_life_spawn(struct sim_life_member *member, void (*run)(void *member));
void sim_life_start(struct sim_life_member *member);
void sim_life_crash(struct sim_life_member *member, enum sim_crash how);
/* Closes a member that is open, and starts it again soon. */
void sim_life_restart(struct sim_life_member *member);
/* Has the member look at what has arrived, or was asked of it. */
void sim_life_wake(struct sim_life_member *member);
void sim_life_step(struct sim_life_member *member, enum sim_host_event event);
/* Returns a member that is open, and has no task; NULL: the one that was drawn is not. */
struct sim_life_member *sim_life_draw_idle(struct sim_life_world *world);

/* sim_life_program.c */
/* `list` is filled, and must outlive the options. */
struct dgraft_replica_options sim_life_program(struct sim_life_member *member, char list[SIM_LIFE_TEXT_BYTES]);
void sim_life_empty_state(struct sim_life_member *member);
void sim_life_submit(struct sim_life_world *world);
/* Returns whether a state has exactly the first so many commands of a history. */
bool sim_life_has_commands(const struct sim_life_data *data, const struct sim_life_history *history, uint32_t count);
/* Return the number of a command that ends here, and how many commands a saved state has that ends here. */
uint16_t sim_life_number_of(const uint8_t *end);
uint32_t sim_life_count_of(const uint8_t *end);

/* sim_life_backup.c */
/* Begins a backup, or repeats the request of the one under way. */
void sim_life_back_up(struct sim_life_world *world);
void sim_life_take_answers(struct sim_life_world *world);

/* sim_life_restore.c */
/* Gives `size` members new directories, from what is left of a cluster that is down. Returns false after a finding. */
bool sim_life_restore(struct sim_life_world *world, uint32_t size);

/* sim_life_fence.c */
void sim_life_draw_restore_clocks(struct sim_life_world *world, uint32_t size);
/* Which cluster's indexes the source of a restore shows. */
enum sim_life_skip { SIM_LIFE_SKIPS_NOTHING, SIM_LIFE_SKIPS_FROM_LAST, SIM_LIFE_SKIPS_FROM_OLDER };
/* Sets the fence after `size` members were restored. */
void sim_life_set_fence(struct sim_life_world *world, uint32_t size, enum sim_life_skip skip);

#endif
