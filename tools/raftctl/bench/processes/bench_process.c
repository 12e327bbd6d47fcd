/* Starts the processes of a measurement and exchanges messages with them (bench_process.h). */
#include "bench_process.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define STOP_MAX_WAIT_MS 5000
#define STOP_LOOK_MS     5

const char *bench_side_name(enum bench_side side)
{
    return side == BENCH_FLOOR ? "floor" : side == BENCH_REPLICA ? "replica" : "node";
}

/* Becomes the child. Only calls that are allowed after fork may be used. */
static void become(const struct bench_child_setup *setup, int control, pid_t parent, unsigned deadline_s)
{
    static char name[] = "raftctl";
    static char command[] = "bench-node";
    char texts[5 + BENCH_NODES_MAX][48];
    char directory[BENCH_PATH_MAX];
    char *arguments[9 + BENCH_NODES_MAX] = {name, command, texts[0], directory};

    (void)snprintf(directory, sizeof directory, "%s", setup->directory);
    (void)snprintf(texts[0], sizeof texts[0], "%s%s%s%s%s", bench_side_name(setup->side),
                   setup->record ? "+recorded" : "", setup->sealed ? "+sealed" : "", setup->scrub ? "+scrubbed" : "",
                   setup->sustained ? "+sustained" : "");
    (void)snprintf(texts[1], sizeof texts[1], "%u", setup->id);
    (void)snprintf(texts[2], sizeof texts[2], "%u", setup->datagram_bytes);
    (void)snprintf(texts[3], sizeof texts[3], "%u", setup->spares);
    (void)snprintf(texts[4], sizeof texts[4], "%u", setup->state_mib);
    for (unsigned i = 0; i < setup->nodes; i++) {
        (void)snprintf(texts[5 + i], sizeof texts[0], "%u", setup->ports[i]);
    }

    for (unsigned i = 1; i < 5 + setup->nodes; i++) {
        arguments[3 + i] = texts[i];
    }

    bool here = control == BENCH_CONTROL_FD ? fcntl(control, F_SETFD, 0) == 0 : dup2(control, BENCH_CONTROL_FD) >= 0;

    /* The parent may have died between fork and prctl. */
    if (!here || prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent) {
        _exit(EXIT_FAILURE);
    }

    (void)alarm(deadline_s);
    (void)execv("/proc/self/exe", arguments);
    _exit(EXIT_FAILURE);
}

bool bench_process_start(struct bench_process *process, const struct bench_child_setup *setup, unsigned deadline_s,
                         struct dgraft_why *why)
{
    int ends[2];
    pid_t parent = getpid();
    *process = (struct bench_process){.control = -1};
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return bench_fail(why, "socketpair", errno);
    }

    pid_t pid = fork();
    if (pid == 0) {
        become(setup, ends[1], parent, deadline_s);
    }

    (void)close(ends[1]);
    if (pid < 0) {
        (void)close(ends[0]);
        return bench_fail(why, "fork", errno);
    }

    *process = (struct bench_process){.pid = pid, .control = ends[0]};
    return true;
}

bool bench_process_order(const struct bench_process *process, const struct bench_order *order)
{
    return send(process->control, order, sizeof *order, MSG_NOSIGNAL) == (ssize_t)sizeof *order;
}

int bench_process_wait(const struct bench_process *processes, int timeout_ms, struct bench_message *message)
{
    struct pollfd files[BENCH_NODES_MAX];
    for (unsigned i = 0; i < BENCH_NODES_MAX; i++) {
        files[i] = (struct pollfd){.fd = processes[i].control, .events = POLLIN};
    }

    if (poll(files, BENCH_NODES_MAX, timeout_ms) <= 0) {
        return -1;
    }

    for (unsigned i = 0; i < BENCH_NODES_MAX; i++) {
        if (files[i].revents == 0) {
            continue;
        }
        ssize_t got = recv(processes[i].control, message, sizeof *message, MSG_DONTWAIT);
        if (got == (ssize_t)sizeof *message) {
            return (int)i;
        }
        if (got >= 0 || errno != EAGAIN) {
            (void)snprintf(message->why.text, sizeof message->why.text, "process %u of the bench has ended", i + 1);
            return -2;
        }
    }
    return -1;
}

void bench_process_stop(struct bench_process *process)
{
    struct bench_order quit = {.kind = BENCH_ORDER_QUIT};
    struct timespec pause = {.tv_nsec = STOP_LOOK_MS * 1000000L};
    if (process->pid <= 0) {
        return;
    }

    (void)bench_process_order(process, &quit);
    (void)close(process->control);
    for (int waited = 0; waitpid(process->pid, NULL, WNOHANG) == 0; waited += STOP_LOOK_MS) {
        if (waited > STOP_MAX_WAIT_MS) {
            (void)kill(process->pid, SIGKILL);
            (void)waitpid(process->pid, NULL, 0);
            break;
        }
        (void)nanosleep(&pause, NULL);
    }
    *process = (struct bench_process){.control = -1};
}
