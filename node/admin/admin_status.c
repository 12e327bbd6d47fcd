/* Writes a node's status as JSON (admin_status.h). */
#include "admin_status.h"

#include "admin_json.h"
#include "node/metrics/health_cause.h"
#include "wire/advice/words.h"
#include "wire/posix/time_units.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct field {
    const char *name;
    uint64_t value;
};

static void add_numbers(struct dgraft_json *json, const struct field *fields, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        dgraft_json_number(json, fields[i].name, fields[i].value);
    }
}

#define NUMBERS(json, ...)                                                                                             \
    add_numbers(json, (const struct field[]){__VA_ARGS__},                                                             \
                sizeof((const struct field[]){__VA_ARGS__}) / sizeof(struct field))

/* Adds a number, or null if `value` is NULL. */
static void add_known(struct dgraft_json *json, const char *name, const uint64_t *value)
{
    if (value != NULL) {
        dgraft_json_number(json, name, *value);
    } else {
        dgraft_json_null(json, name);
    }
}

/* Adds an identifier, or null for 0. */
static void add_identifier(struct dgraft_json *json, const char *name, uint64_t value)
{
    if (value != 0) {
        dgraft_json_identifier(json, name, value);
    } else {
        dgraft_json_null(json, name);
    }
}

/* Adds the milliseconds since a time, or null if it is unknown. */
static void add_age(struct dgraft_json *json, const char *name, const struct admin_status *status, dgraft_time_ns at_ns)
{
    const uint64_t age_ms = (status->now_ns - at_ns) / NS_PER_MS;
    add_known(json, name, at_ns == 0 || status->now_ns < at_ns ? NULL : &age_ms);
}

static const char *member_role(const struct dgraft_member *member)
{
    if ((member->roles & DGRAFT_MEMBER_LEARNER) != 0) {
        return "learner";
    }
    return (member->roles & DGRAFT_MEMBER_VOTER) != 0 ? "voter" : "outgoing";
}

static const struct dgraft_peer_status *peer_find(const struct dgraft_core_status *core, dgraft_node_id id)
{
    for (uint32_t i = 0; i < core->peer_count; i++) {
        if (core->peers[i].id == id) {
            return &core->peers[i];
        }
    }
    return NULL;
}

/* Only a leader regularly hears all members; a follower only knows about itself and its leader. */
static void add_reachable(struct dgraft_json *json, const struct dgraft_core_status *core,
                          const struct dgraft_peer_status *peer, dgraft_node_id id)
{
    if (id == core->self || (id == core->leader && core->role == DGRAFT_ROLE_FOLLOWER)) {
        dgraft_json_boolean(json, "reachable", true);
    } else if (core->role == DGRAFT_ROLE_LEADER && peer != NULL) {
        dgraft_json_boolean(json, "reachable", peer->recent);
    } else {
        dgraft_json_null(json, "reachable");
    }
}

static void add_member(struct dgraft_json *json, const struct admin_status *status, const struct dgraft_member *member)
{
    const struct dgraft_core_status *core = &status->driver->core;
    const struct dgraft_peer_status *peer = peer_find(core, member->id);
    const bool self = member->id == core->self;
    const bool followed = core->role == DGRAFT_ROLE_LEADER && peer != NULL;

    dgraft_json_begin_object(json, NULL);
    dgraft_json_number(json, "id", member->id);
    dgraft_json_text(json, "address", member->address);
    dgraft_json_text(json, "role", member_role(member));
    dgraft_json_boolean(json, "promote", (member->roles & DGRAFT_MEMBER_PROMOTE) != 0);
    add_identifier(json, "store", member->store);
    add_identifier(json, "foreign_store", peer != NULL ? peer->foreign_store : 0);
    dgraft_json_boolean(json, "recovering", self ? core->recovering : peer != NULL && peer->recovering);
    add_reachable(json, core, peer, member->id);
    if (self) {
        NUMBERS(json, {"match", core->durable}, {"next", core->last.index + 1}, {"heard_ms", 0});
    } else {
        add_known(json, "match", followed ? &peer->match : NULL);
        add_known(json, "next", followed ? &peer->next : NULL);
        add_age(json, "heard_ms", status, peer != NULL ? peer->heard_at_ns : 0);
    }

    add_known(json, "snapshot_bytes", followed && !self && peer->snapshot ? &peer->snapshot_offset : NULL);
    dgraft_json_boolean(json, "outgoing", (member->roles & DGRAFT_MEMBER_OUTGOING) != 0);
    dgraft_json_boolean(json, "silent", dgraft_node_set_has(status->driver->silent, member->id));
    dgraft_json_boolean(json, "unresolved", dgraft_node_set_has(status->driver->unresolved, member->id));
    dgraft_json_boolean(json, "diverted", dgraft_node_set_has(status->driver->diverted, member->id));
    const uint64_t version = status->driver->versions[member - status->driver->members.items];
    add_known(json, "understands", version != 0 ? &version : NULL);
    dgraft_json_boolean(json, "too_slow", dgraft_node_set_has(status->driver->too_slow, member->id));
    dgraft_json_end_object(json);
}

