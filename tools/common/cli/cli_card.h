/* What all tools know of replicated SQLite: how a member's card leads to its cluster and its files, and which commands
 * its operator has. tools/sqlite/member/sql_card.h has the whole format. */
#ifndef CLI_CARD_H
#define CLI_CARD_H

#include "cli_setting.h"

#include <limits.h>

#define CLI_CARD_PROGRAM          "dgraft-sqlite" /* also the setting by which a card is known */
#define CLI_CARD_BYTES_MAX        16384u
#define CLI_CARD_DIRECTORY_SUFFIX ".dgraft"
#define CLI_CARD_REPLICA_NAME     "raft" /* in that directory */
#define CLI_CARD_STATE_MAGIC      "dgsq" /* begins the state in its snapshots and backups */

/* A text is empty if the card does not have it. */
struct cli_card {
    char members[CLI_SETTING_BYTES];
    char key_file[PATH_MAX + CLI_SETTING_BYTES];
};

/* Returns whether a file that begins with these bytes is meant to be a card. */
bool cli_card_is_recognized(const uint8_t *bytes, size_t size);

/* Returns whether the path leads to a card that this user can read. */
bool cli_card_is_at(const char *path);

/* Returns false if the path leads to no card that this user can read. Lines that are not valid are ignored. */
bool cli_card_read(const char *path, struct cli_card *card);

/* Finds the replica's directory for a card, or for the directory beside one. Returns false for any other path. */
bool cli_card_find_replica(const char *path, char replica[PATH_MAX]);

/* From now on, this process's messages name the commands for an SQLite member. */
void cli_card_use_words(void);

/* The same, but they name the options of dgraft-sqlite instead of the settings, even after cli_card_use_words. */
void cli_card_use_options(void);

/* Calls cli_card_use_words if `program`, from a status or a directory, is the name of SQLite's members. It may be NULL. */
void cli_card_note_program(const char *program);

#endif
