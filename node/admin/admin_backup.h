/* Answers BACKUP with a part of a backup. */
#ifndef DGRAFT_ADMIN_BACKUP_H
#define DGRAFT_ADMIN_BACKUP_H

#include "node/protocol/reply.h"

#include <dgraft/admin.h>

void dgraft_admin_backup(struct reply reply, const struct dgraft_client_request *request);

#endif
