/* Asks several servers for their status at once, so that silent ones do not delay the others. */
#ifndef STATUS_ROUND_H
#define STATUS_ROUND_H

#include "node/client/kv/kv_frontend.h"

#include <jansson.h>

/* The caller sets `client` and `asks`, and calls dgraft_client_turn while `waiting` is not 0. */
struct status_round {
    struct client_engine *client;
    struct client_request *asks; /* CLIENT_SERVERS_MAX, by server; they hold no answers at first */
    unsigned next;               /* the first server that was not asked yet */
    uint64_t waiting;            /* bit i: the request to server i was sent, and not yet taken */
};

/* Asks the servers from round->next to end - 1. They may answer until `until_ns`; 0: until the client's timeout. */
void status_round_ask(struct status_round *round, unsigned end, dgraft_time_ns until_ns);

/* Sends any request to request.server. It replaces the previous one to that server, which must have been taken. */
void status_round_send(struct status_round *round, struct client_request request);

/* Returns a request that has ended, each only once; NULL: there is none now. */
const struct client_request *status_round_take(struct status_round *round);

/* Gives up the open requests, and frees all answers. */
void status_round_end(struct status_round *round);

/* Parses an answer with these flags of Jansson. The caller releases the result; NULL: there is no valid answer. */
json_t *status_parse(const struct client_request *ask, size_t flags);

#endif
