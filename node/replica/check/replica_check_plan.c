/* Chooses the runs of a check (replica_check.h). Each kind of run differs from the first in one respect, so the first
 * kind that disagrees tells the cause:
 *
 *   run                                         finds
 *   the second, in other circumstances          an `apply` that is not deterministic
 *   one that saves                              a `save` that changes the state
 *   the older program's                         a change that does not wait for the cluster's version
 *   those that load into a fresh state          something that `save` or `load` leaves out
 *   those that load into an older or newer one  something that `load` does not reset
 *   those that load the other program's state   a format that does not wait for the cluster's version
 *   those under another condition               a dependence on `caller_waits`, the time zone, locale or rounding mode
 *
 * With `open` there are more:
 *
 *   those with the smallest and largest batches an `apply` that does not see the earlier commands of its batch
 *   one that rolls batches back                 a `roll_back` that leaves something
 *   one that saves views late, and their loads  a view that is not frozen
 *   those that reopen after an exit             a bookmark that is not stored or returned
 *   those that reopen after a kill              a bookmark that is not stored together with its batch */
#include "replica_check.h"

#include <time.h>

enum { DRAWN_POINTS = CHECK_SAVES_MAX - 3, KILLS = 20 };
enum { COARSE_CLOCK_MS = 2020 }; /* the times in a ZIP file change every two seconds */

struct plan {
    struct check *check;
    struct check_verdict *verdict;
    uint64_t random;
    struct check_run run; /* the latest, and its outcome */
    struct check_outcome outcome;
};

/* Returns a number from 0 to bound - 1 (SplitMix64). */
static size_t draw_below(struct plan *plan, size_t bound)
{
    plan->random += UINT64_C(0x9e3779b97f4a7c15);
    return (size_t)(dgraft_check_mix(plan->random) % bound);
}

static void add_point(struct check *check, size_t point)
{
    size_t index = 0;
    while (index < check->point_count && check->points[index] < point) {
        index++;
    }
    if (index == check->point_count || check->points[index] != point) {
        for (size_t i = check->point_count++; i > index; i--) {
            check->points[i] = check->points[i - 1];
        }
        check->points[index] = point;
    }
}

/* The state at point 0 is the emptiest, so it shows best what `load` does not reset. */
static void choose_points(struct plan *plan)
{
    struct check *check = plan->check;
    const struct dgraft_replica_options *older = check->programs[CHECK_OLDER];
    const struct check_input *input = &check->input;

    while (older != NULL && (dgraft_check_can_load(older) || !input->has_base) && check->older_end < input->count &&
           input->commands[check->older_end].version <= dgraft_check_version(older)) {
        check->older_end++;
    }

    add_point(check, 0);
    add_point(check, check->older_end);
    add_point(check, input->count);
    for (size_t i = 0; i < DRAWN_POINTS; i++) { /* one in each part of the commands */
        add_point(check, (i * input->count + draw_below(plan, input->count + 1)) / DRAWN_POINTS);
    }
}

static struct check_run whole_run(const struct check *check, enum check_role role, enum check_program program)
{
    const size_t end = program == CHECK_OLDER ? check->older_end : check->input.count;
    return (struct check_run){.role = role, .program = program, .end = end, .watch_to = end};
}

static bool is_bug(enum dgraft_replica_finding finding)
{
    return finding != DGRAFT_REPLICA_FOUND_NOTHING && finding != DGRAFT_REPLICA_FOUND_RESULTS;
}

/* Returns false if the run has found a bug. Unset padding is reported, but the check goes on. */
static bool run_passes(struct plan *plan, struct check_run run)
{
    if (plan->check->compares_saves && run.role == CHECK_LOADER && !plan->check->shared->coverage.saves_no_pickle) {
        /* Later saves may differ rightly: pickle notes which objects are shared, and a load makes new ones. */
        run.end = run.saved.point;
    }
    plan->run = run;
    plan->outcome = dgraft_check_fork_run(plan->check, &run);
    const enum dgraft_replica_finding finding = dgraft_check_judge(plan->check, &run, &plan->outcome);
    if (finding == DGRAFT_REPLICA_FOUND_RESULTS) {
        dgraft_check_report_finding(plan->check, &run, &plan->outcome, plan->verdict);
    }
    return !is_bug(finding);
}

