/* Recognizes IPv4 addresses that are not written as four decimal numbers (dgraft/transport.h). The C library reads
 * 10.0.0.010 as 10.0.0.8 and 10.0.5 as 10.0.0.5, which is hardly ever what was meant. */
#include <dgraft/transport.h>

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#define HOST_BYTES 256u

/* Copies the part of "[SCHEME://]HOST:PORT" that could be an IPv4 address: the host, or the end of one in brackets.
 * Returns where it begins; NULL if there is none. */
static const char *find_host(const char *text, char host[HOST_BYTES])
{
    const char *scheme_end = strstr(text, "://");
    const char *begin = scheme_end != NULL ? scheme_end + strlen("://") : text;
    const char *end = strrchr(begin, ':');
    if (end == NULL || strncmp(text, "ipc:", strlen("ipc:")) == 0 || strncmp(text, "inproc:", strlen("inproc:")) == 0) {
        return NULL;
    }
    if (*begin == '[') {
        end = begin + strcspn(begin, "%]");
        const char *colon = memrchr(begin, ':', (size_t)(end - begin));
        if (colon != NULL && memchr(colon, '.', (size_t)(end - colon)) == NULL) {
            return NULL;
        }
        begin = colon != NULL ? colon + 1 : begin + 1;
    }
    if ((size_t)(end - begin) >= HOST_BYTES) {
        return NULL;
    }

    (void)snprintf(host, HOST_BYTES, "%.*s", (int)(end - begin), begin);
    return begin;
}

/* Returns whether a host is a number, or numbers with dots, and so not a name. */
static bool is_numeric(const char *host)
{
    struct in_addr unused;
    return host[strspn(host, "0123456789abcdefABCDEFxX.")] == '\0' &&
           (inet_aton(host, &unused) != 0 || (strchr(host, '.') != NULL && host[strspn(host, "0123456789.")] == '\0'));
}

enum dgraft_status dgraft_address_check(const char *text, char *why, size_t why_bytes)
{
    char host[HOST_BYTES];
    struct in_addr unused;
    if (find_host(text, host) == NULL || !is_numeric(host) || inet_pton(AF_INET, host, &unused) == 1) {
        return DGRAFT_OK;
    }
    (void)snprintf(why, why_bytes,
                   "%.60s is not an IPv4 address: write four decimal numbers from 0 to 255, without leading zeros",
                   host);
    return DGRAFT_STATUS_ADDRESS;
}

void dgraft_address_normalize(const char *stored, char *text, size_t text_bytes)
{
    char host[HOST_BYTES];
    char numbers[INET_ADDRSTRLEN];
    struct in_addr address;
    const char *begin = find_host(stored, host);
    if (begin == NULL || !is_numeric(host) || inet_aton(host, &address) == 0) {
        (void)snprintf(text, text_bytes, "%s", stored);
        return;
    }
    (void)inet_ntop(AF_INET, &address, numbers, sizeof numbers);
    (void)snprintf(text, text_bytes, "%.*s%s%s", (int)(begin - stored), stored, numbers, begin + strlen(host));
}
