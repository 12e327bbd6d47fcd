/* A sparse array of numbers, which are 0 until they are set. A zeroed struct is empty. It takes about 4.4 bytes for
 * each block of a file, where a hash table would take twenty times as many.
 *
 * Every commit fills and clears a few maps. So time and memory depend on the number of keys that were set, and hardly
 * on how high they are. */
#ifndef SQL_MAP_H
#define SQL_MAP_H

#include "sql_block.h"

struct sql_map {
    struct sql_map_node *root;
    unsigned root_level;
};

uint32_t sql_map_get(const struct sql_map *map, uint32_t key);

/* Cannot fail for a key that has been set before. */
int sql_map_set(struct sql_map *map, uint32_t key, uint32_t value);

/* Advances *key until its value is not 0. Returns false if there is no such key. */
bool sql_map_find(const struct sql_map *map, uint32_t *key);

void sql_map_clear(struct sql_map *map);

#endif
