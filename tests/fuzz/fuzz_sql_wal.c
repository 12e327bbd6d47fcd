/* A WAL file that `dgraft-sqlite import` checks. If its beginning hides a commit, so does the whole file. */
#include "input_reader.h"
#include "scratch_folder.h"
#include "sql_wal.h"

#include <stdio.h>

static bool hides_commits(const uint8_t *data, size_t size)
{
    char path[SCRATCH_PATH_BYTES];
    FILE *file = fopen(scratch_path("wal", path), "wb");
    require(file != NULL && fwrite(data, 1, size, file) == size && fclose(file) == 0);
    return sql_wal_hides_commits(path);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const bool whole = hides_commits(data, size);
    require(whole || !hides_commits(data, size / 2));
    return 0;
}
