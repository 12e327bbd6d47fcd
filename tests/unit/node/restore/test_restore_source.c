/* What a restore knows of the files that its state was loaded from: whether they are complete, and their fingerprint. */
#include "harness.h"
#include "marker_files.h"
#include "temp_directory.h"

#include <criterion/criterion.h>
#include <dgraft/node.h>
#include <dgraft/restore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ALONE        "1=127.0.0.1:1"
#define WITH_LEARNER "1=127.0.0.1:1,2=127.0.0.1:2/learner"

static char room[] = "/tmp/dgraft-source-XXXXXX";
static struct dgraft_why why;
static struct dgraft_inspect_summary summary;
static struct dgraft_position applied;

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

/* Writes other bytes each time, as a hash table may for one state. */
static bool save(void *context, struct dgraft_snapshot_writer *writer)
{
    static uint64_t saves;
    (void)context;
    saves++;
    return dgraft_snapshot_write(writer, &saves, sizeof saves);
}

static bool take(void *context, const uint8_t *bytes, size_t size)
{
    (void)context, (void)bytes, (void)size;
    return true;
}

static const struct dgraft_state_machine machine = {.apply = apply, .snapshot = save, .restore = take};

static void enter(void)
{
    temp_directory_make(room);
    cr_assert_eq(chdir(room), 0);
}

static void leave(void)
{
    temp_directory_remove(room);
}

TestSuite(restore_source, .init = enter, .fini = leave);

static void format(const char *directory, dgraft_node_id id, const char *members)
{
    cr_assert_eq(dgraft_node_format(directory, "old", id, members, &why), DGRAFT_OK, "%s", why.text);
}

/* Runs an only voter until it has applied this entry. `snapshot`: the path of a snapshot to make, or NULL. */
static void run_to(const char *directory, dgraft_index index, const char *snapshot)
{
    const struct dgraft_node_options options = {
        .directory = directory, .listen = "127.0.0.1:0", .machine = machine, .segment_bytes = 16384};
    struct dgraft_driver_status status = {.poisoned = false};
    struct dgraft_node *node = NULL;
    cr_assert_eq(dgraft_node_open(&options, &node, &why), DGRAFT_OK, "%s", why.text);
    AWAIT((dgraft_node_status(node, &status), status.core.applied >= index));
    while (snapshot != NULL && access(snapshot, F_OK) != 0) {
        (void)!dgraft_node_snapshot(node);
        nap_ms(1);
    }
    dgraft_node_close(node);
}

static bool is_complete(const char *path)
{
    cr_assert_eq(dgraft_stored_state_load(dgraft_fs_posix(), path, &machine, &summary, &applied, &why), DGRAFT_OK, "%s",
                 why.text);
    return dgraft_restore_is_complete(dgraft_fs_posix(), path, &summary, &applied, &why);
}

#define SNAPSHOT "n1/snapshot-0000000000000002-0000000000000002"

Test(restore_source, is_complete_only_for_the_only_voter)
{
    format("voter", 1, WITH_LEARNER);
    format("learner", 2, WITH_LEARNER);
    format("one-of-two", 1, "1=127.0.0.1:1,2=127.0.0.1:2");
    cr_assert_eq(dgraft_node_format_joiner("joiner", "old", 7, 3, &why), DGRAFT_OK);
    cr_assert_eq(dgraft_node_format_replacement("replacement", "old", 7, 1, &why), DGRAFT_OK);
    cr_assert(is_complete("voter"), "%s", why.text);
    cr_assert_not(is_complete("learner"));
    cr_assert_not(is_complete("one-of-two"));
    cr_assert_not(is_complete("joiner"));
    cr_assert_not(is_complete("replacement"));
}

Test(restore_source, is_not_complete_without_its_state_file)
{
    format("n1", 1, ALONE);
    run_to("n1", 2, NULL);
    cr_assert(is_complete("n1"), "%s", why.text);
    cr_assert_eq(unlink("n1/state"), 0);
    cr_assert_not(is_complete("n1"));
}

Test(restore_source, is_a_backup_unless_it_is_a_snapshot_that_a_log_continues)
{
    format("n1", 1, ALONE);
    run_to("n1", 2, SNAPSHOT);
    cr_assert(is_complete(SNAPSHOT), "%s", why.text);
    run_to("n1", 3, NULL);
    cr_assert_eq(symlink(SNAPSHOT, "link"), 0);
    cr_assert_eq(link(SNAPSHOT, "n1/backup"), 0);
    cr_assert_not(is_complete(SNAPSHOT));
    cr_assert_not(is_complete("link"));
    cr_assert(is_complete("n1/backup"), "%s", why.text);
}

/* Restores as restore.h shows, and returns the new directory's fingerprint. */
static uint64_t restore(const char *path, const char *directory, uint64_t *origin)
{
    uint64_t fingerprint = 0;
    cr_assert(is_complete(path), "%s", why.text);
    *origin = dgraft_restore_origin(&summary, &applied);
    const struct dgraft_restore what = {
        .directory = directory, .cluster = "new", .members = ALONE, .node = 1, .machine = &machine, .origin = *origin};
    cr_assert_eq(dgraft_restore(&what, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(dgraft_origin_read(dgraft_fs_posix(), directory, &fingerprint, &why), DGRAFT_OK);
    cr_assert_neq(fingerprint, 0);
    return fingerprint;
}

Test(restore_source, gives_a_fingerprint_that_tells_twin_clusters_apart)
{
    uint64_t origin;
    uint64_t twin_origin;
    format("n1", 1, ALONE);
    format("twin", 1, ALONE);
    run_to("n1", 2, NULL);
    run_to("twin", 2, NULL);
    const uint64_t fingerprint = restore("n1", "a", &origin);
    cr_assert_neq(restore("twin", "b", &twin_origin), fingerprint);
    cr_assert_eq(twin_origin, origin, "only the fingerprint differs");
    cr_assert_eq(restore("n1", "c", &origin), fingerprint);
    cr_assert_eq(restore("a", "d", &origin), fingerprint, "a restored directory is a backup, too");
}

Test(restore_source, gives_one_fingerprint_for_a_snapshot_and_for_the_log)
{
    uint64_t origin;
    format("n1", 1, ALONE);
    run_to("n1", 2, SNAPSHOT);
    const uint64_t fingerprint = restore(SNAPSHOT, "a", &origin);
    cr_assert_eq(unlink(SNAPSHOT), 0);
    cr_assert_eq(restore("n1", "b", &origin), fingerprint);
}
