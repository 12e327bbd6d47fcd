#include "sql_program.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int digit_value(char digit)
{
    return digit <= '9' ? digit - '0' : tolower((unsigned char)digit) - 'a' + 10;
}

void sql_program_decode_line(char *line, char *text, size_t text_bytes)
{
    const char *space = strrchr(line, ' ');
    const char *hex = space != NULL ? space + 1 : line;
    size_t size = 0;
    for (; isxdigit((unsigned char)hex[0]) && isxdigit((unsigned char)hex[1]); hex += 2) {
        line[size++] = (char)(16 * digit_value(hex[0]) + digit_value(hex[1]));
    }
    sql_command_describe((const uint8_t *)line, size, text, text_bytes);
}

int sql_program_decode(const struct sql_arguments *arguments, struct sql_why *why)
{
    static char line[2 * DGRAFT_REPLICA_COMMAND_BYTES_MAX + 64];
    char text[256];
    (void)arguments;

    while (fgets(line, sizeof line, stdin) != NULL) {
        if (strlen(line) == sizeof line - 1) {
            return SQL_FAIL(why, EXIT_FAILURE, "a line is longer than the largest command, which has 1 MiB");
        }
        sql_program_decode_line(line, text, sizeof text);
        if (puts(text) < 0 || fflush(stdout) != 0) {
            return SQL_FAIL(why, EXIT_FAILURE, "cannot write to standard output");
        }
    }
    return EXIT_SUCCESS;
}