static void add_members(struct dgraft_json *json, const struct admin_status *status)
{
    const struct dgraft_members *members = &status->driver->members;
    dgraft_json_begin_array(json, "members");
    for (uint32_t i = 0; i < members->count; i++) {
        add_member(json, status, &members->items[i]);
    }
    dgraft_json_end_array(json);
    dgraft_json_begin_object(json, "membership");
    NUMBERS(json, {"index", status->driver->core.membership.index}, {"checksum", dgraft_members_checksum(members)});
    dgraft_json_end_object(json);
}

/* Adds why the node takes no part, and what to do about it. */
static void add_halted(struct dgraft_json *json, const struct admin_status *status)
{
    const struct dgraft_driver_status *driver = status->driver;
    char why[2 * DGRAFT_WHY_BYTES];
    if (!driver->poisoned) {
        dgraft_json_boolean(json, "poisoned", false);
        return;
    }
    if (driver->poisoned_why.remedy != NULL || driver->waits_for_room || driver->too_old) {
        (void)snprintf(why, sizeof(why), "%s", driver->poisoned_why.text);
    } else if (status->since.contradicted) {
        (void)snprintf(why, sizeof(why),
                       "%s. To follow that leader, stop this node and make it a new directory with %s%u%s; keep the "
                       "old one until nothing in it is missed",
                       driver->poisoned_why.text, dgraft_words()->replace_node, driver->identity.node,
                       dgraft_words()->replace_node_end);
    } else {
        (void)snprintf(why, sizeof(why), "%s; repair the disk and start the node again", driver->poisoned_why.text);
    }
    dgraft_json_text(json, "poisoned", why);
}

/* Adds how many datagrams were refused, by reason. */
static void add_refused(struct dgraft_json *json, const struct dgraft_driver_status *driver)
{
    char from[DGRAFT_ADDRESS_TEXT_BYTES + 32] = "";
    dgraft_json_begin_object(json, "refused");
    for (unsigned i = DGRAFT_ACCEPT + 1; i < DGRAFT_REFUSAL_TOTAL; i++) {
        if (driver->refused[i] != 0) {
            dgraft_json_number(json, dgraft_refusal_name((enum dgraft_refusal)i), driver->refused[i]);
        }
    }

    dgraft_json_end_object(json);
    if (driver->refused_last.size != 0) {
        dgraft_address_text(&driver->refused_last, from, sizeof(from));
    }
    dgraft_json_text(json, "refused_from", from[0] == '\0' ? NULL : from);
}

static void add_who(struct dgraft_json *json, const struct admin_status *status)
{
    const struct dgraft_driver_status *driver = status->driver;
    const struct dgraft_core_status *core = &driver->core;
    dgraft_json_number(json, "node", driver->identity.node);
    dgraft_json_text(json, "cluster", driver->identity.cluster_name);
    dgraft_json_identifier(json, "cluster_id", driver->identity.cluster);
    dgraft_json_identifier(json, "store", driver->identity.store);
    dgraft_json_number(json, "generation", driver->generation);
    dgraft_json_text(json, "version", dgraft_version());
    dgraft_json_boolean(json, "sealed", driver->sealed);
    dgraft_json_boolean(json, "clients_apart", status->clients_apart);
    dgraft_json_boolean(json, "accepts_tcp", status->accepts_tcp);
    if (status->carrier != NULL) {
        dgraft_json_text(json, "carrier", status->carrier);
    }
    dgraft_json_text(json, "role", dgraft_role_name(core->role));
    NUMBERS(json, {"term", core->term}, {"leader", core->leader}, {"commit", core->commit}, {"applied", core->applied},
            {"last", core->last.index}, {"durable", core->durable});
    dgraft_json_boolean(json, "joint", core->membership.outgoing != 0);
    dgraft_json_number(json, "elections", core->elections);
    dgraft_json_boolean(json, "recovering", core->recovering);
    add_halted(json, status);
    dgraft_json_boolean(json, "healthy", driver->healthy);
    dgraft_json_text(json, "unhealthy_why", driver->healthy ? NULL : driver->unhealthy_why);
}

