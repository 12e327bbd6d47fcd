/* Types and functions that the client's files share. */
#ifndef CLIENT_STATE_H
#define CLIENT_STATE_H

#include "caller_protocol.h"
#include "client_cluster.h"
#include "client_engine.h"
#include "time_units.h"

#include <dgraft/fragment.h>
#include <dgraft/membership.h>

#define CLIENT_WAIT_FIRST_NS (150 * NS_PER_MS) /* longer than a commit takes if nothing is wrong */

/* After how long a name is looked up again: if its server seems fine, and if it does not serve. */
#define CLIENT_NAME_TRUSTED_NS (10 * NS_PER_S)
#define CLIENT_NAME_DOUBTED_NS NS_PER_S

struct client_server {
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    struct dgraft_address addresses[NAME_ADDRESSES_MAX];
    dgraft_node_id nodes[NAME_ADDRESSES_MAX];    /* which node answered from there; 0: unknown */
    uint64_t other_clusters[NAME_ADDRESSES_MAX]; /* the other cluster that answered the last poll there; 0: none */
    dgraft_time_ns unanswered_since_ns[NAME_ADDRESSES_MAX]; /* the oldest request since its last datagram; 0: none */
    dgraft_time_ns
        own_at_ns[NAME_ADDRESSES_MAX]; /* when the client's cluster last answered there; 0: never, or not last */
    unsigned found_count;      /* the first addresses are its own; the others are those that it has answered from */
    unsigned address_count;    /* 0: its name has not been found */
    unsigned address;          /* the one in use */
    unsigned silent_addresses; /* addresses asked since the last answer */
    struct dgraft_frame_header stranger; /* of its last answer to a status poll for another cluster */
    bool is_name;
    bool doubted;                    /* it was learned, and has not answered since, or since the last status poll */
    bool foreign;                    /* its last answer was for another cluster */
    void *lookup;                    /* NULL: none is under way */
    char lookup_why[NAME_WHY_BYTES]; /* empty unless the last one has failed */
    dgraft_time_ns looked_up_at_ns;  /* when the last one began, or failed */
    dgraft_time_ns found_at_ns;      /* when the last one began that found it */
    dgraft_time_ns heard_at_ns;      /* 0: never */
    dgraft_time_ns fragment_at_ns;   /* 0: never */
    dgraft_time_ns silent_until_ns;  /* it did not answer: until then, other servers are preferred */
    dgraft_time_ns declined_at_ns;   /* when it last declined a caller's request; 0: never */
    dgraft_time_ns served_at_ns;     /* when it last gave another answer to one: a name may stand for several members */
};

/* The leader according to the last answer that named one. */
struct client_leader {
    dgraft_node_id node; /* 0: unknown */
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    int server;           /* the index of its server; -1: none */
    unsigned by;          /* the server that said so */
    dgraft_time_ns at_ns; /* 0: never */
};

/* What the answers to a status poll say about whether all disks of the client's cluster were replaced. */
struct client_new_disks {
    dgraft_node_set nodes;             /* those that have a replacement disk and a leader */
    unsigned count;                    /* of `nodes` */
    unsigned member_count;             /* the most that their lists have */
    bool is_refuted;                   /* the client's cluster has answered, or a new disk that replaces none */
    struct dgraft_frame_header sender; /* one of `nodes` */
};

/* See client_status_poll.c. A time of 0 means never. */
struct client_status_poll {
    uint64_t round;
    uint64_t void_round;                /* the sequences of this round and earlier ones name old indexes */
    dgraft_time_ns all_at_ns;           /* when all servers were last asked */
    dgraft_time_ns leader_at_ns;        /* when the leader was */
    dgraft_time_ns judge_at_ns;         /* when the answers of this round are counted */
    dgraft_time_ns leaderless_since_ns; /* the first request since the cluster last showed a leader, plus idle time */
    dgraft_time_ns asking_at_ns;        /* when the client was last seen with a request under way */
    dgraft_time_ns successor_since_ns;  /* since then, most given servers have answered for another cluster */
    dgraft_time_ns list_until_ns;       /* until then, the client waits for the status of the follower that it met */
    dgraft_time_ns answered_by_ns;      /* the answers to the last questions are due by then */
    unsigned unanswered;                /* how many of these are missing */
    struct client_new_disks new_disks;  /* in this round */
    bool has_undecided;                 /* a status came before the first server's, and was not judged */
    bool is_confirmed;                  /* most given servers have answered for the client's cluster */
    dgraft_node_id leader;              /* the node that last carried out a request */
};

