/* The one place that decides whether a request which is not done may have taken effect. The first row that fits counts.
 *
 *    request       ended by                           each attempt was answered    otherwise
 *  1 a read        anything                           NOT_DONE                     NOT_DONE
 *  2 never sent    anything                           NOT_DONE                     NOT_DONE
 *  3 any           a refusal of all attempts          NOT_DONE                     NOT_DONE
 *  4 an operation  a refusal of one attempt           NOT_DONE                     NOT_DONE
 *  5 a command     a refusal of one attempt           NOT_DONE                     UNKNOWN
 *  6 a command     NO_SESSION, promptly               NOT_DONE                     UNKNOWN
 *  7 a put         its timeout                        NOT_DONE                     UNKNOWN
 *  8 any           anything else                      UNKNOWN                      UNKNOWN
 *
 * The network may have duplicated an attempt. So an answer speaks only for the copy that it answers, and most endings
 * leave a command UNKNOWN. Rows 5 and 7 accept that risk for raftd, as kv.h says. */
#include "client_outcome.h"

static enum client_outcome_state unknown_if(bool is_in_doubt)
{
    return is_in_doubt ? CLIENT_UNKNOWN : CLIENT_NOT_DONE;
}

enum client_outcome_state dgraft_client_decide(const struct outcome_facts *facts)
{
    if (facts->class_ == CLASS_READ || !facts->sent) {
        return CLIENT_NOT_DONE;
    }

    switch (facts->ending) {
    case ENDING_REJECTED:
    case ENDING_OUTDATED:
        return CLIENT_NOT_DONE; /* every copy gets the same verdict (caller_protocol.h) */
    case ENDING_REFUSED:
        return unknown_if(facts->class_ != CLASS_OPERATION && facts->may_be_done);
    case ENDING_NO_SESSION_PROMPT:
        return unknown_if(facts->may_be_done);
    case ENDING_TIMEOUT:
        return unknown_if(facts->class_ != CLASS_PUT || facts->may_be_done || facts->is_outstanding);
    case ENDING_DECLINED: /* a late copy may reach a member that was restarted with the callbacks */
    case ENDING_NO_SESSION:
    case ENDING_OTHER_CLUSTER: /* the backup from which it was restored may include the command */
    case ENDING_NOT_BEGUN:     /* a retry: the call before it was sent */
    case ENDING_NO_ANSWER:
    case ENDING_NO_ADDRESS:
    case ENDING_NOT_YET:
    case ENDING_TOO_MANY:
    case ENDING_DROPPED:
    case ENDING_NONE:
        break;
    }
    return CLIENT_UNKNOWN;
}