/* Repeats the first run and `run`, with digests between two points. Returns false if the states do not differ there. */
static bool differs_between(const struct check *check, struct check_run run, size_t from, size_t to,
                            struct check_outcome *outcome)
{
    const struct check_run first = {.role = CHECK_FIRST, .end = to, .watch_from = from, .watch_to = to};
    run.watch_from = from;
    run.watch_to = run.end = to;
    if (dgraft_check_fork_run(check, &first).end != CHECK_COMPLETE) {
        return false;
    }
    if (run.role == CHECK_SECOND) {
        dgraft_check_pause(check->options.pause_ms);
    }

    const struct check_outcome again = dgraft_check_fork_run(check, &run);
    if (again.state_at == CHECK_NO_POINT) {
        return false;
    }

    *outcome = again;
    return true;
}

/* Finds the command after which the states first differ, if digests were left out before the one that differed. */
static void find_first_difference(struct plan *plan)
{
    struct check_outcome *outcome = &plan->outcome;
    size_t width = CHECK_NO_POINT;
    if (dgraft_check_tests_store(&plan->run)) {
        return; /* its batches lie between fixed points */
    }
    while (outcome->state_at != CHECK_NO_POINT && outcome->state_at - outcome->equal_at > 1 &&
           outcome->state_at - outcome->equal_at < width) {
        width = outcome->state_at - outcome->equal_at;
        (void)differs_between(plan->check, plan->run, outcome->equal_at, outcome->state_at, outcome);
    }
}

static bool apply_passes(struct plan *plan)
{
    const struct check *check = plan->check;
    if (!run_passes(plan, whole_run(check, CHECK_FIRST, CHECK_CURRENT))) {
        return false;
    }
    dgraft_check_pause(check->options.pause_ms);
    return run_passes(plan, whole_run(check, CHECK_SECOND, CHECK_CURRENT));
}

/* Loads each state that one program has saved into a fresh state. These runs go on to the end, because something that
 * both `save` and `digest` leave out may show much later, in a result. */
static bool fresh_loads_pass(struct plan *plan, enum check_program saved_by, enum check_program program)
{
    const struct check *check = plan->check;
    for (size_t i = 0; i < check->point_count && dgraft_check_can_load(check->programs[program]); i++) {
        struct check_run run = whole_run(check, CHECK_LOADER, program);
        run.saved_by = saved_by;
        run.saved = check->shared->saved[saved_by][i];
        run.history = CHECK_NO_POINT;
        run.watch_to = i + 1 < check->point_count ? check->points[i + 1] : run.end;
        if (run.saved.exists && run.saved.point <= run.end && !run_passes(plan, run)) {
            return false;
        }
    }
    return true;
}

static bool used_loads_pass(struct plan *plan)
{
    const struct check *check = plan->check;
    const size_t count = check->input.count;
    for (size_t i = 0; i < check->point_count; i++) {
        const size_t point = check->points[i];
        const size_t next = i + 1 < check->point_count ? check->points[i + 1] : count;
        struct check_run older = {
            .role = CHECK_LOADER, .end = next, .watch_to = next, .saved = check->shared->saved[CHECK_CURRENT][i]};
        struct check_run newer = older;
        older.history = point > 1 ? 1 + draw_below(plan, point - 1) : 0;
        newer.history = point > 0 && point < count ? point + 1 + draw_below(plan, count - point) : count;
        if (older.saved.exists &&
            ((point > 0 && !run_passes(plan, older)) || (point < count && !run_passes(plan, newer)))) {
            return false;
        }
    }
    return true;
}

/* The older program runs before any load: a change that comes too early would seem to be a part that `save` leaves out.
 * Two programs may save one state in different ways, so their saves are not compared. */
