#include "cli_rfc3339.h"

#include "wire/posix/time_units.h"

#include <stdbool.h>
#include <stdio.h>
#include <time.h>

#define SECONDS_BYTES 20u /* 64 bits of nanoseconds end in the year 2554 */

char *cli_rfc3339(uint64_t wall_clock_ns, char text[CLI_RFC3339_BYTES])
{
    const time_t seconds = (time_t)(wall_clock_ns / NS_PER_S);
    struct tm utc;
    const bool fits = (uint64_t)seconds == wall_clock_ns / NS_PER_S; /* a time_t of 32 bits ends in 2038 */
    if (wall_clock_ns == 0 || !fits || gmtime_r(&seconds, &utc) == NULL ||
        strftime(text, SECONDS_BYTES, "%Y-%m-%dT%H:%M:%S", &utc) == 0) {
        (void)snprintf(text, CLI_RFC3339_BYTES, "-");
        return text;
    }
    (void)snprintf(text + SECONDS_BYTES - 1, CLI_RFC3339_BYTES - SECONDS_BYTES + 1, ".%06uZ",
                   (unsigned)(wall_clock_ns / 1000u % 1000000u));
    return text;
}
