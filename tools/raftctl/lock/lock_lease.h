/* A lock with a lease, made of one key and compare-and-set. The value is JSON:
 *
 *     {"raftctl_lock":1,"holder":"HOST:PID:RANDOM","beat":7,"lease_ms":10000,"time_ms":1800000000000,
 *      "cluster":"FINGERPRINT","ran_ms":1799990000000}
 *
 * Every put raises the holder's beat, so no value is stored twice, and a late copy of a put finds its condition false.
 * A release stores a lease of 0. The key stays, so that contenders can tell a release from a deletion.
 * Spaces pad it to 256 bytes, so that a renewal needs no more room. 0.10.0 ignores the last two fields, and drops them.
 *
 * The holder counts its lease from when it *sent* the last confirmed put. A contender counts 17/16 of that lease from
 * when it first *received* the value, which is later. So they need clocks of about the same rate, but not the same time.
 * `time_ms`, the holder's time of day, decides only whether a contender gives up.
 *
 * A restore may undo the put of a holder that still runs. So a restored cluster grants no lock during its first lease,
 * unless `cluster` shows that it has granted this one before. `ran_ms` is the log's time when a job with a period last
 * began. */
#ifndef RAFTCTL_LOCK_LEASE_H
#define RAFTCTL_LOCK_LEASE_H

#include "lock_store.h"
#include "wire/posix/time_units.h"

#define LOCK_LEASE_MAX_NS NS_PER_DAY
#define LOCK_PATIENCE_NS  (10 * NS_PER_S) /* for one answer */
#define LOCK_HOLDER_BYTES 128u

struct lock_lease {
    struct lock_store *store; /* the owner sets these five, and zeros the rest */
    uint64_t lease_ns;
    uint64_t period_ns; /* 0: the job may run again at once */
    /* Is told once of a wait beyond the limit for a silent holder, or (NULL) of one after a restore. */
    void (*outwaits)(const struct lock_lease *lock, uint64_t wait_ns, const char *holder);
    char holder[LOCK_HOLDER_BYTES]; /* printable ASCII that no other process uses */

    uint64_t fence;   /* the index of the put that acquired the lock */
    uint64_t sent_ns; /* of the last confirmed put; the lease ends `lease_ns` later */
    uint64_t beat;
    struct lock_value value; /* the key's, as last read or written */
    bool is_stale;           /* a put has failed since, so the key may have another */
    struct lock_cluster cluster;
    uint64_t ran_ms;        /* for this holder's values */
    uint64_t ran_before_ms; /* in the last other holder's */

    char rival[LOCK_HOLDER_BYTES]; /* the last other holder that was seen, unescaped */
    uint64_t rival_lease_ns;       /* 0: it has released the lock */
    uint64_t seen_ns;              /* since when `value` was read without a failure; 0: the last read has failed */
    bool rival_is_alive;           /* the value has changed, or its time of day is recent */
};

enum lock_result {
    LOCK_OK,
    LOCK_TAKEN,      /* another process holds the lock, or the key was changed under its holder */
    LOCK_HAS_RUN,    /* a job has begun within the period */
    LOCK_NOT_A_LOCK, /* the key has some other value */
    LOCK_NO_ANSWER,  /* the store's `why` has the reason for these two. The call may be repeated */
    LOCK_FAILED
};

/* Acquires the lock, with at least half of its lease left. Returns TAKEN from `give_up_ns` on, unless the holder seems
 * dead: otherwise contenders that wait for less than a lease would never get the lock again.
 *
 * A request may take until `answer_by_ns`, but at least a second and at most LOCK_PATIENCE_NS. */
enum lock_result lock_lease_acquire(struct lock_lease *lock, uint64_t give_up_ns, uint64_t answer_by_ns);

/* Begins the lease again. */
enum lock_result lock_lease_renew(struct lock_lease *lock, uint64_t until_ns);

/* Frees the lock, unless another process has it. */
enum lock_result lock_lease_release(struct lock_lease *lock, uint64_t until_ns);

#endif
