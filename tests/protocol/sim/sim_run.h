/* One run: a cluster, its disks and network, and its clients, all from one seed and in one thread.
 *
 *   sim_plan.c      what a seed chooses: sizes, rates of faults, durations
 *   sim_node.c      a node: opens it, runs its turns and writes, crashes it; sim_node_disk.c formats it
 *   sim_snapshots.c its snapshots: made, received and damaged
 *   sim_durable.c   state machines that are durable by themselves
 *   sim_faults.c    faults of nodes and links
 *   sim_churn.c     changes of members and of disks
 *   sim_acts.c      additional events, and which of them a seed has
 *   sim_nat.c       address translation
 *   sim_ports.c     probes of the leader's port, and ICMP reports
 *   sim_program.c   a program whose callbacks take long, or end it
 *   sim_compare.c   digests, and a member that is made to differ
 *   sim_versions.c  newer and older programs, upgrades, and clocks that jump
 *   sim_leases.c    read leases, and members whose settings for them differ
 *   sim_skew.c      leases while the clocks of a minority are wrong
 *   sim_short.c     disks that all run out of space together
 *   sim_transfers.c bulk data on slow links
 *   sim_leaders.c   members that should lead
 *   sim_leave.c     members that prepare to close
 *   sim_health.c    what members say about their health, and disks that hang
 *   sim_lag.c       followers whose programs are slower than the leader's
 *   sim_crowd.c     a session table that is full
 *   sim_volume.c    small volumes, on which the log waits for snapshots; sim_volume.h lists the other files
 *   sim_copies.c    directories that are replaced by older copies
 *   sim_recreate.c  a cluster that replaces another, of which a disk is left
 *   sim_operator.c  an operator who follows the manual, at any time
 *   sim_calls.c     programs that make the calls of replica.h; sim_calls.h lists the other files
 *   sim_steady.c    calls that arrive at a fixed rate
 *   sim_causes.c    the requests behind each change of members or version
 *   sim_rot.c       damaged logs and state files
 *   sim_sessions.c  clients that retry through sessions
 *   sim_forward.c   nodes that forward commands to their leader
 *   sim_clients.c   proposals and reads, and the history of their answers
 *   sim_kv.c        clients of kv.h that stay open
 *   sim_stored.c    replicas whose state shares a disk with the log
 *   sim_life.c      replicas that are opened, backed up and restored as by a program
 *   sim_callers.c   processes that call such replicas, and are not members
 *   sim_archive.c   an archiver that follows them
 *   sim_feed.c      consumers of their events
 *   sim_timers.c    leases that their leader ends
 *   sim_run.c       the loop; then healing, and what a healthy cluster must do */
#ifndef SIM_RUN_H
#define SIM_RUN_H

#include "node/testing/sim/sim_disk.h"
#include "node/testing/sim/sim_network.h"
#include "node/testing/sim/sim_queue.h"
#include "tests/protocol/sim/acts/sim_acts.h"
#include "tests/protocol/sim/checks/sim_check.h"
#include "tests/protocol/sim/checks/sim_target.h"
#include "wire/posix/time_units.h"

/* Longest path of a flight record. */
#define SIM_PATH_BYTES 512u

/* Addresses 1 to SIM_ADDRESSES - 1, written as "n3:3"; that of a node is its id at first. */
#define SIM_ADDRESSES      16u
#define SIM_ADDRESS_DIGITS "0123456789abcdef"

struct sim_options {
    uint64_t seed;
    uint32_t nodes;               /* initial members; 0: drawn from 1 to 7 */
    bool bare;                    /* skip the core's own checks: only the checker's rules are left */
    uint64_t steps_max;           /* stop after this many events, without healing; 0: no limit */
    FILE *trace;                  /* NULL: none */
    const char *flights;          /* directory for a flight record of each node; NULL: none are made */
    volatile uint64_t *steps_now; /* gets the number of events, for a process that watches this one; may be NULL */
    struct sim_manner manner;
};

/* What the seed chose for snapshots. */
struct sim_snapshot_plan {
    uint64_t every; /* 0: none are made, and none can be received */
    bool by_bytes;  /* the size of the log decides instead, as it does by default */
    bool on_volume; /* only the room on the disk decides (sim_volume.c) */
    bool tells_size;
    bool keeps_history;        /* on such a volume */
    dgraft_node_set failing;   /* their state machines cannot save */
    dgraft_node_set deferring; /* or put that off */
    uint64_t tail;
    uint64_t slow_max;
    uint32_t chunk_bytes;
    uint32_t filler_bytes;       /* up to so many beside the state */
    uint32_t filler_least_bytes; /* and so many more */
    bool alike;                  /* nodes write equal states as equal bytes */
    uint64_t work_max_ns;        /* a piece of work on files is done within */
    uint32_t work_late;          /* ... but these much later, or never before a crash */
    uint32_t crash_in_work;
    uint32_t asked; /* by an operator, of all faults */
    uint32_t rot;   /* of parts received, at each piece of work */
};

