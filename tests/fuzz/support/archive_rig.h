/* An archiver that follows small_cluster.h, into the directory "a" of a disk in memory. The linker replaces its client,
 * so the target sees each answer first. */
#ifndef ARCHIVE_RIG_H
#define ARCHIVE_RIG_H

#include "small_cluster.h"
#include "tools/common/archive/archiver.h"

struct archive_rig {
    struct small_cluster cluster;
    struct memory_fs *disk;
    struct node_system system;
    struct archiver archiver;
    void (*alter)(uint8_t *answer, size_t *size); /* optional: may change an answer, or shorten it */
    uint64_t sequence;
    struct client_request *waiting[2]; /* for "now", and for a page */
    uint64_t sequences[2];
};

extern struct archive_rig rig;

/* Node 1 leads when this returns. */
void archive_rig_open(void);
void archive_rig_close(void);

/* Stores a value of so many bytes, at most 3,000, under a key of one byte. */
void archive_rig_put(uint8_t key, size_t size);

/* Gives node 1 or 2 a request for the log. Its answer must be valid. */
void archive_rig_ask(dgraft_node_id node, uint64_t client, uint64_t sequence, const uint8_t *payload, size_t size);

/* Runs the cluster and the archiver. */
void archive_rig_pass(dgraft_time_ns duration_ns);

/* Has the leader make a snapshot, and offers that to the archiver. */
void archive_rig_back_up(void);

#endif
