/* What servers say about themselves, as raftctl status reads, judges and prints it: any JSON and what is none. Input:
 * up to four texts with a zero between them, one for each server. What the first two said counts as an earlier look,
 * too.
 */
#include "tests/fuzz/support/exact_copy.h"
#include "tests/fuzz/support/printable_stream.h"
#include "tools/common/http/http_state.h"
#include "tools/common/metrics/slow.h"
#include "tools/common/status/status_verdict.h"

#include <stdlib.h>
#include <string.h>

enum { SERVERS = 4, VERDICT_BYTES = 512 };

static const char *const servers[SERVERS] = {"127.0.0.1:7001", "127.0.0.1:7002", "[::1]:7003", "host.example:7004"};

static void require(bool holds)
{
    if (!holds) {
        abort();
    }
}

/* Reads one text as raftctl does: whatever is no object is no answer. */
static json_t *answer_json(const uint8_t *text, size_t size)
{
    char *exact = exact_copy(text, size);
    json_t *json = size == 0 ? NULL : json_loadb(exact, size, JSON_REJECT_DUPLICATES, NULL);
    free(exact);
    if (!json_is_object(json)) {
        json_decref(json);
        return NULL;
    }
    return json;
}

/* Makes what the web page shows. */
static void make_page(const struct status_view *view, struct status_judgement *judged, dgraft_node_id alone)
{
    if (judged->best != NULL) {
        json_t *members = http_members_json(view, judged, alone);
        http_members_mark_down(members);
        json_decref(members);
    }
    json_decref(http_causes_json(judged, "verdict"));

    struct slow_figures figures;
    slow_figures_take(NULL, NULL, 5, view, judged->best, &figures);
    json_decref(slow_json(&figures));
}

static void judge(const struct status_view *first, const struct status_view *view)
{
    static struct status_judgement judged;
    char *verdict = malloc(VERDICT_BYTES);
    require(verdict != NULL);
    status_judge(first, view, &judged);
    status_verdict(&judged, "why?", verdict, VERDICT_BYTES);
    const char *end = memchr(verdict, 0, VERDICT_BYTES);
    require(end != NULL && end > verdict);
    for (const char *at = verdict; at < end; at++) {
        require((unsigned char)*at >= ' ' && *at != 0x7f);
    }
    for (unsigned i = 0; i < judged.count; i++) {
        require(!judged.healthy || status_cause_severity(judged.causes[i].kind) == STATUS_NOTE);
        status_cause_text(&judged, &judged.causes[i], verdict, VERDICT_BYTES);
        require(memchr(verdict, 0, VERDICT_BYTES) != NULL);
    }
    require(!judged.healthy || (judged.led && judged.reachable == judged.members));
    make_page(view, &judged, 0);
    status_judge_node(view, 1, &judged);
    status_verdict(&judged, "why?", verdict, VERDICT_BYTES);
    require(strchr(verdict, '\n') == NULL && (!judged.healthy || judged.best->node == 1));
    make_page(view, &judged, 1);
    free(verdict);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct status_view view;
    FILE *stream = printable_stream();
    view.count = 0;
    for (size_t at = 0; at <= size && view.count < SERVERS;) {
        const uint8_t *zero = at < size ? memchr(data + at, 0, size - at) : NULL;
        const size_t end = zero == NULL ? size : (size_t)(zero - data);
        struct status_row *row = &view.rows[view.count];
        *row = (struct status_row){.server = servers[view.count], .json = answer_json(data + at, end - at)};
        status_row_read(row);
        view.count++;
        at = end + 1;
    }
    status_view_order(&view);
    struct status_view first = view;
    first.count = view.count < 2 ? view.count : 2;
    judge(&view, &view);
    judge(&first, &view);
    status_view_print(&view, stream);
    require(printable_stream_end(stream) > 0);
    for (unsigned i = 0; i < view.count; i++) {
        json_decref(view.rows[i].json);
    }
    return 0;
}
