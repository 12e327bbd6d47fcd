/* Parses the values of options, inside an argp parser. After a mistake, each function prints one sentence that names the
 * option and what it wants, and ends the process. `name` is the option with its dashes. */
#ifndef CLI_VALUE_H
#define CLI_VALUE_H

#include "cli_amount.h"
#include "tools/common/cli/time/cli_when.h"
#include "wire/posix/time_units.h"

#include <argp.h>

#define CLI_EXIT_MISUSE 2

/* For the limits of durations. */
#define CLI_YEAR_NS (365 * NS_PER_DAY)

/* As argp_error, but also names the line that cli_misuse_place has set. */
void cli_misuse(const struct argp_state *state, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Says which line of a file further mistakes are in. Line 0 is the whole file; a NULL path is the command line. The path
 * is retained until the next call. */
void cli_misuse_place(const char *path, unsigned line);

/* Returns a duration or a size in `unit`. */
uint64_t cli_value_amount(const struct argp_state *state, const char *name, const char *text, enum cli_unit unit,
                          uint64_t min, uint64_t max);

/* Returns a whole number. */
uint64_t cli_value_number(const struct argp_state *state, const char *name, const char *text, uint64_t min,
                          uint64_t max);

/* Returns a duration in seconds. A bare number may have any form that strtod reads. */
double cli_value_seconds(const struct argp_state *state, const char *name, const char *text, uint64_t min_ns,
                         uint64_t max_ns);

/* Returns the period that a time names (cli_when.h). */
struct cli_when cli_value_time(const struct argp_state *state, const char *name, const char *text, uint64_t now_ns);

/* Reads the value of --to, and sets either *index or *time_ns. Both must be 0 until then. Returns the last
 * nanosecond of the period that a time names, or 0. */
uint64_t cli_value_point(const struct argp_state *state, const char *text, uint64_t *index, uint64_t *time_ns);

/* Returns the index of the choice that a text names, in any letter case. `choices` ends with NULL. */
size_t cli_value_choice(const struct argp_state *state, const char *name, const char *text, const char *const *choices);

#endif
