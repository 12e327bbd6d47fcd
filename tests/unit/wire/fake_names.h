/* A name service for tests: getaddrinfo of this program answers from a table, and asks the system for other hosts. And
 * a host that loses an address: bind of this program refuses it. */
#ifndef DGRAFT_TEST_FAKE_NAMES_H
#define DGRAFT_TEST_FAKE_NAMES_H

#include <stddef.h>

/* Gives a host these addresses: numbers with spaces between them. "": it is unknown. NULL: the name server is silent,
 * and a lookup never ends. At most 8 hosts. */
void name_set(const char *host, const char *addresses);

/* From now on this IPv4 address is not the host's. The text must stay valid. */
void host_loses(const char *address);

/* Returns how many lookups of this host have begun. */
unsigned name_lookups(const char *host);

#endif
