/* The driver's work on files other than the log, which must not hold up a turn. It is done one bounded job at a time:
 *
 *     IDLE --plan--> READY --work--> WORKING --> DONE --finish, end--> IDLE
 *     a turn         the thread that calls dgraft_driver_file_work     a later turn
 *
 * Invariants: `kind` is set exactly while the state is not IDLE.
 *
 * This module knows nothing of what a job does. Each subject defines the kinds of its own jobs, and remembers which of
 * them are due. Whenever no job is under way, driver_jobs.c asks the subjects in the order of their urgency. */
#ifndef DGRAFT_NODE_JOBS_H
#define DGRAFT_NODE_JOBS_H

#include "node/driver/base/base.h"

enum job_state { JOB_IDLE, JOB_READY, JOB_WORKING, JOB_DONE };

struct job_result {
    enum dgraft_status status;
    bool complete;         /* for work that takes several jobs: this was the last one */
    struct dgraft_why why; /* valid if `status` is not OK */
};

/* The functions of a job. `owner` is the struct of the subject that has planned it. */
struct job_kind {
    /* Does the work, beside the turns. It may use only fields of the owner that no turn changes until the job is done.
     * At the call, the result is OK and not complete. */
    void (*work)(void *owner, struct job_result *result);
    /* Takes the result, in a turn. Returns whether it has set an event for the core. NULL: the result is ignored. */
    bool (*finish)(void *owner, const struct job_result *result, struct dgraft_event *event);
    /* Follows `finish` and the step of its event. Returns false and the cause if the node must stop. May be NULL. */
    bool (*end)(void *owner, struct dgraft_why *why);
};

struct jobs {
    const struct base *base;
    _Atomic int state;           /* enum job_state; storing it hands the next three fields to the other thread */
    const struct job_kind *kind; /* NULL exactly in JOB_IDLE */
    void *owner;
    struct job_result result;
    _Atomic dgraft_time_ns since_ns; /* since when the disk is awaited; 0: it is not */
};

void dgraft_jobs_open(struct jobs *jobs, const struct base *base);
/* Plans a job. No other may be under way. `kind` and `owner` are retained until it has ended. */
void dgraft_jobs_plan(struct jobs *jobs, const struct job_kind *kind, void *owner);
/* Does the planned job. Returns false if there is none. Any thread. */
bool dgraft_jobs_work(struct jobs *jobs);
/* Call the `finish` and the `end` of a job in JOB_DONE, and return their answers. The second makes the state idle. */
bool dgraft_jobs_finish(struct jobs *jobs, struct dgraft_event *event);
bool dgraft_jobs_end(struct jobs *jobs, struct dgraft_why *why);
/* Enclose a write that a subject makes itself while no job is under way, so that a hanging disk is noticed. */
void dgraft_jobs_begin_wait(struct jobs *jobs);
void dgraft_jobs_end_wait(struct jobs *jobs);
/* Returns since when work on files has been waiting for the disk; UINT64_MAX: none is. */
dgraft_time_ns dgraft_jobs_waits_since(const struct jobs *jobs);
/* Returns 0 if a job is done, and otherwise UINT64_MAX. */
dgraft_time_ns dgraft_jobs_wake_at(const struct jobs *jobs);
const char *dgraft_jobs_check(const struct jobs *jobs);

static inline enum job_state dgraft_jobs_state(const struct jobs *jobs)
{
    return (enum job_state)atomic_load_explicit(&jobs->state, memory_order_acquire);
}

static inline bool dgraft_jobs_idle(const struct jobs *jobs)
{
    return dgraft_jobs_state(jobs) == JOB_IDLE;
}

#endif
