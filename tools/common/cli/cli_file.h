/* Files that a command replaces only when the new content is whole. It is written to a temporary file beside the old
 * one, whose name it takes in the end. Several processes may do so with one file: the last one that succeeds wins. */
#ifndef CLI_FILE_H
#define CLI_FILE_H

#include <stdbool.h>
#include <stddef.h>

/* Makes the temporary file, which a signal that ends the process removes. `target` must not be a symbolic link. There
 * can be one such file at a time. Returns its descriptor, which the caller closes; -1 and errno on failure. */
int cli_part_open(const char *target);

/* Returns the name of the temporary file, for dgraft_draft_publish. */
const char *cli_part_name(void);

/* Gives the temporary file the mode, group and owner of the target, if there is one. If the owner cannot be kept, that
 * is no failure: who could read the old file can read the new one. Returns false and errno on failure. */
bool cli_part_match(int file, const char *target);

/* Copies a file from its beginning to standard output, and syncs that if it is a file. Returns false and errno on
 * failure. */
bool cli_file_print(int file);

/* Removes the temporary file. */
void cli_part_drop(void);

/* Replaces a file's content, but keeps its owner and mode, and symbolic links to it. A pipe, a device and a file that
 * this process has open, such as /dev/stdout, are written directly, and so is a file that cannot be replaced, for
 * instance because its directory is read-only. Returns false and errno on failure. */
bool cli_file_write(const char *path, const void *bytes, size_t size);

#endif
