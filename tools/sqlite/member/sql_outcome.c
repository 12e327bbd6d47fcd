/* Decides the outcome of a PART or COMMIT (sql_outcome.h). The first row that fits counts.
 *
 *    when the call has ended                    outcome
 *  1 the ledger has the commit                  OK
 *  2 DONE with a result                         OK if accepted, otherwise CONFLICT
 *  3 a PART, DONE without a result              OK
 *  4 another transaction has committed first    CONFLICT
 *  5 the call is NOT_DONE, or a PART            CALL_FAILED
 *  6 otherwise                                  IN_DOUBT
 *
 *    while a COMMIT in doubt is being fenced    code
 *  7 the ledger has the commit                  SQLITE_OK
 *  8 it is fenced or overtaken                  SQL_NOT_DONE
 *  9 otherwise                                  SQL_UNKNOWN */
#include "sql_outcome.h"

#include "sql_report.h"

enum sql_outcome sql_outcome_decide(const struct sql_outcome_facts *facts)
{
    if (facts->ledger.has_commit) {
        return SQL_OUTCOME_OK; /* even if the result is lost or late */
    }
    if (facts->has_result) {
        return facts->is_accepted ? SQL_OUTCOME_OK : SQL_OUTCOME_CONFLICT;
    }
    if (facts->end == DGRAFT_REPLICA_DONE && !facts->commits) {
        return SQL_OUTCOME_OK; /* its COMMIT is refused if the part is missing */
    }

    if (facts->ledger.is_overtaken) {
        return SQL_OUTCOME_CONFLICT;
    }
    if (facts->end == DGRAFT_REPLICA_NOT_DONE || !facts->commits) {
        return SQL_OUTCOME_CALL_FAILED; /* a late PART commits nothing */
    }

    /* This includes DONE without a result, which may come from a saved state that could not be loaded. */
    return SQL_OUTCOME_IN_DOUBT;
}

int sql_outcome_from_ledger(struct sql_ledger_facts ledger)
{
    if (ledger.has_commit) {
        return SQLITE_OK;
    }
    if (ledger.is_fenced || ledger.is_overtaken) {
        return SQL_NOT_DONE; /* the rules refuse a command of an older epoch or version */
    }
    return SQL_UNKNOWN;
}