static bool saving_and_versions_pass(struct plan *plan)
{
    const struct check *check = plan->check;
    const bool saves = check->programs[CHECK_CURRENT]->save != NULL;
    const bool runs_older = check->older_end > 0 && !check->compares_saves;

    if (saves && !run_passes(plan, whole_run(check, CHECK_SAVER, CHECK_CURRENT))) {
        return false;
    }
    if (runs_older && !run_passes(plan, whole_run(check, CHECK_SAVER, CHECK_OLDER))) {
        return false;
    }

    if (saves && !(fresh_loads_pass(plan, CHECK_CURRENT, CHECK_CURRENT) && used_loads_pass(plan))) {
        return false;
    }
    return !runs_older ||
           (fresh_loads_pass(plan, CHECK_OLDER, CHECK_CURRENT) && fresh_loads_pass(plan, CHECK_CURRENT, CHECK_OLDER));
}

/* Members also load what was saved under another condition. A state from the middle leaves commands to compare. */
static bool condition_passes(struct plan *plan, enum check_condition condition)
{
    const struct check *check = plan->check;
    struct check_run run = whole_run(check, CHECK_VARIED, CHECK_CURRENT);
    run.condition = condition;
    if (!run_passes(plan, run)) {
        return false;
    }
    run.role = CHECK_LOADER;
    run.saved = check->shared->saved[CHECK_CURRENT][check->point_count / 2];
    run.history = CHECK_NO_POINT;
    run.watch_to = 0;
    return !run.saved.exists || run_passes(plan, run);
}

/* A condition under which the program cannot be judged does not hide a difference under a later one. */
static bool conditions_pass(struct plan *plan)
{
    bool passed = true;
    for (enum check_condition condition = CHECK_CALLER_WAITS; condition <= CHECK_LAST_CONDITION; condition++) {
        struct plan attempt = *plan;
        if (condition_passes(&attempt, condition)) {
            continue;
        }
        *plan = attempt;
        passed = false;
        if (dgraft_check_judge(plan->check, &plan->run, &plan->outcome) != DGRAFT_REPLICA_NOT_CHECKED) {
            break;
        }
    }
    return passed;
}

/* States on a disk. */

static bool batches_pass(struct plan *plan)
{
    struct check_run largest = whole_run(plan->check, CHECK_BATCHER, CHECK_CURRENT);
    struct check_run smallest = largest;
    smallest.batch_size = 1;
    return run_passes(plan, smallest) && run_passes(plan, largest);
}

static bool views_pass(struct plan *plan)
{
    const struct check *check = plan->check;
    const struct dgraft_replica_options *program = check->programs[CHECK_CURRENT];
    if (program->freeze == NULL || program->save == NULL) {
        return true;
    }
    if (!run_passes(plan, whole_run(check, CHECK_VIEWER, CHECK_CURRENT))) {
        return false;
    }

    for (size_t i = 0; i + 1 < check->point_count; i++) {
        const struct check_run run = {.role = CHECK_LOADER,
                                      .end = check->input.count,
                                      .saved = check->shared->saved[CHECK_CURRENT][i],
                                      .history = CHECK_NO_POINT,
                                      .of_view = true};
        if (run.saved.exists && !run_passes(plan, run)) {
            return false;
        }
    }
    return true;
}

/* The writer's last batch begins at points[batch]. If `whole` is not NULL, it receives the size of its `commit`. */
static bool reopening_passes(struct plan *plan, size_t batch, struct check_progress kill_at,
                             struct check_progress *whole)
{
    const struct check *check = plan->check;
    struct check_run run = {.role = CHECK_WRITER,
                            .end = check->input.count,
                            .batch_from = check->points[batch],
                            .batch_to = check->points[batch + 1],
                            .kill_at = kill_at};
    if (!run_passes(plan, run)) {
        return false;
    }
    if (whole != NULL) {
        *whole = plan->outcome.last_commit;
    }

    run.role = CHECK_REOPENER;
    return run_passes(plan, run);
}

/* Each batch is first killed before its last write: if it has two transactions, only one is then complete. The other
 * kills are spread over the `commit`. */
static struct check_progress choose_kill(struct check_progress whole, unsigned number, size_t batches)
{
    if (whole.writes < 2) {
        return (struct check_progress){.time_ns = 1 + whole.time_ns * number / KILLS};
    }
    if (number < batches) {
        return (struct check_progress){.writes = whole.writes - 1};
    }
    return (struct check_progress){.writes =
                                       1 + (unsigned)((whole.writes - 1) * (number - batches) / (KILLS - batches))};
}

