/* Gives the feed, which serves the processes that follow the log or its events, their requests and what it must know
 * about this node. */
#include "driver_top.h"

static struct feed_facts gather_facts(const struct dgraft_driver *driver)
{
    const struct dgraft_membership *members = dgraft_core_membership(driver->core);
    const struct driver_leadership leadership = dgraft_driver_leadership(driver);
    const struct dgraft_member *leader = dgraft_members_find(&driver->peers.members.now, leadership.leader);
    return (struct feed_facts){.leadership = leadership,
                               .leader_address = leader != NULL ? leader->address : "",
                               .fingerprint = dgraft_driver_fingerprint(driver),
                               .earliest = driver->peers.age.earliest,
                               .members = members->voters | members->outgoing | members->learners};
}

size_t dgraft_driver_page_bytes(const struct dgraft_driver *driver, const struct dgraft_address *to)
{
    /* A smaller page could leave in a datagram, which nothing paces. */
    return dgraft_max_size(dgraft_sender_spare_page_bytes(&driver->sender, to, 1), FEED_PAGE_BYTES_MIN);
}

void dgraft_driver_note_archiver(struct dgraft_driver *driver)
{
    dgraft_snapshotter_note_archiver(&driver->snapshotter);
}

void dgraft_driver_take_feed_request(struct dgraft_driver *driver, const struct dgraft_request *request,
                                     const char *program)
{
    const struct feed_facts facts = gather_facts(driver);
    if (request->request.kind == FEED_LOG) {
        /* An archiver asks, so the log is kept for it. A follower notes that, too, since it may be the next leader. */
        dgraft_driver_note_archiver(driver);
    }
    dgraft_feed_take_request(&driver->feed, &facts, request, program);
}

void dgraft_driver_serve_feed(struct dgraft_driver *driver)
{
    if (dgraft_feed_wake_at(&driver->feed) <= driver->base.now_ns) {
        const struct feed_facts facts = gather_facts(driver);
        dgraft_feed_serve(&driver->feed, &facts);
    }
}
