/* Parses, merges and writes Prometheus' text format 0.0.4, as far as nodes use it (metrics_merge.h). Jansson's objects
 * serve as maps that keep their order, and reject keys and strings that are not UTF-8. */
#include "metrics_merge.h"

#include <math.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS      "0123456789"
#define BUCKETS_MAX 128u

struct reader {
    json_t *families;
    json_t *family; /* of the last TYPE line; NULL: samples are dropped */
    char name[METRICS_LINE_BYTES];
};

/* Returns the length of the name at the start of a text; 0 if it begins otherwise. */
static size_t name_length(const char *text)
{
    if (strspn(text, DIGITS) > 0 || strncmp(text, "__", 2) == 0) {
        return 0;
    }
    return strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_" DIGITS);
}

/* Returns the first unescaped `end` of a text; NULL if it is missing, or an invalid escape comes first. */
static const char *skip_escaped(const char *text, char end)
{
    for (; *text != end; text++) {
        if (*text == '\0') {
            return NULL;
        }
        if (*text == '\\') {
            text++;
            if (*text != '\\' && *text != 'n' && !(*text == '"' && end == '"')) {
                return NULL;
            }
        }
    }
    return text;
}

/* Returns the end of {name="value",...}; NULL: it is malformed, or repeats a name. */
static const char *skip_labels(const char *text)
{
    json_t *names = json_object();
    do {
        const char *name = text + 1;
        const size_t length = name_length(name);
        const bool valid = length > 0 && strncmp(name + length, "=\"", 2) == 0 &&
                           json_object_getn(names, name, length) == NULL &&
                           json_object_setn_new(names, name, length, json_null()) == 0;
        text = valid ? skip_escaped(name + length + 2, '"') : NULL;
    } while (text != NULL && *++text == ',');
    json_decref(names);
    return text != NULL && *text == '}' ? text + 1 : NULL;
}

static bool is_value(const char *text)
{
    char *end = NULL;
    if (strcmp(text, "NaN") == 0 || strcmp(text, "+Inf") == 0 || strcmp(text, "-Inf") == 0) {
        return true;
    }
    const double value = strtod(text, &end);
    return isfinite(value) && end != text && *end == '\0' && text[strspn(text, DIGITS "+-.eE")] == '\0';
}

static const char *field_of(const json_t *family, const char *name)
{
    return json_string_value(json_object_get(family, name));
}

/* Returns whether a sample's name belongs to the current family. */
static bool is_of_family(const struct reader *reader, const char *name, size_t length)
{
    static const char *const suffixes[] = {"_bucket", "_sum", "_count"};
    const size_t stem = strlen(reader->name);
    if (reader->family == NULL || strncmp(name, reader->name, stem) != 0) {
        return false;
    }
    if (strcmp(field_of(reader->family, "type"), "histogram") != 0) {
        return length == stem;
    }

    for (size_t i = 0; i < sizeof(suffixes) / sizeof(suffixes[0]); i++) {
        if (length == stem + strlen(suffixes[i]) && strncmp(name + stem, suffixes[i], length - stem) == 0) {
            return true;
        }
    }
    return false;
}

static bool read_sample(const struct reader *reader, const char *line)
{
    const size_t length = name_length(line);
    const char *end = line[length] == '{' ? skip_labels(line + length) : line + length;
    if (end == NULL || *end != ' ' || !is_value(end + 1) || !is_of_family(reader, line, length)) {
        return false;
    }
    json_t *samples = json_object_get(reader->family, "samples");
    return json_object_getn(samples, line, (size_t)(end - line)) == NULL &&
           json_object_setn_new(samples, line, (size_t)(end - line), json_string(end + 1)) == 0;
}

/* Reads "NAME VALUE" into a field of the family, unless an earlier text has set it. Returns the family; NULL: the line
 * is malformed. */
static json_t *read_field(json_t *families, const char *field, const char *text)
{
    const size_t length = name_length(text);
    if (length == 0 || text[length] != ' ' || skip_escaped(text + length, '\0') == NULL) {
        return NULL;
    }
    if (json_object_getn(families, text, length) == NULL) {
        (void)json_object_setn_new(families, text, length, json_pack("{s{}}", "samples"));
    }

    json_t *family = json_object_getn(families, text, length);
    if (field_of(family, field) == NULL && json_object_set_new(family, field, json_string(text + length + 1)) != 0) {
        return NULL;
    }
    return family;
}

