/* Makes and recognizes the names of a directory's files (file_names.h). */
#include "file_names.h"

#include "wire/posix/min_max.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NUMBER_DIGITS 16u
#define POSITION_MAX  UINT64_C(9999999999999999999) /* for index and term in a snapshot's name */

static const char *const METADATA_FILES[] = {
    DGRAFT_MOVED_FILE,   DGRAFT_MOVED_DRAFT,   DGRAFT_PROGRAM_FILE,     DGRAFT_ORIGIN_FILE,
    DGRAFT_CLUSTER_FILE, DGRAFT_APPLY_FILE,    DGRAFT_EXTRAS_FILE,      DGRAFT_EXTRAS_DRAFT,
    DGRAFT_SUSPECT_FILE, DGRAFT_SUSPECT_DRAFT, DGRAFT_ASIDE_FIRST_FILE, DGRAFT_ASIDE_LAST_FILE,
    DGRAFT_KEPT_FOLDER,  DGRAFT_MEMBERS_FILE,  DGRAFT_SESSIONS_FILE,    DGRAFT_LOST_FILE,
    DGRAFT_REBUILT_FILE, DGRAFT_REBUILT_DRAFT, DGRAFT_UNSAVED_FILE,     DGRAFT_EMPTY_FILE,
    DGRAFT_ASSUMED_FILE, DGRAFT_ASSUMED_DRAFT, DGRAFT_COPYING_FILE,     DGRAFT_ASIDE_TRUSTED_FILE,
    DGRAFT_EVENTS_FILE};

