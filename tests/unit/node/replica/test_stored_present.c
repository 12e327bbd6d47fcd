/* What an archiver is told about the present entry, while a state on a disk has no room. */
#include "node/driver/private/driver_private.h"
#include "node/protocol/feed_protocol.h"
#include "stored_rig.h"

#include <criterion/criterion.h>
#include <string.h>

static dgraft_node_id leader;
static uint32_t result; /* of the newest answer; 0: none */
static dgraft_index present_index;
static struct feed_present present;

static void keep_answer(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                        const uint8_t *bytes, size_t size)
{
    struct dgraft_frame frame;
    (void)context, (void)from;
    if (strcmp((const char *)to->bytes, "archiver") != 0) {
        return;
    }

    cr_assert_eq(dgraft_frame_decode(bytes, size, NULL, 0, &frame), DGRAFT_ACCEPT);
    const struct dgraft_client_answer *answer = &frame.answer;
    result = answer->result;
    if (result == DGRAFT_CLIENT_OK) {
        present_index = dgraft_get_u64(answer->payload + 8);
        cr_assert(dgraft_feed_present_decode(answer->payload + FEED_ANSWER_BYTES,
                                             answer->payload_bytes - FEED_ANSWER_BYTES, &present));
    }
}

static void ask_for_present(void)
{
    static uint64_t sequence;
    uint8_t payload[FEED_REQUEST_BYTES];
    struct dgraft_request request = {.request = {.client = 1,
                                                 .sequence = ++sequence,
                                                 .kind = FEED_LOG,
                                                 .payload = payload,
                                                 .payload_bytes = sizeof payload}};
    dgraft_feed_request_encode(FEED_LOG, &(struct feed_request){.after = FEED_NOW, .size = FEED_PAGE_BYTES_MIN},
                               payload);
    dgraft_memory_address("archiver", &request.source);

    result = 0;
    dgraft_driver_take_feed_request(cluster.nodes[leader].driver, &request, "stored");
}

Test(stored_present, never_has_the_time_of_an_entry_that_was_rolled_back, .fini = stored_close)
{
    struct stored_call call;
    leader = stored_begin(3);
    cluster.overhear = keep_answer;
    ask_for_present();
    rig_run(&cluster, 100);
    cr_assert_eq(result, DGRAFT_CLIENT_OK);
    const dgraft_index index_before = present_index;
    const uint64_t time_before_ns = present.log_time_ns;

    /* The read begins before the command is committed, and answered after its batch has failed. */
    members[leader].is_full = true;
    stored_submit(&call, leader, NULL, 60000);
    rig_run(&cluster, 1);
    ask_for_present();
    rig_run(&cluster, 10);
    cr_assert_gt(members[leader].roll_backs, 0);
    cr_assert(result == DGRAFT_CLIENT_OK && present_index == index_before);
    cr_assert_eq(present.log_time_ns, time_before_ns);
}
