/* Checks what clients read against what they have written. It does not look into the members.
 *
 * Each writing transaction reads the number of the one before it from the database, and writes its own there. So every
 * read names a transaction, and with it all earlier ones and the contents of each row. The transactions are strictly
 * serializable if those that are seen form one chain, and no read is behind what was known when it began. */
#ifndef SQLSIM_HISTORY_H
#define SQLSIM_HISTORY_H

#include "sqlsim.h"

#define SQLSIM_ROWS 16u

struct sqlsim_row {
    uint32_t stamp; /* from which its bytes follow; 0: there is no such row */
    uint32_t size;
};

enum sqlsim_fate {
    SQLSIM_OPEN,       /* COMMIT has not been called */
    SQLSIM_COMMITTING, /* COMMIT runs */
    SQLSIM_UNKNOWN,
    SQLSIM_STORED,
    SQLSIM_ABSENT /* for good */
};

struct sqlsim_transaction {
    uint32_t number; /* 0: the empty database */
    uint32_t position;
    struct sqlsim_transaction *parent;
    const struct sqlsim_process *process;
    enum sqlsim_fate fate;
    const char *why_absent;
    uint64_t unknown_ns; /* since when */
    struct sqlsim_row rows[SQLSIM_ROWS];
};

/* What was known when a read began. */
struct sqlsim_reading {
    bool local;
    uint64_t began_ns;
    uint32_t least_position;
};

struct sqlsim_reading sqlsim_history_begin_read(bool local);

/* Returns the transaction with the number that the read has found. */
struct sqlsim_transaction *sqlsim_history_end_read(const struct sqlsim_reading *reading, uint32_t number);

struct sqlsim_transaction *sqlsim_history_begin_write(struct sqlsim_transaction *parent);

/* Returns whether the manual says of this extended result code that nothing is stored. */
bool sqlsim_history_is_refusal(int code);

/* `code` is the extended result code of COMMIT. */
void sqlsim_history_end_write(struct sqlsim_transaction *transaction, int code);

/* The outcomes of the COMMITs that it was running are unknown. */
void sqlsim_history_end_process(const struct sqlsim_process *process);

#endif
