/* Collects replies, and keeps them for retries (replica_replies.h). */
#include "replica_replies.h"

#include <dgraft/replica.h>

#include <stdlib.h>
#include <string.h>

void dgraft_reply_free(struct call_reply *reply)
{
    free(reply->bytes);
    *reply = (struct call_reply){.known = false};
}

void dgraft_reply_add(struct call_reply *reply, const void *bytes, size_t size)
{
    if (!reply->known || size == 0) {
        return;
    }
    if (size > reply->capacity - reply->size) {
        const size_t capacity = reply->size + reply->size / 2 + size;
        uint8_t *larger = size < SIZE_MAX / 4 ? realloc(reply->bytes, capacity) : NULL;
        if (larger == NULL) {
            dgraft_reply_free(reply);
            return;
        }
        reply->bytes = larger;
        reply->capacity = capacity;
    }

    memcpy(reply->bytes + reply->size, bytes, size);
    reply->size += size;
}

/* Returns the pointer to a command's item, which is NULL if there is none. */
static struct kept_reply **find_link(struct kept_replies *table, const struct dgraft_session_head *head)
{
    struct kept_reply **link = &table->buckets[(67 * head->session + head->sequence) % REPLY_BUCKETS];
    while (*link != NULL && ((*link)->head.session != head->session || (*link)->head.sequence != head->sequence)) {
        link = &(*link)->next_in_bucket;
    }
    return link;
}

bool dgraft_replies_have(struct kept_replies *table, const struct dgraft_session_head *head)
{
    return *find_link(table, head) != NULL;
}

struct call_reply dgraft_replies_take(struct kept_replies *table, const struct dgraft_session_head *head)
{
    struct kept_reply **link = find_link(table, head);
    struct kept_reply *item = *link;
    if (item == NULL) {
        return (struct call_reply){.known = false};
    }

    const struct call_reply reply = item->reply;
    *link = item->next_in_bucket;
    *(item->older != NULL ? &item->older->newer : &table->oldest) = item->newer;
    *(item->newer != NULL ? &item->newer->older : &table->newest) = item->older;
    table->count--;
    table->bytes -= reply.size;
    free(item);
    return reply;
}

/* Drops the oldest replies until `size` more bytes fit. Commands without one stay, because they take no space. */
static void make_room(struct kept_replies *table, size_t size)
{
    for (struct kept_reply *item = table->oldest, *newer;
         item != NULL && size > 0 && table->bytes + size > DGRAFT_REPLICA_KEPT_REPLY_BYTES_MAX; item = newer) {
        newer = item->newer;
        if (item->reply.size > 0) {
            free(dgraft_replies_take(table, &item->head).bytes);
        }
    }
}

void dgraft_replies_keep(struct kept_replies *table, const struct dgraft_session_head *head, struct call_reply *reply)
{
    free(dgraft_replies_take(table, head).bytes);
    if (table->count == DGRAFT_REPLICA_KEPT_REPLIES_MAX) {
        free(dgraft_replies_take(table, &table->oldest->head).bytes);
    }

    make_room(table, reply->size);
    struct kept_reply *item = malloc(sizeof *item);
    if (item == NULL) {
        dgraft_reply_free(reply);
        return;
    }

    *item = (struct kept_reply){.head = *head, .reply = *reply, .older = table->newest};
    *find_link(table, head) = item;
    *(table->newest != NULL ? &table->newest->newer : &table->oldest) = item;
    table->newest = item;
    table->count++;
    table->bytes += reply->size;
    *reply = (struct call_reply){.known = false};
}

void dgraft_replies_free(struct kept_replies *table)
{
    for (struct kept_reply *item = table->oldest, *newer; item != NULL; item = newer) {
        newer = item->newer;
        free(item->reply.bytes);
        free(item);
    }
}
