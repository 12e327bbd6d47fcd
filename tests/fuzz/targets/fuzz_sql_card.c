/* A card of replicated SQLite that parses has the same settings after it is written again. The input is also tried as a
 * value from a URI. */
#include "input_reader.h"
#include "scratch_folder.h"
#include "sql_card.h"

#include <string.h>
#include <unistd.h>

static bool is_same(const char *seen, const char *value)
{
    return strcmp(seen, value != NULL ? value : "") == 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char path[SCRATCH_PATH_BYTES];
    struct sql_card card = {{NULL}};
    struct sql_card again = {{NULL}};
    struct sql_why why;
    struct cli_card seen; /* by raftctl */
    char *value = input_string((struct input){data, size});
    if (sql_card_parse(data, size, "/folder", &card, &why) ||
        sql_card_set(&card, (enum sql_setting)(size % SQL_SETTINGS), value, "/folder", &why)) {
        require(sql_card_write(scratch_path("card", path), 0600, &card, &why) && sql_card_read(path, &again, &why));
        require(cli_card_read(path, &seen) && is_same(seen.members, sql_card_text(&card, SQL_SETTING_MEMBERS)));
        if (!is_same(seen.key_file, sql_card_text(&card, SQL_SETTING_KEY))) {
            char target[PATH_MAX] = "";
            require(readlink(seen.key_file, target, sizeof target - 1) > 0 && unlink(seen.key_file) == 0 &&
                    is_same(target, sql_card_text(&card, SQL_SETTING_KEY)));
        }
        for (enum sql_setting setting = 0; setting < SQL_SETTINGS; setting++) {
            require(!sql_card_differs(&card, &again, setting) && !sql_card_differs(&again, &card, setting));
        }
    }
    free(value);
    sql_card_clear(&card);
    sql_card_clear(&again);
    return 0;
}
