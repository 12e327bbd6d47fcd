/* Parses times as people type them on the command line. */
#ifndef CLI_WHEN_H
#define CLI_WHEN_H

#include <stdbool.h>
#include <stdint.h>

/* The accepted forms, for help texts and error messages. */
#define CLI_WHEN_FORMS "10:02, 2026-03-01, 2026-03-01T10:02:30Z, yesterday, @1772359350, or 5min for five minutes ago"

/* The period that a time names, in ns since 1970, both ends included: "10:02" is a minute, and a date is a day. */
struct cli_when {
    uint64_t first_ns;
    uint64_t last_ns;
};

enum cli_when_fault {
    CLI_WHEN_OK,
    CLI_WHEN_MALFORMED,
    CLI_WHEN_NO_UNIT,
    CLI_WHEN_UNKNOWN_UNIT,
    CLI_WHEN_COMMA, /* in a duration */
    CLI_WHEN_BAD_DURATION,
    CLI_WHEN_UNKNOWN_WORD,
    CLI_WHEN_DATE_ORDER,
    CLI_WHEN_PARTIAL_DATE,
    CLI_WHEN_NO_SUCH_DATE,
    CLI_WHEN_NO_SUCH_CLOCK,
    CLI_WHEN_WRONG_WEEKDAY,
    CLI_WHEN_BAD_OFFSET,
    CLI_WHEN_AMBIGUOUS_ZONE,
    CLI_WHEN_SKIPPED, /* by the local clock */
    CLI_WHEN_OUT_OF_RANGE
};

/* Parses one of these forms, in any letter case and with spaces around it. The years go from 1970 to 2261.
 *
 *   HH:MM[:SS[.FRACTION]][ZONE]   on the day of now_ns; AM or PM may precede the zone
 *   YYYY-MM-DD[ZONE]              the whole day
 *   both, joined by T or a space  this includes RFC 3339, and what systemctl prints
 *   Sun Mar 1 10:02:30 CET 2026   what `date` prints in English; the fields may have any order
 *   yesterday, today, tomorrow    the midnight that begins the day; a time of day and a zone may follow
 *   90s, 5min, 1h 30m, 1.5 days   so long before now_ns, also with "-" or " ago"; with "+" or " left", after it
 *   now
 *   @SECONDS[.FRACTION]           since 1970
 *
 * Durations are those of cli_amount. A bare number is no time, because --to takes it for an index.
 * ZONE is Z, UTC, GMT, +HH:MM, +HHMM or +HH (or with a minus), or the name that the local zone (TZ) has at that time.
 * Other names are ambiguous: CST is used in Chicago, Havana and Shanghai. Without a zone the time is local, and one
 * that occurs twice, because the clocks go back, covers both. */
enum cli_when_fault cli_when_parse(const char *text, uint64_t now_ns, struct cli_when *out);

/* Returns the cause and its remedy, for the end of an error message. */
const char *cli_when_reason(enum cli_when_fault fault);

/* Returns the time of day in ns since 1970. */
uint64_t cli_when_now_ns(void);

#endif
