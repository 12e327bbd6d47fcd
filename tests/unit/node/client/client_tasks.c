/* A scheduler for client_host.h on the virtual clock (client_tasks.h). */
#include "client_tasks.h"
#include "node/client/caller/caller_request.h"
#include "node/testing/sim/sim_task.h"

#include <criterion/criterion.h>

enum { TASKS_MAX = 8 };

/* A wait ends at that time, or when it can take the semaphore, unless that is NULL. */
struct wait {
    dgraft_time_ns until_ns;
    sem_t *woken;
    bool is_woken;
};

static struct task {
    struct sim_task thread;
    void *(*run)(void *argument);
    void *argument;
    struct wait wait;
} tasks[TASKS_MAX];

bool threads_are_short;
unsigned wakings;
static _Thread_local struct task *current;
static sem_t news; /* a datagram or an interruption */

static bool ends_now(struct wait *wait)
{
    wait->is_woken = wait->woken != NULL && sem_trywait(wait->woken) == 0;
    return wait->is_woken || world.now_ns >= wait->until_ns;
}

/* Returns whether any has run. */
static bool resume_tasks(void)
{
    bool has_run = false;
    for (struct task *task = tasks; task < tasks + TASKS_MAX; task++) {
        if (task->thread.is_under_way && ends_now(&task->wait)) {
            dgraft_sim_task_resume(&task->thread);
            has_run = true;
        }
    }
    return has_run;
}

static bool wait_for(dgraft_time_ns duration_ns, sem_t *woken)
{
    struct wait wait = {.until_ns = duration_ns == UINT64_MAX ? UINT64_MAX : world.now_ns + duration_ns,
                        .woken = woken};
    if (current != NULL) {
        current->wait = wait;
        dgraft_sim_task_yield(&current->thread);
        return current->wait.is_woken;
    }

    while (!ends_now(&wait)) {
        if (serve_all()) {
            (void)sem_post(&news);
        } else if (!resume_tasks()) {
            world.now_ns += MS;
            cr_assert_lt(world.now_ns, 1300 * SECOND, "a thread is never woken");
        }
    }
    return wait.is_woken;
}

void sleep_for(dgraft_time_ns duration_ns)
{
    (void)wait_for(duration_ns, NULL);
}

static void run_task(void *context)
{
    current = context;
    (void)current->run(current->argument);
}

void *start_task(void *(*run)(void *argument), void *argument)
{
    struct task *task = tasks;
    while (task->thread.is_under_way) {
        cr_assert_lt(++task, tasks + TASKS_MAX);
    }
    task->run = run;
    task->argument = argument;
    dgraft_sim_task_start(&task->thread, run_task, task);
    return task;
}

void join_task(void *task)
{
    while (((struct task *)task)->thread.is_under_way) {
        sleep_for(MS);
    }
}

const void *current_task(void)
{
    return current;
}

unsigned count_tasks(void)
{
    unsigned count = 0;
    for (const struct task *task = tasks; task < tasks + TASKS_MAX; task++) {
        count += task->thread.is_under_way;
    }
    return count;
}

static void await_datagram(void *context, struct dgraft_transport *transport, int descriptor, dgraft_time_ns wait_ns)
{
    (void)context, (void)transport, (void)descriptor;
    (void)wait_for(wait_ns, &news);
}

static void interrupt_wait(void *context, int descriptor)
{
    (void)context, (void)descriptor;
    (void)sem_post(&news);
}

static bool await_post(void *context, sem_t *woken, dgraft_time_ns wait_ns)
{
    (void)context;
    return wait_for(wait_ns, woken);
}

static void post_semaphore(void *context, sem_t *woken)
{
    (void)context;
    wakings++;
    (void)sem_post(woken);
}

static void *start_thread(void *context, void *(*run)(void *argument), void *argument)
{
    (void)context;
    return threads_are_short ? NULL : start_task(run, argument);
}

static void join_thread(void *context, void *thread)
{
    (void)context;
    join_task(thread);
}

static void detach_thread(void *context, void *thread)
{
    (void)context, (void)thread;
}

struct dgraft_caller *open_simulated_caller(unsigned timeout_ms)
{
    static const struct client_scheduler scheduler = {await_datagram, interrupt_wait, await_post,
                                                      post_semaphore, start_thread,   join_thread,
                                                      detach_thread,  NULL,           NULL};
    static struct client_host host;
    host = world_host;
    host.scheduler = &scheduler;
    cr_assert_eq(sem_init(&news, 0, 0), 0);

    char why[CLIENT_WHY_BYTES] = "";
    const struct dgraft_caller_options options = {.servers = "10.0.0.1:7001,10.0.0.2:7001,10.0.0.3:7001",
                                                  .timeout_ms = timeout_ms};
    struct dgraft_caller *caller = dgraft_client_open_caller(&host, &options, why, sizeof why);
    cr_assert_not_null(caller, "%s", why);
    return caller;
}
