/* Which puts `raftctl load` has under way together, on a virtual clock. */
#include "tests/unit/node/client/client_world.h"
#include "tools/raftctl/store/load_lanes.h"

#include <criterion/criterion.h>
#include <stdlib.h>

static struct lanes lanes;

static void begin(void)
{
    world_begin();
    world.socket_datagrams = 4096;
    world.round_trip_ns = 20 * MS;
    open_client("10.0.0.1:7001", 10 * SECOND, CLIENT_PERSISTENT);
    dgraft_client_widen(world.client);
    load_lanes_init(&lanes);
}

static bool begin_put(uint32_t key, uint32_t value_bytes)
{
    const uint32_t size = KV_KEY_HEAD_BYTES + (uint32_t)sizeof key + value_bytes;
    struct lane *lane = calloc(1, sizeof *lane);
    cr_assert_not_null(lane);
    *lane = (struct lane){
        .ask = {.kind = KV_PUT, .payload_bytes = size}, .payload = calloc(1, size), .file_bytes = value_bytes};
    cr_assert_not_null(lane->payload);
    dgraft_put_u32(lane->payload, sizeof key);
    dgraft_put_u32(lane->payload + KV_KEY_HEAD_BYTES, key);
    if (load_lanes_begin(&lanes, world.client, lane)) {
        return true;
    }
    load_lane_free(lane);
    return false;
}

static void take_ended(void)
{
    run_for(5 * MS);
    for (struct lane *lane; (lane = load_lanes_take_ended(&lanes)) != NULL;) {
        cr_assert_eq(lane->ask.outcome.state, CLIENT_DONE, "%s", lane->ask.outcome.why);
        load_lane_free(lane);
    }
}

static void end(void)
{
    while (lanes.count > 0) {
        take_ended();
    }
    world_end();
}

TestSuite(load_lanes, .init = begin, .fini = end);

/* Returns how many puts were under way at most. */
static unsigned load_keys(uint32_t count, uint32_t value_bytes)
{
    unsigned most = 0;
    for (uint32_t key = 0; key < count; key++) {
        while (!begin_put(key, value_bytes)) {
            take_ended();
        }
        most = lanes.count > most ? lanes.count : most;
    }
    return most;
}

Test(load_lanes, are_hundreds_of_small_values)
{
    cr_assert_gt(load_keys(2000, 100), 200);
}

Test(load_lanes, are_few_large_values)
{
    cr_assert_eq(load_keys(200, 1100), 16);
}

Test(load_lanes, have_one_put_for_a_key_so_that_the_last_one_wins)
{
    cr_assert(begin_put(7, 1));
    cr_assert(begin_put(8, 1));
    cr_assert_not(begin_put(7, 2));
    while (lanes.count > 0) {
        take_ended();
    }
    cr_assert(begin_put(7, 2));
}