/* What the seed chose. Rates are per million. */
struct sim_plan {
    uint32_t initial_members;
    uint32_t nodes;     /* including those that may join */
    uint32_t churn;     /* changes of members, of all faults */
    uint64_t faulty_ns; /* duration of the phase with faults */
    struct sim_network_rates network;
    struct sim_disk_rates disk;
    uint64_t sync_min_ns;
    uint64_t sync_max_ns;
    uint64_t turn_slack_ns;  /* a turn may be late by up to this */
    uint64_t fault_every_ns; /* mean time between faults; 0: none */
    uint32_t crash_in_write;
    uint32_t torn_overwrites; /* as in struct sim_disk */
    uint32_t crash_in_open;
    uint64_t client_every_ns;
    uint64_t session_every_ns; /* clients that retry in sessions */
    uint64_t wall_skew_ns;     /* the nodes' wall clocks differ by up to this */
    uint32_t reads;            /* of all operations */
    uint32_t large;            /* commands larger than a datagram */
    uint32_t bursts;           /* many at once */
    enum sim_payload payload;  /* of the commands outside sessions, during the faults */
    uint32_t payload_bytes;    /* of each of them, unless they are plain */
    uint32_t drift_ppm;        /* of clocks */
    bool leases;
    bool members_have_met;   /* as those of replica.h have, so that a majority elects the first leader */
    uint64_t write_stall_ns; /* 0: a leader with a slow disk does not step aside */
    uint32_t lag_entries;
    uint64_t segment_bytes;
    uint32_t spares;
    uint64_t inflight_max;
    uint64_t inflight_bytes_max;
    size_t small_bytes;
    size_t cache_bytes;
    struct sim_snapshot_plan snapshots;
    uint32_t rot;           /* of the log, at each start and at each fault */
    dgraft_node_id rotting; /* the node whose log is damaged */
    bool rots_by_block;
    bool forgets;               /* it loses term and vote, too */
    uint64_t scrub_bytes_per_s; /* 0: no scrubbing */
    sim_act_set acts;           /* that this seed has */
    uint64_t storm_ns;          /* duration of a time in which most datagrams are lost; 0: none */
    uint64_t durable;           /* bit n: the state machine of node n is durable by itself; 0: none is */
    bool loses_states;          /* see sim_loss.c */
    uint64_t loop_ns;           /* duration of a time with a command that kills every node; 0: none */
    uint64_t digests;           /* bit n: the state machine of node n has a digest */
    uint64_t outdated;          /* bit n: node n, unless it is an initial member, keeps version 1 during the faults */
};

struct sim_operation {
    uint64_t number; /* from 1; the value of a write */
    bool write;
    uint32_t key;
    dgraft_node_id node;
    uint64_t incarnation;
    struct sim_check *check; /* of the cluster that was asked */
    uint64_t begun_ns;
    bool on_time; /* its node reads the clock again before it appends it */
    uint64_t begin;
    uint64_t end; /* 0: no answer yet */
    bool ended;   /* answered, or refused at once */
    bool counts;  /* in the history: committed, unknown, or a read that returned */
    uint64_t value;
    uint64_t sequence;     /* in a session; 0: in none */
    dgraft_index done_by;  /* the entry that did it; 0: not known */
    dgraft_term stored_in; /* the newest term with an entry for it; only sim_forward.c sets it */
    dgraft_index must;     /* a read: command that it must see */
    bool released;
    uint8_t *payload;
    uint32_t payload_bytes;
    struct iovec pieces[2];
    struct dgraft_proposal proposal;
    struct dgraft_read read;
    struct sim_run *run;
};

/* What callbacks reported during a turn; it is checked after the turn. */
enum sim_heard_kind { SIM_HEARD_ANSWER = 0, SIM_HEARD_APPLIED, SIM_HEARD_RESTORED, SIM_HEARD_LOST };

struct sim_heard {
    enum sim_heard_kind kind;
    struct dgraft_position position;
    uint64_t operation;
    struct sim_machine machine; /* after the command, or as loaded */
    struct dgraft_proposal_answer answer;
    uint64_t log_time_ns;
    uint32_t version;
};

#define SIM_ACTORS           3u
#define SIM_SESSION_ASKS_MAX 8u

/* A client with a session: sim_sessions.c. */
struct sim_actor {
    dgraft_index session; /* 0: none */
    uint64_t sequence;
    struct sim_operation *under_way[SIM_SESSION_ASKS_MAX];
    uint32_t count;
};

/* What a state machine that is durable by itself has stored. */
struct sim_stored {
    struct sim_machine machine;
    struct dgraft_bookmark bookmark;
};

/* A node's probe of its leader's port. */
struct sim_port {
    struct dgraft_transport_ops ops; /* of the node's transport */
    dgraft_node_id probed;           /* 0: none */
    uint64_t token;
    enum dgraft_port_report report;
    dgraft_node_id watched; /* this and the times are those of port_watch */
    dgraft_time_ns now_ns;
    dgraft_time_ns refused_ns;
    bool unpowered;         /* the node is down, and its host reports nothing */
    uint64_t ended_ns;      /* when its last process ended */
    dgraft_node_id crashed; /* the last node whose port it was told to be closed; 0: none */
};

