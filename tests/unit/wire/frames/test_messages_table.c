/* docs/wire-format.md and Wireshark's dissector say of every message what messages.def says, and the bodies are laid
 * out as they must be. */
#include <dgraft/frame.h>

#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct row {
    const char *message; /* set in the row that begins one */
    const char *field;   /* NULL: zeros */
    unsigned number;
    unsigned bytes;
    uint64_t least;
    uint64_t most;
};

static const struct row rows[] = {
#define MESSAGE(name, number)                         {#name, NULL, number, 0, 0, 0},
#define FIELD(part, bytes, name, member, least, most) {NULL, #name, 0, bytes, least, most},
#define ZERO(bytes)                                   {NULL, NULL, 0, bytes, 0, 0},
#define MESSAGE_END(name)
#include "wire/frames/messages.def"
};

#define ROW_COUNT (sizeof rows / sizeof rows[0])

/* Prints a field's name and type, and its bounds where they are narrower than the type's. */
static void print_field(FILE *out, const struct row *row)
{
    if (row->field == NULL) {
        fprintf(out, "%u zeros", row->bytes);
        return;
    }
    const unsigned bits = row->most == UINT64_MAX / 2 ? 63 : 8 * row->bytes;
    fprintf(out, "%s u%u", row->field, bits);
    if (row->least == row->most) {
        fprintf(out, " (%" PRIu64 ")", row->least);
    } else if (row->most < UINT64_MAX >> (64 - bits)) {
        fprintf(out, " (%" PRIu64 " to %" PRIu64 ")", row->least, row->most);
    } else if (row->least > 0) {
        fprintf(out, " (from %" PRIu64 ")", row->least);
    }
}

/* The table as it must stand in the document. */
static char *expected_table(void)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    cr_assert_not_null(out);
    fprintf(out, "| type | message | body |\n|---|---|---|\n");
    for (size_t i = 0; i < ROW_COUNT; i++) {
        const struct row *row = &rows[i];
        if (row->message != NULL) {
            fprintf(out, "| %u | %s | ", row->number, row->message);
            continue;
        }
        print_field(out, row);
        fputs(i + 1 == ROW_COUNT || rows[i + 1].message != NULL ? " |\n" : ", ", out);
    }
    fclose(out);
    return text;
}

/* The same as the dissector has it. */
static char *expected_lua(void)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    cr_assert_not_null(out);
    fprintf(out, "local MESSAGES = {\n");
    for (size_t i = 0; i < ROW_COUNT; i++) {
        const struct row *row = &rows[i];
        if (row->message != NULL) {
            fprintf(out, "    [%u] = {\"%s\"", row->number, row->message);
        } else {
            fprintf(out, ", {\"%s\", %u}", row->field != NULL ? row->field : "-", row->bytes);
        }
        if (i + 1 == ROW_COUNT || rows[i + 1].message != NULL) {
            fprintf(out, "},\n");
        }
    }
    fprintf(out, "}\n");
    fclose(out);
    return text;
}

static char *read_document(const char *path)
{
    FILE *file = fopen(path, "rb");
    cr_assert_not_null(file, "%s", path);
    char *text = calloc(1, 1 << 20);
    cr_assert_not_null(text);
    cr_assert(fread(text, 1, (1 << 20) - 1, file) > 0);
    fclose(file);
    return text;
}

/* Between its marks the document says what is expected; frees that. */
static void check_document(const char *path, const char *begin_mark, const char *end_mark, char *expected)
{
    char *document = read_document(path);
    char *begin = strstr(document, begin_mark);
    cr_assert_not_null(begin);
    begin += strlen(begin_mark);
    char *end = strstr(begin, end_mark);
    cr_assert_not_null(end);
    *end = '\0';
    cr_assert_str_eq(begin, expected, "%s must say between its marks:\n%s", path, expected);
    free(expected);
    free(document);
}

Test(messages_table, stands_in_the_document_as_it_is)
{
    check_document(WIRE_FORMAT_DOCUMENT, "<!-- messages.def: begin -->\n", "<!-- messages.def: end -->\n",
                   expected_table());
}

Test(messages_table, stands_in_the_dissector_as_it_is)
{
    check_document(WIRESHARK_DISSECTOR, "-- messages.def: begin\n", "-- messages.def: end\n", expected_lua());
}

Test(messages_table, bodies_are_aligned_and_a_multiple_of_8)
{
    unsigned offset = 0;
    for (size_t i = 0; i < ROW_COUNT; i++) {
        if (rows[i].message != NULL) {
            cr_assert_eq(offset % 8, 0u, "the body before %s", rows[i].message);
            offset = 0;
            continue;
        }
        cr_assert(rows[i].bytes == 4 || rows[i].bytes == 8);
        cr_assert_eq(offset % rows[i].bytes, 0u, "%s", rows[i].field);
        offset += rows[i].bytes;
        cr_assert(offset <= DGRAFT_FRAME_BODY_MAX);
    }
    cr_assert_eq(offset % 8, 0u);
}

Test(messages_table, numbers_are_used_once)
{
    for (size_t i = 0; i < ROW_COUNT; i++) {
        for (size_t k = i + 1; k < ROW_COUNT && rows[i].message != NULL; k++) {
            cr_assert(rows[k].message == NULL || rows[k].number != rows[i].number);
        }
        cr_assert(rows[i].message == NULL ||
                  strcmp(dgraft_frame_type_name((uint16_t)rows[i].number), rows[i].message) == 0);
    }
}
