#include "tools/raftctl/common/json_output.h"

#include <criterion/criterion.h>

static void expect_json(json_t *object, const char *expected)
{
    char text[128] = "";
    FILE *stream = fmemopen(text, sizeof text, "w");
    output_print(stream, object, JSON_COMPACT);
    (void)fclose(stream);
    cr_assert_str_eq(text, expected);
}

Test(json_output, has_only_its_own_escapes)
{
    expect_json(output_object("t", "a\\\xc2\x9b\x7f"), "{\"type\":\"t\",\"path\":\"a\\\\\\u009b\\u007f\"}\n");
    expect_json(json_pack("[o]", output_text("a\\b")), "[\"a\\\\b\"]\n");
}

Test(json_output, has_the_bytes_of_a_path_that_is_not_utf8)
{
    expect_json(output_object("t", "a\xff"), "{\"type\":\"t\",\"path_hex\":\"61ff\",\"path\":\"a\\\\xff\"}\n");
}
