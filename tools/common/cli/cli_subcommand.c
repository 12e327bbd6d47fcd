/* Prints the help of subcommands (cli_subcommand.h). */
#include "cli_subcommand.h"

#include "cli_escape.h"
#include "cli_nearest.h"
#include "cli_parse.h"
#include "cli_value.h"
#include "wire/posix/c_locale.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum { OPTIONS_MAX = 8, SUBCOMMANDS_MAX = 16 };

/* Ends the process. */
static void print_help(const struct argp *argp, char *title, const char *option, void *input)
{
    char word[16];
    (void)snprintf(word, sizeof word, "%s", option);
    cli_parse(argp, 2, (char *[]){title, word, NULL}, input);
}

static void print_own_help(struct argp argp, const struct cli_subcommand *subcommand, const char *command,
                           const char *option, void *input)
{
    struct argp_option options[OPTIONS_MAX + 1] = {{0}};
    char title[64];
    size_t count = 0;

    for (const struct argp_option *each = argp.options; each != NULL && each->name != NULL; each++) {
        if (strchr(subcommand->options, each->key) != NULL) {
            assert(count < OPTIONS_MAX);
            options[count] = *each;
            options[count++].doc += strcspn(each->doc, ":") + strlen(": ");
        }
    }

    argp.options = count > 0 ? options : NULL; /* glibc leaks memory for an empty list */
    argp.args_doc = subcommand->arguments;
    argp.doc = subcommand->help;
    (void)snprintf(title, sizeof title, "%s %s", command, subcommand->name);
    print_help(&argp, title, option, input);
}

void cli_subcommand_parse(const struct argp *argp, const struct cli_subcommand *subcommands, int argc, char **argv,
                          void *input)
{
    const char *names[SUBCOMMANDS_MAX] = {NULL};
    const char *option = NULL;
    const char *topic = cli_help_topic(argp, argc, argv, &option);

    for (size_t i = 0; topic != NULL && subcommands[i].name != NULL; i++) {
        assert(i < SUBCOMMANDS_MAX);
        names[i] = subcommands[i].name;
        if (dgraft_same_letters(topic, names[i])) {
            print_own_help(*argp, &subcommands[i], argv[0], option, input);
        }
    }

    if (topic != NULL) {
        char escaped[64];
        char nearest[CLI_NEAREST_BYTES];
        (void)fprintf(stderr, "%s: there is no command '%s'%s\n", argv[0],
                      cli_escape_text(topic, escaped, sizeof escaped),
                      cli_nearest(topic, names, SUBCOMMANDS_MAX, "", nearest));
        exit(CLI_EXIT_MISUSE);
    }
    if (option != NULL) {
        print_help(argp, argv[0], option, input);
    }
    cli_parse(argp, argc, argv, input);
}
