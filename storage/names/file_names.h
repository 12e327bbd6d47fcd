/* The names of the files in a node's directory (docs/log-format.md). A draft is renamed when it is durable. */
#ifndef DGRAFT_FILE_NAMES_H
#define DGRAFT_FILE_NAMES_H

#include <dgraft/types.h>
#include <inttypes.h>

#define DGRAFT_STATE_FILE         "state" /* created last: a directory without it is not valid */
#define DGRAFT_STATE_DRAFT        "state.new"
#define DGRAFT_LOCK_FILE          "lock"
#define DGRAFT_SEGMENT_FORMAT     "log-%016" PRIu64                     /* sequence */
#define DGRAFT_SNAPSHOT_FORMAT    "snapshot-%016" PRIu64 "-%016" PRIu64 /* index, term */
#define DGRAFT_SNAPSHOT_DRAFT     "snapshot.new"
#define DGRAFT_SNAPSHOT_PART_FILE "snapshot.part" /* a snapshot that is being received */
#define DGRAFT_SPARE_DRAFT        "spare.new"
#define DGRAFT_MOVED_FILE         "moved"
#define DGRAFT_MOVED_DRAFT        "moved.new"
#define DGRAFT_PROGRAM_FILE       "program.mark" /* also public, in program.h; the compiler compares the two */
#define DGRAFT_ORIGIN_FILE        "origin.mark"
#define DGRAFT_MEMBERS_FILE       "members.mark"
#define DGRAFT_SESSIONS_FILE      "sessions.cache"
#define DGRAFT_EVENTS_FILE        "events.cache"
#define DGRAFT_LOST_FILE          "lost.mark"
#define DGRAFT_REBUILT_FILE       "rebuilt.mark"
#define DGRAFT_REBUILT_DRAFT      "rebuilt.mark.new"
#define DGRAFT_UNSAVED_FILE       "unsaved.mark"
#define DGRAFT_COPYING_FILE       "copying.mark" /* reserved: only version 0.4.0 wrote it */
#define DGRAFT_EMPTY_FILE         "empty.mark"
#define DGRAFT_CLUSTER_FILE       "cluster.mark"
#define DGRAFT_APPLY_FILE         "apply.mark"
#define DGRAFT_EXTRAS_FILE        "extras.mark"
#define DGRAFT_EXTRAS_DRAFT       "extras.mark.new"
#define DGRAFT_SUSPECT_FILE       "suspect.mark"
#define DGRAFT_SUSPECT_DRAFT      "suspect.mark.new"
#define DGRAFT_REPLACED_PREFIX    "replaced-"   /* backups of states that a start has replaced */
#define DGRAFT_ASIDE_FIRST_FILE   "aside.first" /* snapshots that a node with a diverged state has set aside */
#define DGRAFT_ASIDE_TRUSTED_FILE "aside.trusted"
#define DGRAFT_ASIDE_LAST_FILE    "aside.last"
#define DGRAFT_ASIDE_STATE_PREFIX "aside.state-" /* copies of states and logs, which only version 0.4.0 made */
#define DGRAFT_ASIDE_LOG_PREFIX   "aside-log-"
#define DGRAFT_ASSUMED_FILE       "assumed.mark" /* reserved: only version 0.4.0 wrote it */
#define DGRAFT_ASSUMED_DRAFT      "assumed.mark.new"
#define DGRAFT_KEPT_FOLDER        "kept" /* segments that the log has dropped */
#define DGRAFT_KEPT_CLOCK_FILE    DGRAFT_KEPT_FOLDER "/clock"
#define DGRAFT_RESTORE_FOLDER     "partial"

/* Space for a name with its terminating zero. */
#define DGRAFT_SEGMENT_NAME_BYTES  24u
#define DGRAFT_SNAPSHOT_NAME_BYTES 56u
#define DGRAFT_KEPT_NAME_BYTES     (DGRAFT_SEGMENT_NAME_BYTES + sizeof DGRAFT_KEPT_FOLDER)
#define DGRAFT_SPARE_NAME_BYTES    32u

#define DGRAFT_SEQUENCE_MAX UINT64_C(9999999999999999)
#define DGRAFT_SPARE_OLD    (UINT64_C(1) << 63) /* in a spare's number: it is named as by versions 0.1.0 and 0.1.1 */

void dgraft_segment_name(uint64_t sequence, char name[DGRAFT_SEGMENT_NAME_BYTES]);
void dgraft_kept_name(uint64_t sequence, char name[DGRAFT_KEPT_NAME_BYTES]); /* with its folder */
void dgraft_gap_name(uint64_t sequence, char name[DGRAFT_KEPT_NAME_BYTES]);  /* the same */
void dgraft_snapshot_name(struct dgraft_position position, char name[DGRAFT_SNAPSHOT_NAME_BYTES]);
void dgraft_spare_name(uint64_t number, char name[DGRAFT_SPARE_NAME_BYTES]);

/* Returns the sequence in a segment's name; 0 if it is not one. */
uint64_t dgraft_segment_sequence(const char *name);

/* The same for the empty file which says that the log restarts in a kept segment. */
uint64_t dgraft_gap_sequence(const char *name);

/* Return the position in a snapshot's name; {0,0} if it is not one. The second accepts numbers of any width. */
struct dgraft_position dgraft_snapshot_named(const char *name);
struct dgraft_position dgraft_snapshot_named_loosely(const char *name);

/* Returns the number in a spare's name; 0 if it is not one; UINT64_MAX for one that is being filled. */
uint64_t dgraft_spare_number(const char *name);

bool dgraft_spare_name_is_old(const char *name);
bool dgraft_name_is_segment(const char *name);         /* of any sequence, even 0 */
bool dgraft_name_is_metadata(const char *name);        /* a marker file, `moved`, their drafts, copies, `kept` */
bool dgraft_name_is_restored(const char *name);        /* a file that a restore makes, except `state` and `lock` */
bool dgraft_name_is_left_by_restore(const char *name); /* those too, and the drafts of one that was interrupted */

/* These compare only how a name begins, so they also accept a copy with a suffix. */
bool dgraft_name_resembles_segment(const char *name);
bool dgraft_name_resembles_snapshot(const char *name);
bool dgraft_name_is_reserved(const char *name); /* any file of a node */

/* Returns whether the path is, or would be, a file of a node's directory. Any other file there may be a backup. */
bool dgraft_path_is_reserved(const char *path);

/* Ends the listing of a directory at its first name, for a caller that only asks whether the directory exists. */
static inline int dgraft_stop_listing(void *context, const char *name)
{
    (void)context, (void)name;
    return 1;
}

#endif
