/* Starts the command, passes signals on to it, and ends it (guard.h). */
#include "guard.h"
#include "descendants.h"
#include "wire/posix/clock.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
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

struct guard {
    pid_t raftctl;
    int socket;
    int signals;
    pid_t group;    /* also the command's process */
    bool has_ended; /* the command has, but its children may run on */
    uint64_t grace_ns;
    uint64_t end_ns;
    bool is_stopping; /* the grace period has begun, and no renewal counts any more */
    uint64_t ordered; /* these two have a bit for each recent signal */
    uint64_t received;
    uint64_t pass_at_ns;
    bool is_told_to_end; /* the command has been */
    uint64_t kill_at_ns; /* UINT64_MAX unless the command has failed */
};

static _Noreturn void run_command(const struct guard *guard, char **words, pid_t parent, const sigset_t *mask)
{
    const int self = getpid();
    (void)setpgid(0, 0);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* in case raftctl and the guard are both killed */
    if (getppid() != parent || write(guard->socket, &self, sizeof self) != sizeof self) {
        _exit(GUARD_EXIT_CANNOT_RUN);
    }
    if (getpgid(guard->raftctl) == guard->raftctl && isatty(STDIN_FILENO) && isatty(STDOUT_FILENO)) { /* it was typed */
        (void)guard_pass_terminal(open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC), guard->raftctl, self);
    }

    (void)sigprocmask(SIG_SETMASK, mask, NULL);
    (void)execvp(words[0], words);
    const int error = errno;
    (void)send(guard->socket, &(int){GUARD_NOT_RUN}, sizeof(int), MSG_NOSIGNAL);
    (void)fprintf(stderr, "raftctl lock: cannot run %s: %s\n", words[0], strerror(error));
    _exit(error == ENOENT ? EXIT_NOT_FOUND : GUARD_EXIT_CANNOT_RUN);
}

/* `pkill -f` for raftctl or the command must leave the guard to its work. */
static void replace_arguments(char **words)
{
    while (words[1] != NULL) {
        words++;
    }
    (void)strncpy(program_invocation_name, GUARD_NAME, (size_t)(strchr(*words, '\0') - program_invocation_name));
}

/* After the command's end, the rest of the job is in the background. There a shell lets it ignore SIGINT and SIGQUIT, and
 * nothing would continue it after a stop. */
static void pass_signal(struct guard *guard, int number)
{
    const bool is_from_keys = number == SIGINT || number == SIGQUIT;
    guard->is_told_to_end = guard->is_told_to_end || is_from_keys || number == SIGTERM;
    if (!guard->has_ended) {
        (void)kill(-guard->group, number);
    } else if (number != SIGTSTP) {
        descendants_signal_group(guard->group, is_from_keys ? SIGTERM : number);
        descendants_signal_leaders(is_from_keys ? SIGTERM : number);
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
    struct guard_order order;
    ssize_t size = 0;
    while (read(guard->signals, &received, sizeof received) == sizeof received) {
        note_signal(guard, &guard->received, received.ssi_signo);
    }
    while ((size = recv(guard->socket, &order, sizeof order, MSG_DONTWAIT)) == sizeof order) {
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
    int status = 0;
    pid_t child = 0;
    while ((child = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
        if (child == guard->group && !guard->has_ended) {
            guard->has_ended = !WIFSTOPPED(status);
            (void)send(guard->socket, &status, sizeof status, MSG_DONTWAIT);
            (void)kill(guard->raftctl, SIGCHLD);
            if (guard->has_ended && guard->is_told_to_end) {
                descendants_signal_leaders(SIGTERM); /* the command can no longer pass it on */
            }
            if (guard->has_ended && status != 0 && !guard->is_stopping) {
                guard->kill_at_ns = clock_now_ns(CLOCK_BOOTTIME) + dgraft_max(LINGER_NS, guard->grace_ns);
            }
        }
    }

    const bool runs = child == 0 && (!guard->has_ended || guard->is_stopping || descendants_are_in_session());
    if (child != 0 || guard->kill_at_ns == UINT64_MAX || (runs && clock_now_ns(CLOCK_BOOTTIME) < guard->kill_at_ns)) {
        return runs;
    }

    /* What cannot be killed still keeps the lock, if it is in the session. */
    descendants_kill(guard->group);
    guard->kill_at_ns = UINT64_MAX;
    return descendants_are_in_session();
}

/* Returns whether the job has ended in time. */
static bool watch_job(struct guard *guard, int timer)
{
    struct pollfd files[] = {{guard->socket, POLLIN, 0}, {guard->signals, POLLIN, 0}, {timer, POLLIN, 0}};
    while (take_orders(guard)) {
        const bool runs = reap_children(guard);
        const uint64_t now_ns = clock_now_ns(CLOCK_BOOTTIME);
        if (!runs || now_ns >= guard->end_ns) {
            return !guard->is_stopping && now_ns < guard->end_ns;
        }
        if (now_ns >= guard->end_ns - guard->grace_ns && !guard->is_stopping) {
            guard->is_stopping = true;
            pass_signal(guard, SIGTERM);
            pass_signal(guard, SIGCONT);
        }
        if (now_ns >= guard->pass_at_ns) {
            pass_signals(guard);
        }

        const uint64_t due_ns =
            dgraft_min(guard->end_ns - (guard->is_stopping ? 0 : guard->grace_ns), guard->pass_at_ns);
        (void)timerfd_settime(timer, TFD_TIMER_ABSTIME, &(struct itimerspec){.it_value = timespec_of_ns(due_ns)}, NULL);

        /* No signal says that a process has left the session. */
        (void)poll(files, 3, guard->has_ended ? 100 : -1);
    }
    return false;
}

void guard_run(int socket, char **words)
{
    sigset_t all;
    sigset_t inherited;
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, &inherited);
    (void)prctl(PR_SET_NAME, GUARD_NAME);
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    (void)fcntl(socket, F_SETFD, FD_CLOEXEC);

    struct guard_order order;
    struct guard guard = {.raftctl = getppid(),
                          .socket = socket,
                          .signals = signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK),
                          .pass_at_ns = UINT64_MAX,
                          .kill_at_ns = UINT64_MAX};
    const int timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
    if (timer < 0 || guard.signals < 0 || read(socket, &order, sizeof order) != sizeof order) {
        _exit(EXIT_FAILURE);
    }
    while (sigtimedwait(&all, NULL, &(struct timespec){0, 0}) > 0) { /* the job has not got these */
    }

    char fence[24];
    const pid_t self = getpid();
    (void)snprintf(fence, sizeof fence, "%ju", (uintmax_t)order.fence);
    if (clock_now_ns(CLOCK_BOOTTIME) >= order.end_ns || setenv("DGRAFT_FENCE", fence, 1) != 0 ||
        (guard.group = fork()) < 0) {
        _exit(EXIT_FAILURE);
    }
    if (guard.group == 0) {
        run_command(&guard, words, self, &inherited);
    }

    (void)setpgid(guard.group, guard.group); /* as the child does, because either may run first */
    replace_arguments(words);
    guard.grace_ns = order.grace_ns;
    guard.end_ns = order.end_ns;
    if (watch_job(&guard, timer)) {
        _exit(EXIT_SUCCESS);
    }
    descendants_kill(guard.group);
    _exit(EXIT_FAILURE);
}
