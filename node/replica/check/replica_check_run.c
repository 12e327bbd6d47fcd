/* One run of a check: calls the program's functions in a process of its own, and records or compares what they return
 * (replica_check.h). */
#include "replica_check.h"

#include "replica_call.h"
#include "replica_save.h"
#include "snapshot_state.h"
#include "write_all.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The first run spends this long on digests, and takes at least so many. The others take theirs at the same points. */
#define DIGESTS_NS (20 * NS_PER_MS)
enum { DIGESTS_MIN = 16 };

/* Unset memory holds these bytes, in the second run and in all others. */
enum { FILL_SECOND = 0x5a, FILL_OTHERS = 0xa5 };

enum { STACK_FILL_BYTES = 2048, SAVE_BUFFER_BYTES = 65536 };

/* This process makes one run. */
static struct {
    const struct check *check;
    const struct check_run *run;
    const struct dgraft_replica_options *program;
    struct check_outcome *outcome;
    uint8_t fill;
    dgraft_time_ns digests_ns;
    uint8_t *buffer; /* for `save` */
    size_t buffered;
} self;

static _Noreturn void end_run(enum check_end end)
{
    self.outcome->code = errno;
    self.outcome->end = end;
    _exit(EXIT_SUCCESS);
}

static void enter_function(enum check_function function, size_t point)
{
    self.outcome->function = function;
    self.outcome->point = point;
    (void)atomic_fetch_add_explicit(&self.check->shared->calls, 1, memory_order_relaxed);
}

/* The replica calls no function on a lost state, so all runs would seem to agree. */
static void end_if_lost(void)
{
    if (atomic_load(&self.check->replica->lost)) {
        end_run(CHECK_STATE_LOST);
    }
}

static void *allocate_or_exit(size_t size)
{
    void *memory = malloc(size != 0 ? size : 1);
    if (memory == NULL) {
        end_run(CHECK_NO_RESOURCES);
    }
    return memory;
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
        end_run(CHECK_LONG_RESULT);
    }
    return result_bytes;
}

