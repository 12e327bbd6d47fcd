/* Splits a line of a configuration file into a name and a value:
 *
 *     name = value     name value     name: value     --name=value     name     # a comment
 *
 * A comment begins at a # that begins a word. Quotes around a value keep # and outer spaces in it; there are no escapes.
 * Text that was pasted from a document works too: curly quotes, dashes, and non-breaking or invisible spaces. */
#ifndef CLI_SETTING_H
#define CLI_SETTING_H

#include "cli_text.h"

#define CLI_SETTING_BYTES (4 * CLI_TEXT_LINE_MAX + 1)

struct cli_setting {
    char name[CLI_SETTING_BYTES];  /* in lower case, with - for _; empty if the line has no setting */
    char value[CLI_SETTING_BYTES]; /* UTF-8, without control characters except tab */
    bool has_value;                /* the value may still be empty */
};

/* Returns NULL, or a sentence that says what is wrong with the line. */
const char *cli_setting_parse(const struct cli_line *line, struct cli_setting *out);

#endif
