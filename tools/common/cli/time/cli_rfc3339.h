/* The one form in which the tools print a point in time. */
#ifndef CLI_RFC3339_H
#define CLI_RFC3339_H

#include <stdint.h>

#define CLI_RFC3339_BYTES 28u /* with the terminating zero */

/* Writes nanoseconds since 1970 in UTC, such as 2026-01-31T23:59:59.123456Z. 0 is an unknown time, and becomes "-".
 * Returns text. */
char *cli_rfc3339(uint64_t wall_clock_ns, char text[CLI_RFC3339_BYTES]);

#endif
