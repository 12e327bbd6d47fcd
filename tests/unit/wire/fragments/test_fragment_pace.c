/* How long a lane that trickles rests between its datagrams. */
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
    const struct dgraft_fragments fragments = {.lanes = &trickling};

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
