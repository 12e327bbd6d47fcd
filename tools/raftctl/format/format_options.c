/* Parses and checks the options of `raftctl format` and `raftctl restore`. */
#include "format_options.h"

#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_value.h"
#include "tools/raftctl/common/point_options.h"

#include <dgraft/restore.h>
#include <inttypes.h>
#include <string.h>

static const struct argp_option options[] = {
    {"cluster", 'c', "NAME", 0, "The cluster's name: the same for all its nodes", 0},
    {"node", 'n', "N", 0, "This node's number in the members' list", 0},
    {"members", 'm', "LIST", 0,
     "All initial members as ID=HOST:PORT,... (IPv6 as ID=[ADDRESS]:PORT; ID=HOST:PORT/learner for one that does not "
     "vote), separated by commas, spaces or lines: the same list for all nodes",
     0},
    {0},
};

/* Returns what is wrong with a cluster's name, or NULL. The name appears in files, in JSON and on terminals. */
static const char *name_wrong(const char *name)
{
    size_t length = strlen(name);
    struct dgraft_identity identity;
    if (length == 0 || length >= sizeof(identity.cluster_name)) {
        return "--cluster wants a name of 1 to 63 characters";
    }

    for (size_t i = 0; i < length; i++) {
        bool letter = (name[i] >= 'a' && name[i] <= 'z') || (name[i] >= 'A' && name[i] <= 'Z');
        bool other = (name[i] >= '0' && name[i] <= '9') || name[i] == '.' || name[i] == '_' || name[i] == '-';
        if (!letter && !other) {
            return "--cluster wants a name of letters, digits, '.', '_' and '-' only";
        }
    }
    return NULL;
}

/* Ends the process with exit code 2 and a sentence if arguments are missing, or do not fit together. */
static void check(struct format_arguments *arguments, const struct argp_state *state)
{
    char why[256] = "";
    char escaped[512];
    if (arguments->directory == NULL) {
        argp_error(state, "which directory is to be made?");
    }
    if (arguments->is_restore && arguments->from.path == NULL) {
        argp_error(state, "--from PATH is missing: name a backup, or a node's directory");
    }
    if (arguments->node == 0) {
        argp_error(state, "--node N is missing: which of the members is this?");
    }
    if (arguments->accept_loss && arguments->from.path == NULL) {
        argp_error(state, "--accept-loss is about the files that --from names");
    }
    if (arguments->from.accept_suspect && arguments->from.path == NULL) {
        argp_error(state, "--accept-suspect is about the files that --from names");
    }
    if (arguments->skip != 0 && arguments->from.path == NULL) {
        argp_error(state, "--skip is about the files that --from names");
    }
    if (point_given(&arguments->from) && arguments->from.path == NULL) {
        argp_error(state, "--to and --backup are about the files that --from names");
    }
    if (arguments->join != NULL) {
        if (arguments->from.path != NULL) {
            argp_error(state, "a node that joins gets its state from the leader: leave --from out");
        }
        if (arguments->cluster != NULL || arguments->members_text != NULL) {
            argp_error(state, "--%s asks the cluster for its name and members: leave --cluster and --members out",
                       arguments->replace ? "replace" : "join");
        }
        return;
    }
    if (arguments->cluster == NULL) {
        argp_error(state, "--cluster NAME is missing: give all nodes the same name");
    } else if (name_wrong(arguments->cluster) != NULL) {
        argp_error(state, "%s", name_wrong(arguments->cluster));
    }
    if (arguments->members_text == NULL) {
        argp_error(state, "--members 1=HOST:PORT,... is missing: list all initial members, this node included");
    }
    if (dgraft_members_parse(arguments->members_text, &arguments->members, why, sizeof(why)) != DGRAFT_OK) {
        argp_error(state, "%s", cli_escape_text(why, escaped, sizeof(escaped)));
    }
    if (dgraft_members_find(&arguments->members, (dgraft_node_id)arguments->node) == NULL) {
        argp_error(state, "node %" PRIu64 " is not among the members: add it to --members, or correct --node",
                   arguments->node);
    }
}

static error_t parse_member(int key, char *argument, struct argp_state *state)
{
    struct format_arguments *arguments = state->input;
    switch (key) {
    case 'c':
        arguments->cluster = argument;
        return 0;
    case 'n':
        arguments->node = cli_value_number(state, "--node", argument, 1, DGRAFT_NODE_ID_MAX);
        return 0;
    case 'm':
        arguments->members_text = argument;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

error_t format_parse(int key, char *argument, struct argp_state *state)
{
    struct format_arguments *arguments = state->input;
    switch (key) {
    case OPTION_SKIP:
        arguments->skip = cli_value_number(state, "--skip", argument, 0, UINT64_C(1000000000000000));
        arguments->skip = arguments->skip != 0 ? arguments->skip : DGRAFT_RESTORE_SKIP_NONE;
        return 0;
    case 'f':
        arguments->from.path = argument;
        return 0;
    case OPTION_ACCEPT_LOSS:
        arguments->accept_loss = true;
        return 0;
    case OPTION_ACCEPT_SUSPECT:
        arguments->from.accept_suspect = true;
        return 0;
    case 'k':
        arguments->key_file = argument;
        return 0;
    case 'j':
    case 'r':
        if (arguments->join != NULL) {
            argp_error(state,
                       "--join is for a new member, --replace for one that lost its disk: give one of them, once");
        }
        arguments->join = argument;
        arguments->replace = key == 'r';
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->from;
        state->child_inputs[1] = arguments;
        return 0;
    case ARGP_KEY_ARG:
        if (arguments->directory != NULL) {
            argp_error(state, "one directory at a time: %s",
                       arguments->is_restore ? "name the source with --from" : "each node has its own");
        }
        arguments->directory = argument;
        return 0;
    case ARGP_KEY_END:
        check(arguments, state);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp member_argp = {options, parse_member, NULL, NULL, NULL, NULL, NULL};

const struct argp_child format_children[] = {{&point_argp, 0, NULL, 0}, {&member_argp, 0, NULL, 0}, {0}};
