/* Decides what a run's outcome means, and describes it (replica_check.h). */
#include "replica_check.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/plural.h"

#include <dgraft/feed.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define EARLY_USE_TEXT                                                                                                 \
    "The likely cause is a new command or behaviour that is used too early: let `apply` wait for the `version` in "    \
    "its context"

__attribute__((format(printf, 2, 3))) static void add_text(struct check_verdict *verdict, const char *format, ...)
{
    char *why = verdict->report.why;
    const size_t used = strlen(why);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(why + used, sizeof verdict->report.why - used, format, arguments);
    va_end(arguments);
}

static uint64_t index_at(const struct check *check, size_t point)
{
    return point > 0 && point <= check->input.count ? check->input.commands[point - 1].position.index
                                                    : check->input.base_index;
}

/* Adds "after command 7", or the like. */
static void add_point(struct check_verdict *verdict, const struct check *check, const char *preposition, size_t point)
{
    if (index_at(check, point) == 0) {
        add_text(verdict, "before the first command");
    } else {
        add_text(verdict, "%s %s %llu", preposition, check->options.path != NULL ? "entry" : "command",
                 (unsigned long long)index_at(check, point));
    }
}

static bool involves_older(const struct check_run *run)
{
    return run->program == CHECK_OLDER || run->saved_by == CHECK_OLDER;
}

struct condition_words {
    const char *circumstance;
    const char *if_different;
    const char *if_failed;
};

static struct condition_words describe_condition(enum check_condition condition)
{
    switch (condition) {
    case CHECK_CALLER_WAITS:
        return (struct condition_words){
            ", with `caller_waits` set",
            "The state and the returned bytes must not depend on `caller_waits` or `argument`, which only one member "
            "has",
            "The check has no real caller, so this may not be a bug: give it an `argument` like those of your calls"};
    case CHECK_ZONE_EAST:
    case CHECK_ZONE_WEST:
        return (struct condition_words){
            ", in another time zone",
            "The program depends on the time zone: use UTC, or give all members the same zone and set `same_time_zone`",
            "The check chose that zone: if all members have the same, set `same_time_zone`"};
    case CHECK_LOCALE_FOREIGN:
    case CHECK_LOCALE_C:
        return (struct condition_words){", in another locale",
                                        "The program depends on the locale: if it never calls setlocale, or all "
                                        "members have the same, set `same_locale`",
                                        "The check chose that locale: if all members have the same, set `same_locale`"};
    case CHECK_ROUND_UP:
    case CHECK_ROUND_DOWN:
        return (struct condition_words){
            ", in another rounding mode",
            "The program rounds floating-point numbers: use integers, or set `same_rounding` if all members run the "
            "same build and nothing in it changes the mode",
            "The check chose that mode: if nothing in the program changes it, set `same_rounding`"};
    case CHECK_AS_CALLED:
        break;
    }
    return (struct condition_words){"", NULL, NULL};
}

static bool is_fault_signal(int number)
{
    return number == SIGSEGV || number == SIGBUS || number == SIGFPE || number == SIGILL;
}

/* Returns how the check itself may have made a function crash or hang, or NULL. A function that misses a thread waits
 * for it, or gives up with exit or abort. A handler does not survive abort. */
static const char *find_own_cause(const struct check *check, const struct check_run *run,
                                  const struct check_outcome *outcome)
{
    const bool signalled = outcome->end == CHECK_SIGNALLED;
    if (!signalled && outcome->end != CHECK_HUNG && outcome->end != CHECK_EXITED) {
        return NULL;
    }
    if (run->condition != CHECK_AS_CALLED && outcome->function != CHECK_IN_LIBRARY) {
        return describe_condition(run->condition).if_failed;
    }
    if (signalled && outcome->code != SIGABRT && sigismember(&check->handled, outcome->code) == 1) {
        return "The check's processes lack the program's handler for that signal. Unless the function relies on the "
               "handler, this is a bug";
    }
    if (check->has_threads && !(signalled && is_fault_signal(outcome->code))) {
        return "The check's processes are made by fork, and lack the program's other threads, which the function or a "
               "garbage collector may need: call the check before any thread starts, if you can";
    }
    return NULL;
}

