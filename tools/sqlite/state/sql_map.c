#include "sql_map.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define LEAF_KEYS 256u

uint32_t sql_map_get(const struct sql_map *map, uint32_t key)
{
    const uint32_t leaf = key / LEAF_KEYS;
    return leaf < map->leaf_count && map->leaves[leaf] != NULL ? map->leaves[leaf][key % LEAF_KEYS] : 0;
}

int sql_map_set(struct sql_map *map, uint32_t key, uint32_t value)
{
    const uint32_t leaf = key / LEAF_KEYS;
    if (leaf >= map->leaf_count) {
        const uint32_t count = leaf + leaf / 8 + 8;
        uint32_t **leaves = realloc(map->leaves, count * sizeof *leaves);
        if (leaves == NULL) {
            return ENOMEM;
        }
        memset(leaves + map->leaf_count, 0, (count - map->leaf_count) * sizeof *leaves);
        map->leaves = leaves;
        map->leaf_count = count;
    }
    if (map->leaves[leaf] == NULL && (map->leaves[leaf] = calloc(LEAF_KEYS, sizeof(uint32_t))) == NULL) {
        return ENOMEM;
    }
    map->leaves[leaf][key % LEAF_KEYS] = value;
    return 0;
}

bool sql_map_find(const struct sql_map *map, uint32_t *key)
{
    for (uint32_t leaf = *key / LEAF_KEYS, i = *key % LEAF_KEYS; leaf < map->leaf_count; leaf++, i = 0) {
        for (; map->leaves[leaf] != NULL && i < LEAF_KEYS; i++) {
            if (map->leaves[leaf][i] != 0) {
                *key = leaf * LEAF_KEYS + i;
                return true;
            }
        }
    }
    return false;
}

void sql_map_clear(struct sql_map *map)
{
    for (uint32_t leaf = 0; leaf < map->leaf_count; leaf++) {
        free(map->leaves[leaf]);
    }
    free(map->leaves);
    *map = (struct sql_map){NULL, 0};
}
