/* raftctl format: makes the directory of a node, for a new cluster or for one that exists. */
#include "format_from.h"
#include "format_hint.h"
#include "format_opaque.h"
#include "format_options.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/raftctl/common/client_options.h"
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/common/point_options.h"
#include "tools/raftctl/input/input_files.h"

#include <argp.h>
#include <dgraft/inspect.h>
#include <dgraft/node.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static const struct argp_option options[] = {
    {"from", 'f', "PATH", 0, "Begin with the state in these files: the same as `raftctl restore`", 0},
    {"accept-loss", OPTION_ACCEPT_LOSS, NULL, 0,
     "With --from: go on although PATH may lack confirmed writes: it is damaged, or neither a backup nor the only "
     "voter's directory",
     0},
    {"accept-suspect", OPTION_ACCEPT_SUSPECT, NULL, 0,
     "With --from: go on although the state in PATH may have diverged", 0},
    {"skip", OPTION_SKIP, "N", 0, "With --from: as for `raftctl restore`", 0},
    {"join", 'j', "SERVERS", 0,
     "Instead of --cluster and --members: join the cluster of these servers, HOST:PORT,... At least one must run", 0},
    {"replace", 'r', "SERVERS", 0,
     "Make a new directory for a member whose disk is lost for good. SERVERS are other members", 0},
    {"key", 'k', "FILE", 0, "With --join or --replace: the key file for these servers (default: $DGRAFT_KEY)", 0},
    {0},
};

/* Reads the new directory, and prints what was made. */
static int print_made(const struct format_arguments *arguments, const struct format_join *join, dgraft_index restored)
{
    static const struct dgraft_inspect_visitor nothing = {.context = NULL};
    struct dgraft_inspect_summary summary;
    struct dgraft_why why = {.text = ""};
    char escaped[1024];
    char address[DGRAFT_ADDRESS_TEXT_BYTES + 8];
    if (dgraft_inspect(dgraft_fs_posix(), arguments->directory, &nothing, &summary, &why) != DGRAFT_OK ||
        !summary.has_identity || summary.damages != 0) {
        (void)fprintf(stderr, "raftctl: what was just written cannot be read back: check the disk. %s\n",
                      cli_escape_text(why.text, escaped, sizeof(escaped)));
        return EXIT_FAILURE;
    }

    (void)cli_escape_text(arguments->directory, escaped, sizeof(escaped));
    (void)printf("made %s: node %u of cluster %s\n", escaped, summary.identity.node, summary.identity.cluster_name);
    (void)printf("  cluster id  %016" PRIx64 "\n", summary.identity.cluster);
    (void)printf("  disk id     %016" PRIx64 "\n", summary.identity.store);
    for (uint32_t i = 0; i < arguments->members.count; i++) {
        const struct dgraft_member *member = &arguments->members.items[i];
        (void)printf("  member %-4u %s%s%s\n", member->id, cli_escape_text(member->address, address, sizeof(address)),
                     (member->roles & DGRAFT_MEMBER_LEARNER) != 0 ? " (learner)" : "",
                     member->id == summary.identity.node ? " (this node)" : "");
    }

    format_print_hint(arguments, join, restored);
    return EXIT_SUCCESS;
}

/* Makes the directory for a new cluster, with the state from other files if requested. */
static enum dgraft_status format_initial_member(struct format_arguments *arguments, dgraft_index *restored,
                                                struct dgraft_why *why)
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
                                     .skip = arguments->skip,
                                     .restored = restored};
    arguments->other_program = finding_note_owner(arguments->from.path);
    finding_use_words(&cli_raftd_words); /* a refusal is about this command's options */
    point_warn_of_findings(&arguments->from, FINDINGS_AS_TEXT);
    if (arguments->accept_loss) {
        input_rebuild_headers(arguments->from.path);
    }
    return arguments->other_program ? format_opaque(&what, why) : format_from(&what, why);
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

    dgraft_index restored = 0;
    struct format_join join = {.directory = arguments->directory,
                               .servers = arguments->join,
                               .key_file = arguments->key_file,
                               .node = arguments->node,
                               .replace = arguments->replace};
    enum dgraft_status status =
        arguments->join != NULL ? format_join(&join, &why) : format_initial_member(arguments, &restored, &why);
    if (status != DGRAFT_OK) {
        (void)fprintf(
            stderr, "%s: %s\n", program,
            cli_escape_text(why.text[0] != '\0' ? why.text : dgraft_status_text(status), escaped, sizeof(escaped)));
        return status == DGRAFT_STATUS_CONFIG ? EXIT_MISUSE : EXIT_FAILURE;
    }

    arguments->other_program = arguments->other_program || (arguments->join != NULL && !join.raftd);
    return print_made(arguments, &join, restored);
}

int command_format(int argc, char **argv)
{
    struct format_arguments arguments = {0};
    cli_parse(&command_format_argp, argc, argv, &arguments);
    return format_run(argv[0], &arguments);
}
