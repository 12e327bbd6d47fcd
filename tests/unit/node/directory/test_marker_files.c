/* A directory says which program it belongs to. */
#include "node/directory/marker_files.h"
#include "node/state/file_read.h"
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <criterion/criterion.h>
#include <dgraft/node.h>
#include <dgraft/replica.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char room[] = "/tmp/dgraft-marks-XXXXXX";
static struct dgraft_why why;

static void enter(void)
{
    temp_directory_make(room);
    cr_assert_eq(chdir(room), 0);
    cr_assert_eq(dgraft_node_format("n1", "one", 1, "1=127.0.0.1:1", &why), DGRAFT_OK, "%s", why.text);
}

static void leave(void)
{
    temp_directory_remove(room);
}

TestSuite(marks, .init = enter, .fini = leave);

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

/* Opens n1 as a program, and closes it when it has committed an entry. */
static enum dgraft_status run_as(const char *program)
{
    const struct dgraft_node_options options = {.directory = "n1",
                                                .listen = "127.0.0.1:0",
                                                .machine = {.apply = apply},
                                                .segment_bytes = 16384,
                                                .election_timeout_ns = 20000000,
                                                .program = program};
    struct dgraft_driver_status status = {.poisoned = false};
    struct dgraft_node *node = NULL;
    const enum dgraft_status opened = dgraft_node_open(&options, &node, &why);
    if (opened == DGRAFT_OK) {
        AWAIT((dgraft_node_status(node, &status), status.core.commit >= 2));
    }
    dgraft_node_close(node);
    return opened;
}

/* Returns the name in a directory's mark, or "(no mark)". */
static const char *owner_of(const char *directory)
{
    static struct dgraft_program program;
    cr_assert_eq(dgraft_program_read(dgraft_fs_posix(), directory, &program, &why), DGRAFT_OK, "%s", why.text);
    return program.marked ? program.name : "(no mark)";
}

Test(marks, refuse_a_program_with_another_name_or_none)
{
    cr_assert_str_eq(owner_of("n1"), "(no mark)", "a format is for any program");
    cr_assert_eq(run_as("ledger"), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(system("cp -r n1 before"), 0);
    cr_assert_eq(run_as("ledger 2"), DGRAFT_STATUS_FOREIGN);
    cr_assert_not_null(strstr(why.text, "\"ledger\""), "%s", why.text);
    cr_assert_eq(run_as(NULL), DGRAFT_STATUS_FOREIGN);
    cr_assert_eq(run_as(""), DGRAFT_STATUS_FOREIGN);
    cr_assert_eq(system("diff -r n1 before"), 0, "a refusal changes nothing");
    cr_assert_eq(run_as("ledger"), DGRAFT_OK, "%s", why.text);
    cr_assert_str_eq(owner_of("n1"), "ledger");
}

Test(marks, of_a_program_without_a_name_are_made_only_in_new_directories_and_yield_to_a_name)
{
    cr_assert_eq(run_as(NULL), DGRAFT_OK, "%s", why.text);
    cr_assert_str_eq(owner_of("n1"), "");
    cr_assert_eq(run_as("ledger"), DGRAFT_OK, "%s", why.text);
    cr_assert_str_eq(owner_of("n1"), "ledger");
    cr_assert_eq(unlink("n1/" DGRAFT_PROGRAM_FILE), 0);
    cr_assert_eq(run_as(NULL), DGRAFT_OK, "%s", why.text);
    cr_assert_str_eq(owner_of("n1"), "(no mark)");
}

Test(marks, that_are_damaged_are_written_again)
{
    cr_assert_eq(run_as("ledger"), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(truncate("n1/" DGRAFT_PROGRAM_FILE, 11), 0);
    cr_assert_str_eq(owner_of("n1"), "(no mark)");
    cr_assert_eq(run_as("ledger"), DGRAFT_OK, "%s", why.text);
    cr_assert_str_eq(owner_of("n1"), "ledger");
}

Test(marks, have_names_of_up_to_63_printable_characters)
{
    char name[DGRAFT_PROGRAM_NAME_BYTES + 1] = "";
    memset(name, 'x', DGRAFT_PROGRAM_NAME_BYTES);
    cr_assert_eq(run_as(name), DGRAFT_STATUS_CONFIG);
    cr_assert_eq(run_as("two\nlines"), DGRAFT_STATUS_CONFIG);
    name[DGRAFT_PROGRAM_NAME_BYTES - 1] = '\0';
    cr_assert_eq(run_as(name), DGRAFT_OK, "%s", why.text);
    cr_assert_str_eq(owner_of("n1"), name);
}

static size_t apply_nothing(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)command, (void)size, (void)result;
    return 0;
}

Test(marks, keep_two_replica_programs_apart)
{
    struct dgraft_replica_options options = {.directory = "r1", .apply = apply_nothing, .program = "ledger"};
    struct dgraft_replica *replica = dgraft_replica_open(&options, why.text, sizeof why.text);
    cr_assert_not_null(replica, "%s", why.text);
    dgraft_replica_close(replica);
    options.program = "queue";
    cr_assert_null(dgraft_replica_open(&options, why.text, sizeof why.text));
    cr_assert_not_null(strstr(why.text, "\"ledger\""), "%s", why.text);
}

static int open_error;

static int refuse_open(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    (void)fs, (void)path, (void)mode;
    return -open_error;
}

Test(marks, that_cannot_be_written_have_the_status_and_remedy_of_the_log)
{
    static const int errors[] = {EACCES, EPERM, EROFS, EFBIG, ENOMEM, EMFILE, ENFILE, ESPIPE};
    struct dgraft_fs_ops ops = *dgraft_fs_posix()->ops;
    struct dgraft_fs fs = {&ops};
    ops.open = refuse_open;
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        struct dgraft_storage *storage;
        struct dgraft_why of_log;
        open_error = errors[i];
        const enum dgraft_status status =
            dgraft_storage_open(&fs, "n1", &(struct dgraft_storage_options){.segment_bytes = 0}, &storage, &of_log);
        cr_assert_eq(dgraft_marker_save_hash(&fs, "n1", MARKER_CLUSTER, 1, 1, &why), status, "%s", of_log.text);
        cr_assert_str_eq(why.remedy, of_log.remedy);
    }
}

