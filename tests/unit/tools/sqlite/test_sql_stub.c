#include "sql_stub.h"
#include "temp_directory.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

Test(sql_stub, names_a_key_with_a_wide_space_by_a_path_with_an_ascii_space)
{
    static const char key[] = "/x\xe3\x80\x80y/app.key";
    static struct cli_stub written;
    char folder[] = "/tmp/dgraft-card-XXXXXX";
    char path[64];
    struct sql_stub stub = {{NULL}};
    struct sql_stub again = {{NULL}};
    struct sql_why why;
    temp_directory_make(folder);
    (void)snprintf(path, sizeof path, "%s/app.db", folder);

    cr_assert(sql_stub_set(&stub, SQL_SETTING_KEY, key, NULL, &why), "%s", why.text);
    cr_assert(sql_stub_write(path, 0600, &stub, &why) && sql_stub_write(path, 0600, &stub, &why), "%s", why.text);
    cr_assert(cli_stub_read(path, &written) && strchr(written.key_file, ' ') != NULL, "0.7.0 would refuse it");
    cr_assert(sql_stub_read(path, &again, &why), "%s", why.text);
    cr_assert_str_eq(sql_stub_text(&again, SQL_SETTING_KEY), key);

    sql_stub_clear(&stub);
    sql_stub_clear(&again);
    temp_directory_remove(folder);
}

Test(sql_stub, says_why_a_value_cannot_be_stored)
{
    static const char *const cases[][2] = {
        {"/a\xff", "not UTF-8"}, {"/a\nb", "one line"}, {"/a\x1b", "control"}, {"/a \"b\"", "quotation mark"}};
    struct sql_stub stub = {{NULL}};
    struct sql_why why;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_not(sql_stub_set(&stub, SQL_SETTING_KEY, cases[i][0], NULL, &why));
        cr_assert_not_null(strstr(why.text, cases[i][1]), "%s", why.text);
    }
}