/* Returns whether the run has ended before it could show anything about the program. */
static bool lacks_means(const struct check_run *run, const struct check_outcome *outcome)
{
    if (outcome->end == CHECK_OPEN_FAILED) {
        return run->role != CHECK_REOPENER;
    }
    return outcome->end == CHECK_NO_RESOURCES || outcome->end == CHECK_STATE_LOST || outcome->end == CHECK_NOT_STORED ||
           outcome->end == CHECK_FOLDER_IGNORED;
}

enum dgraft_replica_finding dgraft_check_judge(const struct check *check, const struct check_run *run,
                                               const struct check_outcome *outcome)
{
    if (lacks_means(run, outcome) || find_own_cause(check, run, outcome) != NULL ||
        (outcome->end != CHECK_COMPLETE && outcome->function == CHECK_IN_LIBRARY)) {
        return DGRAFT_REPLICA_NOT_CHECKED;
    }
    if (outcome->end == CHECK_EXITED || outcome->end == CHECK_SIGNALLED || outcome->end == CHECK_HUNG ||
        outcome->end == CHECK_LONG_RESULT || outcome->end == CHECK_LONG_EVENTS) {
        return DGRAFT_REPLICA_FOUND_CRASH;
    }
    if (outcome->end == CHECK_COMPLETE && outcome->state_at == CHECK_NO_POINT && outcome->result_at == CHECK_NO_POINT &&
        outcome->events_at == 0) {
        return DGRAFT_REPLICA_FOUND_NOTHING;
    }
    if (dgraft_check_tests_store(run)) {
        return DGRAFT_REPLICA_FOUND_DISK;
    }
    if (involves_older(run)) {
        return DGRAFT_REPLICA_FOUND_VERSION;
    }
    if (run->role == CHECK_VARIED && outcome->end == CHECK_COMPLETE) {
        return DGRAFT_REPLICA_FOUND_APPLY;
    }
    if (run->role != CHECK_SECOND || outcome->end == CHECK_LOAD_REFUSED ||
        (outcome->state_at == 0 && check->input.has_base)) {
        return DGRAFT_REPLICA_FOUND_SAVE_LOAD;
    }

    const bool has_digest = check->programs[CHECK_CURRENT]->digest != NULL;
    const bool only_results = outcome->state_at == CHECK_NO_POINT && outcome->events_at == 0;
    return only_results && (has_digest || !outcome->result_set) ? DGRAFT_REPLICA_FOUND_RESULTS
                                                                : DGRAFT_REPLICA_FOUND_APPLY;
}

static const char *function_name(enum check_function function)
{
    static const char *const names[] = {"a process of the check",
                                        "`apply`",
                                        "`save`",
                                        "`load`",
                                        "`digest`",
                                        "`open`",
                                        "`commit`",
                                        "`roll_back`",
                                        "`freeze`"};
    return names[(size_t)function % (sizeof names / sizeof *names)];
}

