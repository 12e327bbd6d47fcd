#include "sql_card.h"
#include "temp_directory.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

Test(sql_card, names_a_key_with_a_wide_space_by_a_path_with_an_ascii_space)
{
    static const char key[] = "/x\xe3\x80\x80y/app.key";
    static struct cli_card written;
    char folder[] = "/tmp/dgraft-card-XXXXXX";
    char path[64];
    struct sql_card card = {{NULL}};
    struct sql_card again = {{NULL}};
    struct sql_why why;
    temp_directory_make(folder);
    (void)snprintf(path, sizeof path, "%s/app.db", folder);

    cr_assert(sql_card_set(&card, SQL_SETTING_KEY, key, NULL, &why), "%s", why.text);
    cr_assert(sql_card_write(path, 0600, &card, &why) && sql_card_write(path, 0600, &card, &why), "%s", why.text);
    cr_assert(cli_card_read(path, &written) && strchr(written.key_file, ' ') != NULL, "0.7.0 would refuse it");
    cr_assert(sql_card_read(path, &again, &why), "%s", why.text);
    cr_assert_str_eq(sql_card_text(&again, SQL_SETTING_KEY), key);

    sql_card_clear(&card);
    sql_card_clear(&again);
    temp_directory_remove(folder);
}

Test(sql_card, says_why_a_value_cannot_be_stored)
{
    static const char *const cases[][2] = {
        {"/a\xff", "not UTF-8"}, {"/a\nb", "one line"}, {"/a\x1b", "control"}, {"/a \"b\"", "quotation mark"}};
    struct sql_card card = {{NULL}};
    struct sql_why why;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_not(sql_card_set(&card, SQL_SETTING_KEY, cases[i][0], NULL, &why));
        cr_assert_not_null(strstr(why.text, cases[i][1]), "%s", why.text);
    }
}
