/* How a request has ended, and whether it may have taken effect. */
#ifndef CLIENT_OUTCOME_H
#define CLIENT_OUTCOME_H

#include <dgraft/transport.h>

#define CLIENT_WHY_BYTES 512u

/* A command whose outcome is unknown can no longer take effect once a later one of its session is done, or the session
 * has ended. */
enum client_outcome_state {
    CLIENT_UNDER_WAY = 0,
    CLIENT_DONE = 1,       /* the answer has arrived */
    CLIENT_NOT_DONE = 2,   /* it has had no effect; `why` has the reason */
    CLIENT_UNKNOWN = 3,    /* it may have taken effect, or may still do so */
    CLIENT_UNREACHABLE = 4 /* no server has answered anything; see `may_have_effect` */
};

/* What ends a request that is not done. */
enum client_ending {
    ENDING_NONE = 0,
    ENDING_NOT_BEGUN,         /* the client had no room for it in time, or was stopped */
    ENDING_TIMEOUT,           /* its time is up */
    ENDING_NO_ANSWER,         /* the same, and no server has answered */
    ENDING_NOT_YET,           /* its time is up, and a leader has just postponed it */
    ENDING_TOO_MANY,          /* a leader has postponed it, but the client has no room for another waiter */
    ENDING_NO_ADDRESS,        /* the name of its server does not exist */
    ENDING_REFUSED,           /* a server has refused one attempt */
    ENDING_REJECTED,          /* the leader has refused all attempts, or has cancelled the command */
    ENDING_OUTDATED,          /* the same, because the cluster has another version of the commands now */
    ENDING_DECLINED,          /* every server has said that it takes no such requests */
    ENDING_NO_SESSION,        /* its session has ended */
    ENDING_NO_SESSION_PROMPT, /* the same, so soon after the first attempt that the session had ended before */
    ENDING_OTHER_CLUSTER,     /* another cluster has taken the place of the client's */
    ENDING_DROPPED            /* its owner has given it up */
};

enum request_class {
    CLASS_READ,
    CLASS_OPERATION, /* it writes without a session */
    CLASS_COMMAND,   /* it writes in a session, and so takes effect at most once */
    CLASS_SESSION    /* the client's own OPEN or CLOSE */
};

struct client_outcome {
    enum client_outcome_state state;
    enum client_ending ending;
    bool may_have_effect;  /* unless DONE */
    const uint8_t *answer; /* view into buffer */
    size_t answer_bytes;
    struct dgraft_buffer *buffer; /* a reference that belongs to the request's owner: dgraft_client_clear releases it */
    uint64_t index;               /* DONE: of the entry that did it; 0: none. NOT_DONE: as in the server's refusal */
    uint64_t disk_id;             /* DONE: of the node that did it; 0: unknown */
    uint32_t leader;              /* from the answer; 0: unknown */
    uint32_t node;                /* DONE: the node that did it; 0: unknown */
    bool foreign;                 /* not DONE: a server has answered it for another cluster */
    char why[CLIENT_WHY_BYTES];   /* one sentence, unless DONE; it contains a server's words unchanged */
};

struct outcome_facts {
    enum client_ending ending;
    enum request_class class_;
    bool sent;        /* the request itself has left, here or in the call that this one retries */
    bool may_be_done; /* an earlier attempt has no answer, or one that does not say whether it took effect */
};

/* Decides between NOT_DONE and UNKNOWN. */
enum client_outcome_state dgraft_client_decide(const struct outcome_facts *facts);

#endif
