/* The client behind kv.h, caller.h and raftctl: finds the leader, and repeats a request until it is answered or the time
 * is up.
 *
 * Changes belong to a session, which the first of them opens. They keep their sequence in all retries, so they
 * take effect at most once, however often the client or the network repeats them. Several requests may be under way.
 * Requests for the leader go only to the cluster that first showed a leader (client_cluster.h).
 * The client is for one thread, and works only during calls: client_threads.h shares it between threads.
 *
 *     dgraft_client_begin(client, &ask);            any number up to CLIENT_REQUESTS_MAX
 *     while (ask.fate == CLIENT_UNDER_WAY) dgraft_client_turn(client, wait);
 *     ... ask.answer ...
 *     dgraft_client_clear(&ask); */
#ifndef CLIENT_ENGINE_H
#define CLIENT_ENGINE_H

#include "client_host.h"
#include "kv_protocol.h"

#include <dgraft/frame.h>
#include <dgraft/transport.h>

#define CLIENT_REQUESTS_MAX 64u /* the most requests under way */
#define CLIENT_SERVERS_MAX  64u
#define CLIENT_WHY_BYTES    512u

struct client_engine; /* opaque */

/* How a request ended. A change that may still be done can no longer be, once a later one of the same session is
 * done or the session has ended. */
enum client_outcome_state {
    CLIENT_UNDER_WAY = 0,
    CLIENT_DONE = 1,       /* the answer has arrived */
    CLIENT_NOT_DONE = 2,   /* never done; `why` has the reason */
    CLIENT_UNKNOWN = 3,    /* the time is up, or the session ended: it may have been done, or may still be done */
    CLIENT_UNREACHABLE = 4 /* no server answered anything; otherwise as CLIENT_UNKNOWN */
};

/* What a leader has said about a caller's request that is not done. */
enum client_verdict {
    CLIENT_VERDICT_NONE = 0,
    CLIENT_VERDICT_REJECTED,
    CLIENT_VERDICT_OUTDATED,
    CLIENT_VERDICT_NO_SESSION
};

/* Names a caller's command, so that it can be retried. */
struct client_ticket {
    uint64_t session; /* 0: none */
    uint64_t sequence;
    uint64_t version; /* of the cluster's commands, for which it is meant */
};

/* A request. The first fields are the caller's. The struct and the payload are retained until fate is no longer
 * CLIENT_UNDER_WAY. */
struct client_request {
    uint32_t kind; /* enum request_kind */
    const uint8_t *payload;
    uint32_t payload_bytes;
    int server;                   /* CLIENT_LEADER, or the index of the only server to ask */
    dgraft_time_ns until_ns;      /* when to give up, on the host's clock; 0: after the client's timeout */
    uint8_t *version_field;       /* of CALLER_SUBMIT: the place in its payload where the client writes the version */
    struct client_ticket retried; /* of CALLER_SUBMIT: the command that it continues */

    enum client_outcome_state fate;
    enum client_verdict verdict;
    const uint8_t *answer; /* view into buffer */
    size_t answer_bytes;
    struct dgraft_buffer *buffer; /* a reference that belongs to the caller: dgraft_client_clear releases it */
    uint64_t index;  /* of the entry that did it; 0: none. CLIENT_NOT_DONE: not 0 if the request is outdated */
    uint32_t leader; /* from the answer; 0: unknown */
    uint32_t node;   /* CLIENT_DONE: the node that did it; 0: unknown */
    bool foreign;    /* not CLIENT_DONE: a server has answered it for another cluster */
    char why[CLIENT_WHY_BYTES]; /* one sentence, unless CLIENT_DONE; it contains a server's words unchanged */

    uint64_t sequence; /* this and the following fields belong to the client */
    uint64_t session;  /* its session, or the client's number */
    bool opens;        /* an OPEN was sent: the request itself follows when there is a session */
    uint8_t head[DGRAFT_FRAME_HEAD_MAX];
    size_t head_bytes;
    size_t padding;
    dgraft_time_ns deadline_ns;
    dgraft_time_ns sent_at_ns;
    dgraft_time_ns first_sent_at_ns; /* of a caller's new command, on the host's session_clock */
    dgraft_time_ns retry_at_ns;
    dgraft_time_ns wait_ns; /* how long to wait for an answer before the next try */
    unsigned sent_to;       /* CLIENT_DONE: the server that did it, unless it answered from an unknown address */
    unsigned sent_address;  /* which of the server's addresses */
    uint64_t asked;         /* a bit for each server that it was sent to */
    uint64_t tried;         /* the same, but its OPEN counts, too */
    uint64_t silent;        /* a bit for each server that had not answered when the servers were probed, nor since */
    dgraft_time_ns probe_at_ns; /* when to ask silent servers whether they run */
    bool probed;
    dgraft_time_ns searching_since_ns; /* when it first missed the leader; 0: it has not */
    dgraft_time_ns declined_since_ns;  /* when a server first declined it; `why` has the last reason. 0: none has */
    uint32_t version;                  /* that was written to `version_field` */
    unsigned rejections;               /* consecutive answers that did not carry out the request */
    bool awaiting;                     /* the last try has no answer yet */
    bool checks;                       /* the last try only asked for the server's status: see client_check.c */
    bool answered;                     /* some server has answered at all */
    bool sent;                         /* the request itself has left, not only a check or an OPEN */
    bool name_moved; /* since it began: an answer from an unknown address may come from the name's old one */
    bool timed_out;
    bool may_be_done; /* an earlier try may have done it: its answer was lost, or did not say */
};

#define CLIENT_LEADER (-1)

