/* Submits commands and reads to this member's own node (replica_state.h). */
#include "replica_state.h"

#include <stdlib.h>
#include <string.h>

#define SLICE_NS (50 * REPLICA_MS) /* how soon a call notices that the replica closes */

/* A request to the node. The caller may leave before the node has finished it; the last of the two frees it. */
struct here {
    struct dgraft_replica *replica;
    pthread_cond_t ended_at;
    bool ended;
    bool running; /* `look` is running */
    bool left;    /* the caller no longer waits */
    enum replica_verdict verdict;
    struct dgraft_read read;
    void (*look)(void *state, void *argument);
    void *argument;
    struct dgraft_proposal proposal;
    struct iovec piece;
    uint64_t index;
    struct dgraft_remembered result;
    uint8_t bytes[];
};

static struct here *here_new(struct dgraft_replica *replica, size_t bytes)
{
    struct here *here = calloc(1, sizeof *here + bytes);
    if (here != NULL) {
        here->replica = replica;
        dgraft_replica_condition(&here->ended_at);
    }
    return here;
}

void dgraft_replica_here_free(struct here *here)
{
    (void)pthread_cond_destroy(&here->ended_at);
    free(here);
}

/* Called by the node at the end: wakes the caller, if it still waits. */
static void here_end(struct here *here, enum replica_verdict verdict)
{
    struct dgraft_replica *replica = here->replica;
    (void)pthread_mutex_lock(&replica->lock);
    const bool left = here->left;
    here->verdict = verdict;
    here->ended = true;
    (void)pthread_cond_signal(&here->ended_at);
    (void)pthread_mutex_unlock(&replica->lock);
    if (left) {
        dgraft_replica_here_free(here);
    }
}

/* What becomes of a request that has not ended in time. */
enum here_timeout { HERE_LEAVE = 1, HERE_KEEP = 2 };

/* Waits for the end, for a deadline, or for the replica to close. Returns false in the last two cases: `here` then
 * belongs to the node, unless it is kept. */
static bool here_wait(struct here *here, dgraft_time_ns deadline_ns, enum here_timeout on_timeout)
{
    struct dgraft_replica *replica = here->replica;
    dgraft_time_ns now_ns = dgraft_replica_now_ns();
    (void)pthread_mutex_lock(&replica->lock);
    while (!here->ended && (here->running || (now_ns < deadline_ns && !replica->closing))) {
        const dgraft_time_ns slice_ns = now_ns + SLICE_NS;
        const dgraft_time_ns until_ns = here->running || slice_ns < deadline_ns ? slice_ns : deadline_ns;
        dgraft_replica_wait(replica, &here->ended_at, until_ns);
        now_ns = dgraft_replica_now_ns();
    }
    const bool ended = here->ended;
    here->left = !ended && on_timeout == HERE_LEAVE;
    (void)pthread_mutex_unlock(&replica->lock);
    return ended;
}

static void proposal_answered(void *context, const struct dgraft_proposal_answer *reply)
{
    struct here *here = context;
    here->index = reply->position.index;
    if (reply->remembered != NULL) {
        here->result = *reply->remembered;
    }
    switch (reply->fate) {
    case DGRAFT_PROPOSAL_COMMITTED:
        here_end(here, REPLICA_VERDICT_DONE);
        return;
    case DGRAFT_PROPOSAL_REFUSED:
        here_end(here, REPLICA_VERDICT_AGAIN);
        return;
    case DGRAFT_PROPOSAL_NO_SESSION:
    case DGRAFT_PROPOSAL_FORGOTTEN:
        here_end(here, REPLICA_VERDICT_NO_SESSION);
        return;
    case DGRAFT_PROPOSAL_UNKNOWN:
        here_end(here, REPLICA_VERDICT_SILENT);
        return;
    }
}

static enum dgraft_status propose(struct here *here, const struct replica_ask *ask)
{
    here->proposal = (struct dgraft_proposal){
        .context = here, .answered = proposal_answered, .session_token = dgraft_session_token(ask->sequence)};
    if (ask->kind == REPLICA_SESSION) {
        return dgraft_node_session_open(here->replica->node, &here->proposal, REPLICA_SESSION_NS);
    }
    if (ask->size > 0) {
        memcpy(here->bytes, ask->bytes, ask->size);
    }
    here->piece = (struct iovec){.iov_base = here->bytes, .iov_len = ask->size};
    here->proposal.pieces = &here->piece;
    here->proposal.piece_count = 1;
    here->proposal.session = ask->client;
    here->proposal.sequence = ask->sequence;
    return dgraft_node_propose(here->replica->node, &here->proposal);
}

/* Returns NULL if the node does not take the request now. */
static struct here *here_begin(struct dgraft_replica *replica, const struct replica_ask *ask)
{
    struct here *here = here_new(replica, ask->size);
    if (here != NULL && propose(here, ask) != DGRAFT_OK) {
        dgraft_replica_here_free(here);
        return NULL;
    }
    return here;
}

enum replica_verdict dgraft_replica_try_here(struct dgraft_replica *replica, struct replica_connection *connection,
                                             struct replica_ask *ask)
{
    const bool opens = ask->kind == REPLICA_SESSION;
    struct here *here = opens && connection->opening != NULL ? connection->opening : here_begin(replica, ask);
    if (here == NULL) {
        return REPLICA_VERDICT_AGAIN;
    }
    const bool ended = here_wait(here, ask->deadline_ns, opens ? HERE_KEEP : HERE_LEAVE);
    if (opens) {
        connection->opening = ended ? NULL : here;
    }
    if (!ended) {
        return REPLICA_VERDICT_SILENT;
    }
    const enum replica_verdict verdict = here->verdict;
    ask->index = here->index;
    ask->got_size = here->result.size;
    memcpy(ask->got, here->result.bytes, here->result.size);
    dgraft_replica_here_free(here);
    return verdict;
}

/* The state includes everything done before the call: lets the caller look at it, if it still waits. */
static void read_ready(void *context, enum dgraft_status status, dgraft_node_id leader)
{
    struct here *here = context;
    struct dgraft_replica *replica = here->replica;
    (void)leader;
    (void)pthread_mutex_lock(&replica->lock);
    here->running = status == DGRAFT_OK && !here->left;
    const bool run = here->running;
    (void)pthread_mutex_unlock(&replica->lock);
    if (run && here->look != NULL) {
        dgraft_replica_enter(replica, "look");
        here->look(replica->program.state, here->argument);
        dgraft_replica_return(replica);
    }
    here_end(here, run ? REPLICA_VERDICT_DONE : REPLICA_VERDICT_AGAIN);
}

enum replica_verdict dgraft_replica_look_here(struct dgraft_replica *replica, void (*look)(void *state, void *argument),
                                              void *argument, dgraft_time_ns deadline_ns)
{
    struct here *here = here_new(replica, 0);
    if (here == NULL) {
        return REPLICA_VERDICT_AGAIN;
    }
    here->look = look;
    here->argument = argument;
    here->read = (struct dgraft_read){.context = here, .ready = read_ready};
    if (dgraft_node_read(replica->node, &here->read) != DGRAFT_OK) {
        dgraft_replica_here_free(here);
        return REPLICA_VERDICT_AGAIN;
    }
    if (!here_wait(here, deadline_ns, HERE_LEAVE)) {
        return REPLICA_VERDICT_SILENT;
    }
    const enum replica_verdict verdict = here->verdict;
    dgraft_replica_here_free(here);
    return verdict;
}
