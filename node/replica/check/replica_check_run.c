/* One run of a check: calls the program's functions in a process of its own, and records or compares what they return
 * (replica_check.h). */
#include "replica_check.h"
#include "wire/posix/clock.h"

#include "node/replica/calls/replica_call.h"
#include "node/replica/replica_save.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

/* The first run spends this long on digests, and takes at least so many. The others take theirs at the same points. */
#define DIGESTS_NS (20 * NS_PER_MS)
enum { DIGESTS_MIN = 16 };

enum { STACK_FILL_BYTES = 2048, WAIT_STEP_MS = 10 };

/* This process makes one run. */
static struct {
    const struct check *check;
    const struct check_run *run;
    const struct dgraft_replica_options *program;
    struct check_outcome *outcome;
    uint8_t fill;
    dgraft_time_ns digests_ns;
    size_t batch_size; /* commands since the last `commit` */
    void *view;        /* from the last point at which a viewer has saved */
} self;

_Noreturn void dgraft_check_end_run(const struct check *check, enum check_end end)
{
    check->shared->outcome.code = errno;
    check->shared->outcome.end = end;
    _exit(EXIT_SUCCESS);
}

void dgraft_check_enter(const struct check *check, enum check_function function, size_t point)
{
    check->shared->outcome.function = function;
    check->shared->outcome.point = point;
    (void)atomic_fetch_add_explicit(&check->shared->calls, 1, memory_order_relaxed);
}

static _Noreturn void end_with_report(const struct check *check, enum check_end end, const char *why)
{
    (void)snprintf(check->shared->outcome.reported, CHECK_REPORTED_BYTES, "%.*s", CHECK_REPORTED_BYTES - 1,
                   why != NULL ? why : "");
    dgraft_check_end_run(check, end);
}

/* The replica calls no function on a lost state, so all runs would seem to agree. */
void dgraft_check_end_if_failed(const struct check *check)
{
    const struct dgraft_replica *replica = check->replica;
    if (replica->batch.rolled_back) {
        end_with_report(check, CHECK_NOT_STORED, replica->batch.why);
    }
    if (atomic_load(&replica->lost)) {
        const bool lacks_room = dgraft_check_is_on_disk(check) && atomic_load(&replica->batch.lacks_room);
        end_with_report(check, lacks_room ? CHECK_NOT_STORED : CHECK_STATE_LOST, replica->lost_why);
    }
}

void dgraft_check_note_failure(const struct check *check)
{
    const struct check_outcome *outcome = self.outcome;
    const size_t point = outcome->point;
    check->shared->records[point].failed |= 1u << outcome->function;

    /* A backup has no commands, but its state follows some. */
    const bool is_last = point == check->input.count && (point > 0 || check->input.base_index > 0);
    const bool is_last_of_older = point == check->older_end && point > 0;
    if ((is_last || is_last_of_older) && !check->shared->final_failure.exists) {
        check->shared->final_failure = (struct check_final_failure){.exists = true,
                                                                    .function = outcome->function,
                                                                    .point = point,
                                                                    .program = self.run->program,
                                                                    .condition = self.run->condition,
                                                                    .follows_load = outcome->loaded};
    }
}

/* Makes the compiler believe that this memory is used. */
static void keep_allocated(const void *memory)
{
    __asm__ volatile("" : : "r"(memory) : "memory");
}

/* Applying. */

__attribute__((noinline, no_sanitize_address)) static void fill_stack(void)
{
    uint8_t bytes[STACK_FILL_BYTES];
    memset(bytes, self.fill, sizeof bytes);
    keep_allocated(bytes);
}

/* Stands between the replica and the program's `apply`, whose local variables then lie in the filled stack. */
static size_t apply_on_filled_stack(void *state, const void *command, size_t size, void *result)
{
    memset(result, self.fill, DGRAFT_REPLICA_RESULT_BYTES_MAX);
    fill_stack();
    const size_t result_bytes = self.program->apply(state, command, size, result);
    if (result_bytes > DGRAFT_REPLICA_RESULT_BYTES_MAX) {
        dgraft_check_end_run(self.check, CHECK_LONG_RESULT);
    }
    return result_bytes;
}

/* Makes room for the command before a point in the open batch, or begins a new one. */
static void join_batch(size_t point)
{
    struct replica_batch *batch = &self.check->replica->batch;
    if (self.batch_size == (self.run->batch_size != 0 ? self.run->batch_size : CHECK_BATCH_MAX)) {
        dgraft_check_commit(self.check, point - 1);
    }
    self.batch_size = batch->open ? self.batch_size + 1 : 1;
    batch->open = true;
}

