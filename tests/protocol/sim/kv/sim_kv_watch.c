/* A watch of raftd's store, for the act "feed". It runs in the world of the act "kv" (sim_kv.h), whose nodes then have
 * small rings, make snapshots, and may have no memory for two stores. One client puts and deletes keys of two bytes,
 * and watches half of them. The watch pauses, is begun again, and gets pages of only a few keys.
 *
 *   I-WATCH  At READY and at each CURSOR, the watcher's keys equal the store's at that entry.
 *   L-WATCH  Soon after the faults, it has all changes. */
#include "sim_kv.h"

#include "node/client/kv/kv_watch.h"
#include "node/driver/private/driver_private.h"
#include "tools/common/kv/kv_command.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>

#define PREFIX      "w"
#define KEYS        8u /* with that prefix, and as many without */
#define CHANGES_MAX 4096u
#define SETTLE_NS   (30 * NS_PER_S)

/* What a cluster has applied to the watched keys. */
struct changes {
    uint64_t cluster; /* its fingerprint */
    uint32_t count;
    struct change {
        dgraft_index index;
        uint8_t key;
        uint64_t value; /* 0: it is deleted */
    } items[CHANGES_MAX];
};

/* Repeats one kind of call. */
struct watch_thread {
    struct client_request ask;
    uint8_t *payload; /* NULL: no call is under way */
    uint64_t next_ns;
};

struct sim_kv_watch {
    struct sim_kv *world;
    struct changes changes[2]; /* by generation */
    uint32_t writes;
    struct watch_thread writer;
    struct watch_thread reader;
    struct kv_watch steps;
    struct dgraft_feed_cursor cursor;
    uint64_t values[KEYS];
};

bool sim_kv_watch_takes(struct sim_kv_node *node, const struct dgraft_applied *entry, const struct kv_command *command)
{
    struct sim_kv *world = node->world;
    if (world->watch == NULL || command->key_bytes != 2) {
        return false;
    }

    struct changes *changes = &world->watch->changes[world->generation];
    const bool is_new = changes->count == 0 || entry->position.index > changes->items[changes->count - 1].index;
    if (is_new && command->key[0] == PREFIX[0]) {
        const uint64_t value = entry->tag == KV_PUT ? dgraft_get_u64(command->value) : 0;
        changes->items[changes->count++] = (struct change){entry->position.index, command->key[1], value};
    }
    return true;
}

/* Returns whether the watcher has the keys that its cursor's cluster had at an entry. */
static bool has_keys_at(const struct sim_kv_watch *watch, dgraft_index index)
{
    const struct changes *changes = &watch->changes[watch->cursor.cluster == watch->changes[0].cluster ? 0 : 1];
    uint64_t values[KEYS] = {0};
    for (uint32_t i = 0; i < changes->count && changes->items[i].index <= index; i++) {
        values[changes->items[i].key] = changes->items[i].value;
    }
    return memcmp(values, watch->values, sizeof values) == 0;
}

static bool visit_event(void *context, const struct dgraft_feed_event *event)
{
    struct sim_kv_watch *watch = context;
    struct sim_run *run = watch->world->run;
    const uint8_t *key = event->topic;
    const bool is_put = event->kind == DGRAFT_FEED_PUT;
    sim_trace_line(&run->trace, 0, "kv: the watch gets kind %d of entry %llu", (int)event->kind,
                   (unsigned long long)event->index);
    if (event->kind == DGRAFT_FEED_RESET) {
        memset(watch->values, 0, sizeof watch->values);
    } else if (event->kind == DGRAFT_FEED_READY || event->kind == DGRAFT_FEED_CURSOR) {
        run->counts.of[event->kind == DGRAFT_FEED_READY ? SIM_COUNT_FEED_READY : SIM_COUNT_FEED_CURSOR]++;
        if (event->index != watch->cursor.index || !has_keys_at(watch, event->index)) {
            sim_check_fail(&run->check, "I-WATCH: the watcher's keys are not those of entry %llu",
                           (unsigned long long)event->index);
        }
    } else if (event->topic_size != 2 || key[0] != PREFIX[0] || key[1] >= KEYS || event->size != (is_put ? 8 : 0)) {
        sim_check_fail(&run->check, "I-WATCH: the watcher gets a key or a value that it cannot have");
    } else {
        watch->values[key[1]] = is_put ? dgraft_get_u64(event->data) : 0;
    }
    return true;
}

