/* `raftctl load` when the files below its paths can be found no further. No request is ever made. */
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/store/load_walk.h"

#include <criterion/criterion.h>
#include <errno.h>

static int end_error;

/* Instead of load_walk.c: the search ends at once. */
struct load_walk *load_walk_open(char *const *paths)
{
    return (struct load_walk *)(void *)(uintptr_t)paths;
}

struct load_entry load_walk_next(struct load_walk *walk)
{
    (void)walk;
    return (struct load_entry){.kind = LOAD_WALK_END, .error = end_error};
}

void load_walk_close(struct load_walk *walk)
{
    (void)walk;
}

void load_walk_count(char *const *paths, uint64_t *files, uint64_t *bytes)
{
    (void)paths;
    *files = 0;
    *bytes = 0;
}

static int load(int error)
{
    char *words[] = {"raftctl load", "--servers", "127.0.0.1:7001", "folder", NULL};
    end_error = error;
    return command_load(4, words);
}

Test(load_end, is_a_failure_unless_all_files_were_found)
{
    cr_assert_eq(load(0), 0);
    cr_assert_eq(load(ENOMEM), 1);
}
