/* Makes a new cluster from the files of another program than raftd, whose state and commands are only bytes here. */
#ifndef RAFTCTL_FORMAT_OPAQUE_H
#define RAFTCTL_FORMAT_OPAQUE_H

#include "format_from.h"

/* As format_from. Files that a node would refuse to start with are refused. */
DGRAFT_MUST_USE enum dgraft_status format_opaque(const struct format_from *what, struct dgraft_why *why);

#endif
