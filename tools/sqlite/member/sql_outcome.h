/* Whether a PART or COMMIT has taken effect. A program may repeat its transaction only if the COMMIT never will. */
#ifndef SQL_OUTCOME_H
#define SQL_OUTCOME_H

#include <dgraft/replica.h>
#include <stdbool.h>

enum sql_outcome {
    SQL_OUTCOME_OK,
    SQL_OUTCOME_CONFLICT,    /* not done: the rules have refused the command, or would refuse it */
    SQL_OUTCOME_CALL_FAILED, /* not done: the call's result has the reason */
    SQL_OUTCOME_IN_DOUBT     /* the member must send a FENCE, and then ask sql_outcome_from_ledger */
};

/* What this member's ledger says about a transaction. */
struct sql_ledger_facts {
    bool has_commit;
    bool is_overtaken; /* another transaction has committed first */
    bool is_fenced;    /* the transaction's epoch has ended */
};

struct sql_outcome_facts {
    bool commits; /* the command is a COMMIT, not a PART */
    enum dgraft_replica_end end;
    bool has_result;  /* only if the call is DONE */
    bool is_accepted; /* according to that result */
    struct sql_ledger_facts ledger;
};

/* Judges a command whose call has ended. */
enum sql_outcome sql_outcome_decide(const struct sql_outcome_facts *facts);

/* Judges a COMMIT that was in doubt. Returns SQLITE_OK, SQL_NOT_DONE, or SQL_UNKNOWN if it can still take effect. */
int sql_outcome_from_ledger(struct sql_ledger_facts ledger);

#endif
