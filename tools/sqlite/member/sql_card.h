/* The card is the text file at the database's name. It has the member's settings, in the syntax of cli_setting.h, and
 * its permissions are those of the database. The setting "dgraft-sqlite = 1" is the format. */
#ifndef SQL_CARD_H
#define SQL_CARD_H

#include "cli_amount.h"
#include "cli_card.h"
#include "sql_report.h"

#include <stdbool.h>

#define SQL_CARD_BYTES_MAX CLI_CARD_BYTES_MAX

enum sql_setting {
    SQL_SETTING_ID,
    SQL_SETTING_MEMBERS,
    SQL_SETTING_LISTEN,
    SQL_SETTING_KEY,
    SQL_SETTING_LEADERS,
    SQL_SETTING_KEEP_LOG,
    SQL_SETTING_WAIT,
    SQL_SETTING_ELECTION_TIMEOUT,
    SQL_SETTING_FIRST_START,
    SQL_SETTING_SAVE_AFTER,
    SQL_SETTING_NO_EARLY_ELECTION,
    SQL_SETTING_STARTED, /* the id with which the member has run; users give only the settings before this one */
    SQL_SETTINGS
};

struct sql_setting_kind {
    const char *name;
    const char *option; /* the name with dashes */
    enum cli_unit unit;
    unsigned min;
    unsigned max;      /* 0: it is a text */
    unsigned standard; /* its value if it is not set */
};

extern const struct sql_setting_kind sql_setting_kinds[SQL_SETTINGS];

/* A zeroed struct is empty. */
struct sql_card {
    char *values[SQL_SETTINGS]; /* NULL: not set. In a correction, "" removes the setting */
};

/* Checks and copies a value. A relative path begins at `folder`, or at the working directory if that is NULL. */
bool sql_card_set(struct sql_card *card, enum sql_setting setting, const char *value, const char *folder,
                  struct sql_why *why);

/* Returns NULL if it is not set. */
const char *sql_card_text(const struct sql_card *card, enum sql_setting setting);
unsigned sql_card_number(const struct sql_card *card, enum sql_setting setting);

/* Returns whether `corrections` would change this setting. */
bool sql_card_differs(const struct sql_card *card, const struct sql_card *corrections, enum sql_setting setting);

/* Returns a card that borrows its values from the two. */
struct sql_card sql_card_corrected(const struct sql_card *stored, const struct sql_card *corrections);

unsigned sql_card_member_count(const struct sql_card *card);

/* Checks the settings for a database that does not exist yet. */
bool sql_card_check_new(const struct sql_card *card, struct sql_why *why);

/* Logs settings that are valid, but probably not what was meant. */
void sql_card_warn(const struct sql_card *card, const char *path);

bool sql_card_parse(const uint8_t *bytes, size_t size, const char *folder, struct sql_card *card, struct sql_why *why);

/* `path` is absolute. */
bool sql_card_read(const char *path, struct sql_card *card, struct sql_why *why);

/* Writes and syncs it in place, so that it keeps its permissions. A new file gets `mode`, less the umask. `path` is
 * absolute. A key whose path 0.7.0 would refuse gets a symbolic link beside the card, which sql_card_read resolves. */
bool sql_card_write(const char *path, unsigned mode, const struct sql_card *card, struct sql_why *why);

void sql_card_clear(struct sql_card *card);

#endif
