/* Answers a FETCH: sends entries to a peer whose own copies are damaged. */
#include "sender.h"

/* Returns a key for the fragments of an answer, so that one which is still under way is not sent again. */
static uint64_t fetched_key(const struct dgraft_fetch_answer *answer)
{
    const uint64_t key = answer->anchor.index * UINT64_C(0x9e3779b97f4a7c15) + answer->anchor.term;
    return (key * UINT64_C(0xbf58476d1ce4e5b9) + answer->first) | 1;
}

void dgraft_sender_send_fetched(struct sender *sender, const struct dgraft_action_send *send)
{
    struct dgraft_action_send filled = *send;
    struct dgraft_fetch_answer *answer = &filled.message.u.fetch_answer;
    struct iovec records = {NULL, 0};
    if (answer->verdict == DGRAFT_FETCH_HAVE &&
        dgraft_log_term_at(sender->log, answer->anchor.index) != answer->anchor.term) {
        /* The anchor is before the terms that the core remembers. A leader must say where the logs differ, as the core
         * does if it knows the term. Otherwise the other node would keep entries that this log contradicts, and ask for
         * ever. */
        const dgraft_term here = sender->base->leads ? dgraft_log_term_at(sender->log, answer->anchor.index) : 0;
        answer->verdict = DGRAFT_FETCH_HAVE_NOT;
        answer->here = (struct dgraft_position){here == 0 ? 0 : answer->anchor.index, here};
    }
    if (answer->verdict == DGRAFT_FETCH_HAVE) {
        struct dgraft_why why;
        struct log_read read;
        const size_t bytes_max =
            dgraft_record_bytes(sender->base->options.core.entry_bytes_max) + 65536; /* the largest append */
        const enum dgraft_status status =
            dgraft_log_read(sender->log, answer->first, send->last.index, bytes_max, &sender->fetched, &read, &why);
        if (status == DGRAFT_STATUS_DAMAGED) {
            dgraft_health_notice_damage(sender->base, &why);
        } else if (status != DGRAFT_OK) {
            dgraft_health_notice_unreadable(sender->base, answer->first, status, &why);
        }
        if (status != DGRAFT_OK) {
            return;
        }
        answer->count = read.count;
        records = (struct iovec){sender->fetched.bytes, read.bytes};
        answer->here.term = dgraft_log_term_at(sender->log, answer->here.index);
        if (answer->here.term == 0) {
            answer->here.index = 0;
        }
    }
    dgraft_sender_send_payload(sender, &filled, &records, NULL, fetched_key(answer));
}
