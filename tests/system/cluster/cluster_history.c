/* cluster_history HISTORY: whether what cluster_clients wrote down is linearizable, key by key. Exit code 1 when not,
 * and a line that says where. */
#include "key_history.h"
#include "tests/support/harness.h"

#include <inttypes.h>
#include <stdbool.h>
#include <string.h>

#define KEYS_MAX 64

struct line {
    unsigned client;
    unsigned key;
    struct key_operation operation;
};

struct key {
    struct key_operation *operations;
    size_t count;
};

static struct line line_read(const char *text)
{
    char end[24];
    char kind[8];
    struct line line = {.operation.end = UINT64_MAX};
    struct key_operation *one = &line.operation;
    CHECK(sscanf(text, "%u %" SCNu64 " %23s %7s %u %" SCNu64, &line.client, &one->begin, end, kind, &line.key,
                 &one->value) == 6 &&
              line.key < KEYS_MAX,
          "no line of a history: %s", text);
    one->kind = strcmp(kind, "put") == 0 ? KEY_PUT : strcmp(kind, "get") == 0 ? KEY_GET : KEY_DELETE;
    if (strcmp(end, "-") != 0) {
        one->end = strtoull(end, NULL, 10);
    }
    return line;
}

static bool was_got(const struct line *lines, size_t count, const struct line *put)
{
    for (size_t i = 0; i < count; i++) {
        const struct key_operation *one = &lines[i].operation;
        if (one->kind == KEY_GET && one->end != UINT64_MAX && lines[i].key == put->key &&
            one->value == put->operation.value) {
            return true;
        }
    }
    return false;
}

/* A change in doubt that was done, was done before a later change of the same client was (client.md). */
static void settle_doubts(struct line *lines, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct key_operation *change = &lines[i].operation;
        if (change->kind == KEY_GET || change->end != UINT64_MAX ||
            (change->kind == KEY_PUT && !was_got(lines, count, &lines[i]))) {
            continue;
        }

        size_t next = i + 1;
        while (next < count && (lines[next].client != lines[i].client || lines[next].operation.kind == KEY_GET ||
                                lines[next].operation.end == UINT64_MAX)) {
            next++;
        }
        if (next < count) {
            change->end = lines[next].operation.end;
            change->kind = change->kind == KEY_DELETE ? KEY_DOUBTED_DELETE : change->kind;
        }
    }
}

/* Shows what was under way when no order was left, and what came just before. */
static void around_print(const struct key *key, size_t at)
{
    static const char *const names[] = {
        [KEY_PUT] = "put", [KEY_GET] = "get", [KEY_DELETE] = "delete", [KEY_DOUBTED_DELETE] = "doubted delete"};
    const uint64_t from = key->operations[at > 12 ? at - 12 : 0].begin;
    for (size_t i = 0; i < key->count && key->operations[i].begin <= key->operations[at].end; i++) {
        const struct key_operation *one = &key->operations[i];
        if (one->end >= from && one->end != UINT64_MAX) {
            printf("  %s %" PRIu64 " from %" PRIu64 " to %" PRIu64 " us%s\n", names[one->kind], one->value,
                   (one->begin - key->operations[0].begin) / 1000, (one->end - key->operations[0].begin) / 1000,
                   i == at ? "  <- cannot be" : "");
        }
    }
}

static struct line *history_read(const char *path, size_t *total, size_t *unknown)
{
    struct line *lines = NULL;
    char text[200];
    FILE *file = fopen(path, "r");
    CHECK(file != NULL, "%s cannot be read", path);
    while (fgets(text, sizeof text, file) != NULL) {
        if ((*total & (*total - 1)) == 0) { /* full at each power of two */
            lines = realloc(lines, (*total == 0 ? 1 : 2 * *total) * sizeof *lines);
            CHECK(lines != NULL, "no memory");
        }
        lines[*total] = line_read(text);
        *unknown += lines[*total].operation.end == UINT64_MAX;
        ++*total;
    }
    (void)fclose(file);
    return lines;
}

int main(int argc, char **argv)
{
    static struct key keys[KEYS_MAX];
    size_t total = 0;
    size_t unknown = 0;
    bool good = true;
    CHECK(argc == 2, "cluster_history HISTORY");
    struct line *lines = history_read(argv[1], &total, &unknown);
    settle_doubts(lines, total);
    for (size_t i = 0; i < total; i++) {
        struct key *key = &keys[lines[i].key];
        key->operations = key->count == 0 ? calloc(total, sizeof *key->operations) : key->operations;
        CHECK(key->operations != NULL, "no memory");
        key->operations[key->count++] = lines[i].operation;
    }
    free(lines);
    for (unsigned i = 0; i < KEYS_MAX; i++) {
        size_t at = 0;
        const enum key_verdict verdict =
            keys[i].count == 0 ? KEY_LINEARIZABLE : key_history_check(keys[i].operations, keys[i].count, &at);
        if (verdict != KEY_LINEARIZABLE) {
            printf("key %u: %s\n", i,
                   verdict == KEY_NOT_LINEARIZABLE ? "not linearizable" : "too much at once to be checked");
            around_print(&keys[i], at);
            good = false;
        }
        free(keys[i].operations);
    }
    CHECK(total > unknown, "no operation was answered: there is nothing to check");
    if (good) {
        printf("%zu operations, %zu of them in doubt: linearizable\n", total, unknown);
    }
    return good ? 0 : 1;
}
