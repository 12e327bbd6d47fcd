/* When a leader opens an *extra* session: one that only widens a client's window (client_extras.h). raftd and replica.h
 * share this rule. */
#ifndef DGRAFT_NODE_EXTRA_SESSIONS_H
#define DGRAFT_NODE_EXTRA_SESSIONS_H

#include <stdbool.h>
#include <stdint.h>

/* A quarter of what callers may have, so that no extra session displaces a client's first one. */
#define EXTRA_SESSIONS_BELOW 512u

/* Half of the openings that a leader has under way, so that the others do not wait for these. */
#define EXTRA_OPENINGS_BELOW 128u

/* `open` counts all sessions, and `openings` those that are proposed. */
static inline bool extra_session_is_spare(uint32_t open, uint32_t openings)
{
    return open + openings < EXTRA_SESSIONS_BELOW && openings < EXTRA_OPENINGS_BELOW;
}

#endif
