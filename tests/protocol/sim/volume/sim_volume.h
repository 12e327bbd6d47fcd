/* The act "volume": the healthy cluster at the end of a run gets small, equal volumes, slow snapshots, and more commands
 * than fit while one is made. So the logs reach their bound (bound_rule.h). In a third of the seeds, the members
 * have heard from an archiver that then fetches nothing.
 *
 *   I-RESERVE  after every operation of a disk, the newest snapshot and the segments after it leave two fifths of the
 *              volume; less only while the program refuses to save
 *   I-VOLUME   unless other files take space, no disk runs full, even while saves fail
 *   L-BOUND    when the faults have ended, every member applies a volume's worth of commands, unaided
 *   L-FAIR     each writer is served
 *   T-FAIR     no writer waits while many commands of the others are done
 *   L-STAY     while logs wait for slow snapshots, the leader keeps its term and answers reads. Only if it has announced
 *              an entry for which no follower has space do reads wait, until one has (decision 36)
 *   L-SERVE    while all saves fail, members say so, and reads and a removal work, also after elections
 *   L-MINORITY writes do not wait for a replaced member whose link is slower than the load
 *   L-CATCH-UP once its link is quick, it catches up under a lighter load, and is not sent one snapshot after the other
 *
 *   sim_volume.c         prepares the cluster, and chooses the scenes
 *   sim_volume_load.c    the writers, and the checks of each step
 *   sim_volume_files.c   I-RESERVE
 *   sim_volume_scenes.c  staged scenes
 *   sim_volume_faults.c  the scene with random faults */
#ifndef SIM_VOLUME_H
#define SIM_VOLUME_H

#include "tests/protocol/sim/acts/sim_stage.h"

#define SIM_VOLUME_STEP_NS (5 * NS_PER_MS)
#define SIM_VOLUME_WRITERS 6u

/* Has one command under way. After a refusal it waits longer each time, as clients do. */
struct sim_writer {
    const struct sim_operation *operation; /* NULL: none */
    uint64_t retry_at_ns;
    uint64_t backoff_ns;
    uint32_t passed_by; /* commands of others that were committed while it waited */
    bool waits;         /* for its command to be committed */
};

struct sim_volume_trial {
    struct sim_run *run;
    struct sim_random *random;
    dgraft_node_set members;
    dgraft_node_set voters;
    uint64_t volume_bytes;
    uint64_t session_bytes; /* that the earlier acts have left */
    uint32_t command_bytes;
    uint32_t large;          /* per million commands: up to a sixteenth of the volume */
    dgraft_node_set crowded; /* members whose volumes have had other files */
    dgraft_term term;        /* 0: the leader may change */
    bool checks_fairness;
    bool has_leader_waited;
    uint64_t until_ns; /* of the scene */
    uint64_t check_at_ns;
    dgraft_index counted; /* the entries up to here are in committed_bytes */
    uint64_t committed_bytes;
    struct sim_writer writers[SIM_VOLUME_WRITERS];
    const struct sim_operation *read;
    uint64_t read_due_ns;        /* the read must be answered by then */
    dgraft_index read_announced; /* what the leader had announced when the read arrived */
};

static inline struct sim_node *sim_volume_first(const struct sim_volume_trial *trial, dgraft_node_set set)
{
    return &trial->run->nodes[dgraft_node_set_first(set)];
}

/* Returns the core's status after the node's last turn. */
static inline const struct dgraft_core_status *sim_volume_seen(const struct sim_node *node)
{
    return &node->check->ghosts[node->id].seen;
}

/* The functions that return a bool return false after a finding. */

/* sim_volume_load.c */

/* Returns the running leader with the newest term; NULL: none. */
struct sim_node *sim_volume_leader(const struct sim_volume_trial *trial);
/* Waits until all have applied everything. Returns the leader, which must stay from now on; NULL after a finding. */
struct sim_node *sim_volume_begin_scene(struct sim_volume_trial *trial);
/* Goes on under load for one step. `overdue` is the finding if the scene's time is over. */
bool sim_volume_step(struct sim_volume_trial *trial, const char *overdue);
bool sim_volume_load_for(struct sim_volume_trial *trial, uint64_t duration_ns);
/* A step of a wait for members that began at these committed bytes. The load ends after a quarter of a volume, because a
 * member that is too slow for it catches up only then. */
bool sim_volume_await_member(struct sim_volume_trial *trial, uint64_t begun_bytes, const char *overdue);
/* Goes on until every member has applied so many more bytes of commands. */
bool sim_volume_apply(struct sim_volume_trial *trial, uint64_t bytes);
/* Lets all states grow until a snapshot takes this part of the volume. Larger ones stay as they are. */
void sim_volume_grow_state(struct sim_volume_trial *trial, uint64_t percent);
/* Draws for each member how long a job on its files takes. */
void sim_volume_slow_down(const struct sim_volume_trial *trial, uint64_t job_max_ns);

/* sim_volume_files.c */

/* Limits a node's disk, and checks I-RESERVE from now on. */
void sim_volume_limit(struct sim_node *node, uint64_t volume_bytes);
void sim_volume_trace_files(struct sim_node *node);

/* sim_volume_scenes.c */

bool sim_volume_outrun_snapshots(struct sim_volume_trial *trial);
bool sim_volume_jump(struct sim_volume_trial *trial);
bool sim_volume_compete(struct sim_volume_trial *trial);
bool sim_volume_replace_member(struct sim_volume_trial *trial);
/* No other scene can follow it. */
bool sim_volume_fail_all_saves(struct sim_volume_trial *trial);

/* sim_volume_faults.c */

bool sim_volume_mix_faults(struct sim_volume_trial *trial);

#endif
