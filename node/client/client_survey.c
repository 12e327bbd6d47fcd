/* Asks all addresses at once who leads, while requests wait for a leader that does not answer.
 *
 * A request tries one server at a time, and waits ever longer for each, because its copies may be large and the server
 * only busy. That alone would take seconds if several addresses are silent. A *survey* sends a small question to each
 * address instead, however many requests wait. An answer that names a leader moves the requests there. */
#include "client_state.h"

#include "wire/posix/min_max.h"

/* A new leader is found within this time and a round trip. Each client adds a part of the spread, so that a crowd
 * which an outage has stopped together does not ask together. */
#define EVERY_NS  (350 * NS_PER_MS)
#define SPREAD_NS (100 * NS_PER_MS)

#define SPARED_NS (2 * NS_PER_S)

/* A member that answers BUSY is flooded. The cluster needs this long for an election and for the crowd's backlog, and
 * the requests search by themselves meanwhile. */
#define FLOODED_NS (20 * NS_PER_S)

void dgraft_client_survey_note_asked(struct client_engine *client, dgraft_time_ns now_ns)
{
    if (client->survey.quiet_since_ns == 0) {
        client->survey.quiet_since_ns = now_ns;
    }
}

void dgraft_client_survey_note_served(struct client_engine *client, dgraft_node_id leader, dgraft_time_ns now_ns)
{
    /* The request that was just answered is still in the table. */
    const bool others_wait = client->ordinary_count > 1;
    client->survey =
        (struct client_survey){.quiet_since_ns = others_wait ? now_ns : 0, .leader = leader, .vouched = leader};
}

void dgraft_client_survey_note_busy(struct client_engine *client, dgraft_time_ns now_ns)
{
    client->flooded_until_ns = now_ns + FLOODED_NS;
}

static bool has_waiting_request(const struct client_engine *client)
{
    for (unsigned i = 0; i < client->awake_count; i++) {
        if (client->requests[i]->server == CLIENT_LEADER) {
            return true;
        }
    }
    return false;
}

/* A leader that has just served, or that a follower has vouched for, may be only slow, and a crowd's questions would
 * slow it further. It is still asked now and then, or its silence would look like a blocked socket. */
static void ask_servers(struct client_engine *client, dgraft_time_ns now_ns)
{
    struct client_survey *survey = &client->survey;
    const dgraft_node_id spared = survey->vouched;
    *survey = (struct client_survey){.quiet_since_ns = now_ns, .asked_at_ns = now_ns, .known = survey->leader};

    for (unsigned i = 0; i < client->servers.count; i++) {
        struct client_server *server = &client->servers.items[i];
        if (server->address_count == 0) {
            dgraft_client_look_up(client, server, CLIENT_NAME_DOUBTED_NS, now_ns);
        }
        for (unsigned j = 0; j < server->address_count && !client_is_relayed(&server->addresses[j]); j++) {
            if (spared == 0 || server->nodes[j] != spared || now_ns >= server->heard_at_ns + SPARED_NS) {
                dgraft_client_status_poll_at(client, i, j);
            }
        }
    }
}

dgraft_time_ns dgraft_client_survey_wake(struct client_engine *client, dgraft_time_ns now_ns)
{
    const struct client_survey *survey = &client->survey;
    if (survey->quiet_since_ns == 0 || client->awake_count == 0) {
        return UINT64_MAX;
    }

    /* Fragments of a large request or answer show that the leader is at work. */
    const struct client_server *target = &client->servers.items[client->search.target];
    const dgraft_time_ns every_ns = EVERY_NS + client->id % SPREAD_NS;
    const dgraft_time_ns quiet_since_ns = dgraft_max(survey->quiet_since_ns, target->fragment_at_ns);
    const dgraft_time_ns due_ns = dgraft_max(quiet_since_ns, client->flooded_until_ns) + every_ns;
    if (now_ns < due_ns) {
        return due_ns;
    }
    if (!has_waiting_request(client)) {
        return UINT64_MAX;
    }

    ask_servers(client, now_ns);
    return now_ns + every_ns;
}

static bool searches(const struct client_request *request)
{
    const bool is_held = request->attempt.retry_at_ns == UINT64_MAX;
    return request->server == CLIENT_LEADER && !is_held && request->attempt.state != ATTEMPT_POSTPONED;
}

/* An earlier attempt at the same server may have come before the election, or during an outage. */
static void resend_to_new_leader(struct client_engine *client, unsigned to, dgraft_time_ns now_ns)
{
    for (unsigned i = 0; i < client->awake_count; i++) {
        struct client_request *request = client->requests[i];
        const bool is_older = request->attempt.sent_at_ns < client->survey.asked_at_ns;
        if (searches(request) && (request->attempt.server != to || is_older)) {
            dgraft_client_search_aim(client, to);
            dgraft_client_attempt_abandon(request);
            dgraft_client_attempt_restart(client, request, now_ns);
        }
    }
}

/* After a loss, a request may have moved on to silent servers. It keeps its back-off, and then returns. */
static void aim_at_known_leader(struct client_engine *client, unsigned to)
{
    for (unsigned i = 0; i < client->awake_count; i++) {
        const struct client_request *request = client->requests[i];
        const struct client_attempt *attempt = &request->attempt;
        const bool is_unanswered = attempt->sent_at_ns < client->survey.asked_at_ns && attempt_awaits_answer(attempt);
        if (searches(request) && attempt->server != to && is_unanswered) {
            dgraft_client_search_aim(client, to);
        }
    }
}

/* A follower that is cut off names the old leader for a while, so its word moves no request away from a leader that has
 * answered itself. If the leader's address is unknown, the follower's answer to the request will bring it. */
void dgraft_client_survey_take(struct client_engine *client, const struct dgraft_frame *frame, dgraft_node_id leader,
                               dgraft_time_ns now_ns)
{
    struct client_survey *survey = &client->survey;
    unsigned address = 0;
    struct client_server *sender = dgraft_client_status_poll_server(client, frame->answer.sequence, &address);
    if (survey->asked_at_ns == 0 || sender == NULL || address >= sender->address_count || survey->has_reached) {
        return;
    }

    /* Members that are slow to answer are asked less often. */
    survey->quiet_since_ns = dgraft_max(survey->quiet_since_ns, now_ns);

    const bool is_from_leader = leader == frame->header.from;
    const bool is_news = leader != survey->known && (is_from_leader || leader != survey->leader);
    survey->leader = leader;
    survey->has_reached = is_from_leader && is_news;
    survey->vouched = is_from_leader ? survey->vouched : leader;

    int to = is_from_leader ? -1 : dgraft_client_server_of(client, leader, now_ns);
    if (to < 0) {
        dgraft_client_server_use(sender, address);
        to = (int)(sender - client->servers.items);
    }
    if (is_news) {
        resend_to_new_leader(client, (unsigned)to, now_ns);
    } else {
        aim_at_known_leader(client, (unsigned)to);
    }
}
