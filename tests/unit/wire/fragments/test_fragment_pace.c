/* How long a lane rests between its datagrams, if it trickles or shares the rate of the clients. */
#include "wire/fragments/fragment_lane.h"

#include <criterion/criterion.h>

#define MS     UINT64_C(1000000)
#define SECOND (1000 * MS)
#define UNIT   1400u

/* Returns the rest after one datagram, while another lane delivers one each `every_ns`. */
static dgraft_time_ns rest_beside(dgraft_time_ns every_ns)
{
    static struct outgoing message;
    struct dgraft_lane busy = {.first = &message};
    struct dgraft_lane trickling = {.next = &busy, .first = &message, .trickles = true, .flow.smoothed_ns = 30 * MS};
    struct dgraft_fragments fragments = {.lanes = &trickling};

    dgraft_time_ns now_ns = SECOND;
    dgraft_delivery_resume(&busy.path.delivery, now_ns);
    for (; now_ns < 5 * SECOND; now_ns += every_ns) {
        dgraft_delivery_add(&busy.path.delivery, now_ns, UNIT);
    }

    dgraft_lane_count_paced(&fragments, &trickling, now_ns, UNIT);
    return trickling.pace_ns - now_ns;
}

Test(trickle, keeps_its_share_of_a_faster_link)
{
    cr_assert_eq(rest_beside(40 * MS), 100 * MS);
    cr_assert(rest_beside(8 * MS) > 30 * MS && rest_beside(8 * MS) < 50 * MS);
}

static dgraft_time_ns rest_of_client(dgraft_time_ns crowded_at_ns, dgraft_time_ns now_ns)
{
    static struct outgoing message;
    struct dgraft_lane lane = {.first = &message, .crowded_at_ns = crowded_at_ns, .pace_ns = now_ns};
    struct dgraft_fragments fragments = {.lanes = &lane, .clients = {.rate = 10 * UNIT, .lanes = 1}};
    dgraft_lane_count_paced(&fragments, &lane, now_ns, UNIT);
    return lane.pace_ns - now_ns;
}

Test(shared_rate, holds_back_only_a_client_that_has_met_a_queue)
{
    cr_assert_gt(rest_of_client(SECOND, 2 * SECOND), 99 * MS);
    cr_assert_lt(rest_of_client(0, 2 * SECOND), 10 * MS);
    cr_assert_lt(rest_of_client(SECOND, 20 * SECOND), 10 * MS);
}
