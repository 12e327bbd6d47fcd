/* Merges two texts of any content, separated by the first zero byte. The result must read back unchanged and complete. */
#include "exact_copy.h"

#include <assert.h>
#include <http_metrics.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const char *text = (const char *)data;
    const size_t first = strnlen(text, size);
    json_t *merged = json_object();
    json_t *again = json_object();
    char *exact = exact_copy(text, first);
    (void)http_metrics_add(merged, exact, first);
    free(exact);
    if (first < size) {
        (void)http_metrics_add(merged, text + first + 1, size - first - 1);
        (void)http_metrics_add(again, text + first + 1, size - first - 1);
        (void)http_metrics_quantile(again, merged, "h", 0.5);
        (void)json_object_clear(again);
    }
    char *written = http_metrics_text(merged);
    assert(written != NULL);
    const size_t dropped = http_metrics_add(again, written, strlen(written));
    char *rewritten = http_metrics_text(again);
    assert(dropped == 0 && rewritten != NULL && strcmp(written, rewritten) == 0);
    free(written);
    free(rewritten);
    json_decref(merged);
    json_decref(again);
    return 0;
}
