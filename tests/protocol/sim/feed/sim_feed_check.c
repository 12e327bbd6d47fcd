/* The events of the act "feed", and the rules for the answers that consumers get (sim_feed.h). */
#include "node/driver/private/driver_private.h"
#include "sim_feed.h"

#include <string.h>

#define DATA_BYTES_MAX     12000u
#define COMMAND_EVENTS_MAX 3u

/* The events of one command. Each has the first so many bytes of its command's pattern as data. */
struct command_events {
    uint32_t count;
    const char *topics[COMMAND_EVENTS_MAX];
    size_t sizes[COMMAND_EVENTS_MAX];
};

/* Goes through the events that match a prefix, between two entries. */
struct model {
    const struct sim_feed *feed;
    const struct sim_life_history *history;
    const char *prefix;
    dgraft_index through;
    uint32_t place; /* of the next event, with `position` */
    uint32_t position;
    bool differs; /* a page had another event */
};

bool sim_feed_fail(const struct sim_feed_consumer *consumer, const char *rule, const char *text, dgraft_index entry)
{
    return sim_check_fail(&consumer->feed->world->run->check, "%s: consumer %u of \"%s\" after entry %llu %s %llu",
                          rule, sim_feed_number(consumer), consumer->prefix, (unsigned long long)consumer->cursor.index,
                          text, (unsigned long long)entry);
}

static struct command_events events_of(const struct sim_feed *feed, uint16_t number)
{
    static const char *const topics[] = {"", "a", "a/1", "a/1/x", "a/2", "ab", "b"};
    struct sim_random random = {.state = feed->salt + number};
    struct command_events events = {.count = (uint32_t)sim_random_below(&random, COMMAND_EVENTS_MAX + 1)};
    for (uint32_t i = 0; i < COMMAND_EVENTS_MAX; i++) {
        const bool is_large = sim_random_chance(&random, feed->large_rate);
        events.sizes[i] = dgraft_size_or_max(sim_random_below(&random, is_large ? DATA_BYTES_MAX : 30));
        events.topics[i] = topics[sim_random_below(&random, sizeof topics / sizeof topics[0])];
        if (sim_random_chance(&random, SIM_PERCENT(2))) {
            events.topics[i] = "rare";
        }
    }
    return events;
}

static void write_pattern(uint16_t number, uint8_t *data, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        data[i] = (uint8_t)(number + i + i / 256);
    }
}

void sim_feed_publish(const struct sim_life_member *member, uint16_t number)
{
    struct sim_feed *feed = member->world->feed;
    struct sim_feed_member *seen = &feed->members[member->id];
    struct dgraft_replica_context context;
    (void)dgraft_replica_get_context(&context);
    if (seen->first == 0) {
        seen->first = seen->last = context.index;
    }
    seen->last = dgraft_max(seen->last, context.index);

    const struct command_events events = events_of(feed, number);
    for (uint32_t i = 0; i < events.count; i++) {
        uint8_t data[DATA_BYTES_MAX];
        write_pattern(number, data, events.sizes[i]);
        dgraft_replica_publish(events.topics[i], data, events.sizes[i]);
    }
}

void sim_feed_note_step(const struct sim_life_member *member)
{
    struct sim_feed_member *seen = &member->world->feed->members[member->id];
    seen->settled = dgraft_driver_applied(member->host.process.driver);
    if (seen->starts != member->host.starts) {
        struct dgraft_driver_status status;
        dgraft_driver_status(member->host.process.driver, &status);
        seen->starts = member->host.starts;
        seen->doubted = member->world->plan.is_stored ? status.core.last.index : 0;
    }
}

void sim_feed_query(void *member, const void *question, size_t size)
{
    const uint32_t count = ((const struct sim_life_member *)member)->state.data.count;
    (void)question, (void)size;
    dgraft_replica_reply(&count, sizeof count);
}

/* Returns how many commands a history has up to an entry. */
static uint32_t count_through(const struct sim_life_history *history, dgraft_index index)
{
    uint32_t count = history->count;
    while (count > 0 && history->entries[count - 1].index > index) {
        count--;
    }
    return count;
}

