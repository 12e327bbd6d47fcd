/* Handles transfers of leadership that operators request. One at a time; others are answered BUSY. */
#ifndef DGRAFT_ADMIN_TRANSFER_H
#define DGRAFT_ADMIN_TRANSFER_H

#include "admin_verdicts.h"

/* The request under way, or the last one. All zero at the beginning. */
struct admin_transfer {
    struct dgraft_driver *driver; /* NULL: none is under way */
    struct admin_verdicts *verdicts;
    uint32_t transfers; /* begun since the start */
    uint64_t client;
    uint64_t sequence;
    struct dgraft_address source;
    struct dgraft_transfer transfer;
};

/* Begins a transfer, or answers with the reason why not. */
void dgraft_admin_transfer(struct admin_transfer *admin, struct admin_verdicts *verdicts, struct dgraft_driver *driver,
                           const struct dgraft_request *request);

#endif
