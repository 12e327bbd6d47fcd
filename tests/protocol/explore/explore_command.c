/* dgraft_explore: tries every execution of a small cluster, up to given bounds. */
#include "explore.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/cli/cli_value.h"

#include <argp.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define EXIT_MISUSE 2
#define GIB_MAX     1024u

/* The options for budgets have the keys from KEY_BUDGET on, in the order of enum explore_budget. */
enum option_key {
    KEY_BUDGET = 256,
    KEY_NODES = KEY_BUDGET + (int)EXPLORE_BUDGET_TOTAL,
    KEY_INITIAL_MEMBERS,
    KEY_STATES,
    KEY_DEPTH,
    KEY_MEMORY,
    KEY_PRE_VOTES,
    KEY_PROMPT,
    KEY_FORWARDED,
    KEY_NAMES,
    KEY_BARE,
    KEY_EXPECT,
    KEY_QUIET
};

struct arguments {
    struct explore_options options;
    uint64_t expect; /* expected number of states; 0: any */
    bool quiet;
};

static const char *const budget_names[EXPLORE_BUDGET_TOTAL] = {
    "commands", "reads",     "timeouts", "ticks",   "losses",  "duplicates", "crashes",
    "late",     "transfers", "damages",  "changes", "formats", "parts"};

static const char doc[] =
    "Tries all runs of a small cluster of real cores, the shortest first, and checks every rule after each step."
    "\vIf a rule is broken, the shortest run that breaks it is printed. Exit code: 0 all rules hold, 1 a rule is "
    "broken, 2 misuse.\n\n"
    "Examples:\n"
    "  dgraft_explore --states 2000000\n"
    "  dgraft_explore --states 100000000 --memory 20G";

static const struct argp_option options[] = {
    {"nodes", KEY_NODES, "N", 0, "Nodes, 1 to 5 (3)", 0},
    {"founders", KEY_INITIAL_MEMBERS, "N", 0, "How many nodes are initial members; the others have empty disks (all)",
     0},
    {"commands", KEY_BUDGET + (int)EXPLORE_BUDGET_COMMANDS, "N", 0, "Commands that clients propose (2)", 1},
    {"reads", KEY_BUDGET + (int)EXPLORE_BUDGET_READS, "N", 0, "Reads that clients make (0)", 1},
    {"timeouts", KEY_BUDGET + (int)EXPLORE_BUDGET_TIMEOUTS, "N", 0,
     "Election timeouts, also of leaders without a quorum (2)", 1},
    {"ticks", KEY_BUDGET + (int)EXPLORE_BUDGET_TICKS, "N", 0, "Heartbeats and repeated requests for votes (1)", 1},
    {"losses", KEY_BUDGET + (int)EXPLORE_BUDGET_LOSSES, "N", 0, "Lost messages (1); late messages do not count", 1},
    {"duplicates", KEY_BUDGET + (int)EXPLORE_BUDGET_DUPLICATES, "N", 0, "Messages that arrive twice (1)", 1},
    {"crashes", KEY_BUDGET + (int)EXPLORE_BUDGET_CRASHES, "N", 0, "Crashes, each with a restart (1)", 1},
    {"transfers", KEY_BUDGET + (int)EXPLORE_BUDGET_TRANSFERS, "N", 0, "Transfers of leadership (0)", 1},
    {"damages", KEY_BUDGET + (int)EXPLORE_BUDGET_DAMAGES, "N", 0,
     "Damaged entries, noticed at a restart or when they are read (0)", 1},
    {"changes", KEY_BUDGET + (int)EXPLORE_BUDGET_CHANGES, "N", 0, "Members added, promoted, demoted or removed (0)", 1},
    {"formats", KEY_BUDGET + (int)EXPLORE_BUDGET_FORMATS, "N", 0, "Nodes that start again with a new disk (0)", 1},
    {"parts", KEY_BUDGET + (int)EXPLORE_BUDGET_PARTS, "N", 0, "Appends of which only the first entries arrive (0)", 1},
    {"late", KEY_BUDGET + (int)EXPLORE_BUDGET_LATE, "N", 0,
     "Deliver messages and finish writes in order, except for N of them, which may come later or never", 1},
    {"pre-votes", KEY_PRE_VOTES, NULL, 0, "Send pre-votes as messages, instead of answering them at once", 2},
    {"prompt-disks", KEY_PROMPT, NULL, 0, "Writes are durable at once", 2},
    {"forwarded", KEY_FORWARDED, NULL, 0, "Commands come from followers, which may commit them early", 2},
    {"names-matter", KEY_NAMES, NULL, 0,
     "Count states that differ only in the nodes' ids separately, and try transfers to any voter", 2},
    {"bare", KEY_BARE, NULL, 0, "Skip the core's own checks", 2},
    {"states", KEY_STATES, "N", 0, "Stop after N states", 3},
    {"depth", KEY_DEPTH, "N", 0, "Stop after N moves", 3},
    {"memory", KEY_MEMORY, "GIB", 0, "Stop when the search uses this much memory, such as 512M (4G)", 3},
    {"expect", KEY_EXPECT, "N", 0, "Fail unless there are exactly N states", 4},
    {"quiet", KEY_QUIET, NULL, 0, "Do not print progress", 4},
    {0},
};

