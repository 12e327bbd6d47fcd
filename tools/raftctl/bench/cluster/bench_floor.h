/* Types and functions that the leader and the followers of the comparison share: the layout of their datagrams, a file,
 * a socket, and receive buffers. */
#ifndef BENCH_FLOOR_H
#define BENCH_FLOOR_H

#include "tools/raftctl/bench/processes/bench_child.h"

#include <dgraft/frame.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/uio.h>

#define FLOOR_HEAD_BYTES  (DGRAFT_FRAME_HEADER_BYTES + 40u) /* size of an APPEND's head */
#define FLOOR_ACK_BYTES   (DGRAFT_FRAME_HEADER_BYTES + 16u) /* size of an APPEND_ACK */
#define FLOOR_PLACES      32u
#define FLOOR_PLACE_BYTES (64u * 1024) /* largest size of a coalesced message */

/* The beginning of a datagram; the rest of its head only has the right size. */
struct floor_head {
    uint64_t first; /* index of the first record that ends in this datagram */
    uint32_t count; /* of such records */
    uint32_t bytes; /* size of head and records */
};

/* The beginning of an acknowledgement. */
struct floor_ack {
    uint64_t last; /* index of the last record that is durable at the sender */
    uint32_t id;
    uint32_t reserved;
};

/* A file that was filled with zeros, and is written from the beginning again when it is full. */
struct floor_file {
    int fd;
    uint64_t at;
    uint64_t calls;
    uint64_t syncs;
};

bool bench_floor_file_open(struct floor_file *file, const char *directory);

/* Writes with one pwritev and one fdatasync. */
bool bench_floor_file_write(struct floor_file *file, const struct iovec *pieces, size_t count, size_t bytes);

struct sockaddr_in bench_floor_address(uint16_t port);

/* Opens a UDP socket that waits this long for a datagram. Returns -1 on failure. */
int bench_floor_socket(uint16_t port, struct timeval max_wait);

/* Buffers for datagrams that arrive together. */
struct floor_inbox {
    struct mmsghdr messages[FLOOR_PLACES];
    struct iovec places[FLOOR_PLACES];
    uint8_t *memory;
};

bool bench_floor_inbox_open(struct floor_inbox *inbox);

/* The two roles. They return the process's exit code; memory and files are freed when the process ends. */
int bench_floor_lead(const struct bench_child_setup *setup);
int bench_floor_follow(const struct bench_child_setup *setup);

#endif
