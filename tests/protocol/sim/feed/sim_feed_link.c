/* Consumers that want far more than the leader's link carries, beside a load that fits: the rules FEED-LINK
 * (sim_feed.h). */
#include "sim_feed.h"

#define CALL_EVERY_NS (20 * NS_PER_MS)
#define BACKLOG_NS    (2 * NS_PER_S)
#define NARROW_NS     (12 * NS_PER_S)
#define TIMEOUT_NS    (10 * NS_PER_S)
#define COMMANDS      1200u /* that this takes at most */
#define SLOW_SHARE    10u   /* one command in this many may be slow */

/* With room for only one datagram, the queue may drop each of a consumer's by bad timing. */
#define QUEUE_BYTES_MIN (3 * SIM_SOCKET_DATAGRAM_BYTES)

static void begin_backlog(struct sim_feed *feed)
{
    for (struct sim_feed_consumer *consumer = feed->consumers; consumer < feed->consumers + SIM_FEED_CONSUMERS;
         consumer++) {
        sim_feed_reopen_for(consumer, "", TIMEOUT_NS);
        consumer->pages = 0;
        sim_feed_freeze(consumer, BACKLOG_NS);
    }
}

static bool judge_link(struct sim_feed *feed, uint32_t submitted)
{
    struct sim_life_world *world = feed->world;
    const struct sim_link *link = &world->network.link;
    if (world->failed != 0) {
        return sim_check_fail(&world->run->check, "L-FEED-LINK: %u commands fail beside consumers, at %llu bytes/s",
                              world->failed, (unsigned long long)link->bytes_per_s);
    }
    for (const struct sim_feed_consumer *consumer = feed->consumers; consumer < feed->consumers + SIM_FEED_CONSUMERS;
         consumer++) {
        if (consumer->pages < 2) {
            return sim_feed_fail(consumer, "L-FEED-LINK", "starves on a narrow link; its pages:", consumer->pages);
        }
    }

    sim_target_judge(world->run, SIM_TARGET_FEED_LINK, world->slow <= submitted / SLOW_SHARE,
                     "%u of %u commands are slow beside consumers", world->slow, submitted);
    sim_feed_count(feed, SIM_COUNT_FEED_NARROW);
    return true;
}

bool sim_feed_shares_link(struct sim_feed *feed)
{
    struct sim_life_world *world = feed->world;
    const uint64_t call_every_ns = world->plan.call_every_ns;
    const uint64_t bytes_per_s = sim_random_between(world->random, 125000, 500000);
    if (world->submitted + COMMANDS > SIM_LIFE_COMMANDS_MAX) {
        return true;
    }

    world->plan.call_every_ns = CALL_EVERY_NS;
    begin_backlog(feed);
    bool holds = sim_life_wait(world, BACKLOG_NS - 1);

    const uint32_t submitted = world->submitted;
    const uint64_t queue_ms = sim_random_between(world->random, 40, 200);
    const uint64_t queue_bytes = dgraft_max(bytes_per_s * queue_ms / 1000, QUEUE_BYTES_MIN);
    world->network.link = (struct sim_link){bytes_per_s, queue_bytes, SIM_SOCKET_DATAGRAM_BYTES, 0};
    world->failed = world->slow = 0;
    holds = holds && sim_life_wait(world, NARROW_NS) && judge_link(feed, world->submitted - submitted);

    world->network.link = (struct sim_link){.bytes_per_s = 0};
    world->plan.call_every_ns = call_every_ns;
    return holds;
}
