/* A thread that looks up the names of peers (udp_names.h). */
#include "udp_names.h"

#include "link_local.h"
#include "udp_parts.h"
#include "wire/posix/clock.h"
#include "wire/posix/library_thread.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* Seconds until a name is looked up again, after it was found, and after it was not. */
#define AGAIN_S      10
#define AGAIN_SOON_S 1
#define MAX_WAIT_NS  (50 * NS_PER_MS) /* how long to wait for a new name: most are found in a file */
#define TEXT_BYTES   320u
#define SILENT_MAX   4u /* after so many rounds without an answer, the next address is tried */

struct name {
    char text[TEXT_BYTES]; /* empty: none */
    int family;
    bool looked_up;
    bool wanted;       /* its addresses are used, too */
    unsigned failures; /* lookups in a row that failed */
    bool waited_for;   /* so that no call waits for the same name twice */
    time_t due_s;
    bool other_family;               /* it has no address of `family`; the transport was told */
    bool fresh;                      /* `address` is new, and the transport does not use it yet */
    struct dgraft_address address;   /* the one in use; size 0: none */
    struct dgraft_udp_answers found; /* by the last lookup that succeeded */
    bool answers;                    /* the peer has answered at `address` lately */
    unsigned silent;                 /* rounds since it did, or since it was given this address */
};

struct dgraft_udp_names {
    pthread_mutex_t lock; /* never held during a lookup */
    pthread_cond_t changed;
    atomic_bool fresh; /* some name has a new address */
    bool closed;       /* the thread must free everything */
    struct name of[DGRAFT_NODE_ID_MAX + 1];
};

static time_t now_s(void)
{
    return (time_t)(clock_now_ns(CLOCK_MONOTONIC) / NS_PER_S);
}

/* Returns the peer whose name must be looked up next; 0: there are no names. */
static dgraft_node_id first_due(const struct dgraft_udp_names *names)
{
    dgraft_node_id first = 0;
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        if (names->of[id].looked_up && (first == 0 || names->of[id].due_s < names->of[first].due_s)) {
            first = id;
        }
    }
    return first;
}

static void tell(struct dgraft_udp_names *names, struct name *name)
{
    name->fresh = true;
    atomic_store(&names->fresh, true);
    (void)pthread_cond_broadcast(&names->changed);
}

static void use(struct dgraft_udp_names *names, struct name *name, const struct dgraft_address *address)
{
    if (!dgraft_address_equal(&name->address, address)) {
        name->address = *address;
        name->answers = false;
        name->silent = 0;
        tell(names, name);
    }
}

/* Looks up a name, and releases the lock meanwhile. */
static void look_up(struct dgraft_udp_names *names, dgraft_node_id id)
{
    struct dgraft_udp_answers found;
    const struct name asked = names->of[id];
    (void)pthread_mutex_unlock(&names->lock);
    const enum dgraft_status status = dgraft_udp_lookup_all(asked.text, asked.family, &found);
    (void)pthread_mutex_lock(&names->lock);
    struct name *name = &names->of[id];
    if (strcmp(name->text, asked.text) != 0 || !name->looked_up) {
        return; /* the peer has another name by now, or none */
    }

    const bool is_cheap = dgraft_names_interface(name->text); /* no name server is asked */
    name->due_s = now_s() + (status == DGRAFT_OK && !is_cheap ? AGAIN_S : AGAIN_SOON_S);
    name->failures = status == DGRAFT_OK ? 0 : name->failures + 1;
    if (status == DGRAFT_OK) {
        name->found = found;
        if (name->wanted && !name->answers && !dgraft_udp_answers_have(&found, &name->address)) {
            use(names, name, &found.of[0]);
        }
    } else if (status == DGRAFT_STATUS_UNSUPPORTED && name->wanted && name->address.size == 0 && !name->other_family) {
        name->other_family = true;
        tell(names, name);
    }
}

static void *look_up_all(void *context)
{
    struct dgraft_udp_names *names = context;
    (void)pthread_mutex_lock(&names->lock);
    while (!names->closed) {
        const dgraft_node_id id = first_due(names);
        if (id == 0) {
            (void)pthread_cond_wait(&names->changed, &names->lock);
        } else if (now_s() >= names->of[id].due_s) {
            look_up(names, id);
        } else {
            const struct timespec until = {.tv_sec = names->of[id].due_s};
            (void)pthread_cond_timedwait(&names->changed, &names->lock, &until);
        }
    }
    (void)pthread_mutex_unlock(&names->lock);
    (void)pthread_cond_destroy(&names->changed);
    (void)pthread_mutex_destroy(&names->lock);
    free(names);
    return NULL;
}

static struct dgraft_udp_names *names_open(void)
{
    struct dgraft_udp_names *names = calloc(1, sizeof *names);
    pthread_attr_t detached;
    pthread_t thread;
    if (names == NULL) {
        return NULL;
    }

    (void)pthread_mutex_init(&names->lock, NULL);
    dgraft_condition_init(&names->changed);
    (void)pthread_attr_init(&detached);
    (void)pthread_attr_setdetachstate(&detached, PTHREAD_CREATE_DETACHED);
    const int error = dgraft_thread_create(&thread, &detached, look_up_all, names);
    (void)pthread_attr_destroy(&detached);
    if (error != 0) {
        free(names);
        return NULL;
    }
    return names;
}

