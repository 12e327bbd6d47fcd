/* Sends commands to a leader of version 0.1.1, which takes each as a client's request, in any order. So a command is
 * sent only when the earlier ones of its thread have ended. It ends, like any other, when this node applies it. */
#include "forwarder_parts.h"

#include <limits.h>

/* Threads whose numbers have the same hash count as one. */
#define THREAD_HASH_BITS 10u

/* The time that a large command may need, at 8 MB/s. */
#define WAIT_PER_BYTE_NS 125u

/* The sequence of the request that opens a session. It is random, so that no answer to an earlier request fits. */
static uint64_t opening_sequence(const struct forward_session *session)
{
    return session->token * DGRAFT_SESSION_BLOCK;
}

/* Finds where to send requests to a member, and makes the transport seal them as a client's. */
static bool find_server(const struct forwarder *forwarder, dgraft_node_id id, struct dgraft_address *to)
{
    const struct dgraft_transport *transport = forwarder->base->options.transport;
    const bool found = transport->ops->peer_address(transport, id, to);
    to->key = ~transport->keys[0];
    return found;
}

/* On a bus all members may hear the request, so it names the one that shall answer. */
static void send_as_client(struct forwarder *forwarder, const struct dgraft_client_request *request, dgraft_node_id id,
                           const struct dgraft_address *to, uint64_t fragments_key)
{
    static const uint8_t zeros[8];
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    size_t padding = 0;
    const bool is_on_bus = forwarder->base->options.transport->one_send_for_all;
    const struct dgraft_frame_header header = {.cluster = forwarder->base->identity.cluster,
                                               .to = is_on_bus ? dgraft_node_set_of(id) : 0};
    const size_t head_bytes = dgraft_frame_encode_request(&header, request, head, &padding);
    const struct iovec pieces[3] = {
        {.iov_base = head, .iov_len = head_bytes},
        {.iov_base = (void *)(uintptr_t)request->payload, .iov_len = request->payload_bytes},
        {.iov_base = (void *)(uintptr_t)zeros, .iov_len = padding}};
    const struct dgraft_outgoing frame = {.address = *to,
                                          .class_ = DGRAFT_SEND_ONE_WAY,
                                          .pieces = pieces,
                                          .piece_count = request->payload_bytes > 0 ? 3 : 1};

    (void)dgraft_sender_send_frame(forwarder->sender, &frame, (struct frame_options){.key = fragments_key});
}

void dgraft_forwarder_ask(struct forwarder *forwarder, dgraft_node_id id, const struct dgraft_client_request *request)
{
    struct dgraft_address to;
    if (find_server(forwarder, id, &to)) {
        send_as_client(forwarder, request, id, &to, request->sequence);
    }
}

static void send_request(struct forwarder *forwarder, const struct driver_command *command,
                         const struct dgraft_address *to)
{
    struct dgraft_client_request request = {
        .kind = LEGACY_COMMAND, .client = command->head.session, .sequence = command->head.sequence};
    if (opens_session(command)) {
        request = (struct dgraft_client_request){.kind = LEGACY_SESSION,
                                                 .client = forwarder->base->identity.node,
                                                 .sequence = opening_sequence(command->session)};
    } else if (command->bytes > 0) {
        assert(command->piece_count == 1);
        request.payload = command->pieces[0].iov_base;
        request.payload_bytes = command->bytes;
    }
    send_as_client(forwarder, &request, forwarder->leader, to, command->offset + 1);
}

/* Returns whether a command is the first of its thread, and notes the thread. */
static bool is_first_of_thread(const struct driver_command *command, uint8_t *seen)
{
    const size_t hash = (size_t)(command->thread * UINT64_C(0x9e3779b97f4a7c15) >> (64 - THREAD_HASH_BITS));
    const bool first = (seen[hash / CHAR_BIT] >> hash % CHAR_BIT & 1) == 0;
    seen[hash / CHAR_BIT] |= (uint8_t)(1u << hash % CHAR_BIT);
    return first;
}

void dgraft_forwarder_send_legacy(struct forwarder *forwarder)
{
    const struct base *base = forwarder->base;
    uint8_t seen[(1u << THREAD_HASH_BITS) / CHAR_BIT] = {0};
    struct dgraft_address to;

    dgraft_peers_ask_about(forwarder->peers, forwarder->leader); /* it does not announce an upgrade */
    if (base->calls.upper_layer.collect == NULL) { /* the leader's program would take the requests for its clients' */
        dgraft_forwarder_give_up(forwarder, DGRAFT_OUTCOME_NOT_LEADER);
        return;
    }
    if (!find_server(forwarder, forwarder->leader, &to)) {
        return;
    }

    while (dgraft_forwarder_extend(forwarder)) {
    }
    for (struct driver_command *command = forwarder->first; command != NULL; command = command->next) {
        const dgraft_time_ns wait_ns =
            base->options.core.election_timeout_ns + (dgraft_time_ns)command->bytes * WAIT_PER_BYTE_NS;
        const bool again = command->requested_at_ns != 0;
        if ((opens_session(command) ? command->session->closing : !is_first_of_thread(command, seen)) ||
            (again && base->now_ns < command->requested_at_ns + wait_ns)) {
            continue;
        }
        command->requested_at_ns = base->now_ns;
        send_request(forwarder, command, &to);
    }
}

bool dgraft_forwarder_take_answer(struct forwarder *forwarder, const struct dgraft_client_answer *answer)
{
    const bool opened = answer->kind == LEGACY_SESSION && answer->result == DGRAFT_CLIENT_OK && answer->index != 0 &&
                        answer->client == forwarder->base->identity.node;
    for (uint32_t i = 0; opened && i < forwarder->sessions.count; i++) {
        struct forward_session *session = &forwarder->sessions.all[i];
        if (session->opening && session->opener.requested_at_ns != 0 && answer->sequence == opening_sequence(session)) {
            dgraft_forwarder_end_opening(forwarder, session, answer->index);
        }
    }

    const struct driver_upper_layer *caller = &forwarder->base->calls.upper_layer;
    if (caller->answered != NULL) {
        caller->answered(caller->context, answer);
    }
    return caller->collect != NULL;
}
