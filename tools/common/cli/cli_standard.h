/* Handles closed standard input, output and error, with which a program may have been started. */
#ifndef CLI_STANDARD_H
#define CLI_STANDARD_H

#include <stdbool.h>

/* Opens the descriptors 0 to 2 if they are closed, so that no socket or file gets their numbers and receives the
 * program's output. Reading and writing them still fails. Call this first in main. */
void cli_standard_files(void);

/* Makes stderr escape all control characters except newline and tab, whichever code prints them: argp and getopt quote
 * arguments as they are. Call this in main, before arguments are parsed. */
void cli_standard_escape(void);

/* Lets SIGTERM and SIGINT end the program also as a container's first process, which ignores signals that it does not
 * handle. Call this in main. */
void cli_standard_signals(void);

/* Erases the line on the terminal at standard error, for a progress display. */
void cli_standard_erase_line(void);

/* Returns whether everything that was printed has been written to standard output. */
bool cli_standard_written(void);

#endif
