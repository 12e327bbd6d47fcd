/* Members of a program with a state on a disk, in the cluster of driver_rig.h. The code between the program's functions
 * and the driver is the real one. The state counts commands, and each result is that count. */
#ifndef STORED_RIG_H
#define STORED_RIG_H

#include "node/replica/replica_top.h"
#include "tests/unit/node/driver/driver_rig.h"

struct stored_data {
    uint64_t count;
    uint64_t error; /* not 0: the state is wrong */
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
};

enum stored_save { SAVE_WORKS, SAVE_FAILS, SAVE_LATER, SAVE_LATER_WITH_PROGRESS };

struct stored_member {
    struct dgraft_replica replica;
    struct replica_operating operating;
    struct dgraft_replica_options program; /* of its next start */
    struct stored_data disk;               /* as of the last commit */
    struct stored_data now;
    bool may_predate_log; /* as dgraft_replica_open sets it */
    struct dgraft_machine_ahead ahead;
    bool in_batch;
    bool is_full; /* commits fail */
    bool apply_is_bad;
    bool load_is_bad;
    bool load_lacks_room;
    unsigned clears_to_fit; /* a load lacks room until `clear` was called so many times more */
    enum stored_save save;
    uint32_t padding; /* bytes that it saves besides */
    bool tells_size;
    unsigned saves;    /* calls so far */
    unsigned replaced; /* by `load` or `clear` */
    unsigned roll_backs;
    char log[16384];
};

struct stored_call {
    int ends;
    enum dgraft_replica_end end;
    struct dgraft_replica_result result;
    uint64_t count; /* the result of a command, or what a read has seen */
};

extern struct rig_cluster cluster;
extern struct stored_member members[RIG_NODES + 1];

/* Makes a cluster, with snapshots only on request and no log before them. None of its members is started. */
void stored_open(uint32_t count);
/* The same, and runs it until a command is done. Returns the leader. */
dgraft_node_id stored_begin(uint32_t count);
void stored_close(void);

enum dgraft_status stored_try_start(dgraft_node_id id, struct dgraft_why *why);
/* Both kill the member first if it runs, as by a power failure that spares the state. */
void stored_start(dgraft_node_id id);
void stored_kill(dgraft_node_id id);

/* `earlier` NULL: the command is new. */
void stored_submit(struct stored_call *call, dgraft_node_id id, const struct stored_call *earlier, unsigned timeout_ms);
enum dgraft_replica_end stored_await(const struct stored_call *call, unsigned ms);
void stored_add(dgraft_node_id id, unsigned commands);
enum dgraft_replica_end stored_read_locally(dgraft_node_id id, uint64_t *count);
void stored_save(dgraft_node_id id);

/* Runs until a member's state has this count, and fails after so many milliseconds. */
void stored_await_count(dgraft_node_id id, uint64_t count, unsigned ms);
bool stored_has_file(dgraft_node_id id, const char *name);
bool stored_has_logged(dgraft_node_id id, const char *words);
bool stored_snapshot_is_suspect(dgraft_node_id id);
void stored_damage_last_command(dgraft_node_id id);

#endif
