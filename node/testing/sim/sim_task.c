/* Passes control between the simulator and a task (sim_task.h). */
#include "sim_task.h"

#include "wire/posix/library_thread.h"

#include <stdio.h>
#include <stdlib.h>

static void await_post(sem_t *semaphore)
{
    while (sem_wait(semaphore) != 0) { /* a signal has interrupted it */
    }
}

static void *task_main(void *context)
{
    struct sim_task *task = context;
    await_post(&task->resumed);
    task->run(task->argument);
    task->is_under_way = false;
    (void)sem_post(&task->yielded);
    return NULL;
}

void dgraft_sim_task_start(struct sim_task *task, void (*run)(void *argument), void *argument)
{
    *task = (struct sim_task){.run = run, .argument = argument, .is_under_way = true};
    if (sem_init(&task->resumed, 0, 0) != 0 || sem_init(&task->yielded, 0, 0) != 0 ||
        dgraft_thread_create(&task->thread, NULL, task_main, task) != 0) {
        (void)fputs("the simulator cannot start a thread\n", stderr);
        abort();
    }
    dgraft_sim_task_resume(task);
}

void dgraft_sim_task_resume(struct sim_task *task)
{
    (void)sem_post(&task->resumed);
    await_post(&task->yielded);
    if (!task->is_under_way) {
        (void)pthread_join(task->thread, NULL);
        (void)sem_destroy(&task->resumed);
        (void)sem_destroy(&task->yielded);
    }
}

void dgraft_sim_task_yield(struct sim_task *task)
{
    (void)sem_post(&task->yielded);
    await_post(&task->resumed);
}
