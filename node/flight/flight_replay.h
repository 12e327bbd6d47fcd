/* The state of a replay, and the descriptions of its findings. Private to node. */
#ifndef DGRAFT_FLIGHT_REPLAY_H
#define DGRAFT_FLIGHT_REPLAY_H

#include "flight_codec.h"
#include "flight_reader.h"

struct replay {
    struct flight_reader reader;
    const struct dgraft_flight_visitor *visitor;
    struct dgraft_flight_summary *summary;
    uint64_t until;
    uint64_t fingerprint;  /* of this build */
    uint32_t others;       /* stretches of other builds, whose images cannot be used here */
    bool has_other_events; /* in a form that only another build can read */
    bool has_own_stretch;  /* one of this build */

    /* For the stretch. */
    void *core_memory;
    void *image; /* a block's image, for comparison */
    void *actions_memory;
    size_t core_bytes;
    struct dgraft_core *core; /* NULL: nothing can be replayed until a new stretch begins */
    struct dgraft_actions *actions;
    bool same_core;
    uint64_t start;
    uint64_t number; /* of the newest event */
    uint64_t chain;

    /* For the block. */
    struct flight_decoded decoded; /* the newest event */
    dgraft_time_ns now_ns;
    enum dgraft_status status;
    bool pending; /* the newest event's actions have not been compared */
    bool closed;
    bool goes_on; /* the next block of this start may begin with the core's current state */
};

/* The recorded results of a step. */
struct flight_recorded_actions {
    uint64_t status;
    uint64_t count;
    uint64_t kinds;
};

/* flight_describe.c: write the summary's text. */
void dgraft_flight_describe_actions(struct replay *replay, const struct flight_recorded_actions *recorded);
void dgraft_flight_describe_state(struct replay *replay);
void dgraft_flight_describe_rule(struct replay *replay, const char *rule);

#endif
