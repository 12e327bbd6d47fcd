/* The act "timers": a cluster of the act "life" (sim_life.h) whose program also has leases and members' runs, and ends
 * them with `next_due`. It adds pauses, slow and hanging disks, slow callbacks, late loops and wrong clocks to the
 * faults of "life". Afterwards it has one outage at a time, and at last it is idle.
 *
 *   sim_timers.c          what a seed draws, the outages, and the idle end
 *   sim_timers_faults.c   the further faults
 *   sim_timers_program.c  the program, its holders, and the rules for its commands
 *
 *   I-DUE-TERM   A due command is appended in the term in which it was asked for, and only once.
 *   I-DUE-STATE  It was asked for with a state that had all earlier terms, and the due command before it.
 *   I-DUE-TIME   Its log time is not before the time that `next_due` returned, unless a clock has stepped back.
 *   I-DUE-GRACE  Nor is it within the grace after its leader began, or came back from a stall.
 *   I-DUE-KEPT   An outage ends no lease of a holder that renews it, and no run of a member that stays in touch.
 *   I-DUE-READ   A read at any member gets the context of its state. Unless clocks jump or the leader stalls, it
 *                finds no item that had expired when it began.
 *   I-DUE-IDLE   A cluster with nothing due writes nothing, and seldom calls `next_due`.
 *   L-DUE        Once the cluster has served for the grace and a second, no lease is overdue by more than 100 ms. The
 *                same limit holds for the run of a follower that is killed. */
#ifndef SIM_TIMERS_H
#define SIM_TIMERS_H

#include "tests/protocol/sim/life/sim_life.h"

#define SIM_TIMERS_STEADY   2u             /* the first holders renew their leases; the others let them end */
#define SIM_TIMERS_GRACE_NS (2 * NS_PER_S) /* also how long a member may be silent */
#define SIM_TIMERS_LEASE_NS (3 * NS_PER_S)
#define SIM_TIMERS_LATE_NS  (100 * NS_PER_MS)  /* a few due commands may be ahead, each with a sync and a round trip */
#define SIM_TIMERS_STALL_NS (1100 * NS_PER_MS) /* surely more than the library's second */
#define SIM_TIMERS_TICK_NS  (50 * NS_PER_MS)
#define SIM_TIMERS_ONSETS   64u

/* A leader has begun, or has come back from a stall, at this log time. */
struct sim_timers_onset {
    dgraft_term term;
    uint64_t time_ns;
};

/* What ends with a member's process. */
struct sim_timers_process {
    uint64_t paused_until_ns;
    uint64_t hangs_until_ns; /* its disk */
    uint64_t slow_until_ns;  /* the same */
    uint64_t late_once_ns;   /* how long its next callback or dispatch takes */
    dgraft_term term;        /* in which it led at its last turn; 0: it did not */
    uint64_t time_ns;        /* the log time of that turn */

    uint64_t read_at_ns;            /* by the earliest clock, when its read began; 0: none is under way */
    bool says_hello;                /* that call is under way */
    bool renews[SIM_TIMERS_STEADY]; /* the same for a call of each steady holder */
    uint64_t renew_at_ns[SIM_TIMERS_STEADY];
};

struct sim_timers {
    struct sim_life_world *world;
    struct dgraft_replica_options plain; /* of the act "life" */
    bool has_own_loop;
    unsigned election_timeout_ms;
    unsigned version;      /* of the commands, from which on `next_due` names one */
    uint32_t slow_calls;   /* callbacks in a million, during the faults */
    uint32_t brief_leases; /* ticks in a million in which a holder takes a lease that it will not renew */
    struct sim_timers_process processes[SIM_LIFE_MEMBERS_MAX + 1];
    uint64_t heal_at_ns; /* when a brief partition ends; 0: no partition */

    bool judges_reads;       /* I-DUE-READ holds in this outage */
    bool is_watching;        /* I-DUE-KEPT holds */
    dgraft_node_set struck;  /* by the present outage */
    dgraft_term outage_term; /* in which that began */
    uint64_t punctual_ns;    /* L-DUE holds from this time on; UINT64_MAX: it does not */
    uint64_t asks;           /* how often `next_due` has run */

    struct sim_timers_onset onsets[SIM_TIMERS_ONSETS]; /* a ring of the newest */
    uint32_t onset_count;
    dgraft_term stepped_back; /* the last term whose leader's log time has fallen */

    /* Of the commands that any member has applied: */
    struct dgraft_position newest;
    dgraft_index must_see; /* for I-DUE-STATE */
    struct sim_life_leases leases;
};

/* sim_timers.c */
/* Runs every SIM_TIMERS_TICK_NS, even while a member is busy. */
void sim_timers_tick(struct sim_timers *timers);

/* sim_timers_faults.c */
/* Adds slow callbacks and a program's own loop to a member's system. */
void sim_timers_extend_system(struct sim_life_member *member);
void sim_timers_cause_fault(struct sim_timers *timers);
/* May hold up the member between `next_due` and the append of its command. */
void sim_timers_delay_command(const struct sim_life_member *member);
/* Postpones an event, and returns true, if the process is paused or its disk hangs. */
bool sim_timers_holds_up(struct sim_life_member *member, enum sim_host_event event);
/* Returns the log time of the member's last turn. */
uint64_t sim_timers_log_time_ns(const struct sim_life_member *member);
/* Is called after each turn. */
void sim_timers_note_turn(const struct sim_life_member *member);
/* Notes that the member comes back from a stall, if it leads. */
void sim_timers_note_onset(const struct sim_life_member *member);

/* sim_timers_program.c */
void sim_timers_extend_program(struct sim_life_member *member, struct dgraft_replica_options *options);
/* Submits the renewals and the hello that are due at this member. */
void sim_timers_call(struct sim_life_member *member);

static inline struct sim_timers_process *sim_timers_process_of(const struct sim_life_member *member)
{
    return &member->world->timers->processes[member->id];
}

/* Returns the term in which a member leads; 0: it does not. */
static inline dgraft_term sim_timers_own_term(const struct sim_life_member *member)
{
    const struct dgraft_driver *driver = member->host.process.driver;
    return driver != NULL ? dgraft_driver_leadership(driver).own_term : 0;
}

#endif
