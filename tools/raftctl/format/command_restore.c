/* raftctl restore: makes a node of a new cluster that continues an old one, from a backup or a directory. */
#include "format_options.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/input/input_files.h"

static const struct argp_option options[] = {
    {"from", 'f', "PATH", 0, "An archive, a backup, or the directory of a node. Use the same files for every member",
     0},
    {"accept-loss", OPTION_ACCEPT_LOSS, NULL, 0,
     "Go on although PATH may lack confirmed writes, because it is damaged or other members may have more", 0},
    {"accept-suspect", OPTION_ACCEPT_SUSPECT, NULL, 0, "Go on although the state in PATH or --backup may have diverged",
     0},
    {"skip", OPTION_SKIP, "N", 0,
     "Leave exactly N indexes and N/1000 terms unused after the end of PATH (default: begin at the number of "
     "microseconds since 2026)",
     0},
    {0},
};

const struct argp command_restore_argp = {
    options,
    format_parse,
    "DIR",
    "Makes DIR, which must be missing or empty, for one node of a new cluster that begins with the state of an old "
    "one. The data may be that of any program."
    "\vThe new cluster continues the indexes, terms and log time after the last entry in PATH, even if it goes back to "
    "an earlier state. It has no old members or client sessions. " INPUT_HELP "\n\n"
    "Examples:\n"
    "  # From the directory of a survivor, when the majority is lost for good:\n"
    "  raftctl restore new1 --from n1 --accept-loss \\\n"
    "    --cluster demo2 --node 1 --members 1=127.0.0.1:7001\n"
    "  # To the state before a mistake in entry 3:\n"
    "  raftctl restore new2 --from n1 --to 2 \\\n"
    "    --cluster demo2 --node 1 --members 1=127.0.0.1:7001",
    format_children,
    NULL,
    NULL};

int command_restore(int argc, char **argv)
{
    struct format_arguments arguments = {.is_restore = true};
    cli_parse(&command_restore_argp, argc, argv, &arguments);
    return format_run(argv[0], &arguments);
}
