#include "sql_report.h"

#include "cli_escape.h"
#include "file_errors.h"
#include "sql_machine.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static void (*_Atomic log_receiver)(int code, const char *line);

/* The replica's sentences name remedies of replica.h. No replacement is longer than what it replaces. */
static void adapt_remedies(char *text)
{
    static const char *const words[][2] = {{"; the command may have been done: dgraft_replica_retry finds out", ""},
                                           {"call dgraft_replica_add_member on a member", "run `raftctl member add`"},
                                           {"dgraft_replica_add_member", "`raftctl member add`"},
                                           {"dgraft_replica_restore", "dgraft-sqlite restore"},
                                           {"`accept_loss`", "--accept-loss"},
                                           {"`accept_suspect`", "--accept-suspect"},
                                           {"`timeout_ms`", "`wait_ms`"},
                                           {"`key_file`", "`key`"},
                                           {"`directory`", "the path"}};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        char *found = strstr(text, words[i][0]);
        if (found != NULL) {
            const char *rest = found + strlen(words[i][0]);
            memmove(mempcpy(found, words[i][1], strlen(words[i][1])), rest, strlen(rest) + 1);
        }
    }
}

void sql_explain(struct sql_why *why, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(why->text, sizeof why->text, format, arguments);
    va_end(arguments);
    adapt_remedies(why->text);
}

int sql_fail_io(struct sql_why *why, int error, const char *what)
{
    if (error == 0) {
        return SQLITE_OK;
    }
    sql_explain(why, "%s: %s", what, sql_error_text(error));
    return file_error_status(error) == DGRAFT_STATUS_FULL ? SQLITE_FULL
           : error == ENOMEM                              ? SQLITE_IOERR_NOMEM
           : error == EBADMSG                             ? SQLITE_IOERR_DATA
                                                          : SQLITE_IOERR;
}

void sql_log_to(void (*receiver)(int code, const char *line))
{
    log_receiver = receiver;
}

void sql_log(int code, const char *path, const char *text)
{
    void (*receiver)(int, const char *) = log_receiver;
    char line[1280];
    char escaped[2 * sizeof line];
    if (receiver != NULL) {
        (void)snprintf(line, sizeof line, "%.500s: %s", path, text);
        adapt_remedies(line);
        receiver(code, cli_escape_text(line, escaped, sizeof escaped));
    }
}
