/* Answers count only for the requests that they were given to: also in a cluster that was made again, and at the first
 * start. */
#include "node/replica/replica_top.h"
#include "tests/support/harness_members.h"
#include "tests/support/temp_directory.h"

#include <dgraft/frame.h>

#include <poll.h>
#include <stdalign.h>
#include <string.h>

enum { WRONG_ANSWERS = 5 };

struct member {
    struct dgraft_replica_options options;
    struct dgraft_replica *replica;
    atomic_uint applied[256]; /* how often each command, which is one byte */
    atomic_bool opened;       /* dgraft_replica_open has returned */
    int cancel;
    char directory[64];
};

static char base[] = "replica_answers-XXXXXX";
static atomic_bool apply_waits;

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct member *member = state;
    CHECK((uintptr_t)result % alignof(max_align_t) == 0, "`result` is at %p", result);
    AWAIT(!atomic_load(&apply_waits));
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
    for (unsigned ms = 30; dgraft_replica_submit(member->replica, "u", 1, result, ms) != DGRAFT_REPLICA_UNKNOWN;
         ms *= 2) {
        CHECK(ms < PATIENCE_MS, "%s", result->why); /* it was not sent in time */
    }
    atomic_store(&apply_waits, false);
}

static void retry_after_read(void)
{
    static struct member member;
    struct dgraft_replica_result result;
    open_with_unknown(&member, "read", &result);
    CHECK(dgraft_replica_read(member.replica, NULL, NULL, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s",
          result.why);
    CHECK(dgraft_replica_retry(member.replica, "u", SIZE_MAX, &result, PATIENCE_MS) == DGRAFT_REPLICA_GIVEN_UP, "%s",
          result.why);
    CHECK(dgraft_replica_retry(member.replica, "u", 1, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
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
    CHECK(dgraft_replica_retry(second.replica, "u", 1, &old, PATIENCE_MS) == DGRAFT_REPLICA_GIVEN_UP, "%s", old.why);
    old.session += 1000; /* beyond this cluster's log */
    CHECK(dgraft_replica_retry(second.replica, "u", 1, &old, PATIENCE_MS) == DGRAFT_REPLICA_GIVEN_UP, "%s", old.why);
    CHECK(dgraft_replica_retry(second.replica, "u", 1, &own, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", own.why);
    CHECK(applied(&second, 'u') == 1, "the old cluster's command was applied");
    dgraft_replica_close(second.replica);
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

/* Runs a first start while answer_who answers for member 2, and sets `cancel` after some answers. Returns the
 * sequence of the last answer. */
static uint64_t start_with_answers(struct member *member, struct dgraft_transport *socket, dgraft_node_id from,
                                   uint64_t sequence)
{
    pthread_t thread;
    uint64_t last = 0;
    CHECK(pthread_create(&thread, NULL, open_member, member) == 0, "thread");
    for (unsigned answers = 0; !atomic_load(&member->opened);) {
        const uint64_t answered = answer_who(socket, from, sequence);
        last = answered != 0 ? answered : last;
        answers += answered != 0;
        __atomic_store_n(&member->cancel, answers >= WRONG_ANSWERS, __ATOMIC_RELAXED);
    }
    (void)pthread_join(thread, NULL);
    return last;
}

/* A member that has lost its directory must not form a cluster because of an old answer, or another member's. */
static void first_start_with_wrong_answers(void)
{
    static struct member member;
    char list[256];
    struct dgraft_transport *other = NULL;
    own_members(list);
    *strrchr(list, ',') = 0;
    CHECK(dgraft_udp_open(&(struct dgraft_udp_options){.listen = strrchr(list, '=') + 1}, &other, NULL, 0) == DGRAFT_OK,
          "socket");
    prepare(&member, "founder", list, 1);
    const uint64_t recorded = start_with_answers(&member, other, 2, 0);
    CHECK(member.replica != NULL, "the right answer does not count");
    dgraft_replica_close(member.replica);
    for (dgraft_node_id from = 2; from <= 3; from++) {
        prepare(&member, "lost", list, 1);
        member.options.cancel_start = &member.cancel;
        (void)start_with_answers(&member, other, from, from == 2 ? recorded : 0);
        CHECK(member.replica == NULL, "%s counts", from == 2 ? "an old answer" : "another member's answer");
    }
    other->ops->close(other);
}

int main(void)
{
    temp_directory_make(base);
    retry_after_read();
    retry_in_another_cluster();
    first_start_with_wrong_answers();
    temp_directory_remove(base);
    return 0;
}
