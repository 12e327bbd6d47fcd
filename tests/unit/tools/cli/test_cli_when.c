#include "tools/common/cli/time/cli_when.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#define S     UINT64_C(1000000000)
#define MARCH UINT64_C(1772323200)  /* 2026-03-01T00:00:00Z */
#define NOW   ((MARCH + 84600) * S) /* 23:30 UTC, which is the next day in Berlin */

static void expect(const char *text, uint64_t first_ns, uint64_t length_ns)
{
    struct cli_when when;
    cr_assert_eq(cli_when_parse(text, NOW, &when), CLI_WHEN_OK, "%s", text);
    cr_assert(when.first_ns == first_ns && when.last_ns == first_ns + length_ns - 1, "%s", text);
}

static void live_in_berlin(void)
{
    cr_assert(setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1) == 0);
}

Test(when, covers_the_unit_of_its_last_digit, .init = live_in_berlin)
{
    expect("2026-03-01Z", MARCH * S, 86400 * S);
    expect("2026-03-01T00:02Z", (MARCH + 120) * S, 60 * S);
    expect("2026-03-01 00:02:03 UTC", (MARCH + 123) * S, S);
    expect("2026-03-01T00:00:00.25Z", MARCH * S + 250000000, 10000000);
    expect("2026-03-01T05:30:00.0000000019+05:30", MARCH * S + 1, 1);
    expect("1h30m", NOW - 5400 * S, 1);
    expect("2d ago", NOW - 172800 * S, 1);
}

Test(when, is_local_without_a_zone, .init = live_in_berlin)
{
    expect("2026-03-01", (MARCH - 3600) * S, 86400 * S);
    expect("1:02", (MARCH + 86400 + 120) * S, 60 * S);
    expect("01:02Z", (MARCH + 3720) * S, 60 * S);
    expect("01:02-0100", (MARCH + 7320) * S, 60 * S);
    expect("2026-03-29", (MARCH + 28 * UINT64_C(86400) - 3600) * S, 82800 * S);
    expect("2026-10-25 02:30", (MARCH + 238 * UINT64_C(86400) + 1800) * S, 3660 * S);
}

Test(when, takes_the_times_of_journalctl, .init = live_in_berlin)
{
    expect("now", NOW, 1);
    expect("yesterday", (MARCH - 3600) * S, 1);
    expect("yesterday UTC", (MARCH - 86400) * S, 1);
    expect("yesterday 1:02", (MARCH + 120) * S, 60 * S);
    expect("today", (MARCH + 82800) * S, 1);
    expect("tomorrow", (MARCH + 169200) * S, 1);
    expect("5min", NOW - 300 * S, 1);
    expect("-1h 30min", NOW - 5400 * S, 1);
    expect("1.5 hours ago", NOW - 5400 * S, 1);
    expect("+2000ms", NOW + 2 * S, 1);
    expect("1 week left", NOW + 604800 * S, 1);
    expect("@1772323200", MARCH * S, S);
    expect("@1772323200.5", MARCH * S + S / 2, S / 10);
    expect("Sun 2026-03-01 01:00:00", MARCH * S, S);
}

Test(when, takes_what_date_and_systemctl_print, .init = live_in_berlin)
{
    static const char *const texts[] = {
        "Sun 2026-03-01 13:02:03 CET",  "Sun 2026-03-01 13:02:03 CET; 1h 5min ago", "Sun 2026-03-01 09:02:03 -03",
        "Sun Mar  1 13:02:03 CET 2026", "Sun Mar  1 12:02:03 PM UTC 2026",          "Sun 01 Mar 2026 01:02:03 PM CET",
        "Sun  1 Mar 12:02:03 GMT 2026", "Sun, 01 Mar 2026 17:32:03 +0530",          "Sun Mar  1 12:02:03 AM -12 2026",
        " \t2026-03-01t12:02:03z \r\n", "sun MAR 1 1:02:03\u202fpm cet 2026\u00a0", "Sunday, March 1, 2026 13:02:03"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        expect(texts[i], (MARCH + 43323) * S, S);
    }
    expect("2026-03-01T02+01:00", (MARCH + 3600) * S, 3600 * S);
    expect("2026-03-01T01:00:00,000000007+01:00", MARCH * S + 7, 1);
    expect("1 Mar 2026", (MARCH - 3600) * S, 86400 * S);
    expect(" NOW ", NOW, 1);
    expect("Yesterday utc", (MARCH - 86400) * S, 1);
    expect(" 5 MIN AGO ", NOW - 300 * S, 1);
    expect("1 month ago", NOW - 2629800 * S, 1);
    expect("1500 s", NOW - 1500 * S, 1);
}

