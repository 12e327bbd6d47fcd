/* odd_raftd DIRECTORY skips|forgets|rots|old ADDRESS: raftd's store and service with one flaw. It runs until it is killed.
 *
 *   skips    it does not apply DELETE
 *   forgets  it loses the key "a" when it loads a snapshot
 *   rots     the value of the key "r" changes in its memory
 *   old      it understands only version 1 of the commands */
#include "node/client/kv/kv_protocol.h"
#include "tools/common/kv/kv_owner.h"
#include "tools/common/kv/kv_service.h"
#include "tools/common/kv/kv_snapshot.h"

#include <dgraft/node.h>

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void apply_without_deletes(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct kv *kv = context;
    struct kv_items *items = kv->items;
    for (size_t i = 0; i < count; i++) {
        struct kv_items *other = entries[i].tag == KV_DELETE ? kv_items_new() : NULL;
        kv->items = other != NULL ? other : items; /* the command still counts for kv_hash */
        kv_apply(context, &entries[i], 1);
        kv->items = items;
        kv_items_free(other);
    }
}

static void apply_and_rot(void *context, const struct dgraft_applied *entries, size_t count)
{
    const uint8_t *value;
    uint32_t bytes;
    kv_apply(context, entries, count);
    if (kv_find(context, (const uint8_t *)"r", 1, &value, &bytes) && bytes > 0) {
        *(uint8_t *)(uintptr_t)value = '?'; /* NOLINT(performance-no-int-to-ptr): the store lends it read-only */
    }
}

static bool load_and_forget(void *context, void *begun)
{
    const struct kv *kv = context;
    const bool complete = kv_load_take(context, begun);
    kv_items_delete(kv->items, (const uint8_t *)"a", 1);
    return complete;
}

static void print_line(void *context, enum dgraft_log_level level, const char *line)
{
    (void)context, (void)level;
    (void)fprintf(stderr, "%s\n", line);
}

int main(int argc, char **argv)
{
    struct kv *kv = kv_new();
    struct kv_service *service = kv != NULL ? kv_service_new(&(struct kv_service_options){.kv = kv}) : NULL;
    if (argc != 4 || service == NULL) {
        return 2;
    }
    struct dgraft_node_options options = {.directory = argv[1],
                                          .listen = argv[3],
                                          .machine = kv_machine(kv),
                                          .requests = kv_service_handler(service),
                                          .admin = true,
                                          .status_fields = kv_service_fields(service),
                                          .sink = {.log = print_line},
                                          .program = KV_PROGRAM};
    struct dgraft_state_stream stream = *options.machine.stream;
    options.machine.stream = &stream;
    if (strcmp(argv[2], "skips") == 0) {
        options.machine.apply = apply_without_deletes;
    } else if (strcmp(argv[2], "forgets") == 0) {
        stream.load_take = load_and_forget;
    } else if (strcmp(argv[2], "rots") == 0) {
        options.machine.apply = apply_and_rot;
    } else {
        options.machine.version = 1;
    }
    struct dgraft_node *node = NULL;
    struct dgraft_why why;
    if (dgraft_node_open(&options, &node, &why) != DGRAFT_OK) {
        (void)fprintf(stderr, "%s\n", why.text);
        _exit(1);
    }
    (void)!write(STDOUT_FILENO, "ready\n", 6);
    for (;;) {
        (void)pause();
    }
}
