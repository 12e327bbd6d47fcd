/* Answers a FETCH: sends entries to a peer whose own copies are damaged. */
#include "sender_parts.h"

/* Returns a key for the fragments of an answer, so that one which is still under way is not sent again. The
 * factors only mix the bits. The lowest bit is set because 0 means no key. */
static uint64_t fetched_key(const struct dgraft_fetch_answer *answer)
{
    const uint64_t key = answer->anchor.index * UINT64_C(0x9e3779b97f4a7c15) + answer->anchor.term;
    return (key * UINT64_C(0xbf58476d1ce4e5b9) + answer->first) | 1;
}

/* The request names an entry, its anchor. Only a log that has the anchor is known to have the same entries before it.
 * The core forgets old terms, so it may have said HAVE without comparing them. */
static void check_anchor(const struct sender *sender, struct dgraft_fetch_answer *answer)
{
    if (dgraft_log_term_at(sender->log, answer->anchor.index) == answer->anchor.term) {
        return;
    }

    /* A leader must say where the logs differ, as the core does if it knows the term. Otherwise the other node would
     * keep entries that this log contradicts, and ask for ever. {0, 0} says nothing. */
    const dgraft_term here = sender->base->leads ? dgraft_log_term_at(sender->log, answer->anchor.index) : 0;
    answer->verdict = DGRAFT_FETCH_HAVE_NOT;
    answer->here = (struct dgraft_position){here == 0 ? 0 : answer->anchor.index, here};
}

/* Reads as many of the entries up to `last` as fit into a frame. Returns false if that fails. */
static bool add_entries(struct sender *sender, struct dgraft_fetch_answer *answer, dgraft_index last,
                        struct iovec *records)
{
    struct dgraft_why why;
    struct log_read read;
    const size_t bytes_max = sender_records_bytes_max(&sender->base->options.core);
    const enum dgraft_status status =
        dgraft_log_read(sender->log, answer->first, last, bytes_max, &sender->fetched, &read, &why);
    if (status == DGRAFT_STATUS_DAMAGED) {
        dgraft_health_notice_damage(sender->base, &why);
        return false;
    }
    if (status != DGRAFT_OK) {
        dgraft_health_notice_unreadable(sender->base, answer->first, status, &why);
        return false;
    }

    answer->count = read.count;
    *records = (struct iovec){sender->fetched.bytes, read.bytes};

    /* `here` is now a committed position, whose term the core may have forgotten, too. Without a term it is useless. */
    answer->here.term = dgraft_log_term_at(sender->log, answer->here.index);
    if (answer->here.term == 0) {
        answer->here.index = 0;
    }
    return true;
}

void dgraft_sender_send_fetched(struct sender *sender, const struct dgraft_action_send *send)
{
    struct dgraft_action_send filled = *send;
    struct dgraft_fetch_answer *answer = &filled.message.u.fetch_answer;
    struct iovec records = {NULL, 0};
    if (answer->verdict == DGRAFT_FETCH_HAVE) {
        check_anchor(sender, answer); /* this may change the verdict */
    }
    if (answer->verdict == DGRAFT_FETCH_HAVE && !add_entries(sender, answer, send->last.index, &records)) {
        return; /* as if the answer were lost: the peer asks again */
    }
    dgraft_sender_send_payload(sender, &filled, &records, NULL, fetched_key(answer));
}
