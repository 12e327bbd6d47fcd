/* What a member that is behind does with the CONSENT frames of version 0.4.0. The test passes on all datagrams of
 * member 3, and adds an offer to each chunk, as a leader of that version does with a suspect snapshot. */
#include "stored_rig.h"

#include <criterion/criterion.h>
#include <string.h>

TestSuite(stored_consent, .fini = stored_close);

#define DATAGRAM_BYTES 70000u

struct datagram {
    struct dgraft_address from;
    struct dgraft_address to;
    uint8_t bytes[DATAGRAM_BYTES];
    size_t size;
};

static struct {
    bool offers;
    bool reorders; /* every other chunk comes late, and the late offer of another snapshot follows each */
    unsigned chunks;
    struct datagram late;
    unsigned acceptances; /* that member 3 has sent */
} relay;

static dgraft_node_id leader;

static void add_offer(struct datagram *datagram, uint64_t digest)
{
    const struct dgraft_frame_header header =
        dgraft_base_frame_header(&cluster.nodes[leader].driver->base, dgraft_node_set_of(3));
    const struct dgraft_consent offer = {.snapshot = digest, .kind = DGRAFT_CONSENT_SUSPECT_OFFERED};
    datagram->size += dgraft_frame_encode_consent(&header, &offer, datagram->bytes + datagram->size);
}

static void deliver(const struct datagram *datagram)
{
    dgraft_memory_hub_inject(cluster.hub, &datagram->from, &datagram->to, datagram->bytes, datagram->size);
}

static void deliver_chunk(struct datagram *datagram, uint64_t digest)
{
    add_offer(datagram, digest);
    relay.chunks++;
    if (!relay.reorders) {
        deliver(datagram);
        return;
    }
    add_offer(datagram, digest + 1);
    if (relay.chunks % 2 == 0) {
        relay.late = *datagram;
        return;
    }
    deliver(datagram);
    if (relay.late.size != 0) {
        deliver(&relay.late);
    }
}

static bool is_third(const struct dgraft_address *address)
{
    struct dgraft_address third;
    dgraft_memory_address("node:3", &third);
    return address->size == third.size && memcmp(address->bytes, third.bytes, third.size) == 0;
}

static void pass_on(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                    const uint8_t *bytes, size_t size)
{
    static struct datagram datagram;
    struct dgraft_frame frame;
    (void)context;
    if (!is_third(from) && !is_third(to)) {
        return;
    }
    cr_assert_leq(size, DATAGRAM_BYTES - 2 * DGRAFT_FRAME_HEAD_MAX);
    datagram.from = *from;
    datagram.to = *to;
    datagram.size = size;
    memcpy(datagram.bytes, bytes, size);
    const bool is_frame = dgraft_frame_decode(datagram.bytes, size, NULL, 0, &frame) == DGRAFT_ACCEPT;
    if (is_frame && frame.header.type == DGRAFT_FRAME_CONSENT && is_third(from)) {
        relay.acceptances += frame.consent.kind == DGRAFT_CONSENT_SUSPECT_ACCEPTED;
    }
    if (is_frame && frame.header.type == DGRAFT_MESSAGE_SNAPSHOT_CHUNK && relay.offers) {
        deliver_chunk(&datagram, frame.message.u.snapshot_chunk.snapshot.digest);
    } else {
        deliver(&datagram);
    }
}

/* Member 3 is down, and needs a snapshot of several chunks. */
static void leave_the_third_behind(void)
{
    stored_begin(3);
    stored_await_count(3, 1, 1000);
    stored_kill(3);
    rig_run(&cluster, 3000);
    leader = rig_lead(&cluster);
    stored_add(leader, 30);
    members[leader].padding = 5 * cluster.nodes[leader].options.core.snapshot_chunk_bytes;
    stored_save(leader);
    cluster.cut = dgraft_node_set_of(3);
    cluster.overhear = pass_on;
    relay.offers = true;
}

static void expect_refusal(void)
{
    rig_run(&cluster, 3000);
    const struct dgraft_driver_status status = rig_status(&cluster, 3);
    cr_assert(stored_has_logged(3, "is dropped"), "%s", members[3].log);
    cr_assert(members[3].replaced == 0 && status.snapshots.received == 0 && status.core.snapshot.position.index == 0);
    cr_assert(strstr(status.unhealthy_why, "withholds") != NULL, "%s", status.unhealthy_why);
    cr_assert_eq(relay.acceptances, 0u);
}

Test(stored_consent, an_offered_snapshot_is_dropped)
{
    leave_the_third_behind();
    stored_start(3);
    expect_refusal();
}

Test(stored_consent, an_offered_snapshot_is_dropped_in_any_order_of_chunks_and_offers)
{
    leave_the_third_behind();
    relay.reorders = true;
    stored_start(3);
    expect_refusal();
}

/* Each start continues with what the last one has stored, which at some point is all of the snapshot. */
Test(stored_consent, an_offered_snapshot_is_dropped_although_the_member_restarts_after_any_chunk)
{
    leave_the_third_behind();
    bool was_complete = false;
    for (uint64_t chunks = 1; chunks <= 8; chunks++) {
        stored_start(3);
        for (unsigned ms = 0; rig_status(&cluster, 3).snapshots.chunks_stored < chunks; ms++) {
            cr_assert_lt(ms, 10000u);
            rig_run(&cluster, 1);
        }
        was_complete = was_complete || cluster.nodes[3].driver->snapshotter.receiving.snapshot.size != 0;
    }
    cr_assert(was_complete);
    expect_refusal();
}

Test(stored_consent, the_same_snapshot_is_taken_once_it_comes_without_an_offer)
{
    leave_the_third_behind();
    stored_start(3);
    expect_refusal();
    relay.offers = false;
    stored_await_count(3, 31, 5000);
    rig_run(&cluster, 3000);
    cr_assert(rig_status(&cluster, 3).healthy && !stored_snapshot_is_suspect(3));
}

static void tell_the_third(enum dgraft_consent_kind kind)
{
    dgraft_peers_send_consent(&cluster.nodes[leader].driver->peers, 3, (struct dgraft_consent){.kind = kind});
    rig_run(&cluster, 10);
}

Test(stored_consent, the_other_kinds_of_that_version_replace_no_notice)
{
    leader = stored_begin(3);
    while (leader == 3) {
        stored_start(3);
        rig_run(&cluster, 3000);
        leader = rig_lead(&cluster);
    }
    tell_the_third(DGRAFT_CONSENT_SUSPECT_OFFERED);
    tell_the_third(DGRAFT_CONSENT_ROOM_SHORT);
    tell_the_third(DGRAFT_CONSENT_SUSPECT_ACCEPTED);
    tell_the_third(DGRAFT_CONSENT_LEAD_DECLINED);
    tell_the_third(DGRAFT_CONSENT_LEAD_AGAIN);
    const struct peer_record *said = &cluster.nodes[3].driver->peers.of[leader];
    cr_assert(said->withheld.consent.kind == DGRAFT_CONSENT_SUSPECT_OFFERED &&
              said->room.consent.kind == DGRAFT_CONSENT_ROOM_SHORT);
}
