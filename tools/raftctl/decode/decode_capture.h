/* Reads the UDP datagrams of a packet capture, or a file that contains a single datagram. */
#ifndef DECODE_CAPTURE_H
#define DECODE_CAPTURE_H

#include <dgraft/transport.h>

#include <stdio.h>

/* One datagram. With segmentation offload the system captures several as one; dgraft's datagrams contain their own
 * length. */
struct decode_packet {
    uint64_t number;              /* from 1, as in Wireshark */
    uint64_t time_ns;             /* time of day; 0: unknown */
    struct dgraft_address source; /* size 0: unknown; also in the next field */
    struct dgraft_address target;
    const uint8_t *bytes; /* view during the call */
    size_t size;
    size_t missing; /* further bytes that were not captured */
};

struct decode_packets {
    uint64_t taken;
    uint64_t others;       /* packets of other protocols than UDP */
    uint64_t ip_fragments; /* IP fragments, which are not reassembled */
};

/* Calls `take` for every UDP datagram of a capture that libpcap can read (pcap, pcapng), in order; or once with the
 * whole file if it begins differently. `file` must be seekable, and is closed. Returns false, and one sentence in
 * `why`, if it cannot be read to its end; complete datagrams before that have been passed to `take`. */
bool decode_capture_read(FILE *file, void (*take)(void *context, const struct decode_packet *packet), void *context,
                         struct decode_packets *packets, char *why, size_t why_bytes);

#endif
