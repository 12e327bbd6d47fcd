/* raftctl format: makes the directory of a node, for a new cluster or for one that exists. */
#include "client_options.h"
#include "commands.h"
#include "format_from.h"
#include "format_join.h"
#include "format_options.h"
#include "format_other.h"
#include "point_options.h"

#include <argp.h>
#include <cli_card.h>
#include <cli_escape.h>
#include <cli_parse.h>
#include <dgraft/inspect.h>
#include <dgraft/node.h>
#include <input_files.h>
#include <inttypes.h>
#include <kv_owner.h>
#include <local_instance.h>
#include <remedies.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct argp_option options[] = {
    {"from", 'f', "PATH", 0,
     "As `raftctl restore`, but the new cluster counts indexes from the beginning, which can change the state of a "
     "program that uses them",
     0},
    {"accept-loss", OPTION_ACCEPT_LOSS, NULL, 0,
     "With --from: go on although PATH may lack confirmed writes: it is damaged, or neither a backup nor the only "
     "voter's directory",
     0},
    {"accept-suspect", OPTION_ACCEPT_SUSPECT, NULL, 0, "With --from: go on although the state in PATH may be wrong", 0},
    {"join", 'j', "SERVERS", 0,
     "Instead of --cluster and --members: join the cluster of these servers, HOST:PORT,... At least one must run", 0},
    {"replace", 'r', "SERVERS", 0,
     "Make a new directory for a member whose disk is lost for good. SERVERS are other members", 0},
    {"key", 'k', "FILE", 0, "With --join or --replace: the key file for these servers (default: $DGRAFT_KEY)", 0},
    {0},
};

/* Prints how to start a node of another program than raftd. */
static void print_next_for_other(const struct format_arguments *arguments, const struct format_join *join)
{
    char address[DGRAFT_ADDRESS_TEXT_BYTES + 8];
    if (dgraft_words()->restore != NULL) {
        (void)printf("next: this is only a part of an SQLite member, and cannot be opened by itself. Make a whole one "
                     "with `" CLI_CARD_PROGRAM " %s`\n",
                     arguments->join != NULL ? "serve" : "restore");
    } else if (arguments->replace) {
        (void)printf("next: start your program on it, listening at %s; the leader adds it again by itself: `raftctl "
                     "member list`\n",
                     cli_escape_text(join->address, address, sizeof(address)));
    } else if (arguments->join != NULL) {
        (void)printf("next: start your program on it (replica.h: with this member in `members`), then `raftctl member "
                     "add %" PRIu64 "=HOST:PORT`\n",
                     arguments->node);
    } else {
        (void)printf("next: %sstart your program on it (replica.h: with the same list in `members`)\n",
                     arguments->members.count > 1
                         ? "make the other members from the same files, changing only DIR and --node, then "
                         : "");
    }
}

/* Returns false if the packaged unit does not use this directory. */
static bool print_next_for_unit(const struct format_arguments *arguments, const struct format_join *join)
{
    char path[PATH_MAX];
    char name[256];
    char address[DGRAFT_ADDRESS_TEXT_BYTES + 8];
    if (realpath(arguments->directory, path) == NULL || strncmp(path, INSTANCE_DATA "/", sizeof INSTANCE_DATA) != 0 ||
        strchr(path + sizeof INSTANCE_DATA, '/') != NULL) {
        return false;
    }
    (void)cli_escape_text(path + sizeof INSTANCE_DATA, name, sizeof name);
    (void)printf("next: `systemctl start raftd@%s`, which needs " INSTANCE_SETTINGS "/%s.key and %s.conf", name, name,
                 name);
    if (arguments->replace) {
        (void)printf(" with `listen = %s`\n", cli_escape_text(join->address, address, sizeof address));
    } else {
        (void)puts(arguments->join != NULL ? " with `listen = HOST:PORT`; then `raftctl member add`"
                                           : "; make any other members alike");
    }
    return true;
}