/* Files as version 0.2.0 writes them. */
Test(marks, are_read_as_they_were_stored)
{
    static const uint8_t program[] = "dgpg"
                                     "\x6f\xca\x52\x97"
                                     "raftd";
    static const uint8_t origin[] = "dgor"
                                    "\x81\x1f\x89\x46"
                                    "\x01\x02\x03\x04\x05\x06\x07\x08";
    const struct dgraft_program read = dgraft_program_decode(program, sizeof program - 1);
    cr_assert_str_eq(read.name, "raftd");
    cr_assert_eq(dgraft_marker_decode(MARKER_ORIGIN, 0, origin, sizeof origin - 1).numbers[0],
                 UINT64_C(0x0807060504030201));
    cr_assert_not(dgraft_program_decode(origin, sizeof origin - 1).marked);
}

/* As version 0.3.0 writes it. */
static const uint8_t stored_extras[] = {0x64, 0x67, 0x65, 0x78, 0x35, 0x57, 0xdb, 0x07, 0x88, 0x77,
                                        0x66, 0x55, 0x44, 0x33, 0x22, 0x11, 0x06, 0x00, 0x00, 0x00,
                                        0x00, 0x00, 0x00, 0x00, 0x68, 0x10, 0x00, 0x00, 0x00, 0x00,
                                        0x00, 0x00, 0xef, 0xcd, 0xab, 0x89, 0x67, 0x45, 0x23, 0x01};

Test(extras_mark, keeps_its_format_and_counts_only_if_intact_and_of_this_disk)
{
    const uint64_t disk_id = UINT64_C(0x1122334455667788);
    uint8_t bytes[DGRAFT_MARKER_BYTES_MAX];
    const struct marker extras = dgraft_marker_decode(MARKER_EXTRAS, disk_id, stored_extras, sizeof stored_extras);
    cr_assert(extras.numbers[0] == 6 && extras.numbers[1] == 4200 && extras.numbers[2] == UINT64_C(0x0123456789abcdef));
    cr_assert_eq(dgraft_marker_encode(&extras, bytes), sizeof stored_extras);
    cr_assert_arr_eq(bytes, stored_extras, sizeof stored_extras);
    cr_assert_eq(dgraft_marker_decode(MARKER_EXTRAS, disk_id + 1, bytes, sizeof stored_extras).numbers[0], 0);
    for (size_t i = 0; i < sizeof stored_extras; i++) {
        cr_assert_eq(dgraft_marker_decode(MARKER_EXTRAS, disk_id, bytes, i).numbers[0], 0);
        bytes[i] ^= 1;
        cr_assert_eq(dgraft_marker_decode(MARKER_EXTRAS, disk_id, bytes, sizeof stored_extras).numbers[0], 0,
                     "byte %zu", i);
        bytes[i] ^= 1;
    }
}

