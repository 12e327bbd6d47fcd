/* Keeps a client that stays open up to date, by asking servers for their status beside its requests.
 *
 * A *status poll* asks the leader every two seconds, for the members. It asks all servers when the client has met its
 * cluster, every second while a new key waits, and ever more rarely while the leader is missing. The answers show which
 * node is at which address, which servers are worth trying, and which of them belong to another cluster. No request
 * waits for a status poll, and an idle client sends none. */
#include "client_state.h"

#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <dgraft/record.h>
#include <string.h>

#define MEMBERS_EVERY_NS (2000 * NS_PER_MS)
#define SEARCH_EVERY_NS  NS_PER_S
#define DOUBLINGS_MAX    2u                  /* of SEARCH_EVERY_NS, while the leader is missing */
#define MISSING_MIN_NS   (200 * NS_PER_MS)   /* it counts as missing after a tenth of the timeout, but at least this */
#define ABANDON_NS       (10000 * NS_PER_MS) /* and its cluster may be left after this */
#define NAME_STALE_NS    (15000 * NS_PER_MS) /* older lookups decide nothing; a lookup may take seconds */

static dgraft_time_ns answer_due_ns(const struct client_engine *client, dgraft_time_ns now_ns)
{
    return now_ns + (client->timeout_ns / 2 < POLL_ANSWER_NS ? client->timeout_ns / 2 : POLL_ANSWER_NS);
}

void dgraft_client_status_poll_follower(struct client_engine *client, unsigned index, dgraft_time_ns now_ns)
{
    if (dgraft_client_cluster_has_disks(&client->cluster)) {
        client->status_poll.list_until_ns = answer_due_ns(client, now_ns);
        dgraft_client_status_poll_one(client, index);
    }
}

static void end_search(struct client_status_poll *status_poll)
{
    status_poll->leaderless_since_ns = 0;
    status_poll->successor_since_ns = 0;
}

static void poll_all(struct client_engine *client, dgraft_time_ns now_ns)
{
    struct client_status_poll *status_poll = &client->status_poll;
    dgraft_client_status_next_round(status_poll);
    status_poll->new_disks = (struct client_new_disks){.nodes = 0};
    status_poll->all_at_ns = now_ns;
    status_poll->leader_at_ns = now_ns;
    status_poll->searches++;
    status_poll->judge_at_ns = answer_due_ns(client, now_ns);
    dgraft_client_servers_begin_poll(&client->servers);
    for (unsigned i = 0; i < client->servers.count; i++) {
        struct client_server *server = &client->servers.items[i];
        dgraft_client_look_up(client, server, CLIENT_NAME_DOUBTED_NS, now_ns);
        for (unsigned j = 0; j < server->address_count && !client_is_relayed(&server->addresses[j]); j++) {
            dgraft_client_status_request(client, i, j, 0);
            if (client->keys.next.kind != 0) {
                dgraft_client_status_request(client, i, j, client->socket.transport->keys[1]);
            }
        }
    }
}

/* Returns whether most of a server's addresses have answered this round for another cluster with this number. A silent
 * address counts only if the client's cluster has answered there: a server often listens at only one address of its name. */
static bool answers_for(const struct client_server *server, uint64_t number)
{
    unsigned count = 0;
    unsigned addresses = 0;
    for (unsigned i = 0; i < server->found_count; i++) {
        count += server->other_clusters[i] == number ? 1 : 0;
        addresses += server->other_clusters[i] != 0 || server->own_at_ns[i] != 0 ? 1 : 0;
    }
    return 2 * count > addresses;
}

/* A name counts only if it was found by a lookup that began at found_since_ns or later. */
static bool most_answer_for(const struct client_engine *client, uint64_t number, dgraft_time_ns found_since_ns)
{
    unsigned count = 0;
    for (const struct client_server *server = client->servers.items;
         server < client->servers.items + client->servers.given_count; server++) {
        count += answers_for(server, number) && (!server->is_name || server->found_at_ns >= found_since_ns) ? 1 : 0;
    }
    return 2 * count > client->servers.given_count + client->servers.unknown_count;
}

/* Returns the number of the other cluster for which most of the given servers have answered, or 0. */
static uint64_t successor(const struct client_engine *client)
{
    for (unsigned i = 0; i < client->servers.given_count; i++) {
        for (unsigned j = 0; j < client->servers.items[i].found_count; j++) {
            const uint64_t number = client->servers.items[i].other_clusters[j];
            if (number != 0 && most_answer_for(client, number, 0)) {
                return number;
            }
        }
    }
    return 0;
}

