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

/* Parses one of these forms. Returns false for anything else, and for a time that does not exist or is outside the
 * years 1970 to 2261.
 *
 *   HH:MM[:SS[.FRACTION]][ZONE]   on the day of now_ns
 *   YYYY-MM-DD[ZONE]              the whole day
 *   both, joined by T or a space  this includes RFC 3339
 *   yesterday, today, tomorrow    the midnight that begins the day; a time of day and a zone may follow
 *   90s, 5min, 1h 30m, 1.5 days   so long before now_ns, also with "-" or " ago"; with "+" or " left", after it
 *   now
 *   @SECONDS[.FRACTION]           since 1970
 *
 * A bare number is no time, because --to takes it for an index. The day of the week may precede a date.
 * ZONE is Z, UTC, +HH:MM, +HHMM or +HH (or with a minus). Without it the time is local (TZ). A local time that occurs
 * twice, because the clocks go back, covers both. */
bool cli_when_parse(const char *text, uint64_t now_ns, struct cli_when *out);

/* Returns the time of day in ns since 1970. */
uint64_t cli_when_now_ns(void);

#endif
