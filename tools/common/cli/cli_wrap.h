/* Wraps long sentences for a terminal with 80 columns. */
#ifndef CLI_WRAP_H
#define CLI_WRAP_H

#include <stdio.h>

#define CLI_COLUMNS 80u

/* Writes a text (printable, without newlines) in lines of at most CLI_COLUMNS, broken at spaces. A longer word stays in
 * one piece, so that a path can be copied. The cursor is at column `begin`; further lines are indented by `indent`.
 * Ends with a newline. */
void cli_wrap(FILE *stream, const char *text, unsigned begin, unsigned indent);

#endif
