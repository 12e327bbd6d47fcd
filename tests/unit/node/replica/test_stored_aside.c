/* A member that must save a wrong state keeps the snapshot that may be the last right one. */
#include "storage/backup/backup_file.h"
#include "stored_rig.h"

#include <dgraft/inspect.h>

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

TestSuite(stored_aside, .fini = stored_close);

static dgraft_node_id wrong;
static const struct dgraft_fs_ops *real_ops;
static bool renames_fail;
static const char *unreadable;

static struct dgraft_fs *disk(void)
{
    return memory_fs_seam(cluster.nodes[wrong].disk);
}

static struct dgraft_position newest(void)
{
    return rig_status(&cluster, wrong).core.snapshot.position;
}

static void newest_name(char name[DGRAFT_SNAPSHOT_NAME_BYTES])
{
    (void)snprintf(name, DGRAFT_SNAPSHOT_NAME_BYTES, DGRAFT_SNAPSHOT_FORMAT, newest().index, newest().term);
}

static dgraft_index index_in(const char *name)
{
    const struct dgraft_inspect_visitor visitor = {.context = NULL};
    struct dgraft_inspect_summary summary;
    struct dgraft_why why;
    char path[MEMORY_PATH_BYTES];
    (void)snprintf(path, sizeof path, "node/%s", name);
    cr_assert_eq(dgraft_inspect(disk(), path, &visitor, &summary, &why), DGRAFT_OK, "%s", why.text);
    return summary.snapshot.index;
}

/* Returns the position of the right snapshot. */
static struct dgraft_position save_and_load_wrongly(void)
{
    stored_save(wrong);
    members[wrong].load_is_bad = true;
    dgraft_replica_state_lost(&members[wrong].replica, "it is damaged");
    rig_run(&cluster, 1000);
    return newest();
}

static void force_save(void)
{
    const dgraft_index before = newest().index;
    cluster.nodes[wrong].driver->base.options.snapshot_every = 10;
    stored_add(wrong, 50);
    rig_run(&cluster, 2000);
    cr_assert(newest().index > before);
    cr_assert_eq(dgraft_backup_file_trust(cluster.nodes[wrong].driver->log.storage), SNAPSHOT_SUSPECT);
}

static void restart(void)
{
    stored_start(wrong);
    rig_run(&cluster, 1000);
}

/* The others drop the entries that the member lacks, so that it gets their snapshot. */
static void fall_behind(void)
{
    const dgraft_node_id other = wrong % RIG_NODES + 1;
    const uint64_t installed = rig_status(&cluster, wrong).snapshots.installed;
    cluster.cut = dgraft_node_set_of(wrong);
    stored_add(other, 50);
    stored_save(other);
    stored_save(other % RIG_NODES + 1);
    cluster.cut = 0;
    rig_run(&cluster, 5000);
    cr_assert_gt(rig_status(&cluster, wrong).snapshots.installed, installed);
}

static int rename_or_refuse(struct dgraft_fs *fs, const char *from, const char *to)
{
    return renames_fail && strstr(to, "aside.") != NULL ? -ENOSPC : real_ops->rename(fs, from, to);
}

static int open_or_refuse(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    return unreadable != NULL && strstr(path, unreadable) != NULL ? -EIO : real_ops->open(fs, path, mode);
}

/* Until the member is killed. */
static void use_faulty_disk(void)
{
    static struct dgraft_fs_ops ops;
    real_ops = disk()->ops;
    ops = *real_ops;
    ops.rename = rename_or_refuse;
    ops.open = open_or_refuse;
    disk()->ops = &ops;
}

Test(stored_aside, each_start_replaces_only_the_suspect_file)
{
    wrong = stored_begin(3) % RIG_NODES + 1;
    const dgraft_index right = save_and_load_wrongly().index;
    force_save();
    force_save();
    cr_assert_not(stored_has_file(wrong, "aside.last"));
    for (int starts = 0; starts < 2; starts++) {
        const dgraft_index suspect = newest().index;
        restart();
        force_save();
        cr_assert(index_in("aside.first") == right && index_in("aside.last") == suspect);
    }
}

/* With a bug in `save`, the first one is the only right one. */
Test(stored_aside, the_first_and_the_newest_trusted_snapshot_stay)
{
    wrong = stored_begin(3) % RIG_NODES + 1;
    const dgraft_index first = save_and_load_wrongly().index;
    force_save();
    for (int rounds = 0; rounds < 3; rounds++) {
        fall_behind();
        const dgraft_index received = newest().index;
        cr_assert(rig_status(&cluster, wrong).keeps_snapshot);
        force_save();
        restart();
        force_save();
        cr_assert(index_in("aside.first") == first && index_in("aside.trusted") == received);
        cr_assert_gt(index_in("aside.last"), received);
    }
}

