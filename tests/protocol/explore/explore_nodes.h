/* Nodes by number, and the results of events. A core is a pure function of its block and the event, so each event at a
 * node is stepped only once and then remembered. The states of a search share their nodes. */
#ifndef EXPLORE_NODES_H
#define EXPLORE_NODES_H

#include "explore_model.h"
#include "explore_pool.h"

#define EXPLORE_FINDING_BYTES 400u
#define EXPLORE_SENT_MAX      24u

/* Neither a node nor a message. */
#define EXPLORE_NUMBER_NONE UINT32_MAX

/* The events of a node. A new event of the core needs a number here, a function in explore_event.c and one in the table
 * of moves (explore_moves.c). */
enum explore_event_kind {
    EXPLORE_EVENT_ARRIVAL = 1,  /* argument: twice the message, plus 1 if no leader was heard for long before */
    EXPLORE_EVENT_CLOCK = 2,    /* enum explore_clock */
    EXPLORE_EVENT_DURABLE = 3,  /* how many of the WRITEs under way are done and reported at once */
    EXPLORE_EVENT_PROPOSE = 4,  /* the command's number, from 0; plus 256 times the follower that forwarded it */
    EXPLORE_EVENT_READ = 5,     /* the read's number, from 0 */
    EXPLORE_EVENT_CRASH = 6,    /* twice the WRITEs done, plus 1 if the next one's term and vote were, too */
    EXPLORE_EVENT_TRANSFER = 7, /* to this id */
    EXPLORE_EVENT_REOPEN = 8,   /* the node that is asked first for damaged entries, or 0 */
    EXPLORE_EVENT_DAMAGE = 9,   /* of this entry, found when it is read */
    EXPLORE_EVENT_CHANGE = 10,  /* of the members, as explore_change() says */
    EXPLORE_EVENT_FORMAT = 11   /* the node gets another disk: enum explore_origin */
};

/* Returns the argument of a CRASH: what was written; 16 times the entry that the start finds newly damaged, or 0; 256
 * times the node that is asked first for damaged entries, or 0. */
static inline uint32_t explore_crash(uint32_t written, uint32_t damaged, uint32_t asked)
{
    return asked << 8 | damaged << 4 | written;
}

static inline uint32_t explore_crash_written(uint32_t crash)
{
    return crash & 15;
}

static inline uint32_t explore_crash_damaged(uint32_t crash)
{
    return crash >> 4 & 15;
}

static inline uint32_t explore_crash_asked(uint32_t crash)
{
    return crash >> 8;
}

struct explore_event {
    enum explore_event_kind kind;
    uint32_t argument;
};

/* What left the node because of an event. */
struct explore_effects {
    uint8_t sent_count;
    uint8_t ready[EXPLORE_READS_MAX]; /* 1 + index of the read that may be answered; 0: none */
    uint32_t sent[EXPLORE_SENT_MAX];  /* numbers of messages */
};

struct explore_memo; /* one remembered step */

/* The cluster at its beginning. */
struct explore_cluster {
    uint32_t nodes;
    uint32_t initial_members; /* the first ones; the others have empty disks, and will join */
    bool disk_ids_named;      /* entry 1 names the members' disk ids; otherwise leaders record them, as in reality */
};

struct explore_nodes {
    struct explore_memory *memory;
    struct explore_cluster cluster;
    uint32_t node_count;
    bool bare; /* skip the core's own checks */
    size_t node_bytes;
    struct explore_pool nodes;
    struct explore_pool messages;
    struct explore_pool effects;
    struct explore_pool members; /* struct explore_members; the first is the initial membership */
    struct explore_view *views;  /* by node */
    uint64_t view_capacity;
    struct explore_memo *memos;
    uint64_t memo_capacity;
    uint64_t memo_count;
    uint64_t steps;   /* of real cores */
    uint8_t *pattern; /* nodes are compressed against this one */
    uint8_t *node;    /* the one that is stepped */
    uint8_t *before;  /* its core's block before the step */
    struct dgraft_actions *actions;
    char finding[EXPLORE_FINDING_BYTES]; /* empty: none */
};

void explore_nodes_open(struct explore_nodes *nodes, struct explore_memory *memory,
                        const struct explore_cluster *cluster);
void explore_nodes_close(struct explore_nodes *nodes);

/* Returns the number of a node with a new directory. */
uint32_t explore_nodes_first(struct explore_nodes *nodes, dgraft_node_id id);

/* Makes an event at a node. Returns the resulting node; or EXPLORE_NUMBER_NONE if a rule was broken, which `finding`
 * describes. */
uint32_t explore_nodes_step(struct explore_nodes *nodes, uint32_t number, struct explore_event event,
                            struct explore_effects *effects);

/* Returns the number of the same node with other ids: id becomes names[id]. */
uint32_t explore_nodes_rename(struct explore_nodes *nodes, uint32_t number, const uint8_t *names);
uint32_t explore_nodes_rename_message(struct explore_nodes *nodes, uint32_t number, const uint8_t *names);

static inline const struct explore_view *explore_nodes_view(const struct explore_nodes *nodes, uint32_t number)
{
    return &nodes->views[number];
}

void explore_nodes_message(const struct explore_nodes *nodes, uint32_t number, struct explore_message *message);

/* Unpacks a node into memory of node_bytes; its core is at offset EXPLORE_HOST_BYTES. */
void explore_nodes_unpack(const struct explore_nodes *nodes, uint32_t number, uint8_t *node);

/* Packs a node whose core is in canonical form, and returns its number. */
uint32_t explore_nodes_pack(struct explore_nodes *nodes, const uint8_t *node);

static inline struct explore_host *explore_node_host(uint8_t *node)
{
    return (struct explore_host *)(void *)node;
}

static inline struct dgraft_core *explore_node_core(uint8_t *node)
{
    return (struct dgraft_core *)(void *)(node + EXPLORE_HOST_BYTES);
}

/* Notes a broken rule; only the first one counts. Returns false. */
bool explore_nodes_fail(struct explore_nodes *nodes, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* explore_event.c: makes an event at nodes->node. Returns false if a rule was broken. */
bool explore_event_run(struct explore_nodes *nodes, struct explore_event event, struct explore_effects *effects);

/* The memory that a message refers to. */
struct explore_carried {
    struct dgraft_entry entries[EXPLORE_LOG_MAX];
    struct dgraft_membership memberships[EXPLORE_LOG_MAX];
};

/* explore_event.c: converts a message to the form that its receiver's core gets. */
void explore_event_message(const struct explore_nodes *nodes, const struct explore_message *in,
                           struct explore_carried *carried, struct dgraft_message *out);

/* What a start needs in addition to the disk. */
struct explore_start {
    dgraft_node_id self;
    dgraft_node_id asked; /* asked first for damaged entries; 0 if there are none */
    dgraft_index applied;
};

/* explore_start.c: starts the core of nodes->node from its disk. */
bool explore_host_start(struct explore_nodes *nodes, const struct explore_start *start,
                        struct explore_effects *effects);

/* explore_start.c: what is on a disk of this origin when it is formatted. */
void explore_disk_format(struct explore_disk *disk, enum explore_origin origin, uint8_t store);

/* explore_host.c: steps the core and carries out its actions. `entries` are those of a PROPOSE or an arrival. */
bool explore_host_step(struct explore_nodes *nodes, const struct dgraft_event *event, const uint16_t *entries,
                       struct explore_effects *effects);

#endif
