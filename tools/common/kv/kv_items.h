/* The keys of the store with their values, and a walk over all of them that changes do not disturb.
 *
 * A pair never changes: putting a value under a key makes a new pair at the end of the list. A walk visits the pairs
 * that existed when it began. If one is removed before the walk has reached it, it is kept until then; these pairs are
 * visited first. Memory: at most the pairs that existed when the walk began, and those added since. */
#ifndef KV_ITEMS_H
#define KV_ITEMS_H

#include "node/client/kv/kv_protocol.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kv_items; /* opaque */

/* Returns NULL if there is no memory. */
struct kv_items *kv_items_new(void);
void kv_items_free(struct kv_items *items);

/* Removes all pairs, and ends a walk. */
void kv_items_clear(struct kv_items *items);

uint64_t kv_items_count(const struct kv_items *items);
uint64_t kv_items_bytes(const struct kv_items *items); /* Returns the total size of keys and values. */

/* Returns the sum of a hash of each pair, which does not depend on the order in which they were added. It is kept up
 * to date, so the cost is constant. Members compare it, and snapshots contain it: the hash must never change. */
uint64_t kv_items_digest(const struct kv_items *items);

/* Returns the approximate memory for this many pairs with this many bytes of keys and values. */
uint64_t kv_items_memory(uint64_t pairs, uint64_t bytes);

/* Return the approximate memory of the pairs that are only kept for the walk, and of all pairs including these. */
uint64_t kv_items_kept_memory(const struct kv_items *items);
uint64_t kv_items_total_memory(const struct kv_items *items);

/* Returns false if the key does not exist; otherwise *out is a view until the next change. */
bool kv_items_find(const struct kv_items *items, const uint8_t *key, uint32_t key_bytes, struct kv_pair *out);

/* Finds the first pair, in the order of the keys' bytes, whose key is not before this one. Returns false if there is
 * none. */
bool kv_items_from(const struct kv_items *items, const uint8_t *key, uint32_t key_bytes, struct kv_pair *out);

/* Replaces *pair by the next one in that order. Returns false if there is none. */
bool kv_items_next(const struct kv_items *items, struct kv_pair *pair);

/* Copies a pair, which replaces the one with the same key. It must not be a view of these items. Returns false if there
 * is no memory. */
bool kv_items_put(struct kv_items *items, const struct kv_pair *pair);

/* Removes a key. Returns whether it existed. */
bool kv_items_delete(struct kv_items *items, const uint8_t *key, uint32_t key_bytes);

/* Frees the pair that was added first, to make room. There must be one. It still counts for the digest, because no
 * command has deleted it. Returns the approximate memory that it took. */
uint64_t kv_items_delete_first(struct kv_items *items);

/* Begins a walk over the present pairs; one at a time. */
void kv_items_walk_begin(struct kv_items *items);

/* Returns false if the walk is over; otherwise *out is a view of the current pair until the next change. */
bool kv_items_walk_at(const struct kv_items *items, struct kv_pair *out);

/* Moves to the next pair. The walk must not be over. This counts as a change, as does the end of a walk. */
void kv_items_walk_on(struct kv_items *items);

/* Ends a walk at any point. Does nothing if there is none. */
void kv_items_walk_end(struct kv_items *items);

#endif
