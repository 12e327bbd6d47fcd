/* dgraft_replica_check on programs without `digest`, whose results show nothing of their state. */
#include <dgraft/replica.h>

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { COUNT = 12, BAD = 7 }; /* a mistake of `apply` waits for this command */

enum trait {
    PLAIN,
    /* Mistakes. */
    STORES_CLOCK,
    STORES_PID,
    STORES_RANDOM,
    STORES_ADDRESS,
    LOAD_DROPS,
    LOAD_ADDS,
    LOAD_FORGETS_COUNTER,
    /* Right ways to save. */
    LOAD_REVERSES,
    SAVES_PADDING,
    SAVES_PID,
    SAVES_TIME_IN_ENTRIES,
    SAVES_HISTORY
};

static struct {
    enum trait trait;
    size_t count;
    uint64_t values[2 * COUNT];
    uint64_t counter; /* is not saved */
    bool was_loaded;
    bool mixes_origins; /* some values were loaded, and some applied */
} set;

static struct dgraft_replica_check_report report;

static uint64_t read_clock(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static uint64_t choose_value(uint8_t number)
{
    static void *block;
    const enum trait trait = number == BAD ? set.trait : PLAIN;
    if (trait == STORES_CLOCK) {
        return read_clock();
    }
    if (trait == STORES_PID) {
        return (uint64_t)getpid();
    }
    if (trait == STORES_ADDRESS) {
        block = malloc(40);
        return (uintptr_t)block;
    }
    if (set.trait == LOAD_FORGETS_COUNTER) {
        return ++set.counter;
    }
    return trait == STORES_RANDOM ? (uint64_t)random() : number;
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)size, (void)result;
    set.values[set.count++] = choose_value(*(const uint8_t *)command);
    set.mixes_origins = set.was_loaded;
    return 0;
}

static uint64_t choose_extra(size_t entry)
{
    static void *(*volatile allocate)(size_t) = malloc;
    uint64_t extra = 0;
    if (set.trait == SAVES_PADDING) {
        void *block = allocate(2000);
        memcpy(&extra, (char *)block + 100, sizeof extra);
        free(block);
    } else if (set.trait == SAVES_PID) {
        extra = (uint64_t)getpid();
    } else if (set.trait == SAVES_TIME_IN_ENTRIES && entry < set.count) {
        extra = read_clock();
    } else if (set.trait == SAVES_HISTORY) {
        extra = set.mixes_origins; /* as pickle does */
    }
    return extra;
}

/* Writes the values, and then one extra word more than there are values. */
static bool save(void *state, struct dgraft_replica_writer *writer)
{
    (void)state;
    if (set.trait == SAVES_HISTORY) {
        dgraft_replica_write(writer, "\x80\x04", 2);
    }
    dgraft_replica_write(writer, set.values, set.count * sizeof *set.values);
    for (size_t i = 0; i <= set.count; i++) {
        dgraft_replica_write(writer, &(uint64_t){choose_extra(i)}, sizeof(uint64_t));
    }
    dgraft_replica_write(writer, ".", set.trait == SAVES_HISTORY);
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    const size_t count = size / sizeof *set.values / 2;
    (void)state;
    bytes = (const char *)bytes + (set.trait == SAVES_HISTORY ? 2 : 0);
    set.count = set.trait == LOAD_ADDS ? set.count : 0;
    for (size_t i = 0; i < count && (set.trait != LOAD_DROPS || i < BAD); i++) {
        const size_t from = set.trait == LOAD_REVERSES ? count - 1 - i : i;
        memcpy(&set.values[set.count++], (const char *)bytes + from * sizeof *set.values, sizeof *set.values);
    }
    set.was_loaded = true;
    set.mixes_origins = false;
    return true;
}

static void expect(enum trait trait, enum dgraft_replica_finding finding, const char *words)
{
    static const uint8_t numbers[COUNT] = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12};
    struct dgraft_replica_command commands[COUNT];
    for (size_t i = 0; i < COUNT; i++) {
        commands[i] = (struct dgraft_replica_command){.bytes = &numbers[i], .size = 1};
    }
    const struct dgraft_replica_options options = {.apply = apply, .save = save, .load = load};
    const struct dgraft_replica_check_options check = {.commands = commands, .count = COUNT, .timeout_ms = 60000};
    set.trait = trait;
    cr_expect_eq(dgraft_replica_check(&options, &check, &report), finding, "trait %d: %s", trait, report.why);
    cr_expect_not_null(strstr(report.why, words), "trait %d: %s", trait, report.why);
}

Test(check_saves, show_an_apply_that_is_not_deterministic)
{
    for (enum trait trait = STORES_CLOCK; trait <= STORES_ADDRESS; trait++) {
        expect(trait, DGRAFT_REPLICA_NOT_CHECKED, "The likely cause is `apply`");
        cr_expect(report.index == BAD && strstr(report.why, "set `digest`") != NULL, "%s", report.why);
    }
}

Test(check_saves, show_a_load_that_does_not_replace_the_state)
{
    expect(LOAD_DROPS, DGRAFT_REPLICA_NOT_CHECKED, "leaves out a part");
    expect(LOAD_FORGETS_COUNTER, DGRAFT_REPLICA_NOT_CHECKED, "leaves out a part");
    expect(LOAD_ADDS, DGRAFT_REPLICA_NOT_CHECKED, "does not reset");
}

Test(check_saves, may_differ_in_order_padding_and_history)
{
    expect(PLAIN, DGRAFT_REPLICA_FOUND_NOTHING, "order of saved bytes");
    expect(LOAD_REVERSES, DGRAFT_REPLICA_FOUND_NOTHING, "order of saved bytes");
    expect(SAVES_HISTORY, DGRAFT_REPLICA_FOUND_NOTHING, "nor were pickles");
    expect(SAVES_PADDING, DGRAFT_REPLICA_FOUND_NOTHING, "no difference");
}

Test(check_saves, are_not_compared_if_those_of_one_state_differ)
{
    expect(SAVES_PID, DGRAFT_REPLICA_FOUND_NOTHING, "two saves of one state differ");
    expect(SAVES_TIME_IN_ENTRIES, DGRAFT_REPLICA_FOUND_NOTHING, "two saves of one state differ");
}