static uint8_t *encode_write(struct sim_kv_watch *watch, struct client_request *ask)
{
    struct sim_random *random = watch->world->random;
    const bool puts = sim_random_chance(random, SIM_PERCENT(70));
    uint8_t key[2] = {(uint8_t)(PREFIX[0] + sim_random_chance(random, SIM_PERCENT(30)))};
    uint8_t value[8];
    key[1] = (uint8_t)sim_random_below(random, KEYS);
    dgraft_put_u64(value, ++watch->writes);

    const struct kv_request request = {puts ? KV_PUT : KV_DELETE, key, 2, value, puts ? 8 : 0, NULL, 0};
    uint8_t *payload = dgraft_client_kv_encode(&request, &ask->payload_bytes);
    ask->kind = request.kind;
    ask->payload = payload;
    return payload;
}

static void free_call(struct watch_thread *thread)
{
    dgraft_client_clear(&thread->ask);
    free(thread->payload);
    thread->payload = NULL;
}

/* If the client has no room, the thread tries again after the next step. */
static void begin_if_due(struct sim_kv_watch *watch, struct watch_thread *thread, struct sim_kv_client *client)
{
    const bool writes = thread == &watch->writer;
    if (thread->payload != NULL || watch->world->now_ns < thread->next_ns || (writes && watch->writes == CHANGES_MAX)) {
        return;
    }

    thread->ask = (struct client_request){.server = CLIENT_LEADER};
    thread->payload =
        writes ? encode_write(watch, &thread->ask) : dgraft_client_watch_encode(&watch->steps, &thread->ask);
    if (thread->payload == NULL || !dgraft_client_begin(client->client, &thread->ask)) {
        free_call(thread);
    }
}

/* A real page has hundreds of keys. This one ends after a few, as if their values were large. */
static const char *take_keys(struct sim_kv_watch *watch, const struct client_request *ask)
{
    const size_t pair_bytes = KV_LIST_PAIR_BYTES + 2 + 8;
    const size_t keys = dgraft_size_or_max(sim_random_between(watch->world->random, 1, KEYS));
    const size_t size = KV_LIST_HEAD_BYTES + keys * pair_bytes;
    uint8_t page[KV_LIST_HEAD_BYTES + KEYS * (KV_LIST_PAIR_BYTES + 2 + 8)];
    if (ask->outcome.answer_bytes <= size) {
        return dgraft_client_watch_take(&watch->steps, ask, ask->outcome.answer, ask->outcome.answer_bytes);
    }

    memcpy(page, ask->outcome.answer, size);
    page[0] = 1; /* more keys follow */
    return dgraft_client_watch_take(&watch->steps, ask, page, size);
}

static void end_read(struct sim_kv_watch *watch)
{
    struct sim_kv *world = watch->world;
    struct client_request *ask = &watch->reader.ask;
    const bool has_faults = world->now_ns < world->faulty_until_ns;
    dgraft_client_follow_finish(ask);
    if (dgraft_client_has_gap(ask)) {
        world->run->counts.of[SIM_COUNT_FEED_RELISTED]++;
    }

    const char *fault =
        watch->steps.stage == WATCH_LISTS && ask->outcome.state == CLIENT_DONE
            ? take_keys(watch, ask)
            : dgraft_client_watch_take(&watch->steps, ask, ask->outcome.answer, ask->outcome.answer_bytes);
    if (fault != NULL && (ask->outcome.state == CLIENT_DONE || ask->outcome.ending == ENDING_REJECTED)) {
        sim_check_fail(&world->run->check, "L-WATCH: the watch ends: %s", fault);
    }
    if (has_faults && sim_random_chance(world->random, SIM_PERCENT(5))) {
        dgraft_client_watch_begin(&watch->steps); /* as a new process would, with the stored keys and cursor */
    }

    const bool pauses = has_faults && sim_random_chance(world->random, SIM_PERCENT(10));
    watch->reader.next_ns = world->now_ns + sim_random_between(world->random, 1, pauses ? 2000 : 30) * NS_PER_MS;
    free_call(&watch->reader);
}

