/* Takes the requests, and decides when each waiter is answered (feed_state.h). */
#include "feed_state.h"

#include "node/protocol/reply.h"

#include <stdio.h>
#include <stdlib.h>

/* Serving takes one part in so many of the loop's time, in slices of this length. */
#define SHARE    8u
#define SLICE_NS NS_PER_MS

/* The share of this much idle time is saved up, so that a follower which has caught up is answered at once. */
#define SAVED_MAX_NS (SHARE * SLICE_NS)

/* A read that has met a hanging disk, or a pause of the process, must not keep the queues waiting many times as
 * long. */
#define PAUSE_MAX_NS (250 * NS_PER_MS)

#define SWEEP_EVERY_NS NS_PER_S

/* Cursors are also renewed after each such part of the ring. */
#define CURSOR_AGE_PART 4u

void dgraft_feed_open(struct feed *feed, struct applier *applier)
{
    *feed = (struct feed){.base = applier->base,
                          .log = applier->log,
                          .sender = applier->sender,
                          .requests = applier->requests,
                          .applier = applier,
                          .ring = applier->base->options.machine.feed};
}

void dgraft_feed_close(struct feed *feed)
{
    dgraft_feed_visit_waiters(feed, dgraft_feed_free_waiter);
    dgraft_feed_forget_prefixes(feed, UINT64_MAX);
    free(feed->tables);
    free(feed->records.bytes);
    free(feed->page.bytes);
}

static bool distrusts_state(const struct feed *feed)
{
    return atomic_load_explicit(&feed->base->health.distrusts_state, memory_order_relaxed);
}

/* Events come from the state, and the log does not. */
static bool may_serve(const struct feed *feed, const struct feed_facts *facts, enum feed_source source)
{
    return facts->leadership.own_term != 0 && !facts->leadership.is_behind &&
           (source == FEED_OF_LOG || !distrusts_state(feed));
}

/* A leader that is not ready names nobody: the client finds it again. */
static void send_away(struct feed_reply reply, const struct feed_facts *facts)
{
    reply.answer.leader = facts->leadership.own_term == 0 ? facts->leadership.leader : 0;
    const char *address = reply.answer.leader != 0 ? facts->leader_address : "";
    dgraft_feed_reply(reply, DGRAFT_CLIENT_NOT_LEADER, address, strlen(address));
}

/* A leader learns only later that its state has diverged. A consumer that may have its wrong events gets a gap, which
 * no other member would give it. A quiet one gets its newest cursor, because the next leader may have just
 * restarted. */
static void dismiss(const struct feed *feed, const struct feed_facts *facts, const struct feed_waiter *waiter)
{
    const dgraft_index after = waiter->asked.after;
    if (waiter->source == FEED_OF_EVENTS && distrusts_state(feed) &&
        after >= dgraft_applier_distrusts_from(feed->applier) && after <= feed->led_through) {
        dgraft_feed_refuse(waiter->reply, CALLER_GAP, "the member that gave this cursor may have diverged");
    } else if (waiter->clear > after && !distrusts_state(feed)) {
        uint8_t head[FEED_ANSWER_BYTES];
        dgraft_feed_encode_head(feed, facts, waiter->clear, head);
        dgraft_feed_reply(waiter->reply, DGRAFT_CLIENT_OK, head, sizeof head);
    } else {
        send_away(waiter->reply, facts);
    }
}

/* Decodes a request. Returns false after refusing one that no member of this program would take. */
static bool read_request(const struct feed *feed, const struct dgraft_client_request *request,
                         struct feed_waiter *model)
{
    struct feed_request *asked = &model->asked;
    char text[200];
    if (!dgraft_feed_request_decode(request->kind, request->payload, request->payload_bytes, asked)) {
        dgraft_feed_refuse(model->reply, CALLER_REJECTED,
                           model->source == FEED_OF_LOG
                               ? "a request for the log has 32 bytes, and asks for 4 KiB to 1 MiB"
                               : "a request for events has 32 bytes, and a prefix of up to 4096");
    } else if (asked->program != 0 && asked->program != caller_program_sum(model->program)) {
        (void)snprintf(text, sizeof text, "its program is %s%s%s: check the address, and the program's name",
                       model->program[0] != '\0' ? "\"" : "not named", model->program,
                       model->program[0] != '\0' ? "\"" : "");
        dgraft_feed_refuse(model->reply, CALLER_NO_FEED, text);
    } else if (model->source == FEED_OF_EVENTS && feed->ring == NULL) {
        dgraft_feed_refuse(model->reply, CALLER_NO_FEED, "its program publishes no events, or has turned that off");
    } else {
        return true;
    }
    return false;
}

