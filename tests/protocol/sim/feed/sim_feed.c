/* What a seed draws for the act "feed", and its scenes (sim_feed.h). */
#include "sim_feed.h"
#include "node/driver/driver_top.h"

#include <stdlib.h>

#define POLL_NS     (50 * NS_PER_MS)
#define SETTLE_NS   (40 * NS_PER_S) /* a client takes a quarter of this to turn to a restored cluster */
#define CALM_NS     (3 * NS_PER_S)  /* for an election, and most late datagrams */
#define FRESH_NS    (12 * NS_PER_S) /* cursors age in two steps of five seconds, each noticed within a second */
#define FORGET_NS   (9 * NS_PER_S)  /* a waiter and then its prefix stay for three seconds, and until the next sweep */
#define ROOMY_BYTES (UINT64_C(16) << 20)

#define LARGE_RATE_MAX SIM_PERCENT(50)

void sim_feed_operate(struct sim_feed *feed)
{
    struct sim_life_world *world = feed->world;
    const struct dgraft_driver *driver = world->members[1].host.process.driver;
    if (feed->cluster == 0 && driver != NULL) {
        feed->cluster = dgraft_driver_fingerprint(driver);
    }

    struct sim_feed_consumer *consumer =
        &feed->consumers[sim_random_between(world->random, SIM_FEED_STEADY, SIM_FEED_CONSUMERS - 1)];
    if (consumer->client == NULL) {
        for (uint32_t i = 0; i < SIM_FEED_CONSUMERS; i++) {
            sim_feed_reopen(&feed->consumers[i]);
        }
    } else if (world->is_faulty && sim_random_chance(world->random, SIM_PERCENT(1))) {
        sim_feed_freeze(consumer, sim_life_draw_ms(world, 500, 8000));
    } else if (world->is_faulty && sim_random_chance(world->random, SIM_PERCENT(1))) {
        sim_feed_reopen(consumer);
    }

    /* A clean close leaves its events to a start that any fault may strike. */
    struct sim_life_member *member = sim_life_draw_idle(world);
    if (member != NULL && world->is_faulty && sim_random_chance(world->random, SIM_PERCENT(1))) {
        sim_life_restart(member);
    }
}

void sim_feed_note_loss(struct sim_feed *feed)
{
    feed->lost = feed->world->history;
    feed->lost_cluster = feed->cluster;
    feed->cluster = 0;
}

/* L-FEED. */
static bool catches_up(struct sim_feed *feed)
{
    struct sim_life_world *world = feed->world;
    const uint64_t until_ns = world->now_ns + SETTLE_NS;
    const dgraft_index end = sim_feed_newest(world);
    for (const struct sim_feed_consumer *consumer = feed->consumers; consumer < feed->consumers + SIM_FEED_CONSUMERS;) {
        if (consumer->cursor.cluster == feed->cluster && !sim_feed_has_events(consumer, consumer->cursor.index, end)) {
            consumer++;
        } else if (world->now_ns > until_ns) {
            return sim_feed_fail(consumer, "L-FEED", "lags, long after the faults, behind entry", end);
        } else if (!sim_life_operate(world, POLL_NS)) {
            return false;
        }
    }
    sim_feed_count(feed, SIM_COUNT_ACT_FEED);
    return true;
}

/* Lets the faults last for so many milliseconds at most, and ends them. */
static bool survives_faults(struct sim_feed *feed, uint64_t faulty_ms)
{
    sim_life_begin_faults(feed->world);
    if (!sim_life_recovers(feed->world, faulty_ms)) {
        return false;
    }
    sim_life_end_faults(feed->world);
    return catches_up(feed);
}

/* Waits until no command has failed for a while. After a full disk, a leader may refuse them for some seconds. */
static bool becomes_calm(struct sim_life_world *world)
{
    for (const uint64_t until_ns = world->now_ns + SETTLE_NS; world->now_ns < until_ns;) {
        const uint32_t failed = world->failed;
        if (!sim_life_operate(world, CALM_NS)) {
            return false;
        }
        if (world->failed == failed) {
            return true;
        }
    }
    return sim_check_fail(&world->run->check, "L-FEED: commands still fail, long after the faults");
}

