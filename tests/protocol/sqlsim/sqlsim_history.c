/* Keeps the chain of stored transactions (sqlsim_history.h). */
#include "sqlsim_history.h"

#include <sqlite3.h>

#define TRANSACTIONS_MAX 50000u

static struct sqlsim_transaction transactions[TRANSACTIONS_MAX];
static uint32_t count = 1;
static struct sqlsim_transaction *newest = transactions; /* that anybody knows to be stored */
static uint32_t first_unsettled = 1;

/* A transaction is read before it gets a child, so the parent is known to be stored. */
static void note_stored(struct sqlsim_transaction *transaction)
{
    if (transaction->number == 0 || transaction->fate == SQLSIM_STORED) {
        return;
    }
    if (transaction->fate == SQLSIM_OPEN || transaction->fate == SQLSIM_ABSENT) {
        sqlsim_fail("transaction %u is stored, although %s", transaction->number,
                    transaction->fate == SQLSIM_OPEN ? "it was not committed" : transaction->why_absent);
    }
    if (transaction->parent != newest) {
        sqlsim_fail("transaction %u is stored after %u, which %u has followed already", transaction->number,
                    transaction->parent->number, newest->number);
    }

    transaction->fate = SQLSIM_STORED;
    newest = transaction;
}

struct sqlsim_reading sqlsim_history_begin_read(bool local)
{
    return (struct sqlsim_reading){local, world.now_ns, local ? world.process->newest_read : newest->position};
}

/* A read that is not local shows the outcome of each commit that has ended on its member before. */
static void settle_unknown(const struct sqlsim_reading *reading, const struct sqlsim_transaction *found)
{
    for (uint32_t number = first_unsettled; number < count; number++) {
        struct sqlsim_transaction *other = &transactions[number];
        const bool has_ended = other->unknown_ns != 0 && other->unknown_ns < reading->began_ns;
        if (has_ended && other->process->member == world.process->member && other->position > found->position) {
            if (other->fate == SQLSIM_STORED) {
                sqlsim_fail("transaction %u is stored, but the next read on its member lacks it", number);
            }
            other->fate = SQLSIM_ABSENT;
            other->why_absent = "the next read on its member has lacked it";
        }
        first_unsettled += number == first_unsettled && other->position + 100 < newest->position;
    }
}

struct sqlsim_transaction *sqlsim_history_end_read(const struct sqlsim_reading *reading, uint32_t number)
{
    if (number >= count) {
        sqlsim_fail("a read finds transaction %u, which nobody has begun", number);
    }

    struct sqlsim_transaction *found = &transactions[number];
    note_stored(found);
    if (found->position < reading->least_position) {
        sqlsim_fail("a %s finds transaction %u at position %u, but %u was known before",
                    reading->local ? "local read" : "read", number, found->position, reading->least_position);
    }
    if (!reading->local) {
        settle_unknown(reading, found);
    }

    world.process->has_read = true;
    if (found->position > world.process->newest_read) {
        world.process->newest_read = found->position;
    }
    return found;
}

struct sqlsim_transaction *sqlsim_history_begin_write(struct sqlsim_transaction *parent)
{
    if (count == TRANSACTIONS_MAX) {
        sqlsim_fail("there are too many transactions");
    }

    struct sqlsim_transaction *transaction = &transactions[count];
    *transaction = *parent;
    transaction->number = count++;
    transaction->position++;
    transaction->parent = parent;
    transaction->process = world.process;
    transaction->fate = SQLSIM_OPEN;
    transaction->unknown_ns = 0;
    return transaction;
}

static void note_unknown(struct sqlsim_transaction *transaction)
{
    transaction->fate = transaction->fate == SQLSIM_STORED ? SQLSIM_STORED : SQLSIM_UNKNOWN;
    transaction->unknown_ns = world.now_ns;
    world.outcome->unknown++;
}

bool sqlsim_history_is_refusal(int code)
{
    return code == SQLITE_IOERR_LOCK || code == SQLITE_IOERR_DATA || code == SQLITE_FULL;
}

/* Any other I/O error means that the outcome is unknown. */
void sqlsim_history_end_write(struct sqlsim_transaction *transaction, int code)
{
    if (code == SQLITE_OK) {
        note_stored(transaction);
        world.outcome->commits++;
    } else if (sqlsim_history_is_refusal(code)) {
        const bool was_seen = transaction->fate == SQLSIM_STORED;
        transaction->fate = SQLSIM_ABSENT;
        transaction->why_absent = code == SQLITE_FULL ? "COMMIT has returned SQLITE_FULL" : "COMMIT has refused it";
        *(code == SQLITE_FULL ? &world.outcome->refused_as_full : &world.outcome->refused) += 1;
        if (was_seen) {
            note_stored(transaction);
        }
    } else if ((code & 0xff) == SQLITE_IOERR) {
        note_unknown(transaction);
    } else {
        sqlsim_fail("COMMIT returns %d (%s)", code, sqlite3_errstr(code));
    }
}

void sqlsim_history_end_process(const struct sqlsim_process *process)
{
    for (uint32_t number = first_unsettled; number < count; number++) {
        if (transactions[number].process == process && transactions[number].fate == SQLSIM_COMMITTING) {
            note_unknown(&transactions[number]);
        }
    }
}