/* What goes wrong next on one node. */
enum sim_lease { SIM_LEASE_USUAL = 0, SIM_LEASE_FORGOTTEN, SIM_LEASE_SHORT };
enum sim_flaw { SIM_FLAW_NONE = 0, SIM_FLAW_STATE, SIM_FLAW_RESULT, SIM_FLAW_LOAD };

enum sim_effect_kind { SIM_ADDS = 0, SIM_REMOVES, SIM_UPGRADES };

/* A request to change the members or the version. */
struct sim_cause {
    struct sim_cause *next;
    enum sim_effect_kind effect;
    uint32_t subject; /* a node, or a version */
    uint64_t begun_ns;
    dgraft_index begun_commit;
    dgraft_index settled_at; /* the commit index when a repetition of it was refused; 0: none was */
    bool refused;            /* its caller was told that it never takes effect */
};

#define SIM_VERSIONS_MAX 32u

struct sim_upgrade_request {
    struct sim_cause *cause;
    struct sim_node *node;
    uint32_t version;
    struct dgraft_proposal proposal;
};

struct sim_node {
    dgraft_node_id id;
    uint32_t address;            /* where the node listens */
    uint32_t home;               /* where the members expect it */
    char flight[SIM_PATH_BYTES]; /* of its flight record; empty: none */
    struct sim_run *run;
    struct sim_check
        *check; /* the history of the cluster that its disk belongs to: the run's, or that of the one before */
    struct sim_disk *disk;
    struct dgraft_transport *transport;
    struct sim_port port;
    char leaders[3 * SIM_NODES_MAX]; /* the option for its next start */
    struct dgraft_driver *driver;    /* NULL: down */
    struct sim_machine machine;
    uint32_t version;                              /* of the commands that it understands */
    uint64_t version_ran_ns[SIM_VERSIONS_MAX + 1]; /* the last turn of a program with each version */
    enum sim_lease lease;
    bool redraws_lease; /* at each start during the faults */
    enum sim_flaw flaw;
    bool spoiled;             /* its state differs from that of the others */
    bool digest_is_blind;     /* to that difference */
    struct dgraft_read probe; /* finds out whether it answers; `ready` is NULL once it has ended */
    bool has_saved_flaw;      /* its snapshot has the digest of its flawed state */
    bool has_answered_probe;
    dgraft_index compared_seen;
    struct sim_stored stored;
    struct sim_stored stored_before; /* some transactions earlier */
    uint64_t transactions;
    bool stored_elsewhere; /* the node's directory is another one since, or an older copy, or lacks its end */
    bool state_lost;
    bool was_rebuilding; /* after its last turn */
    uint32_t losses;     /* since its start */
    uint64_t incarnation;
    uint64_t awake_ns;      /* since when it runs without a pause */
    bool dying;             /* in a callback: nothing that it does from now on is seen */
    uint64_t busy_until_ns; /* its callbacks have taken so long */
    uint64_t command_ns;    /* how long its program takes for each command */
    uint64_t file_job_ns;   /* how long each job on its files takes; 0: as the plan says */
    bool goes_away;         /* and will not be back soon */
    uint64_t clock_offset_ns;
    uint64_t wall_offset_ns;
    uint64_t sessions_expired_seen; /* since the start */
    dgraft_index sessions_checked;  /* the entry after which its sessions were last compared */
    int64_t clock_ppm;
    uint64_t turn_at_ns;     /* when the planned turn is due; UINT64_MAX: none is planned */
    uint64_t turn_number;    /* a turn with another number is outdated */
    uint32_t restless_turns; /* in a row, after which the next was due at once */
    bool performing;         /* a perform is planned */
    uint64_t performing_since_ns;
    dgraft_index commit_seen;
    uint64_t committed_at_ns; /* when that last changed, or nothing waited */
    uint64_t paused_until_ns;
    bool deaf;                    /* datagrams that arrive during the pause are lost */
    uint64_t space_checked_at_ns; /* when a spare segment was made, or was not for lack of space */
    uint64_t slept_at_ns;         /* the clock as a turn read it just before the pause; 0: no turn was under way */
    uint64_t lease_until_ns;      /* on the node's clock */
    struct dgraft_transfer transfer;
    uint64_t slow_until_ns; /* until then the disk finishes no operation */
    bool working;           /* work on files is planned */
    struct dgraft_snapshots_stats snapshots_seen;
    dgraft_index refused_save; /* after the newest snapshot as of when its program last refused to save; 0: never */
    bool repairing_seen;
    bool compares; /* its log with a snapshot that arrived */
    uint64_t reopened_seen;
    uint64_t came_back_seen;
    uint64_t scrub_found_seen;
    uint64_t space_at_ns; /* its disk ran full, and has free space again then; 0: it did not */
    bool space_awaited;   /* it is left to resume by itself */
    bool rotted;          /* its log */
    uint64_t successor;   /* its new disk id, after it lost term and vote; 0: never */
    bool readmitted;      /* accepted as a voter with that identity */
    bool replaced;        /* its disk replaces a lost one, and the leader should accept it by itself */
    bool end_lost;        /* since it was last opened */
    uint64_t segments_dropped_seen;
    uint64_t segments_reused_seen;
    uint32_t installs_healed; /* snapshots installed since everything healed */
    struct sim_heard *heard;
    uint32_t heard_count;
    uint32_t heard_capacity;
    struct sim_traffic traffic_seen;
    struct dgraft_change change;
    struct sim_cause *cause; /* of that change; NULL: it neither adds nor removes */
    bool changing;           /* it has not been answered */
    bool closing;
    dgraft_index noticed_commit; /* the newest that a notice reported */
    bool led;                    /* while it was being closed */
};

