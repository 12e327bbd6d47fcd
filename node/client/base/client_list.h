/* A circular list whose links are fields of its items. A link that is in no list is an empty list of its own. */
#ifndef CLIENT_LIST_H
#define CLIENT_LIST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CLIENT_HASH_BITS 10u
#define CLIENT_BUCKETS   (1u << CLIENT_HASH_BITS)

/* Returns the struct of which `pointer` is that field. */
#define CLIENT_OWNER(pointer, type, field) ((type *)(void *)((char *)(pointer) - offsetof(type, field)))

struct client_link {
    struct client_link *next; /* of a list's head: its first item */
    struct client_link *previous;
};

static inline void client_list_init(struct client_link *list)
{
    list->next = list->previous = list;
}

static inline bool client_list_is_empty(const struct client_link *list)
{
    return list->next == list;
}

static inline void client_list_remove(struct client_link *item)
{
    item->previous->next = item->next;
    item->next->previous = item->previous;
    client_list_init(item);
}

/* Moves an item to the end of a list, from the one that it may be in. */
static inline void client_list_append(struct client_link *list, struct client_link *item)
{
    client_list_remove(item);
    *item = (struct client_link){.next = list, .previous = list->previous};
    list->previous->next = item;
    list->previous = item;
}

/* Chooses one of CLIENT_BUCKETS lists, evenly also for keys at regular distances. */
static inline unsigned client_hash(uint64_t key)
{
    return (unsigned)(key * UINT64_C(0x9e3779b97f4a7c15) >> (64 - CLIENT_HASH_BITS));
}

#endif
