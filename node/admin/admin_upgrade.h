/* Handles requests to raise the version of the cluster's commands. One at a time; others are answered BUSY. */
#ifndef DGRAFT_ADMIN_UPGRADE_H
#define DGRAFT_ADMIN_UPGRADE_H

#include "admin_verdicts.h"

/* The request under way. All zero at the beginning. */
struct admin_upgrade {
    struct dgraft_driver *driver; /* NULL: none is under way */
    struct admin_verdicts *verdicts;
    struct dgraft_request request; /* without its payload */
    uint32_t version;
    struct dgraft_proposal proposal;
};

/* Begins an upgrade, or answers with the reason why not. */
void dgraft_admin_upgrade(struct admin_upgrade *upgrade, struct admin_verdicts *verdicts, struct dgraft_driver *driver,
                          const struct dgraft_request *request);

#endif
