/* Runs the command of `raftctl lock` as a job: in a process group of its own, which is killed when the lease ends.
 *
 * A second process, the guard, does that killing. It waits only for a timer and for raftctl's end, so it is on time even
 * if raftctl is blocked, stopped or killed. raftctl adopts the job's orphans, and so learns when the group is empty.
 *
 * A job that was typed at a prompt gets the terminal at once. Any other gets it when it first needs it, because the
 * terminal may belong to a script or to the rest of a pipeline. */
#ifndef RAFTCTL_LOCK_JOB_H
#define RAFTCTL_LOCK_JOB_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define LOCK_EXIT_CANNOT_RUN 126

struct lock_job {
    pid_t guard;
    int pipe;  /* to the guard, which reads the group from it */
    int timer; /* shared with the guard */

    pid_t group;  /* also the command's process */
    int terminal; /* -1: raftctl has no terminal */
    sigset_t inherited_mask;
    bool has_status;   /* the command has ended, but its children may run on */
    int status;        /* as from waitpid */
    bool had_terminal; /* when the command ended */
};

/* Starts the guard. Call it before anything is opened. The first two functions return false and set errno on failure. */
bool lock_job_prepare(struct lock_job *job);

/* Starts the command, and blocks the signals that are passed on to it. Call lock_job_kill_at first. */
bool lock_job_start(struct lock_job *job, char **words);

/* Sets when the guard kills the job, on CLOCK_BOOTTIME. */
void lock_job_kill_at(const struct lock_job *job, uint64_t time_ns);

/* Kills the job now. */
void lock_job_kill(struct lock_job *job);

/* Waits at most `wait_ns` for a signal, and passes it on. Returns whether any process of the job is left. */
bool lock_job_tend(struct lock_job *job, uint64_t wait_ns);

/* Tends the job until none of its processes is left. */
void lock_job_await_end(struct lock_job *job, uint64_t tick_ns);

/* Ends the guard, and waits for it. No process of the job may be left. */
void lock_job_close(struct lock_job *job);

/* Lets signals end raftctl again. */
void lock_job_unblock(const struct lock_job *job);

/* Returns the command's exit code, as a shell gives it. If SIGINT has ended the command, it ends raftctl, too: only then
 * does a shell leave its script. */
int lock_job_exit_code(const struct lock_job *job);

#endif