static bool has_prefix(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

static bool is_numbered(const char *name, const char *prefix)
{
    return has_prefix(name, prefix) && strlen(name) == strlen(prefix) + NUMBER_DIGITS &&
           strspn(name + strlen(prefix), "0123456789") == NUMBER_DIGITS;
}

static uint64_t number_after(const char *name, const char *prefix)
{
    return is_numbered(name, prefix) ? strtoull(name + strlen(prefix), NULL, 10) : 0;
}

void dgraft_segment_name(uint64_t sequence, char name[DGRAFT_SEGMENT_NAME_BYTES])
{
    (void)snprintf(name, DGRAFT_SEGMENT_NAME_BYTES, DGRAFT_SEGMENT_FORMAT, dgraft_min(sequence, DGRAFT_SEQUENCE_MAX));
}

void dgraft_kept_name(uint64_t sequence, char name[DGRAFT_KEPT_NAME_BYTES])
{
    char segment[DGRAFT_SEGMENT_NAME_BYTES];
    dgraft_segment_name(sequence, segment);
    (void)snprintf(name, DGRAFT_KEPT_NAME_BYTES, DGRAFT_KEPT_FOLDER "/%s", segment);
}

void dgraft_gap_name(uint64_t sequence, char name[DGRAFT_KEPT_NAME_BYTES])
{
    (void)snprintf(name, DGRAFT_KEPT_NAME_BYTES, DGRAFT_KEPT_FOLDER "/gap-%016" PRIu64,
                   dgraft_min(sequence, DGRAFT_SEQUENCE_MAX));
}

void dgraft_snapshot_name(struct dgraft_position position, char name[DGRAFT_SNAPSHOT_NAME_BYTES])
{
    (void)snprintf(name, DGRAFT_SNAPSHOT_NAME_BYTES, DGRAFT_SNAPSHOT_FORMAT, position.index, position.term);
}

void dgraft_spare_name(uint64_t number, char name[DGRAFT_SPARE_NAME_BYTES])
{
    (void)snprintf(name, DGRAFT_SPARE_NAME_BYTES, "%s%016" PRIu64,
                   (number & DGRAFT_SPARE_OLD) != 0 ? "spare-" : "spare.", number & ~DGRAFT_SPARE_OLD);
}

uint64_t dgraft_segment_sequence(const char *name)
{
    return number_after(name, "log-");
}

uint64_t dgraft_gap_sequence(const char *name)
{
    return number_after(name, "gap-");
}

struct dgraft_position dgraft_snapshot_named_loosely(const char *name)
{
    char *end = NULL;
    const dgraft_index index = has_prefix(name, "snapshot-") ? strtoull(name + strlen("snapshot-"), &end, 10) : 0;
    if (index == 0 || *end != '-') {
        return (struct dgraft_position){0, 0};
    }
    const dgraft_term term = strtoull(end + 1, &end, 10);
    return *end == '\0' ? (struct dgraft_position){index, term} : (struct dgraft_position){0, 0};
}

struct dgraft_position dgraft_snapshot_named(const char *name)
{
    const struct dgraft_position position = dgraft_snapshot_named_loosely(name);
    const bool valid = position.term != 0 && position.term <= POSITION_MAX && position.index <= POSITION_MAX;
    char expected[DGRAFT_SNAPSHOT_NAME_BYTES];
    dgraft_snapshot_name(position, expected);
    return valid && strcmp(name, expected) == 0 ? position : (struct dgraft_position){0, 0};
}

uint64_t dgraft_spare_number(const char *name)
{
    const char *prefix = dgraft_spare_name_is_old(name) ? "spare-" : "spare.";
    return strcmp(name, DGRAFT_SPARE_DRAFT) == 0 ? UINT64_MAX : number_after(name, prefix);
}

bool dgraft_spare_name_is_old(const char *name)
{
    return has_prefix(name, "spare-");
}

bool dgraft_name_is_segment(const char *name)
{
    return is_numbered(name, "log-");
}

static bool equals(const char *name, const char *other)
{
    return strcmp(name, other) == 0;
}

static bool matches_metadata(const char *name, bool (*matches)(const char *, const char *))
{
    for (size_t i = 0; i < sizeof METADATA_FILES / sizeof METADATA_FILES[0]; i++) {
        if (matches(name, METADATA_FILES[i])) {
            return true;
        }
    }
    return false;
}

static bool is_rescue_copy(const char *name)
{
    return has_prefix(name, DGRAFT_REPLACED_PREFIX) || has_prefix(name, DGRAFT_ASIDE_STATE_PREFIX) ||
           has_prefix(name, DGRAFT_ASIDE_LOG_PREFIX);
}

bool dgraft_name_is_metadata(const char *name)
{
    return matches_metadata(name, equals) || is_rescue_copy(name);
}

bool dgraft_name_resembles_segment(const char *name)
{
    return has_prefix(name, "log-0");
}

bool dgraft_name_resembles_snapshot(const char *name)
{
    return has_prefix(name, "snapshot-0");
}

bool dgraft_name_is_restored(const char *name)
{
    return dgraft_name_is_segment(name) || dgraft_snapshot_named(name).index != 0 || dgraft_spare_number(name) != 0 ||
           equals(name, DGRAFT_PROGRAM_FILE) || equals(name, DGRAFT_ORIGIN_FILE);
}

bool dgraft_name_is_left_by_restore(const char *name)
{
    return dgraft_name_is_restored(name) || equals(name, DGRAFT_STATE_FILE) || equals(name, DGRAFT_STATE_DRAFT) ||
           equals(name, DGRAFT_LOCK_FILE) || equals(name, DGRAFT_SNAPSHOT_DRAFT) ||
           equals(name, DGRAFT_SNAPSHOT_PART_FILE) || matches_metadata(name, equals);
}

bool dgraft_name_is_reserved(const char *name)
{
    return has_prefix(name, "log-") || has_prefix(name, "snapshot") || has_prefix(name, "spare") ||
           has_prefix(name, DGRAFT_PROGRAM_FILE) || has_prefix(name, DGRAFT_ORIGIN_FILE) ||
           has_prefix(name, DGRAFT_STATE_FILE) || has_prefix(name, DGRAFT_LOCK_FILE) ||
           has_prefix(name, DGRAFT_RESTORE_FOLDER) || is_rescue_copy(name) || matches_metadata(name, has_prefix);
}
