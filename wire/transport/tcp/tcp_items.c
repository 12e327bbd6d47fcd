/* Writes and reads the items of a stream (tcp_items.h). */
#include "tcp_items.h"

#include <dgraft/record.h>

#define ITEM_MAGIC 0x74736764u /* "dgst" */

void dgraft_tcp_item_write(uint8_t *item, dgraft_node_id member, struct dgraft_pieces *pieces, size_t size)
{
    dgraft_put_u64(item + tcp_item_bytes(size) - 8, 0); /* the padding */
    dgraft_put_u32(item, ITEM_MAGIC);
    dgraft_put_u16(item + 4, (uint16_t)size);
    dgraft_put_u16(item + 6, (uint16_t)member);
    dgraft_pieces_copy(pieces, item + TCP_ITEM_HEAD_BYTES, size);
}

size_t dgraft_tcp_item_length(const uint8_t *item)
{
    return dgraft_get_u16(item + 4);
}

dgraft_node_id dgraft_tcp_item_member(const uint8_t *item)
{
    return dgraft_get_u16(item + 6);
}

size_t dgraft_tcp_items_measure(const uint8_t *bytes, size_t size, bool allows_greeting)
{
    size_t whole = 0;
    while (size - whole >= TCP_ITEM_HEAD_BYTES) {
        const size_t length = dgraft_tcp_item_length(bytes + whole);
        if (dgraft_get_u32(bytes + whole) != ITEM_MAGIC || length > TCP_DATAGRAM_BYTES_MAX ||
            dgraft_tcp_item_member(bytes + whole) > DGRAFT_NODE_ID_MAX || (length == 0 && !allows_greeting)) {
            return TCP_STREAM_INVALID;
        }
        if (tcp_item_bytes(length) > size - whole) {
            break;
        }
        whole += tcp_item_bytes(length);
    }
    return whole;
}
