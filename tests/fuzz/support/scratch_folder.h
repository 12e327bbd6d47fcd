/* A temporary folder, for targets whose code opens files by their paths. Syncing files does nothing. */
#ifndef SCRATCH_FOLDER_H
#define SCRATCH_FOLDER_H

#include <stddef.h>

enum { SCRATCH_PATH_BYTES = 512 };

/* Writes the path of a file in the folder, or of the folder if `name` is empty. The first call makes it under TMPDIR,
 * and it is removed at the end of the process. Returns `path`. */
char *scratch_path(const char *name, char path[SCRATCH_PATH_BYTES]);

/* Writes a file that only its owner can read. */
void scratch_write(const char *name, const void *bytes, size_t size);

/* Removes all files. */
void scratch_clear(void);

#endif
