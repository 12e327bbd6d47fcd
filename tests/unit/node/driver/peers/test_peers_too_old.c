/* A node whose ABOUT lacks a required feature is ignored until it is upgraded, and the operator is told once. */
#include "node/driver/driver_top.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <string.h>

static struct rig_cluster cluster;
static dgraft_node_set too_old;
static unsigned errors; /* of node 1 */
static char last_error[DGRAFT_WHY_BYTES];

static void note_error(void *context, enum dgraft_log_level level, const char *text)
{
    (void)context;
    if (level == DGRAFT_LOG_ERROR) {
        errors++;
        (void)strncpy(last_error, text, sizeof last_error - 1);
    }
}

/* Delivers every datagram, but gives the old nodes' ABOUTs only the features of version 0.1.1. */
static void carry(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                  const uint8_t *bytes, size_t size)
{
    const bool is_for_old = dgraft_node_set_has(too_old, (dgraft_node_id)(to->bytes[to->size - 1] - '0'));
    uint8_t about[DGRAFT_FRAME_HEAD_MAX];
    struct dgraft_frame frame;
    (void)context;
    if (dgraft_frame_decode(bytes, size, NULL, 0, &frame) == DGRAFT_ACCEPT && frame.header.type == DGRAFT_FRAME_ABOUT &&
        dgraft_node_set_has(too_old, frame.header.from) && !is_for_old) {
        frame.about.understands &= ~(uint64_t)(DGRAFT_UNDERSTANDS_FORWARD | DGRAFT_UNDERSTANDS_REPORT);
        size = dgraft_frame_encode_about(&frame.header, &frame.about, about);
        bytes = about;
    }
    dgraft_memory_hub_inject(cluster.hub, from, to, bytes, size);
}

static void start(dgraft_node_id id)
{
    struct dgraft_why why = {.text = ""};
    cr_assert_eq(rig_start(&cluster, id, &why), DGRAFT_OK, "%s", why.text);
}

static void open_cluster(void)
{
    rig_open(&cluster, 3, 0, 0, 700);
    cluster.nodes[1].options.sink.log = note_error;
    cluster.lose_of_8 = 8;
    cluster.overhear = carry;
}

static void close_cluster(void)
{
    rig_close(&cluster);
}

TestSuite(too_old_nodes, .init = open_cluster, .fini = close_cluster);

Test(too_old_nodes, get_no_vote_and_give_none)
{
    too_old = dgraft_node_set_of(3);
    start(1);
    start(3);
    const dgraft_term term = rig_status(&cluster, 1).core.term;
    rig_run(&cluster, 20000);

    for (dgraft_node_id id = 1; id <= 3; id += 2) {
        cr_assert_eq(rig_status(&cluster, id).core.leader, 0U);
        cr_assert_eq(rig_status(&cluster, id).core.term, term);
    }
    cr_assert_not_null(strstr(rig_status(&cluster, 1).unhealthy_why, "too old"));
    cr_assert_eq(errors, 1U);
    cr_assert(strstr(last_error, "node 3 ") != NULL && strstr(last_error, "0.9.0") != NULL, "%s", last_error);
}

/* Node 1 is upgraded first. Its list names the disks of the others, so nothing else would keep them out. */
Test(too_old_nodes, append_nothing_until_they_are_upgraded)
{
    rig_start_all(&cluster);
    rig_commit(&cluster, 3);
    cr_assert(rig_settled(&cluster, 1000));
    rig_kill(&cluster, 1, NULL, NULL);
    rig_run(&cluster, 3000);
    too_old = dgraft_node_set_of(2) | dgraft_node_set_of(3);
    start(1);
    rig_run(&cluster, 100);

    const dgraft_index last = rig_status(&cluster, 1).core.last.index;
    rig_commit(&cluster, 5);
    rig_run(&cluster, 20000);
    cr_assert_eq(rig_status(&cluster, 1).core.last.index, last);
    cr_assert_eq(errors, 2U);

    too_old = 0;
    for (dgraft_node_id id = 2; id <= 3; id++) {
        rig_kill(&cluster, id, NULL, NULL);
        start(id);
    }
    rig_commit(&cluster, 1);
    cr_assert(rig_settled(&cluster, 3000));
    cr_assert_eq(errors, 2U);
}