static void add_counters(struct dgraft_json *json, const struct dgraft_driver_status *driver)
{
    const struct dgraft_transport_stats *transport = &driver->transport;
    const struct dgraft_fragments_stats *fragments = &driver->fragments;
    const struct dgraft_storage_stats *storage = &driver->storage;

    dgraft_json_begin_object(json, "transport");
    NUMBERS(json, {"sent_datagrams", transport->sent_datagrams}, {"sent_bytes", transport->sent_bytes},
            {"received_datagrams", transport->received_datagrams}, {"received_bytes", transport->received_bytes},
            {"send_failures", transport->send_failures}, {"dropped_overflow", transport->dropped_overflow},
            {"system_calls", transport->system_calls}, {"receive_buffer_bytes", transport->receive_buffer_bytes},
            {"send_buffer_bytes", transport->send_buffer_bytes}, {"datagram_bytes", driver->datagram_bytes});
    dgraft_json_nodes(json, "unreachable", transport->unreachable);
    dgraft_json_nodes(json, "hears_group", transport->hears_group);
    dgraft_json_end_object(json);
    dgraft_json_begin_object(json, "fragments");
    NUMBERS(json, {"messages_sent", fragments->messages_sent}, {"messages_received", fragments->messages_received},
            {"messages_given_up", fragments->messages_given_up}, {"pieces_sent", fragments->pieces_sent},
            {"pieces_sent_again", fragments->pieces_sent_again}, {"incoming_bytes", fragments->incoming_bytes},
            {"outgoing_bytes", fragments->outgoing_bytes}, {"bursts_sent", fragments->bursts_sent},
            {"bursts_received", fragments->bursts_received}, {"bursts_broken", fragments->bursts_broken});
    dgraft_json_end_object(json);
    dgraft_json_begin_object(json, "storage");
    NUMBERS(json, {"writes", storage->writes}, {"syncs", storage->syncs}, {"system_calls", storage->system_calls},
            {"bytes_written", storage->bytes_written}, {"segments", storage->segments}, {"spares", storage->spares},
            {"spares_late", storage->spares_late}, {"index_bytes", storage->index_bytes});
    dgraft_json_end_object(json);
    if (driver->records) {
        const struct dgraft_flight_stats *flight = &driver->flight;
        dgraft_json_begin_object(json, "flight");
        NUMBERS(json, {"events", flight->events}, {"lost", flight->lost}, {"bytes_written", flight->bytes_written},
                {"error", (uint64_t)flight->error});
        dgraft_json_end_object(json);
    }

    NUMBERS(json, {"proposals", driver->proposals}, {"proposals_waiting", driver->proposals_waiting},
            {"cache_bytes", driver->cache_bytes}, {"frames_sent", driver->frames_sent},
            {"frames_received", driver->frames_received}, {"frames_overheard", driver->frames_overheard},
            {"ignored", driver->core.ignored}, {"turns", driver->turns}, {"steps", driver->steps});
}

/* Adds whether the disk has free space and is fast enough, and for how long the state has been the same. */
static void add_disk(struct dgraft_json *json, const struct admin_status *status)
{
    const struct dgraft_driver_status *driver = status->driver;
    dgraft_json_begin_object(json, "disk");
    dgraft_json_boolean(json, "lacks_room", driver->lacks_room || driver->room_is_short);
    dgraft_json_boolean(json, "waits_for_room", driver->waits_for_room);
    dgraft_json_boolean(json, "slow", driver->core.disk_alarm && !driver->lacks_room);
    dgraft_json_boolean(json, "files_lost", driver->files_lost);
    dgraft_json_boolean(json, "majority_lacks_room", driver->majority_lacks_room);
    dgraft_json_boolean(json, "log_lacks_room", driver->lacks_room);
    dgraft_json_boolean(json, "own_files_fill", driver->own_files_fill);
    if (driver->waits_for_room && driver->poisoned_why.code != DGRAFT_STATUS_FULL) {
        dgraft_json_boolean(json, "other_shortage", true);
    }

    dgraft_json_end_object(json);
    dgraft_json_begin_object(json, "since");
    add_age(json, "leader_ms", status, status->since.leader_ns);
    add_age(json, "commit_ms", status, status->since.commit_ns);
    add_age(json, "poisoned_ms", status, driver->poisoned_at_ns);
    add_age(json, "disk_ms", status, status->since.disk_ns);
    add_age(json, "start_ms", status, status->since.start_ns);
    dgraft_json_end_object(json);
}

