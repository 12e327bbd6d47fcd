/* Writes a node's metrics in Prometheus' text format (metrics_text.h). The HELP texts here are their reference.
 * Numbers are written as integers and their digits, because the program's locale may have a decimal comma. */
#include "metrics_text.h"

#include "health_cause.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/time_units.h"
#include "wire/posix/utf8.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct writer {
    char *text;
    size_t capacity;
    size_t length; /* may exceed the capacity */
    dgraft_node_id node;
    const char *name; /* of the current metric, without `dgraft_` */
    char label[64];   /* for the next samples, with a comma before it; or empty */
};

__attribute__((format(printf, 2, 3))) static void put(struct writer *out, const char *format, ...)
{
    const size_t left = out->length < out->capacity ? out->capacity - out->length : 0;
    va_list arguments;
    va_start(arguments, format);
    const int length = vsnprintf(left > 0 ? out->text + out->length : NULL, left, format, arguments);
    va_end(arguments);
    out->length += length > 0 ? (size_t)length : 0;
}

static void put_seconds(struct writer *out, uint64_t ns)
{
    char text[SECONDS_TEXT_BYTES];
    put(out, "%s", dgraft_seconds_text(ns, text));
}

/* Prometheus rejects the whole text if a label is not valid UTF-8, so such bytes become U+FFFD. So do control
 * characters, which the format cannot escape. */
static void put_label_value(struct writer *out, const char *value)
{
    for (const unsigned char *at = (const unsigned char *)value; *at != 0;) {
        uint32_t character;
        const int length = (int)dgraft_utf8_decode(at, strnlen((const char *)at, UTF8_BYTES_MAX), &character);
        if (*at == '"' || *at == '\\' || *at == '\n') {
            put(out, "\\%c", *at == '\n' ? 'n' : *at);
        } else if (length == 0 || *at < ' ' || *at == 0x7f) {
            put(out, "\xef\xbf\xbd");
        } else {
            put(out, "%.*s", length, (const char *)at);
        }
        at += length > 0 ? length : 1;
    }
}

static void begin_typed(struct writer *out, const char *name, const char *type, const char *help)
{
    out->name = name;
    out->label[0] = '\0';
    put(out, "# HELP dgraft_%s %s\n# TYPE dgraft_%s %s\n", name, help, name, type);
}

/* Begins a gauge, or a counter if its name ends in `_total`. */
static void begin(struct writer *out, const char *name, const char *help)
{
    begin_typed(out, name, strstr(name, "_total") != NULL ? "counter" : "gauge", help);
}

static void set_peer(struct writer *out, dgraft_node_id peer)
{
    (void)snprintf(out->label, sizeof out->label, ",peer=\"%u\"", peer);
}

/* Writes a sample's name and labels, without the closing brace. */
static void open_sample(struct writer *out, const char *suffix)
{
    put(out, "dgraft_%s%s{node=\"%u\"%s", out->name, suffix, out->node, out->label);
}

static void sample(struct writer *out, uint64_t value)
{
    open_sample(out, "");
    put(out, "} %" PRIu64 "\n", value);
}

static void sample_with(struct writer *out, const char *label, const char *text, uint64_t value)
{
    (void)snprintf(out->label, sizeof out->label, ",%s=\"%s\"", label, text);
    sample(out, value);
}

/* Writes the time between two readings of a clock, which may have been set back. */
static void sample_seconds(struct writer *out, uint64_t from_ns, uint64_t to_ns)
{
    const uint64_t ns = to_ns > from_ns ? to_ns - from_ns : 0;
    open_sample(out, "");
    put(out, "} ");
    put_seconds(out, ns);
    put(out, "\n");
}

static void single(struct writer *out, const char *name, uint64_t value, const char *help)
{
    begin(out, name, help);
    sample(out, value);
}

