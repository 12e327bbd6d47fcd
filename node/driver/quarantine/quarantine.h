/* Remembers that a state cannot be trusted, and keeps it from spreading (docs/decisions/0020-quarantine.md).
 *
 * Invariants: there is a stage only while the state has diverged. While no job is under way, the marks name the suspect
 * snapshots, or their write has failed.
 *
 *   the state was         a start then       until                              the mark
 *   outvoted by digests   goes on with it    a majority has it                  suspect.mark
 *   outvoted by results   goes on with it    it is rebuilt from trusted files   suspect.mark
 *   loaded wrongly        loads again        a load gives the saved digest      lost.mark
 *   reported as lost      loads again        the same, or it is cleared         lost.mark, then rebuilt.mark
 *
 * A snapshot is suspect if it may hold a diverged state. Its header says so, or only suspect.mark in an older
 * directory. It is neither backed up nor sent. One from a trusted member stays trusted beside a diverged state that was
 * not loaded from it. A suspect one makes any state suspect, because it has the sessions, too.
 *
 * The snapshot that was the newest when the fault became known is kept, with the log after it: from these a corrected
 * program gets the right state. Only when the log grows too long is another one made, and the kept one set aside. */
#ifndef DGRAFT_NODE_QUARANTINE_H
#define DGRAFT_NODE_QUARANTINE_H

#include "node/directory/marker_files.h"
#include "node/driver/apply/applier.h"
#include "storage/backup/backup_file.h"

enum quarantine_stage {
    QUARANTINE_NONE = 0,
    QUARANTINE_KEEPS,  /* the state has diverged, and no snapshot is made */
    QUARANTINE_YIELDS, /* one may be made, and the kept one is then set aside */
    QUARANTINE_SAVES   /* that is done, and the newest one is suspect */
};

/* What the files say, or are about to. It changes only while no job is under way. */
struct quarantine_markers {
    struct suspect_snapshots suspects; /* as last given to the marker file */
    dgraft_index header;               /* the same for the header of the snapshot that ends here */
    bool failed;                       /* the last job, so they may say less */
    dgraft_time_ns retry_at_ns;        /* when to write again after a failure */
};

/* For the job that publishes a snapshot. */
struct quarantine_publish {
    enum dgraft_snapshot_draft which;
    bool suspect;
    struct suspect_snapshots suspects; /* for the marker file; all zero: it stays as it is */
    bool sets_aside;                   /* the job is to keep the older snapshot */
    int aside_result;                  /* from dgraft_backup_file_set_aside, like the name */
    char aside_name[DGRAFT_SNAPSHOT_NAME_BYTES];
};

/* The verification of the snapshot that is about to be set aside. */
struct quarantine_older {
    dgraft_index draft; /* the last entry of the snapshot that waits for it; 0: none does */
    bool is_done;
    enum dgraft_status status;
};

struct quarantine {
    struct base *base;
    struct log *log;
    struct peers *peers;
    struct jobs *jobs;
    struct applier *applier; /* knows from which entry on the state has diverged */
    enum quarantine_stage stage;
    struct suspect_snapshots suspects;
    struct quarantine_markers markers;
    struct quarantine_publish publish;
    struct quarantine_older older;
    dgraft_index unloaded; /* the newest snapshot, if a trusted member has sent it and it was not loaded; otherwise 0 */
    dgraft_time_ns next_check_ns;                          /* when to measure the log again */
    dgraft_time_ns received_at_ns;                         /* when a snapshot last arrived */
    dgraft_time_ns withheld_at_ns[DGRAFT_NODE_ID_MAX + 1]; /* when each node last needed the suspect snapshot */
};

/* The snapshots of this node, as far as they concern the quarantine. */
struct quarantine_saves {
    dgraft_index making; /* the last entry of the one that is being made; 0: none is */
    bool must_replace;   /* the newest one is damaged */
};

enum quarantine_demand {
    QUARANTINE_DEMANDS_NOTHING,
    QUARANTINE_DEMANDS_SAVE, /* the state is right again, and must replace a suspect snapshot */
    QUARANTINE_DEMANDS_ABORT /* the snapshot that is being made has a diverged state */
};

