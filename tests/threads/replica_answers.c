/* DONE means applied, and NOT_DONE means never: also if datagrams arrive twice or late, and in a cluster that was made
 * again. The test plays the network by wrapping the function with which members answer each other. */
#include "plain_check.h"
#include "replica_state.h"
#include "temp_directory.h"

#include <dgraft/frame.h>

#include <poll.h>
#include <stdalign.h>
#include <string.h>
#include <time.h>

enum { MEMBERS = 3, PATIENCE_MS = 30000 };

struct member {
    struct dgraft_replica_options options;
    struct dgraft_replica *replica;
    atomic_uint applied[256]; /* how often each command, which is one byte */
    atomic_bool opened;       /* dgraft_replica_open has returned */
    char directory[64];
};

static char base[] = "replica_answers-XXXXXX";
static atomic_bool apply_waits;

static void nap(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = REPLICA_MS}, NULL);
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct member *member = state;
    CHECK((uintptr_t)result % alignof(max_align_t) == 0, "`result` is at %p", result);
    while (atomic_load(&apply_waits)) {
        nap();
    }
    atomic_fetch_add(&member->applied[*(const uint8_t *)command], 1);
    memcpy(result, command, size);
    return size;
}

static void prepare(struct member *member, const char *name, const char *list, unsigned id)
{
    memset(member, 0, sizeof *member);
    (void)snprintf(member->directory, sizeof member->directory, "%s/%s-%u", base, name, id);
    member->options = (struct dgraft_replica_options){
        .directory = member->directory, .members = list, .id = id, .state = member, .apply = apply};
}

static void *open_member(void *context)
{
    struct member *member = context;
    member->replica = dgraft_replica_open(&member->options, NULL, 0);
    atomic_store(&member->opened, true);
    return NULL;
}

