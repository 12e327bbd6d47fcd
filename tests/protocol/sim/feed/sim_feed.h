/* The act "feed": consumers follow a cluster of the act "life" (sim_life.h), through its faults and a restore. Each
 * command publishes up to three events, which depend only on its number, and most rings hold only a few of them.
 * Consumers differ in prefix and timeout. Some lag, freeze within a call, or skip beyond the leader's last entry.
 * Afterwards the act watches raftd's store (sim_kv_watch.c).
 *
 *   sim_feed.c            the scenes, and their rules
 *   sim_feed_consumers.c  the consumers and their calls
 *   sim_feed_check.c      the events, and the rules for answers
 *   sim_feed_link.c       a link that is too narrow for the consumers
 *
 *   I-EVENTS  A page has exactly the matching events between its two cursors.
 *   I-NOW     "Now" is not before a command that was applied when its call began.
 *   I-AT      The index of a query's answer is that of the state which `query` saw.
 *   I-GAP     A cursor from before a restore is a gap. No other is, if the leader's process has applied all later
 *             commands, surely for the first time, and their events fill no more than a third of its ring.
 *             A cursor that a consumer has made up may be one, too.
 *   I-QUIET   A leader says "not yet" only if its log reaches the cursor, and has applied no matching event after it.
 *   I-FRESH   It does not say so if other events fill half of its ring. In a calm, no cursor of a steady consumer
 *             is older than 12 seconds, so that a failover gives it no gap.
 *   I-RESTART A consumer that is away while the members close and start in turn gets no gap.
 *   I-FROZEN  While all consumers are frozen, every command is DONE, and the members forget the consumers.
 *   L-FEED    Soon after the faults, every consumer has all events.
 *
 *   L-FEED-LINK  On a narrow link, consumers make no command fail, and each of them still gets pages.
 *   T-FEED-LINK  Nine commands in ten then take less than 300 ms. */
#ifndef SIM_FEED_H
#define SIM_FEED_H

#include "node/client/caller/caller_request.h"
#include "tests/protocol/sim/life/sim_life.h"

#define SIM_FEED_CONSUMERS  5u
#define SIM_FEED_STEADY     2u /* the first consumers never lag, freeze or skip */
#define SIM_FEED_FIRST_PORT 10000u

struct sim_feed_consumer {
    struct sim_feed *feed;
    struct client_host host;
    struct client_engine *client;
    const char *prefix;
    uint64_t pause_ns; /* at most, between two calls */
    uint64_t due_ns;
    uint64_t frozen_until_ns;

    struct dgraft_feed_cursor cursor;
    uint32_t cursor_restores; /* how many there had been when it got that */
    bool wants_state;         /* its next call is a query, as in dgraft_caller_query_at */
    bool has_skipped;         /* no member has given it that cursor */
    uint32_t gaps;
    uint32_t pages;

    struct client_request ask;
    uint8_t *payload;        /* NULL: no call is under way */
    uint32_t begun_restores; /* these two are from when the call began */
    dgraft_index must;
};

/* What a member's present process has done, as its program sees it. */
struct sim_feed_member {
    uint64_t starts;      /* names the process */
    dgraft_index doubted; /* the end of its log at the start, if its state is on a disk */
    dgraft_index first;   /* the first command that it has applied to its present state; 0: none */
    dgraft_index last;    /* the newest, even if it was rolled back */
    dgraft_index settled; /* the last entry that was applied before this turn */
};

struct sim_feed {
    struct sim_life_world *world;
    uint64_t ring_bytes;
    uint32_t large_rate; /* events in a million that exceed a datagram */
    uint64_t salt;
    uint32_t ports;
    uint64_t heard_ns; /* when a member last got a datagram of a consumer */
    struct sim_feed_consumer consumers[SIM_FEED_CONSUMERS];
    struct sim_feed_member members[SIM_LIFE_MEMBERS_MAX + 1];
    uint64_t cluster;      /* its fingerprint; 0: unknown */
    uint64_t lost_cluster; /* these two are of the cluster before the restore */
    struct sim_life_history lost;
};

/* sim_feed.c */
/* Is called every 50 ms. */
void sim_feed_operate(struct sim_feed *feed);
/* Is called when all members are down, before the restore. */
void sim_feed_note_loss(struct sim_feed *feed);

/* sim_feed_consumers.c */
/* Gives a consumer a new client, prefix and timeout. It keeps its cursor. */
void sim_feed_reopen(struct sim_feed_consumer *consumer);
void sim_feed_reopen_for(struct sim_feed_consumer *consumer, const char *prefix, uint64_t timeout_ns);
void sim_feed_close(struct sim_feed_consumer *consumer);
/* Lets it do nothing for so long, even within a call. */
void sim_feed_freeze(struct sim_feed_consumer *consumer, uint64_t duration_ns);
void sim_feed_step(struct sim_feed_consumer *consumer);
/* Returns the consumer that has this address; NULL: none, or `feed` is NULL. */
struct sim_feed_consumer *sim_feed_find(struct sim_feed *feed, const struct dgraft_address *address);
void sim_feed_deliver(struct sim_feed_consumer *consumer, dgraft_node_id from, const struct dgraft_address *to,
                      const uint8_t *bytes, size_t size);

/* sim_feed_link.c */
/* Call it in a calm. Returns false after a finding. */
bool sim_feed_shares_link(struct sim_feed *feed);

/* sim_feed_check.c. The checks report their findings. */
void sim_feed_publish(const struct sim_life_member *member, uint16_t number);
/* Is called before each step of a member that has a driver. */
void sim_feed_note_step(const struct sim_life_member *member);
void sim_feed_query(void *member, const void *question, size_t size);
/* Returns whether the present cluster has a matching event after one entry, up to another. */
bool sim_feed_has_events(const struct sim_feed_consumer *consumer, dgraft_index after, dgraft_index through);
/* Judges a datagram as a member sends it. */
void sim_feed_check_sent(const struct sim_feed_consumer *consumer, const struct sim_life_member *member,
                         const uint8_t *bytes, size_t size);
/* Reports a finding, whose text ends with an entry. Returns false. */
bool sim_feed_fail(const struct sim_feed_consumer *consumer, const char *rule, const char *text, dgraft_index entry);
/* These two take a call that is DONE, and advance the cursor. */
void sim_feed_take_page(struct sim_feed_consumer *consumer);
void sim_feed_take_state(struct sim_feed_consumer *consumer);

/* Returns the index of the newest command; 0: the cluster has only inherited ones. */
static inline dgraft_index sim_feed_newest(const struct sim_life_world *world)
{
    return world->history.count > 0 ? world->history.entries[world->history.count - 1].index : 0;
}

/* Is called in any act, when a process begins, loads a state or clears it. */
static inline void sim_feed_note_new_state(const struct sim_life_member *member)
{
    if (member->world->feed != NULL) {
        member->world->feed->members[member->id].first = 0;
    }
}

static inline unsigned sim_feed_number(const struct sim_feed_consumer *consumer)
{
    return (unsigned)(consumer - consumer->feed->consumers);
}

static inline void sim_feed_count(const struct sim_feed *feed, enum sim_count count)
{
    feed->world->run->counts.of[count]++;
}

#endif
