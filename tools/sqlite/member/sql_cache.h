/* The blocks that a guest's transaction has read or written. They stand in for the kernel's page cache: without them, each
 * lookup that misses SQLite's own cache costs a round trip to the member. */
#ifndef SQL_CACHE_H
#define SQL_CACHE_H

#include "tools/sqlite/state/sql_block.h"

/* All zero: empty. */
struct sql_cache {
    unsigned lookups;
    struct sql_cache_table *table; /* NULL until there have been many lookups; then it takes up to 16 MiB */
};

/* Counts a read that has asked the member, and was not part of a scan. */
void sql_cache_note_lookup(struct sql_cache *cache);

/* Keeps the whole blocks among these bytes, and forgets those that they cover only in part. */
void sql_cache_put(struct sql_cache *cache, uint64_t offset, const uint8_t *bytes, size_t size);

/* Returns false if some of these bytes are not kept. */
bool sql_cache_get(const struct sql_cache *cache, uint64_t offset, uint8_t *bytes, size_t size);

void sql_cache_clear(struct sql_cache *cache);

#endif
