/* A core that breaks one of its own rules ends the process, and the node's log says which rule it was. */
#include "core/state.h"
#include "lone_driver.h"

#include <criterion/criterion.h>
#include <signal.h>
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

static void ignore_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    (void)answer;
}

/* A sole voter leads; then a part of its core changes as if by a stray write. */
static void lead_and_break(struct lone_driver *lone, int log)
{
    struct dgraft_why why = {.text = ""};
    struct dgraft_driver *driver;
    dgraft_time_ns now_ns = 1;
    lone->options.sink.context = &log;
    lone->options.sink.log = write_line;
    lone->options.check_invariants = false; /* the core itself must notice */
    if (dgraft_driver_open(&lone->options, now_ns, &driver, &why) != DGRAFT_OK) {
        return;
    }
    for (int i = 0; i < 1000 && !driver->base.leads; i++) {
        now_ns += lone->options.core.heartbeat_interval_ns;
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
    static struct lone_driver lone;
    char said[1024] = "";
    int log[2];
    int status = 0;
    lone_prepare(&lone, "[::1]:7001", "1=[::1]:7001");
    cr_assert_eq(pipe(log), 0);
    const pid_t child = fork();
    if (child == 0) {
        (void)signal(SIGABRT, SIG_DFL);
        lead_and_break(&lone, log[1]);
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
    cr_assert_not_null(strstr(said, "accept_proposals: core->last.term == core->term"), "%s", said);
    lone_close(&lone);
}
