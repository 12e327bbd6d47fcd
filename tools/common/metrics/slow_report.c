/* Writes the figures and the slowest stage, for people and as JSON (slow.h). */
#include "slow.h"
#include "tools/common/status/status_line.h"

#define VERDICT_BYTES 512u

#define NOTICEABLE_RATE 1000 /* bytes a second */

struct figure_text {
    char text[32];
};

const char *slow_stage_name(enum slow_stage stage)
{
    static const char *const names[] = {[SLOW_STAGE_UNKNOWN] = "unknown",     [SLOW_STAGE_IDLE] = "idle",
                                        [SLOW_STAGE_QUICK] = "quick",         [SLOW_STAGE_SNAPSHOT] = "snapshot",
                                        [SLOW_STAGE_CALLBACK] = "callback",   [SLOW_STAGE_LOSS] = "loss",
                                        [SLOW_STAGE_DISK] = "disk",           [SLOW_STAGE_NETWORK] = "network",
                                        [SLOW_STAGE_TOKEN] = "write_token",   [SLOW_STAGE_UNEXPLAINED] = "unexplained",
                                        [SLOW_STAGE_PROCESSOR] = "processor", [SLOW_STAGE_BANDWIDTH] = "bandwidth"};
    return names[stage];
}

static struct figure_text format_figure(double value, int decimals, const char *unit)
{
    struct figure_text out;
    if (value < 0) {
        (void)snprintf(out.text, sizeof out.text, "%s", value < SLOW_NONE ? "?" : "-");
    } else {
        (void)snprintf(out.text, sizeof out.text, "%.*f%s", decimals, value, unit);
    }
    return out;
}

static struct figure_text format_time(double seconds)
{
    return format_figure(seconds < 0 ? seconds : 1000 * seconds, seconds < 0.00995 ? 1 : 0, " ms");
}

static struct figure_text format_share(double share)
{
    return format_figure(share < 0 ? share : 100 * share, 0, "%");
}

static struct figure_text format_bytes(double bytes)
{
    if (bytes >= 1e6) {
        return format_figure(bytes / 1e6, 1, " MB");
    }
    return format_figure(bytes / 1e3, 0, " kB");
}

static double bytes_per_second(const struct slow_figures *figures)
{
    return figures->bytes >= 0 && figures->seconds > 0 ? figures->bytes / figures->seconds : SLOW_UNKNOWN;
}

static void add_command_rate(struct line *line, const struct slow_figures *figures)
{
    const double rate = bytes_per_second(figures);
    if (rate >= NOTICEABLE_RATE) {
        line_add(line, "; commands add up to %s a second for each follower", format_bytes(rate).text);
    }
    if (figures->entries < 1 && slow_sends_bulk(figures)) {
        line_add(line, "; %s of commands are still on their way", format_bytes(figures->uncommitted_bytes).text);
    }
}

static void add_starved(struct line *line, const struct slow_figures *figures, dgraft_node_id id)
{
    line_add(line, "the processor of node %u, which does not get to run up to %s of the time", id,
             format_share(slow_member_of(figures, id)->late_share).text);
}

static void add_callback(struct line *line, const struct slow_verdict *verdict)
{
    if (verdict->callback == SLOW_CALLBACKS) {
        line_add(line, "a callback on node %u, which has not returned for seconds", verdict->member);
        return;
    }

    if (verdict->callback == SLOW_DISPATCH) {
        line_add(line, "the event loop on node %u, which is late to call dgraft_replica_dispatch %s of the time",
                 verdict->member, format_share(verdict->share).text);
        return;
    }

    line_add(line, "`%s` on node %u, ", slow_callback_name(verdict->callback), verdict->member);
    if (verdict->time_s > 0) {
        line_add(line, "%s a %s", format_time(verdict->time_s).text,
                 verdict->callback == SLOW_APPLY ? "batch" : "call");
    } else {
        line_add(line, "%s of the time", format_share(verdict->share).text);
    }
}

static void add_transfer(struct line *line, const struct slow_figures *figures, dgraft_node_id successor)
{
    line_add(line, "; try `raftctl transfer %u`", successor);
    if (dgraft_leaders_rank(&figures->leaders, figures->leader) < dgraft_leaders_rank(&figures->leaders, successor)) {
        line_add(line, ", and change the option `leaders`, which would move the leadership back");
    }
}

