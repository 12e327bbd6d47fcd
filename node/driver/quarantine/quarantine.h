/* Keeps a wrong state from spreading through snapshots (docs/decisions/0020-quarantine.md).
 *
 * A snapshot is suspect if it may hold a state that this node knows to be wrong. It is not sent or backed up. A marker
 * file names the entries after which the state was wrong, because a start would find nothing amiss with them.
 *
 * The snapshot that was the newest when the fault became known is kept, with the log after it: from these a corrected
 * program gets the right state. Only when the log grows too long is another one made, and the kept one set aside. */
#ifndef DGRAFT_NODE_QUARANTINE_H
#define DGRAFT_NODE_QUARANTINE_H

#include "applier.h"
#include "marker_files.h"

enum quarantine_stage {
    QUARANTINE_NONE = 0,
    QUARANTINE_KEEPS,  /* the state is wrong, and no snapshot is made */
    QUARANTINE_YIELDS, /* one may be made, and the kept one is then set aside */
    QUARANTINE_SAVES   /* that is done */
};

struct quarantine {
    struct base *base;
    struct log *log;
    struct jobs *jobs;
    struct applier *applier; /* knows from which entry on the state is wrong */
    enum quarantine_stage stage;
    struct suspect_snapshots suspects;
    struct suspect_snapshots marked; /* as last given to the marker file; changes only while no job is under way */
    dgraft_time_ns look_at_ns;       /* when to measure the log again */
    bool sets_aside;                 /* the job that publishes a snapshot is to keep the older one, */
    const char *set_aside_as;        /* and has given it this name; NULL: it has not */
};

/* The snapshots of this node, as far as they concern the quarantine. */
struct quarantine_saves {
    dgraft_index making; /* the last entry of the one that is being made; 0: none is */
    bool may_retry;      /* enough time has passed since the last one was begun */
    bool must_replace;   /* the newest one is damaged */
};

enum quarantine_demand {
    QUARANTINE_DEMANDS_NOTHING,
    QUARANTINE_DEMANDS_SAVE, /* the state is right again, and must replace a suspect snapshot */
    QUARANTINE_DEMANDS_ABORT /* the snapshot that is being made has a wrong state */
};

void dgraft_quarantine_open(struct quarantine *quarantine, struct applier *applier, struct jobs *jobs);
/* Reads the marker file, after the stored snapshot was loaded. Returns OK, or why it cannot be read. */
enum dgraft_status dgraft_quarantine_load(struct quarantine *quarantine, struct dgraft_why *why);
/* Returns whether no snapshot is made, because the state is wrong. */
bool dgraft_quarantine_holds(const struct quarantine *quarantine);
/* Returns whether the newest snapshot may hold a wrong state. */
bool dgraft_quarantine_withholds(const struct quarantine *quarantine);
/* Once a turn, before a snapshot may begin: begins or ends the quarantine. */
enum quarantine_demand dgraft_quarantine_tend(struct quarantine *quarantine, const struct quarantine_saves *saves);
/* Follows it, when its demand is met: allows a snapshot of the wrong state if there is no other way. */
void dgraft_quarantine_yield_if_due(struct quarantine *quarantine, const struct quarantine_saves *saves);
/* Plans a job that writes the marker file, if the suspects have changed. Returns whether it has. */
bool dgraft_quarantine_plan_mark(struct quarantine *quarantine);

/* The steps of a snapshot of this node that ends with entry `index`, in order: it is begun; the job that publishes it is
 * planned; that job has succeeded, and still runs; it has replaced the snapshot that ends with `replaced`. */
void dgraft_quarantine_begin_save(struct quarantine *quarantine, dgraft_index index);
void dgraft_quarantine_prepare_publish(struct quarantine *quarantine, dgraft_index index);
void dgraft_quarantine_set_aside(struct quarantine *quarantine);
void dgraft_quarantine_end_save(struct quarantine *quarantine, dgraft_index replaced);

#endif
