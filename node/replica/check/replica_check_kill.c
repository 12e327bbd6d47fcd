/* Ends the process of a run in the middle of the program's `commit` (replica_check.h).
 *
 * A kill at a random time would often miss the moment between two transactions. So the kernel is asked to send a signal
 * for each write to the folder (F_NOTIFY). It arrives before the system call returns, which makes the place of the kill
 * independent of the machine's speed. Writes through mmap send none, so a timer is the second choice.
 *
 * The handlers call _exit, which leaves the files as SIGKILL would. */
#include "replica_check.h"
#include "wire/posix/clock.h"

#include "node/replica/base/replica_state.h"

#include <fcntl.h>
#include <ftw.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

enum { OPEN_FOLDERS_MAX = 8, NS_PER_MICROSECOND = 1000, MICROSECONDS_PER_S = 1000000 };

static struct {
    const struct check *check;
    unsigned last_write; /* 0: none */
    atomic_uint writes;
    dgraft_time_ns began_ns;
} watched;

static void end_at_once(int number)
{
    (void)number;
    dgraft_check_end_run(watched.check, CHECK_COMPLETE);
}

static void count_write(int number)
{
    if (atomic_fetch_add(&watched.writes, 1) + 1 == watched.last_write) {
        end_at_once(number);
    }
}

static void handle_signal(int number, void (*handler)(int))
{
    sigset_t set;
    (void)sigemptyset(&set);
    (void)sigaddset(&set, number);
    (void)sigaction(number, &(struct sigaction){.sa_handler = handler, .sa_flags = SA_RESTART}, NULL);
    (void)pthread_sigmask(SIG_UNBLOCK, &set, NULL);
}

/* The descriptor stays open until the process ends. After a failure no write is counted, so the timer is used. */
static int watch_folder(const char *path, const struct stat *about, int kind, struct FTW *place)
{
    (void)about, (void)place;
    const int folder = kind == FTW_D ? open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (folder >= 0) {
        (void)fcntl(folder, F_SETOWN_EX, &(struct f_owner_ex){F_OWNER_TID, (pid_t)syscall(SYS_gettid)});
        (void)fcntl(folder, F_NOTIFY, DN_MODIFY | DN_CREATE | DN_DELETE | DN_MULTISHOT);
    }
    return 0;
}

static void start_timer(dgraft_time_ns time_ns)
{
    const uint64_t microseconds = time_ns / NS_PER_MICROSECOND + 1;
    const struct itimerval timer = {.it_value = {.tv_sec = (time_t)(microseconds / MICROSECONDS_PER_S),
                                                 .tv_usec = (suseconds_t)(microseconds % MICROSECONDS_PER_S)}};
    handle_signal(SIGALRM, end_at_once);
    (void)setitimer(ITIMER_REAL, &timer, NULL);
}

void dgraft_check_watch_commit(const struct check *check, struct check_progress kill_at)
{
    watched.check = check;
    watched.last_write = kill_at.writes;
    handle_signal(SIGIO, count_write);
    (void)nftw(check->folder, watch_folder, OPEN_FOLDERS_MAX, FTW_PHYS);
    if (kill_at.time_ns != 0) {
        start_timer(kill_at.time_ns);
    }
    watched.began_ns = clock_now_ns(CLOCK_MONOTONIC);
}

struct check_progress dgraft_check_commit_progress(void)
{
    return (struct check_progress){atomic_load(&watched.writes), clock_now_ns(CLOCK_MONOTONIC) - watched.began_ns};
}
