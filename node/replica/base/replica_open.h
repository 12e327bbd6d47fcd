/* Opens a replica for a program of this project, which knows more about its member than replica.h can say. */
#ifndef REPLICA_OPEN_H
#define REPLICA_OPEN_H

#include <dgraft/replica.h>
#include <dgraft/storage.h>

enum replica_past {
    REPLICA_PAST_UNKNOWN = 0,
    /* A missing directory is only made for a cluster that exists. The member never forms one, and keeps new members from
     * forming one with it. */
    REPLICA_PAST_HAS_RUN,
    REPLICA_PAST_BEGAN_EMPTY /* the directory exists, and the program never begins with data of its own */
};

struct replica_extras {
    enum replica_past past;
    struct dgraft_storage_reserve reserve; /* for the log; all zero: none */
    bool makes_room;                       /* its `load_from` frees the old state's space itself, if that helps */
    bool is_past_bookmark; /* the state may have later commands than its bookmark says, as after a crash */
    /* As in struct dgraft_machine_ahead (machine_stream.h); NULL and 0: none. */
    dgraft_index ahead_to;
    enum dgraft_status (*keep_ahead)(void *keeper, struct dgraft_why *why);
    void *keeper;
};

/* As dgraft_replica_open. After a failure, the code in `why` is FULL if a file has found no room. */
struct dgraft_replica *dgraft_open_replica(const struct dgraft_replica_options *options,
                                           const struct replica_extras *extras, struct dgraft_why *why);

#endif
