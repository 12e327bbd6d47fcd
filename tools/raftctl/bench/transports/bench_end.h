/* One end of a connection between two processes, for `raftctl bench --carriers`: a transport, or the simplest code that
 * sends the same messages. All messages have the same size, and no contents. */
#ifndef BENCH_END_H
#define BENCH_END_H

#include <dgraft/sealing.h>
#include <dgraft/storage.h>
#include <dgraft/transport.h>

#include <stdbool.h>
#include <stddef.h>

enum bench_transport {
    BENCH_TRANSPORT_UDP = 0,
    BENCH_TRANSPORT_BUS = 1,
    BENCH_TRANSPORT_SURVEY = 2,
    BENCH_TRANSPORT_COUNT = 3
};

/* What is measured: plain sockets of the same kind, the transport, or the transport with a key. */
enum bench_layer { BENCH_BARE = 0, BENCH_PLAIN = 1, BENCH_SEALED = 2, BENCH_LAYER_COUNT = 3 };

struct bench_end_setup {
    enum bench_transport kind;
    enum bench_layer layer;
    unsigned self; /* 1: asks or sends; 2: answers or receives */
    char addresses[2][32];
    size_t bytes;
};

struct bench_end;

struct bench_end_ops {
    /* Sends a message of `bytes`, at most setup.bytes, which may wait for a flush. */
    void (*send)(struct bench_end *end, size_t bytes);
    void (*flush)(struct bench_end *end);
    /* Waits for messages, up to a tenth of a second. Returns how many arrived. */
    unsigned (*receive)(struct bench_end *end);
};

struct bench_end {
    const struct bench_end_ops *ops;
    struct bench_end_setup setup;
    uint8_t *memory; /* for one message */
    int file;        /* plain udp */
    uint32_t socket; /* plain nng */
    bool answers_surveys;
    uint8_t route[8]; /* of the newest message, for its answer */
    struct dgraft_transport *transport;
    bool more;      /* the last receive was full, so there may be more */
    uint64_t token; /* of the newest question */
};

/* Opens an end, which is closed when the process ends. Returns false and a sentence in `why` on failure. */
bool bench_end_open(const struct bench_end_setup *setup, struct bench_end *end, struct dgraft_why *why);

/* The same for plain sockets. */
bool bench_end_open_udp(struct bench_end *end, struct dgraft_why *why);
bool bench_end_open_nng(struct bench_end *end, struct dgraft_why *why);

#endif
