/* Asks the leader to change one member. */
#ifndef RAFTCTL_MEMBER_CHANGE_H
#define RAFTCTL_MEMBER_CHANGE_H

#include "tools/common/status/member_view.h"

struct member_change {
    uint32_t kind; /* enum dgraft_change_kind */
    uint64_t node;
    uint64_t store;
    const char *address; /* "" except for add and move */
    bool answers;        /* the node answers at this address */
    bool apart;          /* this client reaches it at another address, so this one cannot be asked */
    bool force;          /* go on although the other voters that answer are no majority */
};

/* Checks which node answers at a member's future address. Returns false after an error message if it is another node,
 * if the member is new and nothing answers there, or if no leader answers within the timeout. */
bool member_change_check_address(const char *program, struct client_engine *client, const char *key_file,
                                 double timeout_seconds, struct member_change *change);

/* Requests a change, and repeats the request if the members changed before it arrived. Returns the exit code. *already:
 * the change was in force before. */
int member_change_request(const char *program, struct client_engine *client, double timeout_seconds,
                          const struct member_change *change, bool *already);

#endif
