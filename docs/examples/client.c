/* A client of raftd: it stores a value and reads it back, claims a key unless it exists, and lists the keys.
 *
 *     ./client 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 cluster.key */
#include <dgraft/kv.h>

#include <stdio.h>

static bool put_and_get(struct dgraft_kv *kv, char *why)
{
    void *value = NULL;
    size_t size = 0;
    if (dgraft_kv_put(kv, "app/greeting", 12, "hello", 5, why) != DGRAFT_KV_DONE ||
        dgraft_kv_get(kv, "app/greeting", 12, &value, &size, why) != DGRAFT_KV_DONE) {
        return false;
    }
    (void)printf("read %.*s\n", (int)size, (const char *)value);
    dgraft_kv_free(value);
    return true;
}

static bool claim_key(struct dgraft_kv *kv, char *why)
{
    const enum dgraft_kv_end end = dgraft_kv_put_if_absent(kv, "app/owner", 9, "alice", 5, why);
    if (end != DGRAFT_KV_DONE && end != DGRAFT_KV_CONDITION_FAILED) {
        return false;
    }
    (void)puts(end == DGRAFT_KV_DONE ? "claimed" : "already claimed");
    return true;
}

static bool print_pair(void *context, const void *key, size_t key_size, const void *value, size_t size)
{
    (void)context;
    (void)printf("%.*s = %.*s\n", (int)key_size, (const char *)key, (int)size, (const char *)value);
    return true; /* go on to the next key */
}

int main(int argc, char **argv)
{
    char why[DGRAFT_KV_WHY_BYTES] = "usage: client HOST:PORT,... [KEY_FILE]";
    struct dgraft_kv *kv = argc > 1 ? dgraft_kv_open(argv[1], argc > 2 ? argv[2] : NULL, 0, why) : NULL;
    const bool done = kv != NULL && put_and_get(kv, why) && claim_key(kv, why) &&
                      dgraft_kv_list(kv, "app/", 4, print_pair, NULL, why) == DGRAFT_KV_DONE;
    if (!done) {
        (void)fprintf(stderr, "%s\n", why);
    }
    dgraft_kv_close(kv);
    return done ? 0 : 1;
}
