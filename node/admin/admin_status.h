/* A node's status as JSON: the answer to STATUS. docs/status.md describes the fields. */
#ifndef DGRAFT_ADMIN_STATUS_H
#define DGRAFT_ADMIN_STATUS_H

#include "node/driver/private/driver_private.h"

#include <dgraft/admin.h>

/* When the node's state last changed, by the driver's clock; 0: no change since the start. */
struct admin_since {
    dgraft_time_ns start_ns; /* 0: unknown */
    dgraft_time_ns leader_ns;
    dgraft_time_ns commit_ns;
    dgraft_time_ns disk_ns;
    bool contradicted; /* a leader has other entries where this node's are committed */
};

struct admin_status {
    const struct dgraft_driver_status *driver;
    dgraft_time_ns now_ns; /* of the driver's clock; 0: unknown */
    struct admin_since since;
    struct driver_times times;
    uint64_t fingerprint; /* the cluster's; 0: unknown */
    uint64_t arrived;     /* requests since the start */
    uint32_t transfers;   /* transfers of leadership begun since the start */
    bool clients_apart;   /* as in struct dgraft_admin_options */
    bool accepts_tcp;     /* likewise */
    const char *carrier;  /* likewise */
    struct dgraft_status_fields fields;
    const char *program; /* its name; NULL or empty: none */
};

/* Return the text, which the caller frees; NULL if there is no memory. See DGRAFT_ADMIN_STATUS_BRIEF. */
char *dgraft_admin_status_json(const struct admin_status *status);
char *dgraft_admin_brief_json(const struct admin_status *status);

#endif
