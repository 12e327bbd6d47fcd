/* A transaction: a view, and the blocks that SQLite has written over it. Nothing else sees them until they are
 * committed. Set `queue`, `caller` and the spool's directory in a zeroed struct to begin. */
#ifndef SQL_TRANSACTION_H
#define SQL_TRANSACTION_H

#include "sql_queue.h"
#include "tools/sqlite/state/sql_spool.h"

struct sql_transaction {
    struct sql_queue *queue;
    struct sql_caller caller;
    struct sql_view view;
    struct sql_spool written;
    struct sql_map slots; /* for each written block, 1 + its slot in the spool */
};

int sql_transaction_read(struct sql_transaction *transaction, uint64_t offset, uint8_t *bytes, size_t size,
                         struct sql_why *why);
int sql_transaction_write(struct sql_transaction *transaction, uint64_t offset, const uint8_t *bytes, size_t size,
                          struct sql_why *why);

/* Commits the written blocks; the connection must be the queue's writer. SQLITE_EMPTY: they are those of a rollback,
 * after which SQLite syncs, too. */
int sql_transaction_commit(struct sql_transaction *transaction, struct sql_why *why);

/* Forgets the written blocks. */
void sql_transaction_discard(struct sql_transaction *transaction);

uint32_t sql_header_counter(const uint8_t header[SQL_LINE_BYTES]);

bool sql_header_has_magic(const uint8_t header[SQL_HEADER_BYTES]);

/* SQLite writes the counter twice, so damage shows. */
uint32_t sql_header_counter_copy(const uint8_t header[SQL_HEADER_BYTES]);

/* Gives a header this change counter, and takes it out of WAL mode, in which no member could open the file. */
void sql_header_rewrite(uint8_t header[SQL_HEADER_BYTES], uint32_t counter);

#endif
