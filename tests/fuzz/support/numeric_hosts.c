/* Resolves addresses in digits only (numeric_hosts.h). */
#include "numeric_hosts.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

static unsigned long count;

/* One result, and room for its address. */
struct result {
    struct addrinfo info;
    union {
        struct sockaddr any;
        struct sockaddr_in four;
        struct sockaddr_in6 six;
    } address;
};

unsigned long numeric_hosts_count(void)
{
    return count;
}

int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out)
{
    struct result *result = calloc(1, sizeof *result);
    const in_port_t number = htons((uint16_t)strtoul(port, NULL, 10));
    count++;
    if (result == NULL) {
        return EAI_MEMORY;
    }
    if (inet_pton(AF_INET, host, &result->address.four.sin_addr) == 1) {
        result->address.four.sin_family = AF_INET;
        result->address.four.sin_port = number;
        result->info.ai_addrlen = sizeof result->address.four;
    } else if (inet_pton(AF_INET6, host, &result->address.six.sin6_addr) == 1) {
        result->address.six.sin6_family = AF_INET6;
        result->address.six.sin6_port = number;
        result->info.ai_addrlen = sizeof result->address.six;
    } else {
        free(result);
        return EAI_NONAME;
    }
    result->info.ai_family = result->address.any.sa_family;
    result->info.ai_socktype = hints->ai_socktype;
    result->info.ai_addr = &result->address.any;
    *out = &result->info;
    return 0;
}

void freeaddrinfo(struct addrinfo *list)
{
    free(list); /* the first part of a result */
}
