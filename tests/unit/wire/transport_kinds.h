/* The transports that must keep the contract of transport.h: one row each. A new transport is a new row. */
#ifndef DGRAFT_TEST_TRANSPORT_KINDS_H
#define DGRAFT_TEST_TRANSPORT_KINDS_H

#include <dgraft/transport.h>

struct transport_kind {
    const char *name;
    /* Address of the end of this number (0 to 9), to listen at. */
    void (*address)(int number, char text[80]);
    /* Opens an end as node `self`. */
    enum dgraft_status (*open)(const char *listen, dgraft_node_id self, struct dgraft_transport **out, char *why,
                               size_t why_bytes);
    int openings; /* how often it is opened and closed in a row, to see whether it leaks */
    /* nng 1.5.2 sometimes never ends a closing, nor any after it (wire/transport/nng/nng_endpoints.c says why). What
     * triggered it on a bus, a dialer that was closed while its connection received, is avoided: it was once in 13 to
     * 270 openings, and not once in 7,500 since. A survey did it once in 1,000. */
    bool may_hang;
};

extern const struct transport_kind transport_kinds[];
extern const int transport_kind_count;

/* Before the first end of a test is opened, and after the last was closed. */
void transport_kinds_begin(void);
void transport_kinds_end(void);

#endif