/* Answers a request that cannot wait here. Returns whether it did. */
static bool turn_down(const struct feed *feed, const struct feed_facts *facts, const struct feed_waiter *model)
{
    if (!may_serve(feed, facts, model->source)) {
        dismiss(feed, facts, model);
    } else if (facts->fingerprint == 0 && feed->log->durable < feed->applier->applied) {
        dgraft_feed_reply(model->reply, DGRAFT_CLIENT_BUSY, "", 0); /* its entry may not be stored here yet */
    } else if (facts->fingerprint == 0) {
        dgraft_feed_refuse(model->reply, CALLER_REJECTED,
                           "this cluster is too old to have a fingerprint, which tells its entries from another "
                           "cluster's; restore it from a backup once");
    } else if (model->asked.fingerprint != 0 && model->asked.fingerprint != facts->fingerprint) {
        dgraft_feed_refuse(model->reply, CALLER_GAP, "this is another cluster, as after a restore");
    } else {
        return false;
    }
    return true;
}

static bool rests(const struct feed *feed, const struct feed_waiter *waiter)
{
    return waiter->list == (waiter->prefix != NULL ? &waiter->prefix->resting : &feed->resting);
}

/* Only NOT_YET means that nothing has changed. While a read is not confirmed, this leader may be cut off, and must not
 * keep the client from looking for another one. */
static void tell_to_wait(const struct feed *feed, const struct feed_waiter *waiter)
{
    if (waiter->list != &feed->confirming) {
        dgraft_feed_refuse(waiter->reply, rests(feed, waiter) && !feed->is_stalled ? CALLER_NOT_YET : CALLER_QUEUED,
                           "");
    }
}

/* Returns when the queues have their share of the time and of the link again. */
static dgraft_time_ns serve_at_ns(const struct feed *feed)
{
    return dgraft_max(feed->next_at_ns, dgraft_sender_spare_at(feed->sender));
}

static void take_read(void *context, enum dgraft_status status, dgraft_node_id leader)
{
    struct feed_waiter *waiter = context;
    (void)leader;
    waiter->is_unconfirmed = status != DGRAFT_OK;
    dgraft_feed_move(waiter, &waiter->feed->queues[waiter->source]);
}

static void begin_wait(struct feed *feed, const struct feed_facts *facts, const struct feed_waiter *model)
{
    struct feed_waiter *waiter = dgraft_feed_add_waiter(feed, model);
    if (waiter == NULL) {
        dgraft_feed_reply(model->reply, DGRAFT_CLIENT_BUSY, "", 0);
        return;
    }

    /* Only a leader that is still in office can say what "now" is, or that a cursor has no place in the log. */
    if (waiter->asked.after < feed->log->cache.end) {
        if (serve_at_ns(feed) > feed->base->now_ns) { /* or the client would send copies meanwhile */
            tell_to_wait(feed, waiter);
        }
        return;
    }

    waiter->confirms_term = facts->leadership.own_term;
    waiter->read = (struct dgraft_read){.context = waiter, .ready = take_read};
    dgraft_feed_move(waiter, &feed->confirming);
    const enum dgraft_status status = dgraft_reads_submit(feed->requests, &waiter->read);
    if (status != DGRAFT_OK) {
        take_read(waiter, status, 0);
    }
}

static void admit_request(struct feed *feed, const struct feed_facts *facts, const struct feed_waiter *model)
{
    struct feed_waiter *waiter = dgraft_feed_find_waiter(feed, &model->reply.answer);
    if (dgraft_sender_is_answering(feed->sender, &model->reply.to, &model->reply.answer) ||
        turn_down(feed, facts, model)) {
        return;
    }
    if (waiter == NULL) {
        begin_wait(feed, facts, model);
        return;
    }

    waiter->reply.to = model->reply.to;
    waiter->heard_at_ns = feed->base->now_ns;
    tell_to_wait(feed, waiter);
}

void dgraft_feed_take_request(struct feed *feed, const struct feed_facts *facts, const struct dgraft_request *request,
                              const char *program)
{
    const dgraft_time_ns began_ns = dgraft_base_clock_ns(feed->base);
    struct feed_waiter model = {
        .feed = feed,
        .source = request->request.kind == FEED_LOG ? FEED_OF_LOG : FEED_OF_EVENTS,
        .reply = {feed->sender, request->source, answer_to(&request->request, DGRAFT_CLIENT_OK, NULL, 0)},
        .program = program,
        .heard_at_ns = feed->base->now_ns};
    if (read_request(feed, &request->request, &model)) {
        model.clear = model.asked.after;
        admit_request(feed, facts, &model);
    }
    dgraft_feed_charge(feed, dgraft_base_clock_ns(feed->base) - began_ns);
}