/* Removes the learned servers that are not in `kept`, which has a bit for each server. */
static void forget_servers(struct client_engine *client, uint64_t kept)
{
    const unsigned count = client->servers.count;
    for (unsigned i = count; i-- > client->servers.given_count && client->mode == CLIENT_PERSISTENT;) {
        if ((kept >> i & 1) == 0) {
            dgraft_client_server_remove(client, i);
        }
    }
    if (client->servers.count != count) {
        dgraft_client_status_poll_void(client);
    }
}

static void forget_cluster(struct client_engine *client)
{
    client->cluster = (struct client_cluster){.number = 0};
    client->status_poll.all_at_ns = 0;
    dgraft_client_servers_forget_cluster(&client->servers);
}

static void repeat_checks(struct client_engine *client, dgraft_time_ns now_ns)
{
    client->status_poll.has_undecided = false;
    for (unsigned i = 0; i < client->request_count; i++) {
        struct client_request *request = client->requests[i];
        if (request->attempt.state == ATTEMPT_CHECKING) {
            dgraft_client_attempt_abandon(request);
            dgraft_client_attempt_plan(client, request, now_ns);
        }
    }
}

/* The first server has named a leader that its status does not show, as a learner does that outlives its cluster. So the
 * client has met no cluster yet, and no check that is under way could succeed. A removed node does this, too, and the
 * leader that it names may well be the right one. */
static void unpin_cluster(struct client_engine *client, dgraft_time_ns now_ns)
{
    forget_cluster(client);
    for (unsigned i = 0; i < client->request_count; i++) {
        dgraft_client_encode(client, client->requests[i]);
    }
    repeat_checks(client, now_ns);
}

/* A change that was sent is not repeated in the new cluster, whose backup may include it. */
static void change_cluster(struct client_engine *client, uint64_t number, dgraft_time_ns now_ns)
{
    client->status_poll.is_confirmed = true;
    dgraft_client_session_forget(client);
    dgraft_client_extras_forget(client);
    dgraft_client_window_restart(client);
    dgraft_client_opening_pause(client);
    dgraft_client_search_forget_leader(client);
    end_search(&client->status_poll);
    forget_servers(client, 0);
    for (unsigned i = 0; i < client->servers.count; i++) {
        if (answers_for(&client->servers.items[i], number)) {
            dgraft_client_search_aim(client, i);
        }
    }

    forget_cluster(client);
    const struct dgraft_frame_header *stranger = &client->servers.items[client->search.target].stranger;
    client->cluster.number = stranger->cluster == number ? 0 : number;
    dgraft_client_cluster_pin(&client->cluster, stranger);
    for (unsigned i = client->request_count; i-- > 0;) {
        struct client_request *request = client->requests[i];
        if (client_is_command(request)) {
            dgraft_client_fail(
                client, request, ENDING_OTHER_CLUSTER,
                "%sanother cluster has taken the place of the one that was asked, as after a restore; %s",
                dgraft_client_is_in_doubt(request, ENDING_OTHER_CLUSTER) ? "not known to be done: " : "",
                client->frontend->after_restore);
        }
    }
    dgraft_client_resend(client, now_ns);
}

static bool has_foreign_server(const struct client_engine *client)
{
    for (unsigned i = 0; i < client->servers.given_count; i++) {
        if (client->servers.items[i].foreign) {
            return true;
        }
    }
    return false;
}

/* Returns whether a watch may have met a stray node first. It then changes at once to the cluster for which most given
 * servers answer: it has written nothing. */
static bool may_be_astray(const struct client_engine *client)
{
    return has_foreign_server(client) && client->mode == CLIENT_WATCHING && !client->status_poll.is_confirmed;
}

/* If all disks were replaced while the client was idle, no status names a known one. But a disk made by `format
 * --replace` has a generation above 0, and those of a restored or separate cluster begin with 0. */
