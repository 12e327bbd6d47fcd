/* Reads figures from the kernel's files in /proc and /sys. */
#ifndef RAFTD_FIGURES_H
#define RAFTD_FIGURES_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define RAFTD_NO_FIGURE  UINT64_MAX
#define RAFTD_LINE_BYTES 4096

/* Opens FOLDER/FILE for reading. Returns NULL if that fails. */
FILE *raftd_open_in(const char *folder, const char *file);

/* Copies the rest of the first line of FOLDER/FILE that begins with `label`. Returns false if there is none. */
bool raftd_line(const char *folder, const char *file, const char *label, char rest[RAFTD_LINE_BYTES]);

/* Returns the number after that label; RAFTD_NO_FIGURE if there is none, as in "max". */
uint64_t raftd_figure(const char *folder, const char *file, const char *label);

#endif
