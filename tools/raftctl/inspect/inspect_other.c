#include "inspect_other.h"
#include "storage/names/file_names.h"

#include <string.h>

/* The first bytes of each type of file: docs/flight-format.md, wire/sealing/key_file.c, and the formats of packet captures. */
static const struct {
    const char *begin;
    size_t size;
    const char *text;
} others[] = {
    {"dgfl", 4, "a flight record: `raftctl replay` reads it"},
    {"\x1f\x8b", 2, "a compressed file inside an archive: extract it with tar first"},
    {"\x28\xb5\x2f\xfd", 4, "a compressed file inside an archive: extract it with tar first"},
    {"PK\x03\x04", 4, "a zip archive: unpack it first"},
    {"dgraft cluster key", 18,
     "the cluster's key, for `raftd --key`; `raftctl key client` makes the clients' key of it"},
    {"dgraft clients key", 18, "the clients' key, for `raftctl --key`"},
    {"\xd4\xc3\xb2\xa1", 4, "a packet capture: `raftctl decode` prints it"},
    {"\x4d\x3c\xb2\xa1", 4, "a packet capture: `raftctl decode` prints it"},
    {"\x0a\x0d\x0d\x0a", 4, "a packet capture: `raftctl decode` prints it"},
};

const char *inspect_other(struct dgraft_fs *fs, const char *path)
{
    char begin[24] = {0};
    const char *slash = strrchr(path, '/');
    const int file = fs->ops->open(fs, path, DGRAFT_FS_READ);
    if (file < 0) {
        return NULL;
    }

    const ssize_t got = fs->ops->pread(fs, file, begin, sizeof begin, 0);
    (void)fs->ops->close(fs, file);
    for (size_t i = 0; got > 0 && i < sizeof others / sizeof others[0]; i++) {
        if (memcmp(begin, others[i].begin, others[i].size) == 0) {
            return others[i].text;
        }
    }

    return got == 0 && strcmp(slash == NULL ? path : slash + 1, DGRAFT_LOCK_FILE) == 0
               ? "the lock of a node's directory: always empty, and held while the node runs"
               : NULL;
}
