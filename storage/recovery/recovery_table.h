/* Decides what recovery may believe: the decision table of docs/log-format.md as pure functions.
 *
 * Every combination of facts has exactly one verdict. Recovery and inspection use the same table. */
#ifndef DGRAFT_RECOVERY_TABLE_H
#define DGRAFT_RECOVERY_TABLE_H

#include "storage/log/disk_format.h"

/* What was found where a segment's next batch should be. */
enum dgraft_batch_look {
    DGRAFT_LOOK_GOOD = 1,    /* all checksums are correct, and it follows the previous batch */
    DGRAFT_LOOK_NOTHING = 2, /* zeros in place of a header, or the end of the file */
    DGRAFT_LOOK_BROKEN = 3,  /* other bytes, but a checksum is wrong or a part is missing */
    DGRAFT_LOOK_WRONG = 4    /* all checksums are correct, but no batch at this place could have these contents */
};

struct dgraft_batch_facts {
    enum dgraft_batch_look look;
    bool fenced;   /* a later segment says that the log continues without a batch of this number */
    bool required; /* a later segment's header shows that a batch of this number was synced */
    bool later;    /* the valid header of a later batch follows in this segment */
};

enum dgraft_batch_verdict {
    DGRAFT_BATCH_ACCEPT = 1,
    DGRAFT_BATCH_END = 2,    /* the log ends here normally */
    DGRAFT_BATCH_TORN = 3,   /* an unfinished write, which is truncated */
    DGRAFT_BATCH_DAMAGED = 4 /* acknowledged data, or data that this program never wrote: refuse it */
};

enum dgraft_batch_verdict dgraft_decide_batch(const struct dgraft_batch_facts *facts);

/* What is known about damaged batches. F is the log's last position according to the first good header after them. S is
 * the log before them. */
struct dgraft_gap_facts {
    bool followed;    /* there is such a header */
    bool restarts;    /* its batch restarts the log */
    bool one_batch;   /* only one batch is damaged, and its header is good */
    bool as_said;     /* F agrees with what that batch's header says */
    bool held;        /* S holds F, or begins at or after it */
    bool lengthened;  /* F is after S's last entry, and has the same term */
    bool uncommitted; /* F is after everything that is known to be committed */
    bool covered;     /* S has another entry at F's index, and a snapshot holds F */
};

enum dgraft_gap_verdict {
    DGRAFT_GAP_RESTART = 1,   /* the earlier log does not matter */
    DGRAFT_GAP_BATCH = 2,     /* the damaged batch's header says what it did: its records are lost */
    DGRAFT_GAP_CUT = 3,       /* the log was truncated to F: nothing is lost */
    DGRAFT_GAP_TAIL = 4,      /* everything after S, up to F, is lost */
    DGRAFT_GAP_COMMITTED = 5, /* everything after the known commit index, up to F, is lost */
    DGRAFT_GAP_REFUSE = 6,    /* the facts contradict each other */
    DGRAFT_GAP_BEGIN = 8,     /* the log begins again after F: what it had before was replaced */
    DGRAFT_GAP_UNKNOWN = 7    /* the log's last position is lost: the node has forgotten its promises */
};

enum dgraft_gap_verdict dgraft_decide_gap(const struct dgraft_gap_facts *facts);

struct dgraft_segment_facts {
    enum dgraft_refusal header;
    bool newest;       /* there is no segment with a higher sequence */
    bool only;         /* nor one with a lower sequence */
    bool behind;       /* batches were written after the header */
    bool own;          /* its identity is that of the state file */
    bool matches_name; /* its sequence is that in its name */
};

enum dgraft_segment_verdict {
    DGRAFT_SEGMENT_READ = 1,
    DGRAFT_SEGMENT_SPARE = 2, /* prepared and never used, or its first header was never complete */
    DGRAFT_SEGMENT_DAMAGED = 3,
    DGRAFT_SEGMENT_FOREIGN = 4,
    DGRAFT_SEGMENT_TOO_NEW = 5,
    DGRAFT_SEGMENT_LOST =
        6 /* its header is lost: its contents are damaged, or, if no newer segment is in use, the log's end is */
};

enum dgraft_segment_verdict dgraft_decide_segment(const struct dgraft_segment_facts *facts);

/* Returns whether a segment continues the log after the batch with this number and checksum. If that batch could not be
 * read when the segment was begun, the header's chain is 0, and the number is enough: no two batches share one. */
bool dgraft_segment_follows(const struct dgraft_segment_header *header, uint64_t number, uint32_t checksum);

/* Up to version 0.3.0, a start that rewrote the log's only batch gave the new segment no predecessor, which would void all
 * kept segments. Call this for each header in order, with *follows 0 at first: such a one gets that of the old copy. */
void dgraft_segment_link(struct dgraft_segment_header *header, uint64_t *follows);

enum dgraft_state_verdict {
    DGRAFT_STATE_USE = 1,
    DGRAFT_STATE_LOST = 2,  /* no slot can be read */
    DGRAFT_STATE_MIXED = 3, /* the slots contradict each other */
    DGRAFT_STATE_TOO_NEW = 4
};

/* Chooses the slot in force: *best. *whole: all four slots are as a complete save leaves them. */
enum dgraft_state_verdict dgraft_decide_state(const struct dgraft_state_slot slots[DGRAFT_STATE_SLOTS], uint32_t *best,
                                              bool *whole);

/* The term and vote to continue with. */
struct dgraft_state_choice {
    uint64_t version; /* the lowest version for the next save */
    dgraft_term term;
    dgraft_node_id vote;
    bool lost; /* the log shows that a newer save was durable: the node must not vote again in that term */
};

/* Compares the slot in force with what the log shows: `saves` and `term` are the newest that a batch contains,
 * last_term is the term of its last entry. If only the log knows a term, the node adopts it with a vote for itself,
 * which prevents any other vote in that term. */
void dgraft_decide_term(const struct dgraft_state_slot *slot, uint64_t saves, dgraft_term term, dgraft_term last_term,
                        struct dgraft_state_choice *out);

#endif
