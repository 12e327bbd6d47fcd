/* Looks up the names of servers (kv_client_names.h). Each lookup has a thread: a name whose name server is silent does
 * not delay the others. */
#include "kv_client_names.h"

#include <dgraft/membership.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

struct kv_lookup {
    atomic_uint owners; /* the client and the thread: the last one frees it */
    atomic_bool ended;  /* the thread has written the result */
    char host[DGRAFT_ADDRESS_TEXT_BYTES];
    char port[8];
    struct kv_found found;
};

/* Copies the host without the brackets of an IPv6 address. Returns the port; NULL if the text has another form, which
 * dgraft_udp_resolve then describes without a lookup. */
static const char *split(const char *text, char host[DGRAFT_ADDRESS_TEXT_BYTES])
{
    const char *colon = strrchr(text, ':');
    if (colon == NULL || colon == text || strchr(text, ' ') != NULL || strstr(text, "://") != NULL ||
        strlen(text) >= DGRAFT_ADDRESS_TEXT_BYTES) {
        return NULL;
    }
    const bool brackets = text[0] == '[';
    const char *begin = text + (brackets ? 1 : 0);
    const char *end = colon - (brackets ? 1 : 0);
    if (end <= begin || (brackets && *end != ']') || (!brackets && memchr(begin, ':', (size_t)(end - begin)) != NULL)) {
        return NULL;
    }
    memcpy(host, begin, (size_t)(end - begin));
    host[end - begin] = '\0';
    return colon + 1;
}

static bool is_numeric(const char *host)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
    struct addrinfo *list = NULL;
    if (getaddrinfo(host, "1", &hints, &list) != 0) {
        return false;
    }
    freeaddrinfo(list);
    return true;
}

enum dgraft_status dgraft_client_address_read(const char *text, struct dgraft_address *out, char *why, size_t why_bytes)
{
    char host[DGRAFT_ADDRESS_TEXT_BYTES];
    char numbers[DGRAFT_ADDRESS_TEXT_BYTES + 16];
    const char *port = split(text, host);
    if (port == NULL || is_numeric(host)) {
        dgraft_address_normalize(text, numbers, sizeof numbers); /* a server may send an address from its log */
        return dgraft_udp_resolve(numbers, out, why, why_bytes);
    }
    if (strchr(host, ':') != NULL) {
        (void)snprintf(why, why_bytes, "%.80s is not an address: an IPv6 address is written [ADDRESS]:PORT", text);
        return DGRAFT_STATUS_ADDRESS;
    }
    (void)snprintf(numbers, sizeof numbers, "127.0.0.1:%s", port);
    if (dgraft_udp_resolve(numbers, out, why, why_bytes) != DGRAFT_OK) {
        (void)snprintf(why, why_bytes, "the port in %.80s is not a number from 1 to 65535", text);
        return DGRAFT_STATUS_ADDRESS;
    }
    return DGRAFT_STATUS_NOT_FOUND;
}

/* Appends the addresses of one family. */
static void take_family(struct kv_found *found, const struct addrinfo *list, int family)
{
    for (const struct addrinfo *item = list; item != NULL && found->count < KV_ADDRESSES_MAX; item = item->ai_next) {
        struct dgraft_address *address = &found->addresses[found->count];
        if (item->ai_family == family && item->ai_addrlen <= sizeof address->bytes) {
            address->size = (uint32_t)item->ai_addrlen;
            memcpy(address->bytes, item->ai_addr, item->ai_addrlen);
            found->count++;
        }
    }
}

static void *look_up(void *argument)
{
    struct kv_lookup *lookup = argument;
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *list = NULL;
    lookup->found.error = getaddrinfo(lookup->host, lookup->port, &hints, &list);
    if (lookup->found.error == 0) {
        take_family(&lookup->found, list, AF_INET);
        take_family(&lookup->found, list, AF_INET6);
        freeaddrinfo(list);
    }
    atomic_store(&lookup->ended, true);
    dgraft_client_lookup_release(NULL, lookup);
    return NULL;
}

void *dgraft_client_lookup_begin(void *context, const char *text)
{
    struct kv_lookup *lookup = calloc(1, sizeof *lookup);
    const char *port = lookup != NULL ? split(text, lookup->host) : NULL;
    pthread_attr_t detached;
    pthread_t thread;
    sigset_t all;
    sigset_t before;
    (void)context;
    if (port == NULL) {
        free(lookup);
        return NULL;
    }
    (void)snprintf(lookup->port, sizeof lookup->port, "%s", port);
    atomic_init(&lookup->owners, 2);
    (void)pthread_attr_init(&detached);
    (void)pthread_attr_setdetachstate(&detached, PTHREAD_CREATE_DETACHED);
    (void)sigfillset(&all); /* the program's signals are for its own threads */
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    const int error = pthread_create(&thread, &detached, look_up, lookup);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    (void)pthread_attr_destroy(&detached);
    if (error != 0) {
        free(lookup);
        return NULL;
    }
    return lookup;
}

bool dgraft_client_lookup_result(void *context, const void *handle, struct kv_found *out)
{
    const struct kv_lookup *lookup = handle;
    (void)context;
    if (!atomic_load(&lookup->ended)) {
        return false;
    }
    *out = lookup->found;
    return true;
}

void dgraft_client_lookup_release(void *context, void *handle)
{
    struct kv_lookup *lookup = handle;
    (void)context;
    if (atomic_fetch_sub(&lookup->owners, 1) == 1) {
        free(lookup);
    }
}
