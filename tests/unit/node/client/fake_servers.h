/* Servers without a cluster, over loopback: they answer, redirect, delay, refuse or fall silent, as a test of the client
 * tells them to. They and the client read a clock that only the test moves. */
#ifndef FAKE_SERVERS_H
#define FAKE_SERVERS_H

#include "node/client/host/client_host.h"
#include "node/client/kv/kv_frontend.h"

#include <dgraft/fragment.h>

#define SERVERS_MAX 4
#define MS          UINT64_C(1000000)

enum manner {
    ANSWERS = 1,
    IS_SILENT = 2,
    POINTS = 3,
    KNOWS_NOBODY = 4,
    IS_BUSY = 5, /* this one and REFUSES accept a CANCEL */
    IS_UNSURE = 6,
    REFUSES = 7,
    FORGOT = 8,
    IS_STUCK = 9 /* answers STATUS only */
};

/* A server without a cluster: its manner may change after some requests. */
struct fake {
    struct dgraft_transport *transport;
    struct dgraft_fragments *fragments;
    char address[64];
    enum manner manner;
    enum manner later;     /* the manner from the request number `until` on */
    unsigned until;        /* 0: never */
    const char *points_to; /* of POINTS */
    unsigned requests;     /* arrived */
    uint64_t last_client;
    uint64_t last_sequence; /* not of a question for the status */
    uint32_t last_kind;
    unsigned last_payload_bytes;
    uint8_t *last_payload; /* of the newest request */
    size_t value_bytes;    /* the answers to GET and STATUS carry so many bytes of pattern */
    uint64_t session;      /* answers to OPEN name it */
    uint64_t deaf_to;      /* this sequence is not heard so many times */
    unsigned deaf_times;
    unsigned wrong_answers; /* sent in front of each answer: to nobody's request */
    dgraft_node_id node;    /* who it is */
    dgraft_node_id leader;  /* whom its answers name */
};

extern struct fake fakes[SERVERS_MAX];
extern dgraft_time_ns fake_now_ns;
extern dgraft_time_ns fake_tick_ns; /* passes whenever the client reads the clock: for calls that wait; usually 0 */

/* Returns the system's host with that clock. A test may change it before it opens a client. */
struct client_host *fake_host(void);

/* Opens a client on that host. */
struct client_engine *open_client_of(const char *servers, dgraft_time_ns timeout_ns);

/* Returns the byte at an offset in the answers to GET. */
uint8_t pattern_at(size_t offset);

void fake_open(struct fake *fake, const char *listen, enum manner manner);

/* Answers the requests that have arrived. */
void fake_turn(struct fake *fake);

/* Opens `count` servers, and a client of the first `known` of them. */
struct client_engine *open_new(unsigned count, unsigned known, dgraft_time_ns timeout_ns);

/* The same with a session, which a first request opened. It does not count. */
struct client_engine *open_all(unsigned count, unsigned known, dgraft_time_ns timeout_ns);

void close_all(struct client_engine *client, unsigned count);

/* Lets a millisecond pass, in which the client works. */
void turn_client(struct client_engine *client);

/* The same, and then the servers work. */
void turn_all(struct client_engine *client, unsigned count);

/* Begins a request and lets the servers work until it has ended. */
void run(struct client_engine *client, unsigned count, struct client_request *ask);

struct client_request put_ask(void);

#endif
