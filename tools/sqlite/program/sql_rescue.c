#include "sql_rescue.h"

#include "file_names.h"
#include "sql_transaction.h"

#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

static bool has_mark(const char *directory, const char *name)
{
    char replica[PATH_MAX];
    char path[PATH_MAX];
    return access(sql_directory_path(sql_directory_path(directory, SQL_REPLICA_NAME, replica), name, path), F_OK) == 0;
}

/* Only the checksums of a checkpoint show that. After a crash, the file is usually ahead of them. */
static bool open_whole(struct sql_state *state)
{
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
    struct sql_view view;
    if (sql_checkpoint_read(state, bookmark) != 0) {
        return false;
    }
    sql_state_open_view(state, &view);
    const bool is_whole = sql_view_check(&view) == 0;
    sql_view_close(&view);
    return is_whole;
}

/* Returns the change counter in the header of a directory's database file; 0: it has none. */
static uint32_t read_counter(const char *directory)
{
    char path[PATH_MAX];
    uint8_t header[SQL_HEADER_BYTES];
    const int file = open(sql_directory_path(directory, SQL_DATA_NAME, path), O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        return 0;
    }
    const bool has_header = read(file, header, sizeof header) == sizeof header;
    (void)close(file);
    return has_header ? sql_header_counter(header) : 0;
}

bool sql_rescue_open(struct sql_state *state, const struct sql_state *logged, bool accepts_suspect)
{
    const char *directory = state->directory;
    const uint64_t version = logged != NULL ? logged->ledger.version : 0;
    const bool is_trusted =
        !has_mark(directory, DGRAFT_LOST_FILE) && (accepts_suspect || !has_mark(directory, DGRAFT_SUSPECT_FILE));
    struct sql_why why;
    if (is_trusted && open_whole(state) &&
        (logged == NULL ? state->ledger.file_bytes > 0 : state->ledger.version > version)) {
        sql_explain(&why,
                    "the member's database file is used, because it is whole, and has %" PRIu64
                    " commits that the log does not give. Any later ones are left out",
                    state->ledger.version - version);
        sql_log(SQLITE_WARNING, directory, why.text);
        return true;
    }
    sql_state_clear(state);
    const uint32_t later = read_counter(directory) - (logged != NULL ? read_counter(logged->directory) : 0);
    if (later != 0 && later <= INT32_MAX) {
        sql_explain(&why,
                    "%" PRIu32 " later commits are left out. The file `" SQL_DATA_NAME
                    "` has them, but may be damaged or hold half a transaction: check a copy of it, and `" SQL_PROGRAM
                    " import` that",
                    later);
        sql_log(SQLITE_WARNING, directory, why.text);
    }
    return false;
}