/* Applies the command before a point. */
static void apply_command(size_t point, struct dgraft_remembered *result)
{
    struct dgraft_applied command = self.check->input.commands[point - 1];
    struct dgraft_feed_ring *feed = &self.check->replica->feed;
    command.remembered = result;
    if (dgraft_check_is_on_disk(self.check)) {
        join_batch(point);
    }
    dgraft_check_enter(self.check, CHECK_IN_APPLY, point);
    dgraft_feed_ring_reset(feed, 0);
    dgraft_calls_apply(self.check->replica, &command, 1);
    dgraft_check_end_if_failed(self.check);
    if (feed->too_large != 0) {
        dgraft_check_end_run(self.check, CHECK_LONG_EVENTS);
    }
    if (feed->floor != 0) { /* the events found no memory */
        dgraft_check_end_run(self.check, CHECK_NO_RESOURCES);
    }
}

/* The ring has only the events of the last command. The run goes on, because different states would be the cause. */
static void compare_events(size_t point)
{
    const struct dgraft_feed_ring *feed = &self.check->replica->feed;
    struct check_record *record = &self.check->shared->records[point];
    uint64_t hash = 0;
    for (size_t i = 0; i < feed->count; i++) {
        hash =
            XXH3_64bits_withSeed(dgraft_feed_ring_chunk(feed, i)->bytes, dgraft_feed_ring_chunk(feed, i)->used, hash);
    }

    if (self.run->role == CHECK_FIRST) {
        record->events = hash;
    } else if (record->events != hash && self.outcome->events_at == 0) {
        self.outcome->events_at = point;
    }
}

static void note_result_difference(size_t point, size_t byte, bool is_unset)
{
    if (self.outcome->result_at == CHECK_NO_POINT || (!is_unset && !self.outcome->result_set)) {
        self.outcome->result_at = point;
        self.outcome->result_byte = byte;
        self.outcome->result_set = !is_unset;
    }
}

/* Later runs ignore the bytes that the second one found to be unset, so that padding does not hide another bug. If it
 * found other bytes to differ, they ignore the whole result: the rest of a process id may have been equal by chance. */
static void compare_result(size_t point, const struct dgraft_remembered *result)
{
    struct check_record *record = &self.check->shared->records[point];
    if (self.run->role == CHECK_FIRST) {
        memcpy(record->result, result->bytes, result->size);
        record->result_bytes = result->size;
        return;
    }
    if (record->result_bytes == result->size && memcmp(record->result, result->bytes, result->size) == 0) {
        return;
    }

    for (size_t i = 0; i < result->size || i < record->result_bytes; i++) {
        const bool in_both = i < result->size && i < record->result_bytes;
        const uint64_t bit = UINT64_C(1) << i;
        if (in_both && record->result[i] == result->bytes[i]) {
            continue;
        }
        if (self.run->role == CHECK_SECOND) {
            const bool is_unset =
                in_both && record->result[i] == CHECK_FILL_OTHERS && result->bytes[i] == CHECK_FILL_SECOND;
            record->unstable |= is_unset ? bit : UINT64_MAX;
            note_result_difference(point, i, is_unset);
        } else if ((record->unstable & bit) == 0) {
            note_result_difference(point, i, false);
        }
    }
}

/* Digests. */

/* Returns the point's index among those at which the state is saved, or their number if it is not one of them. */
static size_t find_save(size_t point)
{
    size_t index = 0;
    while (index < self.check->point_count && self.check->points[index] != point) {
        index++;
    }
    return index;
}

/* The first run spreads its time for digests evenly over the watched points. On a disk each digest ends a batch, so
 * their number must not depend on the time. */
static bool wants_digest(size_t point)
{
    const struct check_run *run = self.run;
    const bool saved_here = find_save(point) < self.check->point_count;
    const bool watched = point >= run->watch_from && point <= run->watch_to;
    if (run->role == CHECK_VIEWER || (run->role == CHECK_BATCHER && point < run->end)) {
        return false; /* a tally would need a second view, and a digest would end the batch */
    }
    if (run->role != CHECK_FIRST) {
        return self.check->shared->records[point].has_digest && (saved_here || watched);
    }
    if (saved_here || !watched) {
        return saved_here;
    }

    const size_t width = run->watch_to - run->watch_from;
    const size_t passed = point - run->watch_from;
    if (passed == width || passed % (width / DIGESTS_MIN + 1) == 0) {
        return true;
    }
    return !dgraft_check_is_on_disk(self.check) && self.digests_ns < DIGESTS_NS * passed / width;
}