/* Reads the new directory, and prints what was made. */
static int print_made(const struct format_arguments *arguments, const struct format_join *join)
{
    static const struct dgraft_inspect_visitor nothing = {.context = NULL};
    struct dgraft_inspect_summary summary;
    struct dgraft_why why = {.text = ""};
    char escaped[1024];
    char address[DGRAFT_ADDRESS_TEXT_BYTES + 8];
    char key[1024 + 8];
    if (dgraft_inspect(dgraft_fs_posix(), arguments->directory, &nothing, &summary, &why) != DGRAFT_OK ||
        !summary.has_identity || summary.damages != 0) {
        (void)fprintf(stderr, "raftctl: what was just written cannot be read back: check the disk. %s\n",
                      cli_escape_text(why.text, escaped, sizeof(escaped)));
        return EXIT_FAILURE;
    }
    (void)cli_escape_text(arguments->directory, escaped, sizeof(escaped));
    (void)client_raftd_key(client_key_file(arguments->key_file), key, sizeof(key));
    (void)printf("made %s: node %u of cluster %s\n", escaped, summary.identity.node, summary.identity.cluster_name);
    (void)printf("  cluster id  %016" PRIx64 "\n", summary.identity.cluster);
    (void)printf("  store id    %016" PRIx64 "\n", summary.identity.store);
    for (uint32_t i = 0; i < arguments->members.count; i++) {
        const struct dgraft_member *member = &arguments->members.items[i];
        (void)printf("  member %-4u %s%s%s\n", member->id, cli_escape_text(member->address, address, sizeof(address)),
                     (member->roles & DGRAFT_MEMBER_LEARNER) != 0 ? " (learner)" : "",
                     member->id == summary.identity.node ? " (this node)" : "");
    }
    if (arguments->other_program && !join->taken) {
        print_next_for_other(arguments, join);
        return EXIT_SUCCESS;
    }
    if ((arguments->replace || !join->taken) && print_next_for_unit(arguments, join)) {
        return EXIT_SUCCESS;
    }
    if (arguments->replace) {
        (void)printf("next: start it with `raftd %s --listen %s%s`; the leader adds it again by itself: "
                     "`raftctl member list`\n",
                     escaped, cli_escape_text(join->address, address, sizeof(address)), key);
        return EXIT_SUCCESS;
    }
    if (join->taken) {
        (void)printf("next: node %u is a member already. If its disk is lost, remove %s, which holds no data yet, and "
                     "make it with --replace; if this is a new node, make it with another --node\n",
                     summary.identity.node, escaped);
        return EXIT_SUCCESS;
    }
    if (arguments->join != NULL) {
        (void)printf("next: start it with `raftd %s --listen HOST:PORT%s`, then `raftctl member add %u=HOST:PORT`\n",
                     escaped, key, summary.identity.node);
        return EXIT_SUCCESS;
    }
    if (arguments->from.path != NULL && arguments->members.count > 1) {
        (void)printf("next: make the other members from copies of the same files, with the same options but --node%s, "
                     "then start each: raftd %s\n",
                     arguments->from.last_time_ns != 0 ? " (give --to the index above)" : "", escaped);
        return EXIT_SUCCESS;
    }
    if (arguments->members.count == 1) {
        (void)printf(
            "next: start it with `raftd %s`; others join it: `raftctl format --join`, then `raftctl member add`\n",
            escaped);
        return EXIT_SUCCESS;
    }
    (void)printf("next: format the other members with the same --cluster and --members, then start each: raftd %s\n",
                 escaped);
    return EXIT_SUCCESS;
}

/* Makes the directory for a new cluster, with the state from other files if requested. */
static enum dgraft_status format_initial_member(struct format_arguments *arguments, struct dgraft_why *why)
{
    const dgraft_node_id node = (dgraft_node_id)arguments->node;
    if (arguments->from.path == NULL) {
        return dgraft_node_format(arguments->directory, arguments->cluster, node, arguments->members_text, why);
    }
    const struct format_from what = {.source = arguments->from,
                                     .directory = arguments->directory,
                                     .cluster = arguments->cluster,
                                     .members = arguments->members_text,
                                     .node = node,
                                     .accept_loss = arguments->accept_loss,
                                     .continues = arguments->continues,
                                     .skip = arguments->skip};
    arguments->other_program = kv_foreign(input_fs(), arguments->from.path, NULL);
    return arguments->other_program ? format_other(&what, why) : format_from(&what, why);
}

const struct argp command_format_argp = {options,
                                         format_parse,
                                         "DIR",
                                         "Makes the directory of a new node. DIR must be missing or empty."
                                         "\vExamples:\n"
                                         "  # The first of three nodes:\n"
                                         "  raftctl format node1 --cluster demo --node 1 \\\n"
                                         "    --members 1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003\n"
                                         "  # A fourth, later:\n"
                                         "  raftctl format node4 --node 4 --join 127.0.0.1:7001\n"
                                         "  # A new disk for the third, whose old one died:\n"
                                         "  raftctl format node3 --node 3 --replace 127.0.0.1:7001",
                                         format_children,
                                         NULL,
                                         NULL};

int format_run(const char *program, struct format_arguments *arguments)
{
    struct dgraft_why why = {.text = ""};
    char escaped[2 * DGRAFT_WHY_BYTES];
    if (arguments->from.path != NULL && !point_open(program, &arguments->from)) {
        return EXIT_FAILURE;
    }
    struct format_join join = {.directory = arguments->directory,
                               .servers = arguments->join,
                               .key_file = arguments->key_file,
                               .node = arguments->node,
                               .replace = arguments->replace};
    enum dgraft_status status =
        arguments->join != NULL ? format_join(&join, &why) : format_initial_member(arguments, &why);
    if (status != DGRAFT_OK) {
        (void)fprintf(
            stderr, "%s: %s\n", program,
            cli_escape_text(why.text[0] != '\0' ? why.text : dgraft_status_text(status), escaped, sizeof(escaped)));
        return status == DGRAFT_STATUS_CONFIG ? EXIT_MISUSE : EXIT_FAILURE;
    }
    arguments->other_program = arguments->other_program || (arguments->join != NULL && !join.raftd);
    return print_made(arguments, &join);
}

int command_format(int argc, char **argv)
{
    struct format_arguments arguments = {0};
    cli_parse(&command_format_argp, argc, argv, &arguments);
    return format_run(argv[0], &arguments);
}
