/* The options with their defaults, the node's identity, the time, and logging (base.h). */
#include "base.h"
#include "node/directory/marker_files.h"
#include "node/state/machine_stream.h"
#include "wire/posix/min_max.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/random.h>

#define ARENA_CHUNK_MIN (64u * 1024)
#define ARENA_CHUNK_MAX (256u * 1024)

size_t dgraft_base_chunk_bytes(const struct base *base)
{
    const size_t fitting = base->options.cache_bytes_max / 4;
    return fitting < ARENA_CHUNK_MIN ? ARENA_CHUNK_MIN : dgraft_min_size(ARENA_CHUNK_MAX, fitting);
}

/* Peers ignore messages with a number that they have already seen, so each start needs other numbers. */
static uint64_t draw_seed(dgraft_time_ns now_ns)
{
    uint64_t seed = 0;
    const ssize_t drawn = getrandom(&seed, sizeof seed, 0);
    return drawn == (ssize_t)sizeof seed ? seed : now_ns;
}

static void defaults(struct base *base, dgraft_time_ns now_ns)
{
    struct dgraft_driver_options *options = &base->options;

    /* Limit the bytes in flight to a peer to half of its receive buffer, which is assumed to be as large as ours. */
    struct dgraft_transport_stats stats = {0};
    options->transport->ops->stats(options->transport, &stats);
    if (stats.receive_buffer_bytes != 0 && options->core.inflight_bytes_max > stats.receive_buffer_bytes / 2) {
        options->core.inflight_bytes_max = stats.receive_buffer_bytes / 2;
    }

    uint32_t in_flight = options->transport->on_way_max;

    /* One half is for appends, because heartbeats, votes and answers need places, too. */
    if (in_flight != 0 && options->core.inflight_max > (in_flight + 1) / 2) {
        options->core.inflight_max = (in_flight + 1) / 2;
    }
    if (options->cache_bytes_max == 0) {
        options->cache_bytes_max = 16u * 1024 * 1024;
    }
    if (options->small_bytes == 0) {
        options->small_bytes = 1024;
    }
    if (options->fragment_seed == 0) {
        options->fragment_seed = draw_seed(now_ns);
    }
    if (options->proposals_max == 0) {
        options->proposals_max = 65536;
    }

    /* A small payload and its header must fit into a chunk of the record arena. */
    const size_t small_max = dgraft_base_chunk_bytes(base) / 4;
    if (options->small_bytes > small_max) {
        options->small_bytes = small_max;
    }
    options->storage.runs_max = dgraft_config_runs(&options->core);
}

void dgraft_base_open(struct base *base, const struct dgraft_driver_options *options, dgraft_time_ns now_ns,
                      struct dgraft_driver *driver)
{
    *base = (struct base){.options = *options, .driver = driver, .identity.node = options->core.self, .now_ns = now_ns};
    base->options.addresses = NULL; /* these are borrowed for the call */
    base->options.leaders = NULL;
    dgraft_marker_path(options->fs, options->directory, base->path);
    defaults(base, now_ns);
    base->opened_at_ns = now_ns;
}

void dgraft_base_set_core(struct base *base, const struct dgraft_core *core)
{
    base->core = core;
}

dgraft_term dgraft_base_commit_term(const struct base *base)
{
    struct dgraft_core_status core;
    dgraft_core_status(base->core, &core);
    return core.commit == core.compacted.index ? core.compacted.term : dgraft_core_term_at(base->core, core.commit);
}

void dgraft_base_load_identity(struct base *base, const struct dgraft_found *found)
{
    base->identity = found->identity;
    base->generation = found->generation;
}

void dgraft_base_draw_successor(struct base *base)
{
    base->options.storage.successor = base->options.storage.successor * UINT64_C(6364136223846793005) | 1;
}

void dgraft_base_reset(struct base *base)
{
    base->leads = false;
    dgraft_metrics_forget_appends(&base->metrics);
    dgraft_health_reset(base);
}

void dgraft_base_begin_closing(struct base *base)
{
    base->closing = true;
}