Test(stored_aside, a_snapshot_that_cannot_be_renamed_stays_until_a_start_can)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    wrong = stored_begin(3) % RIG_NODES + 1;
    const struct dgraft_position right = save_and_load_wrongly();
    newest_name(name);
    use_faulty_disk();
    renames_fail = true;
    force_save();
    force_save();
    cr_assert(index_in(name) == right.index && stored_has_logged(wrong, "aside: No space"), "%s", members[wrong].log);
    stored_kill(wrong);
    use_faulty_disk();
    restart();
    cr_assert(index_in(name) == right.index && !stored_has_file(wrong, "aside.first"));
    renames_fail = false;
    restart();
    cr_assert(index_in("aside.first") == right.index && !stored_has_file(wrong, name));
}

Test(stored_aside, a_snapshot_that_cannot_be_read_overwrites_nothing_and_stays)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    wrong = stored_begin(3) % RIG_NODES + 1;
    memory_fs_put(cluster.nodes[wrong].disk, "node", "node/aside.first", (const uint8_t *)"junk", 4);
    const struct dgraft_position right = save_and_load_wrongly();
    newest_name(name);
    use_faulty_disk();
    unreadable = name;
    force_save();
    cr_assert_not(stored_has_file(wrong, "aside.trusted") || stored_has_file(wrong, "aside.last"));
    restart();
    cr_assert_eq(index_in("aside.trusted"), right.index);
}

/* Returns the index of aside.trusted. The member's newest snapshot is a later trusted one. */
static dgraft_index set_two_aside(void)
{
    wrong = stored_begin(3) % RIG_NODES + 1;
    (void)save_and_load_wrongly();
    force_save();
    fall_behind();
    force_save();
    fall_behind();
    return index_in("aside.trusted");
}

Test(stored_aside, a_rename_that_is_repeated_overwrites_no_newer_file)
{
    char left[DGRAFT_SNAPSHOT_NAME_BYTES];
    (void)set_two_aside();
    newest_name(left);
    use_faulty_disk();
    renames_fail = true;
    force_save();
    renames_fail = false;
    fall_behind();
    const dgraft_index newer = newest().index;
    force_save();
    cr_assert(stored_has_file(wrong, left));
    restart();
    cr_assert(index_in("aside.trusted") == newer && !stored_has_file(wrong, left));
}

/* Nobody knows of the damage, and the header is whole. */
static void damage(const char *name)
{
    char path[MEMORY_PATH_BYTES];
    uint64_t size = 0;
    (void)snprintf(path, sizeof path, "node/%s", name);
    uint8_t *bytes = memory_fs_bytes(cluster.nodes[wrong].disk, path, &size);
    bytes[size - 1] ^= 1;
}

Test(stored_aside, a_damaged_snapshot_overwrites_no_whole_one)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    const dgraft_index whole = set_two_aside();
    newest_name(name);
    damage(name);
    force_save();
    cr_assert(index_in("aside.trusted") == whole && !stored_has_file(wrong, name));
    cr_assert(stored_has_logged(wrong, "not those that were written"), "%s", members[wrong].log);
}

Test(stored_aside, a_start_verifies_a_snapshot_before_it_overwrites_one)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    const dgraft_index whole = set_two_aside();
    newest_name(name);
    use_faulty_disk();
    renames_fail = true;
    force_save();
    renames_fail = false;
    stored_kill(wrong);
    damage(name);
    restart();
    cr_assert(index_in("aside.trusted") == whole && !stored_has_file(wrong, name));
}

Test(stored_aside, a_large_snapshot_is_verified_to_its_end)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    (void)set_two_aside();
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        members[id].padding = id == wrong ? 0 : 5 * 512 * 1024;
    }
    force_save();
    fall_behind();
    const dgraft_index whole = newest().index;
    force_save();
    cr_assert_eq(index_in("aside.trusted"), whole);
    fall_behind();
    newest_name(name);
    damage(name);
    force_save();
    cr_assert_eq(index_in("aside.trusted"), whole);
}

/* Version 0.3.0 gave that name to any second snapshot. */
Test(stored_aside, a_suspect_snapshot_does_not_overwrite_an_unmarked_aside_last)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    const dgraft_index right = set_two_aside();
    cr_assert_eq(disk()->ops->rename(disk(), "node/aside.trusted", "node/aside.last"), 0);
    force_save();
    restart();
    newest_name(name);
    force_save();
    cr_assert(index_in("aside.last") == right && !stored_has_file(wrong, name));
}
