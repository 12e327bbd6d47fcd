/* Writes all bytes, although one call may take only some of them or be interrupted. The loop is inline, because storage
 * runs it for every batch and does not link wire. Nothing here allocates or locks, so a signal handler may call it. */
#ifndef DGRAFT_WIRE_WRITE_ALL_H
#define DGRAFT_WIRE_WRITE_ALL_H

#include "min_max.h"

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

enum { WRITE_INTERRUPTIONS_MAX = 1000, WRITE_PIECES_MAX = 1024 };

/* A place to write to. `write_some` behaves as pwritev, but returns a negative errno. Its first piece is never empty. */
struct write_sink {
    ssize_t (*write_some)(void *context, const struct iovec *pieces, int piece_count, uint64_t offset);
    void *context;
};

/* Writes all pieces, and changes them as it goes. Returns 0 or a negative errno: -EIO if the sink takes nothing, and
 * -EINTR after WRITE_INTERRUPTIONS_MAX interruptions in a row. */
static inline int write_all_pieces(struct write_sink sink, struct iovec *pieces, size_t piece_count, uint64_t offset)
{
    int interruptions = 0;
    while (piece_count > 0) {
        if (pieces->iov_len == 0) {
            pieces++;
            piece_count--;
            continue;
        }
        const int count = piece_count < WRITE_PIECES_MAX ? (int)piece_count : WRITE_PIECES_MAX;
        const ssize_t result = sink.write_some(sink.context, pieces, count, offset);
        if (result == -EINTR && ++interruptions < WRITE_INTERRUPTIONS_MAX) {
            continue;
        }
        if (result <= 0) {
            return result < 0 ? (int)result : -EIO;
        }
        interruptions = 0;
        offset += (uint64_t)result;
        for (size_t left = (size_t)result; left > 0 && piece_count > 0;) {
            const size_t taken = dgraft_min_size(left, pieces->iov_len);
            pieces->iov_base = (uint8_t *)pieces->iov_base + taken;
            pieces->iov_len -= taken;
            left -= taken;
            if (pieces->iov_len == 0) {
                pieces++;
                piece_count--;
            }
        }
    }
    return 0;
}

/* The same for one piece. */
static inline int write_all_bytes(struct write_sink sink, const void *bytes, size_t size, uint64_t offset)
{
    struct iovec piece = {(void *)(uintptr_t)bytes, size}; /* struct iovec has no const */
    return write_all_pieces(sink, &piece, 1, offset);
}

/* As write, pwrite and send, but for all bytes, however many signals arrive. They return false and errno on failure,
 * when some bytes may have been written. dgraft_write_all waits even if the descriptor is non-blocking.
 * dgraft_send_all raises no SIGPIPE, and obeys the socket's time limit. */
bool dgraft_write_all(int file, const void *bytes, size_t size);
bool dgraft_write_all_at(int file, const void *bytes, size_t size, uint64_t offset);
bool dgraft_send_all(int socket, const void *bytes, size_t size);

#endif
