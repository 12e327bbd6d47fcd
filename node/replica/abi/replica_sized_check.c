/* The entry points of dgraft_replica_check, as those in replica_sized.c and replica_plain.c. They have an object of
 * their own, so that a static program links the check only if it calls it. */
#define DGRAFT_REPLICA_PLAIN
#include "node/replica/base/replica_state.h"
#include "replica_sized.h"

#include <stdio.h>
#include <stdlib.h>

/* Fills in `own`, which has room for the commands of `check`. Returns false if one of them is too new. */
static bool take_commands(const struct dgraft_replica_sizes *sizes, const struct dgraft_replica_check_options *check,
                          struct dgraft_replica_command *own)
{
    const size_t alignment = _Alignof(struct dgraft_replica_command);
    const size_t stride = (sizes->command + alignment - 1) / alignment * alignment;
    for (size_t i = 0; i < check->count; i++) {
        const struct sized_pair pair = PAIR(command, (const char *)check->commands + i * stride, &own[i]);
        if (is_too_new(pair)) {
            return false;
        }
        memcpy(pair.own, pair.theirs, common_bytes(pair));
    }
    return true;
}

/* The `open` of the check that this thread has called. The check's processes inherit it. */
static _Thread_local struct {
    const struct dgraft_replica_sizes *sizes;
    const struct dgraft_replica_options *(*open_store)(const char *folder);
} checking;

/* Stands in for that `open`, and translates the options that it returns. */
static const struct dgraft_replica_options *open_with_own_options(const char *folder)
{
    static struct dgraft_replica_options own; /* each process calls this once */
    const struct dgraft_replica_sizes *sizes = checking.sizes;
    const struct dgraft_replica_options *options = checking.open_store(folder);
    if (is_too_new(PAIR(options, options, NULL))) {
        (void)fputs("dgraft_replica_check: " TOO_NEW "\n", stderr);
        return NULL;
    }
    return copy_in(PAIR(options, options, &own));
}

static enum dgraft_replica_finding refuse_check(struct dgraft_replica_check_report *report, const char *why)
{
    if (report != NULL) {
        memset(report, 0, dgraft_replica_header_sizes.check_report);
        (void)snprintf(report->why, sizeof report->why, "%s", why);
    }
    return DGRAFT_REPLICA_NOT_CHECKED;
}

/* `report` is the library's struct already. */
static enum dgraft_replica_finding run_check(const struct dgraft_replica_sizes *sizes,
                                             const struct dgraft_replica_options *options,
                                             const struct dgraft_replica_check_options *check,
                                             struct dgraft_replica_check_report *report)
{
    struct dgraft_replica_options own_options;
    struct dgraft_replica_options own_older;
    struct dgraft_replica_check_options own = {.count = 0};
    const struct sized_pair checks = PAIR(check_options, check, &own);
    if (check != NULL) {
        memcpy(&own, check, common_bytes(checks));
    }
    if (is_too_new(checks) || is_too_new(PAIR(options, options, NULL)) || is_too_new(PAIR(options, own.older, NULL))) {
        return refuse_check(report, TOO_NEW);
    }
    if (own.open != NULL) {
        checking.sizes = sizes;
        checking.open_store = own.open;
        own.open = open_with_own_options;
    }

    options = copy_in(PAIR(options, options, &own_options));
    own.older = copy_in(PAIR(options, own.older, &own_older));
    if (is_shared(PAIR(command, own.commands, NULL)) || own.count == 0) {
        return dgraft_replica_check_own(options, &own, report);
    }

    struct dgraft_replica_command *commands = calloc(own.count, sizeof *commands);
    if (commands == NULL) {
        return refuse_check(report, "there is no memory for the commands: check fewer");
    }

    const bool known = take_commands(sizes, &own, commands);
    own.commands = commands;
    const enum dgraft_replica_finding finding =
        known ? dgraft_replica_check_own(options, &own, report) : refuse_check(report, TOO_NEW);
    free(commands);
    return finding;
}

enum dgraft_replica_finding dgraft_replica_check_sized(const struct dgraft_replica_sizes *sizes,
                                                       const struct dgraft_replica_options *options,
                                                       const struct dgraft_replica_check_options *check,
                                                       struct dgraft_replica_check_report *report)
{
    struct dgraft_replica_check_report own;
    const enum dgraft_replica_finding finding =
        run_check(sizes, options, check, copy_in(PAIR(check_report, report, &own)));
    copy_out(PAIR(check_report, report, &own));
    return finding;
}

enum dgraft_replica_finding dgraft_replica_check(const struct dgraft_replica_options *options,
                                                 const struct dgraft_replica_check_options *check,
                                                 struct dgraft_replica_check_report *report)
{
    return dgraft_replica_check_sized(&first_sizes, options, check, report);
}
