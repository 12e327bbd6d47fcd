/* What the program of the act "callers" adds to that of "life", and the rules for calls (sim_callers.h).
 *
 * A command or query has the word of its rule (8 bytes), the size of its reply u32, zeros, and its number u32. A
 * waiter's zeros begin with the number of commands that it wants u32. The result of a command is its place u32 and its
 * number u32. The answer to a query begins with the number of commands u32 and the last of them u32. */
#include "sim_callers.h"
#include "wire/posix/min_max.h"

#include <string.h>

#define WORD_BYTES        8u
#define WANTED_AT         12u
#define ANSWER_HEAD_BYTES 8u
#define PIECE_BYTES       4096u
#define REMEMBERED_NS     (300 * NS_PER_S)

#define FAIL(world, rule, call, text)                                                                                  \
    sim_check_fail(&(world)->run->check, rule ": %s %u " text, (call)->kind == CALLER_QUERY ? "query" : "command",     \
                   (call)->number)

static const char words[][WORD_BYTES] = {[SIM_CALLERS_ALWAYS] = "allowed",
                                         [SIM_CALLERS_NEVER] = "illegal",
                                         [SIM_CALLERS_BEFORE] = "retired",
                                         [SIM_CALLERS_AFTER] = "too new"};

static const char waiting_word[WORD_BYTES] = "waiting";

void sim_callers_write_call(const struct sim_callers_call *call, uint8_t *bytes)
{
    memset(bytes, 0, call->size);
    memcpy(bytes, words[call->rule], WORD_BYTES);
    if (call->wanted != 0) {
        memcpy(bytes, waiting_word, WORD_BYTES);
        dgraft_put_u32(bytes + WANTED_AT, call->wanted);
    }
    dgraft_put_u32(bytes + WORD_BYTES, call->reply_bytes);
    dgraft_put_u32(bytes + call->size - 4, call->number);
}

static void fill_piece(uint8_t piece[PIECE_BYTES], uint32_t number)
{
    for (uint32_t at = 0; at < PIECE_BYTES; at += 4) {
        dgraft_put_u32(piece + at, number << 16 | at);
    }
}

static void write_reply(const uint8_t *bytes, size_t size)
{
    uint8_t piece[PIECE_BYTES];
    const uint32_t reply_bytes = dgraft_get_u32(bytes + WORD_BYTES);
    fill_piece(piece, sim_life_number_of(bytes + size));
    for (uint32_t at = 0; at < reply_bytes; at += PIECE_BYTES) {
        dgraft_replica_reply(piece, dgraft_min32(reply_bytes - at, PIECE_BYTES));
    }
}

static bool is_own_reply(const struct sim_callers_call *call, const uint8_t *reply, size_t size)
{
    uint8_t piece[PIECE_BYTES];
    bool is_same = size == call->reply_bytes;
    fill_piece(piece, call->number);
    for (size_t at = 0; is_same && at < size; at += PIECE_BYTES) {
        is_same = memcmp(reply + at, piece, dgraft_min_size(size - at, PIECE_BYTES)) == 0;
    }
    return is_same;
}

static const char *accept_command(void *state, const void *command, size_t size, unsigned version)
{
    const struct sim_life_member *member = state;
    struct sim_callers_command *known =
        &member->world->callers->commands[sim_life_number_of((const uint8_t *)command + size)];
    const char *also_allowed = words[version == 1 ? SIM_CALLERS_BEFORE : SIM_CALLERS_AFTER];
    if (strcmp(command, words[SIM_CALLERS_ALWAYS]) == 0 || strcmp(command, also_allowed) == 0) {
        known->is_accepted = true;
        return NULL;
    }
    known->is_refused = true;
    return command;
}

static void spend_cost(struct sim_life_member *member)
{
    const uint64_t cost_ns = member->world->callers->call_cost_ns;
    if (cost_ns != 0) {
        member->host.process.busy_until_ns = sim_host_clock_ns(&member->host) + cost_ns;
    }
}

static void answer_query(void *state, const void *bytes, size_t size)
{
    const struct sim_life_data *data = &((const struct sim_life_member *)state)->state.data;
    uint8_t head[ANSWER_HEAD_BYTES];
    dgraft_put_u32(head, data->count);
    dgraft_put_u32(head + 4, data->count > 0 ? data->numbers[data->count - 1] : 0);
    dgraft_replica_reply(head, sizeof head);
    if (memcmp(bytes, waiting_word, WORD_BYTES) == 0 &&
        data->count < dgraft_get_u32((const uint8_t *)bytes + WANTED_AT)) {
        dgraft_replica_postpone(); /* the head must not reach the caller */
        return;
    }

    write_reply(bytes, size);
    spend_cost(state);
    sim_callers_spend_time(state, bytes, size);
}

static size_t apply_command(void *state, const void *command, size_t size, void *result)
{
    const struct sim_life_member *member = state;
    const struct sim_callers *callers = member->world->callers;
    const uint16_t number = sim_life_number_of((const uint8_t *)command + size);
    const struct sim_callers_command *known = &callers->commands[number];
    const size_t result_bytes = callers->plain.apply(state, command, size, result);
    if (!known->is_callers) {
        return result_bytes;
    }
    if (!known->is_accepted) {
        sim_life_fail(member, "I-CALL-ACCEPT", "applies command %u, which `accept` has never allowed", number);
    } else if (known->is_not_done) {
        sim_life_fail(member, "I-CALL-NEVER", "applies command %u, which has ended as NOT_DONE", number);
    }

    write_reply(command, size);
    spend_cost(state);
    dgraft_put_u32(result, member->state.data.count);
    dgraft_put_u32((uint8_t *)result + 4, number);
    return 8;
}

