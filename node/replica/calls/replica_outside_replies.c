/* Keeps the replies to callers' newest commands (replica_outside_replies.h). */
#include "replica_outside_replies.h"

#include <stdlib.h>
#include <string.h>

struct outside_reply {
    struct outside_reply *older;
    struct outside_reply *newer;
    dgraft_index index;
    size_t size;
    bool known;
    uint8_t bytes[];
};

static void drop_item(struct outside_replies *table, struct outside_reply *item)
{
    *(item != table->oldest ? &item->older->newer : &table->oldest) = item->newer;
    *(item != table->newest ? &item->newer->older : &table->newest) = item->older;
    table->bytes -= sizeof *item + item->size;
    free(item);
}

void dgraft_outside_replies_keep(struct outside_replies *table, dgraft_index index, const struct call_reply *reply)
{
    while (table->newest != NULL && table->newest->index >= index) {
        drop_item(table, table->newest); /* its batch has failed, and is applied again */
    }
    if (table->complete_from == 0 || table->complete_from > index) {
        table->complete_from = index;
    }
    if (reply->known && reply->size == 0) {
        return;
    }
    struct outside_reply *item = malloc(sizeof *item + reply->size);
    if (item == NULL) {
        dgraft_outside_replies_clear(table);
        return;
    }
    *item = (struct outside_reply){.older = table->newest, .index = index, .size = reply->size, .known = reply->known};
    if (reply->size > 0) {
        memcpy(item->bytes, reply->bytes, reply->size);
    }
    *(table->newest != NULL ? &table->newest->newer : &table->oldest) = item;
    table->newest = item;
    table->bytes += sizeof *item + item->size;
    while (table->oldest != NULL && table->bytes > OUTSIDE_REPLIES_BYTES_MAX) {
        table->complete_from = table->oldest->index + 1;
        drop_item(table, table->oldest);
    }
}

struct call_reply dgraft_outside_replies_find(const struct outside_replies *table, dgraft_index index)
{
    if (table->complete_from == 0 || index < table->complete_from) {
        return (struct call_reply){.known = false};
    }
    struct outside_reply *item = table->newest;
    while (item != NULL && item->index > index) {
        item = item->older;
    }
    if (item == NULL || item->index != index) {
        return (struct call_reply){.known = true};
    }
    return (struct call_reply){.bytes = item->bytes, .size = item->size, .known = item->known};
}

void dgraft_outside_replies_clear(struct outside_replies *table)
{
    while (table->oldest != NULL) {
        drop_item(table, table->oldest);
    }
    table->complete_from = 0;
}
