/* A transport without a socket (no_transport.h). It has no state, and drops whatever it is given. */
#include "no_transport.h"

#include <stdio.h>

/* As for UDP. It only sizes the driver's buffers. */
#define DATAGRAM_BYTES 1232U

static enum dgraft_status add_peer(struct dgraft_transport *transport, dgraft_node_id id, const char *text)
{
    (void)transport, (void)id, (void)text;
    return DGRAFT_OK;
}

static void remove_peer(struct dgraft_transport *transport, dgraft_node_id id)
{
    (void)transport, (void)id;
}

static bool find_peer(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out)
{
    (void)transport, (void)id, (void)out;
    return false;
}

static enum dgraft_status drop_datagram(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    (void)transport, (void)outgoing;
    return DGRAFT_OK;
}

static size_t receive_nothing(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count)
{
    (void)transport, (void)out, (void)count;
    return 0;
}

static int no_descriptor(const struct dgraft_transport *transport)
{
    (void)transport;
    return -1;
}

static void write_address(const struct dgraft_transport *transport, char *text, size_t text_bytes)
{
    (void)transport;
    (void)snprintf(text, text_bytes, "nowhere");
}

static void write_stats(const struct dgraft_transport *transport, struct dgraft_transport_stats *stats)
{
    (void)transport;
    *stats = (struct dgraft_transport_stats){.sent_datagrams = 0};
}

static void do_nothing(struct dgraft_transport *transport)
{
    (void)transport;
}

struct dgraft_transport dgraft_no_transport(void)
{
    static const struct dgraft_transport_ops ops = {.name = "none",
                                                    .peer_add = add_peer,
                                                    .peer_remove = remove_peer,
                                                    .peer_address = find_peer,
                                                    .send = drop_datagram,
                                                    .flush = do_nothing,
                                                    .receive = receive_nothing,
                                                    .descriptor = no_descriptor,
                                                    .local_address = write_address,
                                                    .stats = write_stats,
                                                    .close = do_nothing};
    return (struct dgraft_transport){.ops = &ops, .datagram_bytes_max = DATAGRAM_BYTES};
}
