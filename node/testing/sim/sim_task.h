/* Runs a function that waits, such as dgraft_replica_open, within the simulator's order of events. It has a thread of its
 * own, but only one of the two threads runs at a time, so a seed stays repeatable. */
#ifndef SIM_TASK_H
#define SIM_TASK_H

#include <pthread.h>
#include <semaphore.h>
#include <stdbool.h>

struct sim_task {
    void (*run)(void *argument);
    void *argument;
    bool is_under_way;
    pthread_t thread;
    sem_t resumed;
    sem_t yielded;
};

/* Both return when the function has yielded or ended. */
void dgraft_sim_task_start(struct sim_task *task, void (*run)(void *argument), void *argument);
void dgraft_sim_task_resume(struct sim_task *task);

/* For the function: returns when the task is resumed. */
void dgraft_sim_task_yield(struct sim_task *task);

#endif
