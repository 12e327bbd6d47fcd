/* Sends a request to another member and waits for its answer (replica_state.h). */
#include "frame_send.h"
#include "replica_state.h"

#include <dgraft/fragment.h>
#include <dgraft/frame.h>

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#define SLICE_NS         (50 * REPLICA_MS) /* how soon a call notices that the replica closes */
#define WAIT_FIRST_NS    (150 * REPLICA_MS)
#define WAIT_MAX_NS      (1000 * REPLICA_MS)
#define WAIT_PER_BYTE_NS 125u /* 8 MB/s: the time that a large command may need */

enum { BATCH = 8, SOCKET_BYTES = 256 * 1024 };

/* Opens a socket, sealed if the members have a key. Returns NULL and a sentence if that is impossible now. */
static struct dgraft_transport *socket_open(const struct dgraft_replica *replica, char *why, size_t why_bytes)
{
    const struct dgraft_udp_options udp = {.receive_buffer_bytes = SOCKET_BYTES};
    const struct dgraft_seal_options seal = {.side = DGRAFT_SIDE_CLIENT, .key = &replica->key};
    struct dgraft_transport *plain = NULL;
    struct dgraft_transport *sealed = NULL;
    if (dgraft_udp_open(&udp, &plain, why, why_bytes) != DGRAFT_OK || !replica->sealed) {
        return plain;
    }
    if (plain != NULL && dgraft_sealed_open(plain, &seal, &sealed) != DGRAFT_OK) {
        plain->ops->close(plain);
    }
    return sealed;
}

static bool connection_open(const struct dgraft_replica *replica, struct replica_connection *connection)
{
    const size_t most = DGRAFT_REPLICA_COMMAND_BYTES_MAX + 4096;
    struct dgraft_fragments_options options = {
        .message_bytes_max = most, .incoming_bytes_max = most, .outgoing_bytes_max = 4 * most};
    if (connection->transport != NULL) {
        return true;
    }
    struct dgraft_transport *transport = socket_open(replica, connection->obstacle, sizeof connection->obstacle);
    if (transport == NULL) {
        return false;
    }
    if (getrandom(&options.seed, sizeof options.seed, 0) != (ssize_t)sizeof options.seed ||
        dgraft_fragments_open(&options, transport, &connection->fragments) != DGRAFT_OK) {
        transport->ops->close(transport);
        return false;
    }
    connection->transport = transport;
    connection->obstacle[0] = 0;
    return true;
}

struct replica_connection *dgraft_replica_connection_new(void)
{
    uint64_t drawn = 0;
    if (getrandom(&drawn, sizeof drawn, 0) != (ssize_t)sizeof drawn) {
        return NULL;
    }
    struct replica_connection *connection = calloc(1, sizeof *connection);
    if (connection != NULL) {
        connection->sequence = dgraft_session_random_block(drawn);
    }
    return connection;
}

void dgraft_replica_connection_close_socket(struct replica_connection *connection)
{
    if (connection->transport != NULL) {
        dgraft_fragments_close(connection->fragments);
        connection->transport->ops->close(connection->transport);
        connection->transport = NULL;
    }
}

void dgraft_replica_connection_close(struct replica_connection *connection)
{
    dgraft_replica_connection_close_socket(connection);
    if (connection->opening != NULL) {
        dgraft_replica_here_free(connection->opening);
    }
    free(connection);
}

static void send_ask(struct replica_connection *connection, const struct dgraft_address *to,
                     const struct replica_ask *ask)
{
    static const uint8_t zeros[8];
    const struct dgraft_frame_header header = {.cluster = 0};
    const struct dgraft_client_request request = {.client = ask->client,
                                                  .sequence = ask->sequence,
                                                  .payload = ask->bytes,
                                                  .payload_bytes = (uint32_t)ask->size,
                                                  .kind = ask->kind};
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    size_t padding = 0;
    const size_t head_bytes = dgraft_frame_encode_request(&header, &request, head, &padding);
    const struct iovec pieces[3] = {{.iov_base = head, .iov_len = head_bytes},
                                    {.iov_base = (void *)(uintptr_t)ask->bytes, .iov_len = ask->size},
                                    {.iov_base = (void *)(uintptr_t)zeros, .iov_len = padding}};
    /* If sending fails, the datagram counts as lost, and is sent again. */
    const struct dgraft_outgoing frame = {
        .address = *to, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = pieces, .piece_count = 3};
    (void)dgraft_frame_send(connection->transport, connection->fragments, dgraft_replica_now_ns(), &frame,
                            ask->sequence);
    connection->transport->ops->flush(connection->transport);
}

static enum replica_verdict verdict_of(const struct dgraft_client_answer *answer, struct replica_ask *ask)
{
    const size_t room = sizeof ask->got - 1;
    ask->index = answer->index;
    ask->got_size = answer->payload_bytes < room ? answer->payload_bytes : room;
    if (ask->got_size > 0) {
        memcpy(ask->got, answer->payload, ask->got_size);
    }
    ask->got[ask->got_size] = 0;
    switch (answer->result) {
    case DGRAFT_CLIENT_OK:
        return REPLICA_VERDICT_DONE;
    case DGRAFT_CLIENT_NOT_LEADER:
    case DGRAFT_CLIENT_BUSY:
        return REPLICA_VERDICT_AGAIN;
    case DGRAFT_CLIENT_NO_SESSION:
        return REPLICA_VERDICT_NO_SESSION;
    case DGRAFT_CLIENT_REFUSED:
        return REPLICA_VERDICT_REFUSED;
    default:
        return REPLICA_VERDICT_SILENT;
    }
}

