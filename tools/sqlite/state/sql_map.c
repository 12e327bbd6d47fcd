/* A radix tree that is only as tall as its highest key requires (sql_map.h). Level 0 has the values. */
#include "sql_map.h"

#include <errno.h>
#include <stdlib.h>

#define SLOT_BITS  6u
#define SLOTS      (1u << SLOT_BITS)
#define LEVELS_MAX 6u /* for keys of 32 bits */

/* The masks have one bit for each slot, so empty slots are neither initialized nor scanned. */
struct sql_map_node {
    uint64_t used; /* the slot has a value other than 0, or leads to one */
};

struct leaf {
    struct sql_map_node node;
    uint32_t values[SLOTS];
};

struct branch {
    struct sql_map_node node;
    uint64_t allocated; /* a child stays when its values become 0 */
    struct sql_map_node *children[SLOTS];
};

static unsigned slot_of(uint64_t key, unsigned level)
{
    return (unsigned)(key >> (level * SLOT_BITS)) % SLOTS;
}

static uint64_t bit_of(uint64_t key, unsigned level)
{
    return UINT64_C(1) << slot_of(key, level);
}

static bool covers_key(const struct sql_map *map, uint64_t key)
{
    return map->root != NULL && key >> (map->root_level * SLOT_BITS) < SLOTS;
}

uint32_t sql_map_get(const struct sql_map *map, uint32_t key)
{
    if (!covers_key(map, key)) {
        return 0;
    }

    const struct sql_map_node *node = map->root;
    for (unsigned level = map->root_level; (node->used & bit_of(key, level)) != 0; level--) {
        if (level == 0) {
            return ((const struct leaf *)node)->values[slot_of(key, 0)];
        }
        node = ((const struct branch *)node)->children[slot_of(key, level)];
    }
    return 0;
}

static struct sql_map_node *make_node(unsigned level)
{
    void *memory = malloc(level == 0 ? sizeof(struct leaf) : sizeof(struct branch));
    if (memory == NULL) {
        return NULL;
    }

    ((struct sql_map_node *)memory)->used = 0;
    if (level > 0) {
        ((struct branch *)memory)->allocated = 0;
    }
    return memory;
}

static int grow_to_key(struct sql_map *map, uint32_t key)
{
    if (map->root == NULL && (map->root = make_node(map->root_level)) == NULL) {
        return ENOMEM;
    }

    while (!covers_key(map, key)) {
        struct branch *root = (struct branch *)make_node(map->root_level + 1);
        if (root == NULL) {
            return ENOMEM;
        }
        root->children[0] = map->root;
        root->allocated = 1;
        root->node.used = map->root->used != 0;
        map->root = &root->node;
        map->root_level++;
    }
    return 0;
}

/* Returns the child that leads to the key, which is made if it is missing; NULL: there is no memory. */
static struct sql_map_node *reach_child(struct branch *branch, unsigned level, uint32_t key)
{
    struct sql_map_node **child = &branch->children[slot_of(key, level)];
    if ((branch->allocated & bit_of(key, level)) == 0 && (*child = make_node(level - 1)) != NULL) {
        branch->allocated |= bit_of(key, level);
    }
    return *child;
}

int sql_map_set(struct sql_map *map, uint32_t key, uint32_t value)
{
    if (grow_to_key(map, key) != 0) {
        return ENOMEM;
    }

    const unsigned root_level = map->root_level;
    struct sql_map_node *path[LEVELS_MAX];
    path[root_level] = map->root;
    for (unsigned level = root_level; level > 0; level--) {
        path[level - 1] = reach_child((struct branch *)path[level], level, key);
        if (path[level - 1] == NULL) {
            return ENOMEM;
        }
    }

    ((struct leaf *)path[0])->values[slot_of(key, 0)] = value;
    bool is_used = value != 0;
    for (unsigned level = 0; level <= root_level; level++) {
        if (is_used) {
            path[level]->used |= bit_of(key, level);
        } else {
            path[level]->used &= ~bit_of(key, level);
            is_used = path[level]->used != 0;
        }
    }
    return 0;
}

bool sql_map_find(const struct sql_map *map, uint32_t *key)
{
    const struct sql_map_node *node = map->root;
    unsigned level = map->root_level;
    for (uint64_t at = *key; covers_key(map, at);) {
        const unsigned slot = slot_of(at, level);
        const uint64_t ahead = node->used >> slot;
        const unsigned skipped = ahead != 0 ? (unsigned)__builtin_ctzll(ahead) : SLOTS - slot;
        if (skipped > 0) {
            at = ((at >> (level * SLOT_BITS)) + skipped) << (level * SLOT_BITS);
        }

        if (ahead == 0) { /* `at` is now the first key after this node */
            node = map->root;
            level = map->root_level;
        } else if (level > 0) {
            node = ((const struct branch *)node)->children[slot + skipped];
            level--;
        } else {
            *key = (uint32_t)at;
            return true;
        }
    }
    return false;
}

void sql_map_clear(struct sql_map *map)
{
    struct sql_map_node *path[LEVELS_MAX] = {NULL};
    path[map->root_level] = map->root;
    for (unsigned level = map->root_level; level <= map->root_level;) {
        struct branch *branch = (struct branch *)path[level];
        if (level > 0 && branch->allocated != 0) {
            path[--level] = branch->children[__builtin_ctzll(branch->allocated)];
            branch->allocated &= branch->allocated - 1;
        } else {
            free(path[level++]);
        }
    }
    *map = (struct sql_map){NULL, 0};
}
