/* What a node does first when there is something to write and something to apply, or when its window is full. */
#include "driver_top.h"
#include "temp_directory.h"

#include <dgraft/node.h>

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MS    UINT64_C(1000000)
#define TERM  5u
#define SLOTS 8u

static char directory[] = "order-XXXXXX";
static struct dgraft_memory_hub *hub;
static struct dgraft_transport *transport;
static struct dgraft_driver *driver; /* of node 1 */
static size_t applied;

static void count_applied(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context;
    (void)entries;
    applied += count;
}

static void open_driver(const char *members)
{
    struct dgraft_why why = {.text = ""};
    hub = dgraft_memory_hub_open(NULL, NULL);
    temp_directory_make(directory);
    cr_assert_eq(dgraft_node_format(directory, "test", 1, members, &why), DGRAFT_OK);
    cr_assert_eq(dgraft_memory_open(hub, "127.0.0.1:7001", 1400, 100, &transport), DGRAFT_OK);
    struct dgraft_driver_options options = {
        .fs = dgraft_fs_posix(), .directory = directory, .transport = transport, .machine = {.apply = count_applied}};
    dgraft_config_defaults(&options.core, 1);
    cr_assert_eq(dgraft_driver_open(&options, MS, &driver, &why), DGRAFT_OK, "%s", why.text);
}

static void close_driver(void)
{
    dgraft_driver_close(driver);
    transport->ops->close(transport);
    dgraft_memory_hub_close(hub);
    temp_directory_remove(directory);
}

TestSuite(driver_order, .fini = close_driver);

/* Node 2, which leads, sends an empty command. */
static void append(dgraft_term term, struct dgraft_position prev, dgraft_index commit)
{
    struct dgraft_address from;
    struct dgraft_address to;
    uint8_t frame[DGRAFT_FRAME_HEAD_MAX + DGRAFT_RECORD_HEADER_BYTES];
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES];
    struct dgraft_record record = {.entry = {.index = prev.index + 1, .term = term, .kind = DGRAFT_ENTRY_COMMAND}};
    const struct iovec tail = {bytes, sizeof bytes};
    const struct dgraft_frame_header header = {.cluster = driver->base.identity.cluster, .to = dgraft_node_set_of(1)};
    struct dgraft_message message = {.type = DGRAFT_MESSAGE_APPEND, .from = 2, .term = term};
    message.u.append = (struct dgraft_append){.prev = prev, .commit = commit, .round = 1, .count = 1};
    dgraft_record_encode_header(&record, bytes);
    const size_t head = dgraft_frame_encode(&header, &message, &tail, 1, frame);
    memcpy(frame + head, bytes, sizeof bytes);
    dgraft_memory_address("127.0.0.1:7002", &from);
    dgraft_memory_address("127.0.0.1:7001", &to);
    dgraft_memory_hub_inject(hub, &from, &to, frame, head + sizeof bytes);
}

Test(driver_order, a_follower_writes_before_it_applies_but_not_for_ever)
{
    open_driver("1=127.0.0.1:7001,2=127.0.0.1:7002");
    append(TERM, (struct dgraft_position){1, 1}, 1);
    dgraft_driver_turn(driver, 2 * MS, 0);
    dgraft_driver_perform(driver);
    dgraft_driver_turn(driver, 3 * MS, 0);
    cr_assert_eq(applied, 0u, "2 is durable, not committed");

    append(TERM, (struct dgraft_position){2, TERM}, 2);
    dgraft_driver_turn(driver, 4 * MS, 0);
    cr_assert(dgraft_driver_write_ready(driver));
    cr_assert_eq(applied, 0u, "3 is written before 2 is applied");
    cr_assert_eq(dgraft_driver_wake_at(driver), 0u, "there is more to do");
    dgraft_driver_turn(driver, 5 * MS, 0);
    cr_assert(dgraft_driver_write_ready(driver));
    cr_assert_eq(applied, 1u, "whoever always has something to write applies all the same");
}

Test(driver_order, entries_that_replace_others_are_taken_into_a_full_window)
{
    dgraft_time_ns now_ns = MS;
    open_driver("1=127.0.0.1:7001,2=127.0.0.1:7002");
    driver->log.cache.capacity_max = SLOTS;
    for (dgraft_index index = 1; index < 2 * SLOTS; index++) { /* none becomes durable */
        append(TERM, (struct dgraft_position){index, index == 1 ? 1 : TERM}, 1);
        dgraft_driver_turn(driver, ++now_ns, 0);
    }
    const dgraft_index end = driver->log.cache.end;
    cr_assert_leq(end - driver->log.cache.first, SLOTS);
    append(TERM + 1, (struct dgraft_position){end - 2, TERM}, 1);
    dgraft_driver_turn(driver, ++now_ns, 0);
    cr_assert_eq(driver->log.cache.end, end);
    cr_assert_eq(dgraft_core_term_at(driver->core, end - 1), TERM + 1);
}

static struct dgraft_proposal commands[3];

static void propose(size_t which)
{
    cr_assert_eq(dgraft_driver_propose(driver, &commands[which]), DGRAFT_OK);
}

static void propose_the_last(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    cr_assert_eq(answer->fate, DGRAFT_PROPOSAL_COMMITTED);
    propose(2);
}

static void answered(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    (void)answer;
}

Test(driver_order, what_is_proposed_in_an_answer_is_in_the_next_write_of_a_leader)
{
    dgraft_time_ns now_ns = MS;
    open_driver("1=127.0.0.1:7001");
    while (!driver->base.leads || dgraft_driver_write_ready(driver)) {
        now_ns += 100 * MS;
        cr_assert_lt(now_ns, 10000 * MS, "it leads within ten seconds");
        dgraft_driver_turn(driver, now_ns, 0);
        dgraft_driver_perform(driver);
    }
    for (size_t i = 0; i < 3; i++) {
        commands[i] = (struct dgraft_proposal){.answered = i == 0 ? propose_the_last : answered};
    }

    propose(0);
    dgraft_driver_turn(driver, ++now_ns, 0);
    dgraft_driver_perform(driver);
    propose(1);
    dgraft_driver_turn(driver, ++now_ns, 0);
    cr_assert_eq(applied, 1u, "the first is committed, and its answer proposes the last");
    dgraft_driver_perform(driver);
    dgraft_driver_turn(driver, ++now_ns, 0);
    cr_assert_eq(applied, 3u, "one write was enough for the other two");
}
