#include "http_state.h"
#include "tools/common/status/status_check.h"
#include "tools/common/status/status_verdict.h"

#include <math.h>

void http_history_add(struct http_history *history, struct http_point point)
{
    const struct http_point *last = &history->points[(history->count + HTTP_HISTORY_POINTS - 1) % HTTP_HISTORY_POINTS];
    point.rate = -1;
    if (last->commit != 0 && point.commit >= last->commit && point.at_ns > last->at_ns) {
        point.rate = (double)(point.commit - last->commit) * 1e9 / (double)(point.at_ns - last->at_ns);
    }
    history->points[history->count++ % HTTP_HISTORY_POINTS] = point;
}

static json_t *measured(double value)
{
    return value >= 0 && isfinite(value) ? json_real(value) : json_null();
}

json_t *http_history_json(const struct http_history *history, dgraft_time_ns now_ns)
{
    json_t *points = json_array();
    const uint64_t first = history->count > HTTP_HISTORY_POINTS ? history->count - HTTP_HISTORY_POINTS : 0;
    for (uint64_t i = first; i < history->count; i++) {
        const struct http_point *point = &history->points[i % HTTP_HISTORY_POINTS];
        (void)json_array_append_new(
            points, json_pack("{sf sb so so so so}", "age", (double)(now_ns - point->at_ns) / 1e9, "healthy",
                              point->healthy, "rate", measured(point->rate), "p50", measured(point->p50_s), "p99",
                              measured(point->p99_s), "applied", measured(point->applied_s)));
    }
    return points;
}

/* Returns how many committed entries a member lacks: by the leader's count, if `best` leads. */
static json_t *lag_json(const struct status_row *best, const json_t *member)
{
    const uint64_t match = status_number(member, "match");
    if (best->leader != best->node || !json_is_integer(json_object_get(member, "match"))) {
        return json_null();
    }
    return json_integer(best->commit > match ? (json_int_t)(best->commit - match) : 0);
}

/* Returns why a member is not healthy, by its own word or else by that of `best`; NULL: nothing is known against it. */
static const char *fault_of(const struct status_row *best, uint64_t id, const struct status_row *row)
{
    const bool unfit = status_set_has(json_object_get(json_object_get(best->json, "health"), "unfit"), id);
    const char *fault = unfit ? "takes_no_part" : NULL;
    if (row == NULL) {
        return fault;
    }
    if (row->halted != NULL || row->recovering) {
        return "takes_no_part";
    }
    if (status_disk_hangs(row)) {
        return "disk_hangs";
    }
    return status_string(json_object_get(row->json, "health"), "cause", fault);
}

static json_t *member_json(const struct status_row *best, const json_t *member, const struct status_row *row, bool down)
{
    const json_t *status = row != NULL ? row->json : NULL;
    const uint64_t id = status_number(member, "id");
    const char *role = status_string(member, "role", NULL);

    /* A follower's times for other followers date from the last election. */
    const json_t *heard = best->leader == best->node || best->leader == id ? json_object_get(member, "heard_ms") : NULL;
    if (row != NULL && row->role != NULL && (row->leader == id || role == NULL || role[0] != 'l')) {
        role = row->role; /* but a learner stays "learner" */
    } else if (row == NULL && id == best->leader) {
        role = "leader";
    }

    return json_pack("{sI sO? ss? sb so sO? sO? sO? ss?}", "id", (json_int_t)id, "address",
                     json_object_get(member, "address"), "role", role, "down", down, "lag", lag_json(best, member),
                     "applied", json_object_get(status, "applied"), "heard_ms", heard, "version",
                     json_object_get(status, "version"), "fault", fault_of(best, id, row));
}

json_t *http_members_json(const struct status_view *view, struct status_judgement *judged, dgraft_node_id alone)
{
    const struct status_check check = {.first = view, .now = view, .out = judged};
    json_t *members = json_array();
    size_t index;
    const json_t *member;
    json_array_foreach(json_object_get(judged->best->json, "members"), index, member)
    {
        const struct status_row *row = status_row_of(&check, view, status_number(member, "id"));
        const bool down = alone != 0 ? status_flag(member, "silent") : row == NULL;
        (void)json_array_append_new(members, member_json(judged->best, member, row, down));
    }
    return members;
}

void http_members_mark_down(json_t *members)
{
    size_t index;
    const json_t *member;
    json_array_foreach(members, index, member)
    {
        (void)json_array_set_new(members, index,
                                 json_pack("{sO? sO? sb}", "id", json_object_get(member, "id"), "address",
                                           json_object_get(member, "address"), "down", true));
    }
}

json_t *http_causes_json(const struct status_judgement *judged, const char *verdict)
{
    static const char *const severities[] = {
        [STATUS_FAULT] = "fault", [STATUS_PASSING] = "passing", [STATUS_NOTE] = "note", [STATUS_CONFLICT] = "fault"};
    char text[HTTP_VERDICT_BYTES];
    json_t *causes = json_array();

    for (unsigned i = 0; i < judged->count; i++) {
        if (status_paragraph(judged, i, text, sizeof(text))) {
            (void)json_array_append_new(causes, json_pack("{ss ss}", "text", text, "severity",
                                                          severities[status_cause_severity(judged->causes[i].kind)]));
        }
    }

    if (!judged->healthy && json_array_size(causes) == 0) {
        (void)json_array_append_new(causes, json_pack("{ss ss}", "text", verdict, "severity", "fault"));
    }
    return causes;
}
