/* The addresses of "HOST:PORT". A name server may be slow or silent, and a lookup cannot be interrupted, so each lookup
 * of a name runs on a thread of its own. */
#ifndef REPLICA_FIRST_NAMES_H
#define REPLICA_FIRST_NAMES_H

#include <dgraft/transport.h>

enum { NAME_ADDRESSES_MAX = 8, NAME_WHY_BYTES = 200 };

struct name_result {
    enum dgraft_status status; /* as from dgraft_udp_resolve_all */
    size_t count;
    struct dgraft_address addresses[NAME_ADDRESSES_MAX];
    char why[NAME_WHY_BYTES];
};

struct name_lookup;

struct first_name {
    const char *text;
    struct name_result result;  /* of the last lookup that found addresses, or else of the last one */
    struct name_lookup *lookup; /* the one under way; NULL: none */
    dgraft_time_ns due_ns;      /* no lookup begins before this time */
};

/* `text` is retained until dgraft_first_name_close. The status is NOT_FOUND until a lookup has ended. */
void dgraft_first_name_init(struct first_name *name, const char *text);

/* Begins a lookup, unless one is under way or ended less than a second ago. Returns true if one has just ended. It
 * waits for the name server only if no thread can be started. */
bool dgraft_first_name_refresh(struct first_name *name, dgraft_time_ns now_ns);

/* Abandons the lookup under way, if there is one. */
void dgraft_first_name_close(struct first_name *name);

#endif
