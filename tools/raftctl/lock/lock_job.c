/* Gives the guard its orders, and passes on the terminal (lock_job.h). */
#include "lock_job.h"
#include "tools/raftctl/guard/descendants.h"
#include "tools/raftctl/guard/guard.h"
#include "wire/posix/clock.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { EXIT_SIGNAL = 128 };

static sigset_t awaited_signals(void)
{
    static const int numbers[] = {SIGCHLD, SIGHUP,  SIGINT,  SIGQUIT, SIGTERM, SIGUSR1,
                                  SIGUSR2, SIGALRM, SIGTSTP, SIGCONT, SIGWINCH};
    sigset_t set;
    (void)sigemptyset(&set);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        (void)sigaddset(&set, numbers[i]);
    }
    return set;
}

/* A raftctl that was copied without the guard's program runs the same code itself. */
static _Noreturn void become_guard(const struct lock_job *job)
{
    static const char beside[] = "/../libexec/dgraft/" GUARD_NAME;
    char path[PATH_MAX + sizeof beside];
    char socket[16];
    if (realpath("/proc/self/exe", path) != NULL) {
        memcpy(strrchr(path, '/'), beside, sizeof beside);
        (void)snprintf(socket, sizeof socket, "%d", job->socket);
        (void)fcntl(job->socket, F_SETFD, 0);
        job->words[-2] = (char[]){GUARD_NAME}; /* they were raftctl's own arguments */
        job->words[-1] = socket;
        (void)execv(path, job->words - 2);
    }
    guard_run(job->socket, job->words);
}

bool lock_job_prepare(struct lock_job *job)
{
    int ends[2];
    job->terminal = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    (void)sigprocmask(SIG_BLOCK, NULL, &job->inherited_mask);
    (void)signal(SIGCHLD, SIG_DFL); /* if it is ignored, the command's status is lost */
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0 || (job->guard = fork()) < 0) {
        return false;
    }

    job->socket = ends[job->guard != 0];
    (void)close(ends[job->guard == 0]);
    (void)setpgid(job->guard, job->guard); /* in both, so that a signal for raftctl's group does not reach the guard */
    if (job->guard == 0) {
        become_guard(job);
    }
    return true;
}

static bool send_order(const struct lock_job *job, struct guard_order order)
{
    return send(job->socket, &order, sizeof order, MSG_DONTWAIT | MSG_NOSIGNAL) == sizeof order;
}

bool lock_job_start(struct lock_job *job, uint64_t fence, uint64_t end_ns)
{
    sigset_t blocked = awaited_signals();
    (void)sigaddset(&blocked, SIGPIPE);
    (void)sigaddset(&blocked, SIGTTOU); /* for guard_pass_terminal */
    (void)sigprocmask(SIG_BLOCK, &blocked, NULL);
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1); /* in case the guard is killed */
    job->has_begun =
        send_order(job, (struct guard_order){.fence = fence, .grace_ns = job->grace_ns, .end_ns = end_ns}) &&
        read(job->socket, &job->group, sizeof job->group) == sizeof job->group;
    return job->has_begun;
}

void lock_job_extend(const struct lock_job *job, uint64_t end_ns)
{
    (void)send_order(job, (struct guard_order){.end_ns = end_ns});
}

/* Gives the terminal to a command that has stopped for lack of it. Otherwise stops raftctl, so that its shell notices. */
static void follow_stop(const struct lock_job *job, int number)
{
    if (job->terminal < 0 || number == SIGSTOP) {
        return;
    }
    if (number != SIGTSTP && guard_pass_terminal(job->terminal, getpgrp(), job->group)) {
        (void)kill(-job->group, SIGCONT);
        return;
    }

    const bool had_terminal = guard_pass_terminal(job->terminal, job->group, getpgrp());
    sigset_t stop;
    sigset_t before;
    (void)sigemptyset(&stop);
    (void)sigaddset(&stop, number);
    (void)sigprocmask(SIG_UNBLOCK, &stop, &before);
    (void)kill(number != SIGTSTP || had_terminal ? 0 : getpid(), number);
    (void)sigprocmask(SIG_SETMASK, &before, NULL);

    /* Without a shell, as under `ssh -t`, raftctl has not stopped, and no SIGCONT will come. */
    if (had_terminal) {
        (void)guard_pass_terminal(job->terminal, getpgrp(), job->group);
    }
    if (number == SIGTSTP) {
        (void)kill(-job->group, SIGCONT);
    }
}

/* Collects the guard, with these options of waitpid, and takes the command's states. Returns whether the guard runs. */
static bool hear_guard(struct lock_job *job, int options)
{
    int status = 0;
    for (pid_t child; job->guard > 0 && (child = waitpid(-1, &status, options)) > 0;) {
        if (child == job->guard) { /* a container's first process has other children, too */
            job->guard = 0;
            job->has_ended_in_time = status == 0;
            if (WIFSIGNALED(status) && job->has_begun) {
                descendants_kill(job->group);
            }
        }
    }

    /* A socket whose peer has closed with unread orders reports that once, before its messages. */
    (void)getsockopt(job->socket, SOL_SOCKET, SO_ERROR, &status, &(socklen_t){sizeof status});
    while (recv(job->socket, &status, sizeof status, MSG_DONTWAIT) == sizeof status) {
        if (status == GUARD_NOT_RUN) {
            job->has_begun = false;
        } else if (!WIFSTOPPED(status)) {
            job->has_status = true;
            job->status = status;
        } else if (job->guard > 0) {
            follow_stop(job, WSTOPSIG(status));
        }
    }
    if (job->has_status || job->guard == 0) {
        job->had_terminal = job->had_terminal || guard_pass_terminal(job->terminal, job->group, getpgrp());
    }
    return job->guard > 0;
}

bool lock_job_tend(struct lock_job *job, uint64_t wait_ns)
{
    const sigset_t awaited = awaited_signals();
    const struct timespec wait = timespec_of_ns(job->guard > 0 ? wait_ns : 0);
    const int number = sigtimedwait(&awaited, NULL, &wait);
    if (number > 0 && number != SIGCHLD) {
        (void)send_order(job, (struct guard_order){.signal = (uint64_t)number});
    }
    return hear_guard(job, WNOHANG);
}

void lock_job_end(struct lock_job *job)
{
    if (job->guard > 0) {
        (void)shutdown(job->socket, SHUT_WR);
        (void)kill(job->guard, job->group != 0 ? SIGCONT : SIGKILL);
        (void)hear_guard(job, 0);
    }
}

void lock_job_unblock(const struct lock_job *job)
{
    (void)sigprocmask(SIG_SETMASK, &job->inherited_mask, NULL);
}

int lock_job_exit_code(const struct lock_job *job)
{
    if (WIFEXITED(job->status)) {
        return WEXITSTATUS(job->status);
    }
    if (WTERMSIG(job->status) == SIGINT) {
        (void)kill(job->had_terminal ? 0 : getpid(), SIGINT); /* the terminal has sent it only to the job */
    }
    return EXIT_SIGNAL + WTERMSIG(job->status);
}
