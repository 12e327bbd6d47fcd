/* Hands a job from a turn to the thread that works on files, and its result back (jobs.h). */
#include "jobs.h"

#include <assert.h>

void dgraft_jobs_open(struct jobs *jobs, const struct base *base)
{
    jobs->base = base;
}

void dgraft_jobs_plan(struct jobs *jobs, const struct job_kind *kind, void *owner)
{
    assert(dgraft_jobs_idle(jobs));
    jobs->kind = kind;
    jobs->owner = owner;
    atomic_store_explicit(&jobs->state, JOB_READY, memory_order_release);
}

void dgraft_jobs_begin_wait(struct jobs *jobs)
{
    atomic_store(&jobs->since_ns, dgraft_base_clock_ns(jobs->base));
}

void dgraft_jobs_end_wait(struct jobs *jobs)
{
    atomic_store(&jobs->since_ns, 0);
}

bool dgraft_jobs_work(struct jobs *jobs)
{
    int ready = JOB_READY;
    if (!atomic_compare_exchange_strong(&jobs->state, &ready, JOB_WORKING)) {
        return false;
    }

    jobs->result.status = DGRAFT_OK;
    jobs->result.complete = false;
    dgraft_jobs_begin_wait(jobs);
    jobs->kind->work(jobs->owner, &jobs->result);
    dgraft_jobs_end_wait(jobs);

    /* Sequentially consistent, like the end of a write. */
    atomic_store(&jobs->state, JOB_DONE);
    return true;
}

bool dgraft_jobs_finish(struct jobs *jobs, struct dgraft_event *event)
{
    return jobs->kind->finish != NULL && jobs->kind->finish(jobs->owner, &jobs->result, event);
}

bool dgraft_jobs_end(struct jobs *jobs, struct dgraft_why *why)
{
    const bool continues = jobs->kind->end == NULL || jobs->kind->end(jobs->owner, why);
    jobs->kind = NULL;
    atomic_store_explicit(&jobs->state, JOB_IDLE, memory_order_relaxed);
    return continues;
}

dgraft_time_ns dgraft_jobs_waits_since(const struct jobs *jobs)
{
    const dgraft_time_ns since_ns = atomic_load(&jobs->since_ns);
    return since_ns != 0 ? since_ns : UINT64_MAX;
}

dgraft_time_ns dgraft_jobs_wake_at(const struct jobs *jobs)
{
    return atomic_load(&jobs->state) == JOB_DONE ? 0 : UINT64_MAX;
}

const char *dgraft_jobs_check(const struct jobs *jobs)
{
    return dgraft_jobs_idle(jobs) == (jobs->kind == NULL) ? NULL : "a job has a kind exactly while it is in progress";
}