/* Applies the command before a point. */
static void apply_command(size_t point, struct dgraft_remembered *result)
{
    struct dgraft_applied command = self.check->input.commands[point - 1];
    command.remembered = result;
    enter_function(CHECK_IN_APPLY, point);
    dgraft_calls_apply(self.check->replica, &command, 1);
    end_if_lost();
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
            const bool is_unset = in_both && record->result[i] == FILL_OTHERS && result->bytes[i] == FILL_SECOND;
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

/* The first run spreads its time for digests evenly over the watched points. */
static bool wants_digest(size_t point)
{
    const struct check_run *run = self.run;
    const bool saved_here = find_save(point) < self.check->point_count;
    const bool watched = point >= run->watch_from && point <= run->watch_to;
    if (run->role != CHECK_FIRST) {
        return self.check->shared->records[point].has_digest && (saved_here || watched);
    }
    if (saved_here || !watched) {
        return saved_here;
    }
    const size_t width = run->watch_to - run->watch_from;
    const size_t passed = point - run->watch_from;
    return passed == width || passed % (width / DIGESTS_MIN + 1) == 0 || self.digests_ns < DIGESTS_NS * passed / width;
}

static uint32_t version_at(size_t point)
{
    const struct check_input *input = &self.check->input;
    return point > 0 ? input->commands[point - 1].version : input->base_version;
}

static void compare_digest(size_t point)
{
    struct check_record *record = &self.check->shared->records[point];
    const bool wanted = self.program->digest != NULL && wants_digest(point);
    if (self.run->role == CHECK_FIRST) {
        record->has_digest = wanted;
    }
    if (!wanted) {
        return;
    }
    const dgraft_time_ns began_ns = dgraft_replica_now_ns();
    enter_function(CHECK_IN_DIGEST, point);
    const uint64_t digest = dgraft_replica_call_digest(self.check->replica, version_at(point));
    end_if_lost();
    self.digests_ns += dgraft_replica_now_ns() - began_ns;
    if (self.run->role == CHECK_FIRST) {
        record->digest = digest;
        record->has_digest = digest != DGRAFT_NO_DIGEST;
        self.check->shared->coverage.has_digest |= record->has_digest;
    } else if (digest != DGRAFT_NO_DIGEST && record->digest != digest) {
        self.outcome->state_at = point;
        end_run(CHECK_COMPLETE);
    }
    self.outcome->equal_at = point;
}

/* Saving and loading. */

static void write_buffer(void)
{
    uint64_t *file_bytes = &self.check->shared->file_bytes;
    if (!dgraft_write_all_at(self.check->file, self.buffer, self.buffered, *file_bytes)) {
        end_run(CHECK_NO_RESOURCES);
    }
    *file_bytes += self.buffered;
    self.buffered = 0;
}

static bool take_saved_bytes(void *context, const uint8_t *bytes, size_t size)
{
    (void)context;
    for (size_t done = 0; done < size;) {
        const size_t room = SAVE_BUFFER_BYTES - self.buffered;
        const size_t piece = size - done < room ? size - done : room;
        memcpy(self.buffer + self.buffered, bytes + done, piece);
        self.buffered += piece;
        done += piece;
        if (self.buffered == SAVE_BUFFER_BYTES) {
            write_buffer();
        }
    }
    return true;
}

static void save_if_planned(size_t point)
{
    struct check_shared *shared = self.check->shared;
    const size_t index = find_save(point);
    if (self.run->role != CHECK_SAVER || self.program->save == NULL || index == self.check->point_count) {
        return;
    }
    struct dgraft_snapshot_writer writer = {.pass_on = take_saved_bytes, .version = version_at(point)};
    const uint64_t offset = shared->file_bytes;
    self.buffer = self.buffer != NULL ? self.buffer : allocate_or_exit(SAVE_BUFFER_BYTES);
    enter_function(CHECK_IN_SAVE, point);
    const bool saved = dgraft_replica_call_save(self.check->replica, &writer);
    end_if_lost();
    write_buffer();
    shared->saved[self.run->program][index] = (struct check_saved){
        .exists = saved, .point = point, .offset = offset, .size = (size_t)(shared->file_bytes - offset)};
}

static void load_bytes(size_t point, const uint8_t *bytes, size_t size)
{
    enter_function(CHECK_IN_LOAD, point);
    if (!dgraft_replica_call_load(self.check->replica, bytes, size)) {
        end_run(CHECK_LOAD_REFUSED);
    }
}

/* The bytes are overwritten afterwards, in case `load` has kept a pointer to them. */
static void load_saved(const struct check_saved *saved)
{
    uint8_t *bytes = allocate_or_exit(saved->size);
    for (size_t done = 0; done < saved->size;) {
        const ssize_t got = pread(self.check->file, bytes + done, saved->size - done, (off_t)(saved->offset + done));
        if (got <= 0) {
            end_run(CHECK_NO_RESOURCES);
        }
        done += (size_t)got;
    }
    self.outcome->loaded = true;
    load_bytes(saved->point, bytes, saved->size);
    explicit_bzero(bytes, saved->size);
    free(bytes);
}

static void compare_saved_digest(void)
{
    const struct check_input *input = &self.check->input;
    if (self.run->role != CHECK_FIRST || self.program->digest == NULL || input->saved_version == 0) {
        return;
    }
    enter_function(CHECK_IN_DIGEST, 0);
    const uint64_t digest = dgraft_replica_call_digest(self.check->replica, input->saved_version);
    end_if_lost();
    self.check->shared->coverage.has_saved_digest = digest != DGRAFT_NO_DIGEST;
    if (digest != DGRAFT_NO_DIGEST && digest != input->saved_digest) {
        self.outcome->state_at = 0;
        end_run(CHECK_LOAD_DIFFERS);
    }
}

/* The run. */

/* Brings the state to the point at which the comparison begins, and returns that point. */
static size_t prepare_state(void)
{
    const struct check_input *input = &self.check->input;
    const struct check_run *run = self.run;
    const size_t history = run->role == CHECK_LOADER ? run->history : 0;
    if (history != CHECK_NO_POINT && input->has_base) {
        load_bytes(0, input->base, input->base_bytes);
        compare_saved_digest();
    }
    for (size_t point = 1; history != CHECK_NO_POINT && point <= history; point++) {
        struct dgraft_remembered result = {.size = 0};
        apply_command(point, &result);
    }
    if (run->role != CHECK_LOADER) {
        return 0;
    }
    load_saved(&run->saved);
    return run->saved.point;
}

__attribute__((noinline)) static void run_commands(void)
{
    const size_t first = prepare_state();
    self.outcome->equal_at = first;
    save_if_planned(first);
    compare_digest(first);
    for (size_t point = first + 1; point <= self.run->end; point++) {
        struct dgraft_remembered result = {.size = 0};
        apply_command(point, &result);
        compare_result(point, &result);
        save_if_planned(point);
        compare_digest(point);
    }
}

/* Forked processes would get the same addresses. This takes the next blocks of each size, and moves the stack. */
__attribute__((noinline, no_sanitize_address)) static void run_commands_elsewhere(void)
{
    uint8_t gap[4096 + 48];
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
    self.program = check->programs[run->program];
    self.outcome = &check->shared->outcome;
    self.fill = run->role == CHECK_SECOND ? FILL_SECOND : FILL_OTHERS;
    (void)pthread_mutex_init(&check->replica->lock, NULL);
    check->replica->program = *self.program;
    check->replica->program.apply = apply_on_filled_stack;
    check->shared->coverage.lacks_heap_fill |= !dgraft_check_fill_heap(self.fill);
    if (!dgraft_check_set_condition(check, run->condition)) {
        end_run(CHECK_COMPLETE);
    }
    if (run->role == CHECK_SECOND) {
        const unsigned seed = (unsigned)random() + 1; /* differs from the seed in use, and is the same in each check */
        srand(seed);
        srandom(seed);
        srand48((long)seed);
        run_commands_elsewhere();
    } else {
        run_commands();
    }
    end_run(CHECK_COMPLETE);
}
