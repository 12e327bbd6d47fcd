/* The recorder's state. One thread notes events in a block of memory, another one writes blocks to the file. Private to
 * node.
 *
 *   flight_recorder.c   notes: events, actions, new blocks
 *   flight_open.c       finds or makes the file
 *   flight_write.c      writes
 *
 * A few buffers are used in turn. `begun` counts the blocks that the noting thread has begun, `done` those that the
 * writing thread has finished. In between both threads use a block, and its bytes before `used` no longer change. If
 * all buffers are full, events are lost until one is free. Then a new block begins with a new image. */
#ifndef DGRAFT_FLIGHT_RECORDER_H
#define DGRAFT_FLIGHT_RECORDER_H

#include "flight_format.h"

#include <dgraft/flight.h>

#include <stdatomic.h>

#define FLIGHT_BUFFERS 4u

struct flight_buffer {
    uint8_t *bytes;
    uint64_t number;       /* number of the block in it */
    _Atomic uint32_t used; /* bytes noted */
    atomic_bool full;      /* complete: no more bytes will follow */
    uint32_t written;      /* only for the writing thread */
};

struct dgraft_flight {
    struct dgraft_flight_options options;
    char *path;
    int file;
    struct flight_header header;
    struct dgraft_config config;
    size_t core_bytes;
    uint64_t fingerprint;
    struct flight_buffer buffers[FLIGHT_BUFFERS];
    _Atomic uint64_t begun;
    _Atomic uint64_t done;

    /* For the noting thread. */
    struct flight_buffer *buffer; /* NULL: no block is open */
    uint8_t *at;
    uint64_t start;
    uint64_t block_number; /* of the newest block */
    uint64_t number;       /* of the newest event */
    uint64_t lost_here;    /* events lost since the last one that was noted */
    uint32_t until_hash;   /* events until the next hash of the state */
    dgraft_time_ns now_ns; /* time of the newest event noted */
    uint64_t wall_clock_ns;
    uint64_t chain;
    bool noted; /* the newest event was noted, so its actions must be, too */

    _Atomic uint64_t events;
    _Atomic uint64_t lost;
    _Atomic uint64_t bytes_written;
    _Atomic int error;
};

/* flight_open.c: opens the file, and finds where to continue. */
enum dgraft_status dgraft_flight_file_open(struct dgraft_flight *flight, struct dgraft_why *why);

/* flight_write.c: writes all of the bytes. Returns 0 or a negative errno. */
int dgraft_flight_file_write(struct dgraft_flight *flight, const uint8_t *bytes, size_t size, uint64_t offset);

/* Returns a block's offset in the file. */
static inline uint64_t flight_block_offset(const struct flight_header *header, uint64_t number)
{
    return FLIGHT_HEADER_BYTES + number % header->block_count * header->block_bytes;
}

#endif
