/* Sends requests to other members as a client would, and passes their answers up. */
#include "forwarder_parts.h"

void dgraft_forwarder_ask(struct forwarder *forwarder, dgraft_node_id id, const struct dgraft_client_request *request)
{
    static const uint8_t zeros[8];
    const struct dgraft_transport *transport = forwarder->base->options.transport;
    struct dgraft_address to;
    if (!transport->ops->peer_address(transport, id, &to)) {
        return; /* to the asker, this is a lost request */
    }
    to.key = ~transport->keys[0]; /* makes the transport seal it as a client's */

    /* On a bus all members may hear the request, so it names the one that shall answer. */
    const struct dgraft_frame_header header = {.cluster = forwarder->base->identity.cluster,
                                               .to = transport->one_send_for_all ? dgraft_node_set_of(id) : 0};
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    size_t padding = 0;
    const size_t head_bytes = dgraft_frame_encode_request(&header, request, head, &padding);
    const struct iovec pieces[3] = {
        {.iov_base = head, .iov_len = head_bytes},
        {.iov_base = (void *)(uintptr_t)request->payload, .iov_len = request->payload_bytes},
        {.iov_base = (void *)(uintptr_t)zeros, .iov_len = padding}};

    const struct dgraft_outgoing frame = {.address = to,
                                          .class_ = DGRAFT_SEND_ONE_WAY,
                                          .pieces = pieces,
                                          .piece_count = request->payload_bytes > 0 ? 3 : 1};
    (void)dgraft_sender_send_frame(forwarder->sender, &frame, (struct frame_options){.key = request->sequence});
}

/* Only an upper layer asks, and every one has `collect`. On other nodes the answer is an unexpected frame. */
bool dgraft_forwarder_take_answer(struct forwarder *forwarder, const struct dgraft_client_answer *answer)
{
    const struct driver_upper_layer *caller = &forwarder->base->calls.upper_layer;
    if (caller->answered != NULL) {
        caller->answered(caller->context, answer);
    }
    return caller->collect != NULL;
}