void dgraft_base_set_time(struct base *base, dgraft_time_ns now_ns, uint64_t wall_ns)
{
    if (now_ns >= base->now_ns + base->options.core.election_timeout_ns / 2) {
        base->gap_ns = now_ns - base->now_ns;
        base->gap_ended_at_ns = now_ns;
    }

    base->now_ns = dgraft_max(now_ns, base->now_ns);
    base->wall_ns = wall_ns;
    atomic_store_explicit(&base->health.turn_began_ns, base->now_ns, memory_order_relaxed);
    if (base->turns++ == 0) {
        atomic_store(&base->metrics.start_wall_ns, wall_ns);
    }
}

void dgraft_base_begin_turn(struct base *base)
{
    atomic_store_explicit(&base->calls.thread, (uintptr_t)pthread_self(), memory_order_relaxed);
    base->turn_requested = false;
}

void dgraft_base_end_turn(struct base *base)
{
    atomic_store_explicit(&base->calls.thread, 0, memory_order_relaxed);
}

void dgraft_base_take_notice(struct base *base, const struct dgraft_action_notice *notice)
{
    dgraft_metrics_take_notice(&base->metrics, base->core, notice, base->now_ns);
    if (notice->kind == DGRAFT_NOTICE_ROLE) {
        base->leads = notice->after == DGRAFT_ROLE_LEADER;
    } else if (notice->kind == DGRAFT_NOTICE_TERM) {
        base->term = notice->after;
    } else if (notice->kind == DGRAFT_NOTICE_COMMIT) {
        base->commit = notice->after;
    }
}

void dgraft_base_set_commit(struct base *base, dgraft_index commit)
{
    base->commit = commit;
    atomic_store(&base->calls.commit, commit);
}

void dgraft_base_vlog(struct base *base, enum dgraft_log_level level, const char *format, va_list arguments)
{
    char text[1024];
    dgraft_base_note_change(base); /* routine is not worth a line */
    if (base->options.sink.log != NULL) {
        (void)vsnprintf(text, sizeof text, format, arguments);
        dgraft_base_call_log(base, level, text);
    }
}

void dgraft_base_log(struct base *base, enum dgraft_log_level level, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    dgraft_base_vlog(base, level, format, arguments);
    va_end(arguments);
}

const char *dgraft_nodes_text(dgraft_node_set nodes, char text[NODES_TEXT_BYTES])
{
    size_t used = (size_t)snprintf(text, NODES_TEXT_BYTES, "node%s ", dgraft_node_set_count(nodes) > 1 ? "s" : "");
    for (; nodes != 0 && used < NODES_TEXT_BYTES; nodes &= nodes - 1) {
        const uint32_t left = dgraft_node_set_count(nodes) - 1;
        const char *separator = left > 1 ? ", " : left == 1 ? " and " : "";
        used += (size_t)snprintf(text + used, NODES_TEXT_BYTES - used, "%u%s", dgraft_node_set_first(nodes), separator);
    }
    return text;
}

dgraft_time_ns dgraft_base_clock_ns(const struct base *base)
{
    return base->options.clock != NULL ? base->options.clock(base->options.clock_context) : 0;
}

void dgraft_base_time_callback(struct base *base, enum callback_kind kind, dgraft_time_ns began_ns)
{
    dgraft_metrics_time_callback(&base->metrics, kind, dgraft_base_machine_clock_ns(base) - began_ns);
}

struct dgraft_frame_header dgraft_base_frame_header(const struct base *base, dgraft_node_set to)
{
    return (struct dgraft_frame_header){.cluster = base->identity.cluster,
                                        .group = base->identity.group,
                                        .from = base->identity.node,
                                        .to = to,
                                        .store = base->identity.store,
                                        .generation = base->generation};
}

size_t dgraft_base_encode_news(const struct base *base, dgraft_node_set to, uint8_t *frames)
{
    const struct dgraft_frame_header header = dgraft_base_frame_header(base, to);
    const struct dgraft_consent clock = {.kind = DGRAFT_CONSENT_CLOCK, .snapshot = base->wall_ns};
    const struct dgraft_consent commit = {.kind = DGRAFT_CONSENT_COMMIT, .snapshot = base->commit};
    const size_t bytes = dgraft_frame_encode_consent(&header, &clock, frames);
    return bytes + dgraft_frame_encode_consent(&header, &commit, frames + bytes);
}

const char *dgraft_base_check(const struct base *base, const struct dgraft_core_status *core)
{
    if (base->commit != core->commit || base->leads != (core->role == DGRAFT_ROLE_LEADER)) {
        return "base has the core's commit index and role";
    }
    return NULL;
}
