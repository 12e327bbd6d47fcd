/* The network of a test cluster, and the faults that its seed draws (cluster_state.h). */
#include "cluster_state.h"

#include <inttypes.h>
#include <stdlib.h>

#define PER_CENT 10000u /* in a million */

static const struct sim_network_rates calm = {.delay_min_ns = 100 * NS_PER_US, .delay_max_ns = 2 * NS_PER_MS};

static void send_datagram(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                          const uint8_t *bytes, size_t size)
{
    struct dgraft_test *test = context;
    const uint32_t sender = dgraft_sim_host_of(from);
    if (sender == TEST_CALLERS_HOST || !test->members[sender].disk->crashed) {
        const struct sim_envelope envelope = {*from, dgraft_sim_name_in_hub(to)};
        dgraft_sim_send_enveloped(&test->network, test->now_ns, &envelope, bytes, size);
    }
}

static void plan_arrival(void *context, uint64_t delay_ns, struct sim_packet *packet)
{
    struct dgraft_test *test = context;
    dgraft_time_ns sent_ns = test->now_ns;
    if (packet->from == TEST_CALLERS_HOST) {
        sent_ns = dgraft_max(sent_ns, test->requests_held_until_ns);
    }
    if (!dgraft_sim_queue_push(&test->packets, &(struct sim_planned){.at_ns = sent_ns + delay_ns, .data = packet})) {
        dgraft_testing_abort(test, "out of memory");
    }
}

void dgraft_testing_open_network(struct dgraft_test *test)
{
    test->hub = dgraft_testing_need(test, dgraft_memory_hub_open(send_datagram, test));
    test->network = (struct sim_network){.random = sim_random_fork(&test->random),
                                         .rates = calm,
                                         .counts = test->fault_counts,
                                         .plan = plan_arrival,
                                         .context = test};
}

void dgraft_testing_close_network(struct dgraft_test *test)
{
    struct sim_planned planned;
    while (dgraft_sim_queue_pop(&test->packets, &planned)) {
        free(planned.data);
    }
    dgraft_sim_queue_close(&test->packets);
    dgraft_memory_hub_close(test->hub);
}

/* The host still sends, but receives nothing from the other members. */
static void deafen_host(struct dgraft_test *test, unsigned host)
{
    for (unsigned id = 1; id <= test->options.members; id++) {
        test->network.blocked[id][host] = id != host;
    }

    if (host == TEST_CALLERS_HOST) {
        dgraft_testing_trace(test, "callers get no answers");
    } else {
        dgraft_testing_trace(test, "member %u hears no other", host);
    }
}

void dgraft_test_partition(struct dgraft_test *test, unsigned side)
{
    (void)dgraft_testing_enter(test, __func__);
    if (side >> 1 >> test->options.members != 0) {
        dgraft_testing_abort(test, "the side %#x has a member that does not exist: give a set of 1u << id", side);
    }

    dgraft_sim_network_heal(&test->network);
    dgraft_sim_network_split(&test->network, test->options.members, side >> 1);
    if (side == 0) {
        dgraft_testing_trace(test, "the partition ends");
    }
    for (unsigned id = 1; id <= test->options.members; id++) {
        if ((side >> id & 1u) != 0) {
            dgraft_testing_trace(test, "member %u is on the other side of a partition", id);
        }
    }
    if ((side & DGRAFT_TEST_NO_ANSWERS) != 0) {
        deafen_host(test, TEST_CALLERS_HOST);
    }
}

/* Wrong clocks stay, so that they meet changes of leader. */
static void end_outages(struct dgraft_test *test)
{
    dgraft_testing_trace(test, "the outages end");
    dgraft_sim_network_heal(&test->network);
    test->network.rates = calm;
    test->requests_held_until_ns = 0;

    dgraft_testing_check_members(test);
    for (unsigned id = 1; id <= test->options.members; id++) {
        test->members[id].paused_until_ns = 0;
        if (!dgraft_node_set_has(test->removed, id)) {
            dgraft_test_start(test, id);
        }
    }
}

