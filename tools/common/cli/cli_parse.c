/* Adds to argp (cli_parse.h). getopt reports an unknown option by itself and has no hook for a suggestion, so this file
 * walks the words first, by getopt's rules. */
#include "cli_parse.h"

#include "cli_escape.h"
#include "cli_nearest.h"
#include "cli_value.h"
#include "wire/posix/c_locale.h"

#include <assert.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

enum { OPTIONS_MAX = 64, PARSERS_MAX = 12 };

/* The options of an argp and all its children. */
struct known {
    struct argp_option items[OPTIONS_MAX];
    size_t count;
};

static void add_options(struct known *known, const struct argp_option *option)
{
    for (; option != NULL && (option->name != NULL || option->key != 0 || option->doc != NULL); option++) {
        assert(known->count < OPTIONS_MAX);
        known->items[known->count] = *option;
        if ((option->flags & OPTION_ALIAS) != 0 && known->count > 0) {
            known->items[known->count].arg = known->items[known->count - 1].arg;
        }
        known->count++;
    }
}

static void collect(const struct argp *root, struct known *known)
{
    const struct argp *parsers[PARSERS_MAX] = {root};
    known->count = 0;
    for (size_t i = 0, count = 1; i < count; i++) {
        add_options(known, parsers[i]->options);
        for (const struct argp_child *child = parsers[i]->children; child != NULL && child->argp != NULL; child++) {
            assert(count < PARSERS_MAX);
            parsers[count++] = child->argp;
        }
    }
}

/* Finds "name" or "name=value". If it abbreviates several options, returns the first; argp then reports that. */
static const struct argp_option *find_long(const struct known *known, const char *word)
{
    const size_t length = strcspn(word, "=");
    const struct argp_option *found = NULL;
    for (size_t i = 0; i < known->count; i++) {
        const char *name = known->items[i].name;
        if (name != NULL && strncmp(name, word, length) == 0 && (found == NULL || name[length] == '\0')) {
            found = &known->items[i];
        }
    }
    return found;
}

static const struct argp_option *find_short(const struct known *known, char letter)
{
    for (size_t i = 0; i < known->count; i++) {
        if (known->items[i].key == letter && letter > ' ') {
            return &known->items[i];
        }
    }
    return NULL;
}

static bool is_option(const char *word)
{
    return word[0] == '-' && word[1] != '\0' && strcmp(word, "--") != 0;
}

static bool ends_process(const struct argp_option *option)
{
    return option->key == 'h' || option->key == '?' || option->key == 'V' ||
           (option->name != NULL && strcmp(option->name, "usage") == 0);
}

/* Returns the last option in a word that is_option; NULL if one is unknown. Sets *words to 2 if the next word is its
 * value, and otherwise to 1. */
static const struct argp_option *read_option(const struct known *known, const char *word, int *words)
{
    const struct argp_option *option = NULL;
    bool has_value = false;
    if (word[1] == '-') {
        option = find_long(known, word + 2);
        has_value = strchr(word, '=') != NULL;
    } else {
        do {
            option = find_short(known, *++word);
            has_value = word[1] != '\0';
        } while (option != NULL && option->arg == NULL && has_value && !ends_process(option));
    }

    *words = option != NULL && option->arg != NULL && !has_value ? 2 : 1;
    return option;
}

int cli_options_end(const struct argp *argp, int argc, char *const *argv)
{
    struct known known;
    int at = 1;
    int words = 0;
    collect(argp, &known);
    while (at < argc && is_option(argv[at]) && read_option(&known, argv[at], &words) != NULL) {
        at += words;
    }
    return at < argc ? at : argc;
}

const char *cli_help_topic(const struct argp *argp, int argc, char *const *argv, const char **option)
{
    static const struct argp_option helps[] = {{.name = "help", .key = '?'}, {.key = 'h'}, {.name = "usage"}, {0}};
    struct known known;
    const char *topic = NULL;

    collect(argp, &known);
    add_options(&known, helps);
    *option = NULL;
    for (int at = 1, words = 1; at < argc && strcmp(argv[at], "--") != 0; at += words) {
        words = 1;
        if (is_option(argv[at])) {
            const struct argp_option *found = read_option(&known, argv[at], &words);
            if (found != NULL && ends_process(found)) {
                *option = found->key != 0 ? "--help" : "--usage";
            }
        } else if (topic == NULL && dgraft_same_letters(argv[at], "help")) {
            *option = "--help";
        } else if (topic == NULL) {
            topic = argv[at];
        }
    }
    return *option != NULL ? topic : NULL;
}

static void refuse_option(const struct argp_state *state, const struct known *known, const char *word)
{
    const char *names[OPTIONS_MAX] = {NULL};
    char name[64];
    char escaped[80];
    char nearest[CLI_NEAREST_BYTES];
    for (size_t i = 0; i < known->count; i++) {
        names[i] = (known->items[i].flags & OPTION_HIDDEN) == 0 ? known->items[i].name : NULL;
    }
    (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(word, "="), word);
    cli_misuse(state, "unrecognized option '%s'%s", cli_escape_text(name, escaped, sizeof escaped),
               cli_nearest(name + strspn(name, "-"), names, known->count, "--", nearest));
}

static void check_options(const struct argp_state *state)
{
    const bool options_first = getenv("POSIXLY_CORRECT") != NULL;
    struct known known;
    collect(state->root_argp, &known);
    for (int at = 1, words = 1; at < state->argc; at += words) {
        const char *word = state->argv[at];
        words = 1;
        if (strcmp(word, "--") == 0 || (options_first && !is_option(word))) {
            return;
        }
        const struct argp_option *option = is_option(word) ? read_option(&known, word, &words) : NULL;
        if (option != NULL && ends_process(option)) {
            return;
        }
        if (option == NULL && is_option(word)) {
            refuse_option(state, &known, word);
        }
    }
}

static error_t parse_common(int key, char *argument, struct argp_state *state)
{
    (void)argument;
    switch (key) {
    case ARGP_KEY_INIT:
        check_options(state);
        return 0;
    case 'h':
        argp_state_help(state, state->out_stream, ARGP_HELP_STD_HELP);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

void cli_parse(const struct argp *argp, int argc, char **argv, void *input)
{
    static const struct argp_option options[] = {{NULL, 'h', NULL, 0, "The same as --help", -1}, {0}};
    static const struct argp common = {.options = options, .parser = parse_common};
    struct argp_child children[PARSERS_MAX] = {{0}};
    struct argp whole = *argp;
    size_t count = 0;

    for (; argp->children != NULL && argp->children[count].argp != NULL; count++) {
        assert(count + 2 < PARSERS_MAX);
        children[count] = argp->children[count];
    }

    children[count].argp = &common;
    whole.children = children;
    argp_err_exit_status = CLI_EXIT_MISUSE;
    (void)argp_parse(&whole, argc, argv, 0, NULL, input);
}