/* The cluster that an answer comes from. */
enum client_sender {
    CLIENT_SENDER_OTHER,
    CLIENT_SENDER_UNDECIDED,
    CLIENT_SENDER_LIKELY, /* nothing contradicts that it is the client's own */
    CLIENT_SENDER_OWN     /* it has a known disk, or a status has shown all that it can */
};

struct client_engine {
    const struct client_host *host;
    enum client_mode mode;
    struct client_cluster cluster;
    struct client_status_poll status_poll;
    struct dgraft_key key;      /* kind 0: none */
    struct dgraft_key next_key; /* from the file, until a server has answered with it; kind 0: none */
    char *key_file;             /* NULL: it cannot be read again */
    dgraft_time_ns key_read_at_ns;
    struct dgraft_transport *transport;
    struct dgraft_fragments *fragments;
    struct client_server servers[CLIENT_SERVERS_MAX];
    unsigned server_count;
    unsigned given_count;   /* the first servers were given at opening; the others were learned */
    unsigned unknown_count; /* given servers that were left out, because their names did not exist */
    unsigned target;        /* the server that is believed to lead */
    unsigned last_in_order; /* the last server that was asked because it was next, not because another named it */
    uint64_t not_leading;   /* a bit for each server that has said since then that it does not lead */
    struct client_leader leader;
    struct dgraft_address watched;    /* the leader's presumed address; the transport reports if its port is closed */
    dgraft_time_ns port_tested_at_ns; /* when a datagram was last sent there only to cause such a report */
    uint64_t id;                      /* identifies requests that belong to no session */
    uint64_t session;                 /* 0: none is open */
    uint64_t token;                   /* of the session */
    uint32_t close_kind;              /* of the request that closes it */
    uint32_t version;                 /* of the cluster's commands, as far as a caller knows */
    dgraft_time_ns used_at_ns;        /* when the session was last used, on the host's session_clock */
    uint64_t sequence;                /* of the last request of any kind */
    dgraft_time_ns timeout_ns;
    dgraft_time_ns waited_ns;       /* opening took so long, which the first requests' time includes */
    dgraft_time_ns patience_ns;     /* how long calls may still wait for names: most are found in a file */
    dgraft_time_ns names_until_ns;  /* until then, requests wait for the lookups of their servers */
    dgraft_time_ns fragments_at_ns; /* when dgraft_fragments_wake must be called */
    dgraft_time_ns emptied_at_ns;   /* when the socket was last empty: what it holds has arrived since */
    dgraft_time_ns rtt_ns;          /* how long the last answer to a request took */
    struct client_request *requests[CLIENT_REQUESTS_MAX];
    unsigned request_count;
    int interrupt;       /* an eventfd that ends the wait of a turn; -1: none */
    bool status_refused; /* by some server: its program does not answer raftctl */
    bool was_declined;   /* some server takes no calls, and names no leader: its status must show the others */
};

/* Returns the kind that is sent for a request now. */
static inline uint32_t client_sent_kind(const struct client_request *request)
{
    if (!request->opens) {
        return request->kind;
    }
    return request->kind == CALLER_SUBMIT ? CALLER_OPEN : KV_OPEN;
}

static inline dgraft_time_ns client_now(const struct client_engine *client)
{
    return client->host->clock(client->host->context);
}

static inline dgraft_time_ns client_session_now(const struct client_engine *client)
{
    return client->host->session_clock(client->host->context);
}

/* Ends a request. The format says why; NULL if it is done. */
__attribute__((format(printf, 4, 5))) void dgraft_client_finish(struct client_engine *client,
                                                                struct client_request *request,
                                                                enum client_outcome_state fate, const char *format,
                                                                ...);

