/* Handles the messages that arrive at a client. Anybody may send anything, and only an answer to a request under way
 * has an effect. */
#include "client_state.h"
#include "time_units.h"

#include <dgraft/driver.h>

#include <stdio.h>
#include <string.h>

#define BATCH         32u
#define BACK_OFF_NS   (20 * NS_PER_MS) /* after the first time; it doubles each time */
#define DOUBLINGS_MAX 4u               /* 320 ms */
#define DECLINED_NS   NS_PER_S         /* long enough to learn the other members from a server that declines */

static struct client_request *find(struct client_engine *client, const struct dgraft_client_answer *answer)
{
    for (unsigned i = 0; i < client->request_count; i++) {
        struct client_request *request = client->requests[i];
        if (request->session == answer->client && request->sequence == answer->sequence &&
            answer->kind == client_sent_kind(request)) {
            return request;
        }
    }
    return NULL;
}

static void back_off(struct client_request *request, dgraft_time_ns now_ns)
{
    unsigned doublings = request->rejections < DOUBLINGS_MAX ? request->rejections : DOUBLINGS_MAX;
    request->rejections++;
    request->retry_at_ns = now_ns + (BACK_OFF_NS << doublings);
}

/* Returns whether a server may be asked now. A follower keeps naming a dead leader until another one is elected. */
static bool is_ready(const struct client_engine *client, int index, dgraft_time_ns now_ns)
{
    return index >= 0 && client->servers[index].address_count > 0 && client->servers[index].silent_until_ns <= now_ns;
}

/* Returns the index of the server that an answer names as leader; -1: none. The leader's address may be a name that is
 * unknown here, so a server from which the leader has answered before is preferred. */
static int leader_named(struct client_engine *client, const struct dgraft_client_answer *answer, dgraft_time_ns now_ns)
{
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    const int known = dgraft_client_server_of(client, answer->leader, now_ns);
    if (is_ready(client, known, now_ns) || answer->payload_bytes == 0 || answer->payload_bytes >= sizeof text) {
        return known;
    }
    memcpy(text, answer->payload, answer->payload_bytes);
    text[answer->payload_bytes] = 0;
    return dgraft_client_server_add(client, text);
}

/* Notes whom a server names as leader, for the message if that one never answers. */
static void note_leader(struct client_engine *client, const struct client_request *request,
                        const struct dgraft_client_answer *answer, int index, dgraft_time_ns now_ns)
{
    struct client_leader *leader = &client->leader;
    if (answer->payload_bytes == 0 || answer->payload_bytes >= sizeof leader->text) {
        return;
    }
    leader->node = answer->leader;
    leader->server = index;
    leader->by = request->sent_to;
    leader->at_ns = now_ns;
    memcpy(leader->text, answer->payload, answer->payload_bytes);
    leader->text[answer->payload_bytes] = 0;
}

/* Moves on to the next server. The target's name may stand for several nodes, so its next address is used from now on,
 * unless the present one is that of `leader`; 0: unknown. */
static void leave_target(struct client_engine *client, dgraft_node_id leader, dgraft_time_ns now_ns)
{
    struct client_server *server = &client->servers[client->target];
    const bool is_at_leader = leader != 0 && server->nodes[server->address] == leader;
    server->address = is_at_leader ? server->address : (server->address + 1) % server->address_count;
    dgraft_client_aim_next(client, now_ns);
}

/* Moves on to the leader that a server names, or to the next server if it names none. */
static void follow(struct client_engine *client, struct client_request *request,
                   const struct dgraft_client_answer *answer, dgraft_time_ns now_ns)
{
    const int index = leader_named(client, answer, now_ns);
    note_leader(client, request, answer, index, now_ns);
    dgraft_client_look_up(client, &client->servers[request->sent_to], CLIENT_NAME_DOUBTED_NS, now_ns);
    client->not_leading |= UINT64_C(1) << request->sent_to;
    const bool leads_on = is_ready(client, index, now_ns) && (client->not_leading >> index & 1) == 0;
    if (client->target == request->sent_to) { /* otherwise another request has already changed the target */
        if (leads_on) {
            client->target = (unsigned)index;
        } else {
            leave_target(client, answer->leader, now_ns);
        }
    }
    /* Two servers may name each other until a leader is elected, but then the second one does not lead on. */
    request->retry_at_ns = leads_on ? now_ns : dgraft_client_search_at(client, request, now_ns);
    request->wait_ns = CLIENT_WAIT_FIRST_NS;
}

