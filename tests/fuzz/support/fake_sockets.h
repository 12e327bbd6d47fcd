/* Replaces the system's socket calls in a fuzz target: nothing is sent or received, and the target plays the kernel. */
#ifndef FAKE_SOCKETS_H
#define FAKE_SOCKETS_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A datagram, or an ICMP report that quotes one. */
struct fake_message {
    struct sockaddr_in6 address;
    socklen_t address_bytes;
    const uint8_t *bytes;
    size_t size;
    bool truncated;
    int level; /* of the control message; 0 in `type`: no such message */
    int type;
    uint32_t value; /* its first four bytes */
};

struct fake_sockets {
    struct fake_message datagram;
    int receiver;    /* the descriptor that receives it */
    unsigned copies; /* how often it will be received */
    struct fake_message report;
    unsigned reports; /* how often that will be read */
    bool fails;       /* the next receive reports the error */
    int mtu;
    size_t sent_bytes;
};

extern struct fake_sockets fake_sockets;

#endif
