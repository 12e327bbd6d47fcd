/* Prints a flight record for programs: one JSON object per line, in the record's order. */
#include "replay_view.h"
#include "tools/raftctl/common/json_output.h"

#include <dgraft/frame.h>
#include <string.h>

static json_t *set_of(dgraft_node_set nodes)
{
    json_t *array = json_array();
    for (; nodes != 0; nodes &= nodes - 1) {
        json_array_append_new(array, output_number(dgraft_node_set_first(nodes)));
    }
    return array;
}

void replay_json_stretch(struct replay_view *view, const struct dgraft_flight_stretch *stretch)
{
    json_t *object = output_object("stretch", NULL);
    output_set_number(object, "start", stretch->start);
    output_set_number(object, "node", stretch->config.self);
    output_set_number(object, "first", stretch->first);
    output_set_number(object, "lost", stretch->lost);
    output_set_number(object, "now_ns", stretch->now_ns);
    output_set_number(object, "wall_clock_ns", stretch->wall_clock_ns);
    json_object_set_new(object, "version", output_text(stretch->version));
    json_object_set_new(object, "same_core", json_boolean(stretch->same_core));
    output_set_number(object, "election_timeout_ns", stretch->config.election_timeout_ns);
    output_set_number(object, "heartbeat_interval_ns", stretch->config.heartbeat_interval_ns);
    output_set_number(object, "seed", stretch->config.seed);
    output_print(view->stream, object, JSON_COMPACT);
}

struct field_object {
    json_t *object;
    struct replay_namer namer;
};

static void on_field(void *context, const char *name, uint64_t value)
{
    struct field_object *fields = context;
    json_t *object = fields->object;
    const char *value_name = replay_namer_name(&fields->namer, name, value);
    const char *type =
        strcmp(name, "type") == 0 || strcmp(name, "message.type") == 0 ? dgraft_frame_type_name((uint16_t)value) : NULL;
    if (type != NULL) {
        json_object_set_new(object, "message", json_string(type));
    } else if (strcmp(name, "receivers") == 0) {
        json_object_set_new(object, name, set_of(value));
    } else if (strcmp(name, "store") == 0 || strcmp(name, "message.store") == 0) {
        json_object_set_new(object, name, output_id(value));
    } else {
        output_set_number(object, name, value);
    }
    if (value_name != NULL) {
        char member[FIELD_NAME_BYTES];
        (void)snprintf(member, sizeof(member), "%s_name", name);
        json_object_set_new(object, member, json_string(value_name));
    }
}

void replay_json_step(struct replay_view *view, uint64_t number_, const struct dgraft_event *event,
                      const struct dgraft_actions *actions)
{
    json_t *object = output_object("event", NULL);
    json_t *list = json_array();
    struct field_object numbers = {.object = json_object()};
    const struct dgraft_flight_field_visitor fields = {&numbers, on_field};

    output_set_number(object, "number", number_);
    json_object_set_new(object, "kind", json_string(dgraft_flight_event_name(event->kind)));
    output_set_number(object, "now_ns", event->now_ns);
    output_set_number(object, "wall_clock_ns", replay_wall_clock(view, event->now_ns));
    replay_namer_begin(&numbers.namer, dgraft_flight_event_name(event->kind));
    dgraft_flight_event_fields(event, &fields);
    json_object_set_new(object, "fields", numbers.object);
    for (uint32_t i = 0; i < actions->count; i++) {
        json_t *action = json_object();
        numbers.object = json_object();
        replay_namer_begin(&numbers.namer, dgraft_flight_action_name(actions->items[i].kind));
        json_object_set_new(action, "kind", json_string(dgraft_flight_action_name(actions->items[i].kind)));
        dgraft_flight_action_fields(&actions->items[i], &fields);
        json_object_set_new(action, "fields", numbers.object);
        json_array_append_new(list, action);
    }

    json_object_set_new(object, "actions", list);
    output_print(view->stream, object, JSON_COMPACT);
}

void replay_json_finding(struct replay_view *view, uint64_t number_, enum dgraft_severity severity, const char *text)
{
    json_t *object = output_object("finding", NULL);
    output_set_number(object, "event", number_);
    json_object_set_new(object, "severity", json_string(severity == DGRAFT_SEVERITY_DAMAGE ? "damage" : "note"));
    json_object_set_new(object, "text", output_text(text));
    output_print(view->stream, object, JSON_COMPACT);
}

