/* Starts the guard and the command, and passes on signals and the terminal (lock_job.h). */
#include "lock_job.h"
#include "wire/posix/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

enum { EXIT_NOT_FOUND = 127, EXIT_SIGNAL = 128 };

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

/* The guard has its own group, so that a signal for raftctl's or the job's does not reach it. */
static _Noreturn void run_guard(int input, int timer)
{
    struct pollfd ends[] = {{.fd = input, .events = POLLIN}, {.fd = timer, .events = POLLIN}};
    pid_t group = 0;
    sigset_t all;
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, NULL);
    (void)prctl(PR_SET_NAME, "lock-guard"); /* `killall raftctl` must leave it to its work */

    if (read(input, &group, sizeof group) == sizeof group) {
        while (poll(ends, 2, -1) < 0 && errno == EINTR) {
        }
        (void)kill(-group, SIGKILL);
    }
    _exit(0);
}

bool lock_job_prepare(struct lock_job *job)
{
    int ends[2];
    *job = (struct lock_job){.timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC), .terminal = -1};
    if (job->timer < 0 || pipe2(ends, O_CLOEXEC) != 0 || (job->guard = fork()) < 0) {
        return false;
    }
    if (job->guard == 0) {
        (void)close(ends[1]);
        run_guard(ends[0], job->timer);
    }

    (void)setpgid(job->guard, job->guard);
    (void)close(ends[0]);
    job->pipe = ends[1];
    return true;
}

void lock_job_kill_at(const struct lock_job *job, uint64_t time_ns)
{
    const struct itimerspec time = {.it_value = timespec_of_ns(time_ns)};
    (void)timerfd_settime(job->timer, TFD_TIMER_ABSTIME, &time, NULL);
}

/* Returns whether the terminal belonged to the group `from`. */
static bool pass_terminal(const struct lock_job *job, pid_t from, pid_t to)
{
    return job->terminal >= 0 && tcgetpgrp(job->terminal) == from && tcsetpgrp(job->terminal, to) == 0;
}

static _Noreturn void run_command(const struct lock_job *job, char **words, pid_t parent)
{
    const pid_t self = getpid();
    const bool was_typed = getpgid(parent) == parent && isatty(STDIN_FILENO) == 1 && isatty(STDOUT_FILENO) == 1;
    (void)setpgid(0, 0);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* in case the guard is killed, too */
    if (write(job->pipe, &self, sizeof self) != sizeof self || getppid() != parent) {
        (void)fputs("raftctl lock: the command was not started, because raftctl or its guard was killed\n", stderr);
        _exit(LOCK_EXIT_CANNOT_RUN);
    }
    if (was_typed) {
        (void)pass_terminal(job, parent, self);
    }

    lock_job_unblock(job);
    (void)execvp(words[0], words);
    const int error = errno;
    (void)fprintf(stderr, "raftctl lock: cannot run %s: %s\n", words[0], strerror(error));
    _exit(error == ENOENT ? EXIT_NOT_FOUND : LOCK_EXIT_CANNOT_RUN);
}

bool lock_job_start(struct lock_job *job, char **words)
{
    const pid_t parent = getpid();
    sigset_t blocked = awaited_signals();
    (void)sigaddset(&blocked, SIGPIPE);
    (void)sigaddset(&blocked, SIGTTOU); /* for pass_terminal */
    (void)sigprocmask(SIG_BLOCK, &blocked, &job->inherited_mask);
    (void)signal(SIGCHLD, SIG_DFL); /* if it is ignored, the command's status is lost */
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    job->terminal = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    job->group = fork();
    if (job->group < 0) {
        return false;
    }
    if (job->group == 0) {
        run_command(job, words, parent);
    }

    (void)setpgid(job->group, job->group); /* as the child does, because either may run first */
    return true;
}

/* Gives the terminal to a command that has stopped for lack of it. Otherwise stops raftctl, so that its shell notices. */
static void follow_stop(const struct lock_job *job, int number)
{
    if (job->terminal < 0 || number == SIGSTOP) {
        return;
    }
    if (number != SIGTSTP && pass_terminal(job, getpgrp(), job->group)) {
        (void)kill(-job->group, SIGCONT);
        return;
    }

    const bool had_terminal = pass_terminal(job, job->group, getpgrp());
    sigset_t stop;
    sigset_t before;
    (void)sigemptyset(&stop);
    (void)sigaddset(&stop, number);
    (void)sigprocmask(SIG_UNBLOCK, &stop, &before);
    (void)kill(number != SIGTSTP || had_terminal ? 0 : getpid(), number);
    (void)sigprocmask(SIG_SETMASK, &before, NULL);

    /* Without a shell, as under `ssh -t`, raftctl has not stopped, and no SIGCONT will come. */
    if (had_terminal) {
        (void)pass_terminal(job, getpgrp(), job->group);
    }
    if (number == SIGTSTP) {
        (void)kill(-job->group, SIGCONT);
    }
}

/* Collects the children that have ended or stopped. Returns whether the job's group has any left. */
static bool reap_children(struct lock_job *job)
{
    int status = 0;
    for (pid_t child; (child = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0;) {
        if (child == job->group && WIFSTOPPED(status)) {
            follow_stop(job, WSTOPSIG(status));
        } else if (child == job->group) {
            job->has_status = true;
            job->status = status;
            job->had_terminal = pass_terminal(job, job->group, getpgrp());
        } else if (child == job->guard && !WIFSTOPPED(status)) {
            job->guard = 0;
        }
    }

    siginfo_t child;
    return !job->has_status || waitid(P_PGID, (id_t)job->group, &child, WEXITED | WNOHANG | WNOWAIT) == 0;
}

void lock_job_kill(struct lock_job *job)
{
    if (reap_children(job)) {
        (void)kill(-job->group, SIGKILL);
    }
}

bool lock_job_tend(struct lock_job *job, uint64_t wait_ns)
{
    if (!reap_children(job)) {
        return false;
    }

    const sigset_t awaited = awaited_signals();
    const struct timespec wait = timespec_of_ns(wait_ns);
    int number = sigtimedwait(&awaited, NULL, &wait);
    if (job->has_status && (number == SIGINT || number == SIGQUIT)) {
        number = SIGTERM; /* a shell's background processes ignore those two */
    }
    if (number > 0 && number != SIGCHLD) {
        (void)kill(-job->group, number);
    }
    return reap_children(job);
}

void lock_job_await_end(struct lock_job *job, uint64_t tick_ns)
{
    while (lock_job_tend(job, tick_ns)) {
    }
    if (job->guard > 0) {
        (void)kill(job->guard, SIGKILL); /* the group's number may now be given to another */
    }
}

void lock_job_close(struct lock_job *job)
{
    if (job->guard > 0) {
        (void)kill(job->guard, SIGKILL);
        (void)waitpid(job->guard, NULL, 0);
    }
    (void)close(job->pipe);
    (void)close(job->timer);
    if (job->terminal >= 0) {
        (void)close(job->terminal);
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
