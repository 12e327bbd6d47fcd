/* The servers that a client may ask. client_servers.c keeps the list and its addresses, and client_server.c what each
 * server has shown. Other files only read these structs, except for the parts that name them. */
#ifndef CLIENT_SERVERS_H
#define CLIENT_SERVERS_H

#include "client_engine.h"
#include "wire/posix/time_units.h"

#include <dgraft/membership.h>

/* After how long a name is looked up again: if its server seems fine, and if it does not serve. */
#define CLIENT_NAME_TRUSTED_NS (10 * NS_PER_S)
#define CLIENT_NAME_DOUBTED_NS NS_PER_S

enum route_state {
    ROUTE_UNTRIED = 0,
    ROUTE_SILENT, /* it was asked, and has not answered since */
    ROUTE_ANSWERS
};

/* Of client_relay.c. */
struct client_route {
    dgraft_node_id member; /* whose address this is; 0: unknown, or the client uses UDP */
    enum route_state states[NAME_ADDRESSES_MAX];
    dgraft_time_ns raced_at_ns; /* when the last race began; 0: none has */
    dgraft_time_ns relay_at_ns; /* when the relayed addresses join it */
};

/* Of client_redial.c: what a given server has shown since the client last hung up on it. */
struct client_gateway {
    dgraft_node_id member; /* that answers there */
    dgraft_node_id member_before;
    dgraft_node_id leader;          /* that it has named last; 0: none */
    dgraft_time_ns missed_since_ns; /* when it first answered without leading to the leader; 0: it leads there */
    bool has_relayed;               /* an answer of another member */
    dgraft_time_ns hung_up_at_ns;   /* the last link was ended then, and no member has answered since; 0: one has */
    dgraft_time_ns kept_until_ns;   /* until then, this link is not ended for want of a leader */
};

