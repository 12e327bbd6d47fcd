/* Text is converted a buffer at a time, so these tests move characters across the ends of buffers. */
#include "tools/common/cli/cli_text.h"

#include <criterion/criterion.h>
#include <string.h>

/* Expects empty lines, a line with these two characters, and the last line "z". */
static void expect_lines(const void *bytes, size_t size, size_t empty, uint32_t first, uint32_t second)
{
    struct cli_text text = cli_text_open(bytes, size);
    struct cli_line line;
    size_t count = 0;
    while (cli_text_line(&text, &line) && line.length == 0 && line.fault == NULL) {
        count++;
    }
    cr_assert(count == empty && line.length == 2 && line.characters[0] == first && line.characters[1] == second,
              "after %zu lines", empty);
    cr_assert(cli_text_line(&text, &line) && line.length == 1 && line.characters[0] == 'z');
    cr_assert_not(cli_text_line(&text, &line));
}

static void expect_utf16(size_t empty, const uint16_t units[6], uint32_t first, uint32_t second)
{
    uint8_t bytes[2 * 1100];
    for (size_t big = 0; big < 2; big++) {
        for (size_t i = 0; i < 2 * (empty + 6); i++) {
            const unsigned unit = i / 2 < empty ? '\n' : units[i / 2 - empty];
            bytes[i] = (uint8_t)(i % 2 == big ? unit : unit >> 8);
        }
        expect_lines(bytes, 2 * (empty + 6), empty, first, second);
    }
}

Test(text, has_whole_characters_at_the_end_of_a_buffer)
{
    static const char last[] = "\U0001F4BE\u20ac\r\nz";
    char bytes[1100];
    for (size_t empty = 1010; empty < 1030; empty++) {
        memset(bytes, '\n', empty);
        memcpy(bytes + empty, last, sizeof last);
        expect_lines(bytes, empty + strlen(last), empty, 0x1f4be, 0x20ac);
        expect_utf16(empty, (const uint16_t[]){0xd83d, 0xdcbe, 0x20ac, '\r', '\n', 'z'}, 0x1f4be, 0x20ac);
    }
}

Test(text, continues_after_half_a_pair_of_utf16)
{
    for (size_t empty = 505; empty < 515; empty++) {
        expect_utf16(empty, (const uint16_t[]){0xd83d, 0xd83d, 0xdcbe, '\r', '\n', 'z'}, CLI_TEXT_INVALID, 0x1f4be);
    }
}
