/* Asks the servers for their status, repeatedly if need be, and judges the answers. */
#ifndef STATUS_ASK_H
#define STATUS_ASK_H

#include "status_judge.h"
#include "status_round.h"

/* The first and the last answers of the servers. All zero at the beginning. */
struct status_polls {
    struct status_view first;
    struct status_view last; /* empty if the servers were asked only once */
    struct client_request asks[CLIENT_SERVERS_MAX];
    dgraft_time_ns answer_ns; /* how long a server may take to answer; 0: the client's timeout */
    dgraft_time_ns end_ns;    /* with answer_ns: when to stop asking, on dgraft_client_clock */
    bool ignores_learners;    /* set by the caller */
};

/* Judges one node, or the cluster if `node` is 0. Polls again for up to three seconds while the judgement is not
 * stable. Returns the last answers. They and `judged` are views of `polls` and of the client's addresses, valid until
 * status_polls_clear. */
const struct status_view *status_ask(struct client_engine *client, dgraft_node_id node, struct status_polls *polls,
                                     struct status_judgement *judged);

/* Asks as status_ask does until the judgement is healthy and the members are not changing, or `end_ns` on
 * dgraft_client_clock has come. */
const struct status_view *status_await(struct client_engine *client, dgraft_node_id node, dgraft_time_ns end_ns,
                                       struct status_polls *polls, struct status_judgement *judged);

/* Frees the answers. `polls` can then be used again. */
void status_polls_clear(struct status_polls *polls);

#endif