static bool read_type(struct reader *reader, const char *text)
{
    const size_t length = name_length(text);
    const char *type = text + length;
    const bool known = strcmp(type, " counter") == 0 || strcmp(type, " gauge") == 0 || strcmp(type, " histogram") == 0;
    json_t *family = known ? read_field(reader->families, "type", text) : NULL;
    reader->family = family != NULL && strcmp(field_of(family, "type"), type + 1) == 0 ? family : NULL;
    memcpy(reader->name, text, length);
    reader->name[length] = '\0';
    return reader->family != NULL;
}

static bool read_line(struct reader *reader, const char *text, size_t size)
{
    char line[METRICS_LINE_BYTES] = "";
    if (size >= sizeof(line) || memchr(text, '\0', size) != NULL) {
        return false;
    }

    memcpy(line, text, size);
    if (strncmp(line, "# HELP ", 7) == 0) {
        return read_field(reader->families, "help", line + 7) != NULL;
    }
    if (strncmp(line, "# TYPE ", 7) == 0) {
        return read_type(reader, line + 7);
    }
    return line[0] == '\0' || line[0] == '#' || read_sample(reader, line);
}

size_t metrics_merge_add(json_t *families, const char *text, size_t text_bytes)
{
    struct reader reader = {.families = families};
    size_t dropped = 0;
    while (text_bytes > 0) {
        const char *end = memchr(text, '\n', text_bytes);
        if (end == NULL) {
            return dropped + 1;
        }
        const size_t size = (size_t)(end - text);
        dropped += read_line(&reader, text, size) ? 0 : 1;
        text += size + 1;
        text_bytes -= size + 1;
    }
    return dropped;
}

static void write_family(FILE *stream, const char *name, const json_t *family)
{
    const char *series;
    const json_t *value;
    json_t *samples = json_object_get(family, "samples");
    if (json_object_size(samples) == 0) {
        return;
    }
    if (field_of(family, "help") != NULL) {
        (void)fprintf(stream, "# HELP %s %s\n", name, field_of(family, "help"));
    }

    (void)fprintf(stream, "# TYPE %s %s\n", name, field_of(family, "type"));
    json_object_foreach(samples, series, value)
    {
        (void)fprintf(stream, "%s %s\n", series, json_string_value(value));
    }
}

char *metrics_merge_text(json_t *families)
{
    char *text = NULL;
    size_t size = 0;
    const char *name;
    const json_t *family;
    FILE *stream = open_memstream(&text, &size);
    if (stream == NULL) {
        return NULL;
    }

    json_object_foreach(families, name, family)
    {
        write_family(stream, name, family);
    }

    const bool failed = ferror(stream) != 0;
    if (fclose(stream) != 0 || failed) {
        free(text);
        return NULL;
    }
    return text;
}

struct buckets {
    unsigned count;
    struct bucket {
        double bound;
        double added; /* observations up to the bound */
    } items[BUCKETS_MAX];
};

/* Adds observations to the bucket with this bound. The buckets stay sorted. */
static void add_to_bucket(struct buckets *buckets, double bound, double added)
{
    unsigned at = 0;
    while (at < buckets->count && buckets->items[at].bound < bound) {
        at++;
    }
    if (at < buckets->count && buckets->items[at].bound == bound) {
        buckets->items[at].added += added;
    } else if (buckets->count < BUCKETS_MAX) {
        memmove(&buckets->items[at + 1], &buckets->items[at], (buckets->count++ - at) * sizeof(struct bucket));
        buckets->items[at] = (struct bucket){.bound = bound, .added = added};
    }
}

double metrics_merge_quantile(const json_t *before, const json_t *now, const char *family, double quantile)
{
    struct buckets buckets = {.count = 0};
    const json_t *earlier = json_object_get(json_object_get(before, family), "samples");
    const char *series;
    const json_t *value;

    json_object_foreach(json_object_get(json_object_get(now, family), "samples"), series, value)
    {
        const char *bound = strstr(series, ",le=\"");
        const char *old = field_of(earlier, series);
        if (bound != NULL && old != NULL) {
            const double added = strtod(json_string_value(value), NULL) - strtod(old, NULL);
            add_to_bucket(&buckets, strtod(bound + 5, NULL), added > 0 ? added : 0); /* a restart resets a node's */
        }
    }

    const double rank = buckets.count > 0 ? quantile * buckets.items[buckets.count - 1].added : 0;
    struct bucket below = {.bound = 0, .added = 0};
    for (unsigned i = 0; i < buckets.count && rank > 0; i++) {
        const struct bucket bucket = buckets.items[i];
        if (bucket.added >= rank) {
            const double share = (rank - below.added) / (bucket.added - below.added);
            return isfinite(bucket.bound) ? below.bound + (bucket.bound - below.bound) * share : below.bound;
        }
        below = bucket;
    }
    return -1;
}