/* Keeps the answer's bytes for the caller. */
static void keep_answer(struct client_request *request, const struct dgraft_client_answer *answer,
                        struct dgraft_buffer *buffer)
{
    request->answer = answer->payload;
    request->answer_bytes = answer->payload_bytes;
    request->buffer = dgraft_buffer_keep(buffer);
    request->index = answer->index;
    request->leader = answer->leader;
}

/* Notes which server has carried out a request: it leads, even if other servers were asked since. */
static void note_done(struct client_engine *client, struct client_request *request, const struct dgraft_address *source,
                      dgraft_node_id from)
{
    request->node = from;
    if (request->server != CLIENT_LEADER) {
        return;
    }
    client->not_leading = 0;
    /* The given servers come next. */
    client->last_in_order = client->mode == CLIENT_LASTING ? client->server_count - 1 : client->last_in_order;
    for (unsigned i = 0; i < client->server_count; i++) {
        const int address = dgraft_client_server_address(&client->servers[i], source);
        if (address >= 0) {
            client->servers[i].address = (unsigned)address;
            client->target = i;
            request->sent_to = i;
            return;
        }
    }
}

/* Sends the request itself, now that there is a session. */
static void take_session(struct client_engine *client, struct client_request *request, uint64_t session,
                         dgraft_time_ns now_ns)
{
    client->session = client->session != 0 ? client->session : session; /* the old one ends the changes in doubt */
    client->close_kind = request->kind == CALLER_SUBMIT ? CALLER_CLOSE : KV_CLOSE;
    client->used_at_ns = client_session_now(client);
    request->awaiting = false;
    request->asked = 0;
    dgraft_client_encode(client, request);
    dgraft_client_send(client, request, now_ns);
}

/* Ends all requests of a lost session: they will not be done any more, and it is unknown whether they were. */
static void end_session(struct client_engine *client, struct client_request *request)
{
    if (request->session == client->session) {
        client->session = 0;
    }
    if (request->kind == CALLER_SUBMIT) {
        request->verdict = CLIENT_VERDICT_NO_SESSION;
    }
    if (request->kind == CALLER_SUBMIT && !request->may_be_done &&
        client_session_now(client) - request->first_sent_at_ns < CALLER_PROMPT_NS) { /* see caller_protocol.h */
        dgraft_client_finish(client, request, CLIENT_NOT_DONE, "its session had ended: submit the command again");
        return;
    }
    dgraft_client_finish(
        client, request, CLIENT_UNKNOWN,
        "not known to be done: its session had ended when it was answered (the change may have been made "
        "before); find out whether it was before you repeat it");
}

/* Decides whether an answer is to the last try of its request, or a late one to an earlier try. A server with several
 * addresses may answer from another one than it was asked at. The client uses that address from now on, because
 * fragments are acknowledged from there, too. */
static bool is_current(struct client_engine *client, struct client_request *request,
                       const struct dgraft_address *source, dgraft_node_id from, dgraft_time_ns now_ns)
{
    struct client_server *server = &client->servers[request->sent_to];
    bool certain = !request->name_moved;
    if (!request->awaiting || dgraft_client_server_address(server, source) >= 0) {
        return request->awaiting;
    }
    for (unsigned i = 0; i < client->server_count; i++) {
        const struct client_server *other = &client->servers[i];
        if (other != server && (request->asked >> i & 1) != 0) {
            if (dgraft_client_server_address(other, source) >= 0) {
                return false;
            }
            certain = certain && other->heard_at_ns != 0; /* otherwise nobody knows from where it answers */
        }
    }
    if (certain) {
        dgraft_client_server_learn(server, source, from, now_ns);
    } else {
        request->may_be_done = request->may_be_done || !request->opens;
    }
    return true;
}

/* Returns whether a server of an old version has refused to move a member, without regard to who leads. A request names
 * the present members only if the leader is of a newer version. */
static bool is_unaware(const struct client_request *request, const struct dgraft_client_answer *answer)
{
    if (request->kind != DGRAFT_ADMIN_CHANGE || answer->leader != 0 ||
        request->payload_bytes < DGRAFT_ADMIN_CHANGE_HEAD_BYTES ||
        dgraft_get_u32(request->payload) != DGRAFT_CHANGE_MOVE) {
        return false;
    }
    const size_t rest = request->payload_bytes - DGRAFT_ADMIN_CHANGE_HEAD_BYTES;
    return strnlen((const char *)request->payload + DGRAFT_ADMIN_CHANGE_HEAD_BYTES, rest) < rest;
}

