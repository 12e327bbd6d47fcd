/* The entries that were being applied when a process ended are known at the next start. An end is simulated: `apply`
 * copies the mark's file, and the next start finds the copy. */
#include "node/runtime/node_machine.h"
#include "tests/support/temp_directory.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { ENTRIES = 20, FILE_BYTES = sizeof(struct apply_marker) };

static char room[] = "/tmp/dgraft-machine-XXXXXX";
static struct node_machine machine;
static struct dgraft_state_machine program;
static struct dgraft_found found;
static dgraft_index deadly;
static uint8_t left[FILE_BYTES]; /* the file when `deadly` was applied */
static char calls[256];
static dgraft_time_ns singles_ns;

static void write_file(size_t size)
{
    FILE *file = fopen(DGRAFT_APPLY_FILE, "w");
    cr_assert(file != NULL && fwrite(left, 1, size, file) == size && fclose(file) == 0);
}

static void read_file(void)
{
    FILE *file = fopen(DGRAFT_APPLY_FILE, "r");
    cr_assert(file != NULL && fread(left, 1, sizeof left, file) == sizeof left && fclose(file) == 0);
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    const dgraft_index first = entries[0].position.index;
    cr_assert_eq(context, &program);
    (void)snprintf(calls + strlen(calls), 16, " %d+%d", (int)first, (int)count);
    if (deadly >= first && deadly < first + count) {
        read_file();
    }
}

static void apply_durably(void *context, const struct dgraft_applied *entries, size_t count,
                          const struct dgraft_bookmark *bookmark)
{
    const struct dgraft_applied *last = &entries[count - 1];
    cr_assert(bookmark->cluster == 5 && bookmark->store == 6 && bookmark->log_time_ns == last->log_time_ns &&
              dgraft_position_equal(bookmark->position, last->position));
    apply(context, entries, count);
}

/* Kills the node, and starts it. */
static void start(void)
{
    cr_assert(!machine.has_file || close(machine.file) == 0);
    memset(&machine, 0, sizeof machine);
    dgraft_node_machine_open(&machine, &program, &found);
    dgraft_node_machine_watch(&machine, ".", singles_ns);
    calls[0] = 0;
    deadly = 0;
}

static void hand_over(dgraft_index first, dgraft_index last)
{
    struct dgraft_applied entries[ENTRIES + 1];
    for (dgraft_index i = 0; i <= ENTRIES; i++) {
        entries[i] = (struct dgraft_applied){.position = {i, i / 2}, .log_time_ns = 100 + i};
    }
    const struct dgraft_bookmark bookmark = {5, 6, entries[last].position, entries[last].log_time_ns};
    dgraft_node_machine_apply(&machine, &entries[first], last + 1 - first, program.apply != NULL ? NULL : &bookmark);
}

static void end_at(dgraft_index index, dgraft_index first, dgraft_index last)
{
    deadly = index;
    hand_over(first, last);
    write_file(sizeof left);
}

static bool start_finds(dgraft_index first, dgraft_index last, uint32_t times)
{
    start();
    return machine.interruption.first == first && machine.interruption.last == last &&
           machine.interruption.times == times;
}

static void enter(void)
{
    temp_directory_make(room);
    cr_assert_eq(chdir(room), 0);
    program = (struct dgraft_state_machine){.context = &program, .apply = apply};
    found = (struct dgraft_found){.made_store = 6, .last = {ENTRIES, 10}};
    start();
    start();
}

static void leave(void)
{
    dgraft_node_machine_close(&machine);
    temp_directory_remove(room);
}

TestSuite(node_machine, .init = enter, .fini = leave);

Test(node_machine, narrows_a_batch_down_to_one_entry_and_counts_the_ends_there)
{
    end_at(6, 5, 7);
    cr_assert(start_finds(5, 7, 1));
    cr_assert(start_finds(5, 7, 1), "a start that ends before these entries changes nothing");
    hand_over(2, 3);
    end_at(6, 4, 12);
    cr_assert_str_eq(calls, " 2+2 4+1 5+1 6+1 7+1 8+5");
    cr_assert(start_finds(6, 6, 2));
    end_at(6, 2, 12);
    cr_assert(start_finds(6, 6, 3));
    end_at(9, 2, 12);
    cr_assert(start_finds(7, 12, 1), "an end at other entries is a first one");
    hand_over(2, 12);
    cr_assert(start_finds(0, 0, 0));
}