struct client_server {
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    struct dgraft_address addresses[NAME_ADDRESSES_MAX];
    dgraft_node_id nodes[NAME_ADDRESSES_MAX];    /* which node answered from there; 0: unknown */
    uint64_t other_clusters[NAME_ADDRESSES_MAX]; /* the other cluster that answered the last poll there; 0: none */
    dgraft_time_ns unanswered_since_ns[NAME_ADDRESSES_MAX]; /* the oldest request since its last datagram; 0: none */
    dgraft_time_ns
        own_at_ns[NAME_ADDRESSES_MAX]; /* when the client's cluster last answered there; 0: never, or not last */
    unsigned found_count;   /* the first addresses are its own; it has answered from the others, or they are relayed */
    unsigned address_count; /* 0: its name has not been found */
    unsigned address;       /* the one in use */
    unsigned silent_addresses;           /* addresses asked since the last answer */
    struct dgraft_frame_header stranger; /* of its last answer to a status poll for another cluster */
    struct client_route route;
    struct client_gateway gateway;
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

struct client_servers {
    struct client_server items[CLIENT_SERVERS_MAX];
    unsigned count;
    unsigned given_count;          /* the first servers were given at opening; the others were learned */
    unsigned unknown_count;        /* given servers that were left out, because their names did not exist */
    bool lacked_thread;            /* for the first lookup of some name */
    dgraft_time_ns max_wait_ns;    /* how long calls may still wait for names: most are found in a file */
    dgraft_time_ns names_until_ns; /* until then, requests wait for the lookups of their servers */
};

/* The cluster that an answer comes from. */
enum client_sender {
    CLIENT_SENDER_OTHER,
    CLIENT_SENDER_UNDECIDED,
    CLIENT_SENDER_LIKELY, /* nothing contradicts that it is the client's own */
    CLIENT_SENDER_OWN     /* it has a known disk, or a status has shown all that it can */
};

/* client_servers.c */

/* Adds a server as dgraft_client_server_add does, but does not wait for its name. */
int dgraft_client_server_begin(struct client_engine *client, const char *text);

/* Adds a member's address. Its name is looked up when the server is needed, or in ten seconds: each lookup takes a
 * thread, and most clients that are closed soon never need it. Returns as dgraft_client_server_begin does. */
int dgraft_client_server_note(struct client_engine *client, const char *text);

/* Waits until the name of some server is found, at most for the client's timeout after begun_ns. Unless the client is
 * CLIENT_PERSISTENT, drops the servers whose names do not exist. Returns OK; or ADDRESS or NO_MEMORY, and a sentence, if
 * no server has an address. */
enum dgraft_status dgraft_client_servers_await(struct client_engine *client, dgraft_time_ns begun_ns, char *why,
                                               size_t why_bytes);

/* Removes a learned server. The last one takes its index. */
void dgraft_client_server_remove(struct client_engine *client, unsigned index);

/* Before a request: if the client has met no cluster and its names are old, makes requests wait for new lookups. An old
 * address could bind it to another cluster. */
void dgraft_client_servers_refresh(struct client_engine *client, dgraft_time_ns now_ns);

/* Uses the addresses that were found for names, and looks up names again when that is due. */
void dgraft_client_servers_wake(struct client_engine *client, dgraft_time_ns now_ns);

/* Abandons the lookups under way. */
void dgraft_client_servers_clear(struct client_engine *client);

/* Returns the index of the server that has this address; -1: none. */
int dgraft_client_server_at(const struct client_engine *client, const struct dgraft_address *address);

/* Returns the index of the best server from which a node has answered, and makes it use that address; -1: none. */
int dgraft_client_server_of(struct client_engine *client, dgraft_node_id node, dgraft_time_ns now_ns);

/* client_server.c */

/* Returns which of a server's addresses this is; -1: none. */
int dgraft_client_server_address(const struct client_server *server, const struct dgraft_address *address);

/* Begins to look up a server's name again, if the last lookup is at least so old. */
void dgraft_client_look_up(struct client_engine *client, struct client_server *server, dgraft_time_ns age_ns,
                           dgraft_time_ns now_ns);

/* Returns how good a choice a server is: the larger, the better. */
unsigned dgraft_client_server_rank(const struct client_server *server, dgraft_time_ns now_ns);

/* Chooses the address in use; the one after the last is the first. */
void dgraft_client_server_use(struct client_server *server, unsigned address);

/* Note that it gets an attempt; that its port is closed; that it has declined a request; or has given another answer. */
void dgraft_client_server_asked(struct client_server *server, dgraft_time_ns now_ns);
void dgraft_client_server_closed(struct client_server *server);
void dgraft_client_server_declined(struct client_server *server, dgraft_time_ns now_ns);
void dgraft_client_server_served(struct client_server *server, dgraft_time_ns now_ns);

/* Lets a server be asked again at once, although it was silent. */
void dgraft_client_server_forgive(struct client_server *server);

/* Notes when the client's cluster has answered at an address; 0: it must be checked. `node` 0: as before. */
void dgraft_client_server_trust(struct client_server *server, unsigned address, dgraft_node_id node,
                                dgraft_time_ns at_ns);

/* Notes who has answered the present status poll at an address. */
void dgraft_client_server_polled(struct client_server *server, unsigned address,
                                 const struct dgraft_frame_header *sender, enum client_sender cluster);

/* Notes which member a server is, and drops the relayed addresses of an earlier one. */
void dgraft_client_server_set_member(struct client_server *server, dgraft_node_id member);

/* Puts an untried address in the place of another, or after the last. */
void dgraft_client_server_put(struct client_server *server, unsigned place, const struct dgraft_address *address);

/* Makes a server use the address from which it answered. */
void dgraft_client_server_learn(struct client_server *server, const struct dgraft_address *source, dgraft_node_id node,
                                dgraft_time_ns now_ns);

/* Notes that a server did not answer at one of its addresses, and moves on to the next one. Returns false if all of
 * them were tried: then other servers are preferred for a while. */
bool dgraft_client_server_silent(struct client_server *server, unsigned address, dgraft_time_ns now_ns);

/* Note what has come from an address: an answer of `node` (0: unknown), a fragment, or another cluster's answer. */
void dgraft_client_servers_hear(struct client_servers *servers, const struct dgraft_address *source,
                                dgraft_node_id node, dgraft_time_ns now_ns);
void dgraft_client_servers_hear_fragment(struct client_servers *servers, const struct dgraft_address *source,
                                         dgraft_time_ns now_ns);
void dgraft_client_servers_hear_stranger(struct client_servers *servers, const struct dgraft_address *source);

/* Forget the last status poll's answers; how long addresses have been silent; and all about the client's cluster. */
void dgraft_client_servers_begin_poll(struct client_servers *servers);
void dgraft_client_servers_forget_waits(struct client_servers *servers);
void dgraft_client_servers_forget_cluster(struct client_servers *servers);

#endif