void dgraft_testing_end_faults(struct dgraft_test *test)
{
    for (unsigned id = 1; id <= test->options.members; id++) {
        test->members[id].clock_error_ns = 0;
    }
    end_outages(test);
}

/* Drawn faults. Each gets a member, which is the leader more often than not. */

static unsigned draw_between(struct dgraft_test *test, unsigned least, unsigned most)
{
    return (unsigned)sim_random_between(&test->fault_random, least, most);
}

static bool draw_chance(struct dgraft_test *test, unsigned per_cent)
{
    return sim_random_chance(&test->fault_random, per_cent * PER_CENT);
}

static void stop_member(struct dgraft_test *test, unsigned id)
{
    dgraft_test_stop(test, id, (enum dgraft_test_stop)draw_between(test, DGRAFT_TEST_CLOSE, DGRAFT_TEST_POWER_OFF));
}

static void power_off_all(struct dgraft_test *test, unsigned first)
{
    for (unsigned i = 0; i < test->options.members; i++) {
        dgraft_test_stop(test, 1 + (first - 1 + i) % test->options.members, DGRAFT_TEST_POWER_OFF);
    }
}

static void cut_off_member(struct dgraft_test *test, unsigned id)
{
    const unsigned companion = test->options.members > 3 ? draw_between(test, 1, test->options.members) : id;
    dgraft_test_partition(test, 1u << id | 1u << companion);
}

static void pause_member(struct dgraft_test *test, unsigned id)
{
    dgraft_testing_trace(test, "member %u pauses", id);
    test->members[id].paused_until_ns = TEST_NEVER;
}

static void disturb_network(struct dgraft_test *test, unsigned id)
{
    (void)id;
    struct sim_network_rates *rates = &test->network.rates;
    rates->lost = rates->twice = rates->late = draw_between(test, 5, 25) * PER_CENT;
    rates->late_max_ns = 500 * NS_PER_MS;
    dgraft_testing_trace(test, "%u %% of the datagrams are lost, and as many late or doubled", rates->lost / PER_CENT);
}

static void set_clock(struct dgraft_test *test, unsigned id)
{
    const uint64_t most_ms = test->options.clock_error_ms;
    if (most_ms == DGRAFT_TEST_OFF) {
        return;
    }
    const int64_t error_ms = (int64_t)sim_random_between(&test->fault_random, 0, 2 * most_ms) - (int64_t)most_ms;
    test->members[id].clock_error_ns = error_ms * (int64_t)NS_PER_MS;
    dgraft_testing_trace(test, "the clock of member %u is off by %+" PRId64 " ms", id, error_ms);
}

static void cause_fault(struct dgraft_test *test)
{
    static const struct {
        unsigned per_cent;
        void (*cause)(struct dgraft_test *test, unsigned id);
    } faults[] = {{45, stop_member},     {20, cut_off_member}, {15, pause_member},
                  {10, disturb_network}, {5, deafen_host},     {5, power_off_all}};

    unsigned id = dgraft_testing_find_leader(test);
    if (id == 0 || draw_chance(test, 50)) {
        id = draw_between(test, 1, test->options.members);
    }

    size_t kind = 0;
    for (unsigned lot = draw_between(test, 0, 99); lot >= faults[kind].per_cent; kind++) {
        lot -= faults[kind].per_cent;
    }
    faults[kind].cause(test, id);
}

static void pass_drawn_time(struct dgraft_test *test, unsigned most_ms, dgraft_time_ns until_ns)
{
    const unsigned ms = dgraft_testing_stretch_ms(test, draw_between(test, 0, most_ms));
    dgraft_testing_await(test, NULL, dgraft_min(until_ns, test->now_ns + ms * NS_PER_MS));
}

