/* Prints a flight record for people, without the fields of events and actions that are zero. */
#include "replay_view.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/time/cli_rfc3339.h"
#include "wire/posix/plural.h"

#include <dgraft/frame.h>
#include <inttypes.h>
#include <string.h>

static void print_time(FILE *stream, uint64_t wall_clock_ns)
{
    char text[CLI_RFC3339_BYTES];
    (void)fputs(wall_clock_ns != 0 ? cli_rfc3339(wall_clock_ns, text) : "at an unknown time", stream);
}

static void print_set(FILE *stream, dgraft_node_set set)
{
    const char *separator = "";
    for (; set != 0; set &= set - 1) {
        (void)fprintf(stream, "%s%u", separator, dgraft_node_set_first(set));
        separator = ",";
    }
}

void replay_text_stretch(struct replay_view *view, const struct dgraft_flight_stretch *stretch)
{
    char version[64];
    (void)fprintf(view->stream, "start %" PRIu64 " of node %u, from event %" PRIu64 " on: ", stretch->start,
                  stretch->config.self, stretch->first);
    print_time(view->stream, stretch->wall_clock_ns);
    (void)fprintf(view->stream, ", dgraft %s%s\n", cli_escape_text(stretch->version, version, sizeof(version)),
                  stretch->same_core ? "" : " of another build: states are not compared");
}

/* Identities are written in the same form as elsewhere. */
static bool is_disk_id(const char *name)
{
    return strcmp(name, "store") == 0 || strcmp(name, "message.store") == 0;
}

struct field_printer {
    FILE *stream;
    struct replay_namer namer;
};

static void print_field(void *context, const char *name, uint64_t value)
{
    struct field_printer *printer = context;
    FILE *stream = printer->stream;
    const char *value_name = replay_namer_name(&printer->namer, name, value);
    const char *type =
        strcmp(name, "type") == 0 || strcmp(name, "message.type") == 0 ? dgraft_frame_type_name((uint16_t)value) : NULL;
    if (type != NULL) {
        (void)fprintf(stream, " %s", type);
    } else if (value_name != NULL) {
        (void)fprintf(stream, " %s=%s", name, value_name);
    } else if (strcmp(name, "receivers") == 0) {
        (void)fputs(" to=", stream);
        print_set(stream, value);
    } else if (is_disk_id(name)) {
        (void)fprintf(stream, " %s=%016" PRIx64, name, value);
    } else if (value != 0) {
        (void)fprintf(stream, " %s=%" PRIu64, name, value);
    }
}

void replay_text_step(struct replay_view *view, uint64_t number, const struct dgraft_event *event,
                      const struct dgraft_actions *actions)
{
    struct field_printer printer = {.stream = view->stream};
    const struct dgraft_flight_field_visitor fields = {&printer, print_field};
    (void)fprintf(view->stream, "%10" PRIu64 "  ", number);
    print_time(view->stream, replay_wall_clock(view, event->now_ns));
    (void)fprintf(view->stream, "  %s", dgraft_flight_event_name(event->kind));
    replay_namer_begin(&printer.namer, dgraft_flight_event_name(event->kind));
    dgraft_flight_event_fields(event, &fields);
    (void)fputc('\n', view->stream);
    for (uint32_t i = 0; i < actions->count; i++) {
        (void)fprintf(view->stream, "                -> %s", dgraft_flight_action_name(actions->items[i].kind));
        replay_namer_begin(&printer.namer, dgraft_flight_action_name(actions->items[i].kind));
        dgraft_flight_action_fields(&actions->items[i], &fields);
        (void)fputc('\n', view->stream);
    }
}

void replay_text_finding(struct replay_view *view, uint64_t number, enum dgraft_severity severity, const char *text)
{
    char escaped[1024];
    (void)number;
    (void)fprintf(view->stream, "%s: %s\n", severity == DGRAFT_SEVERITY_DAMAGE ? "damage" : "note",
                  cli_escape_text(text, escaped, sizeof(escaped)));
}

