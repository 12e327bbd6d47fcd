/* The one place that decides whether a request which is not done may have taken effect. The first row that fits counts.
 *
 *    request       ended by                           each attempt was answered    otherwise
 *  1 a read        anything                           NOT_DONE                     NOT_DONE
 *  2 never sent    anything                           NOT_DONE                     NOT_DONE
 *  3 any           a refusal of all attempts          NOT_DONE                     NOT_DONE
 *  4 a command     NO_SESSION, promptly               NOT_DONE                     UNKNOWN
 *  5 any           anything else                      UNKNOWN                      UNKNOWN
 *
 * The client's own OPEN and CLOSE count as reads, because they change nothing for its owner.
 *
 * The network may have duplicated an attempt. So an answer speaks only for the copy that it answers, and most endings
 * leave a request UNKNOWN. Row 3 needs a verdict that depends only on the request's bytes, or a CANCEL. */
#include "client_outcome.h"

enum client_outcome_state dgraft_client_decide(const struct outcome_facts *facts)
{
    if (facts->class_ == CLASS_READ || facts->class_ == CLASS_SESSION || !facts->sent) {
        return CLIENT_NOT_DONE;
    }

    switch (facts->ending) {
    case ENDING_REJECTED:
    case ENDING_OUTDATED:
        return CLIENT_NOT_DONE;
    case ENDING_NO_SESSION_PROMPT:
        return facts->may_be_done ? CLIENT_UNKNOWN : CLIENT_NOT_DONE;
    case ENDING_REFUSED: /* a late copy may find the reason gone */
    case ENDING_TIMEOUT:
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
