/* Starts nng (nng_start.h). nng starts all of its threads at its first use, and cannot report two failures:
 *   - if it gets only some of its threads, it crashes or hangs while it cleans up. So as many threads are tried first;
 *   - in a child of a process that has used it, it aborts. So each fork notes whether nng runs.
 *
 * The allocator's handler for fork may run before ours, and then holds its locks. So our handlers neither allocate nor
 * wait for a thread that may. */
#include "nng_start.h"

#include "nng_endpoints.h"
#include "nng_warning.h"
#include "wire/posix/library_thread.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* nng has threads to poll, reap and keep time, four to resolve names, and some for each processor. */
enum { FIXED_THREADS = 7, TASK_THREADS_MAX = 16, OLD_EXPIRY_THREADS_MAX = 256, EXPIRY_THREADS_MAX = 8 };
enum { THREADS_MAX = FIXED_THREADS + TASK_THREADS_MAX + OLD_EXPIRY_THREADS_MAX + 1 };

/* A debugger may keep an ended thread for longer. */
enum { EXIT_POLLS_MAX = 1000 };

static pthread_mutex_t start_lock = PTHREAD_MUTEX_INITIALIZER;
static atomic_uint starting; /* threads that hold or wait for that lock */
static atomic_bool has_started;
static bool has_started_in_parent;

/* Returns whether the loaded library, which may differ from the headers, is older than 1.6. */
static bool is_before_1_6(void)
{
    char *minor = NULL;
    const unsigned long major = strtoul(nng_version(), &minor, 10);
    return major == 1 && strtoul(minor + 1, NULL, 10) < 6;
}

const char *dgraft_nng_warning(void)
{
    if (!is_before_1_6()) {
        return NULL;
    }
    return "this nng is older than 1.6: after a pause or a lost connection, it may leak descriptors or stop "
           "reconnecting until the process restarts. Use nng 1.6 or later, as install.md describes";
}

static bool is_nng_thread(int tasks, const char *task)
{
    static const char prefix[] = "nng:";
    char path[NAME_MAX + sizeof "/comm"];
    char name[sizeof prefix] = "";
    memcpy(stpcpy(path, task), "/comm", sizeof "/comm");
    const int file = openat(tasks, path, O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        return false;
    }

    const bool matches = read(file, name, sizeof name - 1) > 0 && strcmp(name, prefix) == 0;
    (void)close(file);
    return matches;
}

/* What getdents64 returns. musl has no struct dirent64, and its struct dirent is not glibc's on 32 bits. */
struct task_entry {
    uint64_t inode;
    int64_t offset;
    unsigned short bytes;
    unsigned char type;
    char name[];
};

