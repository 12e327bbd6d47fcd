/* Acts: events caused by operators, machines and programs, in addition to the faults in sim_faults.c. Each can be
 * switched on separately: the seed chooses, or the option --acts does.
 *
 * Acts draw random numbers from a stream of their own, so that a seed without acts is the same as before acts
 * existed. */
#ifndef SIM_ACTS_H
#define SIM_ACTS_H

#include "tests/protocol/sim/campaign/sim_counts.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* X(NAME, name for --act, count that it increases, how many of a million seeds have it) */
#define SIM_ACT_TABLE(X)                                                                                               \
    X(LATE, "late", ACT_LATE, 150000)                                                                                  \
    X(AWAY, "away", ACT_AWAY, 150000)                                                                                  \
    X(REJOIN, "rejoin", ACT_REJOIN, 100000)                                                                            \
    X(REPLACE, "replace", ACT_REPLACE, 150000)                                                                         \
    X(CARELESS, "careless", ACT_CARELESS, 150000)                                                                      \
    X(MOVE, "move", ACT_MOVE, 100000)                                                                                  \
    X(SWAP, "swap", ACT_SWAP, 100000)                                                                                  \
    X(RECREATE, "recreate", ACT_RECREATE, 100000)                                                                      \
    X(COPY, "copy", ACT_COPY, 100000)                                                                                  \
    X(STORM, "storm", ACT_STORM, 100000)                                                                               \
    X(SLOW, "slow", ACT_SLOW, 100000)                                                                                  \
    X(LOOP, "loop", ACT_LOOP, 100000)                                                                                  \
    X(SHORT, "short", ACT_SHORT, 100000)                                                                               \
    X(NAT, "nat", ACT_NAT, 150000)                                                                                     \
    X(LINK, "link", ACT_LINK, 100000)                                                                                  \
    X(DIGEST, "digest", ACT_DIGEST, 150000)                                                                            \
    X(UPGRADE, "upgrade", ACT_UPGRADE, 100000)                                                                         \
    X(CLOCK, "clock", ACT_CLOCK, 30000)                                                                                \
    X(ICMP, "icmp", ACT_ICMP, 900000)                                                                                  \
    X(KV, "kv", ACT_KV, 50000)                                                                                         \
    X(LEAVE, "leave", ACT_LEAVE, 200000)                                                                               \
    X(CROWD, "crowd", ACT_CROWD, 150000)                                                                               \
    X(CALLS, "calls", ACT_CALLS, 150000)                                                                               \
    X(HEALTH, "health", ACT_HEALTH, 200000)                                                                            \
    X(LEADERS, "leaders", ACT_LEADERS, 60000)                                                                          \
    X(LAG, "lag", ACT_LAG, 60000)                                                                                      \
    X(STORED, "stored", ACT_STORED, 300000)                                                                            \
    X(FORWARD, "forward", ACT_FORWARD, 300000)                                                                         \
    X(LIFE, "life", ACT_LIFE, 150000)                                                                                  \
    X(CALLERS, "callers", ACT_CALLERS, 100000)                                                                         \
    X(VOLUME, "volume", ACT_VOLUME, 100000)                                                                            \
    X(SPACE, "space", ACT_SPACE, 50000)                                                                                \
    X(SKEW, "skew", ACT_SKEW, 100000)                                                                                  \
    X(REVERT, "revert", ACT_REVERT, 100000)                                                                            \
    X(ARCHIVE, "archive", ACT_ARCHIVE, 50000)                                                                          \
    X(FEED, "feed", ACT_FEED, 50000)                                                                                   \
    X(TIMERS, "timers", ACT_TIMERS, 50000)                                                                             \
    X(LEASES, "leases", ACT_LEASES, 60000)

enum sim_act {
#define SIM_ACT_ENUM(name, text, count, share) SIM_ACT_##name,
    SIM_ACT_TABLE(SIM_ACT_ENUM)
#undef SIM_ACT_ENUM
        SIM_ACT_TOTAL
};

/* A set of acts: bit n stands for act n. */
typedef uint64_t sim_act_set;

#define SIM_ACTS_MAX     64
#define SIM_ACT_BIT(act) ((sim_act_set)1 << (act))
#define SIM_ACTS_ALL     (UINT64_MAX >> (SIM_ACTS_MAX - SIM_ACT_TOTAL))

_Static_assert(SIM_ACT_TOTAL <= SIM_ACTS_MAX, "sim_act_set needs a bit for each act");

/* The names of all acts, for people. */
#define SIM_ACT_NAME(name, text, count, share) " " text
#define SIM_ACT_NAMES                          "all, none," SIM_ACT_TABLE(SIM_ACT_NAME)

/* How to run seeds, in addition to what they draw. All zero: as usual. */
struct sim_manner {
    bool told; /* every seed has exactly the acts in `acts` */
    sim_act_set acts;
    uint32_t rate; /* how many times more faults and changes of members than usual; 0: 1 */
};

/* Enough for the options that name every act. */
#define SIM_MANNER_BYTES (sizeof " --acts " SIM_ACT_NAMES " --rate 4294967295")

/* Parses names separated by commas, "all" or "none". Returns false if one is unknown. */
bool sim_acts_parse(const char *names, struct sim_manner *manner);

/* Writes the options that run a seed in the same way, each after a space; nothing if everything is as usual. */
void sim_manner_text(const struct sim_manner *manner, char text[SIM_MANNER_BYTES]);

/* Returns whether seeds have only the acts "stored", "life" or the like. They have clusters of their own, so the usual
 * one is left out then. */
bool sim_manner_lacks_usual_cluster(const struct sim_manner *manner);

/* Returns whether a campaign run in this manner must have counted this at least once. */
bool sim_manner_expects(const struct sim_manner *manner, enum sim_count count);

#endif
