/* Preloaded into a member, it stands for faulty memory: while the file `wrong` exists, the state has another digest. */
#include "tools/sqlite/state/sql_rules.h"

#include <dlfcn.h>
#include <stdint.h>
#include <unistd.h>
#include <xxhash.h>

XXH64_hash_t XXH3_64bits(const void *data, size_t len)
{
    union {
        void *address;
        XXH64_hash_t (*call)(const void *, size_t);
    } real = {.address = dlsym(RTLD_NEXT, "XXH3_64bits")};
    return real.call(data, len) + (len == SQL_LEDGER_BYTES && access("wrong", F_OK) == 0);
}