static void add_failure(struct check_verdict *verdict, const struct check *check, const struct check_outcome *outcome)
{
    const char *name = function_name(outcome->function);
    switch (outcome->end) {
    case CHECK_NO_RESOURCES:
        add_text(verdict, "the check cannot go on (%s)", dgraft_errno_text(outcome->code));
        break;
    case CHECK_SIGNALLED:
        add_text(verdict, "%s crashed with signal %d (%s)", name, outcome->code, dgraft_signal_text(outcome->code));
        break;
    case CHECK_HUNG:
        add_text(verdict, "%s did not return within %u ms", name, check->options.timeout_ms);
        break;
    case CHECK_LONG_RESULT:
        add_text(verdict, "%s returned more than %u bytes", name, DGRAFT_REPLICA_RESULT_BYTES_MAX);
        break;
    case CHECK_LONG_EVENTS:
        add_text(verdict, "%s published a topic of more than %u bytes, or events of more than %u", name,
                 DGRAFT_FEED_TOPIC_BYTES_MAX, DGRAFT_FEED_COMMAND_BYTES_MAX);
        break;
    case CHECK_LOAD_REFUSED:
        add_text(verdict, "%s returned false for the state that was saved", name);
        break;
    case CHECK_LOAD_DIFFERS:
        add_text(verdict, "the state that `load` makes of the file differs from the one that was saved");
        break;
    case CHECK_STATE_LOST:
        add_text(verdict, "%s reported that the state is lost (%s)", name, outcome->reported);
        break;
    case CHECK_NOT_STORED:
        add_text(verdict, "%s reported that its batch cannot be stored (%s)", name, outcome->reported);
        break;
    case CHECK_OPEN_FAILED:
        add_text(verdict, "%s failed", name);
        break;
    case CHECK_FOLDER_IGNORED:
        add_text(verdict, "%s found a bookmark in an empty folder", name);
        break;
    case CHECK_NO_BOOKMARK:
        add_text(verdict, "the bookmark is missing");
        break;
    case CHECK_BAD_BOOKMARK:
        add_text(verdict, "the bookmark is not one that `commit` has received");
        break;
    case CHECK_EXITED:
    case CHECK_COMPLETE:
        add_text(verdict, "%s ended the process, or a sanitizer did%s", name,
                 outcome->function != CHECK_IN_OPEN ? "," : "");
        break;
    }

    if (outcome->function == CHECK_IN_OPEN) {
        return;
    }

    add_text(verdict, " ");
    add_point(verdict, check, outcome->function == CHECK_IN_APPLY ? "at" : "after", outcome->point);
    verdict->report.index = index_at(check, outcome->point);
}

static void add_difference(struct check_verdict *verdict, const struct check *check, const struct check_run *run,
                           const struct check_outcome *outcome)
{
    if (outcome->state_at == CHECK_NO_POINT && outcome->events_at != 0) {
        add_text(verdict, "the published events first differ ");
        add_point(verdict, check, "at", outcome->events_at);
        verdict->report.index = index_at(check, outcome->events_at);
        return;
    }
    if (outcome->state_at == CHECK_NO_POINT) {
        add_text(verdict, "the results first differ ");
        add_point(verdict, check, "at", outcome->result_at);
        add_text(verdict, ", at offset %zu", outcome->result_byte);
        verdict->report.index = index_at(check, outcome->result_at);
        return;
    }

    const bool is_narrowed = !dgraft_check_tests_store(run);
    add_text(verdict, "the %s %s ", check->compares_saves ? "saved bytes" : "states",
             is_narrowed ? "first differ" : "differ");
    add_point(verdict, check, "after", outcome->state_at);
    if (is_narrowed && outcome->state_at - outcome->equal_at > 1) {
        add_text(verdict, " or one of the %zu before it (this did not repeat)",
                 outcome->state_at - outcome->equal_at - 1);
    }
    if (outcome->result_set && outcome->result_at < outcome->state_at) {
        add_text(verdict, ", and the results already ");
        add_point(verdict, check, "at", outcome->result_at);
    }
    verdict->report.index = index_at(check, outcome->state_at);
}

static void add_store_circumstances(struct check_verdict *verdict, const struct check *check,
                                    const struct check_run *run)
{
    if (run->role == CHECK_BATCHER) {
        add_text(verdict, ", when the batches are %s", run->batch_size == 1 ? "smaller" : "larger");
    } else if (run->role == CHECK_UNDOER) {
        add_text(verdict, ", when batches are rolled back and applied again");
    } else if (run->role == CHECK_VIEWER) {
        add_text(verdict, ", when commands are applied while a view is open");
    } else if (run->of_view) {
        add_text(verdict, ", when the view that `freeze` returned ");
        add_point(verdict, check, "after", run->saved.point);
        add_text(verdict, " is saved after further commands, and loaded");
    } else if (run->role == CHECK_REOPENER) {
        add_text(verdict, ", when the store is opened again after %s the `commit` ",
                 dgraft_check_is_killed(run) ? "a kill in" : "an exit that follows");
        add_point(verdict, check, "of", run->batch_to);
    }
}

