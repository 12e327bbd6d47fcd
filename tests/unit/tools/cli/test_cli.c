#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_number.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

Test(escape, leaves_plain_text_alone)
{
    char text[32];
    cr_assert_str_eq(cli_escape_text("a key/with.dots", text, sizeof(text)), "a key/with.dots");
    cr_assert_str_eq(cli_escape_text("", text, sizeof(text)), "");
}

Test(escape, writes_every_other_byte_as_ascii)
{
    char text[64];
    cr_assert_str_eq(cli_escape("a\0b\x1b[2J\n\t\r\\\x7f\xff", 13, text, sizeof(text)),
                     "a\\x00b\\x1b[2J\\n\\t\\r\\\\\\x7f\\xff");
    for (unsigned byte = 0; byte < 256; byte++) {
        unsigned char one = (unsigned char)byte;
        (void)cli_escape(&one, 1, text, sizeof(text));
        for (const char *at = text; *at != '\0'; at++) {
            cr_assert(*at >= ' ' && *at <= '~', "byte %u became one that is not printable", byte);
        }
    }
}

Test(escape, leaves_characters_of_all_languages_alone)
{
    char text[64];
    const char *const seen = "Käse ключ 鍵 🔑";
    cr_assert_str_eq(cli_escape_text(seen, text, sizeof text), seen);
    cr_assert_str_eq(cli_escape_text("鍵鍵鍵鍵", text, 10), "鍵鍵...");
}

Test(escape, writes_what_cannot_be_seen_or_is_no_character_as_ascii)
{
    static const char *const unseen[] = {
        "\xc2\x9b",         /* begins a control sequence */
        "\xe2\x80\xae",     /* turns the direction */
        "\xe2\x80\x8b",     /* a space without width */
        "\xef\xbb\xbf",     /* a byte-order mark */
        "\xf3\xa0\x81\x81", /* a tag */
        "\xc0\xaf",         /* a slash in two bytes */
        "\xed\xa0\x80",     /* half a pair of UTF-16 */
        "\xf4\x90\x80\x80", /* beyond Unicode */
        "\xe9\x8d",         /* cut off */
    };
    char text[64];
    for (size_t i = 0; i < sizeof unseen / sizeof unseen[0]; i++) {
        (void)cli_escape_text(unseen[i], text, sizeof text);
        cr_expect_eq(strlen(text), 4 * strlen(unseen[i]), "%zu: %s", i, text);
        cr_expect_eq(strspn(text, "\\x0123456789abcdef"), strlen(text), "%zu: %s", i, text);
    }
}

Test(escape, cuts_at_a_whole_character_and_says_so)
{
    char text[8];
    cr_assert_str_eq(cli_escape_text("1234567", text, sizeof(text)), "1234567");
    cr_assert_str_eq(cli_escape_text("12345678", text, sizeof(text)), "1234...");
    cr_assert_str_eq(cli_escape_text("12\x01\x01", text, sizeof(text)), "12...");
    cr_assert_str_eq(cli_escape_text("\x01\x01\x01", text, sizeof(text)), "\\x01...");
}

Test(escape, never_writes_behind_its_buffer)
{
    char guarded[32];
    char input[64];
    memset(input, 1, sizeof(input));
    for (size_t size = 8; size <= 24; size++) {
        for (size_t length = 0; length <= sizeof(input); length++) {
            memset(guarded, '#', sizeof(guarded));
            (void)cli_escape(input, length, guarded, size);
            cr_assert_lt(strlen(guarded), size);
            cr_assert_eq(guarded[size], '#');
        }
    }
}

Test(number, takes_whole_decimal_numbers_within_bounds)
{
    uint64_t value = 0;
    cr_assert(cli_number("0", 0, 5, &value) && value == 0);
    cr_assert(cli_number("007", 1, 7, &value) && value == 7);
    cr_assert(cli_number("18446744073709551615", 0, UINT64_MAX, &value) && value == UINT64_MAX);
}

Test(number, refuses_everything_else)
{
    static const char *const bad[] = {
        "", " 1", "1 ", "+1", "-1", "1x", "0x1", "1.0", "18446744073709551616", "99999999999999999999999999"};
    uint64_t value = 42;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        cr_assert_not(cli_number(bad[i], 0, UINT64_MAX, &value), "'%s'", bad[i]);
    }
    cr_assert_not(cli_number("8", 1, 7, &value));
    cr_assert_not(cli_number("0", 1, 7, &value));
    cr_assert_eq(value, 42, "a refused number changes nothing");
}

Test(escape, changes_no_utf8_in_json)
{
    char text[96];
    cr_assert_str_eq(cli_escape_json("a\\b\"\n\x7f\xc3\xa4\xe2\x80\x8c\xf3\xa0\x80\x81\xff", text, sizeof text),
                     "a\\\\b\\\"\\u000a\\u007f\xc3\xa4\\u200c\\udb40\\udc01\\\\xff");
}

Test(quote, leaves_plain_names_alone)
{
    char text[32];
    cr_assert_str_eq(cli_quote_path("/srv/d\xc3\xa4ta-1.key", text, sizeof text), "/srv/d\xc3\xa4ta-1.key");
    cr_assert_str_eq(cli_quote("[::1]:7001", text, sizeof text), "[::1]:7001");
    cr_assert_str_eq(cli_quote_path("-n", text, sizeof text), "./-n");
    cr_assert_str_eq(cli_quote_path("12 456", text, 9), "'12 456'");
    cr_assert_str_eq(cli_quote_path("12 456", text, 8), "...");
}

Test(quote, gives_a_shell_each_byte_back)
{
    static char command[32768] = "printf %s/";
    char expected[2048] = "";
    char printed[sizeof expected] = "";
    size_t used = strlen(command);
    for (size_t byte = 1; byte <= 255; byte++) {
        const char name[] = {(char)byte, 'a', (char)byte, '\0'};
        command[used++] = ' ';
        used += strlen(cli_quote(name, command + used, sizeof command - used));
        (void)snprintf(expected + 4 * (byte - 1), 5, "%s/", name);
    }
    cr_assert_null(strpbrk(command, "\n\t\x1b\x7f\x9b`"));

    FILE *shell = popen(command, "r"); /* NOLINT(cert-env33-c) */
    cr_assert_gt(fread(printed, 1, sizeof printed - 1, shell), 0);
    cr_assert_eq(pclose(shell), 0);
    cr_assert_str_eq(printed, expected);
}

Test(number, an_index_may_have_white_space_around_it)
{
    uint64_t index = 0;
    cr_assert(cli_index(" 15 \r\n", 20, &index) && index == 15);
    cr_assert_not(cli_index("1 5", 20, &index) || cli_index(" ", 20, &index) || cli_index("0", 20, &index));
}
