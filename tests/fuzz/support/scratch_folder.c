/* Keeps a temporary folder (scratch_folder.h). */
#include "scratch_folder.h"

#include "input_reader.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

static char folder[SCRATCH_PATH_BYTES / 2];

int fsync(int fd)
{
    (void)fd;
    return 0;
}

int fdatasync(int fildes)
{
    return fsync(fildes);
}

static void remove_folder(void)
{
    scratch_clear();
    (void)rmdir(folder);
}

char *scratch_path(const char *name, char path[SCRATCH_PATH_BYTES])
{
    if (folder[0] == '\0') {
        const char *parent = getenv("TMPDIR");
        (void)snprintf(folder, sizeof folder, "%s/dgraft-fuzz-XXXXXX", parent != NULL ? parent : "/tmp");
        require(mkdtemp(folder) != NULL && atexit(remove_folder) == 0);
    }
    (void)snprintf(path, SCRATCH_PATH_BYTES, "%s%s%s", folder, name[0] != '\0' ? "/" : "", name);
    return path;
}

void scratch_write(const char *name, const void *bytes, size_t size)
{
    char path[SCRATCH_PATH_BYTES];
    const int file = open(scratch_path(name, path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    require(file >= 0 && write(file, bytes, size) == (ssize_t)size && close(file) == 0);
}

void scratch_clear(void)
{
    DIR *files = opendir(folder);
    if (files == NULL) {
        return;
    }
    for (const struct dirent *file = readdir(files); file != NULL; file = readdir(files)) {
        (void)unlinkat(dirfd(files), file->d_name, 0); /* fails for "." and ".." */
    }
    (void)closedir(files);
}
