/* The relay as a process of its own, for tests in C: see relay_main.c for what can be said to it. */
#ifndef DGRAFT_RELAY_PROCESS_H
#define DGRAFT_RELAY_PROCESS_H

#include "tests/support/harness.h"

#include <fcntl.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

struct relay_process {
    pid_t pid;
    FILE *to;
    FILE *from;
};

static inline void relay_hear(struct relay_process *relay, char *answer, int answer_bytes)
{
    CHECK(fgets(answer, answer_bytes, relay->from) != NULL, "the relay is gone");
    answer[strcspn(answer, "\n")] = 0;
}

/* `arguments` as of the program, with its name first and NULL last. */
static inline void relay_start(struct relay_process *relay, char *const arguments[])
{
    int in[2];
    int out[2];
    char answer[300];
    CHECK(pipe2(in, O_CLOEXEC) == 0 && pipe2(out, O_CLOEXEC) == 0, "no pipe");
    relay->pid = fork();
    CHECK(relay->pid >= 0, "no process");
    if (relay->pid == 0) {
        (void)dup2(in[0], STDIN_FILENO);
        (void)dup2(out[1], STDOUT_FILENO);
        (void)execv(arguments[0], arguments);
        _exit(127);
    }
    close(in[0]);
    close(out[1]);
    relay->to = fdopen(in[1], "w");
    relay->from = fdopen(out[0], "r");
    relay_hear(relay, answer, sizeof answer);
    CHECK(strcmp(answer, "ready") == 0, "%s", answer);
}

/* Says a command and returns what it answers. */
static inline const char *relay_ask(struct relay_process *relay, const char *command)
{
    static char answer[300];
    CHECK(fprintf(relay->to, "%s\n", command) > 0 && fflush(relay->to) == 0, "the relay is gone");
    relay_hear(relay, answer, sizeof answer);
    return answer;
}

static inline void relay_say(struct relay_process *relay, const char *command)
{
    const char *answer = relay_ask(relay, command);
    CHECK(strcmp(answer, "ok") == 0, "%s: %s", command, answer);
}

static inline void relay_stop(struct relay_process *relay)
{
    int status = 0;
    (void)fclose(relay->to);
    CHECK(waitpid(relay->pid, &status, 0) == relay->pid && status == 0, "the relay ended with %d", status);
    (void)fclose(relay->from);
}

#endif