/* Says in what the run differed from the first. */
static void add_circumstances(struct check_verdict *verdict, const struct check *check, const struct check_run *run,
                              const struct check_outcome *outcome)
{
    if (dgraft_check_tests_store(run)) {
        add_store_circumstances(verdict, check, run);
        return;
    }
    if (run->program == CHECK_OLDER) {
        add_text(verdict, ", in the older program");
    } else if (run->role == CHECK_SAVER) {
        add_text(verdict, ", in a process that saves its state");
    } else if (run->role == CHECK_SECOND && outcome->end == CHECK_COMPLETE) {
        add_text(verdict, ", between two processes that did the same");
    }

    add_text(verdict, "%s", describe_condition(run->condition).circumstance);
    if (!outcome->loaded) {
        return;
    }

    add_text(verdict, ", when the state that %s ",
             !involves_older(run)           ? "was saved"
             : run->saved_by == CHECK_OLDER ? "the older program saved"
                                            : "the newer program saved");
    add_point(verdict, check, "after", run->saved.point);
    if (run->history == CHECK_NO_POINT) {
        add_text(verdict, " is loaded into a fresh one");
    } else {
        add_text(verdict, " is loaded into the one ");
        add_point(verdict, check, "after", run->history);
    }
}

static const char *save_load_advice(const struct check_run *run, const struct check_outcome *outcome)
{
    if (outcome->end == CHECK_LOAD_REFUSED) {
        return "Let `load` accept everything that `save` writes, or has written in older programs";
    }
    if (outcome->end == CHECK_LOAD_DIFFERS) {
        return "The likely cause is that `save` or `load` leaves out a part of the state, such as a seed that is drawn "
               "at each start, or that `digest` has changed";
    }
    if (run->role == CHECK_SAVER) {
        return "The likely cause is that `save` changes the state";
    }
    if (run->role != CHECK_LOADER) {
        return "The likely cause is that `load` leaves something unset, or that `digest` includes an address";
    }

    return run->history == CHECK_NO_POINT ? "The likely cause is that `save` or `load` leaves out a part of the state"
                                          : "The likely cause is that `load` does not reset a part of the state";
}

static const char *version_advice(const struct check_run *run, const struct check_outcome *outcome)
{
    if (run->role == CHECK_LOADER) {
        return "Until the cluster's version has risen, each program must load what the other saves";
    }
    if (outcome->state_at != CHECK_NO_POINT && outcome->result_at == CHECK_NO_POINT) {
        return EARLY_USE_TEXT ". Only the digests differ, so `digest` may have changed instead: let it wait for its "
                              "`version`, too";
    }
    return EARLY_USE_TEXT;
}

static const char *store_advice(const struct check_run *run, const struct check_outcome *outcome)
{
    if (run->role == CHECK_BATCHER) {
        return "Members end their batches at different commands: let `apply` see the earlier changes of its batch, and "
               "let `commit` only store them";
    }
    if (run->role == CHECK_UNDOER) {
        return "Let `roll_back` undo all changes since the last `commit`, also those in memory";
    }
    if (run->role != CHECK_REOPENER) {
        return "Let `freeze` return a view that later commands do not change, such as a transaction that has begun to "
               "read";
    }
    if (dgraft_check_is_killed(run)) {
        return "Store the batch and its bookmark in one transaction";
    }
    if (outcome->end == CHECK_NO_BOOKMARK || outcome->end == CHECK_BAD_BOOKMARK) {
        return "Let `commit` store all 64 bytes of it and end the transaction, and let `open` point `bookmark` at them";
    }
    return "Let `commit` store the whole state and the newest bookmark, and let `open` read both";
}

static const char *unchecked_advice(const struct check_run *run, const struct check_outcome *outcome)
{
    if (outcome->end == CHECK_OPEN_FAILED || outcome->end == CHECK_FOLDER_IGNORED) {
        return "Let `open` create a new store in the folder that it is given";
    }
    if (run->role == CHECK_VIEWER && (outcome->end == CHECK_NOT_STORED || outcome->end == CHECK_STATE_LOST)) {
        return "A view must not block writing: SQLite needs its WAL mode, and LMDB MDB_NOTLS";
    }
    if (outcome->end == CHECK_NOT_STORED) {
        return "Give the store more disk space, or set TMPDIR to a larger disk";
    }
    if (outcome->end == CHECK_STATE_LOST) {
        return "The check does not rebuild a state: remove the cause";
    }
    return "Nothing is known about the program: try again";
}