/* Returns whether a frame answers this request. An objection counts from any sender, because it tells the program that
 * an address is wrong. */
static bool answers(const struct dgraft_frame *frame, const struct replica_ask *ask)
{
    const struct dgraft_client_answer *answer = &frame->answer;
    return frame->header.type == DGRAFT_FRAME_CLIENT_ANSWER && answer->client == ask->client &&
           answer->sequence == ask->sequence && answer->kind == ask->kind &&
           (ask->member == 0 || frame->header.from == ask->member || answer->result != DGRAFT_CLIENT_OK);
}

/* Returns the result in the answer, which is one of the frames of a message; NONE if it is not there. */
static enum replica_verdict take_frames(const struct dgraft_datagram *message, struct replica_ask *ask)
{
    struct dgraft_frame frame;
    for (size_t at = 0; at < message->size; at += frame.frame_bytes) {
        if (dgraft_frame_decode(message->bytes + at, message->size - at, NULL, 0, &frame) != DGRAFT_ACCEPT) {
            break;
        }
        if (answers(&frame, ask)) {
            return verdict_of(&frame.answer, ask);
        }
    }
    return REPLICA_VERDICT_NONE;
}

static enum replica_verdict take_datagram(struct replica_connection *connection, const struct dgraft_datagram *datagram,
                                          struct replica_ask *ask)
{
    struct dgraft_datagram message;
    enum replica_verdict verdict = REPLICA_VERDICT_NONE;
    if (datagram->refusal != DGRAFT_ACCEPT) {
        return verdict;
    }
    if (!dgraft_fragments_claims(datagram->bytes, datagram->size)) {
        return take_frames(datagram, ask);
    }
    if (dgraft_fragments_receive(connection->fragments, dgraft_replica_now_ns(), datagram, &message, NULL)) {
        verdict = take_frames(&message, ask);
        dgraft_buffer_release(message.buffer);
    }
    return verdict;
}

static enum replica_verdict receive(struct replica_connection *connection, struct replica_ask *ask)
{
    struct dgraft_datagram batch[BATCH];
    enum replica_verdict verdict = REPLICA_VERDICT_NONE;
    size_t count;
    do {
        count = connection->transport->ops->receive(connection->transport, batch, BATCH);
        for (size_t i = 0; i < count; i++) {
            verdict = verdict == REPLICA_VERDICT_NONE ? take_datagram(connection, &batch[i], ask) : verdict;
            dgraft_buffer_release(batch[i].buffer);
        }
    } while (count == BATCH);
    return verdict;
}

static bool closes(struct dgraft_replica *replica)
{
    (void)pthread_mutex_lock(&replica->lock);
    const bool closing = replica->closing;
    (void)pthread_mutex_unlock(&replica->lock);
    return closing;
}

enum replica_verdict dgraft_replica_try_there(struct dgraft_replica *replica, struct replica_connection *connection,
                                              const struct dgraft_address *to, struct replica_ask *ask)
{
    if (!connection_open(replica, connection)) {
        return REPLICA_VERDICT_AGAIN;
    }
    if (ask->kind == REPLICA_SESSION && receive(connection, ask) == REPLICA_VERDICT_DONE) {
        return REPLICA_VERDICT_DONE; /* the answer to an earlier request, which came too late for it */
    }
    ask->wait_ns = ask->wait_ns == 0 ? WAIT_FIRST_NS : ask->wait_ns;
    dgraft_time_ns now = dgraft_replica_now_ns();
    dgraft_time_ns until = now + ask->wait_ns + ask->size * WAIT_PER_BYTE_NS;
    until = until < ask->deadline_ns ? until : ask->deadline_ns;
    ask->wait_ns = 2 * ask->wait_ns < WAIT_MAX_NS ? 2 * ask->wait_ns : WAIT_MAX_NS;
    send_ask(connection, to, ask);
    ask->maybe_done = true;
    enum replica_verdict verdict = REPLICA_VERDICT_NONE;
    while (verdict == REPLICA_VERDICT_NONE && now < until && !closes(replica)) {
        const dgraft_time_ns wake = dgraft_fragments_wake(connection->fragments, now);
        connection->transport->ops->flush(connection->transport);
        dgraft_time_ns next = until < now + SLICE_NS ? until : now + SLICE_NS;
        next = wake < next ? wake : next;
        struct pollfd ready = {.fd = connection->transport->ops->descriptor(connection->transport), .events = POLLIN};
        (void)poll(&ready, 1, next > now ? (int)((next - now + REPLICA_MS - 1) / REPLICA_MS) : 0);
        verdict = receive(connection, ask);
        now = dgraft_replica_now_ns();
    }
    return verdict != REPLICA_VERDICT_NONE ? verdict : REPLICA_VERDICT_SILENT;
}
