/* Numbers and sends requests for a server's status. client_status_poll.c draws the conclusions from the answers. */
#include "client_state.h"

#include "wire/posix/min_max.h"

#include <dgraft/record.h>

#define BUSY_NS           (5 * NS_PER_MS)
#define DECLINER_EVERY_NS (40 * NS_PER_MS)

/* Allows for twice the last round trip, and for servers that are busy for a moment. */
static void expect_answer(struct client_engine *client)
{
    struct client_status_poll *status_poll = &client->status_poll;
    const dgraft_time_ns now_ns = client_now(client);
    const dgraft_time_ns wait_ns = 2 * client->rtt_ns + BUSY_NS;
    status_poll->unanswered = now_ns < status_poll->answered_by_ns ? status_poll->unanswered + 1 : 1;
    status_poll->answered_by_ns = now_ns + dgraft_min(wait_ns, POLL_ANSWER_NS);
}

/* Asks for the brief status. The whole one needs fragments, which the server keeps until they are acknowledged, and a
 * client that falls idle acknowledges nothing. */
static void send_status_request(struct client_engine *client, const struct dgraft_address *to, uint64_t sequence,
                                uint32_t key_name)
{
    const struct dgraft_frame_header header = {.cluster = 0}; /* other clusters shall answer, too */
    uint8_t payload[8] = {0};                                 /* with its padding */
    dgraft_put_u32(payload, DGRAFT_ADMIN_STATUS_BRIEF);
    const struct dgraft_client_request wire = {.client = client->id,
                                               .payload = payload,
                                               .payload_bytes = sizeof(uint32_t),
                                               .sequence = sequence,
                                               .kind = DGRAFT_ADMIN_STATUS};
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    size_t padding = 0;
    const struct iovec pieces[2] = {{head, dgraft_frame_encode_request(&header, &wire, head, &padding)},
                                    {payload, sizeof payload}};
    struct dgraft_outgoing outgoing = {
        .address = *to, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = pieces, .piece_count = 2};
    outgoing.address.key = key_name;
    expect_answer(client);
    (void)dgraft_client_socket_send_datagram(client, &outgoing);
}

void dgraft_client_status_request(struct client_engine *client, unsigned index, unsigned address, uint32_t key_name)
{
    const uint64_t sequence =
        client->status_poll.round * POLL_SEQUENCES_PER_ROUND + (uint64_t)index * NAME_ADDRESSES_MAX + address;
    send_status_request(client, &client->servers.items[index].addresses[address], sequence, key_name);
}

void dgraft_client_status_poll_port(struct client_engine *client, const struct dgraft_address *address)
{
    send_status_request(client, address, 1, 0); /* of round 0, which is always void */
}

void dgraft_client_status_next_round(struct client_status_poll *status_poll)
{
    if (status_poll->round == POLL_ROUNDS_MAX) {
        status_poll->void_round = 0;
    }
    status_poll->round = status_poll->round % POLL_ROUNDS_MAX + 1;
    status_poll->judge_at_ns = 0;
}

void dgraft_client_status_poll_void(struct client_engine *client)
{
    client->status_poll.void_round = client->status_poll.round;
    dgraft_client_status_next_round(&client->status_poll);
}

void dgraft_client_status_poll_at(struct client_engine *client, unsigned index, unsigned address)
{
    if (client->status_poll.round == 0) {
        dgraft_client_status_next_round(&client->status_poll);
    }
    dgraft_client_status_request(client, index, address, 0);
}

void dgraft_client_status_poll_one(struct client_engine *client, unsigned index)
{
    dgraft_client_status_poll_at(client, index, client->servers.items[index].address);
}

void dgraft_client_status_poll_decliner(struct client_engine *client, unsigned index, dgraft_time_ns now_ns)
{
    if (now_ns >= client->status_poll.decliner_at_ns + DECLINER_EVERY_NS) {
        client->status_poll.decliner_at_ns = now_ns;
        dgraft_client_status_poll_one(client, index);
    }
}

struct client_server *dgraft_client_status_poll_server(struct client_engine *client, uint64_t sequence,
                                                       unsigned *address)
{
    const unsigned index = (unsigned)(sequence % POLL_SEQUENCES_PER_ROUND / NAME_ADDRESSES_MAX);
    *address = (unsigned)(sequence % NAME_ADDRESSES_MAX);
    return sequence / POLL_SEQUENCES_PER_ROUND > client->status_poll.void_round && index < client->servers.count
               ? &client->servers.items[index]
               : NULL;
}

bool dgraft_client_status_poll_asked(const struct client_engine *client, const struct dgraft_client_answer *answer)
{
    return answer->client == client->id && answer->sequence / POLL_SEQUENCES_PER_ROUND <= POLL_ROUNDS_MAX;
}

void dgraft_client_status_poll_confirm(struct client_engine *client)
{
    unsigned count = 0;
    for (const struct client_server *server = client->servers.items;
         server < client->servers.items + client->servers.given_count; server++) {
        count += server->address_count > 0 && server->own_at_ns[server->address] != 0 ? 1 : 0;
    }
    client->status_poll.is_confirmed =
        client->status_poll.is_confirmed || count > (client->servers.given_count + client->servers.unknown_count) / 2;
}

/* The cluster may have had a leader while the client was idle or suspended, so that time does not count as leaderless.
 * The time before it still does: otherwise a client with rare, short calls would never follow a restore. A watch asks
 * all the time, with short pauses. */
void dgraft_client_status_poll_resume(struct client_engine *client, dgraft_time_ns now_ns)
{
    struct client_status_poll *status_poll = &client->status_poll;
    const dgraft_time_ns pause_ns = now_ns - status_poll->asking_at_ns;
    const bool was_idle = client->mode == CLIENT_PERSISTENT && client->request_count == 0;
    if (status_poll->leaderless_since_ns != 0 && (was_idle || pause_ns >= POLL_STALE_NS)) {
        status_poll->leaderless_since_ns += pause_ns;
    }
    status_poll->asking_at_ns = now_ns;
}

void dgraft_client_status_poll_expect(struct client_engine *client, dgraft_time_ns now_ns)
{
    if (client->status_poll.leaderless_since_ns == 0) {
        client->status_poll.leaderless_since_ns = now_ns;
    }
}