/* The count is the sum of the buckets as they were read, so they agree even while a turn records. */
static void sample_histogram(struct writer *out, const struct histogram *histogram)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++) {
        const dgraft_time_ns bound_ns = dgraft_histogram_bounds_ns[i];
        count += atomic_load(&histogram->counts[i]);
        open_sample(out, "_bucket");
        put(out, ",le=\"%s", bound_ns == UINT64_MAX ? "+Inf" : "");
        if (bound_ns != UINT64_MAX) {
            put_seconds(out, bound_ns);
        }
        put(out, "\"} %" PRIu64 "\n", count);
    }

    open_sample(out, "_sum");
    put(out, "} %.0fe-9\n", atomic_load(&histogram->sum_ns));
    open_sample(out, "_count");
    put(out, "} %" PRIu64 "\n", count);
}

static void write_durations(struct writer *out, const struct metrics *recorded)
{
    begin_typed(out, "sync_duration_seconds", "histogram", "Time to write and sync a batch.");
    sample_histogram(out, &recorded->sync);
    begin_typed(out, "commit_duration_seconds", "histogram",
                "Time from appending an entry to committing it, while this node leads.");
    sample_histogram(out, &recorded->commit);
    begin_typed(out, "apply_duration_seconds", "histogram", "Time that the state machine takes for a batch.");
    sample_histogram(out, &recorded->apply);
    begin_typed(out, "applied_duration_seconds", "histogram",
                "Time from appending an entry to having applied it, while this node leads.");
    sample_histogram(out, &recorded->applied);
}

static void write_processor(struct writer *out, const struct metrics_source *source)
{
    begin_typed(out, "timer_lateness_seconds", "histogram",
                "How late a thread woke for a timer. It is measured only while raftctl is reading the metrics.");
    sample_histogram(out, &source->recorded->timer_lateness);
    if (source->processor_wait_ns != 0) {
        begin(out, "processor_wait_seconds_total",
              "Time for which the threads of the node's loop have waited for a processor.");
        sample_seconds(out, 0, source->processor_wait_ns);
    }
}

static void write_callbacks(struct writer *out, const struct metrics *recorded)
{
    begin(out, "callback_seconds_total", "Time in the program's functions, which run one at a time.");
    for (enum callback_kind kind = 0; kind < CALLBACK_KINDS; kind++) {
        (void)snprintf(out->label, sizeof out->label, ",callback=\"%s\"", dgraft_callback_name(kind));
        sample_seconds(out, 0, atomic_load(&recorded->callbacks_ns[kind]));
    }
}

static void write_identity(struct writer *out, const struct metrics_source *source)
{
    const uint64_t start_ns = atomic_load(&source->recorded->start_wall_ns);
    begin(out, "info", "Always 1. The labels name the cluster and the version of dgraft.");
    open_sample(out, "");
    put(out, ",version=\"%s\",cluster=\"", dgraft_version());
    put_label_value(out, source->status->identity.cluster_name);
    put(out, "\"} 1\n");
    begin(out, "start_time_seconds", "When this node was opened, since 1970.");
    sample_seconds(out, 0, start_ns != 0 ? start_ns : source->wall_ns);
}

/* Returns how many of these voters are available beyond their majority. */
static int spare_voters(dgraft_node_set voters, dgraft_node_set unavailable)
{
    return (int)dgraft_node_set_count(voters & ~unavailable) - (int)(dgraft_node_set_count(voters) / 2 + 1);
}

static int survivable_failures(const struct dgraft_driver_status *status)
{
    const struct dgraft_core_status *core = &status->core;
    dgraft_node_set unavailable = status->silent | status->strangers | status->unfit;
    for (uint32_t i = 0; i < core->peer_count; i++) {
        if (core->peers[i].recovering || core->peers[i].foreign_store != 0) {
            unavailable |= dgraft_node_set_of(core->peers[i].id);
        }
    }
    const int spare = spare_voters(core->membership.voters, unavailable);
    const int outgoing = core->membership.outgoing != 0 ? spare_voters(core->membership.outgoing, unavailable) : spare;
    return spare < outgoing ? spare : outgoing;
}

