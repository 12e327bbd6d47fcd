/* How an address shows which half of a pair it belongs to (pair.h).
 *
 * The tag is in the last byte, which no socket address uses. Comparisons of addresses ignore it. */
#ifndef DGRAFT_PAIR_ADDRESS_H
#define DGRAFT_PAIR_ADDRESS_H

#include <dgraft/transport.h>

enum pair_tag {
    PAIR_TAG_NONE = 0,   /* the transport is no pair */
    PAIR_TAG_BUS = 1,    /* a message to this address reaches all members */
    PAIR_TAG_CLIENTS = 2 /* the sender came to the clients' socket */
};

#define PAIR_TAG_OFFSET 31u

static inline enum pair_tag dgraft_pair_tag(const struct dgraft_address *address)
{
    return address->size <= PAIR_TAG_OFFSET ? (enum pair_tag)address->bytes[PAIR_TAG_OFFSET] : PAIR_TAG_NONE;
}

/* The same for a program's own transport, which may leave anything after the bytes of an address. */
static inline enum pair_tag dgraft_pair_tag_on(const struct dgraft_transport *transport,
                                               const struct dgraft_address *address)
{
    return transport->one_send_for_all ? dgraft_pair_tag(address) : PAIR_TAG_NONE;
}

static inline void dgraft_pair_tag_set(struct dgraft_address *address, enum pair_tag tag)
{
    address->bytes[PAIR_TAG_OFFSET] = (uint8_t)tag;
}

#endif
