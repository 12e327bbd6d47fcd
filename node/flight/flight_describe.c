/* Describes what a replay found to be different or broken. */
#include "flight_replay.h"

#include <dgraft/frame.h>

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct words {
    char *text;
    size_t capacity;
    size_t used;
};

__attribute__((format(printf, 2, 3))) static void add(struct words *words, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    const int more = vsnprintf(words->text + words->used, words->capacity - words->used, format, arguments);
    va_end(arguments);
    if (more > 0) {
        words->used += (size_t)more;
        words->used = words->used < words->capacity ? words->used : words->capacity - 1;
    }
}

static struct words begin(struct replay *replay)
{
    return (struct words){.text = replay->summary->text, .capacity = sizeof replay->summary->text};
}

static void add_event(struct words *words, const struct replay *replay)
{
    const struct dgraft_event *event = &replay->decoded.event;
    add(words, "event %llu (%s", (unsigned long long)replay->number, dgraft_flight_event_name(event->kind));
    if (event->kind == DGRAFT_EVENT_RECEIVE) {
        const char *name = dgraft_frame_type_name((uint16_t)event->u.receive.type);
        add(words, " %s from node %u", name != NULL ? name : "?", event->u.receive.from);
    }
    add(words, ")");
}

static void add_kinds(struct words *words, uint64_t count, uint64_t kinds)
{
    const char *separator = ": ";
    add(words, "%llu %s", (unsigned long long)count, count == 1 ? "action" : "actions");
    for (uint32_t kind = 0; kind < 64; kind++) {
        if ((kinds >> kind & 1) != 0) {
            add(words, "%s%s", separator, dgraft_flight_action_name((enum dgraft_action_kind)kind));
            separator = ", ";
        }
    }
}

void dgraft_flight_describe_actions(struct replay *replay, const struct flight_recorded_actions *recorded)
{
    struct words words = begin(replay);
    const uint64_t kinds = dgraft_flight_action_kinds(replay->actions);
    add_event(&words, replay);
    if (recorded->status != (uint64_t)replay->status) {
        add(&words, ": the recorded status is %s, but this core returns %s",
            dgraft_status_name((enum dgraft_status)recorded->status), dgraft_status_name(replay->status));
    } else if (recorded->count != replay->actions->count || recorded->kinds != kinds) {
        add(&words, ": recorded were ");
        add_kinds(&words, recorded->count, recorded->kinds);
        add(&words, "; this core gives ");
        add_kinds(&words, replay->actions->count, kinds);
    } else {
        add(&words, ": the actions are of the kinds that were recorded (");
        add_kinds(&words, recorded->count, recorded->kinds);
        add(&words, "), but their numbers, their order or the time to wake at differ");
    }
}

static void add_pair(struct words *words, const char *name, uint64_t recorded, uint64_t here)
{
    if (recorded != here) {
        add(words, "; %s %llu, here %llu", name, (unsigned long long)recorded, (unsigned long long)here);
    }
}

void dgraft_flight_describe_state(struct replay *replay)
{
    struct words words = begin(replay);
    const unsigned char *here = replay->core_memory;
    const unsigned char *recorded = replay->image;
    size_t at = 0;

    while (at < replay->core_bytes && here[at] == recorded[at]) {
        at++;
    }

    add(&words, "after event %llu the state is another than was recorded, from byte %zu of %zu on",
        (unsigned long long)replay->number, at, replay->core_bytes);
    const struct dgraft_core *image = dgraft_core_adopt(replay->image, &replay->reader.block_header.config);
    if (image == NULL) {
        return;
    }

    struct dgraft_core_status before;
    struct dgraft_core_status after;
    dgraft_core_status(image, &before);
    dgraft_core_status(replay->core, &after);
    if (before.role != after.role) {
        add(&words, "; role %s, here %s", dgraft_role_name(before.role), dgraft_role_name(after.role));
    }

    add_pair(&words, "term", before.term, after.term);
    add_pair(&words, "vote", before.vote, after.vote);
    add_pair(&words, "leader", before.leader, after.leader);
    add_pair(&words, "last", before.last.index, after.last.index);
    add_pair(&words, "durable", before.durable, after.durable);
    add_pair(&words, "commit", before.commit, after.commit);
    add_pair(&words, "applied", before.applied, after.applied);
    add_pair(&words, "round", before.round, after.round);
}

void dgraft_flight_describe_rule(struct replay *replay, const char *rule)
{
    struct words words = begin(replay);
    add_event(&words, replay);
    add(&words, " breaks a rule: %s", rule);
}