static void write_consensus(struct writer *out, const struct metrics_source *source)
{
    const struct dgraft_driver_status *status = source->status;
    const struct dgraft_core_status *core = &status->core;
    single(out, "healthy", status->healthy, "1 if this node has caught up, stores, and is in contact with a leader.");
    begin(out, "unhealthy", "1 for the cause that comes first, if this node is not healthy.");
    for (enum health_cause cause = HEALTH_CAUSE_NONE + 1; cause < HEALTH_CAUSE_TOTAL; cause++) {
        sample_with(out, "cause", dgraft_health_cause_name(cause), cause == dgraft_health_cause(status));
    }

    begin(out, "commit_wait_seconds", "For how long this leader has committed none of the entries that wait.");
    sample_seconds(out, 0, status->commit_wait_ns);
    begin(out, "snapshot_wait_seconds", "For how long the log has waited for a snapshot to free disk space.");
    sample_seconds(out, 0, status->snapshot_wait_ns);
    single(out, "leader", core->leader, "The id of the leader that this node knows; 0: none.");
    single(out, "is_leader", core->role == DGRAFT_ROLE_LEADER, "1 if this node leads.");
    single(out, "leader_changes_total", atomic_load(&source->recorded->leader_changes),
           "Terms in which this node has known a leader.");
    single(out, "term", core->term, "The current term.");
    single(out, "commit_index", core->commit, "The last entry that this node knows to be committed.");
    single(out, "applied_index", core->applied, "The last entry that this node has applied.");
    single(out, "members", status->members.count, "Members, including learners.");
    single(out, "is_learner",
           dgraft_members_find(&status->members, core->self) != NULL &&
               !dgraft_node_set_has(core->membership.voters | core->membership.outgoing, core->self),
           "1 if this node is a member that does not vote.");
    single(out, "voters", dgraft_node_set_count(core->membership.voters), "Members that vote.");
    begin(out, "survivable_failures", "Further voters that may fail; negative: no majority. The leader knows best.");
    open_sample(out, "");
    put(out, "} %d\n", survivable_failures(status));
}

static void write_contacts(struct writer *out, const struct metrics_source *source)
{
    const struct dgraft_driver_status *status = source->status;
    begin(out, "peer_silent", "1 if this node has not heard a peer for seconds.");
    for (uint32_t i = 0; i < status->members.count; i++) {
        const dgraft_node_id id = status->members.items[i].id;
        if (id != out->node) {
            set_peer(out, id);
            sample(out, dgraft_node_set_has(status->silent, id));
        }
    }

    begin(out, "peer_last_contact_seconds", "Time since this node last heard a peer, if it ever has.");
    for (uint32_t i = 0; i < status->members.count; i++) {
        if (status->heard_at_ns[i] != 0) {
            set_peer(out, status->members.items[i].id);
            sample_seconds(out, status->heard_at_ns[i], source->now_ns);
        }
    }
}

static void write_peers(struct writer *out, const struct metrics_source *source)
{
    const struct dgraft_core_status *core = &source->status->core;
    const struct dgraft_peer_status *const end = core->peers + core->peer_count;
    const bool leads = core->role == DGRAFT_ROLE_LEADER;

    begin(out, "peer_lag_entries", "Entries of the leader's log that a peer has not stored. Only on the leader.");
    for (const struct dgraft_peer_status *peer = core->peers; leads && peer < end; peer++) {
        set_peer(out, peer->id);
        sample(out, core->last.index > peer->match ? core->last.index - peer->match : 0);
    }

    begin_typed(out, "peer_round_trip_seconds", "histogram",
                "Time from a heartbeat to its answer, while this node leads.");
    for (const struct dgraft_peer_status *peer = core->peers; peer < end; peer++) {
        set_peer(out, peer->id);
        sample_histogram(out, &source->recorded->round_trips[peer->id]);
    }
}