static bool load_state(void *state, const void *bytes, size_t size)
{
    const struct sim_life_member *member = state;
    struct sim_life_world *world = member->world;
    world->callers->replaced_ns[member->id] = world->now_ns;
    return world->callers->plain.load(state, bytes, size);
}

void sim_callers_extend_program(struct sim_life_member *member, struct dgraft_replica_options *options)
{
    struct sim_callers *callers = member->world->callers;
    callers->plain = *options;
    callers->replaced_ns[member->id] = member->world->now_ns;
    options->apply = apply_command;
    options->load = load_state;
    options->version = 2;
    if (!dgraft_node_set_has(callers->lacking, member->id)) {
        options->accept = accept_command;
        options->query = answer_query;
    }
}

void sim_callers_check_datagram(const struct sim_life_member *sender, const uint8_t *bytes, size_t size)
{
    if (memmem(bytes, size, words[SIM_CALLERS_NEVER], WORD_BYTES) != NULL) {
        sim_life_fail(sender, "I-CALL-ACCEPT", "sends a command that all versions refuse to another member");
    }
}

static void check_answer(struct sim_life_world *world, const struct sim_callers_call *call,
                         const struct dgraft_replica_result *result)
{
    const uint8_t *answer = result->reply;
    if (result->reply_size < ANSWER_HEAD_BYTES ||
        !is_own_reply(call, answer + ANSWER_HEAD_BYTES, result->reply_size - ANSWER_HEAD_BYTES)) {
        FAIL(world, "I-CALL-READ", call, "has an answer that is not its own");
        return;
    }

    const uint32_t count = dgraft_get_u32(answer);
    if (count < call->must) {
        FAIL(world, "I-CALL-READ", call, "sees an old state");
    } else if (count > world->history.count ||
               (count > 0 && world->history.entries[count - 1].number != dgraft_get_u32(answer + 4))) {
        FAIL(world, "I-CALL-READ", call, "sees a state that was never committed");
    }
    sim_callers_count(world, SIM_COUNT_CALLERS_QUERY);
}

static void check_done(struct sim_life_world *world, const struct sim_callers_call *call,
                       const struct dgraft_replica_result *result)
{
    const uint32_t place = world->places[call->number];
    const bool may_forget = world->callers->replaced_ns[call->ask.outcome.node] >= call->begun_ns;
    const bool is_too_large = call->reply_bytes > DGRAFT_CALLER_BYTES_MAX;
    const bool has_own_result = result->size == 8 && dgraft_get_u32(result->bytes) == place &&
                                dgraft_get_u32(result->bytes + 4) == call->number;
    if (place == 0) {
        FAIL(world, "I-CALL-DONE", call, "is DONE, and was not applied");
    } else if (!result->result_lost && !has_own_result) {
        FAIL(world, "I-CALL-DONE", call, "has a result that is not its own");
    } else if (!result->reply_lost && !is_own_reply(call, result->reply, result->reply_size)) {
        FAIL(world, "I-CALL-DONE", call, "has a reply that is not its own");
    } else if (!may_forget && (result->result_lost || (result->reply_lost && !is_too_large))) {
        FAIL(world, "I-CALL-DONE", call, "has lost its result or reply without a cause");
    }

    sim_callers_count(world, SIM_COUNT_ACT_CALLERS);
    if (call->unknown_ns != 0) {
        sim_callers_count(world, SIM_COUNT_CALLERS_RETRY_DONE);
    }
    if (result->reply_lost && !is_too_large) {
        sim_callers_count(world, SIM_COUNT_CALLERS_REPLY_LOST);
    }
}

static void check_not_done(struct sim_life_world *world, const struct sim_callers_call *call,
                           const struct dgraft_replica_result *result)
{
    struct sim_callers_command *known = &world->callers->commands[call->number];
    known->is_not_done = true;
    if (world->places[call->number] != 0) {
        FAIL(world, "I-CALL-NEVER", call, "is NOT_DONE, and was applied");
    } else if (call->ask.outcome.ending != ENDING_REJECTED) {
        return;
    } else if (!known->is_refused || strcmp(result->why, words[call->rule]) != 0) {
        FAIL(world, "I-CALL-ACCEPT", call, "is refused, but not for the program's reason");
    }
    sim_callers_count(world, SIM_COUNT_CALLERS_REFUSED);
}

void sim_callers_check_end(struct sim_life_world *world, const struct sim_callers_call *call,
                           enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    if (call->wanted != 0) {
        sim_callers_check_waiter(world, call, end, result);
    }
    if (call->kind == CALLER_QUERY) {
        if (end == DGRAFT_REPLICA_DONE) {
            check_answer(world, call, result);
        } else if (end != DGRAFT_REPLICA_NOT_DONE) {
            FAIL(world, "I-CALL-READ", call, "is neither DONE nor NOT_DONE");
        }
    } else if (end == DGRAFT_REPLICA_DONE) {
        check_done(world, call, result);
    } else if (end == DGRAFT_REPLICA_NOT_DONE) {
        check_not_done(world, call, result);
    } else if (end == DGRAFT_REPLICA_GIVEN_UP) {
        const bool is_late = call->unknown_ns != 0 && world->now_ns - call->unknown_ns > REMEMBERED_NS;
        if (!is_late && !world->callers->has_met_crowd) {
            FAIL(world, "I-CALL-GIVEN-UP", call, "is given up within five minutes, and without a crowd");
        }
        sim_callers_count(world, SIM_COUNT_CALLERS_GIVEN_UP);
    }
}