/* Adds whether this node, or another one, belongs to another cluster with the same name. */
static void add_admission(struct dgraft_json *json, const struct dgraft_driver_status *driver)
{
    const uint64_t remembered_by = driver->remembered_by;
    dgraft_json_nodes(json, "strangers", driver->strangers);
    add_known(json, "remembered_by", remembered_by != 0 ? &remembered_by : NULL);
    dgraft_json_number(json, "understood", driver->understood);
    dgraft_json_nodes(json, "awaited", driver->awaited);
}

static void add_clock(struct dgraft_json *json, const struct dgraft_driver_status *driver)
{
    const int64_t error_ms = driver->clock_error_ns / (int64_t)NS_PER_MS;
    dgraft_json_number(json, "log_time_ahead_ms", driver->log_time_ahead_ns / NS_PER_MS);
    dgraft_json_number(json, "clock_ahead_ms", error_ms > 0 ? (uint64_t)error_ms : 0);
    dgraft_json_number(json, "clock_behind_ms", error_ms < 0 ? (uint64_t)-error_ms : 0);
}

/* Adds the names of the keys. The first one seals, all of them open. */
static void add_keys(struct dgraft_json *json, const struct dgraft_driver_status *driver)
{
    dgraft_json_begin_array(json, "keys");
    for (unsigned i = 0; i < 2 && driver->keys[i] != 0; i++) {
        char name[9];
        (void)snprintf(name, sizeof(name), "%08" PRIx32, driver->keys[i]);
        dgraft_json_text(json, NULL, name);
    }
    dgraft_json_end_array(json);
}

/* Adds the damaged entries, and what other nodes reported about them. `waiting` lists those that have not answered. */
static void add_repair(struct dgraft_json *json, const struct dgraft_driver_status *driver)
{
    const struct dgraft_core_status *core = &driver->core;
    const dgraft_node_set others = dgraft_membership_all(&core->membership) & ~dgraft_node_set_of(core->self);
    dgraft_json_begin_object(json, "repair");
    dgraft_json_number(json, "reopened", driver->reopened);
    dgraft_json_boolean(json, "under_way", core->repairing);
    dgraft_json_begin_array(json, "damage");
    for (uint32_t i = 0; i < core->damage_count; i++) {
        const struct dgraft_damage_status *status = &core->damage[i];
        const dgraft_node_set answered = status->have_not | status->damaged | status->compacted;
        dgraft_json_begin_object(json, NULL);
        NUMBERS(json, {"first", status->damage.first}, {"last", status->damage.last},
                {"anchor_index", status->damage.anchor.index}, {"anchor_term", status->damage.anchor.term});
        dgraft_json_nodes(json, "have_not", status->have_not);
        dgraft_json_nodes(json, "damaged", status->damaged);
        dgraft_json_nodes(json, "compacted", status->compacted);
        dgraft_json_nodes(json, "waiting", others & ~answered);
        dgraft_json_end_object(json);
    }

    dgraft_json_end_array(json);
    dgraft_json_end_object(json);
}

