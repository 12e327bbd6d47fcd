/* The status polls of a client that stays open. Only client_status_*.c change these structs. */
#ifndef CLIENT_STATUS_POLL_H
#define CLIENT_STATUS_POLL_H

#include "client_servers.h"

#define POLL_ANSWER_NS (500 * NS_PER_MS)  /* how long the client's cluster has to answer a status poll */
#define POLL_STALE_NS  (2000 * NS_PER_MS) /* answers to an older status poll decide nothing */

/* A status poll's sequences have its round, the server and the address. They stay below those of requests, and take
 * nothing from a session's window. */
#define POLL_SEQUENCES_PER_ROUND ((uint64_t)CLIENT_SERVERS_MAX * NAME_ADDRESSES_MAX)
#define POLL_ROUNDS_MAX          (UINT64_C(1) << 30)

/* What the answers to a status poll say about whether all disks of the client's cluster were replaced. */
struct client_new_disks {
    dgraft_node_set nodes;             /* those that have a replacement disk and a leader */
    unsigned count;                    /* of `nodes` */
    unsigned member_count;             /* the most that their lists have */
    bool is_refuted;                   /* the client's cluster has answered, or a new disk that replaces none */
    struct dgraft_frame_header sender; /* one of `nodes` */
};

/* A time of 0 means never. */
struct client_status_poll {
    uint64_t round;
    uint64_t void_round;                /* the sequences of this round and earlier ones name old indexes */
    dgraft_time_ns all_at_ns;           /* when all servers were last asked */
    dgraft_time_ns leader_at_ns;        /* when the leader was */
    dgraft_time_ns decliner_at_ns;      /* when a server was, because it had declined a request */
    dgraft_time_ns judge_at_ns;         /* when the answers of this round are counted */
    dgraft_time_ns leaderless_since_ns; /* the first request since the cluster last showed a leader, plus idle time */
    dgraft_time_ns asking_at_ns;        /* when the client was last seen with a request under way */
    dgraft_time_ns successor_since_ns;  /* since then, most given servers have answered for another cluster */
    dgraft_time_ns list_until_ns;       /* until then, the client waits for the status of the follower that it met */
    dgraft_time_ns answered_by_ns;      /* the answers to the last questions are due by then */
    unsigned unanswered;                /* how many of these are missing */
    unsigned searches;                  /* how often all servers were asked since a leader carried out a request */
    struct client_new_disks new_disks;  /* in this round */
    bool has_undecided;                 /* a status came before the first server's, and was not judged */
    bool is_confirmed;                  /* most given servers have answered for the client's cluster */
    dgraft_node_id leader;              /* the node that last carried out a request */
};

/* client_status_request.c */

/* Begins the next round. */
void dgraft_client_status_next_round(struct client_status_poll *status_poll);

/* Asks one address for its status in this round, under the key with this name; 0: the first. */
void dgraft_client_status_request(struct client_engine *client, unsigned index, unsigned address, uint32_t key_name);

/* Asks a server for its status, at the address in use or at another. */
void dgraft_client_status_poll_one(struct client_engine *client, unsigned index);
void dgraft_client_status_poll_at(struct client_engine *client, unsigned index, unsigned address);

/* Asks a server that has declined a request, to learn the leader. */
void dgraft_client_status_poll_decliner(struct client_engine *client, unsigned index, dgraft_time_ns now_ns);

/* Asks an address for its status outside of any round, so that the answer does not end the server's silence. */
void dgraft_client_status_poll_port(struct client_engine *client, const struct dgraft_address *address);

/* Makes the answers to all status polls so far count for no address, because the indexes have changed. */
void dgraft_client_status_poll_void(struct client_engine *client);

/* Returns whether an answer is to a status poll. */
bool dgraft_client_status_poll_asked(const struct client_engine *client, const struct dgraft_client_answer *answer);

/* Returns the server that a status poll's answer was asked from, and *address; NULL: it is no longer known. */
struct client_server *dgraft_client_status_poll_server(struct client_engine *client, uint64_t sequence,
                                                       unsigned *address);

/* Notes if most given servers have answered for the client's cluster. */
void dgraft_client_status_poll_confirm(struct client_engine *client);

/* Notes that a request begins. Call it before the request is in the list. */
void dgraft_client_status_poll_resume(struct client_engine *client, dgraft_time_ns now_ns);

/* Notes that the client waits for a sign of a leader. */
void dgraft_client_status_poll_expect(struct client_engine *client, dgraft_time_ns now_ns);

/* client_status_poll.c */

/* Sends the status poll that is due, and may change the cluster. Returns when the next step is due. */
dgraft_time_ns dgraft_client_status_poll_wake(struct client_engine *client, dgraft_time_ns now_ns);

/* Notes that the target has carried out a request as the leader. */
void dgraft_client_status_poll_leader(struct client_engine *client, dgraft_node_id leader, dgraft_time_ns now_ns);

/* Asks the follower through which the client has just met its cluster for the disks of the other members. */
void dgraft_client_status_poll_follower(struct client_engine *client, unsigned index, dgraft_time_ns now_ns);

/* Returns which cluster an answer comes from, and learns from it if it is a status. */
enum client_sender dgraft_client_status_poll_take(struct client_engine *client, const struct dgraft_frame *frame,
                                                  const struct dgraft_address *source, dgraft_time_ns now_ns);

#endif