static const char *advice_for(const struct check *check, enum dgraft_replica_finding finding,
                              const struct check_run *run, const struct check_outcome *outcome)
{
    const char *own_cause = find_own_cause(check, run, outcome);
    if (own_cause != NULL) {
        return own_cause;
    }
    if (run->condition != CHECK_AS_CALLED && finding != DGRAFT_REPLICA_NOT_CHECKED) {
        return describe_condition(run->condition).if_different;
    }

    switch (finding) {
    case DGRAFT_REPLICA_FOUND_APPLY:
        return "The likely cause is `apply`: it, or `digest`, uses the clock, the process id, random numbers, an "
               "address "
               "or unset memory";
    case DGRAFT_REPLICA_FOUND_SAVE_LOAD:
        return save_load_advice(run, outcome);
    case DGRAFT_REPLICA_FOUND_VERSION:
        return version_advice(run, outcome);
    case DGRAFT_REPLICA_FOUND_RESULTS:
        return outcome->result_set
                   ? "The digests agree, so this is unset padding, or `apply` returns something like the clock or an "
                     "address"
                   : "That byte is unset, like the padding of a struct: clear the result with memset";
    case DGRAFT_REPLICA_FOUND_DISK:
        return store_advice(run, outcome);
    case DGRAFT_REPLICA_FOUND_CRASH:
        return "A member would do the same: correct that function";
    case DGRAFT_REPLICA_FOUND_NOTHING:
    case DGRAFT_REPLICA_NOT_CHECKED:
        break;
    }
    return unchecked_advice(run, outcome);
}

void dgraft_check_report_finding(const struct check *check, const struct check_run *run,
                                 const struct check_outcome *outcome, struct check_verdict *verdict)
{
    *verdict = (struct check_verdict){.finding = dgraft_check_judge(check, run, outcome),
                                      .report = {.states_differ = outcome->state_at != CHECK_NO_POINT,
                                                 .results_differ = outcome->result_at != CHECK_NO_POINT}};
    if (outcome->end == CHECK_COMPLETE) {
        add_difference(verdict, check, run, outcome);
    } else {
        add_failure(verdict, check, outcome);
    }

    add_circumstances(verdict, check, run, outcome);
    add_text(verdict, ". %s", advice_for(check, verdict->finding, run, outcome));
    if (check->compares_saves && verdict->report.states_differ) {
        verdict->finding = DGRAFT_REPLICA_NOT_CHECKED;
        verdict->report.states_differ = false;
        add_text(verdict, ". But equal states can be saved differently: set `digest`, so that the check can tell");
    }
}

static void add_how_states_were_compared(struct check_verdict *verdict, const struct check *check)
{
    const struct check_coverage *coverage = &check->shared->coverage;
    if (coverage->saves_vary) {
        add_text(verdict, ". States were not compared, because two saves of one state differ: set `digest`");
    } else if (!coverage->has_digest) {
        add_text(verdict, ". States were not compared: %s",
                 check->programs[CHECK_CURRENT]->digest == NULL ? "set `digest`" : "`digest` always failed");
    } else if (check->compares_saves) {
        add_text(verdict, ". The order of saved bytes was not compared%s: set `digest`",
                 check->shared->coverage.saves_no_pickle ? "" : ", nor were pickles made after a load and a command");
    }
}

static void add_blind_spots(struct check_verdict *verdict, const struct check *check)
{
    const struct check_coverage *coverage = &check->shared->coverage;
    if (coverage->lacks_writes) {
        add_text(verdict, ". The kills could not follow the store's writes: check it without mmap, too");
    }
    if (coverage->lacks_heap_fill) {
        add_text(verdict, ". This allocator or sanitizer hides some unset memory: also check a plain build");
    }
    if (coverage->has_digest && !check->compares_saves && !coverage->has_saved_digest) {
        add_text(verdict, ". A seed drawn at the start shows only with a `path` that has a saved digest");
    }
    if (coverage->lacks_locale) {
        add_text(verdict, ". No locale with a decimal comma was tried: install de_DE.UTF-8");
    }
    if (coverage->lacks_rounding) {
        add_text(verdict, ". The rounding mode was not varied");
    }
}

