/* Looks at each new event once, however many wait: its topic's prefixes are looked up in a hash table
 * (feed_state.h). */
#include "feed_state.h"

#include <stdlib.h>

/* A consumer that lags by more matching commands than this reads all events, of which many then match. */
#define HITS_MAX 128u

/* Beyond this, prefixes without a waiter go at once. At least half of them are such. */
#define PREFIXES_MAX (2 * FEED_EVENT_WAITERS_MAX)

#define HASH_OF_NOTHING 2166136261u

/* FNV-1a, which gives the hash of every prefix on its way. */
static uint32_t extend_hash(uint32_t hash, uint8_t byte)
{
    return (hash ^ byte) * 16777619u;
}

static struct feed_prefix **bucket_of(const struct feed *feed, uint32_t hash)
{
    return &feed->tables->prefixes[(hash ^ hash >> 16) % FEED_BUCKETS];
}

static struct feed_prefix *find_prefix(const struct feed *feed, uint32_t hash, const uint8_t *bytes, uint32_t size)
{
    struct feed_prefix *prefix = *bucket_of(feed, hash);
    while (prefix != NULL &&
           (prefix->hash != hash || prefix->size != size || memcmp(prefix->bytes, bytes, size) != 0)) {
        prefix = prefix->next;
    }
    return prefix;
}

static struct feed_prefix *add_prefix(struct feed *feed, uint32_t hash, const uint8_t *bytes, uint32_t size)
{
    if (feed->prefix_count == PREFIXES_MAX) {
        dgraft_feed_forget_prefixes(feed, UINT64_MAX);
    }
    if (feed->prefix_count == 0) { /* nothing was matched meanwhile */
        feed->matched = feed->ring->through;
        feed->resets = feed->ring->resets;
    }

    struct feed_prefix *prefix = malloc(sizeof *prefix + size);
    if (prefix == NULL) {
        return NULL;
    }
    struct feed_prefix **bucket = bucket_of(feed, hash);
    *prefix = (struct feed_prefix){.next = *bucket, .known_after = feed->matched, .hash = hash, .size = size};
    memcpy(prefix->bytes, bytes, size);
    *bucket = prefix;

    feed->prefix_count++;
    feed->tables->lengths[size]++;
    feed->longest_prefix = dgraft_max32(feed->longest_prefix, size);
    return prefix;
}

struct feed_prefix *dgraft_feed_use_prefix(struct feed *feed, const uint8_t *bytes, uint32_t size)
{
    uint32_t hash = HASH_OF_NOTHING;
    for (uint32_t i = 0; i < size; i++) {
        hash = extend_hash(hash, bytes[i]);
    }

    struct feed_prefix *prefix = find_prefix(feed, hash, bytes, size);
    if (prefix == NULL) {
        prefix = add_prefix(feed, hash, bytes, size);
    }
    if (prefix != NULL) {
        prefix->users++;
    }
    return prefix;
}

void dgraft_feed_forget_prefixes(struct feed *feed, dgraft_time_ns since_ns)
{
    for (size_t i = 0; feed->prefix_count > 0 && i < FEED_BUCKETS; i++) {
        for (struct feed_prefix **link = &feed->tables->prefixes[i]; *link != NULL;) {
            struct feed_prefix *prefix = *link;
            if (prefix->users > 0 || prefix->used_at_ns >= since_ns) {
                link = &prefix->next;
                continue;
            }
            *link = prefix->next;
            feed->prefix_count--;
            feed->tables->lengths[prefix->size]--;
            free(prefix->hits);
            free(prefix);
        }
    }
    while (feed->longest_prefix > 0 && feed->tables->lengths[feed->longest_prefix] == 0) {
        feed->longest_prefix--;
    }
}

static dgraft_index *hit_at(const struct feed_prefix *prefix, uint32_t number)
{
    return &prefix->hits[(prefix->first_hit + number) % HITS_MAX];
}

static void add_hit(struct feed_prefix *prefix, dgraft_index index)
{
    if (prefix->hits == NULL) {
        prefix->hits = malloc(HITS_MAX * sizeof *prefix->hits);
    }
    if (prefix->hits == NULL) {
        prefix->known_after = index;
        return;
    }

    if (prefix->hit_count > 0 && *hit_at(prefix, prefix->hit_count - 1) == index) {
        return;
    }
    if (prefix->hit_count == HITS_MAX) {
        prefix->known_after = *hit_at(prefix, 0);
        prefix->first_hit++;
        prefix->hit_count--;
    }
    *hit_at(prefix, prefix->hit_count++) = index;
}

/* Queues the resting waiters of a prefix, which have no event up to `clear`. */
static void wake_prefix(struct feed *feed, struct feed_prefix *prefix, dgraft_index clear)
{
    for (struct feed_waiter *waiter = prefix->resting.first; waiter != NULL; waiter = waiter->next) {
        waiter->clear = dgraft_max(waiter->clear, clear);
    }
    dgraft_feed_wake_list(feed, &prefix->resting);
}

static void match_event(struct feed *feed, const uint8_t *event)
{
    const uint8_t *topic = event + FEED_EVENT_HEAD_BYTES;
    const uint32_t longest = dgraft_min32(feed_event_topic_bytes(event), feed->longest_prefix);
    uint32_t hash = HASH_OF_NOTHING;
    for (uint32_t size = 0;; hash = extend_hash(hash, topic[size++])) {
        struct feed_prefix *prefix = feed->tables->lengths[size] != 0 ? find_prefix(feed, hash, topic, size) : NULL;
        if (prefix != NULL) {
            add_hit(prefix, feed_event_index(event));
            wake_prefix(feed, prefix, feed_event_index(event) - 1);
        }
        if (size == longest) {
            return;
        }
    }
}

/* After events were lost unseen, each waiter finds out whether it has a gap. */
static void restart_prefixes(struct feed *feed)
{
    for (size_t i = 0; i < FEED_BUCKETS; i++) {
        for (struct feed_prefix *prefix = feed->tables->prefixes[i]; prefix != NULL; prefix = prefix->next) {
            prefix->known_after = feed->ring->through;
            prefix->hit_count = 0;
            wake_prefix(feed, prefix, feed->resets == feed->ring->resets ? feed->matched : 0);
        }
    }
}

void dgraft_feed_match(struct feed *feed)
{
    const struct dgraft_feed_ring *ring = feed->ring;
    if (feed->resets != ring->resets || feed->matched < ring->floor) {
        restart_prefixes(feed);
    } else if (feed->matched < ring->through) {
        struct feed_place place = dgraft_feed_ring_find(ring, feed->matched);
        for (const uint8_t *event = dgraft_feed_ring_at(ring, place); event != NULL;
             event = dgraft_feed_ring_next(ring, &place)) {
            match_event(feed, event);
        }
    }
    feed->matched = ring->through;
    feed->resets = ring->resets;
}

dgraft_index dgraft_feed_skip(const struct feed *feed, const struct feed_prefix *prefix, dgraft_index after)
{
    if (after < prefix->known_after) {
        return after;
    }

    uint32_t next = 0;
    for (uint32_t end = prefix->hit_count; next < end;) {
        const uint32_t middle = (next + end) / 2;
        if (*hit_at(prefix, middle) <= after) {
            next = middle + 1;
        } else {
            end = middle;
        }
    }
    return next < prefix->hit_count ? *hit_at(prefix, next) - 1 : dgraft_max(after, feed->matched);
}
