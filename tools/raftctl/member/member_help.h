/* The help of each subcommand of `raftctl member`. */
#ifndef RAFTCTL_MEMBER_HELP_H
#define RAFTCTL_MEMBER_HELP_H

#include "tools/common/cli/cli_subcommand.h"

#define CHANGE_EXIT_HELP "Exit code: 0 done, 1 refused or outcome unknown, 2 misuse."

extern const struct cli_subcommand member_subcommands[];

#endif
