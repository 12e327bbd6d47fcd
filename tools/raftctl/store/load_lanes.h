/* The requests that `raftctl load` has under way, and which further one may join them. */
#ifndef LOAD_LANES_H
#define LOAD_LANES_H

#include "node/client/kv/kv_frontend.h"

#include <uthash.h>

/* A request, and its file or pair. The owner sets the first four fields; of `ask`, only the kind and the size. */
struct lane {
    struct client_request ask;
    uint8_t *payload; /* from malloc, like the path and the lane itself */
    char *path;
    uint64_t file_bytes;

    struct lanes *lanes;
    struct client_link ended_link;
    UT_hash_handle hh;
};

struct lanes {
    struct lane *by_key;
    struct client_link ended;
    unsigned count; /* that have begun, and were not taken */
    unsigned large_count;
    uint64_t bytes;
};

void load_lanes_init(struct lanes *lanes);

/* Begins a lane's request, and takes the lane. Returns false if it must wait until others have ended. */
bool load_lanes_begin(struct lanes *lanes, struct client_engine *client, struct lane *lane);

/* Gives a lane back whose request has ended; NULL: none has. */
struct lane *load_lanes_take_ended(struct lanes *lanes);

/* NULL is ignored. */
void load_lane_free(struct lane *lane);

#endif
