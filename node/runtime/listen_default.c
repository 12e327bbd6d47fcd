/* Chooses the address at which a node listens if its options name none (listen_default.h). */
#include "listen_default.h"

#include "clock.h"
#include "library_thread.h"

#include <dgraft/transport.h>

#include <netinet/in.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define TIMEOUT_S 2 /* members that the name service does not find by then are unknown */

enum where { UNKNOWN, HERE, ELSEWHERE };

/* Looks for the members on a thread of its own, because a lookup cannot be ended. The last user frees it. */
struct search {
    pthread_mutex_t lock; /* never held during a lookup */
    pthread_cond_t ended;
    unsigned users;
    bool done;
    struct dgraft_members members; /* constant, as is `self` */
    dgraft_node_id self;
    int family;        /* of this node's address */
    enum where own;    /* where this node's address leads */
    enum where others; /* the same for the other members: a single one elsewhere decides */
};

/* *family is that of the address, if there is one. */
static enum where look_up(const char *text, int *family)
{
    struct dgraft_address address;
    struct sockaddr_in four = {0};
    struct sockaddr_in6 six = {0};
    char why[200];
    char plain[DGRAFT_LISTEN_BYTES];
    dgraft_address_normalize(text, plain, sizeof plain);
    if (dgraft_udp_resolve(plain, &address, why, sizeof why) != DGRAFT_OK) {
        return UNKNOWN;
    }
    if (address.size == sizeof four) {
        memcpy(&four, address.bytes, sizeof four);
        *family = AF_INET;
        return ntohl(four.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET ? HERE : ELSEWHERE;
    }
    memcpy(&six, address.bytes, sizeof six);
    *family = AF_INET6;
    return IN6_IS_ADDR_LOOPBACK(&six.sin6_addr) ? HERE : ELSEWHERE;
}

/* Returns whether a text clearly means the machine itself: a number, or "localhost". */
static bool means_loopback(const char *text)
{
    return strncmp(text, "localhost", 9) == 0 || strncmp(text, "127.", 4) == 0 || text[0] == '[' ||
           strncmp(text, "ipc:", 4) == 0;
}

/* Ends the use of a search, which is locked. */
static void release_search(struct search *search)
{
    const bool last = --search->users == 0;
    (void)pthread_mutex_unlock(&search->lock);
    if (last) {
        (void)pthread_cond_destroy(&search->ended);
        (void)pthread_mutex_destroy(&search->lock);
        free(search);
    }
}

/* Looks up this node's own address, and those of the others only if it leads here. */
static void *search_main(void *context)
{
    struct search *search = context;
    int family = AF_INET;
    const struct dgraft_member *self = dgraft_members_find(&search->members, search->self);
    const enum where own = look_up(self->address, &family);
    (void)pthread_mutex_lock(&search->lock);
    search->family = family;
    search->own = own;
    for (uint32_t i = 0; i < search->members.count && own == HERE && search->others != ELSEWHERE; i++) {
        const struct dgraft_member *member = &search->members.items[i];
        if (member != self && search->users > 1) {
            (void)pthread_mutex_unlock(&search->lock);
            const enum where where = look_up(member->address, &family);
            (void)pthread_mutex_lock(&search->lock);
            search->others = where != UNKNOWN ? where : search->others;
        }
    }
    search->done = true;
    (void)pthread_cond_signal(&search->ended);
    release_search(search);
    return NULL;
}

/* Returns a search that has begun; NULL: that is impossible. */
static struct search *begin_search(const struct dgraft_members *members, dgraft_node_id self)
{
    struct search *search = calloc(1, sizeof *search);
    pthread_condattr_t monotonic;
    pthread_t thread;
    if (search == NULL) {
        return NULL;
    }
    search->users = 2;
    search->members = *members;
    search->self = self;
    (void)pthread_mutex_init(&search->lock, NULL);
    (void)pthread_condattr_init(&monotonic);
    (void)pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    (void)pthread_cond_init(&search->ended, &monotonic);
    (void)pthread_condattr_destroy(&monotonic);
    if (dgraft_thread_create(&thread, NULL, search_main, search) != 0) {
        free(search);
        return NULL;
    }
    (void)pthread_detach(thread);
    return search;
}

bool dgraft_listen_default(const struct dgraft_members *members, dgraft_node_id self, char text[DGRAFT_LISTEN_BYTES])
{
    const struct dgraft_member *own = dgraft_members_find(members, self);
    dgraft_address_normalize(own != NULL ? own->address : "", text, DGRAFT_LISTEN_BYTES);
    struct search *search = own != NULL && !means_loopback(text) ? begin_search(members, self) : NULL;
    if (search == NULL) {
        return false;
    }
    const struct timespec limit = clock_deadline(CLOCK_MONOTONIC, TIMEOUT_S * NS_PER_S);
    (void)pthread_mutex_lock(&search->lock);
    while (!search->done && pthread_cond_timedwait(&search->ended, &search->lock, &limit) == 0) {
    }
    const bool apart = search->own == HERE && search->others != HERE;
    if (apart) {
        (void)snprintf(text, DGRAFT_LISTEN_BYTES, "%s%s", search->family == AF_INET6 ? "[::]" : "0.0.0.0",
                       strrchr(own->address, ':'));
    }
    release_search(search);
    return apart;
}
