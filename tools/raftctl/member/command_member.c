/* raftctl member: adds, removes, moves, promotes and demotes members, and lists them. */
#include "member_change.h"
#include "member_help.h"
#include "member_report.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_number.h"
#include "tools/common/cli/cli_value.h"
#include "tools/raftctl/common/client_options.h"
#include "tools/raftctl/common/commands.h"
#include "wire/posix/time_units.h"

#include <dgraft/node.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct arguments {
    struct client_options client;
    bool json;
    const char *verb;
    const char *what;
    const char *directory; /* of a stopped node, which learns that members have moved */
    bool learner;
    bool no_wait;
    bool force;
    struct member_max_wait max_wait; /* how long a node that becomes a voter may stand still */
};

#define TIMEOUT_SECONDS 10.0
#define IDLE_NS         (30 * NS_PER_S)
#define BUSY_NS         (600 * NS_PER_S)

static const struct argp_option options[] = {
    {"learner", 'l', NULL, 0, "add: Keep the node a learner, which receives the log but does not vote", 0},
    {"no-wait", 'w', NULL, 0, "add, promote: Do not wait until the node votes", 0},
    {"force", 'f', NULL, 0,
     "remove, demote: Proceed even if too few working voters remain for a majority. Writes stop until others return",
     0},
    {"json", 'j', NULL, 0, "list: Print the members as JSON", 0},
    {0},
};