static void add_network(struct line *line, const struct slow_figures *figures, const struct slow_verdict *verdict)
{
    line_add(line, "the network between node %u and node %u, %s a round trip", figures->leader, verdict->member,
             format_time(verdict->time_s).text);
}

static void add_loss(struct line *line, const struct slow_figures *figures, const struct slow_verdict *verdict)
{
    line_add(line, "loss or bandwidth in ");
    if (verdict->member == 0) {
        line_add(line, "the network from node %u to its followers, %s a commit", figures->leader,
                 format_time(verdict->time_s).text);
        return;
    }

    add_network(line, figures, verdict);
    line_add(line, " but under %s at best; busy processors can look the same",
             format_time(slow_member_of(figures, verdict->member)->quickest_s).text);
}

static void add_stage(struct line *line, const struct slow_figures *figures, const struct slow_verdict *verdict)
{
    switch (verdict->stage) {
    case SLOW_STAGE_UNKNOWN:
        line_add(line, "unknown, because %s",
                 figures->leader == 0 ? "no leader answers" : "the leader's figures are missing");
        break;
    case SLOW_STAGE_IDLE:
        line_add(line, "unknown, because there was no traffic to the log: nothing was written");
        if (verdict->member != 0) {
            line_add(line, "; any reads wait for ");
            add_network(line, figures, verdict);
        }
        break;
    case SLOW_STAGE_QUICK:
        line_add(line, "nothing stands out, and entries take less than 10 ms");
        break;
    case SLOW_STAGE_SNAPSHOT:
        line_add(line,
                 "the snapshot that node %u waits for, to shorten a full log there or on other members; larger volumes "
                 "avoid that",
                 verdict->member);
        break;
    case SLOW_STAGE_PROCESSOR:
        add_starved(line, figures, verdict->member);
        line_add(line, "; check its CPU limit, and the load on its host");
        if (slow_sends_bulk(figures)) {
            add_command_rate(line, figures);
        }
        break;
    case SLOW_STAGE_CALLBACK:
        add_callback(line, verdict);
        break;
    case SLOW_STAGE_BANDWIDTH:
        line_add(line, "the bandwidth from node %u", figures->leader);
        if (verdict->time_s > 0) {
            line_add(line, ", %s a commit", format_time(verdict->time_s).text);
        }
        add_command_rate(line, figures);
        line_add(line, "; if the links can carry more, check them for drops");
        break;
    case SLOW_STAGE_LOSS:
        add_loss(line, figures, verdict);
        add_command_rate(line, figures);
        break;
    case SLOW_STAGE_DISK:
        line_add(line, "the disk of node %u, %s a sync", verdict->member, format_time(verdict->time_s).text);
        break;
    case SLOW_STAGE_NETWORK:
        add_network(line, figures, verdict);
        add_command_rate(line, figures);
        break;
    case SLOW_STAGE_TOKEN:
        break;
    case SLOW_STAGE_UNEXPLAINED:
        line_add(
            line,
            "no single stage explains the wait; the network may lose datagrams, or the processors may be overloaded");
        break;
    }
}

void slow_verdict_text(const struct slow_figures *figures, const struct slow_verdict *verdict, char *text,
                       size_t text_bytes)
{
    struct line line = {.text = text, .capacity = text_bytes};
    text[0] = '\0';
    add_stage(&line, figures, verdict);
    if (verdict->successor != 0) {
        add_transfer(&line, figures, verdict->successor);
    }
    if (verdict->starved != 0 && verdict->stage != SLOW_STAGE_PROCESSOR) {
        line_add(&line, "; also ");
        add_starved(&line, figures, verdict->starved);
    }
    if (verdict->token_waits != 0) {
        line_add(&line, "%swriters on ", verdict->stage == SLOW_STAGE_TOKEN ? "" : "; ");
        line_add_nodes(&line, verdict->token_waits);
        line_add(&line, " wait for the write token");
    }

    const bool may_hide_cause = verdict->stage == SLOW_STAGE_IDLE || verdict->stage == SLOW_STAGE_QUICK ||
                                verdict->stage == SLOW_STAGE_UNEXPLAINED || verdict->stage == SLOW_STAGE_NETWORK ||
                                verdict->stage == SLOW_STAGE_LOSS || verdict->stage == SLOW_STAGE_BANDWIDTH;
    if (may_hide_cause && verdict->unmeasured != 0) {
        line_add(&line, "; figures of ");
        line_add_nodes(&line, verdict->unmeasured);
        line_add(&line, " are missing");
    }
}

