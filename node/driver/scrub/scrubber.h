/* Scrubbing: reads a little of the stored data now and then, so that damage is found while other nodes still have the
 * data. It uses the files only if no other work needs them. Damage is handled as if a normal read had found it. */
#ifndef DGRAFT_NODE_SCRUBBER_H
#define DGRAFT_NODE_SCRUBBER_H

#include "node/driver/snapshot/snapshotter.h"

struct scrubber {
    struct base *base;
    struct log *log;
    struct jobs *jobs;
    struct snapshotter *snapshotter; /* replaces a damaged snapshot */
    dgraft_time_ns at_ns;            /* earliest time for the next step */
    uint64_t found;                  /* how many steps have found damage */
};

void dgraft_scrubber_open(struct scrubber *scrubber, struct snapshotter *snapshotter);
/* Plans a step as a job, if it is time for one. Returns whether it has. */
bool dgraft_scrubber_plan(struct scrubber *scrubber);
/* Returns when the next step is due; UINT64_MAX: there is none, or other work on files is under way. */
dgraft_time_ns dgraft_scrubber_wake_at(const struct scrubber *scrubber);

#endif