Test(marks, of_extras_have_the_fields_in_the_stored_order)
{
    const uint64_t disk_id = UINT64_C(0x1122334455667788);
    struct dgraft_fs *fs = dgraft_fs_posix();
    struct snapshot_extras extras = {.removed = 6, .saved = {.index = 4200, .value = UINT64_C(0x0123456789abcdef)}};
    uint8_t bytes[DGRAFT_MARKER_BYTES_MAX];
    cr_assert_eq(dgraft_extras_write(fs, "n1", disk_id, &extras, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(dgraft_file_read(fs, "n1/extras.mark", bytes, sizeof bytes, 0), sizeof stored_extras);
    cr_assert_arr_eq(bytes, stored_extras, sizeof stored_extras);
    memset(&extras, 0, sizeof extras);
    cr_assert_eq(dgraft_extras_read(fs, "n1", disk_id, &extras, &why), DGRAFT_OK, "%s", why.text);
    cr_assert(extras.removed == 6 && extras.saved.index == 4200 && extras.saved.value == UINT64_C(0x0123456789abcdef));
}

/* As version 0.3.0 writes it. */
static const uint8_t stored_cluster[] = {0x64, 0x67, 0x63, 0x6c, 0xad, 0x05, 0x69, 0x85, 0x88, 0x77, 0x66, 0x55,
                                         0x44, 0x33, 0x22, 0x11, 0xef, 0xcd, 0xab, 0x89, 0x67, 0x45, 0x23, 0x01};

Test(cluster_mark, keeps_its_format_and_counts_only_if_intact_and_of_this_disk)
{
    const uint64_t disk_id = UINT64_C(0x1122334455667788);
    uint8_t bytes[DGRAFT_MARKER_BYTES_MAX];
    const struct marker cluster = dgraft_marker_decode(MARKER_CLUSTER, disk_id, stored_cluster, sizeof stored_cluster);
    cr_assert_eq(cluster.numbers[0], UINT64_C(0x0123456789abcdef));
    cr_assert_eq(dgraft_marker_encode(&cluster, bytes), sizeof stored_cluster);
    cr_assert_arr_eq(bytes, stored_cluster, sizeof stored_cluster);
    cr_assert_eq(dgraft_marker_decode(MARKER_CLUSTER, disk_id + 1, bytes, sizeof stored_cluster).numbers[0], 0);
    for (size_t i = 0; i < sizeof stored_cluster; i++) {
        cr_assert_eq(dgraft_marker_decode(MARKER_CLUSTER, disk_id, bytes, i).numbers[0], 0);
        bytes[i] ^= 1;
        cr_assert_eq(dgraft_marker_decode(MARKER_CLUSTER, disk_id, bytes, sizeof stored_cluster).numbers[0], 0,
                     "byte %zu", i);
        bytes[i] ^= 1;
    }
}

Test(rebuilt_mark, keeps_its_format)
{
    static const uint8_t stored[] = {0x64, 0x67, 0x72, 0x62, 0x84, 0x26, 0xc5, 0x68, 0x07, 0x00, 0x00,
                                     0x00, 0x00, 0x00, 0x00, 0x00, 0x2c, 0x01, 0x00, 0x00, 0x00, 0x00,
                                     0x00, 0x00, 0x07, 0x00, 0x00, 0x00, 0x00, 0x05, 0x00, 0x00};
    const struct marker marker = dgraft_marker_decode(MARKER_REBUILT, 7, stored, sizeof stored);
    cr_assert(marker.numbers[0] == 300 && marker.numbers[1] == (UINT64_C(5) << 40 | 7) && !marker.damaged);
}

Test(suspect_mark, keeps_its_format_and_counts_only_if_intact_and_of_this_disk)
{
    static const uint8_t stored[] = {0x64, 0x67, 0x73, 0x75, 0x3a, 0x8a, 0x6a, 0x47, 0x07, 0x00, 0x00,
                                     0x00, 0x00, 0x00, 0x00, 0x00, 0x2c, 0x01, 0x00, 0x00, 0x00, 0x00,
                                     0x00, 0x00, 0xf4, 0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00};
    uint8_t bytes[DGRAFT_MARKER_BYTES_MAX];
    const struct marker marker = dgraft_marker_decode(MARKER_SUSPECT, 7, stored, sizeof stored);
    cr_assert(marker.numbers[0] == 300 && marker.numbers[1] == 500 && !marker.damaged);
    cr_assert_eq(dgraft_marker_encode(&marker, bytes), sizeof stored);
    cr_assert_eq(memcmp(bytes, stored, sizeof stored), 0);
    const struct marker foreign = dgraft_marker_decode(MARKER_SUSPECT, 8, stored, sizeof stored);
    cr_assert(foreign.numbers[1] == 0 && !foreign.damaged);
    bytes[20] ^= 1;
    const struct marker damaged = dgraft_marker_decode(MARKER_SUSPECT, 7, bytes, sizeof stored);
    cr_assert(damaged.numbers[1] == 0 && damaged.damaged);
}