enum sim_nat_kind { SIM_NAT_NONE = 0, SIM_NAT_STATEFUL, SIM_NAT_MULTIHOMED, SIM_NAT_TOTAL };

struct sim_nat {
    enum sim_nat_kind kinds[SIM_NODES_MAX]; /* by id */
    uint32_t expired[SIM_NODES_MAX];        /* how often the node's mappings have expired */
    uint32_t port;                          /* of the datagram that is being sent */
};

enum sim_phase { SIM_PHASE_FAULTS = 1, SIM_PHASE_HEALING, SIM_PHASE_QUIET };

struct sim_run {
    struct sim_options options;
    struct sim_plan plan;
    struct sim_random random;
    struct sim_random
        snapshots_random; /* of its own, so that a run without snapshots is as it was before there were any */
    struct sim_random rot_random;
    struct sim_random acts_random;
    struct sim_random durable_random;
    struct sim_random loss_random;
    struct sim_random program_random; /* for digests, versions and clocks */
    /* A stream for each act after SIM_ACT_CLOCK. It also decides whether the seed has that act. */
    struct sim_random act_random[SIM_ACT_TOTAL];
    struct sim_counts counts;
    struct sim_trace trace;
    struct sim_queue queue;
    struct sim_network network;
    struct sim_nat nat;
    struct dgraft_memory_hub *hub;
    struct dgraft_members members;
    struct dgraft_membership claimed; /* by the node asked last */
    uint64_t cluster;
    uint64_t election_timeout_ns;
    struct sim_node nodes[SIM_NODES_MAX]; /* by id */
    dgraft_node_id at[SIM_ADDRESSES];     /* the node that listens at each address; 0: none */
    uint32_t address_next;                /* the next one that no node has used */
    struct sim_check check;
    uint64_t faulty_arrival_ns; /* of the newest datagram that was sent during the faults */
    bool storming;
    bool bad_reports; /* reports of closed ports are lost, late and forged (sim_ports.c) */
    bool stages_health;
    uint64_t deadly;          /* operation that no program can apply; 0: none */
    uint64_t deadly_until_ns; /* then there is a better one */
    struct sim_copy *copy;    /* of a node's directory; NULL: none */
    dgraft_node_id set_back;  /* the node whose directory was set back last, and how much it held */
    dgraft_index held;
    struct sim_check *before;   /* of the cluster that this one replaced, if a disk of it is left; otherwise NULL */
    uint64_t parted_ns;         /* until when the network was last parted, or will be */
    uint64_t began_ns;          /* when this cluster was created */
    uint64_t operations_before; /* number of clients' operations until then */
    uint64_t now_ns;
    uint64_t until_ns; /* of the phase */
    uint64_t steps;
    enum sim_phase phase;
    dgraft_index committed_healed; /* when everything healed */
    uint64_t damage_found_healed;  /* likewise */
    uint64_t operations_healed;    /* likewise */
    struct sim_operation **operations;
    uint64_t operation_count;
    uint64_t operation_capacity;
    uint64_t moments;         /* the history's clock */
    struct sim_calls *calls;  /* NULL: the run does not have that act */
    struct sim_cause *causes; /* newest first */
    struct sim_actor actors[SIM_ACTORS];
    struct sim_try *tries;
    bool reformatted; /* an initial member was formatted as one again */
    /* Parts of snapshots that were sent to an address where a node is. Fragments that wait for an address which a
     * member has left are still sent there, for as long as the quiet phase lasts. */
    uint64_t chunks_to_nodes;
    uint32_t release;                             /* the newest version of the program */
    uint32_t version_asked;                       /* the newest that an upgrade was proposed for */
    struct sim_upgrade_request *upgrade_requests; /* all that were ever made */
    uint32_t upgrade_request_count;
    uint64_t wall_offset_most_ns;
    struct sim_crowd *crowd; /* owned; NULL: the session table was not filled */
    dgraft_index flawed_at;  /* the entry at which a member was made to differ; 0: none */
    struct sim_targets targets;
};