static uint64_t take_digest(size_t point)
{
    dgraft_check_commit(self.check, point);
    if (self.check->compares_saves) {
        return dgraft_check_tally_save(self.check, point);
    }
    dgraft_check_enter(self.check, CHECK_IN_DIGEST, point);
    const uint64_t digest = dgraft_replica_call_digest(self.check->replica, dgraft_check_version_at(self.check, point));
    dgraft_check_end_if_failed(self.check);
    if (digest == DGRAFT_NO_DIGEST) {
        dgraft_check_note_failure(self.check);
    }
    return digest;
}

static void compare_digest(size_t point)
{
    struct check_record *record = &self.check->shared->records[point];
    const bool wanted = (self.program->digest != NULL || self.check->compares_saves) && wants_digest(point);
    if (self.run->role == CHECK_FIRST) {
        record->has_digest = wanted;
    }
    if (!wanted) {
        return;
    }

    const dgraft_time_ns began_ns = clock_now_ns(CLOCK_MONOTONIC);
    const uint64_t digest = take_digest(point);
    self.digests_ns += clock_now_ns(CLOCK_MONOTONIC) - began_ns;
    if (self.run->role == CHECK_FIRST) {
        record->digest = digest;
        record->has_digest = digest != DGRAFT_NO_DIGEST;
        self.check->shared->coverage.has_digest |= record->has_digest;
    } else if (digest != DGRAFT_NO_DIGEST && record->digest != digest) {
        self.outcome->state_at = point;
        dgraft_check_end_run(self.check, CHECK_COMPLETE);
    } else if (digest != DGRAFT_NO_DIGEST && point > 0) {
        self.check->shared->coverage.has_compared[self.run->program] = true;
        self.check->shared->coverage.has_compared_after_load |=
            self.run->role == CHECK_LOADER && self.run->saved.point > 0;
    }
    self.outcome->equal_at = point;
}

static void compare_saved_digest(void)
{
    const struct check_input *input = &self.check->input;
    if (self.run->role != CHECK_FIRST || self.program->digest == NULL || input->saved_version == 0) {
        return;
    }

    dgraft_check_enter(self.check, CHECK_IN_DIGEST, 0);
    const uint64_t digest = dgraft_replica_call_digest(self.check->replica, input->saved_version);
    dgraft_check_end_if_failed(self.check);
    self.check->shared->coverage.has_saved_digest = digest != DGRAFT_NO_DIGEST;
    if (digest != DGRAFT_NO_DIGEST && digest != input->saved_digest) {
        self.outcome->state_at = 0;
        dgraft_check_end_run(self.check, CHECK_LOAD_DIFFERS);
    }
}

/* The run. */

static void apply_without_comparing(size_t from, size_t to)
{
    for (size_t point = from + 1; point <= to; point++) {
        struct dgraft_remembered result = {.size = 0};
        apply_command(point, &result);
    }
}

/* Brings a fresh state to a point. */
static void reach_point(size_t point)
{
    const struct check_input *input = &self.check->input;
    if (input->has_base) {
        dgraft_check_load(self.check, 0, input->base, input->base_bytes);
        compare_saved_digest();
    }
    apply_without_comparing(0, point);
    dgraft_check_commit(self.check, point);
}

/* A bookmark may be older than the state if commands can be applied twice. So nothing is compared before the end of the
 * writer's last batch. */
static size_t resume_from_bookmark(void)
{
    const size_t bookmark = dgraft_check_find_bookmark(self.check);
    if (bookmark == CHECK_NO_POINT) {
        reach_point(self.run->batch_to);
    } else {
        apply_without_comparing(bookmark, self.run->batch_to);
    }
    return self.run->batch_to;
}

/* Brings the state to the point at which the comparison begins, and returns that point. */
static size_t prepare_state(void)
{
    const struct check_run *run = self.run;
    if (run->role == CHECK_REOPENER) {
        return resume_from_bookmark();
    }
    if (run->role != CHECK_LOADER) {
        reach_point(0);
        return 0;
    }
    if (run->history != CHECK_NO_POINT) {
        reach_point(run->history);
    }

    dgraft_check_load_saved(self.check, &run->saved);
    self.check->shared->coverage.has_loaded[run->saved_by][run->program] |= run->saved.point > 0;
    self.check->shared->coverage.has_loaded_view |= run->of_view;
    return run->saved.point;
}

/* Saves the view from the point before, and makes the next one. */
static void renew_view(size_t index)
{
    const struct check *check = self.check;
    if (self.view != NULL) {
        check->shared->saved[CHECK_CURRENT][index - 1] = dgraft_check_save(check, check->points[index - 1], self.view);
    }
    self.view = index + 1 < check->point_count ? dgraft_check_freeze(check, check->points[index]) : NULL;
}

