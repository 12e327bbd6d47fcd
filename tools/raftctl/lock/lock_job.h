/* Runs the command of `raftctl lock` as a job, in a process group of its own, and under a guard (guard.h).
 *
 * A job that was typed at a prompt gets the terminal at once. Any other gets it when it first needs it, because the
 * terminal may belong to a script or to the rest of a pipeline. */
#ifndef RAFTCTL_LOCK_JOB_H
#define RAFTCTL_LOCK_JOB_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct lock_job {
    char **words; /* the owner sets these two, and zeros the rest. The words are the last ones of main's arguments */
    uint64_t grace_ns;

    pid_t guard; /* 0: it has ended, and so has the job */
    int socket;
    pid_t group;  /* also the command's process */
    int terminal; /* -1: raftctl has no terminal */
    sigset_t inherited_mask;
    bool has_begun;
    bool has_status;   /* the command has ended, but its children may run on */
    int status;        /* as from waitpid */
    bool had_terminal; /* when the command ended */
    bool has_ended_in_time;
};

/* Starts the guard. Call it before anything is opened. Returns false and sets errno on failure. */
bool lock_job_prepare(struct lock_job *job);

/* Starts the command, and blocks the signals that are passed on to it. The guard kills the job at `end_ns`, on
 * CLOCK_BOOTTIME. */
bool lock_job_start(struct lock_job *job, uint64_t fence, uint64_t end_ns);
void lock_job_extend(const struct lock_job *job, uint64_t end_ns);

/* Waits at most `wait_ns` for a signal, and passes it on. Returns whether any process of the job is left. */
bool lock_job_tend(struct lock_job *job, uint64_t wait_ns);

/* Kills what is left of the job, and waits for the guard's end. */
void lock_job_end(struct lock_job *job);

/* Lets signals end raftctl again. */
void lock_job_unblock(const struct lock_job *job);

/* Returns the command's exit code, as a shell gives it. If SIGINT has ended the command, it ends raftctl, too: only then
 * does a shell leave its script. */
int lock_job_exit_code(const struct lock_job *job);

#endif