static bool is_silent(const struct feed *feed, const struct feed_waiter *waiter)
{
    return feed->base->now_ns > waiter->heard_at_ns + CALLER_FORGET_NS;
}

/* The cursor was beyond the log when its request came. The entries that have reached it since are other ones. */
static void refuse_future_cursor(const struct feed_facts *facts, const struct feed_waiter *waiter)
{
    if (waiter->confirms_term == facts->leadership.own_term) {
        dgraft_feed_refuse(waiter->reply, CALLER_GAP,
                           waiter->source == FEED_OF_LOG ? FEED_SET_BACK_TEXT
                                                         : "the cursor is beyond the leader's log");
    } else {
        send_away(waiter->reply, facts); /* the cursor may be from a leader in between */
    }
}

static enum feed_outcome answer_waiter(struct feed *feed, const struct feed_facts *facts, struct feed_waiter *waiter)
{
    if (is_silent(feed, waiter)) {
        return FEED_ANSWERED;
    }
    if (!may_serve(feed, facts, waiter->source) || waiter->is_unconfirmed) {
        dismiss(feed, facts, waiter);
        return FEED_ANSWERED;
    }
    if (waiter->confirms_term != 0 && waiter->asked.after != FEED_NOW) {
        refuse_future_cursor(facts, waiter);
        return FEED_ANSWERED;
    }
    return waiter->source == FEED_OF_LOG ? dgraft_feed_answer_log(feed, facts, waiter)
                                         : dgraft_feed_answer_events(feed, facts, waiter);
}

static void serve_waiter(struct feed *feed, const struct feed_facts *facts, struct feed_waiter *waiter)
{
    switch (answer_waiter(feed, facts, waiter)) {
    case FEED_ANSWERED:
        dgraft_feed_free_waiter(feed, waiter);
        break;
    case FEED_HAS_NOTHING:
        dgraft_feed_move(waiter, waiter->prefix != NULL ? &waiter->prefix->resting : &feed->resting);
        feed->turns_away = false;
        tell_to_wait(feed, waiter);
        break;
    case FEED_LACKS_ROOM:
        dgraft_feed_move(waiter, &feed->blocked);
        feed->turns_away = false;
        break;
    }
}

/* Queues a resting waiter for events, which has none up to `matched`. */
static void wake_resting(struct feed *feed, struct feed_waiter *waiter)
{
    waiter->clear = dgraft_max(waiter->clear, feed->matched);
    dgraft_feed_move(waiter, &feed->queues[FEED_OF_EVENTS]);
}

static bool awaits_events(const struct feed *feed, const struct feed_waiter *waiter)
{
    return waiter->prefix != NULL && rests(feed, waiter);
}

static void wake_if_due(struct feed *feed, struct feed_waiter *waiter)
{
    if (awaits_events(feed, waiter) && dgraft_feed_is_due(feed, waiter)) {
        wake_resting(feed, waiter);
    }
}

static void sweep_waiter(struct feed *feed, struct feed_waiter *waiter)
{
    if (waiter->list != &feed->confirming && is_silent(feed, waiter)) {
        dgraft_feed_free_waiter(feed, waiter);
    } else {
        wake_if_due(feed, waiter);
    }
}

static void sweep(struct feed *feed)
{
    const dgraft_time_ns now_ns = feed->base->now_ns;
    const dgraft_index applied = feed->applier->applied;
    struct feed_aging *aging = &feed->aging;
    feed->is_stalled = applied == aging->swept[0] && applied < feed->swept_commit;
    aging->stale = dgraft_max(aging->stale, aging->swept[FEED_AGE_SWEEPS - 1]);
    memmove(aging->swept + 1, aging->swept, sizeof aging->swept - sizeof aging->swept[0]);
    aging->swept[0] = applied;

    feed->swept_commit = feed->base->commit;
    feed->sweep_at_ns = now_ns + SWEEP_EVERY_NS;
    dgraft_feed_visit_waiters(feed, sweep_waiter);
    dgraft_feed_forget_prefixes(feed, dgraft_sub_or_zero(now_ns, CALLER_FORGET_NS));
    dgraft_feed_sweep_readers(feed);
}

