/* The final answers to the newest changes, transfers and upgrades. A copy of a request gets the same answer again, so a
 * request that was refused is not carried out when a copy arrives late. */
#ifndef DGRAFT_ADMIN_VERDICTS_H
#define DGRAFT_ADMIN_VERDICTS_H

#include <dgraft/admin.h>

#define ADMIN_VERDICTS_MAX 64u

struct admin_verdict {
    uint64_t client;
    uint64_t sequence;
    uint32_t kind;
    enum dgraft_client_result result; /* OK or REFUSED */
    dgraft_node_id leader;
};

/* All zero at the beginning. */
struct admin_verdicts {
    struct admin_verdict ring[ADMIN_VERDICTS_MAX];
    uint32_t newest;
    char text[DGRAFT_WHY_BYTES]; /* of the newest */
};

/* Sends an answer. If it is final, it is also remembered: OK, or REFUSED without an `index`. */
void dgraft_verdicts_answer(struct admin_verdicts *verdicts, struct dgraft_driver *driver,
                            const struct dgraft_address *to, const struct dgraft_client_answer *answer);

/* Repeats the final answer to a request. Returns false if none is remembered. */
bool dgraft_verdicts_repeat(const struct admin_verdicts *verdicts, struct dgraft_driver *driver,
                            const struct dgraft_request *request);

#endif
