/* Tells the user what comes after a directory has been made. */
#ifndef RAFTCTL_FORMAT_HINT_H
#define RAFTCTL_FORMAT_HINT_H

#include "format_join.h"
#include "format_options.h"

/* Prints one line. `restored` is the last entry of the old cluster that the directory has. */
void format_print_hint(const struct format_arguments *arguments, const struct format_join *join, dgraft_index restored);

#endif