static void wake_for_events(struct feed *feed)
{
    dgraft_applier_check_events(feed->applier);
    dgraft_feed_match(feed);
    if (feed->ring->added_bytes - feed->aging.bytes >= feed->ring->bytes_max / CURSOR_AGE_PART) {
        feed->aging.bytes = feed->ring->added_bytes;
        feed->aging.stale = feed->matched;
        dgraft_feed_visit_waiters(feed, wake_if_due);
    }
}

static void dismiss_waiter(struct feed *feed, struct feed_waiter *waiter)
{
    if (awaits_events(feed, waiter)) {
        wake_resting(feed, waiter);
    }
}

/* Queues the waiters that have something to read, or cannot wait here any longer. */
static void wake_waiters(struct feed *feed, const struct feed_facts *facts)
{
    /* A new leader does not know how old the cursors are. */
    if (facts->leadership.own_term > feed->aging.term && !facts->leadership.is_behind) {
        feed->aging.term = facts->leadership.own_term;
        feed->aging.stale = feed->applier->applied;
    }
    if (may_serve(feed, facts, FEED_OF_EVENTS)) {
        feed->led_through = feed->applier->applied;
    }
    if (feed->prefix_count > 0) {
        wake_for_events(feed);
    }
    if (feed->served != dgraft_feed_readable(feed)) {
        feed->served = dgraft_feed_readable(feed);
        dgraft_feed_wake_list(feed, &feed->resting);
    }
    if (!feed->turns_away && !may_serve(feed, facts, FEED_OF_EVENTS)) {
        feed->turns_away = true;
        dgraft_feed_visit_waiters(feed, dismiss_waiter);
        dgraft_feed_wake_list(feed, &feed->blocked);
    }
    if (!may_serve(feed, facts, FEED_OF_LOG)) {
        dgraft_feed_wake_list(feed, &feed->resting);
    }
    if (feed->base->now_ns >= feed->sweep_at_ns) {
        sweep(feed);
    }
}

static bool has_queued(const struct feed *feed)
{
    return feed->queues[FEED_OF_LOG].first != NULL || feed->queues[FEED_OF_EVENTS].first != NULL;
}

/* The queues take turns. */
static struct feed_waiter *pick_next(struct feed *feed)
{
    do {
        feed->next_source = feed->next_source == FEED_OF_LOG ? FEED_OF_EVENTS : FEED_OF_LOG;
    } while (feed->queues[feed->next_source].first == NULL);
    return feed->queues[feed->next_source].first;
}

void dgraft_feed_charge(struct feed *feed, dgraft_time_ns cost_ns)
{
    const dgraft_time_ns from_ns = dgraft_max(feed->next_at_ns, dgraft_sub_or_zero(feed->base->now_ns, SAVED_MAX_NS));
    feed->next_at_ns = dgraft_min(from_ns + SHARE * cost_ns, feed->served_at_ns + PAUSE_MAX_NS);
}

void dgraft_feed_serve(struct feed *feed, const struct feed_facts *facts)
{
    const dgraft_time_ns began_ns = dgraft_base_clock_ns(feed->base);
    wake_waiters(feed, facts);
    if (!has_queued(feed) || serve_at_ns(feed) > feed->base->now_ns) {
        dgraft_feed_charge(feed, dgraft_base_clock_ns(feed->base) - began_ns);
        return;
    }

    do {
        serve_waiter(feed, facts, pick_next(feed));
    } while (has_queued(feed) && serve_at_ns(feed) <= feed->base->now_ns &&
             dgraft_base_clock_ns(feed->base) - began_ns < SLICE_NS);
    dgraft_sender_flush_all(feed->sender); /* the system calls take most of the time */

    const dgraft_time_ns cost_ns = dgraft_base_clock_ns(feed->base) - began_ns;
    feed->served_at_ns = feed->base->now_ns + cost_ns;
    dgraft_feed_charge(feed, cost_ns);
}

/* Returns whether wake_waiters may find any. */
static bool has_news(const struct feed *feed)
{
    if (feed->resting.first != NULL && (dgraft_feed_readable(feed) != feed->served || !feed->base->leads)) {
        return true;
    }
    return feed->prefix_count > 0 && (feed->applier->applied != feed->matched ||
                                      (!feed->turns_away && (!feed->base->leads || distrusts_state(feed))));
}

dgraft_time_ns dgraft_feed_wake_at(const struct feed *feed)
{
    if (!dgraft_feed_is_in_use(feed)) {
        return UINT64_MAX;
    }
    if (has_news(feed)) {
        return 0;
    }
    return has_queued(feed) ? dgraft_min(serve_at_ns(feed), feed->sweep_at_ns) : feed->sweep_at_ns;
}