static const char *role_of(const struct slow_figures *figures, const struct slow_member *member)
{
    if (member->id == figures->leader) {
        return "leader";
    }
    return member->votes ? "follower" : "learner";
}

void slow_print(const struct slow_figures *figures, FILE *stream)
{
    (void)fprintf(stream, "in %.0f s: %s entries", figures->seconds, format_figure(figures->entries, 0, "").text);
    if (figures->entries > 0) {
        (void)fprintf(stream, ", committed after %s, applied after %s", format_time(figures->commit_s).text,
                      format_time(figures->applied_s).text);
    }

    (void)fputs("\nnode  role          sync   network  apply accept  query   look   save   queue   late\n", stream);
    for (const struct slow_member *member = figures->members; member < figures->members + figures->count; member++) {
        (void)fprintf(stream, "%4u  %-8s %9s %9s", member->id, role_of(figures, member),
                      format_time(member->sync_s).text, format_time(member->round_trip_s).text);
        for (enum slow_callback callback = 0; callback < SLOW_DISPATCH; callback++) {
            (void)fprintf(stream, " %6s", format_share(member->shares[callback]).text);
        }
        (void)fprintf(stream, " %7s %6s\n", format_figure(member->queue, 0, "").text,
                      format_share(member->late_share).text);
    }

    char text[VERDICT_BYTES];
    const struct slow_verdict verdict = slow_judge(figures);
    slow_verdict_text(figures, &verdict, text, sizeof text);
    (void)fprintf(stream, "slowest: %s\n", text);
}

static json_t *real_json(double value, double factor)
{
    return value >= 0 ? json_real(value * factor) : json_null();
}

static json_t *count_json(double value)
{
    return value >= 0 ? json_integer((json_int_t)value) : json_null();
}

static json_t *id_json(dgraft_node_id id)
{
    return id != 0 ? json_integer(id) : json_null();
}

static json_t *member_json(const struct slow_figures *figures, const struct slow_member *member)
{
    json_t *shares = json_object();
    for (enum slow_callback callback = 0; callback < SLOW_CALLBACKS; callback++) {
        (void)json_object_set_new(shares, slow_callback_name(callback), real_json(member->shares[callback], 1));
    }
    return json_pack("{so ss so so so so so so}", "node", id_json(member->id), "role", role_of(figures, member),
                     "sync_ms", real_json(member->sync_s, 1000), "network_ms", real_json(member->round_trip_s, 1000),
                     "callbacks", shares, "token_wait", real_json(member->token_share, 1), "queue",
                     count_json(member->queue), "late", real_json(member->late_share, 1));
}

json_t *slow_json(const struct slow_figures *figures)
{
    char text[VERDICT_BYTES];
    const struct slow_verdict verdict = slow_judge(figures);
    slow_verdict_text(figures, &verdict, text, sizeof text);

    json_t *members = json_array();
    for (unsigned i = 0; i < figures->count; i++) {
        (void)json_array_append_new(members, member_json(figures, &figures->members[i]));
    }
    return json_pack("{ss so ss? ss so so so so so so}", "stage", slow_stage_name(verdict.stage), "member",
                     id_json(verdict.member), "callback",
                     verdict.callback != SLOW_CALLBACKS ? slow_callback_name(verdict.callback) : NULL, "text", text,
                     "seconds", real_json(figures->seconds, 1), "entries", count_json(figures->entries), "commit_ms",
                     real_json(figures->commit_s, 1000), "applied_ms", real_json(figures->applied_s, 1000), "members",
                     members, "bytes_per_second", real_json(bytes_per_second(figures), 1));
}
