/* Merges two texts of any content, separated by the first zero byte. The result must read back unchanged and complete. */
#include "tests/fuzz/support/exact_copy.h"
#include "tests/fuzz/support/printable_stream.h"
#include "tools/common/metrics/metrics_merge.h"
#include "tools/common/metrics/slow.h"

#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

/* Takes the texts for two readings of three members. */
static void judge_slowness(const json_t *before, const json_t *now)
{
    static struct status_view view = {.count = 1};
    struct slow_figures figures;
    view.rows[0].json =
        json_loads("{\"node\":1,\"leader\":1,\"last\":1,\"members\":[{\"id\":1},{\"id\":2},{\"id\":3}]}", 0, NULL);
    status_row_read(&view.rows[0]);
    slow_figures_take(before, now, 5, &view, &view.rows[0], &figures);
    json_decref(view.rows[0].json);

    FILE *stream = printable_stream();
    slow_print(&figures, stream);
    json_t *json = slow_json(&figures);
    const size_t printed = printable_stream_end(stream);
    assert(json != NULL && printed > 0);
    json_decref(json);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const char *text = (const char *)data;
    const size_t first = strnlen(text, size);
    json_t *merged = json_object();
    json_t *again = json_object();
    char *exact = exact_copy(text, first);
    (void)metrics_merge_add(merged, exact, first);
    free(exact);
    if (first < size) {
        (void)metrics_merge_add(merged, text + first + 1, size - first - 1);
        (void)metrics_merge_add(again, text + first + 1, size - first - 1);
        (void)metrics_merge_quantile(again, merged, "h", 0.5);
        judge_slowness(again, merged);
        (void)json_object_clear(again);
    }
    char *written = metrics_merge_text(merged);
    assert(written != NULL);
    const size_t dropped = metrics_merge_add(again, written, strlen(written));
    char *rewritten = metrics_merge_text(again);
    assert(dropped == 0 && rewritten != NULL && strcmp(written, rewritten) == 0);
    free(written);
    free(rewritten);
    json_decref(merged);
    json_decref(again);
    return 0;
}
