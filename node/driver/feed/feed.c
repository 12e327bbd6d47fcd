/* Keeps the waiters, and decides when each is answered (feed.h). */
#include "feed.h"

#include "reply.h"

#include <stdlib.h>

/* Serving takes one part in so many of the loop's time. */
#define SHARE 8u

/* The share of this much idle time is saved up, so that a follower which has caught up is answered at once. */
#define SAVED_MAX_NS (8 * NS_PER_MS)

/* A read that has met a hanging disk, or a pause of the process, must not keep the queue waiting many times as long. */
#define PAUSE_MAX_NS (250 * NS_PER_MS)

void dgraft_feed_open(struct feed *feed, struct applier *applier)
{
    *feed = (struct feed){.base = applier->base,
                          .log = applier->log,
                          .sender = applier->sender,
                          .requests = applier->requests,
                          .applier = applier};
}

void dgraft_feed_close(struct feed *feed)
{
    for (enum feed_stage stage = 0; stage < FEED_STAGES; stage++) {
        while (feed->lists[stage] != NULL) {
            struct feed_waiter *waiter = feed->lists[stage];
            feed->lists[stage] = waiter->next;
            free(waiter);
        }
    }
    free(feed->records.bytes);
    free(feed->page.bytes);
}

static void link_waiter(struct feed_waiter *waiter, enum feed_stage stage)
{
    struct feed_waiter **link = &waiter->feed->lists[stage];
    while (*link != NULL) {
        link = &(*link)->next;
    }
    *link = waiter;
    waiter->next = NULL;
    waiter->stage = stage;
}

static void unlink_waiter(struct feed_waiter *waiter)
{
    struct feed_waiter **link = &waiter->feed->lists[waiter->stage];
    while (*link != waiter) {
        link = &(*link)->next;
    }
    *link = waiter->next;
}

static void move_waiter(struct feed_waiter *waiter, enum feed_stage stage)
{
    unlink_waiter(waiter);
    link_waiter(waiter, stage);
}

static void free_waiter(struct feed *feed, struct feed_waiter *waiter)
{
    feed->count--;
    free(waiter);
}

static struct feed_waiter *find_waiter(const struct feed *feed, const struct dgraft_client_request *asked)
{
    for (enum feed_stage stage = 0; stage < FEED_STAGES; stage++) {
        for (struct feed_waiter *waiter = feed->lists[stage]; waiter != NULL; waiter = waiter->next) {
            if (waiter->reply.answer.client == asked->client && waiter->reply.answer.sequence == asked->sequence) {
                return waiter;
            }
        }
    }
    return NULL;
}

static bool is_silent(const struct feed_waiter *waiter)
{
    return waiter->feed->base->now_ns > waiter->heard_at_ns + CALLER_FORGET_NS;
}

/* No entry wakes the waiters of an idle cluster, so new requests remove the silent ones. */
static void forget_silent(struct feed *feed)
{
    struct feed_waiter *next = NULL;
    for (struct feed_waiter *waiter = feed->lists[FEED_RESTING]; waiter != NULL; waiter = next) {
        next = waiter->next;
        if (is_silent(waiter)) {
            unlink_waiter(waiter);
            free_waiter(feed, waiter);
        }
    }
}

static bool may_serve(const struct feed_facts *facts)
{
    return facts->leadership.own_term != 0 && !facts->leadership.is_behind;
}

/* A leader that is not ready names nobody: the client finds it again. */
static void send_away(struct feed_reply reply, const struct feed_facts *facts)
{
    reply.answer.leader = facts->leadership.own_term == 0 ? facts->leadership.leader : 0;
    const char *address = reply.answer.leader != 0 ? facts->leader_address : "";
    dgraft_feed_reply(reply, DGRAFT_CLIENT_NOT_LEADER, address, strlen(address));
}

/* Answers a request that cannot wait here. Returns whether it did. */
static bool turn_down(const struct feed *feed, const struct feed_facts *facts, struct feed_reply reply,
                      const struct feed_request *asked)
{
    if (!may_serve(facts)) {
        send_away(reply, facts);
    } else if (facts->fingerprint == 0 && feed->log->durable < feed->applier->applied) {
        dgraft_feed_reply(reply, DGRAFT_CLIENT_BUSY, "",
                          0); /* it is read from an entry, which may not be stored here yet */
    } else if (facts->fingerprint == 0) {
        dgraft_feed_refuse(reply, CALLER_REJECTED,
                           "this cluster is too old to have a fingerprint, which tells its entries from another "
                           "cluster's; restore it from a backup once");
    } else if (asked->fingerprint != 0 && asked->fingerprint != facts->fingerprint) {
        dgraft_feed_refuse(reply, CALLER_GAP, "this is another cluster, as after a restore");
    } else {
        return false;
    }
    return true;
}

static void take_read(void *context, enum dgraft_status status, dgraft_node_id leader)
{
    struct feed_waiter *waiter = context;
    (void)leader;
    waiter->is_unconfirmed = status != DGRAFT_OK;
    move_waiter(waiter, FEED_QUEUED);
}

