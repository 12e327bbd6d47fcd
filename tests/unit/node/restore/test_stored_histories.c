/* Which clusters of an archive count as successors, by their lineage and their periods. */
#include "node/restore/lineage.h"
#include "node/restore/stored_archive.h"
#include "wire/posix/time_units.h"

#include <criterion/criterion.h>

#define FIRST UINT64_C(0x1234567890abcdef)
#define HOUR  UINT64_C(3600)

static struct stored_folder items[3];
static struct archive_name names[3];
static struct stored_folders folders = {.items = items, .names = names};

static uint64_t restored_from(uint64_t cluster, uint64_t number)
{
    return lineage_add(number, cluster);
}

/* Adds a folder of an hour. It begins at these seconds, by the archiver's clock and by the cluster's. */
static void add_folder(uint64_t cluster, uint64_t wall_s, uint64_t log_s)
{
    const uint64_t end_ns = (log_s + HOUR) * NS_PER_S;
    names[folders.count] = (struct archive_name){.time_s = wall_s, .fingerprint = cluster, .salt = 2};
    items[folders.count++] = (struct stored_folder){
        .files.last = {.sequence = 9, .identity.cluster = cluster, .through_ns = end_ns, .run_ns = HOUR * NS_PER_S},
        .begin.log_time_ns = log_s * NS_PER_S,
        .last.log_time_ns = end_ns};
}

static bool is_succession(void)
{
    struct dgraft_why why;
    return dgraft_stored_check_succession("a", &folders, &why) == DGRAFT_OK;
}

Test(histories, clusters_are_linked_through_their_common_source)
{
    add_folder(restored_from(FIRST, 1), 10 * HOUR, 10 * HOUR);
    add_folder(restored_from(FIRST, 3), 12 * HOUR, 12 * HOUR);
    cr_assert_not(is_succession());
    add_folder(FIRST, 14 * HOUR, 14 * HOUR);
    cr_assert(is_succession());
}

Test(histories, a_restore_may_correct_a_clock_that_was_ahead)
{
    add_folder(FIRST, 10 * HOUR, 5000 * HOUR);
    add_folder(restored_from(FIRST, 1), 12 * HOUR, 12 * HOUR);
    cr_assert(is_succession());
}

Test(histories, a_clock_that_was_ahead_excuses_no_overlap)
{
    add_folder(FIRST, 10 * HOUR, 5000 * HOUR);
    add_folder(restored_from(FIRST, 1), 10 * HOUR + 600, 10 * HOUR + 600);
    cr_assert_not(is_succession());
}

static bool is_followed(uint64_t fingerprint, uint64_t cluster, uint64_t disk_id)
{
    const struct dgraft_identity identity = {.cluster = cluster, .store = disk_id};
    return dgraft_stored_find_stranger(&folders, fingerprint, &identity) == NULL;
}

Test(histories, only_the_archives_clusters_and_their_children_are_followed)
{
    cr_assert(is_followed(7, 7, 7));
    add_folder(FIRST, 10 * HOUR, 10 * HOUR);
    cr_assert(is_followed(FIRST, FIRST, 7));
    cr_assert(is_followed(7, restored_from(FIRST, 1), 7));
    cr_assert(is_followed(7, 7, restored_from(FIRST, 1)));
    cr_assert_not(is_followed(7, FIRST, 7));
    cr_assert_not(is_followed(7, restored_from(restored_from(FIRST, 1), 1), 7));
}
