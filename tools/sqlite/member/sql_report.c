#include "sql_report.h"

#include "tools/common/cli/cli_escape.h"
#include "tools/sqlite/state/sql_machine.h"
#include "wire/posix/file_errors.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

static void (*_Atomic log_receiver)(int code, const char *line);

void sql_explain(struct sql_why *why, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(why->text, sizeof why->text, format, arguments);
    va_end(arguments);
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
        receiver(code, cli_escape_text(line, escaped, sizeof escaped));
    }
}
