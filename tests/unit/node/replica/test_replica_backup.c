/* A backup takes the place of an older file as carefully as that of `raftctl backup` does. */
#include "tests/support/temp_directory.h"

#include <criterion/criterion.h>
#include <dgraft/replica.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NOBODY = 65534, HANG_MS = 600000 };

static char room[] = "/tmp/dgraft-backup-XXXXXX";
static unsigned file_systems_synced;

/* Takes the place of the C library's function. */
int syncfs(int fd)
{
    file_systems_synced++;
    return fsync(fd);
}

static void enter_room(void)
{
    temp_directory_make(room);
    cr_assert_eq(chdir(room), 0);
}

static void leave_room(void)
{
    cr_assert_eq(seteuid(getuid()), 0);
    (void)chmod("box", 0700);
    temp_directory_remove(room);
}

TestSuite(replica_backup, .init = enter_room, .fini = leave_room);

static size_t apply_nothing(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)command, (void)size, (void)result;
    return 0;
}

static bool save_nothing(void *state, struct dgraft_replica_writer *writer)
{
    (void)state, (void)writer;
    return true;
}

static bool load_nothing(void *state, const void *bytes, size_t size)
{
    (void)state, (void)bytes, (void)size;
    return true;
}

static struct stat back_up_to(const char *file)
{
    const struct dgraft_replica_options options = {
        .directory = "member", .apply = apply_nothing, .save = save_nothing, .load = load_nothing};
    struct dgraft_replica_result result;
    struct stat made;
    struct dgraft_replica *replica = dgraft_replica_open(&options, result.why, sizeof result.why);
    cr_assert_not_null(replica, "%s", result.why);
    const enum dgraft_replica_end end = dgraft_replica_backup(replica, file, &result, HANG_MS);
    dgraft_replica_close(replica);
    cr_assert_eq(end, DGRAFT_REPLICA_DONE, "%s", result.why);
    cr_assert_eq(stat(file, &made), 0);
    return made;
}

/* Only root can give the older file another owner. */
Test(replica_backup, keeps_the_owner_group_and_mode_of_an_older_file)
{
    struct stat old = back_up_to("backup");
    cr_assert_eq(old.st_mode & 07777, 0600);
    cr_assert(geteuid() != 0 || chown("backup", NOBODY, NOBODY) == 0);
    cr_assert(chmod("backup", 0640) == 0 && stat("backup", &old) == 0);
    const struct stat made = back_up_to("backup");
    cr_assert_neq(made.st_ino, old.st_ino);
    cr_assert_eq(made.st_mode, old.st_mode);
    cr_assert_eq(made.st_gid, old.st_gid);
    cr_assert_eq(made.st_uid, old.st_uid);
}

Test(replica_backup, does_not_replace_a_file_of_another_member)
{
    const struct dgraft_replica_options options = {
        .directory = "other", .apply = apply_nothing, .save = save_nothing, .load = load_nothing};
    struct dgraft_replica_result result;
    (void)back_up_to("backup");
    struct dgraft_replica *other = dgraft_replica_open(&options, result.why, sizeof result.why);
    cr_assert_not_null(other, "%s", result.why);
    cr_assert_eq(dgraft_replica_backup(other, "member/state", &result, HANG_MS), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_not_null(strstr(result.why, "a node's own file"), "%s", result.why);
    dgraft_replica_close(other);
    (void)back_up_to("backup");
}

Test(replica_backup, does_not_replace_one_that_reaches_further)
{
    const struct dgraft_replica_options options = {
        .directory = "other", .apply = apply_nothing, .save = save_nothing, .load = load_nothing};
    struct dgraft_replica_result result;
    struct stat kept;
    (void)back_up_to("backup");
    (void)back_up_to("backup");
    const struct stat old = back_up_to("backup"); /* each start has added an entry */
    struct dgraft_replica *other = dgraft_replica_open(&options, result.why, sizeof result.why);
    cr_assert_not_null(other, "%s", result.why);
    cr_assert_eq(dgraft_replica_backup(other, "backup", &result, HANG_MS), DGRAFT_REPLICA_NOT_DONE);
    dgraft_replica_close(other);
    cr_assert_not_null(strstr(result.why, "backup is kept"), "%s", result.why);
    cr_assert(stat("backup", &kept) == 0 && kept.st_ino == old.st_ino);
}

Test(replica_backup, is_durable_in_a_directory_that_cannot_be_read)
{
    cr_assert(geteuid() != 0 || (chown(".", NOBODY, NOBODY) == 0 && seteuid(NOBODY) == 0));
    cr_assert_eq(mkdir("box", 0300), 0);
    (void)back_up_to("box/backup");
    cr_assert_eq(file_systems_synced, 1);
}
