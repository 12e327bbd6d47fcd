/* A client on a virtual clock, with servers, names and a key file that a test controls. Server N listens at
 * 10.0.0.N:7001, and is node N of cluster OWN unless the test says otherwise. */
#ifndef CLIENT_WORLD_H
#define CLIENT_WORLD_H

#include "node/client/kv/kv_frontend.h"

#include <dgraft/fragment.h>

#define MS     UINT64_C(1000000)
#define SECOND (1000 * MS)

enum { SERVERS = 8, OWN = 100, OTHER = 200 };

struct server {
    struct dgraft_transport *transport;
    struct dgraft_fragments *fragments; /* NULL until it receives or sends one */
    bool is_down;
    bool is_stuck;   /* it answers only requests for its status */
    bool is_flooded; /* it answers BUSY instead of its status */
    bool is_refusing;
    bool declines;     /* it refuses all but its status, even as a follower */
    bool hides_status; /* it refuses requests for its status */
    bool hides_disks;  /* its status names none */
    uint64_t cluster;
    dgraft_node_id node;
    uint64_t disk;
    uint64_t fingerprint;   /* 0: its status has none */
    uint32_t generation;    /* not 0: its disk replaces another */
    dgraft_node_id leader;  /* 0: it knows none */
    unsigned heard_ms;      /* how long it has not heard the other members */
    unsigned lost_requests; /* it ignores so many more, except for its status */
    unsigned busy_answers;  /* it answers so many more requests with BUSY */
    unsigned requests;      /* that it has accepted, except for its status */
    unsigned puts;          /* that it has carried out */
};

struct world {
    struct server servers[SERVERS];
    const char *members[SERVERS]; /* by id: its address; NULL: no member */
    unsigned names[SERVERS];      /* the server that "dbN" stands for; 0: the name does not exist */
    unsigned second_address;      /* the server that every name also stands for; 0: none */
    struct dgraft_key key_file;   /* kind 0: it cannot be read */
    unsigned sockets;             /* how many the client has opened */
    unsigned socket_datagrams;    /* so many fit into each */
    unsigned stuck_socket;        /* datagrams from this one are lost; 0: none */
    unsigned stuck_server;        /* only those to this server; 0: all */
    unsigned lookups;             /* how many the client has begun */
    unsigned statuses;            /* requests for a status */
    unsigned whole_statuses;      /* requests for more than the brief status */
    dgraft_time_ns round_trip_ns; /* how long datagrams to the servers are under way */
    dgraft_time_ns byte_ns;       /* how long each byte to the servers occupies the link */
    dgraft_time_ns link_free_at_ns;
    size_t sent_bytes;                      /* to servers that run */
    dgraft_time_ns answer_byte_ns;          /* how long each byte from the servers occupies their link; 0: no time */
    const struct client_frontend *frontend; /* of the clients that are opened; at first that of kv.h */
    /* A leader calls this, unless it is NULL, and it may change the answer. It returns false if that is lost. */
    bool (*carry_out)(const struct dgraft_client_request *request, struct dgraft_client_answer *answer);
    dgraft_time_ns now_ns;
    struct dgraft_memory_hub *hub;
    struct client_engine *client;
};

extern struct world world;
extern const struct client_host world_host; /* without a scheduler */

/* Starts the servers, of which 1 to 3 are members and 1 leads. The others are down. */
void world_begin(void);
void world_end(void);

/* Opens the client. It has a key if the file has one. */
void open_client(const char *servers, dgraft_time_ns timeout_ns, enum client_mode life);

/* Makes all servers of OWN name this leader. */
void elect(dgraft_node_id leader);

/* Starts a server as the leader of another cluster. */
void start_other(unsigned server, uint64_t cluster);

/* Makes all servers accept these keys, each of which is 32 times the same byte; 0: none. */
void use_keys(uint8_t first, uint8_t second);
struct dgraft_key key_of(uint8_t byte);

/* Lets the servers answer what has arrived. Returns whether the client has got a datagram. */
bool serve_all(void);

void run_for(dgraft_time_ns duration_ns);

/* Gives a server another copy of a request's last attempt, as if it came from the newest socket. */
void deliver_duplicate(unsigned server, const struct client_request *request);

/* Runs the client and the servers until a request has ended. */
void finish(struct client_request *ask);

/* Makes a call, and returns how it ended. `last` is the request. */
enum dgraft_kv_end call(uint32_t kind);
extern struct client_request last;

/* Reads ten times a second for so long. Every call must succeed. */
void keep_reading(dgraft_time_ns duration_ns);

#endif
