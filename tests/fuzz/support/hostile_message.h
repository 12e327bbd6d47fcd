/* Messages that anybody with a place among the members could make: well framed, of any type, any member, any numbers,
 * near those that the node knows, because what is far from them is refused by the first look. Made from an input:
 *
 *   from u8      2 to 5, by its last two bits; a store that nobody wrote down when its first bit is set
 *   type u8
 *   numbers      u8 each: the term, then the fields of wire/frames/messages.def
 *   APPEND, FETCH_ANSWER: for each of `count` entries (8 at most) a u8: what it is, and whether its term is newer
 *
 * A number is (its first three bits) 0; the node's term; its last entry, commit, round, snapshot; the snapshot that it
 * receives; or the largest there is; and what the other five add to it or take away.
 */
#ifndef HOSTILE_MESSAGE_H
#define HOSTILE_MESSAGE_H

#include <dgraft/core.h>
#include <dgraft/frame.h>

#define HOSTILE_BYTES_MAX 4096u

struct hostile_view {
    uint64_t cluster;
    const struct dgraft_core_status *core;
};

/* Writes a frame to `out` and returns its size; 0 when the input makes none. *used: bytes of the input. */
size_t hostile_message(const struct hostile_view *view, const uint8_t *data, size_t size, size_t *used,
                       uint8_t out[HOSTILE_BYTES_MAX]);

/* Writes a membership in which so many nodes vote. */
void hostile_members(uint32_t voters, uint8_t *out, uint32_t *bytes);

#endif
