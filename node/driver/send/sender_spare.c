/* Finds the rate that the leader's link can spare for clients (sender_spare.h). */
#include "node/protocol/request_kinds.h"
#include "sender_parts.h"
#include "wire/fragments/fragment_private.h"
#include "wire/posix/min_max.h"

/* The spare is at least this part of what the followers get, and at least this rate. */
#define LEAST_SHARE 8u
#define LEAST_RATE  UINT64_C(16000)

/* A lower rate needs about this long to empty a queue, so it falls only once in that time. */
#define LOWER_EVERY_NS (250 * NS_PER_MS)

/* It rises by a sixteenth in each step, so that it overshoots little. If the link has not been full for a while, the
 * sign may have been false or the load may have ended, and it rises by a quarter. */
#define RAISE_EVERY_NS (100 * NS_PER_MS)
#define CAUTIOUS_NS    (4 * NS_PER_S)

/* The cluster has writers for this long after a commit. */
#define WRITERS_NS (2 * NS_PER_S)

/* The limit ends if it has held no client back for this long. */
#define UNUSED_NS (10 * NS_PER_S)

/* The clients' rate is a mean over twice this time, which spans several pages. */
#define MEAN_HALF_NS (250 * NS_PER_MS)

/* So much unused time is saved up, so that a few watchers get each event at once. */
#define SAVED_NS (20 * NS_PER_MS)

/* A page in a datagram also costs headers, and the answer that tells its reader to wait. */
#define PAGE_OVERHEAD_BYTES 256u

/* Until more is measured, the link is taken to have this much to spare. */
#define FIRST_RATE UINT64_C(65536)

/* A reader gets a datagram every 100 ms at this rate. A longer silence would make it ask other members. */
#define READER_RATE UINT64_C(14000)

static void count_used(struct sender *sender, uint64_t bytes)
{
    sender->spare.used.base_ns = MEAN_HALF_NS;
    dgraft_delivery_add(&sender->spare.used, sender->base->now_ns, bytes);
}

static uint64_t used_rate(const struct sender *sender)
{
    struct dgraft_delivery used = sender->spare.used;
    dgraft_delivery_add(&used, sender->base->now_ns, 0); /* it ages while nothing is counted */
    return dgraft_delivery_rate(&used);
}

static bool is_recent(const struct sender *sender, dgraft_time_ns at_ns)
{
    return at_ns != 0 && sender->base->now_ns < at_ns + LOWER_EVERY_NS;
}

/* Returns whether a writer has missed an answer or an acknowledgement, while bulk traffic was in a queue. One reader's
 * slow link causes only the second, and one writer's lossy link only the first. */
static bool hurts_writers(const struct sender *sender, const struct client_traffic *traffic)
{
    const dgraft_time_ns repeated_at_ns = dgraft_max(traffic->repeated_at_ns, sender->spare.repeated_at_ns);
    return is_recent(sender, traffic->queued_at_ns) && is_recent(sender, repeated_at_ns);
}

static void lower_spare(struct sender *sender, const struct client_traffic *traffic)
{
    struct sender_spare *spare = &sender->spare;
    const uint64_t least = dgraft_max(dgraft_sender_link_rate(sender) / LEAST_SHARE, LEAST_RATE);
    const uint64_t used = used_rate(sender);
    if (spare->rate == 0 && used < least && traffic->lanes == 0) {
        return; /* the clients have no part in this */
    }

    const uint64_t before = spare->rate != 0 ? dgraft_min(spare->rate, used) : used;
    spare->rate = dgraft_max(before / 3 * 2, least);
    spare->lowered_at_ns = spare->raised_at_ns = sender->base->now_ns;
}

