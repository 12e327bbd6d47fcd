/* Decides which commands take effect, alike on all members and without touching a file.
 *
 * Safety rests on one rule: a COMMIT is refused unless the version that it has read is still the newest. Its changes
 * may be preceded by those of PARTs, which are staged until then. A FENCE ends its member's epoch, and so makes sure
 * that a commit of unknown outcome either has been applied or never will be.
 *
 * The write token only avoids refusals. A member keeps it until another one submits TAKE. The holder must then answer
 * within two seconds of log time: it passes the write token on with COMMIT or GIVE, or says KEEP because it is inside a
 * transaction. If it does not, the next TAKE takes the write token from it. */
#ifndef SQL_RULES_H
#define SQL_RULES_H

#include "sql_command.h"

#define SQL_LEDGER_BYTES (50u + 12u * SQL_MEMBERS_MAX)

/* The replicated state, except for the bytes of the file and of the staged changes. It is stored in this order. */
struct sql_ledger {
    uint64_t version; /* the number of commits */
    uint64_t file_bytes;
    uint64_t staged_transaction;
    uint64_t staged_bytes;
    uint64_t waiting;      /* a bit for each member that wants the write token */
    uint64_t answer_by_ns; /* 0: the holder owes no answer */
    uint8_t holder;        /* 0: nobody */
    uint8_t staged_member;
    struct {
        uint32_t epoch;
        uint64_t last_transaction; /* that it has committed, in case it learns of that from a saved state */
    } members[SQL_MEMBERS_MAX];    /* by id - 1 */
};

/* Changes the ledger, and returns whether the command is accepted. */
bool sql_rules_apply(struct sql_ledger *ledger, const struct sql_command *command, uint64_t time_ns);

bool sql_rules_is_waiting(const struct sql_ledger *ledger, unsigned member);

void sql_ledger_encode(const struct sql_ledger *ledger, uint8_t bytes[SQL_LEDGER_BYTES]);
bool sql_ledger_decode(const uint8_t bytes[SQL_LEDGER_BYTES], struct sql_ledger *ledger);

#endif
