/* A stub file of replicated SQLite that parses has the same settings after it is written again. The input is also tried
 * as a value from a URI. */
#include "tests/fuzz/support/input_reader.h"
#include "tests/fuzz/support/scratch_folder.h"
#include "tools/sqlite/member/sql_stub.h"

#include <string.h>
#include <unistd.h>

static bool is_same(const char *seen, const char *value)
{
    return strcmp(seen, value != NULL ? value : "") == 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char path[SCRATCH_PATH_BYTES];
    struct sql_stub stub = {{NULL}};
    struct sql_stub again = {{NULL}};
    struct sql_why why;
    struct cli_stub seen; /* by raftctl */
    char *value = input_string((struct input){data, size});
    if (sql_stub_parse(data, size, "/folder", &stub, &why) ||
        sql_stub_set(&stub, (enum sql_setting)(size % SQL_SETTINGS), value, "/folder", &why)) {
        require(sql_stub_write(scratch_path("card", path), 0600, &stub, &why) && sql_stub_read(path, &again, &why));
        require(cli_stub_read(path, &seen) && is_same(seen.members, sql_stub_text(&stub, SQL_SETTING_MEMBERS)));
        if (!is_same(seen.key_file, sql_stub_text(&stub, SQL_SETTING_KEY))) {
            char target[PATH_MAX] = "";
            require(readlink(seen.key_file, target, sizeof target - 1) > 0 && unlink(seen.key_file) == 0 &&
                    is_same(target, sql_stub_text(&stub, SQL_SETTING_KEY)));
        }
        for (enum sql_setting setting = 0; setting < SQL_SETTINGS; setting++) {
            require(!sql_stub_differs(&stub, &again, setting) && !sql_stub_differs(&again, &stub, setting));
        }
    }
    free(value);
    sql_stub_clear(&stub);
    sql_stub_clear(&again);
    return 0;
}