/* Positions of 0: there is no snapshot, the log is complete, none is being received. */
static void add_snapshots(struct dgraft_json *json, const struct dgraft_driver_status *driver)
{
    const struct dgraft_core_status *core = &driver->core;
    const struct dgraft_snapshots_stats *stats = &driver->snapshots;
    dgraft_json_begin_object(json, "snapshots");
    NUMBERS(json, {"index", core->snapshot.position.index}, {"bytes", core->snapshot.size},
            {"compacted", core->compacted.index}, {"receiving", core->receiving.position.index},
            {"receiving_bytes", core->receiving.size}, {"received_bytes", core->received_bytes}, {"made", stats->made},
            {"received", stats->received}, {"installed", stats->installed}, {"chunks_sent", stats->chunks_sent},
            {"chunks_stored", stats->chunks_stored}, {"failed", stats->failed},
            {"segments_dropped", driver->storage.segments_dropped});
    dgraft_json_boolean(json, "last_failed", driver->snapshot_failed);
    NUMBERS(json, {"history_first", driver->history.first}, {"history_time_ms", driver->history.wall_ns / NS_PER_MS},
            {"kept_segments", driver->history.kept_segments}, {"keep_log_ms", driver->keep_log_ns / NS_PER_MS},
            {"history_missing_ms", driver->history_missing_ns / NS_PER_MS});
    dgraft_json_begin_array(json, "earlier_history");
    for (uint32_t i = 0; i < driver->earlier_history.count; i++) {
        const struct dgraft_history_span *span = &driver->earlier_history.items[i];
        dgraft_json_begin_object(json, NULL);
        NUMBERS(json, {"first", span->first}, {"last", span->last}, {"first_time_ms", span->first_wall_ns / NS_PER_MS},
                {"last_time_ms", span->last_wall_ns / NS_PER_MS});
        dgraft_json_end_object(json);
    }

    dgraft_json_end_array(json);
    dgraft_json_end_object(json);
}

/* Adds statistics since the start. */
static void add_sessions(struct dgraft_json *json, const struct dgraft_driver_status *driver)
{
    const struct dgraft_sessions_stats *stats = &driver->sessions;
    dgraft_json_begin_object(json, "sessions");
    NUMBERS(json, {"open", stats->open}, {"opened", stats->opened}, {"closed", stats->closed},
            {"expired", stats->expired}, {"evicted", stats->evicted}, {"repeated", stats->repeated},
            {"forgotten", stats->forgotten}, {"unknown", stats->unknown});
    dgraft_json_end_object(json);
}

static void add_versions(struct dgraft_json *json, const struct dgraft_driver_status *driver)
{
    dgraft_json_begin_object(json, "versions");
    NUMBERS(json, {"cluster", driver->version}, {"understands", driver->own_version});
    dgraft_json_boolean(json, "too_old", driver->too_old);
    dgraft_json_end_object(json);
}

static void add_difference(struct dgraft_json *json, const char *name, const struct dgraft_difference *difference)
{
    if (difference->members == 0) {
        dgraft_json_null(json, name);
        return;
    }
    dgraft_json_begin_object(json, name);
    dgraft_json_nodes(json, "members", difference->members);
    dgraft_json_nodes(json, "minority", difference->minority);
    NUMBERS(json, {"first", difference->first}, {"last", difference->last});
    dgraft_json_end_object(json);
}

static void add_comparison(struct dgraft_json *json, const struct dgraft_comparison *comparison)
{
    dgraft_json_begin_object(json, "comparison");
    dgraft_json_number(json, "compared", comparison->compared);
    add_difference(json, "states", &comparison->states);
    add_difference(json, "results", &comparison->results);
    add_known(json, "load_differs", comparison->load_differs != 0 ? &comparison->load_differs : NULL);
    dgraft_json_nodes(json, "disputed_by", comparison->disputed_by);
    dgraft_json_text(json, "why", comparison->why[0] != '\0' ? comparison->why : NULL);
    dgraft_json_end_object(json);
}

static void add_health(struct dgraft_json *json, const struct dgraft_driver_status *driver)
{
    const struct dgraft_why *why = &driver->poisoned_why;
    char fault[DGRAFT_WHY_BYTES];
    (void)snprintf(fault, sizeof fault, "%.*s", (int)(why->remedy != NULL ? why->cause_bytes : sizeof fault),
                   why->text);
    dgraft_json_begin_object(json, "health");
    dgraft_json_text(json, "cause", dgraft_health_cause_name(dgraft_health_cause(driver)));
    dgraft_json_text(json, "fault", driver->poisoned ? fault : NULL);
    dgraft_json_boolean(json, "restart_helps", driver->restart_helps);
    dgraft_json_nodes(json, "unfit", driver->unfit);
    dgraft_json_nodes(json, "unpromised", driver->unpromised);
    dgraft_json_boolean(json, "timer_stuck", driver->timer_stuck);
    NUMBERS(json, {"disk_wait_ms", driver->disk_wait_ns / NS_PER_MS},
            {"commit_wait_ms", driver->commit_wait_ns / NS_PER_MS},
            {"snapshot_wait_ms", driver->snapshot_wait_ns / NS_PER_MS});
    add_known(json, "wrong_from", driver->wrong_from != 0 ? &driver->wrong_from : NULL);
    dgraft_json_text(json, "snapshot_hindrance", driver->snapshot_hindrance);
    dgraft_json_end_object(json);
}