Test(when, takes_what_raftctl_prints, .init = live_in_berlin)
{
    expect("20260301T000203Z", (MARCH + 123) * S, S);
    expect("20260301T000203Z-00000000000000000042\r\n", (MARCH + 123) * S, S);
    expect("1772323200250", MARCH * S + S / 4, S / 1000);
    expect("1772323200250000007", MARCH * S + S / 4 + 7, 1);
    expect("@1772323200250", MARCH * S + S / 4, S / 1000);
}

Test(when, tells_a_repeated_hour_by_the_name_of_the_zone, .init = live_in_berlin)
{
    expect("2026-10-25 02:30 CEST", (MARCH + 238 * UINT64_C(86400) + 1800) * S, 60 * S);
    expect("2026-10-25 02:30 CET", (MARCH + 238 * UINT64_C(86400) + 5400) * S, 60 * S);
}

Test(when, names_why_it_is_no_time, .init = live_in_berlin)
{
    static const struct {
        enum cli_when_fault fault;
        const char *texts[12];
    } cases[] = {
        {CLI_WHEN_MALFORMED,
         {"", " ", "@", "@1s", "@1,500", "10:2", "10:02:", "2026-03-01T", "2026-03-01T1", "10:02 10:03", "+-5s"}},
        {CLI_WHEN_NO_UNIT, {"5", "-5", "1772323200", "1.5", "5 ago"}},
        {CLI_WHEN_UNKNOWN_UNIT, {"5x", "5mi", "5M"}},
        {CLI_WHEN_COMMA, {"1,500s", "-1,5h"}},
        {CLI_WHEN_BAD_DURATION, {"5m3", "-5m ago", "1s 1h"}},
        {CLI_WHEN_UNKNOWN_WORD, {"m", "todays", "So 1. Mär 13:02:03 CET 2026", "10:02 UTC CET"}},
        {CLI_WHEN_DATE_ORDER, {"01/03/2026", "1.3.2026 10:02", "1.3.2026", "2026-3-1"}},
        {CLI_WHEN_PARTIAL_DATE, {"Mar 01 10:02:03", "Monday", "March 2026"}},
        {CLI_WHEN_NO_SUCH_DATE, {"2026-02-30", "2026-13-01", "Feb 29 2026 10:02"}},
        {CLI_WHEN_NO_SUCH_CLOCK, {"24:00", "10:60", "13:02 pm"}},
        {CLI_WHEN_WRONG_WEEKDAY, {"Mon 2026-03-01"}},
        {CLI_WHEN_BAD_OFFSET, {"10:02+1", "10:02+01:", "10:02+24", "10:02+011"}},
        {CLI_WHEN_AMBIGUOUS_ZONE,
         {"10:02 IST", "Sun Mar  1 10:02:03 CST 2026", "2026-03-01 10:02 CEST", "10:02 UTC+01", "10:02 Europe/Berlin"}},
        {CLI_WHEN_SKIPPED, {"2026-03-29 02:30"}},
        {CLI_WHEN_OUT_OF_RANGE, {"@99999999999999999999", "+290y", "99999w", "1969-12-31", "9999-01-01"}}};
    struct cli_when when;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        for (const char *const *text = cases[i].texts; *text != NULL; text++) {
            const enum cli_when_fault fault = cli_when_parse(*text, NOW, &when);
            cr_expect_eq(fault, cases[i].fault, "%s: %s", *text, cli_when_reason(fault));
        }
    }
}
