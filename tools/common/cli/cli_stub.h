/* What all tools know of replicated SQLite: how a member's stub file leads to its cluster and its files, and which
 * commands its operator has. tools/sqlite/member/sql_stub.h has the whole format. */
#ifndef CLI_STUB_H
#define CLI_STUB_H

#include "cli_setting.h"

#include <limits.h>

#define CLI_STUB_PROGRAM          "dgraft-sqlite" /* also the setting by which a stub file is known */
#define CLI_STUB_BYTES_MAX        16384u
#define CLI_STUB_DIRECTORY_SUFFIX ".dgraft"
#define CLI_STUB_REPLICA_NAME     "raft" /* in that directory */
#define CLI_STUB_STATE_MAGIC      "dgsq" /* begins the state in its snapshots and backups */

/* A text is empty if the stub file does not have it. */
struct cli_stub {
    char members[CLI_SETTING_BYTES];
    char key_file[PATH_MAX + CLI_SETTING_BYTES];
};

/* Returns whether a file that begins with these bytes is meant to be a stub file. */
bool cli_stub_is_recognized(const uint8_t *bytes, size_t size);

/* Returns whether the path leads to a stub file that this user can read. */
bool cli_stub_is_at(const char *path);

/* Returns false if the path leads to no stub file that this user can read. Lines that are not valid are ignored. */
bool cli_stub_read(const char *path, struct cli_stub *stub);

/* Finds the replica's directory for a stub file, or for the directory beside one. Returns false for any other path. */
bool cli_stub_find_replica(const char *path, char replica[PATH_MAX]);

/* From now on, this process's messages name the commands for an SQLite member. */
void cli_stub_use_words(void);

/* The same, but they name the options of dgraft-sqlite instead of the settings, even after cli_stub_use_words. */
void cli_stub_use_options(void);

/* Calls cli_stub_use_words if `program`, from a status or a directory, is the name of SQLite's members. It may be NULL. */
void cli_stub_note_program(const char *program);

#endif
