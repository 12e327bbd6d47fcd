/* One lasting client of kv.h: `kv_writer SERVERS`. It stores each line of its input as a key, and answers "done" or with
 * the reason. */
#include "tests/support/harness.h"

#include <dgraft/kv.h>
#include <stdio.h>
#include <string.h>

int main(int count, char **words)
{
    char why[DGRAFT_KV_WHY_BYTES];
    char key[100];
    CHECK(count == 2, "usage: kv_writer SERVERS");
    struct dgraft_kv *kv = dgraft_kv_open(words[1], NULL, 60000, why);
    CHECK(kv != NULL, "%s", why);
    while (fgets(key, sizeof key, stdin) != NULL) {
        (void)puts(dgraft_kv_put(kv, key, strcspn(key, "\n"), "1", 1, why) == DGRAFT_KV_DONE ? "done" : why);
        (void)fflush(stdout);
    }
    dgraft_kv_close(kv);
    return 0;
}