static json_t *peers_of(const struct dgraft_core_status *state)
{
    json_t *array = json_array();
    for (uint32_t i = 0; i < state->peer_count; i++) {
        const struct dgraft_peer_status *peer = &state->peers[i];
        json_t *object = json_object();
        output_set_number(object, "id", peer->id);
        json_object_set_new(object, "voter", json_boolean(peer->voter));
        json_object_set_new(object, "departing", json_boolean(peer->departing));
        json_object_set_new(object, "caught_up", json_boolean(peer->caught_up));
        json_object_set_new(object, "recent", json_boolean(peer->recent));
        json_object_set_new(object, "probing", json_boolean(peer->probing));
        output_set_number(object, "match", peer->match);
        output_set_number(object, "next", peer->next);
        output_set_number(object, "inflight", peer->inflight);
        output_set_number(object, "inflight_bytes", peer->inflight_bytes);
        json_object_set_new(object, "snapshot", json_boolean(peer->snapshot));
        output_set_number(object, "snapshot_offset", peer->snapshot_offset);
        json_object_set_new(object, "store", output_id(peer->store));
        output_set_number(object, "heard_at_ns", peer->heard_at_ns);
        json_array_append_new(array, object);
    }
    return array;
}

void replay_json_state(struct replay_view *view, const struct dgraft_flight_summary *summary)
{
    const struct dgraft_core_status *state = &summary->state;
    json_t *object = output_object("state", NULL);
    output_set_number(object, "event", summary->last);
    json_object_set_new(object, "hash", output_id(summary->state_hash));
    output_set_number(object, "node", state->self);
    json_object_set_new(object, "role", json_string(dgraft_role_name(state->role)));
    json_object_set_new(object, "poisoned", json_boolean(state->poisoned));
    output_set_number(object, "term", state->term);
    output_set_number(object, "durable_term", state->durable_term);
    output_set_number(object, "vote", state->vote);
    output_set_number(object, "leader", state->leader);
    output_set_number(object, "snapshot", state->snapshot.position.index);
    output_set_number(object, "compacted", state->compacted.index);
    output_set_number(object, "receiving", state->receiving.position.index);
    output_set_number(object, "received_bytes", state->received_bytes);
    output_set_number(object, "last", state->last.index);
    output_set_number(object, "last_term", state->last.term);
    output_set_number(object, "durable", state->durable);
    output_set_number(object, "commit", state->commit);
    output_set_number(object, "applied", state->applied);
    output_set_number(object, "round", state->round);
    output_set_number(object, "elections", state->elections);
    output_set_number(object, "ignored", state->ignored);
    output_set_number(object, "uncommitted_bytes", state->uncommitted_bytes);
    json_object_set_new(object, "disk_alarm", json_boolean(state->disk_alarm));
    output_set_number(object, "transfer_target", state->transfer_target);
    output_set_number(object, "lease_until_ns", state->lease_until_ns);
    output_set_number(object, "membership", state->membership.index);
    json_object_set_new(object, "voters", set_of(state->membership.voters));
    json_object_set_new(object, "outgoing", set_of(state->membership.outgoing));
    json_object_set_new(object, "learners", set_of(state->membership.learners));
    json_object_set_new(object, "promote", set_of(state->membership.promote));
    json_object_set_new(object, "peers", peers_of(state));
    output_print(view->stream, object, JSON_COMPACT);
}

void replay_json_summary(struct replay_view *view, const char *verdict, const char *text,
                         const struct dgraft_flight_summary *summary)
{
    json_t *object = output_object("summary", NULL);
    json_object_set_new(object, "verdict", json_string(verdict));
    json_object_set_new(object, "text", output_text(text));
    if (summary != NULL) {
        output_set_number(object, "node", summary->node);
        json_object_set_new(object, "cluster_id", output_id(summary->cluster));
        output_set_number(object, "starts", summary->starts);
        output_set_number(object, "events", summary->events);
        output_set_number(object, "last", summary->last);
        output_set_number(object, "lost", summary->lost);
        output_set_number(object, "notes", summary->notes);
        output_set_number(object, "damages", summary->damages);
    }
    output_print(view->stream, object, JSON_COMPACT);
}