struct sim_result {
    uint64_t hash;
    uint64_t events;
    uint64_t steps;
    uint64_t simulated_ns;
    uint32_t nodes;
    struct sim_counts counts;
    char finding[SIM_FINDING_BYTES]; /* empty: none */
    struct sim_targets targets;
};

/* Runs one seed to its end, or until it breaks a rule of safety or progress. */
void sim_run(const struct sim_options *options, struct sim_result *result);

/* What the queue plans. */
enum sim_plan_kind {
    SIM_PLAN_ARRIVE = 1,
    SIM_PLAN_TURN,
    SIM_PLAN_PERFORM,
    SIM_PLAN_FILES,
    SIM_PLAN_RESTART,
    SIM_PLAN_FAULT,
    SIM_PLAN_PART,
    SIM_PLAN_ACT,
    SIM_PLAN_VERSIONS,
    SIM_PLAN_CALL,
    SIM_PLAN_AWAY,
    SIM_PLAN_STORM,
    SIM_PLAN_HEAL,
    SIM_PLAN_PORT_CLOSED,
    SIM_PLAN_PORT_REFUSED,
    SIM_PLAN_PORT_OPEN,
    SIM_PLAN_SESSION,
    SIM_PLAN_CLIENT
};

/* sim_plan.c */
void sim_plan_draw(struct sim_plan *plan, struct sim_random *random, uint32_t nodes);
/* Changes the plan of some seeds, so that torn writes keep their CRC32C. The acts must have been drawn. */
void sim_plan_draw_payload(struct sim_run *run);

/* sim_snapshots.c */
void sim_snapshots_draw(struct sim_plan *plan, struct sim_random *random);
void sim_snapshots_options(struct sim_node *node, struct dgraft_driver_options *options);
/* Call these after a node has opened, and after each turn: they count events, and plan work on files. */
void sim_snapshots_opened(struct sim_node *node, const struct dgraft_driver_status *status);
void sim_snapshots_turned(struct sim_node *node, const struct dgraft_driver_status *status);
/* Call it before the checker is told of the turn. */
void sim_snapshots_installed(struct sim_node *node, const struct dgraft_driver_status *status);
void sim_snapshots_work(struct sim_node *node);
/* Requests a snapshot, as an operator would. */
void sim_snapshots_ask(struct sim_run *run, struct sim_node *node);

/* sim_run.c */
/* Returns the number of the address at which a node's datagram arrives; 0: it is for a mapping that has expired. */
uint32_t sim_destination(const struct sim_run *run, dgraft_node_id sender, const struct dgraft_address *to);
/* Runs events up to a time. Returns false after a finding, or at the limit of events. */
bool sim_go_on(struct sim_run *run, uint64_t until_ns);
/* For an act with a queue of its own: takes its next event up to this time. Returns false if there is none, after a
 * finding, and at the last step. */
bool sim_next_event(struct sim_run *run, struct sim_queue *queue, uint64_t until_ns, struct sim_planned *planned);
/* Adds an event to such a queue. Its `data` is transferred. */
void sim_plan_event(struct sim_run *run, struct sim_queue *queue, const struct sim_planned *planned);

static inline bool sim_is_at_last_step(const struct sim_run *run)
{
    return run->options.steps_max != 0 && run->steps >= run->options.steps_max;
}
/* Returns the only leader; NULL if there is none, or more than one, or a node is down. */
struct sim_node *sim_only_leader(struct sim_run *run);
/* Begins the checker's history for a new cluster. */
bool sim_begin_history(struct sim_run *run);
bool sim_later(struct sim_run *run, uint64_t delay_ns, uint32_t kind, dgraft_node_id node, uint64_t number, void *data);

/* sim_node_disk.c */
#define SIM_NODE_DIRECTORY "data"
bool sim_node_format(struct sim_run *run, dgraft_node_id id);
/* Puts an empty disk with a new identity into a node that is down. It is formatted for an initial member, for a node
 * that joins, or to replace a member's lost disk. */
enum sim_disk_use {
    SIM_DISK_FIRST = 1, /* as on the cluster's first day */
    SIM_DISK_INITIAL,
    SIM_DISK_JOINS,
    SIM_DISK_REPLACES
};
bool sim_node_replace_disk(struct sim_node *node, enum sim_disk_use use);
/* Callbacks of the disk, whose context is the node. */
void sim_node_note_unsynced(void *context, const char *path, const uint8_t *bytes, uint64_t size, uint64_t begin,
                            uint64_t end);
void sim_node_note_named(void *context, const char *path, const uint8_t *bytes, uint64_t size);

