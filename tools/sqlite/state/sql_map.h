/* A sparse array of numbers, which are 0 until they are set. A zeroed struct is empty. It takes four bytes for each
 * block of a file, where a hash table would take twenty times as many. */
#ifndef SQL_MAP_H
#define SQL_MAP_H

#include "sql_block.h"

struct sql_map {
    uint32_t **leaves;
    uint32_t leaf_count;
};

uint32_t sql_map_get(const struct sql_map *map, uint32_t key);

/* Cannot fail for a key that has been set before. */
int sql_map_set(struct sql_map *map, uint32_t key, uint32_t value);

/* Advances *key until its value is not 0. Returns false if there is no such key. */
bool sql_map_find(const struct sql_map *map, uint32_t *key);

void sql_map_clear(struct sql_map *map);

#endif