Test(node_machine, takes_no_notes_after_a_close_and_names_the_entry_after_its_second_crash)
{
    singles_ns = UINT64_MAX;
    dgraft_node_machine_close(&machine);
    start();
    end_at(6, 5, 8);
    cr_assert_str_eq(calls, " 5+4");
    found.last.index = 8;
    cr_assert(start_finds(0, 0, 0));
    end_at(6, 5, 12);
    cr_assert_str_eq(calls, " 5+1 6+1 7+1 8+1 9+4");
    cr_assert(start_finds(6, 6, 1));
}

Test(node_machine, stops_splitting_batches_when_its_time_is_used_up)
{
    singles_ns = 1;
    start();
    hand_over(2, 12);
    cr_assert_str_eq(calls, " 2+1 3+10");
}

Test(node_machine, gives_a_durable_machine_the_bookmark_of_each_entry)
{
    program = (struct dgraft_state_machine){.context = &program, .apply_durably = apply_durably};
    start();
    end_at(6, 4, 7);
    program.bookmark.position.index = 4;
    cr_assert(start_finds(5, 7, 1));
    end_at(7, 5, 10);
    cr_assert_str_eq(calls, " 5+1 6+1 7+1 8+3");
    program.bookmark.position.index = 7;
    cr_assert(start_finds(0, 0, 0), "the transaction was committed");
}

Test(node_machine, forgets_entries_that_a_snapshot_has_passed)
{
    end_at(6, 6, 6);
    cr_assert(start_finds(6, 6, 1));
    hand_over(11, 12);
    cr_assert(start_finds(0, 0, 0));
    end_at(6, 6, 6);
    found.snapshot.position.index = 6;
    cr_assert(start_finds(0, 0, 0));
}

Test(node_machine, ignores_the_mark_of_another_disk_or_a_longer_log)
{
    end_at(6, 6, 6);
    found.last.index = 5;
    cr_assert(start_finds(0, 0, 0));
    write_file(sizeof left);
    found = (struct dgraft_found){.made_store = 7, .last = {ENTRIES, 10}};
    cr_assert(start_finds(0, 0, 0));
}

Test(node_machine, names_no_entry_from_a_damaged_or_short_file)
{
    end_at(6, 5, 7);
    for (size_t bit = 0; bit < 8 * sizeof(struct apply_marker); bit++) {
        left[bit / 8] ^= (uint8_t)(1u << bit % 8);
        write_file(sizeof left);
        cr_assert(start_finds(0, 0, 0), "bit %zu", bit);
        left[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    for (size_t size = 0; size < sizeof(struct apply_marker); size++) {
        write_file(size);
        cr_assert(start_finds(0, 0, 0));
    }
    start();
    end_at(3, 3, 3);
    cr_assert(start_finds(3, 3, 1), "the file is replaced");
}

Test(node_machine, does_not_write_to_a_copy_that_shares_the_file)
{
    end_at(6, 5, 7);
    cr_assert_eq(link(DGRAFT_APPLY_FILE, "copy"), 0);
    start();
    hand_over(2, 12);
    cr_assert_eq(rename("copy", DGRAFT_APPLY_FILE), 0);
    cr_assert(start_finds(5, 7, 1));
}

Test(node_machine, applies_without_the_file)
{
    cr_assert(unlink(DGRAFT_APPLY_FILE) == 0 && mkdir(DGRAFT_APPLY_FILE, 0700) == 0);
    start();
    cr_assert(!machine.has_file);
    hand_over(2, 12);
    cr_assert_str_eq(calls, " 2+11");
    cr_assert_eq(rmdir(DGRAFT_APPLY_FILE), 0);
}
