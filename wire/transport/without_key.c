/* The rule for a network without a key (without_key.h). */
#include "without_key.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool has_waiver(const char *waiver)
{
    const char *value = secure_getenv("DGRAFT_WITHOUT_KEY");
    return value != NULL && strcmp(value, waiver) == 0;
}

bool dgraft_key_is_waived(void)
{
    return has_waiver("1");
}

enum dgraft_status dgraft_check_port_without_key(const char *address, char *why, size_t why_bytes)
{
    if (has_waiver("loopback")) {
        return DGRAFT_OK;
    }

    (void)snprintf(
        why, why_bytes,
        "there is no key, so anybody who reaches %.160s, including every user of this machine, could read and "
        "change everything: " WITHOUT_KEY_REMEDY " (DGRAFT_WITHOUT_KEY=loopback allows only loopback)",
        address);
    return DGRAFT_STATUS_NO_KEY;
}

bool dgraft_address_is_loopback(const struct dgraft_address *address)
{
    struct sockaddr_in four;
    struct sockaddr_in6 six;
    memcpy(&four, address->bytes, sizeof four);
    memcpy(&six, address->bytes, sizeof six);
    if (address->size >= sizeof four && four.sin_family == AF_INET) {
        return ntohl(four.sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
    }
    return address->size >= sizeof six && six.sin6_family == AF_INET6 &&
           (IN6_IS_ADDR_LOOPBACK(&six.sin6_addr) ||
            (IN6_IS_ADDR_V4MAPPED(&six.sin6_addr) && six.sin6_addr.s6_addr[12] == IN_LOOPBACKNET));
}

enum dgraft_status dgraft_refuse_to_listen(const char *address, char *why, size_t why_bytes)
{
    (void)snprintf(
        why, why_bytes,
        "there is no key, so anybody who reaches %.200s could read and change everything: " WITHOUT_KEY_REMEDY,
        address);
    return DGRAFT_STATUS_NO_KEY;
}
