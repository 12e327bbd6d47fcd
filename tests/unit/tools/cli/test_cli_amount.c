#include "tools/common/cli/cli_amount.h"

#include <criterion/criterion.h>

static void expect(const char *text, enum cli_unit unit, uint64_t expected)
{
    uint64_t value = 0;
    cr_assert_eq(cli_amount(text, unit, 0, UINT64_MAX, &value), CLI_AMOUNT_OK, "%s", text);
    cr_assert_eq(value, expected, "%s", text);
}

static void refuse(const char *text, enum cli_unit unit, enum cli_amount_fault fault)
{
    uint64_t value = 7;
    cr_assert_eq(cli_amount(text, unit, 0, UINT64_MAX, &value), fault, "%s", text);
    cr_assert_eq(value, 7);
}

Test(amounts, without_a_unit_have_that_of_the_option)
{
    expect("300", CLI_MILLISECONDS, 300);
    expect("512", CLI_MIB, 512);
    expect("4", CLI_MIB_BARE_GIB, 4096);
    expect("2", CLI_NANOSECONDS_BARE_MINUTES, 120000000000);
    expect("2", CLI_NANOSECONDS_BARE_MILLISECONDS, 2000000);
    expect("18446744073709551615", CLI_COUNT, UINT64_MAX);
}

Test(amounts, are_converted_exactly)
{
    expect("300ms", CLI_MILLISECONDS, 300);
    expect("1.5s", CLI_MILLISECONDS, 1500);
    expect(".001 Sec", CLI_MILLISECONDS, 1);
    expect("2m", CLI_SECONDS, 120);
    expect("1h 30m15s", CLI_SECONDS, 5415);
    expect("1w1d1hr", CLI_SECONDS, 694800);
    expect("64k", CLI_BYTES, 65536);
    expect("512m", CLI_MIB, 512);
    expect("512 MB", CLI_MIB_BARE_GIB, 512);
    expect("1.25GiB", CLI_MIB, 1280);
    expect("0.0009765625000000000000000000G", CLI_MIB, 1);
}

Test(amounts, are_never_rounded_or_guessed)
{
    static const char *const malformed[] = {"", "s", "-1s", "1.000", "1,5s", "1.s", "1m30", "1s1m", "1s1s", "1 000"};
    for (size_t i = 0; i < sizeof malformed / sizeof malformed[0]; i++) {
        refuse(malformed[i], CLI_MILLISECONDS, CLI_AMOUNT_MALFORMED);
    }
    refuse("1G512M", CLI_MIB, CLI_AMOUNT_MALFORMED);
    refuse("5k", CLI_COUNT, CLI_AMOUNT_MALFORMED);
    refuse("5x", CLI_SECONDS, CLI_AMOUNT_UNKNOWN_UNIT);
    refuse("5M", CLI_SECONDS, CLI_AMOUNT_WRONG_KIND);
    refuse("5ms", CLI_MIB, CLI_AMOUNT_WRONG_KIND);
    refuse("1500ms", CLI_SECONDS, CLI_AMOUNT_TOO_FINE);
    refuse("0.1k", CLI_BYTES, CLI_AMOUNT_TOO_FINE);
    refuse("18446744073709551616", CLI_COUNT, CLI_AMOUNT_TOO_LARGE);
    refuse("16777216T", CLI_BYTES, CLI_AMOUNT_TOO_LARGE);
    refuse("18446744073.9s", CLI_NANOSECONDS_BARE_SECONDS, CLI_AMOUNT_TOO_LARGE);
    refuse("18446744074", CLI_NANOSECONDS_BARE_SECONDS, CLI_AMOUNT_TOO_LARGE);
}