static void add_leaders(struct dgraft_json *json, const struct dgraft_driver_status *driver)
{
    dgraft_json_begin_array(json, "leaders");
    for (uint32_t i = 0; i < driver->leaders.count; i++) {
        dgraft_json_number(json, NULL, driver->leaders.ids[i]);
    }
    dgraft_json_end_array(json);
    dgraft_json_boolean(json, "stands_in", driver->stands_in);
}

/* Adds the program's fields, and the counters of requests. */
static void add_program(struct dgraft_json *json, const struct admin_status *status)
{
    const struct dgraft_status_fields *fields = &status->fields;
    if (fields->add != NULL) {
        fields->add(fields->context, json);
    }
    dgraft_json_begin_object(json, "requests");
    NUMBERS(json, {"arrived", status->arrived}, {"transfers", status->transfers});
    if (fields->add_to_requests != NULL) {
        fields->add_to_requests(fields->context, json);
    }
    dgraft_json_end_object(json);
}

/* Closes the outer object. Returns the text; NULL if there was no memory. */
static char *end_status(struct dgraft_json *json)
{
    dgraft_json_end_object(json);
    if (json->failed) {
        free(json->text);
        return NULL;
    }
    return json->text;
}

char *dgraft_admin_brief_json(const struct admin_status *status)
{
    const struct dgraft_driver_status *driver = status->driver;
    struct dgraft_json json = {.text = NULL};
    dgraft_json_begin_object(&json, NULL);
    dgraft_json_number(&json, "leader", driver->core.leader);
    dgraft_json_boolean(&json, "clients_apart", status->clients_apart);
    add_identifier(&json, "fingerprint", status->fingerprint);
    dgraft_json_number(&json, "log_time_ms", status->times.log_time_ns / NS_PER_MS);
    if (status->times.restored_for_ns != UINT64_MAX) {
        dgraft_json_number(&json, "restored_for_ms", status->times.restored_for_ns / NS_PER_MS);
    }

    dgraft_json_begin_array(&json, "members");
    for (uint32_t i = 0; i < driver->members.count; i++) {
        const struct dgraft_member *member = &driver->members.items[i];
        const struct dgraft_peer_status *peer = peer_find(&driver->core, member->id);
        dgraft_json_begin_object(&json, NULL);
        dgraft_json_number(&json, "id", member->id);
        dgraft_json_text(&json, "address", member->address);
        add_identifier(&json, "store", member->store);
        if (member->id == driver->core.leader && member->id != driver->core.self) {
            add_age(&json, "heard_ms", status, peer != NULL ? peer->heard_at_ns : 0);
        }
        dgraft_json_end_object(&json);
    }

    dgraft_json_end_array(&json);
    return end_status(&json);
}

char *dgraft_admin_status_json(const struct admin_status *status)
{
    struct dgraft_json json = {.text = NULL};
    dgraft_json_begin_object(&json, NULL);
    add_who(&json, status);
    add_members(&json, status);
    add_refused(&json, status->driver);
    add_counters(&json, status->driver);
    add_snapshots(&json, status->driver);
    add_admission(&json, status->driver);
    add_disk(&json, status);
    add_repair(&json, status->driver);
    add_sessions(&json, status->driver);
    add_program(&json, status);
    add_keys(&json, status->driver);

    /* When the process started, by a clock of its own machine: no other process has the same number. */
    add_identifier(&json, "process", status->since.start_ns);
    add_versions(&json, status->driver);
    add_comparison(&json, &status->driver->comparison);
    add_clock(&json, status->driver);
    add_identifier(&json, "fingerprint", status->fingerprint);
    add_health(&json, status->driver);
    add_leaders(&json, status->driver);
    dgraft_json_text(&json, "program", status->program != NULL ? status->program : "");
    return end_status(&json);
}
