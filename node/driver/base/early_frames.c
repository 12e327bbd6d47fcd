/* A sorted array of frames that came early (early_frames.h). */
#include "early_frames.h"

#include "base_bytes.h"

#include <stdlib.h>
#include <string.h>

static void note_deadline(struct early_frames *early, dgraft_time_ns due_ns)
{
    if (due_ns != 0 && (early->due_ns == 0 || due_ns < early->due_ns)) {
        early->due_ns = due_ns;
    }
}

static struct dgraft_buffer *remove_frame(struct early_frames *early, uint32_t at)
{
    struct dgraft_buffer *copy = early->items[at].copy;
    early->count--;
    early->bytes -= copy->capacity;
    if (early->count == 0) {
        early->due_ns = 0;
    }
    memmove(&early->items[at], &early->items[at + 1], (early->count - at) * sizeof *early->items);
    return copy;
}

bool dgraft_early_keep(struct early_frames *early, uint64_t after, const uint8_t *bytes, size_t size,
                       dgraft_time_ns due_ns)
{
    assert(early->items != NULL || early->count == 0);
    if (early->items == NULL && (early->items = calloc(EARLY_FRAMES_MAX, sizeof *early->items)) == NULL) {
        return false;
    }

    const bool has_space = early->count < EARLY_FRAMES_MAX && early->bytes < EARLY_BYTES_MAX;
    struct dgraft_buffer *copy = has_space ? dgraft_bytes_copy(bytes, size) : NULL;
    if (copy == NULL) {
        return false;
    }

    uint32_t at = early->count;
    while (at > 0 && early->items[at - 1].after >= after) {
        at--;
    }

    if (at < early->count && early->items[at].after == after) {
        dgraft_buffer_release(remove_frame(early, at));
    }

    memmove(&early->items[at + 1], &early->items[at], (early->count - at) * sizeof *early->items);
    early->items[at] = (struct early_frame){.after = after, .due_ns = due_ns, .copy = copy};
    early->count++;
    early->bytes += copy->capacity;
    note_deadline(early, due_ns);
    return true;
}

struct dgraft_buffer *dgraft_early_take(struct early_frames *early, uint64_t position)
{
    return early->count > 0 && early->items[0].after <= position ? remove_frame(early, 0) : NULL;
}

struct dgraft_buffer *dgraft_early_overdue(struct early_frames *early, dgraft_time_ns now_ns)
{
    struct early_frame newest = {.copy = NULL};
    if (early->due_ns == 0 || now_ns < early->due_ns) {
        return NULL;
    }

    early->due_ns = 0;
    for (struct early_frame *frame = early->items; frame < early->items + early->count; frame++) {
        if (frame->due_ns != 0 && frame->due_ns <= now_ns) {
            if (frame->due_ns >= newest.due_ns) {
                newest = *frame;
            }
            frame->due_ns = 0;
        }
        note_deadline(early, frame->due_ns);
    }
    return newest.copy != NULL ? dgraft_buffer_keep(newest.copy) : NULL;
}

void dgraft_early_clear(struct early_frames *early)
{
    for (uint32_t i = 0; i < early->count; i++) {
        dgraft_buffer_release(early->items[i].copy);
    }
    free(early->items);
    *early = (struct early_frames){.items = NULL};
}
