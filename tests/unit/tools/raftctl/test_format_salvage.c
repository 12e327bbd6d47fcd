/* What `raftctl format --from DIR --accept-loss` applies of a log with damage in the middle. */
#include "node/state/sessions.h"
#include "tests/unit/storage/memory_fs.h"
#include "tests/unit/tools/directory_rig.h"
#include "tools/raftctl/format/format_salvage.h"

#include <criterion/criterion.h>
#include <dgraft/record.h>
#include <string.h>

struct applied {
    unsigned count;
    dgraft_index indexes[16];
};

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct applied *applied = context;
    for (size_t i = 0; i < count; i++) {
        cr_assert_lt(applied->count, 16);
        applied->indexes[applied->count++] = entries[i].position.index;
    }
}

/* Flips a bit of the payload that begins with a text, of which there is one. */
static void damage(struct memory_fs *memory, const char *text)
{
    uint64_t size = 0;
    unsigned found = 0;
    uint8_t *bytes = memory_fs_bytes(memory, "n1/log-0000000000000002", &size);
    for (uint64_t at = 0; at + strlen(text) <= size; at++) {
        if (memcmp(bytes + at, text, strlen(text)) == 0) {
            bytes[at] ^= 1;
            found++;
            at += 24;
        }
    }
    cr_assert_eq(found, 1);
}

/* Entry 6 repeats the command of entry 2, which took effect before the damage. */
Test(format_salvage, goes_on_after_damage_and_applies_a_retry_once)
{
    static const struct directory_write writes[] = {
        {.keep = 1, .count = 1, .term = 1, .commit = 1, .sequence = 1},
        {.keep = 2, .count = 1, .term = 1, .commit = 2, .sequence = 3},
        {.keep = 3, .count = 1, .term = 1, .commit = 3, .sequence = 2},
        {.keep = 4, .count = 1, .term = 1, .commit = 4},
        {.keep = 5, .count = 1, .term = 1, .commit = 5, .sequence = 1},
        {.keep = 6, .count = 1, .term = 1, .commit = 6, .sequence = 4},
    };
    static const dgraft_index expected[] = {3, 4, 7};
    struct memory_fs *memory = memory_fs_new();
    struct applied applied = {.count = 0};
    const struct dgraft_state_machine machine = {.context = &applied, .apply = apply};
    struct dgraft_position position = {2, 1}; /* a snapshot had the first command */
    const struct format_base base = {.position = {2, 1}};
    struct format_missing missing;
    struct dgraft_why why = {.text = ""};
    directory_format(memory_fs_seam(memory), "n1", 1, 77);
    directory_fill(memory_fs_seam(memory), "n1", writes, sizeof writes / sizeof writes[0]);
    damage(memory, "e-5-1");
    cr_assert_eq(format_salvage(memory_fs_seam(memory), "n1", &machine, &base, &position, &missing, &why), DGRAFT_OK,
                 "%s", why.text);
    cr_assert_eq(position.index, 7);
    cr_assert_eq(missing.entries.count, 1);
    cr_assert_eq(missing.entries.first, 5);
    cr_assert_eq(missing.entries.last, 5);
    cr_assert_not(missing.end_lost);
    cr_assert_eq(applied.count, 3);
    cr_assert_eq(memcmp(applied.indexes, expected, sizeof expected), 0);
    memory_fs_free(memory);
}

/* Writes a snapshot's table of sessions, with session 1 in which only sequence 1 took effect. Returns its size. */
static size_t make_table(uint8_t out[128])
{
    struct sessions sessions = {.count = 0};
    const struct dgraft_session_head first = {.session = 1, .sequence = 1};
    cr_assert(dgraft_sessions_reserve(&sessions));
    dgraft_sessions_open(&sessions, 1, UINT64_C(1000000000));
    cr_assert_eq(dgraft_sessions_take(&sessions, &first, (struct dgraft_position){2, 1}, NULL), SESSION_FRESH);
    const size_t size = dgraft_sessions_encoded_bytes(&sessions);
    cr_assert(size <= 128);
    dgraft_sessions_encode(&sessions, out);
    dgraft_sessions_free(&sessions);
    return size;
}

