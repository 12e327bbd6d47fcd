#include <cli_when.h>
#include <criterion/criterion.h>
#include <stdlib.h>

#define S     UINT64_C(1000000000)
#define MARCH UINT64_C(1772323200)  /* 2026-03-01T00:00:00Z */
#define NOW   ((MARCH + 84600) * S) /* 23:30 UTC, which is the next day in Berlin */

static void expect(const char *text, uint64_t first_ns, uint64_t length_ns)
{
    struct cli_when when;
    cr_assert(cli_when_parse(text, NOW, &when), "%s", text);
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

Test(when, refuses_what_is_no_time, .init = live_in_berlin)
{
    static const char *const texts[] = {"",
                                        "5",
                                        "m",
                                        "5x",
                                        "5m3",
                                        "-5",
                                        "1772323200",
                                        "1.5",
                                        "5 ago",
                                        "-5m ago",
                                        "5mi",
                                        "@",
                                        "@1s",
                                        "@99999999999999999999",
                                        "+290y",
                                        "todays",
                                        "Mon 2026-03-01",
                                        "99999w",
                                        "24:00",
                                        "10:60",
                                        "10:2",
                                        "10:02:",
                                        "10:02 pm",
                                        "10:02+1",
                                        "10:02+01:",
                                        "10:02+24",
                                        "2026-02-30",
                                        "2026-13-01",
                                        "2026-03-01T",
                                        "2026-03-01T1",
                                        "1969-12-31",
                                        "9999-01-01",
                                        "2026-03-29 02:30"};
    struct cli_when when;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        cr_assert(!cli_when_parse(texts[i], NOW, &when), "%s", texts[i]);
    }
}
