/* What a restore knows of the files that its state was loaded from: whether they are complete or suspect, and their
 * fingerprint. */
#include "node/directory/marker_files.h"
#include "storage/backup/backup_file.h"
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <criterion/criterion.h>
#include <dgraft/node.h>
#include <dgraft/restore.h>
#include <fcntl.h>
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

    struct dgraft_inspect_summary made;
    cr_assert_eq(
        dgraft_inspect(dgraft_fs_posix(), directory, &(struct dgraft_inspect_visitor){.context = NULL}, &made, &why),
        DGRAFT_OK);
    cr_assert_eq(made.snapshot.term, applied.term, "it continues what was loaded");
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

static void note_header(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    (void)path;
    *(struct dgraft_snapshot_header *)context = *header;
}

/* Copies a small snapshot, with a new header. */
static void copy_snapshot(const char *from, const char *to, enum snapshot_trust trust)
{
    uint8_t bytes[8192];
    struct dgraft_snapshot_header header;
    const struct dgraft_inspect_visitor visitor = {.context = &header, .snapshot = note_header};
    cr_assert_eq(dgraft_inspect(dgraft_fs_posix(), from, &visitor, &summary, &why), DGRAFT_OK);
    const int source = open(from, O_RDONLY | O_CLOEXEC);
    const int target = open(to, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    cr_assert(source >= 0 && target >= 0);
    const ssize_t size = read(source, bytes, sizeof bytes);
    cr_assert_eq(size, (ssize_t)header.file_bytes);
    dgraft_backup_file_header(&header.identity, &header.snapshot, trust, bytes);
    cr_assert(write(target, bytes, (size_t)size) == size && close(source) == 0 && close(target) == 0);
}

/* Restores as a program does that accepts any loss. Returns whether that is refused, and checks the override. */
static bool is_refused(struct dgraft_stored_source source)
{
    static unsigned count;
    char directory[16];
    struct dgraft_stored_state state;
    bool refused = false;
    for (int overrides = 0; overrides < 2; overrides++) {
        source.accept_suspect = overrides == 1;
        cr_assert_eq(dgraft_stored_state_load_to(dgraft_fs_posix(), &source, &machine, &state, &why), DGRAFT_OK, "%s",
                     why.text);
        const bool has_diverged = !dgraft_restore_is_complete_to(dgraft_fs_posix(), &source, &state, &why) &&
                                  why.code == DGRAFT_STATUS_UNSUPPORTED && strstr(why.text, "`accept_suspect`") != NULL;
        (void)snprintf(directory, sizeof directory, "new%u", count++);
        const struct dgraft_restore what = {.directory = directory,
                                            .cluster = "new",
                                            .members = ALONE,
                                            .node = 1,
                                            .machine = &machine,
                                            .origin = dgraft_restore_origin(&state.summary, &state.applied)};
        cr_assert_eq(dgraft_restore(&what, &why), has_diverged ? DGRAFT_STATUS_UNSUPPORTED : DGRAFT_OK, "%s", why.text);
        cr_assert_not(has_diverged && source.accept_suspect);
        refused = refused || has_diverged;
    }
    cr_assert_eq(state.suspect.code != DGRAFT_OK, refused);
    return refused;
}

#define SOURCE(...) ((struct dgraft_stored_source){__VA_ARGS__})
#define NEWER       "n1/snapshot-0000000000000003-0000000000000003"

/* Makes n1 with a snapshot at entry 3, and the backup `good` of entry 2. */
static void make_history(void)
{
    format("n1", 1, ALONE);
    run_to("n1", 2, SNAPSHOT);
    copy_snapshot(SNAPSHOT, "good", SNAPSHOT_TRUSTED);
    run_to("n1", 3, NEWER);
    cr_assert(is_complete("n1"), "%s", why.text);
}

Test(restore_source, is_suspect_if_the_header_of_its_snapshot_says_so)
{
    make_history();
    copy_snapshot(NEWER, NEWER, SNAPSHOT_SUSPECT);
    copy_snapshot(NEWER, "copy", SNAPSHOT_SUSPECT);
    cr_assert(is_refused(SOURCE(.path = "n1")));
    cr_assert(is_refused(SOURCE(.path = "n1", .last_index = 3)));
    cr_assert(is_refused(SOURCE(.path = NEWER)));
    cr_assert(is_refused(SOURCE(.path = "copy")));
    cr_assert(!is_complete("copy") && why.code == DGRAFT_STATUS_UNSUPPORTED);
    cr_assert_not(is_refused(SOURCE(.path = "good")));
    cr_assert_not(is_refused(SOURCE(.path = "n1", .backup = "good", .last_index = 2)));
}

Test(restore_source, is_suspect_only_if_it_begins_with_the_suspect_backup)
{
    make_history();
    copy_snapshot("good", "wrong", SNAPSHOT_SUSPECT);
    cr_assert(is_refused(SOURCE(.path = "n1", .backup = "wrong", .last_index = 2)));
    cr_assert_not(is_refused(SOURCE(.path = "n1", .backup = "wrong")));
}

/* Version 0.3.0 marks no header, and its mark has moved on to the newest snapshot. */
Test(restore_source, aside_last_is_suspect_without_a_mark)
{
    make_history();
    copy_snapshot("good", "n1/aside.first", SNAPSHOT_TRUSTED);
    copy_snapshot("good", "n1/aside.last", SNAPSHOT_TRUSTED);
    cr_assert(is_refused(SOURCE(.path = "n1/aside.last")));
    cr_assert_not(is_refused(SOURCE(.path = "n1/aside.first")));
}

Test(restore_source, is_suspect_if_the_mark_names_it_or_is_damaged)
{
    make_history();
    copy_snapshot("good", "n1/aside.first", SNAPSHOT_TRUSTED);
    copy_snapshot(NEWER, "n1/aside.trusted", SNAPSHOT_TRUSTED);
    copy_snapshot("good", "n1/backup", SNAPSHOT_TRUSTED);
    cr_assert_eq(
        dgraft_suspects_write(dgraft_fs_posix(), "n1", summary.identity.store, &(struct suspect_snapshots){3, 3}, &why),
        DGRAFT_OK);
    cr_assert(is_refused(SOURCE(.path = "n1")));
    cr_assert(is_refused(SOURCE(.path = NEWER)));
    cr_assert(is_refused(SOURCE(.path = "n1/aside.trusted")));
    cr_assert_not(is_refused(SOURCE(.path = "n1/aside.first")));
    cr_assert_eq(truncate("n1/" DGRAFT_SUSPECT_FILE, 9), 0);
    cr_assert(is_refused(SOURCE(.path = "n1")));
    cr_assert(is_refused(SOURCE(.path = "n1/aside.first")));
    cr_assert_not(is_refused(SOURCE(.path = "n1/backup")));
    cr_assert_not(is_refused(SOURCE(.path = "n1", .backup = "good", .last_index = 2)));
}
