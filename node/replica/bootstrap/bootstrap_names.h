/* The addresses of a member's "HOST:PORT", which are looked up once a second without blocking. */
#ifndef BOOTSTRAP_NAMES_H
#define BOOTSTRAP_NAMES_H

#include "node/system/name_lookup.h"

struct bootstrap_name {
    const char *text;
    struct name_result result; /* of the last lookup that found addresses, or else of the last one */
    void *lookup;              /* the one under way; NULL: none */
    dgraft_time_ns due_ns;     /* no lookup begins before this time */
};

/* `text` is retained until dgraft_bootstrap_name_close. The status is NOT_FOUND until a lookup has ended. */
void dgraft_bootstrap_name_init(struct bootstrap_name *name, const char *text);

/* Begins a lookup, unless one is under way or ended less than a second ago. Returns true if one has just ended. It
 * waits for the name server only if no thread can be started. */
bool dgraft_bootstrap_name_refresh(struct bootstrap_name *name, dgraft_time_ns now_ns);

/* Abandons the lookup under way, if there is one. */
void dgraft_bootstrap_name_close(struct bootstrap_name *name);

#endif
