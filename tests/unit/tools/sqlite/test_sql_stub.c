#include "tests/support/temp_directory.h"
#include "tools/sqlite/member/sql_stub.h"

#include <criterion/criterion.h>
#include <dgraft/record.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char key[] = "/x\xe3\x80\x80y/app.key";

Test(sql_stub, needs_a_key_for_members_unless_that_is_waived)
{
    struct sql_stub stub = {{NULL}};
    struct sql_why why;
    cr_assert(unsetenv("DGRAFT_WITHOUT_KEY") == 0);
    cr_assert(sql_stub_check_new(&stub, &why), "%s", why.text);

    cr_assert(sql_stub_set(&stub, SQL_SETTING_MEMBERS, "1=127.0.0.1:7001", NULL, &why), "%s", why.text);
    cr_assert_not(sql_stub_check_new(&stub, &why));

    cr_assert(setenv("DGRAFT_WITHOUT_KEY", "1", 1) == 0);
    cr_assert(sql_stub_check_new(&stub, &why), "%s", why.text);
    sql_stub_clear(&stub);
}

Test(sql_stub, quotes_a_key_with_a_wide_space)
{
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
    cr_assert(cli_stub_read(path, &written));
    cr_assert_str_eq(written.key_file, key);
    cr_assert(sql_stub_read(path, &again, &why), "%s", why.text);
    cr_assert_str_eq(sql_stub_text(&again, SQL_SETTING_KEY), key);

    sql_stub_clear(&stub);
    sql_stub_clear(&again);
    temp_directory_remove(folder);
}

/* Releases 0.8.0 and 0.9.0 wrote such stub files. A link with another name is the user's own. */
Test(sql_stub, follows_only_a_key_link_that_is_named_after_its_target)
{
    char folder[] = "/tmp/dgraft-card-XXXXXX";
    char path[64];
    char link[64];
    struct sql_why why;
    temp_directory_make(folder);
    (void)snprintf(path, sizeof path, "%s/app.db", folder);

    for (unsigned error = 0; error < 2; error++) {
        struct sql_stub stub = {{NULL}};
        (void)snprintf(link, sizeof link, "%s/dgraft key %08x", folder, dgraft_crc32c(0, key, strlen(key)) ^ error);
        FILE *file = fopen(path, "w");
        cr_assert(file != NULL && symlink(key, link) == 0);
        cr_assert(fprintf(file, "dgraft-sqlite = 1\nkey = \"%s\"\n", link) > 0 && fclose(file) == 0);

        cr_assert(sql_stub_read(path, &stub, &why), "%s", why.text);
        cr_assert_str_eq(sql_stub_text(&stub, SQL_SETTING_KEY), error == 0 ? key : link);
        sql_stub_clear(&stub);
    }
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