/* Notices if the program has started nng by itself. nng cannot be asked: each of its functions would start it. */
static void look_for_nng_threads(void)
{
    const int tasks = atomic_load(&has_started) ? -1 : open("/proc/self/task", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (tasks < 0) {
        return;
    }

    _Alignas(struct task_entry) char entries[1024]; /* opendir would allocate */
    long filled = 0;
    while (!atomic_load(&has_started) && (filled = syscall(SYS_getdents64, tasks, entries, sizeof entries)) > 0) {
        for (long at = 0; at < filled;) {
            const struct task_entry *task = (const void *)(entries + at);
            if (is_nng_thread(tasks, task->name)) {
                atomic_store(&has_started, true);
            }
            at += task->bytes;
        }
    }
    (void)close(tasks);
}

static void after_fork_in_child(void)
{
    if (atomic_load(&starting) > 0 || atomic_load(&has_started)) {
        has_started_in_parent = true;
    }
}

/* The program may use nng and fork before its first call of this library. */
__attribute__((constructor)) static void watch_forks(void)
{
    (void)pthread_atfork(look_for_nng_threads, NULL, after_fork_in_child);
}

static unsigned count_needed_threads(void)
{
    const long online = sysconf(_SC_NPROCESSORS_ONLN);
    const size_t processors = online > 0 ? (size_t)online : 1;
    const size_t tasks = dgraft_min_size(2 * processors, TASK_THREADS_MAX);
    const size_t expiry = dgraft_min_size(processors, is_before_1_6() ? OLD_EXPIRY_THREADS_MAX : EXPIRY_THREADS_MAX);
    return (unsigned)(FIXED_THREADS + tasks + expiry);
}

struct trial_thread {
    pthread_t thread;
    pthread_mutex_t *gate;
    long system_id;
};

static void *wait_at_gate(void *context)
{
    struct trial_thread *trial = context;
    trial->system_id = syscall(SYS_gettid);
    (void)pthread_mutex_lock(trial->gate);
    (void)pthread_mutex_unlock(trial->gate);
    return NULL;
}

/* A thread still counts against the limits for a moment after it has been joined. */
static void await_exit(const struct trial_thread *trial)
{
    const struct timespec pause = {.tv_nsec = NS_PER_MS};
    (void)pthread_join(trial->thread, NULL);
    for (unsigned i = 0; i < EXIT_POLLS_MAX && syscall(SYS_tgkill, getpid(), trial->system_id, 0) == 0; i++) {
        (void)nanosleep(&pause, NULL);
    }
}

/* Returns how many of `count` further threads can run at once. */
static unsigned try_threads(unsigned count)
{
    struct trial_thread trials[THREADS_MAX];
    pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
    unsigned running = 0;

    (void)pthread_mutex_lock(&gate);
    for (; running < count; running++) {
        trials[running].gate = &gate;
        if (dgraft_thread_create(&trials[running].thread, NULL, wait_at_gate, &trials[running]) != 0) {
            break;
        }
    }
    (void)pthread_mutex_unlock(&gate);

    for (unsigned i = 0; i < running; i++) {
        await_exit(&trials[i]);
    }
    (void)pthread_mutex_destroy(&gate);
    return running;
}

struct starter {
    struct trial_thread self;
    int error;
};

static void *initialize_nng(void *context)
{
    struct starter *starter = context;
    starter->self.system_id = syscall(SYS_gettid);
    starter->error = dgraft_nng_initialize();
    return NULL;
}

/* A thread of ours starts those of nng, which inherit its signal mask and priority. */
static enum dgraft_status start_threads(char *why, size_t why_bytes)
{
    struct starter starter = {0};
    const unsigned needed = count_needed_threads() + 1;
    const unsigned granted = try_threads(needed);
    if (granted < needed || dgraft_thread_create(&starter.self.thread, NULL, initialize_nng, &starter) != 0) {
        (void)snprintf(why, why_bytes,
                       "cannot start nng: it needs %u threads, and the system grants %u. Raise the limit on threads or "
                       "memory, such as `ulimit -u` or TasksMax=",
                       needed, granted < needed ? granted : 0);
        return DGRAFT_STATUS_NO_MEMORY;
    }

    await_exit(&starter.self);
    if (starter.error != 0) {
        (void)snprintf(why, why_bytes, "cannot start nng: %s", dgraft_nng_error_text(starter.error));
        return dgraft_nng_status(starter.error);
    }

    atomic_store(&has_started, true);
    return DGRAFT_OK;
}

enum dgraft_status dgraft_nng_start(char *why, size_t why_bytes)
{
    if (has_started_in_parent) {
        (void)snprintf(why, why_bytes,
                       "cannot use nng here: the parent process used it before the fork, and nng does not survive "
                       "that. Fork before the first use of nng, or call exec");
        return DGRAFT_STATUS_UNSUPPORTED;
    }

    atomic_fetch_add(&starting, 1);
    (void)pthread_mutex_lock(&start_lock);
    look_for_nng_threads();
    const enum dgraft_status status = atomic_load(&has_started) ? DGRAFT_OK : start_threads(why, why_bytes);
    (void)pthread_mutex_unlock(&start_lock);
    atomic_fetch_sub(&starting, 1);
    return status;
}
