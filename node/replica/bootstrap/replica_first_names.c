/* Looks up names without blocking (replica_first_names.h). */
#include "replica_first_names.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PAUSE_NS UINT64_C(1000000000)

/* Shared by the caller and the thread. The last of them frees it. */
struct name_lookup {
    atomic_uint users;
    struct name_result result; /* belongs to the thread while there are two users */
    char text[];
};

static void release_lookup(struct name_lookup *lookup)
{
    if (atomic_fetch_sub(&lookup->users, 1) == 1) {
        free(lookup);
    }
}

static void resolve(const char *text, struct name_result *result)
{
    result->count = NAME_ADDRESSES_MAX;
    result->status = dgraft_udp_resolve_all(text, result->addresses, &result->count, result->why, sizeof result->why);
}

static void *lookup_main(void *context)
{
    struct name_lookup *lookup = context;
    resolve(lookup->text, &lookup->result);
    release_lookup(lookup);
    return NULL;
}

/* Returns NULL if there is no memory or no thread. */
static struct name_lookup *begin_lookup(const char *text)
{
    pthread_t thread;
    const size_t text_bytes = strlen(text) + 1;
    struct name_lookup *lookup = calloc(1, sizeof *lookup + text_bytes);
    if (lookup == NULL) {
        return NULL;
    }
    atomic_init(&lookup->users, 2);
    memcpy(lookup->text, text, text_bytes);
    if (pthread_create(&thread, NULL, lookup_main, lookup) != 0) {
        free(lookup);
        return NULL;
    }
    (void)pthread_detach(thread);
    return lookup;
}

static bool is_numeric(const char *text)
{
    return text[0] == '[' || text[strspn(text, "0123456789.:")] == 0;
}

void dgraft_first_name_init(struct first_name *name, const char *text)
{
    *name = (struct first_name){.text = text, .result = {.status = DGRAFT_STATUS_NOT_FOUND}};
    (void)snprintf(name->result.why, sizeof name->result.why,
                   "the host in %.80s is unknown: the name server has not answered", text);
}

bool dgraft_first_name_refresh(struct first_name *name, dgraft_time_ns now_ns)
{
    struct name_result result = {.count = 0};
    if (now_ns < name->due_ns) {
        return false;
    }
    if (name->lookup == NULL && !is_numeric(name->text)) {
        name->lookup = begin_lookup(name->text);
    }
    if (name->lookup == NULL) {
        resolve(name->text, &result);
    } else if (atomic_load(&name->lookup->users) == 1) {
        result = name->lookup->result;
        dgraft_first_name_close(name);
    } else {
        return false;
    }
    if (result.status == DGRAFT_OK || name->result.count == 0) {
        name->result = result;
    }
    name->due_ns = now_ns + PAUSE_NS;
    return true;
}

void dgraft_first_name_close(struct first_name *name)
{
    if (name->lookup != NULL) {
        release_lookup(name->lookup);
        name->lookup = NULL;
    }
}