/* Asks the servers that have not answered a request for their status. A leader that cannot commit answers only that. */
void dgraft_client_probe(struct client_engine *client, struct client_request *request, dgraft_time_ns now_ns);

/* Ends a request whose time is up, and describes what is known about it. */
void dgraft_client_expire(struct client_engine *client, struct client_request *request);

/* Numbers and encodes a request. If it needs a session and there is none, encodes the request to open one instead. */
void dgraft_client_encode(const struct client_engine *client, struct client_request *request);

/* Sends a request, for the first time or again. */
void dgraft_client_send(struct client_engine *client, struct client_request *request, dgraft_time_ns now_ns);

/* Sends all requests again at once, because the socket, the key or the cluster has changed. */
void dgraft_client_resend(struct client_engine *client, dgraft_time_ns now_ns);

/* Returns when a request that has missed the leader should try the next server. */
dgraft_time_ns dgraft_client_search_at(const struct client_engine *client, struct client_request *request,
                                       dgraft_time_ns now_ns);

/* Adds a server as dgraft_client_server_add does, but does not wait for its name. */
int dgraft_client_server_begin(struct client_engine *client, const char *text);

/* Adds a member's address. Its name is looked up when the server is needed, or in ten seconds: each lookup takes a
 * thread, and most clients that are closed soon never need it. Returns as dgraft_client_server_begin does. */
int dgraft_client_server_note(struct client_engine *client, const char *text);

/* Waits until the name of some server is found, at most for the client's timeout after begun_ns. Unless the client is
 * CLIENT_LASTING, drops the servers whose names do not exist. Returns OK; or ADDRESS and a sentence if no server has an
 * address. */
enum dgraft_status dgraft_client_servers_await(struct client_engine *client, dgraft_time_ns begun_ns, char *why,
                                               size_t why_bytes);

/* Removes a learned server. The last one takes its index. */
void dgraft_client_server_remove(struct client_engine *client, unsigned index);

/* Begins to look up a server's name again, if the last lookup is at least so old. */
void dgraft_client_look_up(struct client_engine *client, struct client_server *server, dgraft_time_ns age_ns,
                           dgraft_time_ns now_ns);

/* Before a request: if the client has met no cluster and its names are old, makes requests wait for new lookups. An old
 * address could bind it to another cluster. */
void dgraft_client_servers_refresh(struct client_engine *client, dgraft_time_ns now_ns);

/* Uses the addresses that were found for names, and looks up names again when that is due. */
void dgraft_client_servers_wake(struct client_engine *client, dgraft_time_ns now_ns);

/* Abandons the lookups under way. */
void dgraft_client_servers_clear(struct client_engine *client);

/* Returns which of a server's addresses this is; -1: none. */
int dgraft_client_server_address(const struct client_server *server, const struct dgraft_address *address);

/* Returns the index of the server that has this address; -1: none. */
int dgraft_client_server_at(const struct client_engine *client, const struct dgraft_address *address);

/* Returns the index of the best server from which a node has answered, and makes it use that address; -1: none. */
int dgraft_client_server_of(struct client_engine *client, dgraft_node_id node, dgraft_time_ns now_ns);

/* Notes who answered from an address. `node` 0: unknown. */
void dgraft_client_server_heard(struct client_engine *client, const struct dgraft_address *source, dgraft_node_id node,
                                dgraft_time_ns now_ns);

/* Makes a server use the address from which it answered. */
void dgraft_client_server_learn(struct client_server *server, const struct dgraft_address *source, dgraft_node_id node,
                                dgraft_time_ns now_ns);

/* Notes that a server did not answer at one of its addresses, and moves on to the next one. Returns false if all of
 * them were tried: then other servers are preferred for a while. */
bool dgraft_client_server_silent(struct client_server *server, unsigned address, dgraft_time_ns now_ns);

/* Moves on to the next server: servers that others wrongly named as leader do not change the order. Those that did not
 * answer are skipped, unless none of them did. */
void dgraft_client_aim_next(struct client_engine *client, dgraft_time_ns now_ns);

