/* Keeps the frames of one sender that have overtaken an earlier one, until they are next. A frame's `after` is
 * the position that the receiver must have reached first: the index before an APPEND, or the offset before a FORWARD.
 *
 * A frame that is still early at its deadline is returned once, so that the gap is reported. It stays all the same, and
 * is used when the sender has filled the gap. */
#ifndef DGRAFT_NODE_EARLY_FRAMES_H
#define DGRAFT_NODE_EARLY_FRAMES_H

#include <dgraft/buffer.h>

/* No more frames are kept once there are so many, or so many bytes. */
#define EARLY_FRAMES_MAX 4096u
#define EARLY_BYTES_MAX  ((size_t)4 * 1024 * 1024)

struct early_frame {
    uint64_t after;
    dgraft_time_ns due_ns;      /* 0: its gap was reported */
    struct dgraft_buffer *copy; /* the frame fills it */
};

/* All zero: empty. */
struct early_frames {
    struct early_frame *items; /* in ascending order of `after` */
    uint32_t count;
    size_t bytes;
    dgraft_time_ns due_ns; /* at most the earliest deadline, or 0 */
};

/* Keeps a copy of a frame, in place of any with the same `after`. Returns false if there is no space. */
bool dgraft_early_keep(struct early_frames *early, uint64_t after, const uint8_t *bytes, size_t size,
                       dgraft_time_ns due_ns);

/* Returns whether this position closes a gap that has not been reported. */
static inline bool dgraft_early_in_time(const struct early_frames *early, uint64_t position)
{
    return early->count > 0 && early->items[0].after <= position && early->items[0].due_ns != 0;
}

/* Removes the first frame if it may follow this position, and transfers it to the caller; otherwise returns NULL. */
struct dgraft_buffer *dgraft_early_take(struct early_frames *early, uint64_t position);

/* Returns a new reference to the newest frame whose deadline has passed since the last call; NULL: none. */
struct dgraft_buffer *dgraft_early_overdue(struct early_frames *early, dgraft_time_ns now_ns);

/* Drops all frames, and frees the memory. */
void dgraft_early_clear(struct early_frames *early);

#endif