static struct model begin_model(const struct sim_feed *feed, uint64_t cluster, const char *prefix, dgraft_index after,
                                dgraft_index through)
{
    const struct sim_life_history *history = cluster == feed->lost_cluster ? &feed->lost : &feed->world->history;
    return (struct model){feed, history, prefix, through, .place = count_through(history, after)};
}

/* Returns the command of the next event, and in *event that without its data; NULL at the end. */
static const struct sim_life_entry *next_event(struct model *model, struct dgraft_feed_event *event)
{
    for (; model->place < model->history->count; model->place++, model->position = 0) {
        const struct sim_life_entry *entry = &model->history->entries[model->place];
        const struct command_events events = events_of(model->feed, entry->number);
        if (entry->index > model->through) {
            break;
        }
        while (model->position < events.count) {
            const char *topic = events.topics[model->position];
            *event = (struct dgraft_feed_event){
                .topic = topic, .topic_size = strlen(topic), .size = events.sizes[model->position++]};
            if (strncmp(topic, model->prefix, strlen(model->prefix)) == 0) {
                return entry;
            }
        }
    }
    return NULL;
}

bool sim_feed_has_events(const struct sim_feed_consumer *consumer, dgraft_index after, dgraft_index through)
{
    struct dgraft_feed_event event;
    struct model model = begin_model(consumer->feed, consumer->cursor.cluster, consumer->prefix, after, through);
    return next_event(&model, &event) != NULL;
}

/* Returns how much of a ring all events after a consumer's cursor take, up to an entry. */
static uint64_t bytes_through(const struct sim_feed_consumer *consumer, dgraft_index through)
{
    struct dgraft_feed_event event;
    struct model model = begin_model(consumer->feed, consumer->cursor.cluster, "", consumer->cursor.index, through);
    uint64_t bytes = 0;
    while (next_event(&model, &event) != NULL) {
        bytes += feed_padded_bytes(event.topic_size + event.size);
    }
    return bytes;
}

/* A ring may waste half of its chunks, and drops an eighth at once. So it always has the newest third. A snapshot or
 * bookmark may lie anywhere before the first command that the process has applied. A state on a disk may be ahead of
 * its bookmark, so its events count only after the log that it has started with. */
static void check_gap(const struct sim_feed_consumer *consumer, const struct sim_life_member *member)
{
    const struct sim_feed *feed = consumer->feed;
    const struct sim_feed_member *seen = &feed->members[member->id];
    const dgraft_index after = consumer->cursor.index;
    const dgraft_index applied = dgraft_driver_applied(member->host.process.driver);
    const bool has_applied_all = seen->first != 0 && after + 1 >= seen->first && after >= seen->doubted;
    if (consumer->has_skipped) {
        return;
    }
    if (after >= applied || (has_applied_all && bytes_through(consumer, seen->last) <= feed->ring_bytes / 3)) {
        sim_feed_fail(consumer, "I-GAP", "gets a gap from a leader that has the events up to entry", applied);
    }
}

static void check_not_yet(const struct sim_feed_consumer *consumer, const struct sim_life_member *member)
{
    const struct sim_feed *feed = consumer->feed;
    const dgraft_index settled = feed->members[member->id].settled;
    sim_feed_count(feed, SIM_COUNT_FEED_NOT_YET);
    const dgraft_index last = dgraft_driver_serving(member->host.process.driver).last;
    if (last != 0 && consumer->cursor.index > last) {
        sim_feed_fail(consumer, "I-QUIET", "is told to wait, although the log ends with entry", last);
    } else if (sim_feed_has_events(consumer, consumer->cursor.index, settled)) {
        sim_feed_fail(consumer, "I-QUIET", "is told to wait, although it has events up to entry", settled);
    } else if (bytes_through(consumer, settled) > feed->ring_bytes / 2) {
        sim_feed_fail(consumer, "I-FRESH", "keeps that cursor, although half the ring is filled by entry", settled);
    }
}