/* Returns how much of a server's sentence is quoted. */
static int text_bytes(const struct dgraft_client_answer *answer)
{
    return answer->payload_bytes < 400 ? (int)answer->payload_bytes : 400;
}

static void take_refusal(struct client_engine *client, struct client_request *request,
                         const struct dgraft_client_answer *answer)
{
    /* These refusals depend on the moment: the store may have had room for an earlier try, and a late copy may find
     * room or a later version. The next change ends such a copy. */
    const bool passing = kv_kind_puts(request->kind) || kv_kind_has_condition(request->kind);
    const enum client_outcome_state fate =
        kv_kind_changes(request->kind) && request->may_be_done ? CLIENT_UNKNOWN : CLIENT_NOT_DONE;
    client->sequence += passing ? KV_SESSION_WINDOW : 0;
    client->status_refused = client->status_refused || request->kind == DGRAFT_ADMIN_STATUS;
    request->index = answer->index;
    request->leader = answer->leader;
    if (kv_kind_has_condition(request->kind) && !request->opens && answer->index < KV_VERSION_CONDITIONS) {
        dgraft_client_finish(client, request, fate,
                             "the raftd at %s is too old for conditions: install a newer one on all members, then run "
                             "`raftctl upgrade`",
                             client->servers[request->sent_to].text);
        return;
    }
    dgraft_client_finish(client, request, fate, "%.*s", text_bytes(answer), (const char *)answer->payload);
}

/* Returns whether every server has declined a request since then, and none has given another answer. */
static bool all_have_declined(const struct client_engine *client, dgraft_time_ns since_ns)
{
    for (unsigned i = 0; i < client->server_count; i++) {
        const struct client_server *server = &client->servers[i];
        if (server->declined_at_ns < since_ns || server->served_at_ns >= since_ns) {
            return false;
        }
    }
    return true;
}

/* A server that takes no calls may be a follower of an older version, or stand at a wrong address. So the request moves
 * on, and ends early only if no server is left. */
static void take_decline(struct client_engine *client, struct client_request *request,
                         const struct dgraft_client_answer *answer, dgraft_time_ns now_ns)
{
    struct client_server *server = &client->servers[request->sent_to];
    char why[CLIENT_WHY_BYTES];
    (void)snprintf(why, sizeof why, "%.100s does not take the call: %.*s", server->text, text_bytes(answer),
                   (const char *)answer->payload);
    request->awaiting = false;
    request->declined_since_ns = request->declined_since_ns != 0 ? request->declined_since_ns : now_ns;
    server->declined_at_ns = now_ns;
    client->was_declined = true;
    if (now_ns - request->declined_since_ns >= DECLINED_NS && all_have_declined(client, request->declined_since_ns)) {
        /* A late copy of a command may reach a member that has been restarted with the callbacks. */
        const bool is_in_doubt = request->kind == CALLER_SUBMIT && request->sent;
        dgraft_client_finish(client, request, is_in_doubt ? CLIENT_UNKNOWN : CLIENT_NOT_DONE, "%s", why);
        return;
    }
    memcpy(request->why, why, sizeof why);
    if (request->sent_to == client->target) {
        leave_target(client, 0, now_ns);
    }
    request->retry_at_ns = dgraft_client_search_at(client, request, now_ns);
    request->wait_ns = CLIENT_WAIT_FIRST_NS;
}

/* Takes a refusal that holds for every try of a caller's request. */
static void take_verdict(struct client_engine *client, struct client_request *request,
                         const struct dgraft_client_answer *answer)
{
    if (answer->index == CALLER_OUTDATED && answer->payload_bytes == 4 && dgraft_get_u32(answer->payload) != 0) {
        client->version = dgraft_get_u32(answer->payload);
        request->verdict = CLIENT_VERDICT_OUTDATED;
        dgraft_client_finish(client, request, CLIENT_NOT_DONE,
                             "the cluster was upgraded before the command was done: submit it again");
        return;
    }
    request->verdict = CLIENT_VERDICT_REJECTED;
    if (answer->payload_bytes == 0) {
        dgraft_client_finish(client, request, CLIENT_NOT_DONE, "the program has refused it");
    } else {
        dgraft_client_finish(client, request, CLIENT_NOT_DONE, "%.*s", text_bytes(answer),
                             (const char *)answer->payload);
    }
}

