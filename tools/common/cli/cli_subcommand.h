/* Gives each subcommand, such as `member add`, its own help. */
#ifndef CLI_SUBCOMMAND_H
#define CLI_SUBCOMMAND_H

#include <argp.h>

struct cli_subcommand {
    const char *name;      /* NULL ends a list */
    const char *arguments; /* as argp's args_doc */
    const char
        *options;     /* the letters of the command's options that it takes; it takes all of the command's children */
    const char *help; /* as argp's doc */
};

/* As cli_parse, for a command whose first argument is a subcommand. The text of each of its options begins with the
 * subcommands that take it, and a colon. */
void cli_subcommand_parse(const struct argp *argp, const struct cli_subcommand *subcommands, int argc, char **argv,
                          void *input);

#endif