static void note_new_disk(struct client_engine *client, const struct dgraft_frame_header *sender,
                          const struct client_report *report)
{
    struct client_new_disks *disks = &client->status_poll.new_disks;
    if (!dgraft_client_cluster_has_new_disk(&client->cluster, sender)) {
        return;
    }
    if (sender->generation == 0 || dgraft_client_cluster_is_contradicted(&client->cluster, report)) {
        disks->is_refuted = true;
    } else if (report->leader != 0 && !dgraft_node_set_has(disks->nodes, sender->from)) {
        disks->nodes |= dgraft_node_set_of(sender->from);
        disks->count++;
        disks->member_count = dgraft_max32(report->member_count, disks->member_count);
        disks->sender = *sender;
    }
}

/* Goes on with the new disks if most members have one. The cluster is the same, so the session stays. */
static bool accept_new_disks(struct client_engine *client, dgraft_time_ns now_ns)
{
    const struct client_new_disks *disks = &client->status_poll.new_disks;
    if (disks->is_refuted || disks->member_count == 0 || 2 * disks->count <= disks->member_count) {
        return false;
    }
    client->cluster = (struct client_cluster){.number = 0};
    dgraft_client_cluster_pin(&client->cluster, &disks->sender);
    end_search(&client->status_poll);
    poll_all(client, now_ns);
    dgraft_client_resend(client, now_ns);
    return true;
}

/* A round is judged when the client's cluster should have answered, and again at its end, because other answers may be
 * slower. Only then does a missing answer count. */
enum judgement { JUDGE_EARLY, JUDGE_AT_END };

static void judge_round(struct client_engine *client, enum judgement judgement, dgraft_time_ns now_ns)
{
    struct client_status_poll *status_poll = &client->status_poll;
    status_poll->judge_at_ns = 0;
    if (now_ns - status_poll->all_at_ns >= POLL_STALE_NS || accept_new_disks(client, now_ns)) {
        return;
    }

    const uint64_t number = successor(client);
    if (number != 0 && may_be_astray(client)) {
        change_cluster(client, number, now_ns);
        return;
    }
    if (status_poll->leaderless_since_ns == 0 || (number == 0 && judgement == JUDGE_EARLY)) {
        return;
    }
    if (number == 0 || status_poll->successor_since_ns == 0) {
        status_poll->successor_since_ns = number != 0 ? now_ns : 0;
        return;
    }

    /* The members may only have moved, and left their addresses to another cluster: the names must confirm these. */
    const bool is_recent = now_ns - status_poll->successor_since_ns < NAME_STALE_NS;
    const dgraft_time_ns found_since_ns = is_recent ? status_poll->successor_since_ns : now_ns - NAME_STALE_NS;
    if (now_ns - status_poll->leaderless_since_ns >= ABANDON_NS && most_answer_for(client, number, found_since_ns)) {
        change_cluster(client, number, now_ns);
    }
}

/* Requests search for the leader themselves, and the polls of many waiting clients would delay its election. They are
 * urgent only if another cluster may have taken its place. */
static dgraft_time_ns search_due_ns(const struct client_engine *client)
{
    const struct client_status_poll *status_poll = &client->status_poll;
    const bool is_urgent = client->mode == CLIENT_WATCHING || has_foreign_server(client);
    const dgraft_time_ns max_wait_ns = is_urgent ? 0 : dgraft_min(client->timeout_ns / 10, SEARCH_EVERY_NS);
    const dgraft_time_ns missing_ns = status_poll->leaderless_since_ns + dgraft_max(max_wait_ns, MISSING_MIN_NS);
    const uint64_t doublings = is_urgent ? 0 : dgraft_min(status_poll->searches, DOUBLINGS_MAX);
    if (status_poll->all_at_ns == 0) {
        return missing_ns;
    }
    return dgraft_max(missing_ns, status_poll->all_at_ns + (SEARCH_EVERY_NS << doublings));
}

/* Returns when to ask all servers next; UINT64_MAX: there is no need. */
static dgraft_time_ns all_due_ns(const struct client_engine *client)
{
    const struct client_status_poll *status_poll = &client->status_poll;
    const dgraft_time_ns next_ns = status_poll->all_at_ns != 0 ? status_poll->all_at_ns + SEARCH_EVERY_NS : 0;
    const bool is_new = client->cluster.number != 0 && status_poll->all_at_ns == 0;
    if (is_new || client->keys.next.kind != 0 || may_be_astray(client)) {
        return next_ns;
    }
    return status_poll->leaderless_since_ns != 0 ? search_due_ns(client) : UINT64_MAX;
}

