/* Parses the values of options, and reports mistakes (cli_value.h). */
#include "cli_value.h"

#include "cli_escape.h"
#include "cli_nearest.h"
#include "cli_number.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/time_units.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SPACES " \t\r\n"

static const char *place_path;
static unsigned place_line;

void cli_misuse_place(const char *path, unsigned line)
{
    place_path = path;
    place_line = line;
}

void cli_misuse(const struct argp_state *state, const char *format, ...)
{
    struct argp_state named = *state;
    char text[1024];
    char path[1024];
    va_list values;

    va_start(values, format);
    (void)vsnprintf(text, sizeof text, format, values);
    va_end(values);
    if (named.name == NULL) { /* argp sets it after ARGP_KEY_INIT */
        named.name = basename(state->argv[0]);
    }
    if (place_path == NULL) {
        argp_error(&named, "%s", text);
    } else if (place_line == 0) {
        argp_error(&named, "%s: %s", cli_escape_text(place_path, path, sizeof path), text);
    } else {
        argp_error(&named, "%s:%u: %s", cli_escape_text(place_path, path, sizeof path), place_line, text);
    }
}

uint64_t cli_value_amount(const struct argp_state *state, const char *name, const char *text, enum cli_unit unit,
                          uint64_t min, uint64_t max)
{
    uint64_t value = min;
    const enum cli_amount_fault fault = cli_amount(text, unit, min, max, &value);
    if (fault != CLI_AMOUNT_OK) {
        char limits[2][CLI_AMOUNT_TEXT_BYTES];
        char wanted[64];
        char escaped[80];
        char reason[96];
        cli_misuse(state, "%s wants %s from %s to %s, not '%s'%s", name, cli_amount_wanted(unit, wanted, sizeof wanted),
                   cli_amount_text(min, unit, limits[0]), cli_amount_text(max, unit, limits[1]),
                   cli_escape_text(text, escaped, sizeof escaped),
                   cli_amount_reason(fault, unit, reason, sizeof reason));
    }
    return value;
}

uint64_t cli_value_number(const struct argp_state *state, const char *name, const char *text, uint64_t min,
                          uint64_t max)
{
    return cli_value_amount(state, name, text, CLI_COUNT, min, max);
}

double cli_value_seconds(const struct argp_state *state, const char *name, const char *text, uint64_t min_ns,
                         uint64_t max_ns)
{
    char *end = NULL;
    const double seconds = strtod(text, &end);
    if (*end == '\0' && seconds >= (double)min_ns / (double)NS_PER_S && seconds <= (double)max_ns / (double)NS_PER_S) {
        return seconds;
    }
    return (double)cli_value_amount(state, name, text, CLI_NANOSECONDS_BARE_SECONDS, min_ns, max_ns) / (double)NS_PER_S;
}

size_t cli_value_choice(const struct argp_state *state, const char *name, const char *text, const char *const *choices)
{
    char all[256] = "";
    char escaped[80];
    char nearest[CLI_NEAREST_BYTES];
    size_t count = 0;

    for (; choices[count] != NULL; count++) {
        if (dgraft_same_letters(text, choices[count])) {
            return count;
        }
        const size_t used = strlen(all);
        const char *joint = choices[count + 1] == NULL ? " or " : ", ";
        (void)snprintf(all + used, sizeof all - used, "%s%s", count == 0 ? "" : joint, choices[count]);
    }

    cli_misuse(state, "%s wants %s, not '%s'%s", name, all, cli_escape_text(text, escaped, sizeof escaped),
               cli_nearest(text, choices, count, "", nearest));
    return 0;
}

struct cli_when cli_value_time(const struct argp_state *state, const char *name, const char *text, uint64_t now_ns)
{
    struct cli_when when;
    char escaped[128];
    const enum cli_when_fault fault = cli_when_parse(text, now_ns, &when);
    if (fault != CLI_WHEN_OK) {
        cli_misuse(state, "%s cannot read the time '%s': %s", name, cli_escape_text(text, escaped, sizeof escaped),
                   cli_when_reason(fault));
    }
    return when;
}

uint64_t cli_value_point(const struct argp_state *state, const char *text, uint64_t *index, uint64_t *time_ns)
{
    char digits[32];
    const char *begin = text + strspn(text, SPACES);
    const size_t length = strspn(begin, "0123456789");
    if (*index != 0 || *time_ns != 0) {
        argp_error(state, "give --to only once");
    }
    if (length > 0 && length < sizeof digits && begin[length + strspn(begin + length, SPACES)] == '\0') {
        (void)snprintf(digits, sizeof digits, "%.*s", (int)length, begin);
        if (!cli_number(digits, 1, INT64_MAX, index)) {
            argp_error(state, "--to wants an index from 1 on, or a time such as " CLI_WHEN_FORMS "; not '%s'", digits);
        }
        return 0;
    }
    const struct cli_when when = cli_value_time(state, "--to", text, cli_when_now_ns());

    /* A mistake "at 10:02" must be left out. A time with a fraction was copied from an entry, which is to be kept. */
    const uint64_t last_ns = when.last_ns - when.first_ns < 500 * NS_PER_MS ? when.last_ns : when.first_ns;
    *time_ns = last_ns != 0 ? last_ns : 1;
    return when.last_ns;
}
