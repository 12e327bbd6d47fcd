/* Prints what the leader reports about the members. */
#ifndef RAFTCTL_MEMBER_REPORT_H
#define RAFTCTL_MEMBER_REPORT_H

#include "member_progress.h"
#include "tools/common/status/member_view.h"

enum member_list_form { MEMBER_LIST_TABLE, MEMBER_LIST_JSON };

/* Prints the leader's list of members. Returns the exit code. */
int member_report_list(const char *program, struct client_engine *client, enum member_list_form form);

/* Waits until a node is a voter, and prints its progress to stderr. Gives up after the longest allowed wait.
 * Returns the exit code. */
int member_report_wait(const char *program, struct client_engine *client, uint64_t node,
                       struct member_max_wait max_wait);

#endif
