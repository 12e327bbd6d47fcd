/* The commands of dgraft-sqlite. Each returns the exit code, and a sentence if it fails. */
#ifndef SQL_PROGRAM_H
#define SQL_PROGRAM_H

#include "tools/sqlite/member/sql_member.h"

struct http_address;

struct sql_arguments {
    char paths[2][PATH_MAX]; /* absolute, and without symbolic links */
    struct sql_stub stub;
    struct dgraft_replica_source source;
    uint64_t period_end_ns; /* of the second, minute or day that --to has named; 0: none */
    bool directory_lost;
    bool local;
    bool as_owner;
    const struct http_address *http; /* NULL: --http was not given */
};

int sql_program_serve(const struct sql_arguments *arguments, struct sql_why *why);
int sql_program_import(const struct sql_arguments *arguments, struct sql_why *why);
int sql_program_restore(const struct sql_arguments *arguments, struct sql_why *why);
int sql_program_export(const struct sql_arguments *arguments, struct sql_why *why);
int sql_program_decode(const struct sql_arguments *arguments, struct sql_why *why);

/* Turns a line "INDEX TAG HEX" of `raftctl log` into text. It overwrites the line. */
void sql_program_decode_line(char *line, char *text, size_t text_bytes);

#endif
