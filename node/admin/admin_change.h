/* Handles changes of the members that operators request. One at a time; others are answered BUSY. A request that is
 * repeated to another leader, or a copy of an old one, names members that are no longer in force (dgraft/admin.h), so
 * the driver does nothing. */
#ifndef DGRAFT_ADMIN_CHANGE_H
#define DGRAFT_ADMIN_CHANGE_H

#include "admin_verdicts.h"

/* The request under way, or the last one. All zero at the beginning. */
struct admin_change {
    struct dgraft_driver *driver; /* NULL: none is under way */
    struct admin_verdicts *verdicts;
    uint64_t client;
    uint64_t sequence; /* 0: there was none */
    struct dgraft_address source;
    struct dgraft_change change;
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    bool outdated; /* it was refused because the members have changed meanwhile */
};

/* Begins a change, or answers with the reason why not. */
void dgraft_admin_change(struct admin_change *change, struct admin_verdicts *verdicts, struct dgraft_driver *driver,
                         const struct dgraft_request *request);

#endif
