/* Starts the command, passes signals on to it, and ends it (lock_guard.h). */
#include "lock_guard.h"
#include "lock_descendants.h"
#include "tools/raftctl/common/commands.h"
#include "wire/posix/clock.h"
#include "wire/posix/min_max.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#define EXIT_NOT_FOUND 127

/* If the guard gets a signal within this time of raftctl, all processes have got it, as from systemd. */
#define TOGETHER_NS (100 * NS_PER_MS)

/* After the command has failed, its logger or a server that is stopping gets this long, or the grace period. */
#define LINGER_NS NS_PER_S

/* Loading raftctl takes 15 ms, which a short job should not pay, and in which nothing may be due. */
#define RELOAD_AFTER_NS (250 * NS_PER_MS)
#define RELOAD_SPARE_NS (500 * NS_PER_MS)

struct guard {
    struct lock_job *job;
    int signals;
    uint64_t end_ns;
    bool is_stopping; /* the grace period has begun, and no renewal counts any more */
    uint64_t ordered; /* these two have a bit for each recent signal */
    uint64_t received;
    uint64_t pass_at_ns;
    bool is_told_to_end; /* the command has been */
    uint64_t reload_at_ns;
    uint64_t kill_at_ns; /* UINT64_MAX unless the command has failed */
};

static _Noreturn void run_command(const struct lock_job *job, pid_t guard)
{
    const int self = getpid();
    const bool was_typed = getpgid(job->raftctl) == job->raftctl && isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
    (void)setpgid(0, 0);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* in case raftctl and the guard are both killed */
    if (getppid() != guard || write(job->socket, &self, sizeof self) != sizeof self) {
        _exit(LOCK_EXIT_CANNOT_RUN);
    }
    if (was_typed) {
        (void)lock_job_pass_terminal(job, job->raftctl, self);
    }

    lock_job_unblock(job);
    (void)execvp(job->words[0], job->words);
    const int error = errno;
    (void)send(job->socket, &(int){LOCK_NOT_RUN}, sizeof(int), MSG_NOSIGNAL);
    (void)fprintf(stderr, "raftctl lock: cannot run %s: %s\n", job->words[0], strerror(error));
    _exit(error == ENOENT ? EXIT_NOT_FOUND : LOCK_EXIT_CANNOT_RUN);
}

/* A signal that is meant for raftctl by its name, as from `pkill -f`, must leave the guard to its work. */
static void replace_arguments(char **words)
{
    while (words[1] != NULL) {
        words++;
    }
    (void)strncpy(program_invocation_name, LOCK_GUARD_NAME, (size_t)(strchr(*words, '\0') - program_invocation_name));
}

/* After the command's end, the rest of the job is in the background. There a shell lets it ignore SIGINT and SIGQUIT, and
 * nothing would continue it after a stop. */
static void pass_signal(struct guard *guard, int number)
{
    const bool is_from_keys = number == SIGINT || number == SIGQUIT;
    guard->is_told_to_end = guard->is_told_to_end || is_from_keys || number == SIGTERM;
    if (!guard->job->has_status) {
        (void)kill(-guard->job->group, number);
    } else if (number != SIGTSTP) {
        lock_signal_group(guard->job->group, is_from_keys ? SIGTERM : number);
        lock_signal_leaders(is_from_keys ? SIGTERM : number);
    }
}

/* Init scripts signal every process that runs raftctl's file. So the guard goes on in the dynamic loader's, which loads
 * raftctl again. Returns if there is no loader, or raftctl's file was replaced. */
static void reload(const struct guard *guard)
{
    const struct lock_job *job = guard->job;
    const uint64_t numbers[] = {(uint64_t)job->socket, (uint64_t)job->group, job->grace_ns, guard->end_ns};
    char texts[4][24];
    char program[PATH_MAX];
    Dl_info loader;
    for (size_t i = 0; i < 4; i++) {
        (void)snprintf(texts[i], sizeof texts[i], "%ju", (uintmax_t)numbers[i]);
    }
    if (dladdr((void *)getauxval(AT_BASE), &loader) != 0 && realpath("/proc/self/exe", program) != NULL) {
        (void)fcntl(job->socket, F_SETFD, 0);
        (void)execl(loader.dli_fname, LOCK_GUARD_NAME, program, LOCK_GUARD_NAME, texts[0], texts[1], texts[2], texts[3],
                    NULL);
    }
}

static void note_signal(struct guard *guard, uint64_t *set, uint64_t number)
{
    const uint64_t bit = number != SIGCHLD && number < 64 ? UINT64_C(1) << number : 0;
    if ((bit & ~(guard->ordered | guard->received)) != 0) {
        guard->pass_at_ns = clock_now_ns(CLOCK_BOOTTIME) + TOGETHER_NS;
    }
    *set |= bit;
}

/* Returns false if raftctl has closed the socket. */
static bool take_orders(struct guard *guard)
{
    struct signalfd_siginfo received;
    struct lock_order order;
    ssize_t size = 0;
    while (read(guard->signals, &received, sizeof received) == sizeof received) {
        note_signal(guard, &guard->received, received.ssi_signo);
    }
    while ((size = recv(guard->job->socket, &order, sizeof order, MSG_DONTWAIT)) == sizeof order) {
        guard->end_ns = order.end_ns != 0 && !guard->is_stopping ? order.end_ns : guard->end_ns;
        if (order.signal == SIGTSTP || order.signal == SIGCONT) {
            pass_signal(guard, (int)order.signal); /* their order matters */
        } else if (order.signal != 0) {
            note_signal(guard, &guard->ordered, order.signal);
        }
    }
    return size < 0 && errno == EAGAIN;
}