/* sim_node.c */
/* Returns the text of an address, which is valid for ever. */
const char *sim_address(uint32_t address);
void sim_node_open(struct sim_node *node);
void sim_node_turn(struct sim_node *node);
void sim_node_perform(struct sim_node *node);
void sim_node_plan_turn(struct sim_node *node, uint64_t at_ns);
/* Runs a turn, and counts it if it does no chores. */
void sim_turn(struct sim_run *run, struct dgraft_driver *driver, uint64_t now_ns, uint64_t wall_ns);
enum sim_crash { SIM_CRASH_POWER = 1, SIM_CRASH_PROCESS };
void sim_node_crash(struct sim_node *node, enum sim_crash how);
void sim_node_close(struct sim_node *node);
/* Makes the node's state machine apply commands. */
void sim_node_apply(struct sim_node *node, const struct dgraft_applied *entries, size_t count);
/* Stores what a callback reported until the turn has ended. */
void sim_node_hear(struct sim_node *node, const struct sim_heard *heard);
void sim_node_free(struct sim_node *node);
/* Returns the time of the node's own clock. */
uint64_t sim_node_clock(const struct sim_node *node);

/* sim_durable.c */
void sim_durable_draw(struct sim_run *run);
void sim_durable_options(struct sim_node *node, struct dgraft_driver_options *options);
void sim_durable_opened(struct sim_node *node);
/* Returns whether a node refused to open because the machine's data no longer fits its directory. The data is then
 * deleted. */
bool sim_durable_refused(struct sim_node *node, enum dgraft_status status);
/* Returns the last entry that the state machine has applied, which may be later than its node's after a start. */
dgraft_index sim_durable_applied(const struct sim_node *node, const struct dgraft_driver_status *status);

/* sim_loss.c */

void sim_loss_draw(struct sim_run *run);
void sim_loss_options(struct sim_node *node, struct dgraft_driver_options *options);
/* Called before a command is applied. Returns whether the state is lost. */
bool sim_loss_strikes(struct sim_node *node);
void sim_loss_opened(struct sim_node *node, const struct dgraft_driver_status *status);
void sim_loss_turned(struct sim_node *node);
void sim_loss_replaced(struct sim_node *node);
/* Returns whether the node's sessions cannot be compared: they are being rebuilt, or a start may have lost answers. */
bool sim_loss_hides_sessions(const struct sim_node *node);

/* sim_faults.c */
void sim_fault(struct sim_run *run);
void sim_heal(struct sim_run *run);

/* sim_churn.c */
void sim_change(struct sim_run *run, struct sim_node *node);
void sim_wipe(struct sim_run *run, struct sim_node *node);
/* Requests a change from the leader. Returns false if there is no leader, or if it is busy. */
bool sim_ask(struct sim_run *run, enum dgraft_change_kind kind, dgraft_node_id member);
/* Whether a voter may forget: there are two others at least, and all others know that it is one, and of no change. */
bool sim_members_stable_without(const struct sim_run *run, dgraft_node_id node);

/* sim_acts.c */
void sim_acts_draw(struct sim_run *run);
bool sim_does(const struct sim_run *run, enum sim_act act);
/* Returns an initial member that is planned to be started later than the others; 0: none. */
dgraft_node_id sim_late_initial_member(struct sim_run *run);
/* Begins or ends a time in which most datagrams are lost. */
void sim_storm(struct sim_run *run);
/* Makes one node stay away for most of the phase with faults. */
void sim_send_away(struct sim_run *run);
/* Returns how long a node stays down if it usually returned after usual_ns. */
uint64_t sim_time_away(struct sim_node *node, uint64_t usual_ns);
void sim_go_away(struct sim_node *node);

/* sim_operator.c */
/* Does something as an operator, and plans the next time. */
void sim_operator_act(struct sim_run *run);
/* Separates a node that is catching up from most others for a while. */
void sim_part_joiner(struct sim_run *run, struct sim_node *joiner);
/* Returns all nodes to the addresses at which the members expect them. */
void sim_addresses_restore(struct sim_run *run);

/* sim_nat.c */
void sim_nat_draw(struct sim_run *run);
/* Lets the mappings of one node expire. */
void sim_nat_expire(struct sim_run *run);
/* Returns the node that a sender reaches at a translated address; 0: none, or the address is not a translated one. */
dgraft_node_id sim_nat_owner(const struct sim_run *run, dgraft_node_id sender, const struct dgraft_address *to);
/* Returns the translated port from which a datagram to this address arrives; 0: it arrives from the sender's
 * address. */
uint32_t sim_nat_port(struct sim_run *run, dgraft_node_id sender, dgraft_node_id receiver,
                      const struct dgraft_address *to);
/* Writes the source address for such a port. */
void sim_nat_source(const struct sim_node *sender, uint32_t port, struct dgraft_address *out);

/* sim_ports.c */
void sim_ports_draw(struct sim_run *run);
/* Draws whether the leader is killed along with a fault. Other faults alone seldom cause an early election. */
bool sim_ports_kill_due(struct sim_run *run);
/* Lets the node's new transport probe ports, if the run has that act. */
void sim_ports_open(struct sim_node *node);
/* Closes the transport of a node whose process has ended. */
void sim_ports_close(struct sim_node *node, enum sim_crash how);
/* Counts the election that a node has just won, if it was an early one. */
void sim_ports_elected(struct sim_node *node);
/* Notes a datagram that a node sends, and the arrival of a report about one. */
void sim_ports_sent(struct sim_node *node, dgraft_node_id to);
void sim_ports_arrive(struct sim_node *node, enum sim_plan_kind kind, uint64_t token);