static error_t parse(int key, char *argument, struct argp_state *state)
{
    static const char *const verbs[] = {"add", "remove", "move", "promote", "demote", "list", NULL};
    struct arguments *arguments = state->input;
    switch (key) {
    case 'l':
        arguments->learner = true;
        return 0;
    case 'w':
        arguments->no_wait = true;
        return 0;
    case 'f':
        arguments->force = true;
        return 0;
    case 'j':
        arguments->json = true;
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->client;
        return 0;
    case ARGP_KEY_ARG:
        if (arguments->verb == NULL) {
            arguments->verb = verbs[cli_value_choice(state, "the command", argument, verbs)];
        } else if (arguments->what == NULL) {
            arguments->what = argument;
        } else if (strcmp(arguments->verb, "move") == 0 && arguments->directory == NULL) {
            arguments->directory = arguments->what;
            arguments->what = argument;
            arguments->client.offline = true;
        } else {
            argp_error(state, "one member at a time");
        }
        return 0;
    case ARGP_KEY_END:
        if (arguments->verb == NULL) {
            argp_error(state, "which command? add, remove, move, promote, demote or list");
        } else if (arguments->force && strcmp(arguments->verb, "remove") != 0 &&
                   strcmp(arguments->verb, "demote") != 0) {
            argp_error(state, "--force is for remove and demote");
        } else if (arguments->json && strcmp(arguments->verb, "list") != 0) {
            argp_error(state, "--json is for list");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* Returns the kind of change for a verb; 0: unknown. */
static uint32_t kind_of(const struct arguments *arguments)
{
    if (strcmp(arguments->verb, "add") == 0) {
        return arguments->learner ? DGRAFT_CHANGE_ADD_LEARNER : DGRAFT_CHANGE_ADD_VOTER;
    }
    if (strcmp(arguments->verb, "promote") == 0) {
        return DGRAFT_CHANGE_PROMOTE;
    }
    if (strcmp(arguments->verb, "demote") == 0) {
        return DGRAFT_CHANGE_DEMOTE;
    }
    if (strcmp(arguments->verb, "move") == 0) {
        return DGRAFT_CHANGE_MOVE;
    }
    return strcmp(arguments->verb, "remove") == 0 ? DGRAFT_CHANGE_REMOVE : 0;
}

/* Parses "N" or, for add and move, "N=HOST:PORT". Returns the address, or "" for the other verbs; NULL after an error
 * message. */
static const char *parse_member(const char *program, const struct arguments *arguments, uint64_t *node)
{
    const bool at = strcmp(arguments->verb, "add") == 0 || strcmp(arguments->verb, "move") == 0;
    char number[24] = "";
    const char *what = arguments->what != NULL ? arguments->what : "";
    const char *equals = strchr(what, '=');
    const size_t digits = equals != NULL ? (size_t)(equals - what) : strlen(what);
    if (digits < sizeof(number)) {
        (void)snprintf(number, sizeof(number), "%.*s", (int)digits, what);
    }
    if ((equals != NULL) != at || !cli_number(number, 1, DGRAFT_NODE_ID_MAX, node)) {
        (void)fprintf(stderr, "%s: %s wants %s, with a node's number from 1 to %u\n", program, arguments->verb,
                      at ? "N=HOST:PORT" : "N", DGRAFT_NODE_ID_MAX);
        return NULL;
    }
    return at ? equals + 1 : "";
}

static int change(const char *program, struct client_engine *client, const struct arguments *arguments)
{
    struct member_change change = {.kind = kind_of(arguments), .force = arguments->force};
    change.address = parse_member(program, arguments, &change.node);
    if (change.address == NULL) {
        return EXIT_MISUSE;
    }

    struct dgraft_members parsed;
    char why[CLIENT_WHY_BYTES] = "";
    if (dgraft_address_check(change.address, why, sizeof(why)) != DGRAFT_OK ||
        (change.kind == DGRAFT_CHANGE_MOVE &&
         dgraft_members_parse(arguments->what, &parsed, why, sizeof(why)) != DGRAFT_OK)) {
        (void)fprintf(stderr, "%s: %s\n", program, why);
        return EXIT_MISUSE;
    }
    if (strlen(change.address) >= DGRAFT_ADDRESS_TEXT_BYTES) {
        (void)fprintf(stderr, "%s: an address has at most %u characters\n", program, DGRAFT_ADDRESS_TEXT_BYTES - 1);
        return EXIT_MISUSE;
    }
    if (change.address[0] != '\0' && !member_change_check_address(program, client, arguments->client.key_file,
                                                                  arguments->client.timeout_seconds, &change)) {
        return EXIT_FAILURE;
    }

    bool already = false;
    const int exit_code = member_change_request(program, client, arguments->client.timeout_seconds, &change, &already);
    if (exit_code != EXIT_SUCCESS) {
        return exit_code;
    }

    const uint32_t kind = change.kind;
    const uint64_t node = change.node;
    const bool votes = kind == DGRAFT_CHANGE_ADD_VOTER || kind == DGRAFT_CHANGE_PROMOTE;
    if (kind == DGRAFT_CHANGE_MOVE) {
        (void)printf("node %" PRIu64 "'s address is %s%s\n", node, change.address,
                     change.answers ? ""
                     : change.apart ? "; start it there, unless it is there already"
                                    : "; it does not answer there yet: start it there");
        return EXIT_SUCCESS;
    }
    if (already) {
        (void)printf("nothing to change: node %" PRIu64 " is such a member already\n", node);
    }

    /* Wait even if the change was in force already: the node may still be catching up. */
    if (votes && !arguments->no_wait) {
        return member_report_wait(program, client, node, arguments->max_wait);
    }
    if (already) {
        return EXIT_SUCCESS;
    }

    (void)printf("node %" PRIu64 " %s\n", node,
                 kind == DGRAFT_CHANGE_REMOVE   ? "is removed; its process can be stopped"
                 : kind == DGRAFT_CHANGE_DEMOTE ? "is a learner now"
                 : votes                        ? "is a learner, and becomes a voter when it has caught up"
                                                : "is added as a learner");
    return EXIT_SUCCESS;
}

/* Changes the addresses of members in the directory of a stopped node. */
static int move_in_directory(const char *program, const struct arguments *arguments)
{
    struct dgraft_members members;
    struct dgraft_why why = {.text = ""};
    char escaped[2 * sizeof(why.text)];
    const enum dgraft_status status = dgraft_node_move(arguments->directory, arguments->what, &members, &why);
    if (status != DGRAFT_OK) {
        (void)fprintf(stderr, "%s: %s\n", program, cli_escape_text(why.text, escaped, sizeof(escaped)));
        return status == DGRAFT_STATUS_CONFIG ? EXIT_MISUSE : EXIT_FAILURE;
    }

    for (uint32_t i = 0; i < members.count; i++) {
        (void)printf("%4u  %s\n", members.items[i].id, members.items[i].address);
    }

    (void)printf("next: the same for the directories of the other members, then start them\n");
    return EXIT_SUCCESS;
}

static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};

const struct argp command_member_argp = {
    options,
    parse,
    "list\nadd N=HOST:PORT\nremove N\nmove N=HOST:PORT\nmove DIR N=HOST:PORT,...\npromote N\ndemote N",
    "Changes the members of a running cluster, one at a time, or lists them."
    "\v  list       list the members\n"
    "  add        add a node\n"
    "  promote    make a learner a voter\n"
    "  demote     make a voter a learner\n"
    "  move       change the address of a member\n"
    "  remove     remove a member\n\n"
    "`raftctl member COMMAND --help` describes one command.\n"
    "" CHANGE_EXIT_HELP "\n\n"
    "Examples:\n"
    "  export DGRAFT_SERVERS=127.0.0.1:7001\n"
    "  raftctl format n4 --node 4 --join 127.0.0.1:7001\n"
    "  raftd n4 --key three.key --listen 127.0.0.1:7004 &\n"
    "  raftctl member add 4=127.0.0.1:7004\n"
    "  raftctl member list\n"
    "  raftctl member remove 4",
    children,
    NULL,
    NULL};

int command_member(int argc, char **argv)
{
    struct arguments arguments = {.max_wait = {.idle_ns = IDLE_NS, .busy_ns = BUSY_NS}};
    int exit_code = EXIT_SUCCESS;
    cli_subcommand_parse(&command_member_argp, member_subcommands, argc, argv, &arguments);
    if (arguments.client.timeout_seconds > 0) {
        arguments.max_wait.idle_ns = (dgraft_time_ns)(arguments.client.timeout_seconds * 1e9);
        arguments.max_wait.busy_ns = arguments.max_wait.idle_ns;
    } else {
        arguments.client.timeout_seconds = TIMEOUT_SECONDS; /* it was not given */
    }

    const bool list = strcmp(arguments.verb, "list") == 0;
    if (list && arguments.what != NULL) {
        char escaped[64];
        (void)fprintf(stderr, "%s: note: list shows all members: '%s' is ignored\n", argv[0],
                      cli_escape_text(arguments.what, escaped, sizeof(escaped)));
    }
    if (arguments.directory != NULL) {
        return move_in_directory(argv[0], &arguments);
    }

    struct client_engine *client = client_open(argv[0], &arguments.client, &exit_code);
    if (client == NULL) {
        return exit_code;
    }

    exit_code = list ? member_report_list(argv[0], client, arguments.json ? MEMBER_LIST_JSON : MEMBER_LIST_TABLE)
                     : change(argv[0], client, &arguments);
    dgraft_client_close(client);
    return exit_code;
}