static error_t parse_number(int key, const char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    struct explore_options *into = &arguments->options;
    switch (key) {
    case KEY_NODES:
        into->nodes = (uint32_t)cli_value_number(state, "--nodes", argument, 1, EXPLORE_NODES_MAX);
        return 0;
    case KEY_INITIAL_MEMBERS:
        into->initial_members = (uint32_t)cli_value_number(state, "--founders", argument, 1, EXPLORE_NODES_MAX);
        return 0;
    case KEY_STATES:
        into->states_max = cli_value_number(state, "--states", argument, 1, UINT64_MAX);
        return 0;
    case KEY_DEPTH:
        into->depth_max = cli_value_number(state, "--depth", argument, 1, UINT64_MAX);
        return 0;
    case KEY_MEMORY:
        into->memory_bytes_max =
            cli_value_amount(state, "--memory", argument, CLI_MIB_BARE_GIB, 1, (uint64_t)GIB_MAX << 10) << 20;
        return 0;
    case KEY_EXPECT:
        arguments->expect = cli_value_number(state, "--expect", argument, 1, UINT64_MAX);
        return 0;
    default:
        if (key >= KEY_BUDGET && key < KEY_BUDGET + (int)EXPLORE_BUDGET_TOTAL) {
            char name[16];
            (void)snprintf(name, sizeof name, "--%s", budget_names[key - KEY_BUDGET]);
            into->in_order |= key == KEY_BUDGET + (int)EXPLORE_BUDGET_LATE;
            into->budgets[key - KEY_BUDGET] = (uint8_t)cli_value_number(state, name, argument, 0, 15);
            return 0;
        }
        return ARGP_ERR_UNKNOWN;
    }
}

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    const char *wrong = NULL;
    char escaped[64];

    switch (key) {
    case KEY_PRE_VOTES:
        arguments->options.pre_votes_apart = true;
        return 0;
    case KEY_PROMPT:
        arguments->options.disks_prompt = true;
        return 0;
    case KEY_FORWARDED:
        arguments->options.forwarded = true;
        return 0;
    case KEY_NAMES:
        arguments->options.names_matter = true;
        arguments->options.to_any_voter = true;
        return 0;
    case KEY_BARE:
        arguments->options.bare = true;
        return 0;
    case KEY_QUIET:
        arguments->quiet = true;
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "unknown argument '%s'", cli_escape_text(argument, escaped, sizeof escaped));
        return EINVAL;
    case ARGP_KEY_END:
        wrong = explore_options_check(&arguments->options);
        if (wrong != NULL) {
            argp_error(state, "%s", wrong);
        }
        return 0;
    default:
        return argument == NULL ? ARGP_ERR_UNKNOWN : parse_number(key, argument, state);
    }
}

