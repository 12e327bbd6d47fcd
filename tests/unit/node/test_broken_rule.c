/* A core that breaks one of its own rules ends the process, and the node's log says which rule it was. */
#include "driver_top.h"
#include "state.h"
#include "temp_directory.h"

#include <dgraft/node.h>

#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static void write_line(void *context, enum dgraft_log_level level, const char *text)
{
    if (level == DGRAFT_LOG_ERROR) {
        const ssize_t written = write(*(int *)context, text, strlen(text));
        (void)written;
    }
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context;
    (void)entries;
    (void)count;
}

static void ignore_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    (void)answer;
}

/* A sole voter leads; then a part of its core changes as if by a stray write. */
static void lead_and_break(const char *directory, int log)
{
    struct dgraft_why why = {.text = ""};
    struct dgraft_transport *transport;
    struct dgraft_driver *driver;
    struct dgraft_memory_hub *hub = dgraft_memory_hub_open(NULL, NULL);
    dgraft_time_ns now_ns = 1;
    if (dgraft_memory_open(hub, "[::1]:7001", 1400, 100, &transport) != DGRAFT_OK) {
        return;
    }
    struct dgraft_driver_options options = {.fs = dgraft_fs_posix(),
                                            .directory = directory,
                                            .transport = transport,
                                            .machine = {.apply = apply},
                                            .sink = {.context = &log, .log = write_line}};
    dgraft_config_defaults(&options.core, 1);
    if (dgraft_driver_open(&options, now_ns, &driver, &why) != DGRAFT_OK) {
        return;
    }
    for (int i = 0; i < 1000 && !driver->base.leads; i++) {
        now_ns += options.core.heartbeat_interval_ns;
        dgraft_driver_turn(driver, now_ns, 0);
        dgraft_driver_perform(driver);
    }
    driver->core->last.term--;
    struct dgraft_proposal proposal = {.answered = ignore_answer};
    if (driver->base.leads && dgraft_driver_propose(driver, &proposal) == DGRAFT_OK) {
        dgraft_driver_turn(driver, now_ns, 0);
    }
}

Test(a_broken_rule, is_in_the_log_before_the_process_ends)
{
    char directory[] = "broken-XXXXXX";
    char said[1024] = "";
    int log[2];
    int status = 0;
    struct dgraft_why why = {.text = ""};
    temp_directory_make(directory);
    cr_assert_eq(dgraft_node_format(directory, "test", 1, "1=[::1]:7001", &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(pipe(log), 0);
    const pid_t child = fork();
    if (child == 0) {
        (void)signal(SIGABRT, SIG_DFL);
        lead_and_break(directory, log[1]);
        _exit(0);
    }
    (void)close(log[1]);
    for (size_t size = 0; size + 1 < sizeof said;) {
        const ssize_t got = read(log[0], said + size, sizeof said - 1 - size);
        if (got <= 0) {
            break;
        }
        size += (size_t)got;
    }
    (void)close(log[0]);
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT, "%x: %s", (unsigned)status, said);
    cr_assert_not_null(strstr(said, "accept: core->last.term == core->term"), "%s", said);
    temp_directory_remove(directory);
}