/* sim_program.c */
/* Simulates what the program does with a command in addition to applying it. Returns false if the command kills it. */
bool sim_program_survives(struct sim_node *node, uint64_t operation);
/* Lets time pass in a callback. */
void sim_program_takes_time(struct sim_node *node, size_t commands);
void sim_program_is_busy(struct sim_node *node, uint64_t duration_ns);

/* sim_versions.c */
void sim_versions_options(struct sim_node *node, struct dgraft_driver_options *options);
/* Returns whether a node may be right to say that it is too old for its cluster. */
bool sim_versions_too_old(const struct sim_node *node);
/* Does something about versions or clocks, and plans the next time. */
void sim_versions_act(struct sim_run *run);
/* Stops the nodes that may be too old, so that they start with the newest program. */
void sim_versions_heal(struct sim_run *run);

/* sim_kv.c */
/* Runs clients of kv.h against a cluster of their own, if the run has that act. */
bool sim_kv(struct sim_run *run);
/* The same with a watch, for the act "feed". */
bool sim_kv_watched(struct sim_run *run, struct sim_random *random);

/* sim_life.c */
/* Returns false after a finding. */
bool sim_life(struct sim_run *run);

/* sim_callers.c */
/* The act "callers". Returns false after a finding. */
bool sim_callers(struct sim_run *run);

/* sim_archive.c */
/* The act "archive". Returns false after a finding. */
bool sim_archive(struct sim_run *run);

/* sim_feed.c */
/* The act "feed". Returns false after a finding. */
bool sim_feed(struct sim_run *run);

/* sim_timers.c */
/* The act "timers". Returns false after a finding. */
bool sim_timers(struct sim_run *run);

/* sim_stored.c */
/* Runs a cluster of replicas with a state on a disk, if the run has that act. */
bool sim_stored(struct sim_run *run);
bool sim_stored_space(struct sim_run *run);

/* sim_causes.c */
/* Notes a request. Returns NULL if there is no memory, which is noted. */
struct sim_cause *sim_cause_new(struct sim_run *run, enum sim_effect_kind effect, uint32_t subject);
bool sim_causes_check(struct sim_run *run);
void sim_causes_free(struct sim_run *run);

/* sim_replica.c. Without the act "calls", these do nothing. */
void sim_replica_options(struct sim_node *node, struct dgraft_driver_options *options);
void sim_replica_opened(struct sim_node *node);
/* Applies commands through the node's replica. Returns false if it has none. */
bool sim_replica_apply(struct sim_node *node, const struct dgraft_applied *entries, size_t count);
/* Call it last after a turn: it may close the node. */
void sim_replica_turned(struct sim_node *node);
/* Returns whether no calls are under way. Otherwise it ends them, and closes the node afterwards. */
bool sim_replica_may_close(struct sim_node *node);
void sim_replica_free(struct sim_run *run, dgraft_node_id id);

/* sim_calls.c, sim_calls_operate.c and sim_calls_healed.c */
void sim_calls_draw(struct sim_run *run);
/* Makes some calls, and plans the next time. */
void sim_calls_act(struct sim_run *run);
/* These return whether a program makes the request, so that the operator need not. */
bool sim_calls_take_change(struct sim_run *run, enum dgraft_change_kind kind, dgraft_node_id member);
bool sim_calls_take_upgrade(struct sim_run *run, uint32_t version);
/* Returns whether an operation is under way. */
bool sim_calls_operating(const struct sim_run *run);
/* L-CALL and T-READ. */
bool sim_calls_healed(struct sim_run *run);
/* L-STEADY for a member, in some seeds. */
bool sim_calls_steady(struct sim_run *run);
/* I-CALL, at the end of a run. */
bool sim_calls_check(struct sim_run *run);
void sim_calls_free(struct sim_run *run);

/* sim_short.c */
/* L-ROOM: while all disks are low on space, there is a leader, and commands that fit are committed. */
bool sim_low_on_space(struct sim_run *run);

/* sim_transfers.c */
/* L-LINK and T-LINK: a transfer over a slow link costs no election, and sends little more than its bytes. */
bool sim_transfers(struct sim_run *run);

/* sim_leaders.c */
void sim_leaders_draw(struct sim_run *run);
/* L-PREFER, after the faults that ended at healed_ns. */
bool sim_leaders_healed(struct sim_run *run, uint64_t healed_ns);
/* L-PREFER and L-STEADY in staged trials. Afterwards no node has a list. */
bool sim_leaders(struct sim_run *run);

/* sim_leave.c */
/* L-CLOSE and L-HAND: a member that closes ends its sessions, and a leader hands over at once. */
bool sim_leave(struct sim_run *run);