/* Receives and handles messages. */
void dgraft_client_receive(struct client_engine *client, dgraft_time_ns now_ns);

/* client_socket.c. Opening returns as dgraft_client_open does. Closing is allowed after it has failed. */
enum dgraft_status dgraft_client_socket_open(struct client_engine *client, const char *key_file, char *why,
                                             size_t why_bytes);
void dgraft_client_socket_close(struct client_engine *client);

/* Takes a new socket if the address of a request without an answer has been silent for five seconds, unless other
 * servers are using the old one. Returns whether it did. */
bool dgraft_client_socket_renew(struct client_engine *client, const struct client_request *request,
                                dgraft_time_ns now_ns);

/* Reads the key file, at most once a second. Returns whether it has a new key, which servers must confirm. */
bool dgraft_client_key_reread(struct client_engine *client, dgraft_time_ns now_ns);

/* Goes on with the keys of the client that this one replaces. The key from the file becomes a candidate. */
void dgraft_client_key_inherit(struct client_engine *client, const struct client_engine *before);

/* Changes to the new key if an answer of the client's cluster was sealed with it. Returns whether it did. */
bool dgraft_client_key_confirm(struct client_engine *client, const struct dgraft_address *source);

/* client_check.c. Returns whether the server of this try must show its status before it gets the request. */
bool dgraft_client_check_is_due(const struct client_engine *client, const struct client_request *request,
                                dgraft_time_ns now_ns);

/* Asks for that status, unless another request just did. */
void dgraft_client_check_begin(struct client_engine *client, const struct client_request *request);

/* Returns whether an unknown node answers from the address of a known one. That address must be checked again. */
bool dgraft_client_check_again(struct client_engine *client, const struct dgraft_address *source, dgraft_node_id node);

/* Notes which cluster has answered from an address, and makes the requests due that have waited for it. */
void dgraft_client_check_take(struct client_engine *client, const struct dgraft_frame *frame,
                              const struct dgraft_address *source, enum client_sender sender, dgraft_time_ns now_ns);

/* client_status_poll.c. Sends the status poll that is due, and may change the cluster. Returns when the next step is
 * due. */
dgraft_time_ns dgraft_client_status_poll_wake(struct client_engine *client, dgraft_time_ns now_ns);

/* Notes that a request begins. Call it before the request is in the list. */
void dgraft_client_status_poll_resume(struct client_engine *client, dgraft_time_ns now_ns);

/* Notes that the client waits for a sign of a leader. */
void dgraft_client_status_poll_expect(struct client_engine *client, dgraft_time_ns now_ns);

/* Notes that the target has carried out a request as the leader. */
void dgraft_client_status_poll_leader(struct client_engine *client, dgraft_node_id leader, dgraft_time_ns now_ns);

/* Returns whether an answer is to a status poll. */
bool dgraft_client_status_poll_asked(const struct client_engine *client, const struct dgraft_client_answer *answer);

/* Makes the answers to all status polls so far count for no address, because the indexes have changed. */
void dgraft_client_status_poll_void(struct client_engine *client);

/* Notes if most given servers have answered for the client's cluster. */
void dgraft_client_status_poll_confirm(struct client_engine *client);

/* Asks a server for its status, at the address in use. */
void dgraft_client_status_poll_one(struct client_engine *client, unsigned index);

/* Asks an address for its status outside of any round, so that the answer does not end the server's silence. */
void dgraft_client_status_poll_port(struct client_engine *client, const struct dgraft_address *address);

/* Asks the follower through which the client has just met its cluster for the disks of the other members. */
void dgraft_client_status_poll_follower(struct client_engine *client, unsigned index, dgraft_time_ns now_ns);

/* Returns the server that a status poll's answer was asked from, and *address; NULL: it is no longer known. */
struct client_server *dgraft_client_status_poll_server(struct client_engine *client, uint64_t sequence,
                                                       unsigned *address);

/* Returns which cluster an answer comes from, and learns from it if it is a status. */
enum client_sender dgraft_client_status_poll_take(struct client_engine *client, const struct dgraft_frame *frame,
                                                  dgraft_time_ns now_ns);

#endif
