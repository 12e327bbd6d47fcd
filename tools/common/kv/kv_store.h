/* The key-value store: a state machine for dgraft, kept in memory.
 *
 * Its state depends only on the applied commands, so replicas that have applied the same log are equal. A malformed
 * command changes nothing, and is counted. */
#ifndef KV_STORE_H
#define KV_STORE_H

#include <dgraft/driver.h>

struct kv; /* opaque */

/* Returns NULL if there is no memory. */
struct kv *kv_new(void);
void kv_free(struct kv *kv);

/* Limits the memory for the keys of the present store and of a snapshot that is read to replace it; 0, the default: no
 * limit. Where both would take more, pairs of the present store are removed while the snapshot is read.
 * Pairs that are kept for a snapshot being written may exceed the limit by a thirty-second; then commands wait. */
void kv_limit(struct kv *kv, uint64_t bytes);

/* Publishes each put that takes effect, and each delete that removes a key, to this ring; NULL, the default: to none.
 * Call it before kv_machine. The ring is retained. */
void kv_publish_to(struct kv *kv, struct dgraft_feed_ring *feed);

/* Returns false after pairs were removed for a snapshot, until the store is replaced or cleared. Look-ups are invalid
 * then. */
bool kv_whole(const struct kv *kv);

/* Returns the functions that dgraft calls, which retain `kv`. Snapshots are written and read in pieces while commands
 * are applied. Pairs that change meanwhile are kept until they are written, and a new store replaces the old one only
 * when it is complete. An invalid one is refused and, without a limit, changes nothing. The process ends if there is no
 * memory for a command, because a replica that skipped one would differ from the others for ever. If pairs were removed
 * for a snapshot that is then discarded, the node clears the store and rebuilds it. */
struct dgraft_state_machine kv_machine(struct kv *kv);

/* Applies entries in order, as `apply` of struct dgraft_state_machine with a struct kv as context. */
void kv_apply(void *context, const struct dgraft_applied *entries, size_t count);

/* Looks up a key. Returns false if it does not exist; otherwise *value is a view that is valid until the next apply. */
bool kv_find(const struct kv *kv, const uint8_t *key, uint32_t key_bytes, const uint8_t **value, uint32_t *value_bytes);

/* Returns the approximate size of a snapshot. */
uint64_t kv_saved_bytes(const struct kv *kv);

/* A store's size, for any thread. */
struct kv_size {
    _Alignas(8) _Atomic uint64_t keys; /* GCC before 11 aligns it less strictly on i386 */
    _Alignas(8) _Atomic uint64_t memory;
};

/* Makes the store update *size, which is retained, after each batch and each snapshot that it loads. */
void kv_report_size_to(struct kv *kv, struct kv_size *size);

/* Returns a hash of all applied commands: their indexes, tags and payloads, chained in order. Two stores with the same
 * `applied` and the same hash have applied the same commands. */
uint64_t kv_hash(const struct kv *kv);

/* The hash after the last command up to a round index. Replicas that are some entries apart have passed the same round
 * indexes, so they can still be compared. */
struct kv_mark {
    dgraft_index index; /* 0: none */
    uint64_t hash;
};

/* The newest two multiples of 16, of 256 and so on up to 2^20. */
enum { KV_MARK_LEVELS = 5, KV_MARKS = 2 * KV_MARK_LEVELS };
void kv_marks(const struct kv *kv, struct kv_mark marks[KV_MARKS]);

struct kv_stats {
    uint64_t keys;
    uint64_t bytes;   /* of keys and values */
    uint64_t applied; /* index of the last command applied */
    uint64_t commands;
    uint64_t ignored; /* of these: malformed */
    uint64_t memory;  /* approximate memory for keys and values */
};
void kv_stats(const struct kv *kv, struct kv_stats *stats);

#endif