static void pass_signals(struct guard *guard)
{
    for (int number = 1; number < 64; number++) {
        if (((guard->ordered & ~guard->received) >> number & 1) != 0) {
            pass_signal(guard, number);
        }
    }
    guard->ordered = guard->received = 0;
    guard->pass_at_ns = UINT64_MAX;
}

/* Returns whether the job has a process left. During the grace period, all of them get their time. */
static bool reap_children(struct guard *guard)
{
    struct lock_job *job = guard->job;
    int status = 0;
    pid_t child = 0;
    while ((child = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
        if (child == job->group && !job->has_status) {
            job->has_status = !WIFSTOPPED(status);
            (void)send(job->socket, &status, sizeof status, MSG_DONTWAIT);
            (void)kill(job->raftctl, SIGCHLD);
            if (job->has_status && guard->is_told_to_end) {
                lock_signal_leaders(SIGTERM); /* the command can no longer pass it on */
            }
            if (job->has_status && status != 0 && !guard->is_stopping) {
                guard->kill_at_ns = clock_now_ns(CLOCK_BOOTTIME) + dgraft_max(LINGER_NS, job->grace_ns);
            }
        }
    }

    if (child == 0 && guard->kill_at_ns != UINT64_MAX &&
        (clock_now_ns(CLOCK_BOOTTIME) >= guard->kill_at_ns || !lock_session_goes_on())) {
        lock_kill_descendants(job->group);
        guard->kill_at_ns = UINT64_MAX;
    }
    return child == 0 && (!job->has_status || guard->is_stopping || lock_session_goes_on());
}

/* Returns whether the job has ended in time. */
static bool watch_job(struct guard *guard, int timer)
{
    struct lock_job *job = guard->job;
    struct pollfd files[] = {{job->socket, POLLIN, 0}, {guard->signals, POLLIN, 0}, {timer, POLLIN, 0}};
    while (take_orders(guard)) {
        const bool runs = reap_children(guard);
        const uint64_t now_ns = clock_now_ns(CLOCK_BOOTTIME);
        if (!runs || now_ns >= guard->end_ns) {
            return !guard->is_stopping && now_ns < guard->end_ns;
        }
        if (now_ns >= guard->end_ns - job->grace_ns && !guard->is_stopping) {
            guard->is_stopping = true;
            pass_signal(guard, SIGTERM);
            pass_signal(guard, SIGCONT);
        }
        if (now_ns >= guard->pass_at_ns) {
            pass_signals(guard);
        }

        const uint64_t due_ns = dgraft_min(guard->end_ns - (guard->is_stopping ? 0 : job->grace_ns), guard->pass_at_ns);
        if (now_ns >= guard->reload_at_ns && due_ns > now_ns + RELOAD_SPARE_NS && !job->has_status &&
            !guard->is_told_to_end) {
            guard->reload_at_ns = UINT64_MAX;
            reload(guard);
        }
        (void)timerfd_settime(timer, TFD_TIMER_ABSTIME, &(struct itimerspec){.it_value = timespec_of_ns(due_ns)}, NULL);

        /* No signal says that a process has left the session. */
        (void)poll(files, 3, job->has_status || guard->reload_at_ns != UINT64_MAX ? 100 : -1);
    }
    return false;
}

static _Noreturn void guard_job(struct lock_job *job, uint64_t end_ns, uint64_t reload_at_ns)
{
    sigset_t all;
    (void)sigfillset(&all);
    (void)prctl(PR_SET_NAME, LOCK_GUARD_NAME);
    replace_arguments(job->words);

    const int timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
    struct guard guard = {.job = job,
                          .signals = signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK),
                          .end_ns = end_ns,
                          .pass_at_ns = UINT64_MAX,
                          .reload_at_ns = reload_at_ns,
                          .kill_at_ns = UINT64_MAX};
    if (timer >= 0 && guard.signals >= 0 && watch_job(&guard, timer)) {
        _exit(EXIT_SUCCESS);
    }
    lock_kill_descendants(job->group);
    _exit(EXIT_FAILURE);
}

void command_lock_guard(char **arguments)
{
    struct lock_job job = {.words = arguments,
                           .raftctl = getppid(),
                           .socket = (int)strtol(arguments[0], NULL, 10),
                           .group = (pid_t)strtol(arguments[1], NULL, 10),
                           .grace_ns = strtoull(arguments[2], NULL, 10)};
    guard_job(&job, strtoull(arguments[3], NULL, 10), UINT64_MAX);
}

void lock_guard_run(struct lock_job *job)
{
    sigset_t all;
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, NULL);
    (void)prctl(PR_SET_NAME, LOCK_GUARD_NAME);
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);

    struct lock_order order;
    char fence[24];
    const pid_t self = getpid();
    if (read(job->socket, &order, sizeof order) != sizeof order) {
        _exit(EXIT_FAILURE);
    }
    while (sigtimedwait(&all, NULL, &(struct timespec){0, 0}) > 0) { /* the job has not got these */
    }

    (void)snprintf(fence, sizeof fence, "%ju", (uintmax_t)order.fence);
    const uint64_t now_ns = clock_now_ns(CLOCK_BOOTTIME);
    if (now_ns >= order.end_ns || setenv("DGRAFT_FENCE", fence, 1) != 0 || (job->group = fork()) < 0) {
        _exit(EXIT_FAILURE);
    }
    if (job->group == 0) {
        run_command(job, self);
    }
    (void)setpgid(job->group, job->group); /* as the child does, because either may run first */
    guard_job(job, order.end_ns, now_ns + RELOAD_AFTER_NS);
}
