/* Walks /proc (descendants.h). That may belong to an outer namespace, so its numbers are never given to kill. */
#include "descendants.h"
#include "wire/posix/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum sweep_kind { SWEEP_SESSION, SWEEP_LEADERS, SWEEP_ALL, SWEEP_NAMING };

struct sweep {
    enum sweep_kind kind;
    int signal;
    char session[16];
    unsigned found;
    unsigned refused;
};

static void visit_process(const char *id, struct sweep *sweep)
{
    char text[256];
    (void)snprintf(text, sizeof text, "/proc/%s", id);
    const int process = open(text, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int file = openat(process, "stat", O_RDONLY | O_CLOEXEC);
    const ssize_t size = read(file, text, sizeof text - 1);
    (void)close(file);
    text[size > 0 ? size : 0] = '\0';

    /* It has "ID (NAME) STATE PARENT GROUP SESSION". */
    char state = 0;
    char group[16];
    char session[16];
    char *name_end = strrchr(text, ')');
    const bool exists = name_end != NULL && sscanf(name_end, ") %c %*s %15s %15s", &state, group, session) == 3;
    if (exists && strcmp(id, "self") == 0) {
        memcpy(sweep->session, session, sizeof session);
    } else if (exists && (sweep->kind >= SWEEP_ALL || strcmp(session, sweep->session) == 0) &&
               (sweep->kind != SWEEP_LEADERS || strcmp(group, id) == 0)) {
        name_end[1] = '\0';
        const bool is_refused = syscall(SYS_pidfd_send_signal, process, sweep->signal, NULL, 0) != 0 && errno == EPERM;
        sweep->found++;
        sweep->refused += is_refused;
        if (sweep->kind == SWEEP_NAMING && state != 'Z') {
            (void)fprintf(stderr, "raftctl lock: process %s cannot be killed: %s\n", text,
                          is_refused ? "it belongs to another user" : "it is still in a system call, or exiting");
        }
    }
    (void)close(process);
}

/* A parent comes first, so that a script cannot go on to its next step. */
static void visit_tree(const char *id, struct sweep *sweep)
{
    char text[48];
    glob_t lists = {.gl_pathc = 0};
    visit_process(id, sweep);
    (void)snprintf(text, sizeof text, "/proc/%s/task/*/children", id);
    (void)glob(text, GLOB_NOSORT, NULL, &lists);
    for (size_t i = 0; i < lists.gl_pathc; i++) {
        FILE *list = fopen(lists.gl_pathv[i], "re");
        if (list != NULL) {
            while (fscanf(list, "%15s", text) == 1) {
                visit_tree(text, sweep);
            }
            (void)fclose(list);
        }
    }
    globfree(&lists);
}

bool descendants_are_reachable(void)
{
    const int self = open("/proc/self", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool can_signal = syscall(SYS_pidfd_send_signal, self, 0, NULL, 0) == 0;
    (void)close(self);
    return can_signal && access("/proc/thread-self/children", R_OK) == 0;
}

bool descendants_are_in_session(void)
{
    struct sweep sweep = {.kind = SWEEP_SESSION};
    visit_tree("self", &sweep);
    return sweep.found > 0;
}

void descendants_signal_leaders(int number)
{
    visit_tree("self", &(struct sweep){.kind = SWEEP_LEADERS, .signal = number});
}

void descendants_signal_group(pid_t group, int number)
{
    siginfo_t child;
    if (waitid(P_PGID, (id_t)group, &child, WEXITED | WNOHANG | WNOWAIT) == 0) {
        (void)kill(-group, number);
    }
}

/* A process that a walk has missed becomes a child of this one when its parent dies, and the next walk finds it. */
void descendants_kill(pid_t group)
{
    const uint64_t until_ns = clock_now_ns(CLOCK_MONOTONIC) + NS_PER_S;
    descendants_signal_group(group, SIGKILL);
    for (struct sweep sweep = {.found = 1}; sweep.found > sweep.refused && clock_now_ns(CLOCK_MONOTONIC) < until_ns;) {
        sweep = (struct sweep){.kind = SWEEP_ALL, .signal = SIGKILL};
        visit_tree("self", &sweep);
        (void)usleep(sweep.found > 0 ? 500 : 0);
        while (waitpid(-1, NULL, WNOHANG) > 0) {
        }
    }
    visit_tree("self", &(struct sweep){.kind = SWEEP_NAMING, .signal = SIGKILL});
}
