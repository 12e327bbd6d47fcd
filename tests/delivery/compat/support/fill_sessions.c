/* fill_sessions SERVERS COUNT: so many processes each store a key and end without closing their session. */
#include <dgraft/kv.h>

#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define AT_ONCE 16

static int put_once(const char *servers)
{
    char why[DGRAFT_KV_WHY_BYTES];
    struct dgraft_kv *kv = dgraft_kv_open(servers, NULL, 60000, why);
    if (kv == NULL || dgraft_kv_put(kv, "key", 3, "value", 5, why) != DGRAFT_KV_DONE) {
        (void)fprintf(stderr, "%s\n", why);
        return 1;
    }
    return 0;
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        return 2;
    }
    const long count = strtol(argv[2], NULL, 10);
    for (long i = 0; i < count + AT_ONCE; i++) {
        int status = 0;
        if (i >= AT_ONCE && (wait(&status) < 0 || status != 0)) {
            return 1;
        }
        if (i < count && fork() == 0) {
            _exit(put_once(argv[1]));
        }
    }
    return 0;
}