static void add_final_failure(struct check_verdict *verdict, const struct check *check)
{
    const struct check_final_failure *failure = &check->shared->final_failure;
    add_text(verdict, ". But %s failed ", function_name(failure->function));
    add_point(verdict, check, "after", failure->point);
    add_text(verdict, ", the last of version %u%s%s%s", (unsigned)dgraft_check_version_at(check, failure->point),
             failure->program == CHECK_OLDER ? ", in the older program" : "",
             describe_condition(failure->condition).circumstance, failure->follows_load ? ", following a `load`" : "");
    verdict->report.index = index_at(check, failure->point);

    if (failure->function == CHECK_IN_DIGEST) {
        add_text(verdict, ". Members could not compare such states: `digest` must succeed there");
        return;
    }
    add_text(verdict,
             ". A member could make no snapshot of that state: correct the function, or, if it fails on purpose, "
             "postpone with dgraft_replica_save_later%s",
             check->programs[failure->program]->freeze != NULL ? " in `freeze`" : "");
}

static void add_earlier_failures(struct check_verdict *verdict, const struct check *check)
{
    static const enum check_function functions[] = {CHECK_IN_FREEZE, CHECK_IN_SAVE, CHECK_IN_DIGEST};
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        size_t count = 0;
        for (size_t point = 0; point < check->input.count; point++) {
            count += (check->shared->records[point].failed >> functions[i]) & 1;
        }
        if (count > 0) {
            add_text(verdict, ". %s failed for %zu of the earlier states", function_name(functions[i]), count);
        }
    }
}

void dgraft_check_report_nothing(const struct check *check, struct check_verdict *verdict)
{
    const struct dgraft_replica_options *program = check->programs[CHECK_CURRENT];
    const struct dgraft_replica_options *older = check->programs[CHECK_OLDER];
    size_t saves = 0;
    for (size_t i = 0; i < check->point_count; i++) {
        saves += check->shared->saved[CHECK_CURRENT][i].exists;
    }
    *verdict = (struct check_verdict){.finding = DGRAFT_REPLICA_FOUND_NOTHING};
    add_text(verdict, "no difference in %zu command%s and %zu saved state%s", check->input.count,
             plural_s(check->input.count), saves, plural_s(saves));

    const char *omission = dgraft_check_find_omission(check);
    if (omission != NULL) {
        verdict->finding = DGRAFT_REPLICA_NOT_CHECKED;
        add_text(verdict, ". %s", omission);
        return;
    }
    if (check->shared->final_failure.exists) {
        verdict->finding = DGRAFT_REPLICA_NOT_CHECKED;
        add_final_failure(verdict, check);
        return;
    }

    add_earlier_failures(verdict, check);
    add_how_states_were_compared(verdict, check);
    if (saves == 0) {
        add_text(verdict, ". Loading was not checked: %s",
                 program->save == NULL ? "set `save` and `load`" : "`save` always returned false");
    }
    if (dgraft_check_is_on_disk(check)) {
        add_text(verdict, ". Power failures and other versions were not checked");
    } else if (older == NULL && dgraft_check_version(program) > 1) {
        add_text(verdict, ". Versions were not compared: set `older`");
    } else if (older != NULL && check->older_end == 0) {
        add_text(verdict, ". " CHECK_OLDER_NOT_RUN_TEXT);
    } else if (older != NULL && older->digest == NULL && program->digest != NULL) {
        add_text(verdict, ". The older program's states were not compared: it has no `digest`");
    }
    if (check->options.pause_ms < 1000) {
        add_text(verdict, ". A clock of whole seconds shows only with a `pause_ms` of 1,000");
    }
    add_blind_spots(verdict, check);
}
