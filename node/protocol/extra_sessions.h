/* When a leader opens an *extra* session: one that only widens a client's window (client_extras.h). raftd and replica.h
 * share this rule. */
#ifndef DGRAFT_NODE_EXTRA_SESSIONS_H
#define DGRAFT_NODE_EXTRA_SESSIONS_H

#include "wire/posix/time_units.h"

#include <stdbool.h>
#include <stdint.h>

/* A quarter of what callers may have, so that no extra session displaces one that is in use. */
#define EXTRA_SESSIONS_BELOW 512u

/* A session that was not used for this long does not count. A client that is killed under load, or cut off, leaves its
 * sessions open for the retries, and those must not cost the others their windows. If the table is full, the idlest
 * session makes room, which is harmless after so long. */
#define EXTRA_IN_USE_NS (10 * NS_PER_S)

/* Half of the openings that a leader has under way, so that the others do not wait for these. */
#define EXTRA_OPENINGS_BELOW 128u

/* `in_use` counts the sessions that were used within EXTRA_IN_USE_NS, and `openings` those that are proposed. */
static inline bool extra_session_is_spare(uint32_t in_use, uint32_t openings)
{
    return in_use + openings < EXTRA_SESSIONS_BELOW && openings < EXTRA_OPENINGS_BELOW;
}

#endif
