/* The kernel's files from which raftd reads its memory limits. Input: the texts of the files below, separated by zero
 * bytes. */
#include "tools/raftd/raftd_memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FOLDERS = 3, NAMES = 9 };

static const char *const names[NAMES] = {
    "proc",         "proc/self",    "g", "proc/self/cgroup", "proc/self/mountinfo", "proc/self/status", "proc/meminfo",
    "g/memory.max", "g/memory.stat"};
static char root[] = "/tmp/dgraft-fuzz-limits-XXXXXX";
static char paths[NAMES][sizeof root + 32];

static void require(int holds)
{
    if (!holds) {
        abort();
    }
}

static void remove_root(void)
{
    for (size_t i = NAMES; i-- > 0;) {
        (void)remove(paths[i]);
    }
    (void)rmdir(root);
}

static void make_root(void)
{
    require(mkdtemp(root) != NULL && atexit(remove_root) == 0);
    for (size_t i = 0; i < NAMES; i++) {
        (void)snprintf(paths[i], sizeof paths[i], "%s/%s", root, names[i]);
        require(i >= FOLDERS || mkdir(paths[i], 0700) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (paths[0][0] == '\0') {
        make_root();
    }
    for (size_t i = FOLDERS; i < NAMES; i++) {
        const size_t length = size > 0 ? strnlen((const char *)data, size) : 0;
        FILE *file = fopen(paths[i], "w");
        require(file != NULL && (length == 0 || fwrite(data, 1, length, file) == length) && fclose(file) == 0);
        data += length < size ? length + 1 : 0;
        size -= length < size ? length + 1 : size;
    }
    require(raftd_memory_bytes(root, 1) <= (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE));
    return 0;
}