dgraft_time_ns dgraft_client_status_poll_wake(struct client_engine *client, dgraft_time_ns now_ns)
{
    struct client_status_poll *status_poll = &client->status_poll;
    if (client->mode == CLIENT_BRIEF || client->request_count == 0) {
        return UINT64_MAX;
    }

    dgraft_client_status_poll_resume(client, now_ns);
    if (status_poll->judge_at_ns != 0 && now_ns >= status_poll->judge_at_ns) {
        judge_round(client, JUDGE_EARLY, now_ns);
    }
    if (now_ns >= all_due_ns(client)) {
        judge_round(client, JUDGE_AT_END, now_ns);
    }
    if (client->mode == CLIENT_PERSISTENT &&
        client->awake_count > 0) { /* a postponed question has heard from the leader */
        dgraft_client_status_poll_expect(client, now_ns);
    }
    if (dgraft_client_key_reread(client, now_ns) || now_ns >= all_due_ns(client)) {
        poll_all(client, now_ns);
    }

    const dgraft_time_ns due_ns = all_due_ns(client);
    return status_poll->judge_at_ns != 0 && status_poll->judge_at_ns < due_ns ? status_poll->judge_at_ns : due_ns;
}

void dgraft_client_status_poll_leader(struct client_engine *client, dgraft_node_id leader, dgraft_time_ns now_ns)
{
    struct client_status_poll *status_poll = &client->status_poll;
    const bool is_new = leader != status_poll->leader;
    end_search(status_poll);
    status_poll->leader = leader;
    if (client->mode != CLIENT_PERSISTENT) {
        return;
    }
    if (status_poll->all_at_ns == 0) {
        poll_all(client, now_ns); /* now, because the program may not call again before this server dies */
    } else if (is_new || now_ns - status_poll->leader_at_ns >= MEMBERS_EVERY_NS) {
        status_poll->leader_at_ns = now_ns;
        dgraft_client_status_poll_one(client, client->search.target);
    }
    status_poll->searches = 0;
}

/* Adds the members' addresses. Only the leader's list is recent enough to remove others. */
static void learn_members(struct client_engine *client, const struct client_report *report, dgraft_node_id sender)
{
    uint64_t listed = UINT64_C(1) << client->search.target;
    for (unsigned i = 0; i < report->member_count && !report->clients_apart; i++) {
        char text[DGRAFT_ADDRESS_TEXT_BYTES] = "";
        memcpy(text, report->members[i].address, report->members[i].address_bytes);
        const int index = dgraft_client_server_note(client, text);
        listed |= index >= 0 ? UINT64_C(1) << index : 0;
        dgraft_client_relay_assign(client, index, report->members[i].id);
        if (index >= 0 && report->members[i].id == report->leader) {
            dgraft_client_search_pass_decliner(client, (unsigned)index);
        }
    }

    if (report->leader == sender && report->member_count > 0) {
        forget_servers(client, listed);
    }
}

/* Notes who has answered at an address of the present round. The answer may come from another address. */
static void note_polled(struct client_engine *client, const struct dgraft_frame *frame, bool is_own)
{
    unsigned address = 0;
    struct client_server *server = dgraft_client_status_poll_server(client, frame->answer.sequence, &address);
    if (server == NULL || frame->answer.sequence / POLL_SEQUENCES_PER_ROUND != client->status_poll.round) {
        return;
    }
    dgraft_client_server_polled(server, address, &frame->header, is_own ? CLIENT_SENDER_OWN : CLIENT_SENDER_OTHER);
}

/* Judges an answer by its header alone. A server that refuses its status cannot show more than that. */
static enum client_sender judge_header(const struct client_engine *client, const struct dgraft_frame *frame)
{
    const struct dgraft_client_answer *answer = &frame->answer;
    const bool shows_no_more = answer->kind == DGRAFT_ADMIN_STATUS &&
                               (answer->result == DGRAFT_CLIENT_OK || answer->result == DGRAFT_CLIENT_REFUSED);
    if (!dgraft_client_cluster_has(&client->cluster, &frame->header)) {
        return CLIENT_SENDER_OTHER;
    }
    const bool is_own =
        dgraft_client_cluster_knows(&client->cluster, &frame->header) || (shows_no_more && client->cluster.number != 0);
    return is_own ? CLIENT_SENDER_OWN : CLIENT_SENDER_LIKELY;
}

