/* Looks up names on threads (name_lookup.h). */
#include "name_lookup.h"

#include "wire/posix/library_thread.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

/* Shared by the caller and the thread. The last of them frees it. */
struct name_lookup {
    atomic_uint users;
    struct name_result result; /* belongs to the thread while there are two users */
    char text[];
};

void dgraft_lookup_now(const char *text, struct name_result *out)
{
    size_t count = NAME_ADDRESSES_MAX;
    out->why[0] = '\0';
    out->status = dgraft_udp_resolve_all(text, out->addresses, &count, out->why, sizeof out->why);
    out->count = (unsigned)count;
}

static void *lookup_main(void *handle)
{
    struct name_lookup *lookup = handle;
    dgraft_lookup_now(lookup->text, &lookup->result);
    dgraft_lookup_release(NULL, lookup);
    return NULL;
}

void *dgraft_lookup_begin(void *context, const char *text)
{
    struct name_lookup *lookup = calloc(1, sizeof *lookup + strlen(text) + 1);
    pthread_t thread;
    (void)context;
    if (lookup == NULL) {
        return NULL;
    }

    atomic_init(&lookup->users, 2);
    memcpy(lookup->text, text, strlen(text) + 1);
    if (dgraft_thread_create(&thread, NULL, lookup_main, lookup) != 0) {
        free(lookup);
        return NULL;
    }

    (void)pthread_detach(thread);
    return lookup;
}

bool dgraft_lookup_result(void *context, const void *handle, struct name_result *out)
{
    const struct name_lookup *lookup = handle;
    (void)context;
    if (atomic_load(&lookup->users) > 1) {
        return false;
    }
    *out = lookup->result;
    return true;
}

void dgraft_lookup_release(void *context, void *handle)
{
    struct name_lookup *lookup = handle;
    (void)context;
    if (atomic_fetch_sub(&lookup->users, 1) == 1) {
        free(lookup);
    }
}
