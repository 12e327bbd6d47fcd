/* Draws the size of a run, its faults and its duration from the seed. */
#include "tests/protocol/sim/sim_run.h"

#define PAYLOAD_SEED       UINT64_C(0x7061796c6f616473)
#define BATCH_HEADER_BYTES 128u

/* Half of the seeds do not have a given fault at all, because one fault may hide the effects of another. */
static uint32_t draw_rate(struct sim_random *random, uint32_t most)
{
    return sim_random_chance(random, SIM_PERCENT(45)) ? 0 : (uint32_t)sim_random_between(random, most / 50 + 1, most);
}

static void draw_network(struct sim_network_rates *rates, struct sim_random *random)
{
    const uint64_t slowest = sim_random_chance(random, SIM_PERCENT(30)) ? 30 * NS_PER_MS : 4 * NS_PER_MS;

    rates->lost = draw_rate(random, 250000);
    rates->twice = draw_rate(random, 200000);
    rates->late = draw_rate(random, 60000);
    rates->flipped = draw_rate(random, 20000);
    rates->cut = draw_rate(random, 10000);
    rates->delay_min_ns = sim_random_between(random, 20000, NS_PER_MS / 2);
    rates->delay_max_ns = rates->delay_min_ns + sim_random_between(random, 50000, slowest);
    rates->late_max_ns = rates->delay_max_ns + sim_random_between(random, 20 * NS_PER_MS, 600 * NS_PER_MS);
}

static void draw_disk(struct sim_plan *plan, struct sim_random *random)
{
    plan->disk.short_read = draw_rate(random, 300000);
    plan->disk.short_write = draw_rate(random, 300000);
    plan->disk.eintr = draw_rate(random, 200000);
    plan->disk.block_bytes = sim_random_chance(random, SIM_PERCENT(50)) ? 512 : 4096;
    plan->disk.names_in_order = sim_random_chance(random, SIM_PERCENT(50)) ? 1000000 : 0;
    plan->sync_min_ns = sim_random_between(random, 20000, NS_PER_MS / 5);
    plan->sync_max_ns = plan->sync_min_ns + sim_random_between(random, 10000, 10 * NS_PER_MS);
}

void sim_plan_draw(struct sim_plan *plan, struct sim_random *random, uint32_t nodes)
{
    static const uint32_t sizes[10] = {3, 3, 3, 3, 5, 5, 2, 1, 4, 7};
    static const uint64_t segments[3] = {16384, 32768, 131072};

    *plan = (struct sim_plan){.initial_members = sizes[sim_random_below(random, 10)]};
    if (nodes != 0) {
        plan->initial_members = nodes;
    }

    plan->churn = sim_random_chance(random, SIM_PERCENT(40)) ? 0 : (uint32_t)sim_random_between(random, 50000, 500000);
    plan->nodes =
        plan->churn == 0 ? plan->initial_members : plan->initial_members + (uint32_t)sim_random_between(random, 1, 3);
    if (plan->nodes >= SIM_NODES_MAX) {
        plan->nodes = SIM_NODES_MAX - 1;
    }

    plan->faulty_ns = sim_random_between(random, 2000, 12000) * NS_PER_MS;
    draw_network(&plan->network, random);
    draw_disk(plan, random);
    plan->turn_slack_ns =
        sim_random_chance(random, SIM_PERCENT(50)) ? 0 : sim_random_between(random, 1000, 2 * NS_PER_MS);
    plan->fault_every_ns = sim_random_between(random, 100, 1500) * NS_PER_MS;
    plan->crash_in_write = draw_rate(random, 8000);
    plan->crash_in_open = draw_rate(random, 300000);
    plan->client_every_ns = sim_random_between(random, 2, 60) * NS_PER_MS;
    plan->session_every_ns = sim_random_between(random, 5, 80) * NS_PER_MS;
    plan->wall_skew_ns =
        sim_random_chance(random, SIM_PERCENT(50)) ? 0 : sim_random_between(random, 1, UINT64_C(400000000000000));
    plan->reads = (uint32_t)sim_random_below(random, 600000);
    plan->large = draw_rate(random, 30000);
    plan->bursts = draw_rate(random, 60000);
    plan->drift_ppm = (uint32_t)sim_random_below(random, 20000);
    plan->leases = sim_random_chance(random, SIM_PERCENT(30)); /* they rule out early elections */
    plan->write_stall_ns =
        sim_random_chance(random, SIM_PERCENT(50)) ? 0 : sim_random_between(random, 50, 800) * NS_PER_MS;
    plan->lag_entries = (uint32_t)sim_random_below(random, 20);
    plan->segment_bytes = segments[sim_random_below(random, 3)];
    plan->inflight_max = sim_random_between(random, 1, 16);
    plan->inflight_bytes_max = 65536;
    plan->small_bytes = sim_random_chance(random, SIM_PERCENT(50)) ? 1024 : 64;
    plan->cache_bytes = sim_random_chance(random, SIM_PERCENT(50)) ? 0 : 4096;
    plan->spares = (uint32_t)sim_random_below(random, 4);
}

/* Records as long as a batch's header, or twice as long, often lie where those of the segment's last use did. A tear
 * needs a batch of several sectors, so they come in bursts. */
static void plan_equal_commands(struct sim_plan *plan, struct sim_random *random)
{
    const uint32_t record_bytes = BATCH_HEADER_BYTES * (uint32_t)sim_random_between(random, 1, 2);

    plan->payload_bytes = record_bytes - DGRAFT_RECORD_HEADER_BYTES;
    plan->bursts = SIM_PERCENT(30);
    plan->session_every_ns *= 20; /* their commands have other sizes */
}

void sim_plan_draw_payload(struct sim_run *run)
{
    struct sim_plan *plan = &run->plan;
    struct sim_random random = {.state = run->options.seed ^ PAYLOAD_SEED}; /* the other seeds stay as they are */
    if (!sim_random_chance(&random, SIM_PERCENT(25))) {
        return;
    }

    /* Only snapshots let the log reuse segments, and a replica's commands have no tags. */
    const enum sim_payload payload =
        (enum sim_payload)sim_random_between(&random, SIM_PAYLOAD_EQUAL, SIM_PAYLOAD_RAW_ROWS);
    if ((payload != SIM_PAYLOAD_RAW_ROWS && plan->snapshots.every == 0) ||
        (payload == SIM_PAYLOAD_EQUAL && sim_does(run, SIM_ACT_CALLS))) {
        return;
    }

    plan->payload = payload;
    plan->disk.block_bytes = 512;
    plan->segment_bytes = 32768; /* the first 8 KiB of a reused one are cleared */
    if (payload == SIM_PAYLOAD_EQUAL) {
        plan_equal_commands(plan, &random);
    } else {
        plan->payload_bytes = SIM_ROW_BYTES * (uint32_t)sim_random_between(&random, 200, 400);
    }

    /* A start shortens the segment, which is then not reused. So crashes at any write suit only tears over zeros. */
    if (payload == SIM_PAYLOAD_RAW_ROWS) {
        plan->crash_in_write = (uint32_t)sim_random_between(&random, SIM_PERCENT(2), SIM_PERCENT(6));
    } else {
        plan->torn_overwrites = SIM_PERCENT(50);
    }
}
