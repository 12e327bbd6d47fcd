/* Parses a command line with argp, and adds what every command has: -h, and suggestions for mistyped options. */
#ifndef CLI_PARSE_H
#define CLI_PARSE_H

#include <argp.h>

/* As argp_parse. Ends the process after a mistake, and after --help, --usage and --version. */
void cli_parse(const struct argp *argp, int argc, char **argv, void *input);

/* Returns the index of the first word after argv[0] that is neither an option of `argp` nor an option's value; argc if
 * all are. */
int cli_options_end(const struct argp *argp, int argc, char *const *argv);

/* Returns the subcommand whose help the words ask for, as in `add --help`, `-h add` and `help add`; NULL: they name
 * none. Sets *option to "--help" or "--usage", or to NULL if they ask for no help. */
const char *cli_help_topic(const struct argp *argp, int argc, char *const *argv, const char **option);

#endif