/* I-FROZEN. */
static bool forgets_frozen(struct sim_feed *feed)
{
    struct sim_life_world *world = feed->world;
    if (!becomes_calm(world)) {
        return false;
    }

    const uint32_t failed = world->failed;
    while (world->now_ns < feed->heard_ns + FORGET_NS) { /* a request may be 20 seconds late */
        for (uint32_t i = 0; i < SIM_FEED_CONSUMERS; i++) {
            sim_feed_freeze(&feed->consumers[i], 2 * POLL_NS);
        }
        if (!sim_life_operate(world, POLL_NS)) {
            return false;
        }
    }

    for (dgraft_node_id id = 1; id <= world->size; id++) {
        const struct dgraft_driver *driver = world->members[id].host.process.driver;
        if (driver != NULL && dgraft_feed_is_in_use(&driver->feed)) {
            return sim_life_fail(&world->members[id], "I-FROZEN", "still keeps something for frozen consumers");
        }
    }
    if (world->failed != failed) {
        return sim_check_fail(&world->run->check, "I-FROZEN: commands fail while the consumers are frozen");
    }
    sim_feed_count(feed, SIM_COUNT_FEED_FORGOTTEN);
    return catches_up(feed);
}

/* Restarts the followers, so that they lose the events before their snapshots or bookmarks. Returns the leader. */
static struct sim_life_member *restart_followers(struct sim_life_world *world)
{
    struct sim_life_member *leader = NULL;
    for (dgraft_node_id id = 1; id <= world->size; id++) {
        const struct dgraft_driver *driver = world->members[id].host.process.driver;
        if (driver != NULL && dgraft_driver_leadership(driver).own_term != 0) {
            leader = &world->members[id];
        } else {
            sim_life_crash(&world->members[id], SIM_CRASH_PROCESS);
        }
    }
    return leader;
}

/* I-FRESH. The consumers' pages may be under way while a small ring turns over, so only a roomy one rules out a gap. */
static bool renews_cursors(struct sim_feed *feed)
{
    struct sim_life_world *world = feed->world;
    struct sim_life_member *leader = restart_followers(world);
    if (!becomes_calm(world)) {
        return false;
    }

    const dgraft_index old = sim_feed_newest(world);
    if (!sim_life_operate(world, FRESH_NS)) {
        return false;
    }
    uint32_t gaps[SIM_FEED_STEADY];
    for (uint32_t i = 0; i < SIM_FEED_STEADY; i++) {
        const struct sim_feed_consumer *consumer = &feed->consumers[i];
        if (!feed_cursor_is_empty(consumer->cursor) && consumer->cursor.index < old) {
            return sim_feed_fail(consumer, "I-FRESH", "keeps that cursor for 12 seconds after entry", old);
        }
        gaps[i] = consumer->gaps;
    }
    if (leader == NULL || world->size < 3 || feed->ring_bytes != ROOMY_BYTES) {
        return true;
    }

    leader->listed = 0;
    sim_life_crash(leader, SIM_CRASH_PROCESS);
    if (!sim_life_operate(world, CALM_NS) || !catches_up(feed)) {
        return false;
    }
    for (uint32_t i = 0; i < SIM_FEED_STEADY; i++) {
        if (feed->consumers[i].gaps != gaps[i]) {
            return sim_feed_fail(&feed->consumers[i], "I-FRESH", "has had a gap in a failover, long after entry", old);
        }
    }

    sim_feed_count(feed, SIM_COUNT_FEED_FAILOVER);
    leader->listed = world->size;
    sim_life_start(leader);
    return true;
}

