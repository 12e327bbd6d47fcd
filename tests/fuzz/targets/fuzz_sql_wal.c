/* A WAL file that `dgraft-sqlite import` checks. If its beginning hides a commit, so does the whole file. Its last bytes
 * are also tried as the index. */
#include "tests/fuzz/support/input_reader.h"
#include "tests/fuzz/support/scratch_folder.h"
#include "tools/sqlite/program/sql_wal.h"

#include <stdio.h>

enum { INDEX_BYTES = 100 };

static const char *write_file(const char *name, const uint8_t *data, size_t size, char path[SCRATCH_PATH_BYTES])
{
    FILE *file = fopen(scratch_path(name, path), "wb");
    require(file != NULL && fwrite(data, 1, size, file) == size && fclose(file) == 0);
    return path;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char path[SCRATCH_PATH_BYTES];
    char index[SCRATCH_PATH_BYTES];
    const size_t index_bytes = size < INDEX_BYTES ? size : INDEX_BYTES;
    const enum sql_wal_state half = sql_wal_judge(write_file("wal", data, size / 2, path), "");
    require(sql_wal_judge(write_file("wal", data, size, path), "") == half || half == SQL_WAL_READABLE);
    (void)sql_wal_judge(path, write_file("shm", data + size - index_bytes, index_bytes, index));
    return 0;
}