enum dgraft_status dgraft_udp_names_add(struct dgraft_udp_names **names, dgraft_node_id id, const char *text,
                                        int family)
{
    if (*names == NULL) {
        *names = names_open();
    }
    if (*names == NULL) {
        return DGRAFT_STATUS_NO_MEMORY;
    }

    const struct timespec until = clock_deadline(CLOCK_MONOTONIC, MAX_WAIT_NS);
    (void)pthread_mutex_lock(&(*names)->lock);
    struct name *name = &(*names)->of[id];
    if (strcmp(name->text, text) != 0) {
        *name = (struct name){.family = family};
        (void)snprintf(name->text, sizeof name->text, "%s", text);
    }

    const bool waits = !name->waited_for;
    name->looked_up = true;
    name->wanted = true;
    name->waited_for = true;
    name->fresh = name->address.size != 0;
    name->due_s = 0;
    atomic_store(&(*names)->fresh, true);
    (void)pthread_cond_broadcast(&(*names)->changed);
    while (waits && !name->fresh && pthread_cond_timedwait(&(*names)->changed, &(*names)->lock, &until) == 0) {
    }
    (void)pthread_mutex_unlock(&(*names)->lock);
    return DGRAFT_OK;
}

void dgraft_udp_names_suspend(struct dgraft_udp_names *names, dgraft_node_id id)
{
    if (names != NULL) {
        (void)pthread_mutex_lock(&names->lock);
        names->of[id].wanted = false;
        names->of[id].fresh = false;
        (void)pthread_mutex_unlock(&names->lock);
    }
}

void dgraft_udp_names_remove(struct dgraft_udp_names *names, dgraft_node_id id)
{
    dgraft_udp_names_suspend(names, id);
    if (names != NULL) {
        (void)pthread_mutex_lock(&names->lock);
        names->of[id].looked_up = false;
        names->of[id].failures = 0;
        (void)pthread_mutex_unlock(&names->lock);
    }
}

dgraft_node_set dgraft_udp_names_unresolved(struct dgraft_udp_names *names)
{
    dgraft_node_set unresolved = 0;
    if (names == NULL) {
        return 0;
    }
    (void)pthread_mutex_lock(&names->lock);
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        unresolved |= names->of[id].failures > (names->of[id].found.count > 0 ? 1u : 0u) ? dgraft_node_set_of(id) : 0;
    }
    (void)pthread_mutex_unlock(&names->lock);
    return unresolved;
}

/* Uses the address that follows the one in use. */
static void use_next(struct dgraft_udp_names *names, struct name *name)
{
    unsigned next = 0;
    for (unsigned i = 0; i < name->found.count; i++) {
        if (dgraft_address_equal(&name->found.of[i], &name->address)) {
            next = (i + 1) % name->found.count;
        }
    }
    use(names, name, &name->found.of[next]);
}

void dgraft_udp_names_judge(struct dgraft_udp_names *names, dgraft_node_set answered, dgraft_node_set held)
{
    if (names == NULL) {
        return;
    }

    (void)pthread_mutex_lock(&names->lock);
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        struct name *name = &names->of[id];
        if (!name->wanted || name->address.size == 0) {
            continue;
        }
        if (dgraft_node_set_has(answered | held, id)) {
            name->answers = dgraft_node_set_has(answered, id);
            name->silent = 0;
        } else if (++name->silent >= SILENT_MAX) {
            name->answers = false;
            name->silent = 0;
            use_next(names, name);
        }
    }
    (void)pthread_mutex_unlock(&names->lock);
}

void dgraft_udp_names_hear(struct dgraft_udp_names *names, dgraft_node_id id, const struct dgraft_address *source)
{
    (void)pthread_mutex_lock(&names->lock);
    struct name *name = &names->of[id];
    if (name->wanted && !name->answers && dgraft_udp_answers_have(&name->found, source)) {
        use(names, name, source);
    }
    (void)pthread_mutex_unlock(&names->lock);
}

dgraft_node_id dgraft_udp_names_found(struct dgraft_udp_names *names, struct dgraft_address *address)
{
    dgraft_node_id found = 0;
    if (names == NULL || !atomic_load_explicit(&names->fresh, memory_order_relaxed)) {
        return 0;
    }

    (void)pthread_mutex_lock(&names->lock);
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX && found == 0; id++) {
        found = names->of[id].fresh ? id : 0;
    }

    if (found != 0) {
        *address = names->of[found].address;
        names->of[found].fresh = false;
    }

    atomic_store(&names->fresh, found != 0);
    (void)pthread_mutex_unlock(&names->lock);
    return found;
}

void dgraft_udp_names_close(struct dgraft_udp_names *names)
{
    if (names != NULL) {
        (void)pthread_mutex_lock(&names->lock);
        names->closed = true;
        (void)pthread_cond_broadcast(&names->changed);
        (void)pthread_mutex_unlock(&names->lock);
    }
}