/* I-RESTART. The consumer is away while each member closes and starts, some of them twice. */
static bool survives_rolling_restart(struct sim_feed *feed)
{
    struct sim_life_world *world = feed->world;
    struct sim_feed_consumer *consumer = &feed->consumers[1];
    const uint32_t gaps = consumer->gaps;
    sim_feed_reopen_for(consumer, "", SETTLE_NS);
    if (!sim_life_wait(world, NS_PER_S) || consumer->gaps != gaps) {
        return !sim_check_broken(&world->run->check);
    }

    sim_feed_freeze(consumer, 2 * SETTLE_NS);
    for (uint32_t i = 0; i < world->size + 2; i++) {
        struct sim_life_member *member = &world->members[1 + i % world->size];
        if (member->host.process.replica != NULL && !member->host.process.task.is_under_way) {
            sim_life_restart(member);
        }
        if (!sim_life_wait(world, sim_life_draw_ms(world, 101, 1500))) {
            return false;
        }
    }

    sim_feed_freeze(consumer, 0);
    if (!becomes_calm(world) || !catches_up(feed)) {
        return false;
    }
    sim_feed_count(feed, SIM_COUNT_FEED_RESTARTED);
    return consumer->gaps == gaps ||
           sim_feed_fail(consumer, "I-RESTART", "has had a gap; the log ends with", sim_feed_newest(world));
}

static bool survives_restore(struct sim_feed *feed)
{
    struct sim_life_world *world = feed->world;
    const uint32_t size = world->size;
    sim_life_begin_faults(world);
    if (!sim_life_survives_its_loss(world)) {
        return false;
    }
    for (uint32_t i = 0; i < SIM_FEED_CONSUMERS && world->size != size; i++) {
        sim_feed_reopen(&feed->consumers[i]); /* with the new addresses */
    }
    return survives_faults(feed, 3000);
}

static void draw_feed(struct sim_feed *feed, struct sim_life_world *world)
{
    static const uint32_t large_rates[] = {0, 0, SIM_PERCENT(3), LARGE_RATE_MAX};
    struct sim_random *random = world->random;
    feed->world = world;
    feed->salt = sim_random_next(random);
    feed->large_rate = large_rates[sim_random_below(random, 4)];
    feed->ring_bytes = sim_random_between(random, 200, sim_random_chance(random, SIM_PERCENT(50)) ? 1000 : 30000);
    if (sim_random_chance(random, SIM_PERCENT(40))) {
        feed->ring_bytes = ROOMY_BYTES;
    }
    for (uint32_t i = 0; i < SIM_FEED_CONSUMERS; i++) {
        feed->consumers[i] = (struct sim_feed_consumer){.feed = feed, .due_ns = UINT64_MAX};
    }

    if (!world->plan.has_earlier_data && sim_random_chance(random, SIM_PERCENT(70))) {
        world->plan.founders = 3; /* for failovers */
    }
}

static bool is_followed(struct sim_life_world *world)
{
    struct sim_feed *feed = calloc(1, sizeof *feed);
    if (feed == NULL) {
        return sim_check_fail(&world->run->check, "out of memory");
    }

    world->feed = feed;
    draw_feed(feed, world);
    bool holds = sim_life_is_founded(world) && survives_faults(feed, 20000) && survives_faults(feed, 10000);
    if (holds && feed->large_rate == LARGE_RATE_MAX && feed->ring_bytes == ROOMY_BYTES) {
        holds = becomes_calm(world) && sim_feed_shares_link(feed) && catches_up(feed);
    }

    if (holds && feed->large_rate != LARGE_RATE_MAX && feed->ring_bytes == ROOMY_BYTES) {
        holds = becomes_calm(world) && survives_rolling_restart(feed);
    }

    const uint64_t scene = sim_random_below(world->random, 3);
    if (scene == 0) {
        holds = holds && forgets_frozen(feed);
    } else if (scene == 1) {
        holds = holds && renews_cursors(feed);
    } else {
        holds = holds && survives_restore(feed);
    }

    for (uint32_t i = 0; i < SIM_FEED_CONSUMERS; i++) {
        sim_feed_close(&feed->consumers[i]);
    }
    world->feed = NULL;
    free(feed);
    return holds && !sim_check_broken(&world->run->check);
}

bool sim_feed(struct sim_run *run)
{
    struct sim_random *random = &run->act_random[SIM_ACT_FEED];
    return !sim_does(run, SIM_ACT_FEED) ||
           (sim_life_run(run, random, NULL, is_followed) && sim_kv_watched(run, random));
}