static bool add_nothing(void *context)
{
    unsigned *calls = context;
    (*calls)++;
    return true;
}

/* The log up to the snapshot's last entry, 3, cannot be read. After it, entry 4 repeats a command from there. */
static void read_after_snapshot(struct format_base *base, struct applied *applied, struct format_missing *missing)
{
    static const struct directory_write writes[] = {
        {.keep = 1, .count = 1, .term = 1, .commit = 1},
        {.keep = 2, .count = 1, .term = 1, .commit = 2},
        {.keep = 3, .count = 1, .term = 1, .commit = 3, .sequence = 1},
        {.keep = 4, .count = 1, .term = 1, .commit = 4, .sequence = 2},
        {.keep = 5, .count = 1, .term = 1, .commit = 5, .sequence = 65},
        {.keep = 6, .count = 1, .term = 1, .commit = 6},
    };
    struct memory_fs *memory = memory_fs_new();
    const struct dgraft_state_machine machine = {.context = applied, .apply = apply};
    struct dgraft_position position = {0, 0};
    struct dgraft_why why = {.text = ""};
    base->position = (struct dgraft_position){3, 1};
    directory_format(memory_fs_seam(memory), "n1", 1, 77);
    directory_fill(memory_fs_seam(memory), "n1", writes, sizeof writes / sizeof writes[0]);
    damage(memory, "e-2-1");
    damage(memory, "e-3-1");
    cr_assert_eq(format_salvage(memory_fs_seam(memory), "n1", &machine, base, &position, missing, &why), DGRAFT_OK,
                 "%s", why.text);
    cr_assert_eq(position.index, 7);
    memory_fs_free(memory);
}

Test(format_salvage, knows_from_the_snapshot_which_commands_took_effect)
{
    static const dgraft_index expected[] = {5, 6, 7};
    uint8_t table[128];
    unsigned calls = 0;
    struct applied applied = {.count = 0};
    struct format_missing missing;
    struct format_base base = {
        .sessions = table, .sessions_bytes = make_table(table), .add = add_nothing, .context = &calls};
    read_after_snapshot(&base, &applied, &missing);
    cr_assert_eq(calls, 1);
    cr_assert_eq(missing.entries.count, 0, "the snapshot holds these entries");
    cr_assert_eq(missing.in_snapshot.count + missing.doubtful, 0);
    cr_assert_eq(applied.count, 3);
    cr_assert_eq(memcmp(applied.indexes, expected, sizeof expected), 0);
}

Test(format_salvage, leaves_out_what_may_have_taken_effect_if_the_sessions_are_lost)
{
    static const dgraft_index expected[] = {6, 7};
    uint8_t table[128];
    struct applied applied = {.count = 0};
    struct format_missing missing;
    struct format_base base = {.sessions = table, .sessions_bytes = make_table(table)};
    table[64] ^= 1;
    read_after_snapshot(&base, &applied, &missing);
    cr_assert_eq(missing.entries.count, 2);
    cr_assert_eq(missing.entries.last, 3);
    cr_assert_eq(missing.doubtful, 2);
    cr_assert_eq(applied.count, 2);
    cr_assert_eq(memcmp(applied.indexes, expected, sizeof expected), 0);
}

Test(format_salvage, names_the_entries_that_a_partial_snapshot_does_not_replace)
{
    uint8_t table[128];
    unsigned calls = 0;
    struct applied applied = {.count = 0};
    struct format_missing missing;
    struct format_base base = {
        .sessions = table, .sessions_bytes = make_table(table), .add = add_nothing, .context = &calls, .partial = true};
    read_after_snapshot(&base, &applied, &missing);
    cr_assert_eq(missing.entries.count, 0);
    cr_assert_eq(missing.in_snapshot.count, 2);
    cr_assert_eq(missing.in_snapshot.first, 2);
    cr_assert_eq(missing.in_snapshot.last, 3);
}