static void apply_and_roll_back(size_t from, size_t to)
{
    if (to - from > CHECK_BATCH_MAX) {
        to = from + CHECK_BATCH_MAX;
    }
    apply_without_comparing(from, to);
    dgraft_check_roll_back(self.check, to);
}

/* Does what the run's role has to do at the points where the state is saved. */
static void act_if_planned(size_t point)
{
    const struct check *check = self.check;
    const enum check_role role = self.run->role;
    const size_t index = find_save(point);
    if (index == check->point_count || role == CHECK_BATCHER) {
        return;
    }

    dgraft_check_commit(check, point);
    if (role == CHECK_SAVER && self.program->save != NULL) {
        check->shared->saved[self.run->program][index] = dgraft_check_save(check, point, NULL);
    } else if (role == CHECK_VIEWER) {
        renew_view(index);
    } else if (role == CHECK_UNDOER && index + 1 < check->point_count) {
        apply_and_roll_back(point, check->points[index + 1]);
    }
}

static void write_until_killed(void)
{
    const struct check_run *run = self.run;
    reach_point(run->batch_from);
    apply_without_comparing(run->batch_from, run->batch_to);
    dgraft_check_watch_commit(self.check, run->kill_at);
    dgraft_check_commit(self.check, run->batch_to);
    self.outcome->last_commit = dgraft_check_commit_progress();
}

/* The state at point 0 is that of the first run, which has saved it earlier and in another process. The state at the
 * end is saved twice, because some formats have a time only in their entries. */
static void save_unchanged_states(void)
{
    const size_t end = self.run->end;
    compare_digest(prepare_state());
    apply_without_comparing(0, end);
    const uint64_t digest = take_digest(end);
    for (unsigned waited_ms = 0; waited_ms < self.run->wait_ms; waited_ms += WAIT_STEP_MS) {
        dgraft_check_enter(self.check, CHECK_IN_LIBRARY, end); /* this is no hang */
        dgraft_check_pause(WAIT_STEP_MS);
    }
    if (take_digest(end) != digest) {
        self.outcome->state_at = end;
    }
}

__attribute__((noinline)) static void run_commands(void)
{
    const size_t first = prepare_state();
    self.outcome->equal_at = first;
    act_if_planned(first);
    compare_digest(first);
    for (size_t point = first + 1; point <= self.run->end; point++) {
        struct dgraft_remembered result = {.size = 0};
        apply_command(point, &result);
        compare_result(point, &result);
        compare_events(point);
        act_if_planned(point);
        compare_digest(point);
    }
}

/* Forked processes would get the same addresses. This takes the next blocks of each size, and moves the stack. */
__attribute__((noinline, no_sanitize_address)) static void run_commands_elsewhere(void)
{
    uint8_t gap[4096 + 48];
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the blocks stay taken until the process ends */
    for (size_t size = 8; size <= 1024 * 1024; size += size < 1024 ? 8 : size / 8) {
        keep_allocated(malloc(size));
    }
    keep_allocated(gap);
    run_commands();
    keep_allocated(gap);
}

_Noreturn void dgraft_check_run(const struct check *check, const struct check_run *run)
{
    self.check = check;
    self.run = run;
    self.outcome = &check->shared->outcome;
    self.fill = run->role == CHECK_SECOND ? CHECK_FILL_SECOND : CHECK_FILL_OTHERS;
    (void)pthread_mutex_init(&check->replica->lock, NULL);
    check->shared->coverage.lacks_heap_fill |= !dgraft_check_fill_heap(self.fill);
    if (!dgraft_check_set_condition(check, run->condition)) {
        dgraft_check_end_run(self.check, CHECK_COMPLETE);
    }

    self.program = dgraft_check_is_on_disk(check) ? dgraft_check_open_store(check, run) : check->programs[run->program];
    check->replica->feed.bytes_max = DGRAFT_FEED_COMMAND_BYTES_MAX;
    check->replica->program = *self.program;
    check->replica->program.apply = apply_on_filled_stack;
    if (run->role == CHECK_SECOND) {
        const unsigned seed = (unsigned)random() + 1; /* differs from the seed in use, and is the same in each check */
        srand(seed);
        srandom(seed);
        srand48((long)seed);
        run_commands_elsewhere();
    } else if (run->role == CHECK_CONTROL) {
        save_unchanged_states();
    } else if (run->role == CHECK_WRITER) {
        write_until_killed();
    } else {
        run_commands();
    }
    dgraft_check_end_run(self.check, CHECK_COMPLETE);
}
