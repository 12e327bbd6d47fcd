/* The rollback journal of a replicated file. It serves only ROLLBACK and savepoints, so it need not survive a crash. */
#ifndef SQL_JOURNAL_H
#define SQL_JOURNAL_H

#include "tools/sqlite/member/sql_report.h"
#include "tools/sqlite/state/sql_spool.h"

struct sql_journal {
    sqlite3_file base;
    char *directory;
    struct sql_spool spool;
};

#define SQL_JOURNAL_SUFFIX "-journal"

/* `name` is that of the stub file, followed by the suffix. */
int sql_journal_open(struct sql_journal *journal, const char *name);

/* Methods that it shares with the database file. */
int sql_io_ignore(sqlite3_file *base, int flags);
int sql_io_not_reserved(sqlite3_file *base, int *reserved);
int sql_io_sector_size(sqlite3_file *base);
int sql_io_characteristics(sqlite3_file *base);

#endif
