/* Temporary directories for tests, with or without Criterion. On failure, both functions print why and abort. */
#ifndef TEMP_DIRECTORY_H
#define TEMP_DIRECTORY_H

/* Makes a new directory. `path` must end in XXXXXX, which is replaced as by mkdtemp. */
void temp_directory_make(char *path);

/* Removes a directory and everything in it. Symbolic links are removed, not followed. */
void temp_directory_remove(const char *path);

#endif
