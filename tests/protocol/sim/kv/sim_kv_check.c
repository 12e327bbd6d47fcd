/* The rules for the calls of kv.h (sim_kv.h).
 *
 *   I-KV-ONCE     a put takes effect at most once, even across a restore. If it is DONE, it has taken effect
 *   I-KV-ORDER    a put never takes effect after one that its client began when it had ended
 *   I-KV-NEVER    a put that is NOT_DONE never takes effect
 *   I-KV-READ     a get returns the newest value that was applied when it began, or a later one
 *   I-KV-CLUSTER  another cluster applies no put and answers no get. A restored one does after ten seconds
 *   I-KV-END      every call ends once, within its timeout */
#include "sim_kv.h"
#include "tools/common/kv/kv_command.h"

#define FAIL(world, rule, call, text)                                                                                  \
    sim_check_fail(&(world)->run->check, rule ": call %llu " text, (unsigned long long)(call)->number)

static struct sim_kv_call *call_of_value(const struct sim_kv *world, const uint8_t *value, size_t size)
{
    const uint64_t number = size >= 8 ? dgraft_get_u64(value) : 0;
    return number >= 1 && number <= world->call_count ? world->calls[number - 1] : NULL;
}

static bool is_overtaken(const struct sim_kv *world, const struct sim_kv_call *call)
{
    for (uint64_t i = call->ended_after; call->ended && i < world->call_count; i++) {
        const struct sim_kv_call *later = world->calls[i];
        if (later->client == call->client && later->applied != 0) {
            return true;
        }
    }
    return false;
}

static void check_never(struct sim_kv *world, const struct sim_kv_call *call)
{
    if (call->ended && call->end == DGRAFT_KV_NOT_DONE && call->applied != 0) {
        FAIL(world, "I-KV-NEVER", call, "is NOT_DONE, and takes effect");
    }
}

void sim_kv_check_applied(struct sim_kv_node *node, const struct dgraft_applied *entry)
{
    struct sim_kv *world = node->world;
    const dgraft_index index = entry->position.index;
    struct kv_command command;
    const bool is_valid = kv_command_parse(entry->tag, entry->payload, entry->payload_bytes, &command) == NULL;
    if (is_valid && (sim_kv_watch_takes(node, entry, &command) || sim_kv_locks_take(node, entry, &command))) {
        return;
    }
    if (is_valid && entry->tag == KV_DELETE && command.key_bytes > 1) {
        return; /* a CANCEL: the calls have keys of one byte */
    }

    struct sim_kv_call *call = is_valid ? call_of_value(world, command.value, command.value_bytes) : NULL;
    if (call == NULL) {
        sim_check_fail(&world->run->check, "I-KV-ONCE: node %u applies a command that no client has sent", node->slot);
    } else if (node->slot == SIM_KV_STRANGER) {
        FAIL(world, "I-KV-CLUSTER", call, "takes effect in another cluster");
    } else if (call->applied != 0 && (call->applied != index || call->applied_in != world->generation)) {
        FAIL(world, "I-KV-ONCE", call, "takes effect twice");
    } else if (call->applied == 0 && is_overtaken(world, call)) {
        FAIL(world, "I-KV-ORDER", call, "takes effect after a later one");
    } else if (call->applied == 0) {
        call->applied = index;
        call->applied_in = world->generation;
        world->newest[call->key] = index;
        check_never(world, call);
    }
}

static void check_read(struct sim_kv *world, const struct sim_kv_call *call)
{
    const struct client_request *ask = &call->ask;
    const bool is_found = ask->outcome.answer_bytes > KV_FOUND_HEAD_BYTES && ask->outcome.answer[0] == 1;
    const struct sim_kv_call *put = is_found ? call_of_value(world, ask->outcome.answer + KV_FOUND_HEAD_BYTES,
                                                             ask->outcome.answer_bytes - KV_FOUND_HEAD_BYTES)
                                             : NULL;
    if (is_found && (put == NULL || put->key != call->key || put->applied == 0)) {
        FAIL(world, "I-KV-READ", call, "returns a value that its key never had");
    } else if (call->begun_in == world->generation && (put != NULL ? put->applied : 0) < call->must) {
        FAIL(world, "I-KV-READ", call, "returns an old value, or that of another cluster");
    }
}

static void check_done(struct sim_kv *world, const struct sim_kv_call *call)
{
    /* The client's ten seconds begin with a request that it may have sent just before the old cluster ended. */
    const uint64_t early_ns = 4 * (world->network.rates.delay_max_ns + world->run->plan.sync_max_ns);
    const bool is_restored = world->generation > 0 && call->begun_in == world->generation;
    if (call->ask.outcome.node == SIM_KV_STRANGER) {
        FAIL(world, "I-KV-CLUSTER", call, "is answered by another cluster");
    } else if (is_restored && world->now_ns + early_ns < world->restored_ns + SIM_KV_RESTORE_NS) {
        FAIL(world, "I-KV-CLUSTER", call, "is answered by the restored cluster within ten seconds");
    } else if (call->ask.kind == KV_GET) {
        check_read(world, call);
    } else if (call->applied == 0) {
        FAIL(world, "I-KV-ONCE", call, "is DONE, and has not taken effect");
    }
}

void sim_kv_check_ended(struct sim_kv *world, struct sim_kv_call *call)
{
    const struct client_request *ask = &call->ask;

    call->ended = true;
    call->end = dgraft_client_kv_end(ask);
    call->ended_after = world->call_count;
    const uint64_t shown[2] = {call->number, (uint64_t)call->end};
    sim_trace_event(&world->run->trace, 0, SIM_EVENT_ANSWER, shown, sizeof shown);
    sim_trace_line(&world->run->trace, 0, "kv: call %llu of client %u, a %s, ends with %d: %s",
                   (unsigned long long)call->number, call->client, ask->kind == KV_PUT ? "put" : "get", (int)call->end,
                   ask->outcome.why);
    if (call->end == DGRAFT_KV_DONE) {
        check_done(world, call);
    }
    check_never(world, call);
}

bool sim_kv_check_history(struct sim_kv *world)
{
    for (uint64_t i = 0; i < world->call_count; i++) {
        const struct sim_kv_call *call = world->calls[i];
        if (call->ended && (dgraft_client_kv_end(&call->ask) != call->end || call->ask.outcome.buffer != NULL)) {
            sim_check_drop_stall(&world->run->check);
            return FAIL(world, "I-KV-END", call, "ends twice");
        }
    }
    return true;
}
