/* The handing over of jobs, with an owner that only counts its calls. */
#include "node/driver/jobs/jobs.h"

#include <criterion/criterion.h>

static struct base base;
static struct jobs jobs;

struct owner {
    enum dgraft_status status; /* that its work sets, if that is not OK */
    uint32_t works;
    dgraft_time_ns waited_since_ns;
    struct job_result result;
};

static dgraft_time_ns read_clock(void *context)
{
    (void)context;
    return 7;
}

static void open_jobs(void)
{
    base.options.clock = read_clock;
    dgraft_jobs_open(&jobs, &base);
}

static void count_work(void *context, struct job_result *result)
{
    struct owner *owner = context;
    owner->works++;
    owner->waited_since_ns = dgraft_jobs_waits_since(&jobs);
    if (owner->status != DGRAFT_OK) {
        result->status = owner->status;
        result->complete = true;
    }
}

static bool keep_result(void *context, const struct job_result *result, struct dgraft_event *event)
{
    struct owner *owner = context;
    owner->result = *result;
    event->kind = DGRAFT_EVENT_WAKE;
    return true;
}

static bool stop_on_failure(void *context, struct dgraft_why *why)
{
    const struct owner *owner = context;
    why->code = owner->result.status;
    return why->code == DGRAFT_OK;
}

static const struct job_kind bare_job = {.work = count_work};
static const struct job_kind whole_job = {.work = count_work, .finish = keep_result, .end = stop_on_failure};

TestSuite(jobs, .init = open_jobs);

Test(jobs, are_done_once_and_then_wake_the_loop)
{
    struct owner owner = {.status = DGRAFT_OK};
    struct dgraft_event event;
    struct dgraft_why why;
    cr_assert_not(dgraft_jobs_work(&jobs));
    dgraft_jobs_plan(&jobs, &bare_job, &owner);
    cr_assert_eq(dgraft_jobs_wake_at(&jobs), UINT64_MAX);
    cr_assert(dgraft_jobs_work(&jobs));
    cr_assert_not(dgraft_jobs_work(&jobs));
    cr_assert_eq(owner.works, 1);
    cr_assert_eq(dgraft_jobs_wake_at(&jobs), 0);
    cr_assert_not(dgraft_jobs_finish(&jobs, &event));
    cr_assert_not(dgraft_jobs_idle(&jobs));
    cr_assert(dgraft_jobs_end(&jobs, &why));
    cr_assert(dgraft_jobs_idle(&jobs));
}

Test(jobs, wait_for_the_disk_only_while_they_work)
{
    struct owner owner = {.status = DGRAFT_OK};
    dgraft_jobs_plan(&jobs, &bare_job, &owner);
    cr_assert_eq(dgraft_jobs_waits_since(&jobs), UINT64_MAX);
    cr_assert(dgraft_jobs_work(&jobs));
    cr_assert_eq(owner.waited_since_ns, 7);
    cr_assert_eq(dgraft_jobs_waits_since(&jobs), UINT64_MAX);
}

Test(jobs, give_a_result_only_to_their_own_owner)
{
    struct owner owners[] = {{.status = DGRAFT_STATUS_IO}, {.status = DGRAFT_OK}};
    for (size_t i = 0; i < 2; i++) {
        struct dgraft_event event;
        struct dgraft_why why;
        dgraft_jobs_plan(&jobs, &whole_job, &owners[i]);
        cr_assert(dgraft_jobs_work(&jobs));
        cr_assert(dgraft_jobs_finish(&jobs, &event));
        cr_assert_eq(event.kind, DGRAFT_EVENT_WAKE);
        cr_assert_eq(owners[i].result.status, owners[i].status);
        cr_assert_eq(owners[i].result.complete, i == 0);
        cr_assert_eq(dgraft_jobs_end(&jobs, &why), i == 1);
    }
}
