/* Decides whether the clusters in an archive have followed each other (stored_archive.h). */
#include "lineage.h"
#include "stored_archive.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <inttypes.h>
#include <stdlib.h>

/* A smaller difference of two clocks cannot be told from a restart of the archiver. */
#define LEAD_MIN_NS (60 * NS_PER_S)

/* Only a piece shows a folder's cluster, and its period. */
static bool has_piece(const struct stored_folders *folders, size_t place)
{
    return folders->items[place].files.last.sequence != 0;
}

static const struct dgraft_identity *identity_of(const struct stored_folders *folders, size_t place)
{
    return &folders->items[place].files.last.identity;
}

static bool is_same_cluster(const struct stored_folders *folders, size_t one, size_t other)
{
    return folders->names[one].fingerprint == folders->names[other].fingerprint;
}

const struct stored_folder *dgraft_stored_find_stranger(const struct stored_folders *folders, uint64_t fingerprint,
                                                        const struct dgraft_identity *identity)
{
    const struct stored_folder *newest = NULL;
    for (size_t i = 0; i < folders->count; i++) {
        if (!has_piece(folders, i)) {
            continue;
        }
        if (folders->names[i].fingerprint == fingerprint || lineage_shows(identity, identity_of(folders, i))) {
            return NULL;
        }
        newest = &folders->items[i];
    }
    return newest;
}

bool dgraft_stored_may_be_rival(const struct stored_folders *folders, uint64_t fingerprint, uint64_t log_time_ns)
{
    bool goes_on = false;
    for (size_t i = 0; i < folders->count; i++) {
        if (has_piece(folders, i) && folders->names[i].fingerprint == fingerprint) {
            return false;
        }
        goes_on = goes_on || folders->items[i].last.log_time_ns > log_time_ns;
    }
    return goes_on;
}

/* A restore may have gone either way: an operator can return to the old cluster, whose early folders then expire. */
static bool are_related(const struct stored_folders *folders, size_t one, size_t other)
{
    return is_same_cluster(folders, one, other) ||
           lineage_shows(identity_of(folders, one), identity_of(folders, other)) ||
           lineage_shows(identity_of(folders, other), identity_of(folders, one)) ||
           archive_name_needs_no_proof(&folders->names[dgraft_max_size(one, other)]);
}

/* Returns the time of a folder's last piece by the archiver's clock, or less if the archiver was stopped in between. */
static uint64_t ended_wall_ns(const struct stored_folders *folders, size_t place)
{
    const struct stored_folder *folder = &folders->items[place];
    return folders->names[place].time_s * NS_PER_S +
           dgraft_sub_or_zero(folder->files.last.run_ns, folder->began_run_ns);
}

/* Returns whether a cluster's clock was far ahead of that of one that was restored from it, perhaps for that reason. */
static bool was_ahead(const struct stored_folders *folders, size_t older, size_t newer)
{
    return lineage_shows(identity_of(folders, newer), identity_of(folders, older)) &&
           folders->items[older].files.last.through_ns + ended_wall_ns(folders, newer) >=
               folders->items[newer].files.last.through_ns + ended_wall_ns(folders, older) + LEAD_MIN_NS;
}

/* Returns whether a folder goes on after a later one of another cluster has begun. A restored cluster's clock may be a
 * little behind, but not behind the last entry of its files. So for an idle folder, the archiver's clock must agree. */
static bool overlap(const struct stored_folders *folders, size_t older, size_t newer)
{
    const struct stored_folder *one = &folders->items[older];
    const uint64_t begins_ns = folders->items[newer].begin.log_time_ns;
    const uint64_t named_ns = folders->names[newer].time_s * NS_PER_S;
    if (is_same_cluster(folders, older, newer) || begins_ns == 0) {
        return false;
    }

    const bool overlaps =
        one->last.log_time_ns > begins_ns || one->files.last.through_ns > dgraft_max(begins_ns, named_ns);
    return overlaps && (!was_ahead(folders, older, newer) || ended_wall_ns(folders, older) > named_ns + NS_PER_S);
}

static enum dgraft_status refuse_pair(const char *root, const struct stored_folders *folders, size_t one, size_t other,
                                      const char *relation, struct dgraft_why *why)
{
    return dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                          "%.100s has clusters that %s: \"%.40s\" up to folder %s, and \"%.40s\" up to folder %s; name "
                          "the folder that you mean, or move the other cluster's folders away",
                          root, relation, identity_of(folders, one)->cluster_name, folders->names[one].text,
                          identity_of(folders, other)->cluster_name, folders->names[other].text);
}

/* Returns the newest folder of the same cluster that can be restored, or else this one. */
static size_t find_newest(const struct stored_folders *folders, size_t place)
{
    for (size_t i = folders->count; i-- > 0;) {
        if (is_same_cluster(folders, i, place) && archive_folder_is_complete(&folders->items[i].files)) {
            return i;
        }
    }
    return place;
}

/* Sets `is_reached` for the folders that a chain of restores links with this one. `queue` has a place for each. */
static void reach_relatives(const struct stored_folders *folders, size_t from, bool *is_reached, size_t *queue)
{
    size_t queued = 0;
    queue[queued++] = from;
    is_reached[from] = true;
    for (size_t next = 0; next < queued; next++) {
        for (size_t i = 0; i < folders->count; i++) {
            if (!is_reached[i] && has_piece(folders, i) && are_related(folders, i, queue[next])) {
                queue[queued++] = i;
                is_reached[i] = true;
            }
        }
    }
}

static enum dgraft_status check_relatives(const char *root, const struct stored_folders *folders, size_t newest,
                                          struct dgraft_why *why)
{
    bool *is_reached = calloc(folders->count, sizeof *is_reached);
    size_t *queue = calloc(folders->count, sizeof *queue);
    enum dgraft_status status = DGRAFT_OK;
    if (is_reached == NULL || queue == NULL) {
        status = dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
    } else {
        reach_relatives(folders, newest, is_reached, queue);
        for (size_t i = newest; status == DGRAFT_OK && i-- > 0;) {
            if (!is_reached[i] && has_piece(folders, i)) {
                status = refuse_pair(root, folders, find_newest(folders, i), find_newest(folders, newest),
                                     "were not restored from each other", why);
            }
        }
    }

    free(is_reached);
    free(queue);
    return status;
}

enum dgraft_status dgraft_stored_check_succession(const char *root, const struct stored_folders *folders,
                                                  struct dgraft_why *why)
{
    size_t newest = folders->count;
    for (size_t newer = 0; newer < folders->count; newer++) {
        if (!has_piece(folders, newer)) {
            continue;
        }

        newest = newer;
        for (size_t older = 0; older < newer; older++) {
            if (overlap(folders, older, newer)) {
                return refuse_pair(root, folders, find_newest(folders, older), find_newest(folders, newer),
                                   "ran at the same time", why);
            }
        }
    }
    return newest != folders->count ? check_relatives(root, folders, newest, why) : DGRAFT_OK;
}
