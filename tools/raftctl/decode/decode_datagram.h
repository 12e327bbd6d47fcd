/* Shows the contents of datagrams: frames, fragments, and the messages that fragments form. */
#ifndef DECODE_DATAGRAM_H
#define DECODE_DATAGRAM_H

#include "decode_capture.h"
#include "decode_seals.h"

#include <dgraft/fragment.h>
#include <dgraft/frame.h>

struct decode_counts {
    uint64_t frames;
    uint64_t fragments; /* pieces and acknowledgements */
    uint64_t refused;   /* datagrams with a part that is damaged or not dgraft's */
    uint64_t sealed;    /* datagrams for which there is no key */
    uint64_t probes;    /* probes for the size of datagrams, and their answers */
    uint64_t foreign;   /* datagrams that do not begin like dgraft's */
    uint64_t cut;       /* datagrams that were captured incompletely */
};

struct decode {
    struct decode_seals seals;
    FILE *stream; /* NULL: only count */
    bool json;
    bool records;                   /* show the records of each frame */
    struct dgraft_transport silent; /* a transport that discards the fragments' acknowledgements */
    struct dgraft_fragments *fragments;
    struct decode_counts counts;
};

/* Call it with stream, json, records and seals set. Returns false if there is no memory. */
bool decode_open(struct decode *decode);
void decode_close(struct decode *decode);

/* Writes a line or an object for each frame, fragment and refusal. */
void decode_packet_show(struct decode *decode, const struct decode_packet *packet);

#endif