static void raise_spare(struct sender *sender, const struct client_traffic *traffic)
{
    struct sender_spare *spare = &sender->spare;
    const dgraft_time_ns now_ns = sender->base->now_ns;
    if (spare->has_held_page || traffic->held_at_ns > spare->raised_at_ns) {
        spare->rate += spare->rate / (now_ns < spare->lowered_at_ns + CAUTIOUS_NS ? 16 : 4);
        spare->raised_at_ns = now_ns;
        spare->has_held_page = false;
    } else if (now_ns > spare->raised_at_ns + UNUSED_NS) {
        spare->rate = 0;
    }
}

void dgraft_sender_spare_update(struct sender *sender)
{
    struct sender_spare *spare = &sender->spare;
    struct client_traffic *traffic = dgraft_fragments_client_traffic(sender_answer_fragments(sender));
    const dgraft_time_ns now_ns = sender->base->now_ns;
    if (traffic->delivered_bytes != spare->counted_bytes) {
        count_used(sender, traffic->delivered_bytes - spare->counted_bytes);
        spare->counted_bytes = traffic->delivered_bytes;
    }

    if (sender->yield.link_is_full || hurts_writers(sender, traffic)) {
        if (now_ns >= spare->lowered_at_ns + LOWER_EVERY_NS) {
            lower_spare(sender, traffic);
        }
    } else if (spare->rate != 0 && now_ns >= spare->raised_at_ns + RAISE_EVERY_NS) {
        raise_spare(sender, traffic);
    }
    traffic->rate = spare->rate;

    if (sender->base->commit != spare->commit) {
        spare->commit = sender->base->commit;
        traffic->modest_until_ns = now_ns + WRITERS_NS;
    }
}

void dgraft_sender_spare_note_answer(struct sender *sender, const struct dgraft_client_answer *answer, uint64_t key)
{
    if (!is_recent(sender, dgraft_fragments_client_traffic(sender_answer_fragments(sender))->queued_at_ns)) {
        return;
    }
    if (answer->result != DGRAFT_CLIENT_OK || request_traits_of(answer->kind).effect != REQUEST_WRITES) {
        return;
    }

    uint32_t *slot = &sender->spare.answers[(key >> 48) % SPARE_ANSWERS];
    if (*slot == (uint32_t)(key >> 16)) {
        sender->spare.repeated_at_ns = sender->base->now_ns;
    }
    *slot = (uint32_t)(key >> 16);
}

void dgraft_sender_spare_count_page(struct sender *sender, size_t bytes)
{
    struct sender_spare *spare = &sender->spare;
    const dgraft_time_ns now_ns = sender->base->now_ns;
    count_used(sender, bytes + PAGE_OVERHEAD_BYTES);
    if (spare->rate == 0) {
        return;
    }

    const dgraft_time_ns from_ns = dgraft_max(spare->pages_at_ns, dgraft_sub_or_zero(now_ns, SAVED_NS));
    spare->pages_at_ns = from_ns + (bytes + PAGE_OVERHEAD_BYTES) * NS_PER_S / spare->rate;
    spare->has_held_page = spare->has_held_page || spare->pages_at_ns > now_ns;
}

dgraft_time_ns dgraft_sender_spare_at(const struct sender *sender)
{
    return sender->spare.pages_at_ns;
}

size_t dgraft_sender_spare_page_bytes(const struct sender *sender, const struct dgraft_address *to, size_t readers)
{
    struct dgraft_fragments *fragments = sender_answer_fragments(sender);
    const size_t sharers = readers + dgraft_fragments_client_traffic(fragments)->lanes;
    if (sender->spare.rate == 0) {
        return dgraft_size_or_max(dgraft_max(used_rate(sender), FIRST_RATE) / sharers);
    }

    const uint64_t own_bytes = dgraft_fragments_own_bytes(fragments, sender->base->now_ns, to);
    return dgraft_size_or_max(dgraft_max(sender->spare.rate / sharers, own_bytes));
}

uint32_t dgraft_sender_spare_readers_max(const struct sender *sender)
{
    const uint64_t rate = sender->spare.rate;
    return rate != 0 ? (uint32_t)dgraft_min(1 + rate / READER_RATE, UINT32_MAX) : UINT32_MAX;
}
