/* Lets one request search for the leader, if a client has more under way than the basic window holds.
 *
 * While the leader is not known to serve, the first request whose next attempt is due becomes the *scout*. The others
 * are *held* when theirs is due: they send nothing, but still take a late answer, and end when their time is up. Commands
 * and reads have a scout each, because a leader may serve only one of the two. */
#include "client_state.h"

/* An answer shows for so long that the leader serves. After a silence, no attempt is due that soon. */
#define SERVED_NS (CLIENT_WAIT_FIRST_NS / 2)

/* A leader that was only slow gets so long for the answers that it still owes. */
#define OWED_NS (SERVED_NS / 2)

static struct client_party *party_of(struct client_engine *client, const struct client_request *request)
{
    return client_is_command(request) ? &client->hold.commands : &client->hold.reads;
}

void dgraft_client_hold_open(struct client_engine *client)
{
    client_list_init(&client->hold.commands.held);
    client_list_init(&client->hold.reads.held);
}

bool dgraft_client_is_holding(const struct client_engine *client)
{
    return client->hold.commands.scout != NULL || client->hold.reads.scout != NULL;
}

bool dgraft_client_hold(struct client_engine *client, struct client_request *request, dgraft_time_ns now_ns)
{
    struct client_party *party = party_of(client, request);
    if (request->server != CLIENT_LEADER || request->class_ == CLASS_SESSION || client_is_waiter(request)) {
        return false;
    }
    if (party->scout == NULL && client_is_wide(client) && now_ns >= client->hold.served_until_ns) {
        party->scout = request;
    }
    if (party->scout == NULL || party->scout == request) {
        return false;
    }

    dgraft_client_attempt_abandon(request);
    dgraft_client_attempt_plan(client, request, UINT64_MAX);
    client_list_append(&party->held, &request->attempt_link);
    return true;
}

static void release_party(struct client_engine *client, struct client_party *party, dgraft_time_ns now_ns)
{
    party->scout = NULL;
    while (!client_list_is_empty(&party->held)) {
        struct client_request *request = CLIENT_OWNER(party->held.next, struct client_request, attempt_link);
        const bool may_be_owed = request->attempt.server == client->search.target;
        client_list_remove(&request->attempt_link);

        /* A time in the past keeps their order. */
        dgraft_client_attempt_restart(client, request, may_be_owed ? now_ns + OWED_NS : request->begun_ns);
    }
}

void dgraft_client_hold_note_served(struct client_engine *client, dgraft_time_ns now_ns)
{
    client->hold.served_until_ns = now_ns + SERVED_NS;
    release_party(client, &client->hold.commands, now_ns);
    release_party(client, &client->hold.reads, now_ns);
}

void dgraft_client_hold_note_lost(struct client_engine *client)
{
    client->hold.served_until_ns = 0;
}

void dgraft_client_hold_share_history(struct client_engine *client, struct client_request *request)
{
    const struct client_request *scout = party_of(client, request)->scout;
    if (scout != NULL && request->attempt.retry_at_ns == UINT64_MAX) {
        request->history.tried |= scout->history.tried;
        request->history.answered = request->history.answered || scout->history.answered;
    }
}

void dgraft_client_hold_note_end(struct client_engine *client, const struct client_request *request, bool was_answered)
{
    struct client_party *party = party_of(client, request);
    if (party->scout != request) {
        return;
    }

    /* The others would get the same answer, as when their sessions have ended. */
    if (was_answered) {
        dgraft_client_hold_note_served(client, client_now(client));
        return;
    }

    /* The newest has the most time left. */
    party->scout = NULL;
    if (!client_list_is_empty(&party->held)) {
        struct client_request *successor = CLIENT_OWNER(party->held.previous, struct client_request, attempt_link);
        client_list_remove(&successor->attempt_link);
        successor->history.tried |= request->history.tried;
        successor->history.answered = successor->history.answered || request->history.answered;
        party->scout = successor;
        dgraft_client_attempt_restart(client, successor, client_now(client));
    }
}
