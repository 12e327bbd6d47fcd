/* Reading the state of a running node, which makes a newer snapshot and removes the old log meanwhile. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <dgraft/node.h>
#include <dgraft/stored_state.h>

#include <criterion/criterion.h>
#include <dirent.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PAYLOAD_BYTES 3000

/* A state that is the number of its commands. */
struct counter {
    uint64_t commands;
    unsigned moves; /* how many commands the node gets during the next `restore` */
};

static char base[] = "stored-state-XXXXXX";
static char directory[64];
static struct dgraft_node *node;
static sem_t answered;
static enum dgraft_proposal_fate fate;

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)entries;
    ((struct counter *)context)->commands += count;
}

static bool save(void *context, struct dgraft_snapshot_writer *writer)
{
    return dgraft_snapshot_write(writer, context, sizeof(uint64_t));
}

static void on_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    fate = answer->fate;
    (void)sem_post(&answered);
}

static void commit(unsigned count)
{
    static char payload[PAYLOAD_BYTES];
    struct iovec piece = {.iov_base = payload, .iov_len = sizeof payload};
    struct dgraft_proposal proposal = {.pieces = &piece, .piece_count = 1, .answered = on_answer};
    while (count > 0) {
        cr_assert_eq(dgraft_node_propose(node, &proposal), DGRAFT_OK);
        (void)sem_wait(&answered);
        if (fate == DGRAFT_PROPOSAL_COMMITTED) {
            count--;
        } else {
            nap_ms(1); /* it does not lead yet */
        }
    }
}

/* Writes the path of the newest segment. */
static void newest_segment(char path[400])
{
    char name[256] = "";
    DIR *listed = opendir(directory);
    cr_assert_not_null(listed);
    for (const struct dirent *entry = readdir(listed); entry != NULL; entry = readdir(listed)) {
        if (strncmp(entry->d_name, "log-", 4) == 0 && strcmp(entry->d_name, name) > 0) {
            (void)snprintf(name, sizeof name, "%s", entry->d_name);
        }
    }
    (void)closedir(listed);
    (void)snprintf(path, 400, "%s/%s", directory, name);
}

/* Makes a snapshot, and waits until the node has removed all segments that exist now. */
static void replace_log(unsigned commands)
{
    char newest[400];
    newest_segment(newest);
    commit(commands);
    while (access(newest, F_OK) == 0) {
        (void)!dgraft_node_snapshot(node); /* BUSY while one is being made */
        commit(1);
    }
}

static bool restore(void *context, const uint8_t *bytes, size_t size)
{
    struct counter *counter = context;
    const unsigned moves = counter->moves;
    cr_assert_eq(size, sizeof counter->commands);
    memcpy(&counter->commands, bytes, size);
    counter->moves = 0;
    if (moves > 0) {
        replace_log(moves);
    }
    return true;
}

static void enter(void)
{
    cr_assert_eq(sem_init(&answered, 0, 0), 0);
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/node", base);
}

static void leave(void)
{
    dgraft_node_close(node);
    temp_directory_remove(base);
}

TestSuite(stored_state, .init = enter, .fini = leave);

/* Reads the state after a snapshot and `commands` more, while the node replaces all of its files. */
static void read_beside(unsigned commands)
{
    struct counter own = {.commands = 0};
    struct counter read = {.moves = 20};
    struct dgraft_why why = {.text = ""};
    struct dgraft_inspect_summary summary;
    struct dgraft_position applied;
    const struct dgraft_state_machine machine = {
        .context = &read, .apply = apply, .snapshot = save, .restore = restore};
    struct dgraft_node_options options = {.directory = directory,
                                          .listen = "127.0.0.1:0",
                                          .machine = machine,
                                          .segment_bytes = 16384,
                                          .snapshot_tail = 1};
    options.machine.context = &own;
    cr_assert_eq(dgraft_node_format(directory, "one", 1, "1=127.0.0.1:1", &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(dgraft_node_open(&options, &node, &why), DGRAFT_OK, "%s", why.text);
    replace_log(10);
    commit(commands);
    const uint64_t confirmed = own.commands;
    cr_assert_eq(dgraft_stored_state_load(dgraft_fs_posix(), directory, &machine, &summary, &applied, &why), DGRAFT_OK,
                 "%s", why.text);
    cr_assert_eq(read.moves, 0, "there was no snapshot");
    cr_assert_geq(read.commands, confirmed);
    cr_assert_eq(applied.index, summary.last.index);
}

Test(stored_state, of_a_running_node_has_all_that_was_confirmed)
{
    read_beside(20);
}

Test(stored_state, is_read_again_if_the_log_has_too_many_files_to_keep_open)
{
    read_beside(210);
}