static void write_traffic(struct writer *out, const struct metrics_source *source)
{
    static const char *const outcomes[] = {[DGRAFT_PROPOSAL_COMMITTED] = "committed",
                                           [DGRAFT_PROPOSAL_REFUSED] = "refused",
                                           [DGRAFT_PROPOSAL_UNKNOWN] = "unknown",
                                           [DGRAFT_PROPOSAL_NO_SESSION] = "no_session",
                                           [DGRAFT_PROPOSAL_FORGOTTEN] = "forgotten"};
    begin(out, "proposals_total", "Proposals that were made on this node and have ended, forwarded ones included.");
    for (unsigned fate = DGRAFT_PROPOSAL_COMMITTED; fate <= DGRAFT_PROPOSAL_FORGOTTEN; fate++) {
        sample_with(out, "outcome", outcomes[fate], atomic_load(&source->recorded->proposals[fate]));
    }

    single(out, "applied_bytes_total", atomic_load(&source->recorded->applied_bytes),
           "Bytes of the commands that this node has applied.");
    const struct dgraft_core_status *core = &source->status->core;
    single(out, "uncommitted_bytes", core->role == DGRAFT_ROLE_LEADER ? core->uncommitted_bytes : 0,
           "Bytes of the commands that this leader has yet to commit.");

    const uint64_t calls = atomic_load(&source->recorded->calls);
    single(out, "calls_under_way",
           calls != 0 ? calls : source->status->proposals_waiting + source->status->reads_waiting,
           "Calls of replica.h, or else proposals and reads, that have begun on this node and have not ended.");
    begin(out, "refused_frames_total", "Frames and datagrams that this node dropped.");
    for (unsigned reason = DGRAFT_ACCEPT + 1; reason < DGRAFT_REFUSAL_TOTAL; reason++) {
        sample_with(out, "reason", dgraft_refusal_name((enum dgraft_refusal)reason), source->status->refused[reason]);
    }
}

static void write_callers(struct writer *out, const struct metrics *recorded)
{
    static const char *const kinds[CALLER_KINDS] = {"open", "close", "submit", "query"};
    static const char *const outcomes[CALLER_OUTCOMES] = {"done", "refused", "busy"};
    begin(out, "caller_requests_total", "Callers' requests that this node has answered. Busy ones are tried again.");
    for (unsigned kind = 0; kind < CALLER_KINDS; kind++) {
        for (unsigned outcome = 0; outcome < CALLER_OUTCOMES; outcome++) {
            (void)snprintf(out->label, sizeof out->label, ",kind=\"%s\",outcome=\"%s\"", kinds[kind],
                           outcomes[outcome]);
            sample(out, atomic_load(&recorded->caller_requests[kind][outcome]));
        }
    }

    single(out, "caller_sessions", atomic_load(&recorded->caller_sessions), "Callers' sessions that are open.");
    single(out, "caller_evictions_total", atomic_load(&recorded->caller_evictions),
           "Idle sessions of callers that this node has closed to admit new ones.");
    single(out, "caller_questions_waiting", atomic_load(&recorded->queries_waiting),
           "Queries that `query` has postponed, and that this leader keeps.");
}

static void write_storage(struct writer *out, const struct metrics_source *source)
{
    const struct dgraft_driver_status *status = source->status;
    if (source->usage.known) {
        single(out, "disk_used_bytes", source->usage.used_bytes, "Disk space that this node's directory takes.");
        single(out, "disk_free_bytes", source->usage.free_bytes, "Free space on the directory's file system.");
    }
    if (source->usage.snapshot_wall_ns != 0) {
        begin(out, "snapshot_age_seconds", "Time since the newest snapshot was stored, if there is one.");
        sample_seconds(out, source->usage.snapshot_wall_ns, source->wall_ns);
    }

    begin(out, "disk_wait_seconds", "For how long the write in progress has been waiting for the disk.");
    sample_seconds(out, 0, status->disk_wait_ns);
    single(out, "snapshots_total", status->snapshots.made, "Snapshots that this node made.");
    single(out, "snapshot_failures_total", status->snapshots.failed, "Failed attempts to make or receive a snapshot.");
    begin(out, "damage_found_total", "How often damage was found: by opening the directory, or by scrubbing it.");
    sample_with(out, "source", "open", atomic_load(&source->recorded->damaged_openings));
    sample_with(out, "source", "scrub", status->scrub_found);
}

