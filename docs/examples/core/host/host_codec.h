/* The bytes of a packet, which are the same on every platform: a version, the message, and a checksum.
 *
 * The checksum detects accidents only. If strangers or another cluster can reach your nodes, authenticate the bytes. */
#ifndef HOST_CODEC_H
#define HOST_CODEC_H

#include "host_types.h"

/* Returns the number of bytes written; 0 if the packet is beyond a limit, or of a type that only repair uses. */
size_t codec_encode(const struct packet *packet, uint8_t bytes[PACKET_BYTES_MAX]);

/* Returns false unless the bytes are exactly one intact packet within the limits. Any bytes are safe to pass. */
bool codec_decode(const uint8_t *bytes, size_t size, struct packet *packet);

#endif
