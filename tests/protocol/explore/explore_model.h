/* The model of a cluster. The cores are real; their hosts are as simple as possible.
 *
 * A node consists of its core's block, a disk, the log in its host's memory, and the WRITEs under way. Messages in
 * flight may arrive at any time, more than once, or never, and overtake each other. Terms, indexes and rounds of a
 * small cluster are small, so they are stored in bytes; if one does not fit, the program ends. */
#ifndef EXPLORE_MODEL_H
#define EXPLORE_MODEL_H

#include <dgraft/core.h>

#include <stdbool.h>
#include <stdint.h>

#define EXPLORE_NODES_MAX  5u
#define EXPLORE_LOG_MAX    15u
#define EXPLORE_WRITES_MAX 6u
#define EXPLORE_READS_MAX  2u
#define EXPLORE_TERM_MAX   15u

/* An entry in 16 bits: its term, and its contents. */
enum explore_content {
    EXPLORE_CONTENT_INITIAL = 0, /* at index 1 */
    EXPLORE_CONTENT_NOOP = 1,
    EXPLORE_CONTENT_COMMAND = 2, /* and above: the first command, the second... */
    EXPLORE_CONTENT_MEMBERS = 16 /* and above: memberships that leaders made (explore_members.h) */
};

#define EXPLORE_CONTENT_BITS 12u

static inline uint16_t explore_entry(uint32_t term, uint32_t content)
{
    return (uint16_t)(term << EXPLORE_CONTENT_BITS | content);
}

static inline uint8_t explore_entry_term(uint16_t entry)
{
    return (uint8_t)(entry >> EXPLORE_CONTENT_BITS);
}

static inline uint32_t explore_entry_content(uint16_t entry)
{
    return entry & ((1u << EXPLORE_CONTENT_BITS) - 1);
}

struct explore_log {
    uint16_t last;
    uint16_t entries[EXPLORE_LOG_MAX]; /* of index 1 to last; then 0 */
};

/* Returns the term of the entry at `index`; 0 if there is none. */
static inline uint8_t explore_log_term(const struct explore_log *log, uint64_t index)
{
    return index == 0 || index > log->last ? 0 : explore_entry_term(log->entries[index - 1]);
}

/* Returns the index up to which two logs are equal. */
static inline uint8_t explore_log_common(const struct explore_log *a, const struct explore_log *b)
{
    uint8_t common = 0;
    while (common < a->last && common < b->last && a->entries[common] == b->entries[common]) {
        common++;
    }
    return common;
}

/* A WRITE under way. */
struct explore_write {
    uint8_t state; /* 1: saves term and vote */
    uint8_t term;
    uint8_t vote;
    uint8_t appends; /* 1: changes the log; it then ends at keep + count */
    uint8_t repairs; /* 1: a MEND of the `count` entries after keep */
    uint8_t keep;
    uint8_t count;
    uint8_t reserved; /* 0, so that equal writes are equal bytes */
    uint16_t entries[EXPLORE_LOG_MAX];
};

/* How a disk was formatted. */
enum explore_origin {
    EXPLORE_ORIGIN_INITIAL = 0, /* with the initial membership entry */
    EXPLORE_ORIGIN_JOINS = 1,   /* empty */
    EXPLORE_ORIGIN_REPLACES = 2 /* empty, with the note that it replaces a disk whose promises are lost */
};

/* Replaces the entries after `keep` by those of a WRITE. */
static inline void explore_log_write(struct explore_log *log, const struct explore_write *write)
{
    log->last = (uint16_t)(write->keep + write->count);
    for (uint32_t i = write->keep; i < EXPLORE_LOG_MAX; i++) {
        log->entries[i] = i < log->last ? write->entries[i - write->keep] : 0;
    }
}

struct explore_disk {
    uint8_t term;
    uint8_t vote;
    uint8_t store;          /* 1 for the first disk of this id, and one more for each new one */
    uint8_t origin;         /* enum explore_origin */
    struct explore_log log; /* damaged entries are stored unchanged */
    uint16_t damaged;       /* bit i: of entry i + 1 only the position is known, and of the last one the term */
};

