/* The limits of the host, and the types that its parts share. All nodes of a cluster need the same limits. */
#ifndef HOST_TYPES_H
#define HOST_TYPES_H

#include "dgraft_core.h"

enum {
    HOST_MEMBERS_MAX = 5,
    COMMAND_BYTES_MAX = 128,
    STATE_BYTES_MAX = 4096, /* of a snapshot */
    /* Each election appends an entry. If half this many elections pass without a commit, or without a snapshot because
     * `save` fails, the log may be full, and the node stops. Raise this limit and AREA_BYTES to go on. */
    LOG_ENTRIES_MAX = 128,
    PACKET_ENTRIES_MAX = 4,
    CHUNK_BYTES_MAX = 256,  /* of a snapshot, in one packet */
    PACKET_BYTES_MAX = 1024 /* encoded */
};

/* An entry with its payload, which the core never sees. */
struct log_entry {
    struct dgraft_entry head;
    union {
        uint8_t command[COMMAND_BYTES_MAX];  /* COMMAND: head.payload_bytes of them */
        struct dgraft_membership membership; /* MEMBERSHIP */
    } payload;
};

/* A message with the data that travels beside it. The pointers in `message` are not used. */
struct packet {
    struct dgraft_message message;
    struct log_entry entries[PACKET_ENTRIES_MAX]; /* APPEND: message.u.append.count of them */
    uint8_t chunk[CHUNK_BYTES_MAX];               /* SNAPSHOT_CHUNK: message.u.snapshot_chunk.bytes of them */
    struct dgraft_membership membership;          /* SNAPSHOT_CHUNK: in force at the snapshot's last entry */
};

#endif
