/* Parses durations and sizes as people type them: 300ms, 1.5s, 1h30m, 512M, 1GiB. */
#ifndef CLI_AMOUNT_H
#define CLI_AMOUNT_H

#include <stddef.h>
#include <stdint.h>

#define CLI_AMOUNT_TEXT_BYTES 32u

/* For help texts. */
#define CLI_DURATION_HELP "A duration may have a unit: 300ms, 1.5s, 2m, 1h, 7d."
#define CLI_SIZE_HELP     "A size may have a unit: 64k, 512M, 1GiB; M, MB and MiB all mean 1024 KiB."

/* What a result and its limits count. A number without a unit counts the same, unless the name says otherwise. */
enum cli_unit {
    CLI_COUNT, /* takes no unit */
    CLI_MILLISECONDS,
    CLI_SECONDS,
    CLI_NANOSECONDS_BARE_SECONDS,
    CLI_NANOSECONDS_BARE_MILLISECONDS,
    CLI_NANOSECONDS_BARE_MINUTES,
    CLI_BYTES,
    CLI_MIB,
    CLI_MIB_BARE_GIB,
    CLI_UNITS
};

enum cli_amount_fault {
    CLI_AMOUNT_OK,
    CLI_AMOUNT_MALFORMED,
    CLI_AMOUNT_UNKNOWN_UNIT,
    CLI_AMOUNT_WRONG_KIND, /* a size for a duration, or the reverse */
    CLI_AMOUNT_TOO_FINE,   /* not a whole number of the unit */
    CLI_AMOUNT_TOO_SMALL,
    CLI_AMOUNT_TOO_LARGE /* also beyond 64 bits of nanoseconds or bytes */
};

/* Parses a whole number, or a decimal number with a unit; a duration may have several parts, the largest unit first.
 * Nothing is rounded. Units are in any letter case, except that M alone is never minutes. Sets *out only on success.
 *
 *   durations  ns, us, ms, s (sec, second), m (min, minute), h (hour), d (day), w (week), month (30.44 d),
 *              y (year, 365.25 d); words also in the plural
 *   sizes      B (byte), and k, M, G, T, each also with B or iB after it; all are powers of 1024 */
enum cli_amount_fault cli_amount(const char *text, enum cli_unit unit, uint64_t min, uint64_t max, uint64_t *out);

/* Writes a value in the largest unit that divides it, in a form that cli_amount reads. Returns text. */
const char *cli_amount_text(uint64_t value, enum cli_unit unit, char text[CLI_AMOUNT_TEXT_BYTES]);

/* Writes what is wanted, such as "a number of seconds or a duration". Returns text. */
const char *cli_amount_wanted(enum cli_unit unit, char *text, size_t text_bytes);

/* Writes the end of an error message, such as ": that is too large"; "" if it would add nothing. Returns text. */
const char *cli_amount_reason(enum cli_amount_fault fault, enum cli_unit unit, char *text, size_t text_bytes);

#endif
