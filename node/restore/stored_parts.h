/* What stored_state.c, stored_base.c, stored_refusal.c and verdict.c share. */
#ifndef DGRAFT_NODE_STORED_PARTS_H
#define DGRAFT_NODE_STORED_PARTS_H

#include "node/state/sessions.h"
#include "restore_finish.h"

#include <dgraft/history.h>
#include <dgraft/log_walk.h>

enum { ENTRY_TEXT_BYTES = 80 };

/* A snapshot with which the loading may begin. */
struct start_snapshot {
    struct dgraft_snapshot snapshot; /* index 0: no snapshot */
    char path[1024];
    int file; /* -1: not open */
    uint64_t log_time_ns;
    uint64_t disks[DGRAFT_MEMBERS_MAX]; /* of its members; 0: not named */
    struct dgraft_why suspect;          /* as in struct dgraft_stored_state */
};

struct stored {
    struct dgraft_fs *fs;
    const struct dgraft_stored_source *source;
    const struct dgraft_state_machine *machine;
    struct dgraft_stored_state *state;
    struct sessions sessions;
    struct start_snapshot own; /* the newest intact snapshot in source->path */
    struct start_snapshot backup;
    struct load_observer *observer; /* may be NULL */
    struct dgraft_history_view view;
    struct dgraft_walk *span; /* entries before a gap, which are applied instead of the log's; NULL: none are */
    dgraft_index needed;      /* the kept segments are read from this entry on; 0: they are not */
    dgraft_index inherited;   /* the last index that a restore gave to the directory; 0: none */
    dgraft_index proven;      /* the backup shows that the entries up to this one are committed */
    bool again;               /* `needed` has just been set */
    bool is_archive; /* the source is a folder of an archive, and stored_archive.c judges where the load has ended */
    bool newer;
    bool changed;      /* a command was applied after the snapshot */
    dgraft_index gone; /* the node removed this entry before it was read: only a snapshot holds it; 0: none */
};

static inline bool has_limit(const struct dgraft_stored_source *source)
{
    return source->last_index != 0 || source->last_time_ns != 0;
}

static inline bool within_limits(const struct dgraft_stored_source *source, dgraft_index index, uint64_t time_ns)
{
    return (source->last_index == 0 || index <= source->last_index) &&
           (source->last_time_ns == 0 || time_ns <= source->last_time_ns);
}

/* Reads one entry. Returns false if the log lacks it, or it cannot be read. */
static inline bool read_entry(struct dgraft_walk *walk, dgraft_index index, struct dgraft_walk_step *step)
{
    struct dgraft_why unread;
    dgraft_walk_seek(walk, index);
    return dgraft_walk_next(walk, step, &unread) == DGRAFT_OK && step->what == DGRAFT_WALKED_ENTRY &&
           step->first == index;
}

/* Writes an entry's index and time for a message. Returns text. */
const char *dgraft_stored_entry_text(dgraft_index index, uint64_t time_ns, char text[ENTRY_TEXT_BYTES]);
void dgraft_stored_close_base(struct stored *stored, struct start_snapshot *base);

/* stored_refusal.c: each of these writes a cause and its remedy, and returns the error. */

/* The wanted time is before `first`, which is the cluster's first entry that has a time. */
enum dgraft_status dgraft_stored_refuse_unborn(const struct stored *stored, const struct dgraft_record *first,
                                               struct dgraft_why *why);
/* The wanted point is before the source's snapshot, and there is no log before that. */
enum dgraft_status dgraft_stored_refuse_early(const struct stored *stored, struct dgraft_why *why);
/* The wanted index is after the source's end. */
enum dgraft_status dgraft_stored_refuse_late(const struct stored *stored, struct dgraft_why *why);
/* The directory's log does not lead from any snapshot or backup to the wanted point. */
enum dgraft_status dgraft_stored_refuse_point(const struct stored *stored, struct dgraft_why *why);
/* The backup has the number `cluster`, and the source another one. */
enum dgraft_status dgraft_stored_refuse_cluster(const struct stored *stored, uint64_t cluster, struct dgraft_why *why);
/* The backup has the cluster's number, but the log contradicts it. */
enum dgraft_status dgraft_stored_refuse_history(const struct stored *stored, struct dgraft_why *why);

/* Loads the newest snapshot within the limits, or nothing if the log can be applied from entry 1. If that takes kept
 * segments, it only sets `needed`, and fails: the files must be opened again. */
enum dgraft_status dgraft_stored_load_base(struct stored *stored, struct dgraft_walk *walk, struct dgraft_why *why);

/* Only loads the snapshot at own.path, which an inspection has found intact, and compares the state with its saved
 * digest. */
enum dgraft_status dgraft_stored_check_own(struct stored *stored, struct dgraft_why *why);

#endif
