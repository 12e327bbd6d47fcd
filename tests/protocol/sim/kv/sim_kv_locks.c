/* Contenders pass a lock around, while another client deletes its key and leaders restart (sim_kv.h).
 *
 *   I-KV-LOCK  no delete removes a lock that is held, and a put that was told that it has failed never takes effect
 *   I-KV-AGE   a restored cluster never claims to have run for longer than it has */
#include "node/client/kv/kv_request.h"
#include "node/driver/private/driver_private.h"
#include "sim_kv.h"
#include "tools/common/kv/kv_command.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEY         "lock"
#define VALUE_BYTES 48u
#define CALLS_MAX   150u
#define SLOTS       5u /* the first one deletes */

enum put_fate { PUT_UNKNOWN, PUT_APPLIED, PUT_FAILED };

struct sim_kv_locks {
    struct client_request asks[SLOTS];
    uint8_t *payloads[SLOTS]; /* NULL: the slot is free */
    unsigned numbers[SLOTS];
    unsigned calls;
    enum put_fate fates[CALLS_MAX + 1];
    unsigned value; /* the number of the call that has stored it; 0: the key is absent */
    dgraft_index applied;
};

/* Every third value holds the lock. */
static size_t write_value(unsigned number, char text[VALUE_BYTES])
{
    return (size_t)snprintf(text, VALUE_BYTES, "{\"raftctl_lock\":1,\"lease_ms\":%d,\"n\":%03u}", number % 3 == 0,
                            number);
}

static unsigned read_number(const uint8_t *value, uint32_t bytes)
{
    return bytes < 4 ? 0 : (value[bytes - 4] - '0') * 100u + (value[bytes - 3] - '0') * 10u + (value[bytes - 2] - '0');
}

static void note_fate(struct sim_kv *world, unsigned number, enum put_fate fate)
{
    enum put_fate *known = &world->locks->fates[number];
    if (*known != PUT_UNKNOWN && *known != fate) {
        sim_check_fail(&world->run->check, "I-KV-LOCK: put %u has failed, and takes effect", number);
    }
    *known = fate;
}

bool sim_kv_locks_take(struct sim_kv_node *node, const struct dgraft_applied *entry, const struct kv_command *command)
{
    struct sim_kv_locks *locks = node->world->locks;
    if (locks == NULL || command->key_bytes != strlen(KEY) || memcmp(command->key, KEY, strlen(KEY)) != 0) {
        return false;
    }
    if (entry->position.index <= locks->applied) {
        return true;
    }

    locks->applied = entry->position.index;
    if (entry->tag == KV_DELETE && locks->value != 0 && locks->value % 3 == 0) {
        sim_check_fail(&node->world->run->check, "I-KV-LOCK: a delete removes value %u, which is held", locks->value);
    } else if (entry->tag == KV_DELETE) {
        locks->value = 0;
    } else if (read_number(command->expected, command->expected_bytes) == locks->value) {
        locks->value = read_number(command->value, command->value_bytes);
        note_fate(node->world, locks->value, PUT_APPLIED);
    }
    return true;
}

static void begin_call(struct sim_kv *world, unsigned slot)
{
    struct sim_kv_locks *locks = world->locks;
    struct client_request *ask = &locks->asks[slot];
    char texts[2][VALUE_BYTES];
    struct kv_request request = {KV_DELETE, KEY, strlen(KEY), texts[0], 0, texts[1], 0};
    locks->numbers[slot] = ++locks->calls;
    if (slot > 0) {
        request.kind = locks->value != 0 ? KV_PUT_IF_VALUE : KV_PUT_IF_ABSENT;
        request.value_bytes = write_value(locks->calls, texts[0]);
        request.expected_bytes = locks->value != 0 ? write_value(locks->value, texts[1]) : 0;
    }

    *ask = (struct client_request){.kind = request.kind, .server = CLIENT_LEADER};
    ask->payload = locks->payloads[slot] = dgraft_client_kv_encode(&request, &ask->payload_bytes);
    if (ask->payload != NULL && !dgraft_client_begin(world->clients[0].client, ask)) {
        dgraft_client_refuse(ask, CLIENT_NO_ROOM_TEXT);
    }
    sim_kv_client_wake(&world->clients[0], world->now_ns);
}

static void end_call(struct sim_kv *world, unsigned slot)
{
    struct sim_kv_locks *locks = world->locks;
    struct client_request *ask = &locks->asks[slot];
    if (ask->outcome.state == CLIENT_DONE && slot > 0) {
        const bool has_held =
            dgraft_client_outcome_read(ask->kind, ask->outcome.answer, ask->outcome.answer_bytes) == KV_CONDITION_HELD;
        note_fate(world, locks->numbers[slot], has_held ? PUT_APPLIED : PUT_FAILED);
    }

    dgraft_client_clear(ask);
    free(locks->payloads[slot]);
    locks->payloads[slot] = NULL;
}

/* Returns whether a call is under way, or more will begin. */
static bool tend_calls(struct sim_kv *world)
{
    struct sim_kv_locks *locks = world->locks;
    bool goes_on = locks->calls < CALLS_MAX;
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        if (locks->payloads[slot] != NULL && locks->asks[slot].outcome.state != CLIENT_UNDER_WAY) {
            end_call(world, slot);
        }
        if (locks->payloads[slot] == NULL && locks->calls < CALLS_MAX && sim_random_below(world->random, 2) == 0) {
            begin_call(world, slot);
            if (sim_random_chance(world->random, SIM_PERCENT(2))) {
                sim_kv_restart_leaders(world);
            }
        }
        goes_on = goes_on || locks->payloads[slot] != NULL;
    }
    return goes_on;
}

bool sim_kv_contend(struct sim_kv *world)
{
    bool holds = (world->locks = calloc(1, sizeof *world->locks)) != NULL;
    world->operating.waits = true;
    while (holds && tend_calls(world)) {
        holds = sim_kv_wait(world, NS_PER_MS);
    }
    world->operating.waits = false;
    return holds;
}

void sim_kv_locks_close(struct sim_kv_locks *locks)
{
    for (unsigned slot = 0; locks != NULL && slot < SLOTS; slot++) {
        dgraft_client_clear(&locks->asks[slot]);
        free(locks->payloads[slot]);
    }
    free(locks);
}

void sim_kv_check_age(const struct sim_kv_node *node)
{
    struct sim_kv *world = node->world;
    const uint64_t age_ns = dgraft_driver_times(node->driver).restored_for_ns;
    if (age_ns != UINT64_MAX && age_ns > world->now_ns - world->formatted_ns) {
        sim_check_fail(&world->run->check, "I-KV-AGE: node %u says that its cluster is older than it is", node->slot);
    }
}
