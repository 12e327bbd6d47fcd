/* Parses numbers from the command line. */
#ifndef CLI_NUMBER_H
#define CLI_NUMBER_H

#include <stdbool.h>
#include <stdint.h>

/* Reads a decimal number from min to max into *out. Returns false, and does not change *out, for anything else: a sign,
 * a space, a letter after it, too many digits. */
bool cli_number(const char *text, uint64_t min, uint64_t max, uint64_t *out);

/* The same for an index, from 1 on. It may have been cut from raftctl's output, so white space around it is ignored. */
bool cli_index(const char *text, uint64_t max, uint64_t *out);

#endif