static void must_submit(const struct member *member, const char *command)
{
    struct dgraft_replica_result result;
    CHECK(dgraft_replica_submit(member->replica, command, 1, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s: %s",
          command, result.why);
}

/* Returns how often a command has been applied. */
static unsigned applied(struct member *member, char command)
{
    CHECK(dgraft_replica_read(member->replica, NULL, NULL, NULL, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "read");
    return atomic_load(&member->applied[(uint8_t)command]);
}

/* Opens an only member, whose command "u" ends as UNKNOWN. */
static void open_with_unknown(struct member *member, const char *name, struct dgraft_replica_result *result)
{
    prepare(member, name, NULL, 1);
    (void)open_member(member);
    must_submit(member, "a");
    atomic_store(&apply_waits, true);
    CHECK(dgraft_replica_submit(member->replica, "u", 1, result, 20) == DGRAFT_REPLICA_UNKNOWN, "%s", result->why);
    atomic_store(&apply_waits, false);
}

static void retry_after_read(void)
{
    static struct member member;
    struct dgraft_replica_result result;
    open_with_unknown(&member, "read", &result);
    CHECK(dgraft_replica_read(member.replica, NULL, NULL, &result, 0) == DGRAFT_REPLICA_DONE, "%s", result.why);
    CHECK(dgraft_replica_retry(member.replica, "u", SIZE_MAX, &result, 0) == DGRAFT_REPLICA_GIVEN_UP, "%s", result.why);
    CHECK(dgraft_replica_retry(member.replica, "u", 1, &result, 0) == DGRAFT_REPLICA_DONE, "%s", result.why);
    CHECK(applied(&member, 'u') == 1, "the retry applied it again");
    dgraft_replica_close(member.replica);
}

/* Both clusters have the same name, members and history, so their sessions have the same id. */
static void retry_in_another_cluster(void)
{
    static struct member first;
    static struct member second;
    struct dgraft_replica_result old;
    struct dgraft_replica_result own;
    open_with_unknown(&first, "old", &old);
    dgraft_replica_close(first.replica);
    open_with_unknown(&second, "new", &own);
    CHECK(own.session == old.session, "the sessions have different ids");
    CHECK(dgraft_replica_retry(second.replica, "u", 1, &old, 0) == DGRAFT_REPLICA_GIVEN_UP, "%s", old.why);
    old.sequence = own.sequence + DGRAFT_SESSION_BLOCK; /* not behind the session's window */
    CHECK(dgraft_replica_retry(second.replica, "u", 1, &old, 0) == DGRAFT_REPLICA_GIVEN_UP, "%s", old.why);
    CHECK(dgraft_replica_retry(second.replica, "u", 1, &own, 0) == DGRAFT_REPLICA_DONE, "%s", own.why);
    CHECK(applied(&second, 'u') == 1, "the old cluster's command was applied");
    dgraft_replica_close(second.replica);
}

/* Opens a socket at a free port, and adds it to a list of members. */
static struct dgraft_transport *add_socket(char *list, size_t room, unsigned id)
{
    char text[64];
    const size_t used = strlen(list);
    struct dgraft_transport *socket = NULL;
    CHECK(dgraft_udp_open(&(struct dgraft_udp_options){.listen = "127.0.0.1:0"}, &socket, NULL, 0) == DGRAFT_OK,
          "socket");
    socket->ops->local_address(socket, text, sizeof text);
    (void)snprintf(list + used, room - used, "%s%u=%s", used == 0 ? "" : ",", id, text);
    return socket;
}

/* Answers a WHO request in the name of a member that is new, too. `sequence` 0: that of the request, which is
 * returned. Returns 0 if no request has come. */
static uint64_t answer_who(struct dgraft_transport *socket, dgraft_node_id from, uint64_t sequence)
{
    uint8_t bytes[DGRAFT_FRAME_HEAD_MAX + REPLICA_KNOWN_BYTES] = {0};
    struct dgraft_datagram datagram;
    struct dgraft_frame frame;
    size_t padding = 0;
    (void)poll(&(struct pollfd){.fd = socket->ops->descriptor(socket), .events = POLLIN}, 1, 5);
    if (socket->ops->receive(socket, &datagram, 1) == 0) {
        return 0;
    }
    const bool asks = dgraft_frame_decode(datagram.bytes, datagram.size, NULL, 0, &frame) == DGRAFT_ACCEPT &&
                      frame.header.type == DGRAFT_FRAME_CLIENT_REQUEST && frame.request.kind == REPLICA_WHO;
    dgraft_buffer_release(datagram.buffer);
    if (!asks) {
        return 0;
    }
    const struct dgraft_client_answer answer = {.client = frame.request.client,
                                                .sequence = sequence != 0 ? sequence : frame.request.sequence,
                                                .kind = REPLICA_WHO,
                                                .result = DGRAFT_CLIENT_OK,
                                                .payload = bytes + DGRAFT_FRAME_HEAD_MAX,
                                                .payload_bytes = REPLICA_KNOWN_BYTES};
    const size_t head =
        dgraft_frame_encode_answer(&(struct dgraft_frame_header){.from = from}, &answer, bytes, &padding);
    const struct iovec piece = {.iov_base = bytes, .iov_len = head + REPLICA_KNOWN_BYTES};
    const struct dgraft_outgoing outgoing = {
        .address = datagram.source, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1};
    CHECK(socket->ops->send(socket, &outgoing) == DGRAFT_OK, "send");
    socket->ops->flush(socket);
    return answer.sequence;
}

/* Runs a first start while answer_who answers for member 2. Returns the sequence of the last answer. */
static uint64_t start_with_answers(struct member *member, struct dgraft_transport *socket, dgraft_node_id from,
                                   uint64_t sequence)
{
    pthread_t thread;
    uint64_t last = 0;
    CHECK(pthread_create(&thread, NULL, open_member, member) == 0, "thread");
    while (!atomic_load(&member->opened)) {
        const uint64_t answered = answer_who(socket, from, sequence);
        last = answered != 0 ? answered : last;
    }
    (void)pthread_join(thread, NULL);
    return last;
}

/* A member that has lost its directory must not form a cluster because of an old answer, or another member's. */
static void first_start_with_wrong_answers(void)
{
    static struct member member;
    char list[256] = "";
    struct dgraft_transport *own = add_socket(list, sizeof list, 1);
    struct dgraft_transport *other = add_socket(list, sizeof list, 2);
    own->ops->close(own);
    prepare(&member, "founder", list, 1);
    const uint64_t recorded = start_with_answers(&member, other, 2, 0);
    CHECK(member.replica != NULL, "the right answer does not count");
    dgraft_replica_close(member.replica);
    for (dgraft_node_id from = 2; from <= 3; from++) {
        prepare(&member, "lost", list, 1);
        member.options.first_start_ms = 300;
        (void)start_with_answers(&member, other, from, from == 2 ? recorded : 0);
        CHECK(member.replica == NULL, "%s counts", from == 2 ? "an old answer" : "another member's answer");
    }
    other->ops->close(other);
}

/* What happens to a request that is forwarded to the leader. */
enum network {
    NETWORK_DELIVERS = 1,
    NETWORK_KEEPS_COPY = 2, /* a command is turned away, and a copy stays under way */
    NETWORK_DELIVERS_COPY = 3,
    NETWORK_REPLAYS = 4, /* the answer to the last request for a session arrives first */
    NETWORK_LOSES_SESSION =
        5 /* a command is carried out, but only a second copy is answered, after its session's end */
};

static _Atomic enum network network = NETWORK_DELIVERS;
static pthread_mutex_t network_lock = PTHREAD_MUTEX_INITIALIZER;
static struct dgraft_request copy; /* of the last command */
static uint8_t copy_payload;
static struct dgraft_client_answer session_answer = {.result = DGRAFT_CLIENT_OK};
static _Atomic uint64_t last_session;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
void __real_dgraft_replica_serve(void *context, struct dgraft_driver *driver, const struct dgraft_request *request);
void __wrap_dgraft_replica_serve(void *context, struct dgraft_driver *driver, const struct dgraft_request *request);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

void __wrap_dgraft_replica_serve(void *context, struct dgraft_driver *driver, const struct dgraft_request *request)
{
    const struct dgraft_client_request *asked = &request->request;
    const enum network now = atomic_load(&network);
    const bool command = asked->kind == REPLICA_COMMAND;
    struct dgraft_client_answer answer = {
        .client = asked->client, .sequence = asked->sequence, .kind = asked->kind, .result = DGRAFT_CLIENT_OK};
    (void)pthread_mutex_lock(&network_lock);
    if (asked->kind == REPLICA_SESSION && now == NETWORK_REPLAYS) {
        session_answer.index = atomic_load(&last_session);
        dgraft_driver_answer(driver, &request->source, &session_answer);
    } else if (asked->kind == REPLICA_SESSION) {
        session_answer = answer;
    } else if (command && now == NETWORK_DELIVERS_COPY) {
        __real_dgraft_replica_serve(context, driver, &copy);
    } else if (command) {
        atomic_store(&last_session, asked->client);
        copy_payload = asked->payload[0];
        copy = *request;
        copy.request.payload = &copy_payload;
    }
    if (command && (now == NETWORK_KEEPS_COPY || now == NETWORK_LOSES_SESSION)) {
        answer.result = now == NETWORK_KEEPS_COPY ? DGRAFT_CLIENT_NOT_LEADER : DGRAFT_CLIENT_NO_SESSION;
        dgraft_driver_answer(driver, &request->source, &answer);
    }
    if (!command || now != NETWORK_KEEPS_COPY) {
        __real_dgraft_replica_serve(context, driver, request);
    }
    (void)pthread_mutex_unlock(&network_lock);
}

static struct member members[MEMBERS];

static void open_members(void)
{
    static char list[256];
    struct dgraft_transport *sockets[MEMBERS];
    pthread_t threads[MEMBERS];
    for (unsigned i = 0; i < MEMBERS; i++) {
        sockets[i] = add_socket(list, sizeof list, i + 1);
    }
    for (unsigned i = 0; i < MEMBERS; i++) {
        sockets[i]->ops->close(sockets[i]);
    }
    for (unsigned i = 0; i < MEMBERS; i++) {
        prepare(&members[i], "member", list, i + 1);
        CHECK(pthread_create(&threads[i], NULL, open_member, &members[i]) == 0, "thread");
    }
    for (unsigned i = 0; i < MEMBERS; i++) {
        (void)pthread_join(threads[i], NULL);
        CHECK(members[i].replica != NULL, "member %u does not start", i + 1);
    }
}

static unsigned leader_id(void)
{
    unsigned id;
    while ((id = atomic_load(&members[0].replica->leader)) == 0) {
        nap();
    }
    return id;
}

static void restart(struct member *member)
{
    dgraft_replica_close(member->replica);
    memset(member->applied, 0, sizeof member->applied);
    (void)open_member(member);
    CHECK(member->replica != NULL, "it does not start again");
}

static void replay_session_answer(struct member *follower)
{
    must_submit(follower, "a");
    const uint64_t old_session = atomic_load(&last_session);
    restart(follower);
    atomic_store(&network, NETWORK_REPLAYS);
    must_submit(follower, "b");
    atomic_store(&network, NETWORK_DELIVERS);
    CHECK(applied(follower, 'b') == 1, "DONE, and not applied");
    CHECK(atomic_load(&last_session) != old_session || leader_id() == follower->options.id, "it took the old session");
}

static void deliver_late(struct member *follower)
{
    atomic_store(&network, NETWORK_KEEPS_COPY);
    const enum dgraft_replica_end end = dgraft_replica_submit(follower->replica, "c", 1, NULL, 300);
    atomic_store(&network, NETWORK_DELIVERS_COPY);
    must_submit(follower, "d");
    atomic_store(&network, NETWORK_DELIVERS);
    CHECK(end != DGRAFT_REPLICA_NOT_DONE || applied(follower, 'c') == 0, "NOT_DONE, and applied");
}

static void lose_session_after_sending(struct member *follower)
{
    atomic_store(&network, NETWORK_LOSES_SESSION);
    const enum dgraft_replica_end end = dgraft_replica_submit(follower->replica, "e", 1, NULL, 0);
    atomic_store(&network, NETWORK_DELIVERS);
    CHECK(end != DGRAFT_REPLICA_NOT_DONE && applied(follower, 'e') <= 1, "it was submitted again in another session");
}

static void closed(void *context, const struct dgraft_proposal_answer *answer)
{
    atomic_store((atomic_int *)context, (int)answer->fate);
}

static void close_session(dgraft_index session)
{
    atomic_int fate = 0;
    struct dgraft_proposal proposal = {.context = &fate, .answered = closed};
    while (atomic_exchange(&fate, 0) != DGRAFT_PROPOSAL_COMMITTED) {
        CHECK(dgraft_node_session_close(members[leader_id() - 1].replica->node, &proposal, session) == DGRAFT_OK,
              "close");
        while (atomic_load(&fate) == 0) {
            nap();
        }
    }
}

/* A session that has ended while its connection was idle is replaced, unless the follower is too busy to tell. */
static void lose_session_before_sending(struct member *follower)
{
    unsigned tries = 0;
    do {
        CHECK(++tries <= 20, "the session is not replaced");
        must_submit(follower, "f");
        close_session(follower->replica->free_connections->session);
        CHECK(applied(follower, 'f') == tries, "the read after which the follower knows of the close");
    } while (dgraft_replica_submit(follower->replica, "g", 1, NULL, 0) != DGRAFT_REPLICA_DONE);
}

static void use_up_sequences(struct member *follower)
{
    struct replica_connection *line = follower->replica->free_connections;
    line->sequence = dgraft_session_next_block(line->sequence) - 2;
    must_submit(follower, "h");
    must_submit(follower, "h");
    CHECK(applied(follower, 'h') == 2, "commands at the end of a block");
}

/* The leader checks the token of a forwarded command, too. */
static void forward_with_another_token(struct member *follower)
{
    must_submit(follower, "i");
    const struct replica_connection *line = follower->replica->free_connections;
    struct dgraft_replica_result old = {.session = line->session, .sequence = line->sequence + DGRAFT_SESSION_BLOCK};
    CHECK(dgraft_replica_retry(follower->replica, "j", 1, &old, 0) == DGRAFT_REPLICA_GIVEN_UP, "%s", old.why);
    CHECK(applied(follower, 'j') == 0, "the old cluster's command was applied");
}

int main(void)
{
    temp_directory_make(base);
    retry_after_read();
    retry_in_another_cluster();
    first_start_with_wrong_answers();
    open_members();
    struct member *follower = &members[leader_id() % MEMBERS];
    replay_session_answer(follower);
    deliver_late(follower);
    lose_session_after_sending(follower);
    lose_session_before_sending(follower);
    use_up_sequences(follower);
    forward_with_another_token(follower);
    for (unsigned i = 0; i < MEMBERS; i++) {
        dgraft_replica_close(members[i].replica);
    }
    temp_directory_remove(base);
    return 0;
}
