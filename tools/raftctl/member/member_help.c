#include "member_help.h"

#define WAIT_HELP                                                                                                      \
    "The command waits until the node votes, also while it verifies and loads a snapshot. It gives up after 30 "       \
    "seconds without progress, or 10 minutes if the program or the disk is busy; --timeout replaces both limits.\n"

const struct cli_subcommand member_subcommands[] = {
    {"list", NULL, "j",
     "Lists the members with their addresses and roles, as the leader sees them."
     "\vExit code: 0 listed, 1 no leader answers, 2 misuse.\n\n"
     "Examples:\n"
     "  raftctl member list --json --servers 127.0.0.1:7001"},
    {"add", "N=HOST:PORT", "lw",
     "Adds node N to a running cluster. It begins as a learner, and becomes a voter when it has caught up."
     "\vFirst make its directory with `raftctl format --join`, and start raftd or your program on it, with the "
     "cluster's key if there is one; with replica.h, only start it with itself added to `members`. To replace a "
     "member's lost disk, use `raftctl format --replace` instead.\n"
     "" WAIT_HELP CHANGE_EXIT_HELP "\n\n"
     "Examples:\n"
     "  raftctl format n5 --node 5 --join 127.0.0.1:7001\n"
     "  raftd n5 --key three.key --listen 127.0.0.1:7005 &\n"
     "  raftctl member add 5=127.0.0.1:7005 --learner --servers 127.0.0.1:7001"},
    {"promote", "N", "w",
     "Makes learner N a voter as soon as it has caught up."
     "\v" WAIT_HELP CHANGE_EXIT_HELP "\n\n"
     "Examples:\n"
     "  raftctl member promote 5 --servers 127.0.0.1:7001"},
    {"demote", "N", "f",
     "Makes voter N a learner, which receives the log but does not vote."
     "\v" CHANGE_EXIT_HELP "\n\n"
     "Examples:\n"
     "  raftctl member demote 5 --servers 127.0.0.1:7001"},
    {"move", "N=HOST:PORT\nDIR N=HOST:PORT,...", "",
     "Changes the address of member N, before or after the node moves. It keeps its data."
     "\vIf so many members have moved that they cannot elect a leader, stop them all, and run the second form on each "
     "node's directory.\n"
     "" CHANGE_EXIT_HELP "\n\n"
     "Examples:\n"
     "  raftctl member move 5=127.0.0.1:7006 --servers 127.0.0.1:7001"},
    {"remove", "N", "f",
     "Removes member N from a running cluster. Afterwards you can stop its process."
     "\v" CHANGE_EXIT_HELP "\n\n"
     "Examples:\n"
     "  raftctl member remove 5 --servers 127.0.0.1:7001"},
    {0},
};