/* Makes the first cluster that shows a leader the client's own. From now on the requests name it. */
static void meet_cluster(struct client_engine *client, const struct client_request *request,
                         const struct dgraft_frame *frame, const struct dgraft_address *source, dgraft_time_ns now_ns)
{
    if (client->cluster.number != 0 || frame->header.cluster == 0) {
        return;
    }
    dgraft_client_cluster_meet(&client->cluster, &frame->header);
    dgraft_client_check_take(client, frame, source, CLIENT_SENDER_OWN, now_ns);
    for (unsigned i = 0; i < client->request_count; i++) {
        dgraft_client_encode(client, client->requests[i]);
    }
    if (frame->answer.result == DGRAFT_CLIENT_NOT_LEADER) {
        const int index = dgraft_client_server_at(client, source);
        dgraft_client_status_poll_follower(client, index >= 0 ? (unsigned)index : request->sent_to, now_ns);
    }
}

static bool is_verdict(const struct client_request *request, const struct dgraft_client_answer *answer)
{
    return answer->result == DGRAFT_CLIENT_REFUSED && caller_kind_is_known(request->kind) &&
           (answer->index == CALLER_REJECTED || answer->index == CALLER_OUTDATED);
}

/* Notes what an answer shows about the cluster, its leader and the session. */
static void learn_from_answer(struct client_engine *client, struct client_request *request,
                              const struct dgraft_frame *frame, const struct dgraft_address *source,
                              dgraft_time_ns now_ns)
{
    const struct dgraft_client_answer *answer = &frame->answer;
    const bool is_from_leader = answer->result == DGRAFT_CLIENT_OK || is_verdict(request, answer);
    if (request->server == CLIENT_LEADER && (is_from_leader || answer->leader != 0)) {
        meet_cluster(client, request, frame, source, now_ns);
    }
    for (unsigned i = 0; i < client->server_count; i++) {
        if (dgraft_client_server_address(&client->servers[i], source) >= 0) {
            request->silent &= ~(UINT64_C(1) << i);
        }
    }
    if (request->session == client->session && answer->result == DGRAFT_CLIENT_OK) { /* only an entry keeps it open */
        client->used_at_ns = client_session_now(client);
    }
    if (is_from_leader) {
        note_done(client, request, source, frame->header.from);
    }
    if (is_from_leader && request->server == CLIENT_LEADER) {
        dgraft_client_status_poll_leader(client, frame->header.from, now_ns);
    }
}

static void take_answer(struct client_engine *client, const struct dgraft_frame *frame,
                        const struct dgraft_datagram *message, dgraft_time_ns now_ns)
{
    const struct dgraft_client_answer *answer = &frame->answer;
    struct client_request *request = find(client, answer);
    if (request == NULL) {
        return;
    }
    const bool current = is_current(client, request, &message->source, frame->header.from, now_ns);
    const bool refuses_call = answer->result == DGRAFT_CLIENT_REFUSED && caller_kind_is_known(request->kind);
    request->answered = true;
    client->rtt_ns = current ? now_ns - request->sent_at_ns : client->rtt_ns;
    learn_from_answer(client, request, frame, &message->source, now_ns);
    if (is_verdict(request, answer)) {
        take_verdict(client, request, answer);
        return;
    }
    if (refuses_call) {
        if (current) {
            take_decline(client, request, answer, now_ns);
        }
        return;
    }
    if (answer->result == DGRAFT_CLIENT_OK && request->opens) {
        if (answer->index != 0) { /* otherwise the answer is invalid: ask again */
            take_session(client, request, answer->index, now_ns);
        }
        return;
    }
    if (answer->result == DGRAFT_CLIENT_OK) {
        keep_answer(request, answer, message->buffer);
        dgraft_client_finish(client, request, CLIENT_DONE, NULL);
        return;
    }
    if (answer->result == DGRAFT_CLIENT_REFUSED && is_unaware(request, answer)) {
        if (current) {
            request->awaiting = false;
            dgraft_client_aim_next(client, now_ns);
            back_off(request, now_ns);
        }
        return;
    }
    if (answer->result == DGRAFT_CLIENT_REFUSED) {
        request->may_be_done =
            request->may_be_done || (!current && request->awaiting && !request->opens); /* by the last try */
        take_refusal(client, request, answer);
        return;
    }
    if (answer->result == DGRAFT_CLIENT_NO_SESSION) {
        end_session(client, request);
        return;
    }
    /* The rest is about the last try. A late or repeated answer to an older one says nothing about it. */
    if (!current) {
        return;
    }
    request->awaiting = false;
    client->servers[request->sent_to].served_at_ns = now_ns;
    request->may_be_done = request->may_be_done || answer->result == DGRAFT_CLIENT_UNKNOWN;
    if (answer->result == DGRAFT_CLIENT_NOT_LEADER && request->server == CLIENT_LEADER) {
        follow(client, request, answer, now_ns);
        return;
    }
    back_off(request, now_ns);
    /* A follower that lags answers BUSY, too. If this server leads, the next one says so. */
    if (request->rejections % 2 == 0 && request->server == CLIENT_LEADER && request->sent_to == client->target) {
        leave_target(client, 0, now_ns);
    }
}

