/* Merges the Prometheus texts of several nodes. The format allows a family only once, so the texts cannot be joined. */
#ifndef METRICS_MERGE_H
#define METRICS_MERGE_H

#include <jansson.h>

#define METRICS_LINE_BYTES 2048u

/* Adds a text to `families`, a JSON object: {NAME: {"help": TEXT, "type": TEXT, "samples": {SERIES: VALUE}}}. The text
 * may contain anything. Returns how many lines were dropped: those that are malformed, unterminated or not shorter than
 * METRICS_LINE_BYTES, repeat a series, or do not follow a TYPE line that agrees with the earlier texts. */
size_t metrics_merge_add(json_t *families, const char *text, size_t text_bytes);

/* Returns the families as one text, from malloc; NULL: out of memory. */
char *metrics_merge_text(json_t *families);

/* Estimates a quantile of what all nodes added to a histogram between two merges. Returns a negative number if they
 * added nothing. */
double metrics_merge_quantile(const json_t *before, const json_t *now, const char *family, double quantile);

#endif
