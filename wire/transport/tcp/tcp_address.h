/* How addresses show that a client comes by TCP (transport/tcp/tcp.h).
 *
 * A datagram from an accepted link has a *tagged* source: the other end's address, with a number for the link where a
 * socket address has zeros. Only that link leads back there, and such a source is never a member's.
 *
 * In a client, a tag is the id of a member, to which the server at that address shall relay. */
#ifndef DGRAFT_TCP_ADDRESS_H
#define DGRAFT_TCP_ADDRESS_H

#include <dgraft/record.h>
#include <dgraft/transport.h>

#include <netinet/in.h>
#include <string.h>

#define TCP_LISTEN_SCHEME  "udp+tcp://"
#define TCP_SERVERS_SCHEME "tcp://"

/* Returns the text after a scheme; the whole text if it does not begin with that. */
static inline const char *dgraft_after_scheme(const char *text, const char *scheme)
{
    return strncmp(text, scheme, strlen(scheme)) == 0 ? text + strlen(scheme) : text;
}

/* Returns where the tag lies: in sin_zero, or in sin6_flowinfo. 0: this is no socket address. */
static inline size_t dgraft_tcp_tag_offset(const struct dgraft_address *address)
{
    sa_family_t family;
    memcpy(&family, address->bytes, sizeof family);
    if (family == AF_INET && address->size == sizeof(struct sockaddr_in)) {
        return offsetof(struct sockaddr_in, sin_zero);
    }
    if (family == AF_INET6 && address->size == sizeof(struct sockaddr_in6)) {
        return offsetof(struct sockaddr_in6, sin6_flowinfo);
    }
    return 0;
}

/* Returns 0 if there is no tag. */
static inline uint32_t dgraft_tcp_tag(const struct dgraft_address *address)
{
    const size_t offset = dgraft_tcp_tag_offset(address);
    return offset != 0 ? dgraft_get_u32(address->bytes + offset) : 0;
}

static inline struct dgraft_address dgraft_tcp_tagged(const struct dgraft_address *address, uint32_t tag)
{
    struct dgraft_address tagged = *address;
    const size_t offset = dgraft_tcp_tag_offset(address);
    if (offset != 0) {
        dgraft_put_u32(tagged.bytes + offset, tag);
    }
    return tagged;
}

#endif