static bool restarts_pass(struct plan *plan)
{
    const size_t batches = plan->check->point_count - 1;
    struct check_progress whole[CHECK_SAVES_MAX] = {{.writes = 0}};
    for (size_t batch = 0; batch < batches; batch++) {
        if (!reopening_passes(plan, batch, (struct check_progress){.writes = 0}, &whole[batch])) {
            return false;
        }
    }

    plan->check->shared->coverage.lacks_writes = batches > 0 && whole[0].writes == 0;
    for (unsigned number = 0; number < KILLS && batches > 0; number++) {
        const size_t batch = number % batches;
        if (!reopening_passes(plan, batch, choose_kill(whole[batch], number, batches), NULL)) {
            return false;
        }
    }
    return true;
}

/* The whole plan. */

static bool later_runs_pass(struct plan *plan)
{
    if (!dgraft_check_is_on_disk(plan->check)) {
        return saving_and_versions_pass(plan) && conditions_pass(plan);
    }
    return batches_pass(plan) && saving_and_versions_pass(plan) && conditions_pass(plan) &&
           run_passes(plan, whole_run(plan->check, CHECK_UNDOER, CHECK_CURRENT)) && views_pass(plan) &&
           restarts_pass(plan);
}

/* A clock of whole seconds may tick between any two runs. If a plain run differs now, too, the cause is `apply`. */
static void blame_apply_if_it_differs(struct plan *plan)
{
    struct plan control = *plan;
    const bool results_were_stable = plan->verdict->finding != DGRAFT_REPLICA_FOUND_RESULTS;
    if (!run_passes(&control, whole_run(plan->check, CHECK_SECOND, CHECK_CURRENT)) ||
        (results_were_stable && control.outcome.result_set && plan->outcome.state_at == CHECK_NO_POINT &&
         plan->outcome.end == CHECK_COMPLETE)) {
        *plan = control;
    }
}

/* Returns false if a run has found a bug. That run is then the latest. */
static bool all_runs_pass(struct plan *plan)
{
    if (!apply_passes(plan)) {
        return false;
    }
    if (later_runs_pass(plan)) {
        return true;
    }
    blame_apply_if_it_differs(plan);
    return false;
}

/* Returns whether `save` itself explains the difference in the latest run. It may write the time, as gzip does. */
static bool saves_vary(const struct plan *plan, time_t began)
{
    struct check_run run = {.role = CHECK_CONTROL, .condition = plan->run.condition, .end = plan->outcome.state_at};
    run.wait_ms = time(NULL) == began ? plan->check->options.pause_ms : COARSE_CLOCK_MS;
    return dgraft_check_fork_run(plan->check, &run).state_at != CHECK_NO_POINT;
}

/* These runs come after the others, which would miss a `save` that changes the state if they all called it. */
static bool saved_bytes_pass(struct plan *plan)
{
    struct check *check = plan->check;
    const struct dgraft_replica_options *program = check->programs[CHECK_CURRENT];
    if (program->digest != NULL || program->save == NULL || plan->verdict->finding != DGRAFT_REPLICA_FOUND_NOTHING) {
        return true;
    }

    const time_t began = time(NULL);
    check->compares_saves = true;
    if (all_runs_pass(plan)) {
        return true;
    }

    check->shared->coverage.saves_vary = plan->outcome.state_at != CHECK_NO_POINT && saves_vary(plan, began);
    return check->shared->coverage.saves_vary;
}

void dgraft_check_make_runs(struct check *check, struct check_verdict *verdict)
{
    struct check_verdict found = {.finding = DGRAFT_REPLICA_FOUND_NOTHING};
    struct plan plan = {.check = check, .verdict = &found, .random = check->options.seed};
    choose_points(&plan);
    if (!all_runs_pass(&plan) || !saved_bytes_pass(&plan)) {
        find_first_difference(&plan);
        dgraft_check_report_finding(check, &plan.run, &plan.outcome, &found);
    } else if (found.finding == DGRAFT_REPLICA_FOUND_NOTHING) {
        dgraft_check_report_nothing(check, &found);
    }
    *verdict = found;
}