/* Most outages end soon after a failover. Some are long enough for a lease to expire. */
static void cause_outages(struct dgraft_test *test, dgraft_time_ns until_ns)
{
    while (test->now_ns < until_ns && test->finding[0] == '\0') {
        set_clock(test, draw_between(test, 1, test->options.members));
        pass_drawn_time(test, 1200, until_ns);
        do {
            cause_fault(test);
            pass_drawn_time(test, draw_chance(test, 10) ? 6000 : 1500, until_ns);
        } while (draw_chance(test, 25));
        end_outages(test);
    }
}

/* Returns the longest timeout in use that fits into a shake. If none does, a part of the shake must do. */
static unsigned timeout_to_outlast_ms(const struct dgraft_test *test, unsigned shake_ms)
{
    unsigned timeout_ms = 0;
    if ((test->last_called != 0 || test->callers == NULL) && REPLICA_TIMEOUT_MS <= shake_ms) {
        timeout_ms = REPLICA_TIMEOUT_MS;
    }
    for (const struct test_caller *caller = test->callers; caller != NULL; caller = caller->next) {
        if (caller->timeout_ms <= shake_ms) {
            timeout_ms = dgraft_max32(timeout_ms, caller->timeout_ms);
        }
    }
    return timeout_ms != 0 ? timeout_ms : dgraft_min32(shake_ms / 4, REPLICA_TIMEOUT_MS);
}

/* Lets calls end as UNKNOWN. Their commands are applied meanwhile, or only after later calls have been answered. */
static void outlast_calls(struct dgraft_test *test, unsigned left_ms)
{
    /* The senders must first find the leader. */
    const unsigned margin_ms = dgraft_min32(left_ms, 1000);
    test_pass_ms(test, margin_ms);

    const uint64_t ms = (uint64_t)timeout_to_outlast_ms(test, left_ms) + draw_between(test, margin_ms / 2, margin_ms);
    unsigned late_ms = 0;

    /* The two kinds mostly take turns. Lost answers find more bugs, so they come first. */
    test->has_lost_answers = !test->has_lost_answers && draw_chance(test, 85);
    if (!test->has_lost_answers) {
        late_ms = draw_between(test, margin_ms / 2, margin_ms);
        dgraft_testing_trace(test, "requests of callers are held until %u ms after the outage", late_ms);
        test->requests_held_until_ns = test->now_ns + (ms + late_ms) * NS_PER_MS;
    } else {
        deafen_host(test, TEST_CALLERS_HOST);
    }
    if (test->last_called != 0) {
        deafen_host(test, test->last_called);
    }

    test_pass_ms(test, ms);
    end_outages(test);
    test_pass_ms(test, late_ms);
}

void dgraft_test_shake(struct dgraft_test *test, unsigned ms)
{
    (void)dgraft_testing_enter(test, __func__);
    const dgraft_time_ns until_ns = test->now_ns + ms * NS_PER_MS;
    test->longest_sleep_ns = dgraft_max(test->longest_sleep_ns, ms * NS_PER_MS);

    while (test->now_ns < until_ns && test->finding[0] == '\0') {
        const dgraft_time_ns timeout_ns = timeout_to_outlast_ms(test, ms) * NS_PER_MS;
        if (until_ns - test->now_ns < timeout_ns) {
            break;
        }
        const dgraft_time_ns latest_ns = test->now_ns + dgraft_testing_stretch_ms(test, 8000) * NS_PER_MS;
        const dgraft_time_ns begin_ns =
            sim_random_between(&test->fault_random, test->now_ns, dgraft_min(latest_ns, until_ns - timeout_ns));
        cause_outages(test, begin_ns);
        outlast_calls(test, (unsigned)((until_ns - begin_ns) / NS_PER_MS));

        /* Most of the time is left to the other faults. */
        cause_outages(test, dgraft_min(until_ns, test->now_ns + 3 * (test->now_ns - begin_ns) / 2));
    }
    cause_outages(test, until_ns);
    dgraft_testing_end_faults(test);
}
