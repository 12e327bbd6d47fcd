/* Receives callers' requests, and their repetitions (callers.h). */
#include "callers.h"

#include <stdio.h>

/* Returns whether this member takes no such request, and writes why. */
static bool declines(const struct dgraft_replica *replica, const struct dgraft_client_request *asked, char *why,
                     size_t why_bytes)
{
    const size_t head_bytes = asked->kind == CALLER_CLOSE ? 0 : CALLER_HEAD_BYTES;
    const bool has_sequence =
        asked->sequence >= DGRAFT_SESSION_BLOCKS_FROM && asked->sequence <= DGRAFT_RECORD_NUMBER_MAX;
    const uint32_t program = asked->payload_bytes >= CALLER_HEAD_BYTES ? dgraft_get_u32(asked->payload) : 0;
    if (!has_sequence || asked->payload_bytes < head_bytes ||
        asked->payload_bytes > head_bytes + DGRAFT_CALLER_BYTES_MAX) {
        (void)snprintf(why, why_bytes, "the request is invalid");
    } else if (program != 0 && replica->name[0] == '\0') {
        (void)snprintf(why, why_bytes, "its program has no name: check the address, and `program` on both sides");
    } else if (program != 0 && program != caller_program_sum(replica->name)) {
        (void)snprintf(why, why_bytes, "its program is \"%s\": check the address, and `program`", replica->name);
    } else if (asked->kind == CALLER_QUERY && replica->program.query == NULL) {
        (void)snprintf(why, why_bytes, "its program answers no queries: give it the callback `query`");
    } else if (asked->kind != CALLER_QUERY && replica->program.accept == NULL) {
        (void)snprintf(why, why_bytes, "its program takes no commands from callers: give it the callback `accept`");
    } else {
        return false;
    }
    return true;
}

static void take_repetition(struct caller_request *request, const struct dgraft_address *source, dgraft_time_ns now_ns)
{
    request->to.to = *source; /* the caller may have another socket by now, or be another process */
    request->heard_at_ns = now_ns;
    if (request->is_waiting) {
        dgraft_callers_say_not_yet(request);
    }
    /* A held answer of a diverged state is dropped, and the next repetition gets BUSY. */
    if (request->is_held && (dgraft_replica_distrusts_state(request->replica) ||
                             dgraft_callers_try_answer(request, request->bytes.iov_base, request->bytes.iov_len))) {
        request->heard_at_ns = 0;
        dgraft_callers_release_held(request->replica->callers, 1);
    }
}

/* Returns NULL if there is no room for another request. */
static struct caller_request *take_request(struct dgraft_replica *replica, struct reply to,
                                           const struct dgraft_client_request *asked)
{
    if (asked->kind != CALLER_SUBMIT && asked->kind != CALLER_QUERY) {
        return dgraft_callers_take(replica, to, NULL, 0);
    }
    struct caller_request *request =
        dgraft_callers_take(replica, to, asked->payload + CALLER_HEAD_BYTES, asked->payload_bytes - CALLER_HEAD_BYTES);
    if (request != NULL) {
        *(asked->kind == CALLER_QUERY ? &request->timeout_ms : &request->version) = dgraft_get_u32(asked->payload + 4);
    }
    return request;
}

void dgraft_callers_serve(struct dgraft_replica *replica, struct dgraft_driver *driver,
                          const struct dgraft_request *request)
{
    const struct dgraft_client_request *asked = &request->request;
    const struct reply to = reply_to(driver, request);
    char why[200];
    if (declines(replica, asked, why, sizeof why)) {
        dgraft_callers_count(driver, asked->kind, CALLER_OUTCOME_REFUSED);
        reply_text(to, DGRAFT_CLIENT_REFUSED, why);
        return;
    }
    if (replica->driver == NULL) { /* it is still being opened */
        reply_not_leader(to, 0);
        return;
    }

    const dgraft_time_ns now_ns = dgraft_replica_clock_ns(replica);
    struct callers *callers = replica->callers;
    if (callers->held.first != NULL && now_ns > CALLER_ABANDONED_NS && now_ns - callers->swept_at_ns > NS_PER_S) {
        callers->swept_at_ns = now_ns;
        dgraft_callers_release_held(callers, now_ns - CALLER_ABANDONED_NS);
    }

    struct caller_request *own = dgraft_callers_find(callers, &to.answer);
    if (own != NULL) {
        take_repetition(own, &to.to, now_ns);
        return;
    }

    own = take_request(replica, to, asked);
    if (own == NULL) {
        dgraft_callers_count(driver, asked->kind, CALLER_OUTCOME_BUSY);
        reply_text(to, DGRAFT_CLIENT_BUSY, "");
        return;
    }

    own->heard_at_ns = now_ns;
    if ((asked->kind == CALLER_SUBMIT || asked->kind == CALLER_QUERY) && !dgraft_callers_join_source(own)) {
        dgraft_callers_answer_plainly(own, DGRAFT_CLIENT_BUSY);
    } else if (asked->kind == CALLER_SUBMIT) {
        dgraft_callers_offer_command(own);
    } else {
        dgraft_callers_decide(own, 0);
    }
}