/* Span 0 is the one after the last gap, and ends now. */
static void write_history(struct writer *out, const struct metrics_source *source)
{
    const struct dgraft_driver_status *status = source->status;
    const struct dgraft_history_spans *earlier = &status->earlier_history;
    begin(out, "history_wanted_seconds", "For how long this node is set to keep its log.");
    sample_seconds(out, 0, status->keep_log_ns);
    begin(out, "history_missing_seconds", "For how much of that time this node has no log.");
    sample_seconds(out, 0, status->history_missing_ns);
    begin(out, "history_time_seconds", "When each unbroken span of its log begins and ends, since 1970.");
    for (uint32_t age = 0; status->keep_log_ns != 0 && age <= earlier->count; age++) {
        const struct dgraft_history_span span =
            age > 0 ? earlier->items[earlier->count - age]
                    : (struct dgraft_history_span){.first_wall_ns = status->history.wall_ns,
                                                   .last_wall_ns = source->wall_ns};
        (void)snprintf(out->label, sizeof out->label, ",span=\"%u\",bound=\"begin\"", age);
        sample_seconds(out, 0, span.first_wall_ns);
        (void)snprintf(out->label, sizeof out->label, ",span=\"%u\",bound=\"end\"", age);
        sample_seconds(out, 0, span.last_wall_ns);
    }
}

static void write_faults(struct writer *out, const struct dgraft_driver_status *status)
{
    const bool lacks_room =
        status->waits_for_room ? status->poisoned_why.code == DGRAFT_STATUS_FULL : status->lacks_room;
    begin(out, "fault", "1 while this node has the fault. Its log and its status name the remedy.");
    sample_with(out, "fault", "poisoned", status->poisoned);
    sample_with(out, "fault", "files_lost", status->files_lost);
    sample_with(out, "fault", "disk_full", lacks_room || status->room_is_short);
    sample_with(out, "fault", "disk_slow", status->core.disk_alarm && !status->lacks_room);
    sample_with(out, "fault", "damaged", status->core.repairing);
    sample_with(out, "fault", "recovering", status->core.recovering);
    sample_with(out, "fault", "snapshot_failed", status->snapshot_failed);
    sample_with(out, "fault", "foreign_member", status->strangers != 0);
    sample_with(out, "fault", "disk_replaced", status->remembered_by != 0);
    sample_with(out, "fault", "state_differs",
                status->comparison.states.members != 0 || status->comparison.disputed_by != 0 ||
                    (status->wrong_from != 0 && status->comparison.load_differs == 0));
    sample_with(out, "fault", "load_differs", status->comparison.load_differs != 0);
    sample_with(out, "fault", "too_old", status->too_old);
}

static void write_comparison(struct writer *out, const struct dgraft_comparison *comparison)
{
    single(out, "compared_index", comparison->compared, "The last entry at which this node was compared with another.");
    begin(out, "difference_first_index", "The first of the entries in which members began to differ; 0: they agree.");
    sample_with(out, "of", "state", comparison->states.first);
    sample_with(out, "of", "results", comparison->results.first);
    begin(out, "difference_last_index", "The last of the entries in which members began to differ; 0: they agree.");
    sample_with(out, "of", "state", comparison->states.last);
    sample_with(out, "of", "results", comparison->results.last);
    begin(out, "in_minority", "1 if this node differs from a majority of the members.");
    sample_with(out, "of", "state", dgraft_node_set_has(comparison->states.minority, out->node));
    sample_with(out, "of", "results", dgraft_node_set_has(comparison->results.minority, out->node));
}

static void write_log(struct writer *out, const struct dgraft_driver_status *status)
{
    single(out, "commands_version", status->version, "The version of the cluster's commands.");
    single(out, "commands_version_understood", status->own_version, "The newest version that this node understands.");
    begin(out, "log_time_ahead_seconds", "How far the log's time is ahead of this node's clock.");
    sample_seconds(out, 0, status->log_time_ahead_ns);
}

size_t dgraft_metrics_write(const struct metrics_source *source, char *text, size_t text_bytes)
{
    struct writer out = {.capacity = text_bytes, .node = source->status->identity.node};
    out.text = text;
    write_identity(&out, source);
    write_consensus(&out, source);
    write_faults(&out, source->status);
    write_comparison(&out, &source->status->comparison);
    write_log(&out, source->status);
    write_traffic(&out, source);
    write_callers(&out, source->recorded);
    write_storage(&out, source);
    write_history(&out, source);
    write_durations(&out, source->recorded);
    write_callbacks(&out, source->recorded);
    write_processor(&out, source);
    write_contacts(&out, source);
    write_peers(&out, source);
    return out.length;
}
