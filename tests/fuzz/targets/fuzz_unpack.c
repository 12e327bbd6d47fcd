/* A file on standard input or at a path, as raftctl unpacks it. Any bytes give a reason, or paths that can be read to their end.
 * Random changes never fit a checksum, so those of tar's headers are corrected, unless they begin with '!'. An archive of an odd size
 * is then compressed. */
#include "tests/fuzz/support/exact_copy.h"
#include "tools/raftctl/input/input_files.h"
#include "tools/raftctl/input/input_store.h"
#include "tools/raftctl/input/input_unpack.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include <zlib.h>

enum { BLOCK_BYTES = 512, CHECKSUM_AT = 148, CHECKSUM_BYTES = 8, MAGIC_AT = 257 };

static int read_name(void *context, const char *name)
{
    (void)context;
    if (name[0] == '\0' || strchr(name, '/') != NULL || strcmp(name, "..") == 0) {
        abort();
    }
    return 0;
}

static void read_path(const char *path)
{
    static char bytes[65536];
    struct dgraft_fs *fs = input_fs();
    if (fs->ops->open(fs, "/dev/stdin/a/./missing", DGRAFT_FS_READ) >= 0) {
        abort();
    }
    if (fs->ops->list(fs, path, read_name, NULL) == 0) {
        return;
    }
    const int file = fs->ops->open(fs, path, DGRAFT_FS_READ);
    FILE *stream = input_store_stream(path);
    if (file < 0 || stream == NULL || fs->ops->locked(fs, file) != 0) {
        abort();
    }
    int64_t left = fs->ops->size(fs, file);
    while (!feof(stream) && !ferror(stream)) {
        left -= (int64_t)fread(bytes, 1, sizeof bytes, stream);
    }
    if (left != 0 || fclose(stream) != 0 || fs->ops->close(fs, file) != 0) {
        abort();
    }
}

/* Opens the file by a path, as the commands do that read one thing, and discards their messages. */
static void open_by_path(const char *path)
{
    FILE *const errors = stderr;
    stderr = fopen("/dev/null", "we");
    if (stderr == NULL || lseek(STDIN_FILENO, 0, SEEK_SET) != 0) {
        abort();
    }
    FILE *stream = input_open_stream("fuzz", path);
    if ((stream != NULL && fclose(stream) != 0) || fclose(stderr) != 0) {
        abort();
    }
    stderr = errors;
}

/* Returns whether it found a header. */
static bool correct_checksums(uint8_t *bytes, size_t size)
{
    bool found = false;
    for (; size >= BLOCK_BYTES; bytes += BLOCK_BYTES, size -= BLOCK_BYTES) {
        if (memcmp(bytes + MAGIC_AT, "ustar", 5) != 0 || bytes[CHECKSUM_AT] == '!') {
            continue;
        }
        unsigned sum = 0;
        memset(bytes + CHECKSUM_AT, ' ', CHECKSUM_BYTES);
        for (size_t i = 0; i < BLOCK_BYTES; i++) {
            sum += bytes[i];
        }
        (void)snprintf((char *)bytes + CHECKSUM_AT, CHECKSUM_BYTES, "%06o", sum);
        found = true;
    }
    return found;
}

static bool write_input(int file, const uint8_t *data, size_t size)
{
    uint8_t *bytes = exact_copy(data, size);
    bool written;
    if (correct_checksums(bytes, size) && size % 2 != 0) {
        gzFile packed = gzdopen(dup(file), "w1");
        written = gzwrite(packed, bytes, (unsigned)size) == (int)size && gzclose(packed) == Z_OK;
    } else {
        written = write(file, bytes, size) == (ssize_t)size;
    }
    free(bytes);
    return written;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct input input;
    const int file = memfd_create("input", 0);
    if (file < 0 || setenv(INPUT_MIB_NAME, "1", 1) != 0 || !write_input(file, data, size) ||
        lseek(file, 0, SEEK_SET) != 0 || dup2(file, STDIN_FILENO) < 0) {
        abort();
    }
    if (file != STDIN_FILENO) {
        (void)close(file);
    }
    const bool opened = input_open("-", &input);
    if (opened ? input.count == 0 : input.why.text[0] == '\0') {
        abort();
    }
    for (unsigned i = 0; opened && i < input.count; i++) {
        read_path(input.paths[i]);
    }
    input_close();
    open_by_path("/dev/stdin");
    open_by_path("/dev/stdin/a/n1/");
    input_close();
    return 0;
}
