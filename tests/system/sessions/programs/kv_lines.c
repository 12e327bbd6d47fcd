/* A client of kv.h that stays open, for lasting_session.sh.
 *
 *     kv_lines SERVERS [KEYFILE]
 *
 * For each line "KEY" it reads a key, and for "KEY VALUE" it writes one. It answers "done [VALUE]" or "failed: WHY". */
#include <dgraft/kv.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { TIMEOUT_MS = 120000 };

int main(int argc, char **argv)
{
    char why[DGRAFT_KV_WHY_BYTES] = "";
    char line[200];
    struct dgraft_kv *kv = argc > 1 ? dgraft_kv_open(argv[1], argv[2], TIMEOUT_MS, why) : NULL;
    if (kv == NULL || chdir("/") != 0) { /* as a daemon does, while the key file's path is relative */
        (void)printf("failed: %s\n", why);
        return 1;
    }
    while (fgets(line, sizeof line, stdin) != NULL) {
        void *value = NULL;
        const size_t key_size = strcspn(line, " \n");
        const char *text = line + key_size + 1;
        const enum dgraft_kv_end end = line[key_size] == ' '
                                           ? dgraft_kv_put(kv, line, key_size, text, strcspn(text, "\n"), why)
                                           : dgraft_kv_get(kv, line, key_size, &value, NULL, why);
        if (end == DGRAFT_KV_DONE) {
            (void)printf("done%s%s\n", value != NULL ? " " : "", value != NULL ? (char *)value : "");
        } else {
            (void)printf("failed: %s\n", why);
        }
        (void)fflush(stdout);
        dgraft_kv_free(value);
    }
    dgraft_kv_close(kv);
    return 0;
}
