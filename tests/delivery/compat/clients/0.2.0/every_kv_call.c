/* every_kv_call SERVERS KEY_FILE: a program for kv.h of version 0.2.0. It makes every call of that header, and checks
 * each answer. The cluster must have version 2 of raftd's commands. It leaves the store as it was. */
#include <dgraft/kv.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EXPECT(condition) expect(condition, #condition, __LINE__)

enum { PATIENCE_MS = 60000, LISTED_KEYS = 3 };

static char why[DGRAFT_KV_WHY_BYTES];

static void expect(bool holds, const char *condition, int line)
{
    if (!holds) {
        (void)fprintf(stderr, "line %d: expected %s; the last message was: %s\n", line, condition, why);
        exit(1);
    }
}

static bool has_value(struct dgraft_kv *kv, const void *key, size_t key_size, const void *wanted, size_t wanted_size)
{
    void *value = NULL;
    size_t size = 0;
    const bool same = dgraft_kv_get(kv, key, key_size, &value, &size, why) == DGRAFT_KV_DONE && size == wanted_size &&
                      memcmp(value, wanted, size) == 0 && ((const char *)value)[size] == '\0';
    dgraft_kv_free(value);
    return same;
}

static void check_plain_calls(struct dgraft_kv *kv)
{
    void *value = why;
    size_t size = 1;
    EXPECT(dgraft_kv_get(kv, "a\0b", 3, &value, &size, why) == DGRAFT_KV_NOT_FOUND && value == NULL && size == 0);
    EXPECT(dgraft_kv_put(kv, "a\0b", 3, "c\0d", 3, why) == DGRAFT_KV_DONE && has_value(kv, "a\0b", 3, "c\0d", 3));
    EXPECT(dgraft_kv_put(kv, "a\0b", 3, NULL, 0, NULL) == DGRAFT_KV_DONE && has_value(kv, "a\0b", 3, "", 0));
    EXPECT(dgraft_kv_get(kv, "a\0b", 3, NULL, NULL, NULL) == DGRAFT_KV_DONE);
    EXPECT(dgraft_kv_delete(kv, "a\0b", 3, why) == DGRAFT_KV_DONE);
    EXPECT(dgraft_kv_get(kv, "a\0b", 3, NULL, NULL, why) == DGRAFT_KV_NOT_FOUND);
    EXPECT(dgraft_kv_delete(kv, "a\0b", 3, why) == DGRAFT_KV_DONE);
}

static void check_limits(struct dgraft_kv *kv)
{
    static unsigned char bytes[DGRAFT_KV_VALUE_BYTES_MAX + 1];
    for (size_t i = 0; i < sizeof bytes; i++) {
        bytes[i] = (unsigned char)(i % 251);
    }
    EXPECT(dgraft_kv_put(kv, bytes, DGRAFT_KV_KEY_BYTES_MAX, bytes, DGRAFT_KV_VALUE_BYTES_MAX, why) == DGRAFT_KV_DONE);
    EXPECT(has_value(kv, bytes, DGRAFT_KV_KEY_BYTES_MAX, bytes, DGRAFT_KV_VALUE_BYTES_MAX));
    EXPECT(dgraft_kv_delete(kv, bytes, DGRAFT_KV_KEY_BYTES_MAX, why) == DGRAFT_KV_DONE);
    why[0] = '\0';
    EXPECT(dgraft_kv_put(kv, NULL, 0, "v", 1, why) == DGRAFT_KV_NOT_DONE && why[0] != '\0');
}

static void check_conditions(struct dgraft_kv *kv)
{
    EXPECT(dgraft_kv_put_if_value(kv, "lock", 4, "one", 3, "", 0, why) == DGRAFT_KV_CONDITION_FAILED);
    EXPECT(dgraft_kv_put_if_absent(kv, "lock", 4, "one", 3, why) == DGRAFT_KV_DONE);
    EXPECT(dgraft_kv_put_if_absent(kv, "lock", 4, "thief", 5, why) == DGRAFT_KV_CONDITION_FAILED);
    EXPECT(dgraft_kv_put_if_value(kv, "lock", 4, "second", 6, "one", 3, why) == DGRAFT_KV_DONE);
    EXPECT(dgraft_kv_delete_if_value(kv, "lock", 4, "one", 3, why) == DGRAFT_KV_CONDITION_FAILED);
    EXPECT(has_value(kv, "lock", 4, "second", 6));
    EXPECT(dgraft_kv_delete_if_value(kv, "lock", 4, "second", 6, why) == DGRAFT_KV_DONE);
}

struct listing {
    char text[100];
    int visits_left;
};

/* Appends "KEY=VALUE/SIZE ". */
static bool note_pair(void *context, const void *key, size_t key_size, const void *value, size_t size)
{
    struct listing *listing = context;
    const size_t used = strlen(listing->text);
    (void)snprintf(listing->text + used, sizeof listing->text - used, "%.*s=%.*s/%zu ", (int)key_size,
                   (const char *)key, value != NULL ? (int)size : 1, value != NULL ? (const char *)value : "?", size);
    return --listing->visits_left > 0;
}

static void check_listings(struct dgraft_kv *kv)
{
    static const char *const keys[LISTED_KEYS] = {"p/b", "q", "p/a"};
    struct listing values = {.visits_left = LISTED_KEYS};
    struct listing first_key = {.visits_left = 1};
    for (size_t i = 0; i < LISTED_KEYS; i++) {
        EXPECT(dgraft_kv_put(kv, keys[i], strlen(keys[i]), "xyz", i + 1, why) == DGRAFT_KV_DONE);
    }
    EXPECT(dgraft_kv_list(kv, "p/", 2, note_pair, &values, why) == DGRAFT_KV_DONE);
    EXPECT(strcmp(values.text, "p/a=xyz/3 p/b=x/1 ") == 0);
    EXPECT(dgraft_kv_list_keys(kv, NULL, 0, note_pair, &first_key, why) == DGRAFT_KV_DONE);
    EXPECT(strcmp(first_key.text, "p/a=?/3 ") == 0);
    for (size_t i = 0; i < LISTED_KEYS; i++) {
        EXPECT(dgraft_kv_delete(kv, keys[i], strlen(keys[i]), why) == DGRAFT_KV_DONE);
    }
}

int main(int argc, char **argv)
{
    EXPECT(argc == 3);
    EXPECT(dgraft_kv_open("", NULL, 0, why) == NULL && why[0] != '\0');
    struct dgraft_kv *kv = dgraft_kv_open(argv[1], argv[2], PATIENCE_MS, why);
    EXPECT(kv != NULL);
    check_plain_calls(kv);
    check_limits(kv);
    check_conditions(kv);
    check_listings(kv);
    dgraft_kv_stop(kv);
    EXPECT(dgraft_kv_put(kv, "late", 4, "v", 1, why) == DGRAFT_KV_NOT_DONE);
    dgraft_kv_close(kv);
    dgraft_kv_stop(NULL);
    dgraft_kv_close(NULL);
    return 0;
}