void sim_kv_watch_begin_calls(struct sim_kv_watch *watch, struct sim_kv_client *client)
{
    const struct sim_kv *world = watch->world;
    for (const struct sim_kv_node *node = &world->nodes[1]; node < &world->nodes[SIM_KV_STRANGER]; node++) {
        if (node->driver != NULL && watch->changes[world->generation].cluster == 0) {
            watch->changes[world->generation].cluster = dgraft_driver_fingerprint(node->driver);
        }
    }
    begin_if_due(watch, &watch->writer, client);
    begin_if_due(watch, &watch->reader, client);
}

void sim_kv_watch_end_calls(struct sim_kv_watch *watch, struct sim_kv_client *client)
{
    struct sim_kv *world = watch->world;
    if (watch->writer.payload != NULL && watch->writer.ask.outcome.state != CLIENT_UNDER_WAY) {
        watch->writer.next_ns = world->now_ns + sim_random_between(world->random, 1, 100) * NS_PER_MS;
        free_call(&watch->writer);
    }
    if (watch->reader.payload != NULL && watch->reader.ask.outcome.state != CLIENT_UNDER_WAY) {
        end_read(watch);
    }

    /* A client has one planned step, so an earlier one takes the place of these. */
    if (watch->writer.next_ns > world->now_ns) {
        sim_kv_client_wake(client, watch->writer.next_ns);
    }
    if (watch->reader.next_ns > world->now_ns) {
        sim_kv_client_wake(client, watch->reader.next_ns);
    }
}

bool sim_kv_watch_open(struct sim_kv *world)
{
    struct sim_kv_watch *watch = calloc(1, sizeof *watch);
    if (watch == NULL) {
        return sim_check_fail(&world->run->check, "out of memory");
    }

    watch->world = world;
    watch->steps = (struct kv_watch){WATCH_STORE, PREFIX, 1, &watch->cursor, visit_event, .context = watch};
    dgraft_client_watch_begin(&watch->steps);
    world->watch = watch;
    world->store_bytes_max = 0; /* the watched keys would take the room of the others */
    world->ring_bytes = sim_random_between(world->random, 200, 20000);
    world->snapshot_every = sim_random_between(world->random, 10, 100);
    world->memory_bytes = sim_random_chance(world->random, SIM_PERCENT(50)) ? 1000 : 0;
    return true;
}

bool sim_kv_watch_catches_up(struct sim_kv_watch *watch)
{
    struct sim_kv *world = watch->world;
    const struct changes *changes = &watch->changes[world->generation];
    const uint64_t until_ns = world->now_ns + SETTLE_NS;
    const dgraft_index end = changes->count > 0 ? changes->items[changes->count - 1].index : 0;
    while (watch->cursor.cluster != changes->cluster || watch->cursor.index < end) {
        if (world->now_ns > until_ns) {
            return sim_check_fail(&world->run->check, "L-WATCH: the watch stays before entry %llu",
                                  (unsigned long long)end);
        }
        if (!sim_kv_wait(world, 50 * NS_PER_MS)) {
            return false;
        }
    }
    return true;
}

void sim_kv_watch_close(struct sim_kv_watch *watch)
{
    if (watch != NULL) {
        free_call(&watch->writer);
        free_call(&watch->reader);
    }
    free(watch);
}
