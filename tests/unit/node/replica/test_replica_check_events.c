/* dgraft_replica_check compares the events that commands publish. */
#include <dgraft/caller.h>

#include <criterion/criterion.h>
#include <string.h>
#include <unistd.h>

enum flaw { NONE, PROCESS_ID, TOO_MUCH, SILENT };

static enum flaw flaw, old_flaw = SILENT;
static struct dgraft_replica_check_report report;

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    static const char much[DGRAFT_FEED_COMMAND_BYTES_MAX / 2];
    const enum flaw now = size > 0 ? *(const enum flaw *)state : NONE;
    const pid_t id = now == PROCESS_ID ? getpid() : 0;
    (void)command, (void)result;
    if (now != SILENT) {
        dgraft_replica_publish("much", much, now == TOO_MUCH ? sizeof much : 5000);
        dgraft_replica_publish("id", &id, sizeof id);
        dgraft_replica_publish("much", much, sizeof much);
    }
    return 0;
}

static enum dgraft_replica_finding check(enum flaw chosen, const struct dgraft_replica_options *older)
{
    static const struct dgraft_replica_command commands[] = {{.bytes = ""}, {.bytes = "x", .size = 1}, {.bytes = ""}};
    const struct dgraft_replica_check_options with = {.commands = commands, .count = 3, .older = older};
    flaw = chosen;
    return dgraft_replica_check(&(struct dgraft_replica_options){.state = &flaw, .apply = apply}, &with, &report);
}

Test(replica_check_events, events_must_depend_on_the_command_alone)
{
    cr_assert_eq(check(NONE, NULL), DGRAFT_REPLICA_FOUND_NOTHING, "%s", report.why);
    cr_assert_eq(check(PROCESS_ID, NULL), DGRAFT_REPLICA_FOUND_APPLY, "%s", report.why);
    cr_assert(report.index == 2 && strstr(report.why, "events first differ") != NULL, "%s", report.why);
}

Test(replica_check_events, too_many_bytes_fail)
{
    cr_assert_eq(check(TOO_MUCH, NULL), DGRAFT_REPLICA_FOUND_CRASH, "%s", report.why);
    cr_assert(report.index == 2 && strstr(report.why, "published") != NULL, "%s", report.why);
}

Test(replica_check_events, new_events_need_a_new_version)
{
    const struct dgraft_replica_options older = {.state = &old_flaw, .apply = apply};
    cr_assert_eq(check(NONE, &older), DGRAFT_REPLICA_FOUND_VERSION, "%s", report.why);
    cr_assert_eq(report.index, 2);
}