/* quarantine.c */

void dgraft_quarantine_open(struct quarantine *quarantine, struct applier *applier, struct jobs *jobs);
const char *dgraft_quarantine_check(const struct quarantine *quarantine);
static inline dgraft_index dgraft_quarantine_newest(const struct quarantine *quarantine)
{
    return dgraft_storage_snapshot(quarantine->log->storage).position.index;
}
/* Adds the snapshot that ends with this entry to the suspect ones. */
void dgraft_quarantine_suspect(struct quarantine *quarantine, dgraft_index index);
/* Called when the state was cleared, was taken from the newest snapshot, or goes on from it: distrusts it if it may be
 * wrong, or go wrong again. */
void dgraft_quarantine_note_loaded(struct quarantine *quarantine);
/* Returns whether no snapshot is made, because the state has diverged. */
bool dgraft_quarantine_holds(const struct quarantine *quarantine);
/* Returns whether a routine snapshot waits, because the state is disputed. From the older one and the log, a member
 * that was down can still compute the right state. */
bool dgraft_quarantine_defers_routine(const struct quarantine *quarantine);
/* Returns whether the newest snapshot may hold a diverged state. */
bool dgraft_quarantine_withholds(const struct quarantine *quarantine);
/* Returns whether it must not be sent. That also holds if its load has differed, because `save` may have the bug; and
 * if it may hold a disputed state, because the copy would decide the dispute. */
bool dgraft_quarantine_forbids_sending(const struct quarantine *quarantine);
/* A chore, before a snapshot may begin: begins or ends the quarantine. */
enum quarantine_demand dgraft_quarantine_tick(struct quarantine *quarantine, const struct quarantine_saves *saves);
/* Follows it, when its demand is met: allows a snapshot of the diverged state if there is no other way. */
void dgraft_quarantine_yield_if_due(struct quarantine *quarantine, const struct quarantine_saves *saves);

/* quarantine_publish.c */

/* The steps of a snapshot that ends with entry `index`, in order: this node begins it; the job that publishes it is to
 * be planned, which must wait if the answer is false, because they have planned another; that job has succeeded, and
 * still runs; it has replaced the snapshot that ends with `replaced`. */
void dgraft_quarantine_begin_save(struct quarantine *quarantine, dgraft_index index);
bool dgraft_quarantine_prepare_own(struct quarantine *quarantine, dgraft_index index);
void dgraft_quarantine_prepare_received(struct quarantine *quarantine, dgraft_index index);
void dgraft_quarantine_set_aside(struct quarantine *quarantine);
void dgraft_quarantine_end_publish(struct quarantine *quarantine, dgraft_index replaced);

/* quarantine_markers.c */

/* Reads which snapshots are suspect, at a start and before a snapshot is loaded. Returns OK, or why they cannot be read. */
enum dgraft_status dgraft_quarantine_recall(struct quarantine *quarantine, const struct dgraft_found *found,
                                            struct dgraft_why *why);
/* A chore: removes the mark of a stored state that was replaced, and found to be right. */
void dgraft_quarantine_confirm(struct quarantine *quarantine);
/* Plans a job that writes the marks of the suspect snapshots, if they have changed. Returns whether it has. */
bool dgraft_quarantine_plan_marker(struct quarantine *quarantine);
/* In the job that publishes a snapshot, before that: notes whether it is suspect. Returns OK, FULL or IO. */
enum dgraft_status dgraft_quarantine_mark_draft(struct quarantine *quarantine, struct dgraft_why *why);

/* quarantine_peers.c */

/* Call it when a node needs a snapshot that must not be sent. Tells that node why it gets none. */
void dgraft_quarantine_withhold_from(struct quarantine *quarantine, dgraft_node_id id);
/* Return the members from which this node withholds its snapshot, and one that withholds its own from this node. */
dgraft_node_set dgraft_quarantine_waiting(const struct quarantine *quarantine);
dgraft_node_id dgraft_quarantine_withheld_by(const struct quarantine *quarantine);

#endif
