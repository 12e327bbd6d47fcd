/* Nodes 1 and 2 of three voters, with raftd's store, whose disks, network and clock are in memory. Node 3 never runs. */
#ifndef SMALL_CLUSTER_H
#define SMALL_CLUSTER_H

#include "tests/unit/storage/memory_fs.h"
#include "tools/common/kv/kv_store.h"

#include <dgraft/driver.h>

enum { SMALL_CLUSTER = 77, SMALL_NODES = 2, SMALL_STORE = 1000 /* plus a node's id: its disk id */ };

#define SMALL_MS UINT64_C(1000000)

struct small_node {
    struct dgraft_driver_options options; /* the caller may set the handlers before small_cluster_start */
    struct memory_fs *disk;               /* with the directory "node" */
    struct kv *kv;
    struct dgraft_driver *driver;
    bool paused;
};

struct small_cluster {
    struct dgraft_memory_hub *hub;
    struct small_node nodes[SMALL_NODES];
    dgraft_time_ns now_ns;
};

void small_cluster_init(struct small_cluster *cluster);
void small_cluster_start(struct small_cluster *cluster);

/* Lets time pass, and runs the nodes that are not paused. Node 1 leads after 400 ms. Aborts if the stores differ. */
void small_cluster_pass(struct small_cluster *cluster, dgraft_time_ns duration_ns);

void small_cluster_close(struct small_cluster *cluster);

#endif