/* An answer of another cluster counts as none, unless a command of raftctl has asked that very server. */
static void sort_answer(struct client_engine *client, const struct dgraft_frame *frame,
                        const struct dgraft_datagram *message, dgraft_time_ns now_ns)
{
    struct client_request *request = find(client, &frame->answer);
    const bool takes_any = client->mode == CLIENT_BRIEF && request != NULL && request->server != CLIENT_LEADER;
    const enum client_sender sender = dgraft_client_status_poll_take(client, frame, now_ns);
    const bool is_own = sender == CLIENT_SENDER_OWN || sender == CLIENT_SENDER_LIKELY;
    dgraft_client_check_take(client, frame, &message->source, sender, now_ns);
    if (is_own && dgraft_client_key_confirm(client, &message->source)) {
        dgraft_client_resend(client, now_ns);
    }
    if (dgraft_client_status_poll_asked(client, &frame->answer)) {
        return; /* a server that answers only status polls must not seem to work on a request */
    }
    if (sender == CLIENT_SENDER_LIKELY && request != NULL && request->server == CLIENT_LEADER &&
        dgraft_client_check_again(client, &message->source, frame->header.from)) {
        return;
    }
    if (is_own || takes_any) {
        dgraft_client_server_heard(client, &message->source, frame->header.from, now_ns);
        take_answer(client, frame, message, now_ns);
        return;
    }
    if (request != NULL && sender == CLIENT_SENDER_OTHER) {
        /* A disk that replaces a lost one names no known disk until it has caught up. */
        request->foreign = frame->header.cluster != client->cluster.number || frame->header.generation == 0;
    }
    for (unsigned i = 0; i < client->server_count && sender == CLIENT_SENDER_OTHER; i++) {
        struct client_server *server = &client->servers[i];
        server->foreign = server->foreign || dgraft_client_server_address(server, &message->source) >= 0;
    }
}

/* Handles the frames in a message. */
static void take_frames(struct client_engine *client, const struct dgraft_datagram *message, dgraft_time_ns now_ns)
{
    size_t at = 0;
    while (at < message->size) {
        struct dgraft_frame frame;
        if (dgraft_frame_decode(message->bytes + at, message->size - at, NULL, 0, &frame) != DGRAFT_ACCEPT) {
            return;
        }
        if (frame.header.type == DGRAFT_FRAME_CLIENT_ANSWER) {
            sort_answer(client, &frame, message, now_ns);
        }
        at += frame.frame_bytes;
    }
}

static void take_datagram(struct client_engine *client, const struct dgraft_datagram *datagram, dgraft_time_ns now_ns)
{
    struct dgraft_datagram message;
    if (!dgraft_fragments_claims(datagram->bytes, datagram->size)) {
        take_frames(client, datagram, now_ns);
        return;
    }
    client->fragments_at_ns = 0;
    for (unsigned i = 0; i < client->server_count; i++) {
        const int address = dgraft_client_server_address(&client->servers[i], &datagram->source);
        if (address >= 0) {
            client->servers[i].unanswered_since_ns[address] = 0;
            client->servers[i].fragment_at_ns = now_ns;
        }
    }
    if (dgraft_fragments_receive(client->fragments, now_ns, datagram, &message, NULL)) {
        take_frames(client, &message, now_ns);
        dgraft_buffer_release(message.buffer);
    }
}

void dgraft_client_receive(struct client_engine *client, dgraft_time_ns now_ns)
{
    struct dgraft_datagram batch[BATCH];
    size_t count;
    do {
        count = client->transport->ops->receive(client->transport, batch, BATCH);
        for (size_t i = 0; i < count; i++) {
            take_datagram(client, &batch[i], now_ns);
            dgraft_buffer_release(batch[i].buffer);
        }
    } while (count == BATCH);
    client->emptied_at_ns = now_ns;
}
