/* Frames written number by number from the tables in frame.h and docs/wire-format.md, without the code under test. */
#ifndef RAW_FRAME_H
#define RAW_FRAME_H

#include <stddef.h>
#include <stdint.h>

struct raw_frame {
    uint8_t bytes[4096];
    size_t size;
};

void raw_u8(struct raw_frame *raw, uint8_t value);
void raw_u16(struct raw_frame *raw, uint16_t value);
void raw_u32(struct raw_frame *raw, uint32_t value);
void raw_u64(struct raw_frame *raw, uint64_t value);
void raw_bytes(struct raw_frame *raw, const void *bytes, size_t size);

/* Header of a frame: from node 3, cluster 0x1122334455667788, group 0, generation 5, to nodes 1 and 2, disk id
 * 0xabcdef, term 9; length and checksum come with raw_seal. */
void raw_header(struct raw_frame *raw, uint16_t type);

/* A client's request carries zeros where it says nothing. */
void raw_request_header(struct raw_frame *raw);

/* A record and its padding. */
void raw_record(struct raw_frame *raw, uint64_t index, uint64_t term, const char *payload);

/* Writes length and checksum over what is there now. */
void raw_seal(struct raw_frame *raw);

#endif