enum client_sender dgraft_client_status_poll_take(struct client_engine *client, const struct dgraft_frame *frame,
                                                  const struct dgraft_address *source, dgraft_time_ns now_ns)
{
    const struct dgraft_client_answer *answer = &frame->answer;
    struct client_report report;
    if (answer->client != client->id || answer->kind != DGRAFT_ADMIN_STATUS) {
        return judge_header(client, frame);
    }

    const bool is_of_first =
        client->status_poll.list_until_ns != 0 && dgraft_client_cluster_knows(&client->cluster, &frame->header);
    if (is_of_first) {
        client->status_poll.list_until_ns = 0;
    }
    if (is_of_first && client->status_poll.has_undecided) {
        repeat_checks(client, now_ns);
    }
    if (client->status_poll.unanswered > 0 && dgraft_client_status_poll_asked(client, answer)) {
        client->status_poll.unanswered--;
    }
    if (answer->result == DGRAFT_CLIENT_BUSY && dgraft_client_cluster_has(&client->cluster, &frame->header)) {
        dgraft_client_survey_note_busy(client, now_ns);
    }
    if (answer->result != DGRAFT_CLIENT_OK ||
        !dgraft_client_report_read(answer->payload, answer->payload_bytes, &report)) {
        return judge_header(client, frame);
    }
    if (is_of_first && report.leader == 0 && client->status_poll.leader == 0) {
        unpin_cluster(client, now_ns);
        return CLIENT_SENDER_UNDECIDED;
    }

    /* The first server's status will list the members' disks. Until then, an unknown sender may still be a member. */
    if (now_ns < client->status_poll.list_until_ns &&
        !dgraft_client_cluster_is_named(&client->cluster, &frame->header, &report)) {
        client->status_poll.has_undecided = true;
        return CLIENT_SENDER_UNDECIDED;
    }
    if (client->mode == CLIENT_WATCHING && report.leader != 0) {
        dgraft_client_cluster_pin(&client->cluster, &frame->header);
    }

    const bool is_own = dgraft_client_cluster_take_report(&client->cluster, &frame->header, &report);
    note_polled(client, frame, is_own);
    if (is_own) {
        client->status_poll.new_disks.is_refuted = true;
    } else {
        note_new_disk(client, &frame->header, &report);
    }
    if (is_own && report.leader != 0) {
        end_search(&client->status_poll);
    }
    if (is_own && report.leader == frame->header.from) {
        dgraft_client_redial_end(client);
    } else if (is_own) {
        dgraft_client_redial_take_status(client, source, report.leader, now_ns);
    }
    if (is_own && client->mode == CLIENT_PERSISTENT && (client->cluster.number != 0 || client->was_declined)) {
        learn_members(client, &report, frame->header.from);
    }
    if (!is_own) {
        return CLIENT_SENDER_OTHER;
    }
    if (report.leader != 0) {
        dgraft_client_survey_take(client, frame, report.leader, now_ns);
    }
    return client->cluster.number != 0 ? CLIENT_SENDER_OWN : CLIENT_SENDER_LIKELY;
}

/* An address at which the client's cluster has answered counts when most of a name's addresses must agree. */
static void inherit_addresses(struct client_server *server, const struct client_engine *before)
{
    for (unsigned i = 0; i < server->address_count; i++) {
        const int index = dgraft_client_server_at(before, &server->addresses[i]);
        if (index >= 0) {
            const struct client_server *known = &before->servers.items[index];
            const int address = dgraft_client_server_address(known, &server->addresses[i]);
            dgraft_client_server_trust(server, i, 0, known->own_at_ns[address]);
        }
    }
}

void dgraft_client_watch(struct client_engine *client, const struct client_engine *before)
{
    client->mode = CLIENT_WATCHING;
    if (before != NULL) {
        dgraft_client_key_inherit(client, before);
        client->cluster = before->cluster;
        client->status_poll.is_confirmed = before->status_poll.is_confirmed;
        client->status_poll.leaderless_since_ns = before->status_poll.leaderless_since_ns;
        client->status_poll.asking_at_ns = before->status_poll.asking_at_ns;
        client->status_poll.successor_since_ns = before->status_poll.successor_since_ns;
        for (unsigned i = 0; i < client->servers.count; i++) {
            inherit_addresses(&client->servers.items[i], before);
        }
    }
}