/* sim_health.c */
/* I-ALARM, after a turn. */
void sim_health_turned(struct sim_node *node, const struct dgraft_driver_status *status);
/* L-HEALTH: members that cannot do their part say so, and no others do. */
bool sim_health(struct sim_run *run);

/* sim_lag.c */

/* T-LAG and L-LAG: slow followers hold the leader back, but do not stop it. */
bool sim_lag(struct sim_run *run);

/* sim_skew.c */
/* I-SKEW and L-SKEW: only the clocks of a majority move the log's time. */
bool sim_skew(struct sim_run *run);

/* sim_crowd.c */
/* I-KEEP: a snapshot of a full session table has the removed members and the digest. */
bool sim_crowd(struct sim_run *run);

/* sim_volume.c */
void sim_volume_draw(struct sim_run *run);
/* The rules of sim_volume.h. No other trial can follow it. */
bool sim_volume(struct sim_run *run);

/* sim_copies.c */
/* Copies a node's directory or, if there is a copy, replaces the directory by it. */
void sim_set_back(struct sim_run *run);
void sim_copy_free(struct sim_run *run);
/* Sets back all voters but one. No other trial can follow it. */
bool sim_revert(struct sim_run *run);

/* sim_recreate.c */
/* Creates the cluster again, while one old disk is left. */
void sim_recreate(struct sim_run *run);
/* Returns whether an initial member that is formatted again could begin a cluster of its own, with initial members that
 * are no longer members and remember nothing of this one. */
bool sim_initial_members_could_begin(const struct sim_run *run, const struct dgraft_membership *members);
/* Does what an operator does about such a disk. `since_ns`: when everything healed. */
void sim_give_up_old(struct sim_run *run, bool led, uint64_t since_ns);
/* Checks I-FOUND when a node leads: new disks do not begin a cluster while a node answers that remembers the old
 * ones. */
void sim_check_creation(struct sim_run *run, const struct sim_node *leader);
/* Returns whether an operation was requested from the earlier cluster. */
bool sim_of_before(const struct sim_run *run, const struct sim_operation *operation);
/* Checks I-ONE when an operation is done: no node serves the old cluster once there is a new one. */
void sim_served(struct sim_run *run, const struct sim_operation *operation);

/* sim_rot.c */
void sim_rot_plan(struct sim_plan *plan, struct sim_random *random);
/* Returns whether the cluster can do without any one node: the committed membership, and every one that a node uses,
 * have more than two voters and are not joint. */
bool sim_others_do(const struct sim_run *run);
/* Returns how often damage was found so far. */
uint64_t sim_damage_found(const struct sim_run *run);
/* Damages this node's log, if the seed chose it. */
void sim_rot(struct sim_node *node);
/* Before a start: loses everything in the state file, or the end of the log. */
void sim_forget(struct sim_node *node);
/* After a turn: counts the nodes that vote again. */
void sim_remember(struct sim_node *node, const struct dgraft_core_status *status);
/* Does what an operator does about members whose disk is lost. */
void sim_operate(struct sim_run *run);

/* sim_sessions.c */
void sim_session_client(struct sim_run *run);
/* Opens a session for a client that has none, or else proposes a command in it. */
void sim_session_write(struct sim_run *run, struct sim_actor *actor, struct sim_node *node);
/* I-REPLY: these nodes have answered every try that they accepted since they last started. */
bool sim_sessions_answered(struct sim_run *run, dgraft_node_set nodes);
void sim_sessions_free(struct sim_run *run);

/* sim_forward.c */
/* Returns whether the nodes have the option `forward`. */
bool sim_forwards(const struct sim_run *run);
/* Returns whether they forward proposals. A driver that has a replica's calls forwards only those. */
bool sim_forwards_proposals(const struct sim_run *run);
/* Draws whether a client ignores which node leads. */
bool sim_forward_at_any_node(struct sim_run *run);
/* Returns the initial members that have applied their own removal. */
dgraft_node_set sim_forward_removed(const struct sim_run *run);
/* I-ORDER: the proposals of one node took effect in the order in which it accepted them. */
bool sim_forward_check_order(struct sim_run *run);
/* I-ONCE: a leader has stored each proposal once, however often it was sent. */
bool sim_forward_check_copies(struct sim_run *run);

/* sim_clients.c */
struct sim_operation *sim_operation_new(struct sim_run *run, struct sim_node *node);
struct sim_node *sim_chosen_node(struct sim_run *run);
void sim_client(struct sim_run *run);
struct sim_operation *sim_propose(struct sim_run *run, struct sim_node *node, uint32_t payload_bytes);
void sim_read(struct sim_run *run, struct sim_node *node);
void sim_transfer(struct sim_run *run, struct sim_node *node);
void sim_hand_over(struct sim_node *node, dgraft_node_id target);
bool sim_history_check(struct sim_run *run);
void sim_clients_free(struct sim_run *run);

#endif
