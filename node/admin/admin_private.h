/* Functions of node/admin that a node uses, and programs do not. */
#ifndef DGRAFT_ADMIN_PRIVATE_H
#define DGRAFT_ADMIN_PRIVATE_H

#include <dgraft/admin.h>

/* For `answer_meanwhile` in driver_private.h: returns the metrics, or a status that needs no call of the program. */
char *dgraft_admin_answer_meanwhile(struct dgraft_admin *admin, struct dgraft_driver *driver,
                                    const struct dgraft_client_request *asked);

/* Sets the name that the status reports. Call it before the driver runs. */
void dgraft_admin_name_program(struct dgraft_admin *admin, const char *name);

#endif
