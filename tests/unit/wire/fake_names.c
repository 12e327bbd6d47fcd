#include "fake_names.h"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <netdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define HOSTS 8

static struct host {
    char name[40];
    char addresses[200];
    bool silent;
    unsigned lookups;
} hosts[HOSTS];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* Returns the host's place, or a free one. */
static struct host *place_of(const char *name)
{
    int i = 0;
    while (i < HOSTS - 1 && hosts[i].name[0] != 0 && strcmp(hosts[i].name, name) != 0) {
        i++;
    }
    return &hosts[i];
}

void name_set(const char *host, const char *addresses)
{
    (void)pthread_mutex_lock(&lock);
    struct host *place = place_of(host);
    (void)snprintf(place->name, sizeof place->name, "%s", host);
    (void)snprintf(place->addresses, sizeof place->addresses, "%s", addresses != NULL ? addresses : "");
    place->silent = addresses == NULL;
    (void)pthread_mutex_unlock(&lock);
}

unsigned name_lookups(const char *host)
{
    (void)pthread_mutex_lock(&lock);
    const unsigned count = place_of(host)->lookups;
    (void)pthread_mutex_unlock(&lock);
    return count;
}

typedef int lookup(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out);

int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out)
{
    char *rest = NULL;
    lookup *system = NULL;
    *(void **)&system = dlsym(RTLD_NEXT, "getaddrinfo");
    (void)pthread_mutex_lock(&lock);
    struct host *place = place_of(host);
    const bool known = strcmp(place->name, host) == 0 && (hints->ai_flags & AI_NUMERICHOST) == 0;
    place->lookups += known;
    struct host found = *place;
    (void)pthread_mutex_unlock(&lock);
    if (!known) {
        return system(host, port, hints, out);
    }
    while (found.silent) {
        (void)pause();
    }
    *out = NULL;
    for (char *number = strtok_r(found.addresses, " ", &rest); number != NULL; number = strtok_r(NULL, " ", &rest)) {
        struct addrinfo **end = out;
        while (*end != NULL) {
            end = &(*end)->ai_next;
        }
        const int error = system(number, port, hints, end);
        if (error != 0) {
            return error;
        }
    }
    return *out != NULL ? 0 : EAI_NONAME;
}

static const char *_Atomic lost = "";

void host_loses(const char *address)
{
    atomic_store(&lost, address);
}

typedef int binds(int descriptor, const struct sockaddr *address, socklen_t size);

int bind(int descriptor, __CONST_SOCKADDR_ARG address, socklen_t size)
{
    struct sockaddr_in four = {0};
    char text[INET_ADDRSTRLEN] = "";
    binds *system = NULL;
    *(void **)&system = dlsym(RTLD_NEXT, "bind");
    memcpy(&four, address.__sockaddr__, size < sizeof four ? size : sizeof four);
    if (four.sin_family == AF_INET &&
        strcmp(inet_ntop(AF_INET, &four.sin_addr, text, sizeof text), atomic_load(&lost)) == 0) {
        errno = EADDRNOTAVAIL;
        return -1;
    }
    return system(descriptor, address.__sockaddr__, size);
}