static const char *end_text(enum explore_end end)
{
    switch (end) {
    case EXPLORE_END_WHOLE:
        return "every run within the bounds";
    case EXPLORE_END_FINDING:
        return "a rule is broken";
    case EXPLORE_END_STATES:
        return "as many states as were asked for";
    case EXPLORE_END_DEPTH:
        return "as deep as was asked for";
    case EXPLORE_END_MEMORY:
        return "all the memory that was allowed";
    }
    return "?";
}

static void print_row(const char *name, uint64_t value)
{
    (void)printf("%-16s %14llu\n", name, (unsigned long long)value);
}

/* Returns whether a budget has an effect: late events have none if nothing is in order, and losses have none if it
 * is. */
static bool applies(const struct explore_options *asked, uint32_t budget)
{
    return budget != (asked->in_order ? EXPLORE_BUDGET_LOSSES : EXPLORE_BUDGET_LATE);
}

static void print_table(const struct explore_options *asked, const struct explore_result *result)
{
    print_row("nodes", asked->nodes);
    for (uint32_t i = 0; i < EXPLORE_BUDGET_TOTAL; i++) {
        if (applies(asked, i)) {
            print_row(budget_names[i], asked->budgets[i]);
        }
    }

    print_row("depth", result->depth);
    print_row("states", result->states);
    print_row("frontier", result->frontier);
    print_row("moves", result->moves);
    print_row("steps of cores", result->steps);
    print_row("different nodes", result->nodes);
    print_row("messages", result->messages);
    print_row("histories", result->histories);
    (void)printf("%-16s %14.1f\n", "seconds", result->seconds);
    print_row("states/s", (uint64_t)((double)result->states / (result->seconds > 0 ? result->seconds : 1)));
    print_row("MiB", result->memory_bytes >> 20);
    print_row("bytes/state", result->memory_bytes / result->states);
    (void)printf("%-16s %s\n", "end", end_text(result->end));
}

/* Prints the command that repeats the search, which has no randomness. */
static void print_again(const struct explore_options *asked)
{
    (void)printf("again: dgraft_explore --nodes %u", asked->nodes);
    if (asked->initial_members != 0) {
        (void)printf(" --founders %u", asked->initial_members);
    }
    for (uint32_t i = 0; i < EXPLORE_BUDGET_TOTAL; i++) {
        if (applies(asked, i)) {
            (void)printf(" --%s %u", budget_names[i], asked->budgets[i]);
        }
    }
    (void)printf("%s%s%s%s%s\n", asked->bare ? " --bare" : "", asked->forwarded ? " --forwarded" : "",
                 asked->pre_votes_apart ? " --pre-votes" : "", asked->disks_prompt ? " --prompt-disks" : "",
                 asked->names_matter ? " --names-matter" : "");
}

int main(int argc, char **argv)
{
    static const struct argp argp = {.options = options, .parser = parse, .doc = doc};
    struct arguments arguments = {.quiet = false};
    struct explore *explore = calloc(1, sizeof *explore);
    struct explore_result result;
    int code = EXIT_SUCCESS;
    if (explore == NULL) {
        (void)fputs("dgraft_explore: out of memory\n", stderr);
        return EXIT_FAILURE;
    }

    explore_options_defaults(&arguments.options);
    cli_parse(&argp, argc, argv, &arguments);
    arguments.options.progress = arguments.quiet ? NULL : stderr;
    explore_open(explore, &arguments.options);
    explore_run(explore, &result);
    if (result.end == EXPLORE_END_FINDING) {
        explore_transcript(explore, stdout);
        (void)printf("FINDING at depth %llu: %s\n", (unsigned long long)result.depth, result.finding);
        print_again(&arguments.options);
        code = EXIT_FAILURE;
    }

    print_table(&arguments.options, &result);
    if (arguments.expect != 0 && arguments.expect != result.states) {
        (void)fprintf(stderr, "dgraft_explore: %llu states were expected, there are %llu\n",
                      (unsigned long long)arguments.expect, (unsigned long long)result.states);
        code = EXIT_FAILURE;
    }

    explore_close(explore);
    free(explore);
    return code;
}
