/* Reads what a client needs from a server's status. That is JSON, and servers of every version send it. */
#ifndef CLIENT_REPORT_H
#define CLIENT_REPORT_H

#include <dgraft/membership.h>

struct report_member {
    dgraft_node_id id;
    uint64_t disk;       /* its disk id; 0: unknown */
    const char *address; /* a view without a zero byte at its end; it fits DGRAFT_ADDRESS_TEXT_BYTES with one */
    size_t address_bytes;
};

struct client_report {
    dgraft_node_id leader; /* 0: the server knows none, or has not heard it for seconds */
    uint64_t fingerprint;  /* of its cluster; 0: unknown */
    bool clients_apart;    /* the members' addresses are not for clients */
    unsigned member_count;
    struct report_member members[DGRAFT_NODE_ID_MAX];
};

/* Returns false if the text is not a JSON object. Unknown fields and members without a valid id are skipped. Takes time
 * linear in `size`. */
bool dgraft_client_report_read(const uint8_t *text, size_t size, struct client_report *out);

#endif