static void add_waiter(struct feed *feed, struct feed_reply reply, const struct feed_request *asked,
                       const char *program)
{
    forget_silent(feed);
    struct feed_waiter *waiter = feed->count < FEED_LOG_WAITERS_MAX ? malloc(sizeof *waiter) : NULL;
    if (waiter == NULL) {
        dgraft_feed_reply(reply, DGRAFT_CLIENT_BUSY, "", 0);
        return;
    }

    *waiter = (struct feed_waiter){.feed = feed,
                                   .reply = reply,
                                   .asked = *asked,
                                   .program = program,
                                   .heard_at_ns = feed->base->now_ns,
                                   .read = {.context = waiter, .ready = take_read}};
    feed->count++;
    if (asked->after != FEED_NOW) {
        link_waiter(waiter, FEED_QUEUED);
        return;
    }

    link_waiter(waiter, FEED_CONFIRMING);
    const enum dgraft_status status = dgraft_reads_submit(feed->requests, &waiter->read);
    if (status != DGRAFT_OK) {
        take_read(waiter, status, 0);
    }
}

void dgraft_feed_take_request(struct feed *feed, const struct feed_facts *facts, const struct dgraft_request *request,
                              const char *program)
{
    const struct feed_reply reply = {feed->sender, request->source,
                                     answer_to(&request->request, DGRAFT_CLIENT_OK, NULL, 0)};
    struct feed_request asked;
    if (!dgraft_feed_request_decode(request->request.payload, request->request.payload_bytes, &asked)) {
        dgraft_feed_refuse(reply, CALLER_REJECTED, "a request for the log has 32 bytes, and asks for 4 KiB to 1 MiB");
        return;
    }
    if (dgraft_sender_is_answering(feed->sender, &reply.to, &reply.answer) || turn_down(feed, facts, reply, &asked)) {
        return;
    }

    struct feed_waiter *waiter = find_waiter(feed, &request->request);
    if (waiter == NULL) {
        add_waiter(feed, reply, &asked, program);
        return;
    }

    /* A leader that may be cut off must not keep a client from looking for another one. */
    waiter->reply.to = reply.to;
    waiter->heard_at_ns = feed->base->now_ns;
    if (waiter->stage != FEED_CONFIRMING) {
        dgraft_feed_refuse(reply, CALLER_NOT_YET, "");
    }
}

/* Answers a waiter whose turn has come. Returns false if nothing follows its cursor yet. */
static bool answer_waiter(struct feed *feed, const struct feed_facts *facts, const struct feed_waiter *waiter)
{
    if (!may_serve(facts) || waiter->is_unconfirmed) {
        send_away(waiter->reply, facts);
    } else if (waiter->asked.after == FEED_NOW) {
        dgraft_feed_answer_present(feed, facts, waiter);
    } else if (waiter->asked.after < dgraft_feed_readable(feed)) {
        dgraft_feed_answer_records(feed, facts, waiter);
    } else {
        dgraft_feed_refuse(waiter->reply, CALLER_NOT_YET, "");
        return false;
    }
    return true;
}

static void serve_first(struct feed *feed, const struct feed_facts *facts)
{
    struct feed_waiter *waiter = feed->lists[FEED_QUEUED];
    feed->lists[FEED_QUEUED] = waiter->next;
    if (is_silent(waiter) || answer_waiter(feed, facts, waiter)) {
        free_waiter(feed, waiter);
    } else {
        link_waiter(waiter, FEED_RESTING);
    }
}

static void wake_resting(struct feed *feed, const struct feed_facts *facts)
{
    struct feed_waiter *next = NULL;
    feed->served = dgraft_feed_readable(feed);
    for (struct feed_waiter *waiter = feed->lists[FEED_RESTING]; waiter != NULL; waiter = next) {
        next = waiter->next;
        if (waiter->asked.after < feed->served || !may_serve(facts)) {
            move_waiter(waiter, FEED_QUEUED);
        }
    }
}

static void charge_time(struct feed *feed, dgraft_time_ns cost_ns)
{
    const dgraft_time_ns now_ns = feed->base->now_ns;
    const dgraft_time_ns from_ns = dgraft_max(feed->next_at_ns, dgraft_sub_or_zero(now_ns, SAVED_MAX_NS));
    feed->next_at_ns = dgraft_min(from_ns + SHARE * cost_ns, now_ns + cost_ns + PAUSE_MAX_NS);
}

void dgraft_feed_serve(struct feed *feed, const struct feed_facts *facts)
{
    wake_resting(feed, facts);
    while (feed->lists[FEED_QUEUED] != NULL && feed->next_at_ns <= feed->base->now_ns) {
        const dgraft_time_ns began_ns = dgraft_base_clock_ns(feed->base);
        serve_first(feed, facts);
        charge_time(feed, dgraft_base_clock_ns(feed->base) - began_ns);
    }
}

dgraft_time_ns dgraft_feed_wake_at(const struct feed *feed)
{
    if (feed->lists[FEED_RESTING] != NULL && (dgraft_feed_readable(feed) != feed->served || !feed->base->leads)) {
        return 0;
    }
    return feed->lists[FEED_QUEUED] != NULL ? feed->next_at_ns : UINT64_MAX;
}

const char *dgraft_feed_check(const struct feed *feed)
{
    uint32_t count = 0;
    for (enum feed_stage stage = 0; stage < FEED_STAGES; stage++) {
        for (const struct feed_waiter *waiter = feed->lists[stage]; waiter != NULL; waiter = waiter->next) {
            count += waiter->stage == stage;
        }
    }
    return count == feed->count ? NULL : "each waiter of the feed is in the list of its stage";
}