static void print_peers(FILE *stream, const struct dgraft_core_status *state)
{
    for (uint32_t i = 0; i < state->peer_count; i++) {
        const struct dgraft_peer_status *peer = &state->peers[i];
        (void)fprintf(
            stream,
            "  node %u (%s): match %" PRIu64 ", next %" PRIu64 "%s, %u append%s of %" PRIu64 " byte%s on the way, %s",
            peer->id,
            peer->departing ? "removed"
            : peer->voter   ? "voter"
                            : "learner",
            peer->match, peer->next, peer->probing ? " (probing)" : "", peer->inflight, plural_s(peer->inflight),
            peer->inflight_bytes, plural_s(peer->inflight_bytes), peer->recent ? "heard lately" : "not heard lately");
        if (peer->snapshot) {
            (void)fprintf(stream, ", needs a snapshot and has %" PRIu64 " byte%s of it", peer->snapshot_offset,
                          plural_s(peer->snapshot_offset));
        }
        (void)fputc('\n', stream);
    }
}

static void print_named_set(FILE *stream, const char *name, dgraft_node_set set)
{
    if (set != 0) {
        (void)fputs(name, stream);
        print_set(stream, set);
    }
}

static void print_log(FILE *stream, const struct dgraft_core_status *state)
{
    (void)fprintf(stream,
                  "  log: snapshot %" PRIu64 ", begins after %" PRIu64 ", last %" PRIu64 " of term %" PRIu64
                  ", durable %" PRIu64 ", commit %" PRIu64 ", applied %" PRIu64 ", %" PRIu64 " byte%s uncommitted\n",
                  state->snapshot.position.index, state->compacted.index, state->last.index, state->last.term,
                  state->durable, state->commit, state->applied, state->uncommitted_bytes,
                  plural_s(state->uncommitted_bytes));
    if (state->receiving.position.index != 0) {
        (void)fprintf(stream, "  receiving snapshot %" PRIu64 ": %" PRIu64 " of %" PRIu64 " bytes\n",
                      state->receiving.position.index, state->received_bytes, state->receiving.size);
    }
}

void replay_text_state(struct replay_view *view, const struct dgraft_flight_summary *summary)
{
    const struct dgraft_core_status *state = &summary->state;
    FILE *stream = view->stream;
    (void)fprintf(stream, "state after event %" PRIu64 ":\n", summary->last);
    (void)fprintf(stream,
                  "  node %u: %s%s, term %" PRIu64 " (durable %" PRIu64 "), vote %u, leader %u, %" PRIu64
                  " election%s, round %" PRIu64 "\n",
                  state->self, dgraft_role_name(state->role), state->poisoned ? " (halted)" : "", state->term,
                  state->durable_term, state->vote, state->leader, state->elections, plural_s(state->elections),
                  state->round);
    if (state->transfer_target != 0) {
        (void)fprintf(stream, "  leadership is being handed to node %u\n", state->transfer_target);
    }

    print_log(stream, state);
    (void)fprintf(stream, "  members since entry %" PRIu64 ":", state->membership.index);
    print_named_set(stream, " voters ", state->membership.voters);
    print_named_set(stream, ", outgoing ", state->membership.outgoing);
    print_named_set(stream, ", learners ", state->membership.learners);
    print_named_set(stream, ", to be promoted ", state->membership.promote);
    (void)fputc('\n', stream);
    print_peers(stream, state);
    (void)fprintf(stream, "  hash of the whole state: %016" PRIx64 "\n", summary->state_hash);
}

void replay_text_verdict(struct replay_view *view, const char *verdict, const char *text)
{
    char escaped[2048];
    (void)fprintf(view->stream, "%s: %s\n", verdict, cli_escape_text(text, escaped, sizeof(escaped)));
}
