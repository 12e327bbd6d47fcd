/* Keeps the replies to callers' newest commands (callers_replies.h). */
#include "callers_replies.h"

#include <stdlib.h>
#include <string.h>

struct caller_reply {
    struct caller_reply *older;
    struct caller_reply *newer;
    dgraft_index index;
    size_t size;
    bool known;
    uint8_t bytes[];
};

static void drop_item(struct caller_replies *table, struct caller_reply *item)
{
    if (item == table->oldest) {
        table->oldest = item->newer;
    } else {
        item->older->newer = item->newer;
    }
    if (item == table->newest) {
        table->newest = item->older;
    } else {
        item->newer->older = item->older;
    }

    table->bytes -= sizeof *item + item->size;
    free(item);
}

void dgraft_callers_replies_keep(struct caller_replies *table, dgraft_index index, const struct call_reply *reply)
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

    struct caller_reply *item = malloc(sizeof *item + reply->size);
    if (item == NULL) {
        dgraft_callers_replies_clear(table);
        return;
    }

    *item = (struct caller_reply){.older = table->newest, .index = index, .size = reply->size, .known = reply->known};
    if (reply->size > 0) {
        memcpy(item->bytes, reply->bytes, reply->size);
    }
    if (table->newest == NULL) {
        table->oldest = item;
    } else {
        table->newest->newer = item;
    }

    table->newest = item;
    table->bytes += sizeof *item + item->size;
    while (table->oldest != NULL && table->bytes > CALLER_REPLIES_BYTES_MAX) {
        table->complete_from = table->oldest->index + 1;
        drop_item(table, table->oldest);
    }
}

struct call_reply dgraft_callers_replies_find(const struct caller_replies *table, dgraft_index index)
{
    if (table->complete_from == 0 || index < table->complete_from) {
        return (struct call_reply){.known = false};
    }
    struct caller_reply *item = table->newest;
    while (item != NULL && item->index > index) {
        item = item->older;
    }
    if (item == NULL || item->index != index) {
        return (struct call_reply){.known = true};
    }
    return (struct call_reply){.bytes = item->bytes, .size = item->size, .known = item->known};
}

void dgraft_callers_replies_clear(struct caller_replies *table)
{
    while (table->oldest != NULL) {
        drop_item(table, table->oldest);
    }
    table->complete_from = 0;
}