void sim_feed_check_sent(const struct sim_feed_consumer *consumer, const struct sim_life_member *member,
                         const uint8_t *bytes, size_t size)
{
    const struct dgraft_driver *driver = member->host.process.driver;
    if (consumer->payload == NULL || driver == NULL || sim_life_is_dead(member) ||
        feed_cursor_is_empty(consumer->cursor) || consumer->cursor.cluster == consumer->feed->lost_cluster) {
        return;
    }

    struct dgraft_frame frame;
    for (size_t at = 0; dgraft_frame_decode(bytes + at, size - at, NULL, 0, &frame) == DGRAFT_ACCEPT;
         at += frame.frame_bytes) {
        const struct dgraft_client_answer *answer = &frame.answer;
        if (frame.header.type != DGRAFT_FRAME_CLIENT_ANSWER || answer->kind != FEED_EVENTS ||
            answer->client != consumer->ask.session || answer->sequence != consumer->ask.sequence ||
            answer->result != DGRAFT_CLIENT_REFUSED) {
            continue;
        }
        if (answer->index == CALLER_GAP) {
            check_gap(consumer, member);
        } else if (answer->index == CALLER_NOT_YET) {
            check_not_yet(consumer, member);
        }
    }
}

static bool compare_event(void *context, const struct dgraft_feed_event *event)
{
    struct model *model = context;
    struct dgraft_feed_event expected;
    uint8_t data[DATA_BYTES_MAX];
    const struct sim_life_entry *entry = next_event(model, &expected);
    sim_feed_count(model->feed, SIM_COUNT_FEED_EVENT);
    if (entry == NULL) {
        model->differs = true;
        return true;
    }

    write_pattern(entry->number, data, expected.size);
    if (event->kind != DGRAFT_FEED_EVENT || event->index != entry->index || event->time_ns != entry->time_ns ||
        event->topic_size != expected.topic_size || memcmp(event->topic, expected.topic, expected.topic_size) != 0 ||
        event->size != expected.size || memcmp(event->data, data, expected.size) != 0) {
        model->differs = true;
    }
    return true;
}

void sim_feed_take_page(struct sim_feed_consumer *consumer)
{
    const struct sim_feed *feed = consumer->feed;
    const struct client_outcome *outcome = &consumer->ask.outcome;
    const struct dgraft_feed_cursor before = consumer->cursor;
    const bool is_now = feed_cursor_is_empty(before);
    const dgraft_index through = outcome->answer_bytes >= FEED_ANSWER_BYTES ? dgraft_get_u64(outcome->answer + 8) : 0;
    struct model model = begin_model(feed, before.cluster, consumer->prefix, before.index, is_now ? 0 : through);
    struct dgraft_feed_cursor cursor = before;
    struct dgraft_feed_event missed;

    if (!dgraft_feed_read(outcome->answer, outcome->answer_bytes, &cursor, compare_event, &model)) {
        sim_feed_fail(consumer, "I-EVENTS", "gets an invalid page up to entry", through);
    } else if (is_now && consumer->begun_restores == feed->world->restores && through < consumer->must) {
        sim_feed_fail(consumer, "I-NOW", "gets a cursor before entry", consumer->must);
    } else if (!is_now && (cursor.cluster != before.cluster || consumer->begun_restores > consumer->cursor_restores)) {
        sim_feed_fail(consumer, "I-GAP", "continues in the restored cluster, at entry", through);
    } else if (model.differs || through < before.index || (!is_now && next_event(&model, &missed) != NULL)) {
        sim_feed_fail(consumer, "I-EVENTS", "gets other events than those up to entry", through);
    }

    if (outcome->answer_bytes + DATA_BYTES_MAX > FEED_EVENTS_PAGE_BYTES) {
        sim_feed_count(feed, SIM_COUNT_FEED_FULL_PAGE);
    }
    consumer->has_skipped = consumer->has_skipped && cursor.index == before.index;
    consumer->cursor = cursor;
    consumer->cursor_restores = feed->world->restores;
}

/* After a restore, the answer may come from either cluster. */
void sim_feed_take_state(struct sim_feed_consumer *consumer)
{
    const struct sim_feed *feed = consumer->feed;
    const struct client_outcome *outcome = &consumer->ask.outcome;
    const uint32_t count = count_through(&feed->world->history, outcome->index);
    if (consumer->cursor.cluster == feed->lost_cluster) {
        return;
    }

    if (outcome->answer_bytes != sizeof count || memcmp(outcome->answer, &count, sizeof count) != 0) {
        sim_feed_fail(consumer, "I-AT", "reads another state than that of entry", outcome->index);
    }
    consumer->cursor.index = outcome->index;
    sim_feed_count(feed, SIM_COUNT_FEED_QUERY);
}
