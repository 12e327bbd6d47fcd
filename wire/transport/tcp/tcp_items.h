/* A stream is a row of *items*, each of which holds one datagram (little-endian):
 *
 *   offset  width
 *        0      4  magic "dgst"
 *        4      2  length of the datagram, at most 65,000; 0: the greeting, which the accepting end sends first
 *        6      2  0, or the member to or from which it is relayed; with length 0, that member is unreachable
 *        8      -  the datagram, and zeros up to a multiple of 8
 *
 * A client sends items that name a member only after the *offer*, a datagram by which the server says that it
 * relays. */
#ifndef DGRAFT_TCP_ITEMS_H
#define DGRAFT_TCP_ITEMS_H

#include "wire/transport/pieces.h"

#include <dgraft/types.h>

#define TCP_ITEM_HEAD_BYTES    8u
#define TCP_DATAGRAM_BYTES_MAX 65000u
#define TCP_CLIENT_BYTES       1232u       /* the largest datagram that a client sends */
#define TCP_OFFER_MAGIC        0x6f726764u /* "dgro" */
#define TCP_OFFER_BYTES        8u
#define TCP_STREAM_INVALID     SIZE_MAX

static inline size_t tcp_item_bytes(size_t datagram_bytes)
{
    return TCP_ITEM_HEAD_BYTES + (datagram_bytes + 7) / 8 * 8;
}

/* Writes an item with the next `size` bytes of the pieces. */
void dgraft_tcp_item_write(uint8_t *item, dgraft_node_id member, struct dgraft_pieces *pieces, size_t size);

/* Returns how many of these bytes, which begin with an item, are whole items. Returns TCP_STREAM_INVALID after a wrong
 * magic, length or member: the next item cannot be found then. */
size_t dgraft_tcp_items_measure(const uint8_t *bytes, size_t size, bool allows_greeting);

/* Return the fields of an item that was measured. */
size_t dgraft_tcp_item_length(const uint8_t *item);
dgraft_node_id dgraft_tcp_item_member(const uint8_t *item);

#endif
