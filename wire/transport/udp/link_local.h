#ifndef DGRAFT_LINK_LOCAL_H
#define DGRAFT_LINK_LOCAL_H

#include <stdbool.h>
#include <string.h>

/* Returns whether an address names its interface, as [fe80::1%eth0]:7001 does. An interface that is made again has
 * another number, so such an address must be looked up now and then, like a host's name. [fe80::1%2]:7001
 * gives the number itself. */
static inline bool dgraft_names_interface(const char *address)
{
    const char *zone = strchr(address, '%');
    return zone != NULL && zone[1 + strspn(zone + 1, "0123456789")] != ']';
}

#endif
