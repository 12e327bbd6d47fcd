#include "sql_cache.h"

#include <stdlib.h>
#include <string.h>

#define SLOTS       4096u
#define LOOKUPS_MIN 256u /* a shorter transaction would not read a block twice */

struct sql_cache_table {
    uint64_t numbers[SLOTS]; /* 1 + the block's number; 0: none */
    uint8_t bytes[SLOTS][SQL_BLOCK_BYTES];
};

void sql_cache_note_lookup(struct sql_cache *cache)
{
    if (cache->table == NULL && ++cache->lookups == LOOKUPS_MIN &&
        (cache->table = malloc(sizeof *cache->table)) != NULL) {
        memset(cache->table->numbers, 0, sizeof cache->table->numbers);
    }
}

void sql_cache_put(struct sql_cache *cache, uint64_t offset, const uint8_t *bytes, size_t size)
{
    for (size_t part; cache->table != NULL && size > 0; offset += part, bytes += part, size -= part) {
        const uint64_t block = offset / SQL_BLOCK_BYTES;
        part = sql_block_part(offset, size);
        cache->table->numbers[block % SLOTS] = part == SQL_BLOCK_BYTES ? block + 1 : 0;
        memcpy(cache->table->bytes[block % SLOTS], bytes, part);
    }
}

bool sql_cache_get(const struct sql_cache *cache, uint64_t offset, uint8_t *bytes, size_t size)
{
    for (size_t part; size > 0; offset += part, bytes += part, size -= part) {
        const uint64_t block = offset / SQL_BLOCK_BYTES;
        if (cache->table == NULL || cache->table->numbers[block % SLOTS] != block + 1) {
            return false;
        }
        part = sql_block_part(offset, size);
        memcpy(bytes, cache->table->bytes[block % SLOTS] + offset % SQL_BLOCK_BYTES, part);
    }
    return true;
}

void sql_cache_clear(struct sql_cache *cache)
{
    free(cache->table);
    *cache = (struct sql_cache){.table = NULL};
}