static inline uint16_t explore_entry_bit(uint64_t index)
{
    return (uint16_t)(1u << (index - 1));
}

/* Returns the index of the first damaged entry in a set; if there is none, a number larger than any index. */
static inline uint8_t explore_first_damaged(uint16_t damaged)
{
    uint8_t index = 1;
    while (index <= EXPLORE_LOG_MAX && (damaged & explore_entry_bit(index)) == 0) {
        index++;
    }
    return index;
}

/* Returns the term that can be read at `index`; 0 if there is none. */
static inline uint8_t explore_disk_term(const struct explore_disk *disk, uint64_t index)
{
    const bool readable = index == disk->log.last || index == 0 || index > EXPLORE_LOG_MAX ||
                          (disk->damaged & explore_entry_bit(index)) == 0;
    return readable ? explore_log_term(&disk->log, index) : 0;
}

/* The data before the core's block in a node. */
struct explore_host {
    struct explore_disk disk;
    struct explore_log log; /* the disk's log with the WRITEs under way */
    uint8_t starts;         /* after the first */
    uint8_t reopen;         /* 1: the core wants the storage to be opened again */
    uint16_t told;          /* disk.damaged at the start; the core does not know the position of later damage */
    uint8_t write_count;
    struct explore_write writes[EXPLORE_WRITES_MAX];
};

#define EXPLORE_HOST_BYTES ((sizeof(struct explore_host) + 15) & ~(size_t)15)

/* A message in flight to one receiver; fields that its type does not use are 0. */
struct explore_message {
    uint8_t type;
    uint8_t to;
    uint8_t from;
    uint8_t term;
    uint8_t request_term; /* vote requests and their answers */
    uint8_t transfer;
    uint8_t index; /* last, prev, match, the prev that was refused, a read's, or the first that is fetched */
    uint8_t index_term;
    uint8_t hint;
    uint8_t hint_term;
    uint8_t commit;
    uint8_t round;
    uint8_t reason; /* or what became of a FETCH */
    uint8_t token;
    uint8_t last; /* that is fetched */
    uint8_t anchor;
    uint8_t anchor_term;
    uint8_t store;  /* of the sender */
    uint8_t forgot; /* 1: it says that it replaces a disk whose promises are lost */
    uint8_t count;
    uint8_t receiver_store;
    uint16_t entries[EXPLORE_LOG_MAX];
};

/* The facts about a node that the rules and the choice of moves need, without its core. */
struct explore_view {
    uint8_t role;
    uint8_t term;
    uint8_t leader;
    uint8_t commit;
    uint8_t write_count;
    uint8_t hears_leader;                 /* 1: it heard a leader within the election timeout; not if it leads */
    uint8_t reopen;                       /* 1: its storage is to be opened again */
    uint16_t clocks;                      /* bit of enum explore_clock: it runs */
    uint8_t write_parts;                  /* bit i: WRITE i saves term and vote, and changes the log */
    uint8_t match[EXPLORE_NODES_MAX + 1]; /* of a leader; by id */
    uint8_t store[EXPLORE_NODES_MAX + 1]; /* the disk id that each match belongs to, by id; 0: not known yet */
    struct explore_log log;
    struct explore_disk disk;
};

/* The timers of a core. Each may expire at any time, because the nodes' clocks are independent. */
enum explore_clock {
    EXPLORE_CLOCK_ELECTION = 0, /* no leader was heard: begin a pre-vote */
    EXPLORE_CLOCK_RESEND = 1,   /* repeat vote requests */
    EXPLORE_CLOCK_HEARTBEAT = 2,
    EXPLORE_CLOCK_NOTIFY = 3,   /* tell idle followers the commit index */
    EXPLORE_CLOCK_QUORUM = 4,   /* a leader has heard no quorum */
    EXPLORE_CLOCK_TRANSFER = 5, /* the target did not take over */
    EXPLORE_CLOCK_HANDOVER = 6, /* repeat TIMEOUT_NOW */
    EXPLORE_CLOCK_READ = 7,     /* repeat READ_REQUEST */
    EXPLORE_CLOCK_FETCH = 8     /* ask the next node for damaged entries */
};

#endif