/* Opens a client of the servers "HOST:PORT,HOST:PORT,...", which spaces or lines may separate, too. Waits for their names only until one is found, and at most
 * timeout_ns, which the first requests then have less. `key_file` has the clients' key, or the cluster's; NULL:
 * datagrams are not sealed. *why gets one sentence on failure. Returns OK, ADDRESS, NETWORK, NO_MEMORY, or as
 * dgraft_key_read. */
DGRAFT_MUST_USE enum dgraft_status dgraft_client_open(const char *servers, const char *key_file,
                                                      dgraft_time_ns timeout_ns, struct client_engine **out, char *why,
                                                      size_t why_bytes);

/* How much a client does to keep up with its surroundings. */
enum client_mode {
    CLIENT_BRIEF = 0, /* one command of raftctl: it never leaves its cluster, and asks any cluster's servers by index */
    CLIENT_LASTING =
        1, /* kv.h: follows the members, the key file and a restore, and replaces a stuck socket. The indexes
                       of its servers change, so all requests must be for CLIENT_LEADER */
    CLIENT_WATCHING = 2 /* raftctl serve: the same, but its owner adds the members, and asks them by index */
};

struct client_config {
    const char *servers;
    const char *key_file;
    dgraft_time_ns timeout_ns;
    enum client_mode mode;
    const struct client_host *host; /* retained until close */
};

/* As dgraft_client_open, which opens a CLIENT_BRIEF client on the system's host. */
DGRAFT_MUST_USE enum dgraft_status dgraft_client_open_with(const struct client_config *options,
                                                           struct client_engine **out, char *why, size_t why_bytes);

/* Makes a client that was just opened CLIENT_WATCHING. It keeps the cluster and the key of `before`; NULL: none. */
void dgraft_client_watch(struct client_engine *client, const struct client_engine *before);

/* Waits for the statuses that the client has just asked for, at most for two round trips. Call it before closing: a
 * server repeats an answer in fragments until it is acknowledged, and has room for few of those. */
void dgraft_client_linger(struct client_engine *client);

/* Closes the session, without waiting for an answer, and discards the requests under way. NULL is ignored. */
void dgraft_client_close(struct client_engine *client);

/* Begins a request, which ends within the client's timeout. Returns false, and retains nothing, if no further request
 * may begin now: CLIENT_REQUESTS_MAX are under way; one is so old that its session could forget it if newer ones were done
 * first; or, for a change, the session is being opened. */
bool dgraft_client_begin(struct client_engine *client, struct client_request *request);

/* Sends, waits at most wait_ns for a message, and receives. */
void dgraft_client_turn(struct client_engine *client, dgraft_time_ns wait_ns);

/* Receives and sends, for an owner that does the waiting itself. Returns when to call it again if nothing arrives. */
dgraft_time_ns dgraft_client_step(struct client_engine *client);

/* Makes turns stop waiting when another thread writes to this eventfd, which is retained until close. */
void dgraft_client_interrupt_by(struct client_engine *client, int descriptor);

/* Sends what is queued, without waiting. */
void dgraft_client_flush(struct client_engine *client);

/* Begins a request and waits for its result. */
void dgraft_client_call(struct client_engine *client, struct client_request *request);

/* Discards a request under way, whose result is then unknown. */
void dgraft_client_drop(struct client_engine *client, struct client_request *request);

/* Returns whether a request ended because its time was up, not because of an answer. */
bool dgraft_client_timed_out(const struct client_request *request);

/* Returns what kv.h reports for a request that has ended: DONE, NOT_DONE or UNKNOWN. */
enum dgraft_kv_end dgraft_client_kv_end(const struct client_request *request);

/* Returns whether a caller's command has ended without effect, and should begin again: in another session, or for
 * another version. */
bool dgraft_client_repeats(const struct client_request *request);

/* Returns the ticket for a retry of a caller's command that is in doubt. */
struct client_ticket dgraft_client_ticket(const struct client_request *request);

/* Returns whether any server has answered anything since the client was opened. */
bool dgraft_client_heard(const struct client_engine *client);

/* Returns whether a server has refused to give its status. dgraft_client_silence then explains that. */
bool dgraft_client_status_refused(const struct client_engine *client);

/* Returns a question for people that names the likely cause if no server answers. */
const char *dgraft_client_silence(const struct client_engine *client);

/* Returns the time of the system's clock, in nanoseconds that never step back. */
dgraft_time_ns dgraft_client_clock(void);

/* Releases the answer's buffer. */
void dgraft_client_clear(struct client_request *request);

/* Return the known servers: those given at opening, and those that servers have named since. */
unsigned dgraft_client_server_count(const struct client_engine *client);
const char *dgraft_client_server(const struct client_engine *client, unsigned index);

/* Returns whether a server's address is known, not only its name. */
bool dgraft_client_server_found(const struct client_engine *client, unsigned index);

/* Returns when a fragment of a large answer last arrived from a server; 0: never. */
dgraft_time_ns dgraft_client_fragment_at(const struct client_engine *client, unsigned index);

/* Adds a server unless a server for that host alone is known. Returns its index; -1 if the text is not an address, its
 * host is unknown or there is no room. A name that is not found at once is looked up in the background: the server is
 * asked when its address is known. */
int dgraft_client_server_add(struct client_engine *client, const char *text);

/* Adds the server of a member as dgraft_client_server_add does. If the member's name is not found at once, but the
 * member still answers from some server, returns that server instead. `node` 0: unknown. */
int dgraft_client_member_add(struct client_engine *client, uint32_t node, const char *text);

/* Writes the part of a payload before the value: head and key. Returns its size: 8 + key_bytes. */
size_t dgraft_client_payload_begin(uint8_t *out, const void *key, uint32_t key_bytes);

#endif
