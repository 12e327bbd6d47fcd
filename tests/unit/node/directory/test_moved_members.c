/* How the file with changed addresses is replaced. test_peers_members.c tests what it means. */
#include "storage/names/file_names.h"
#include "tests/support/temp_directory.h"

#include <criterion/criterion.h>
#include <dgraft/node.h>
#include <grp.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NOBODY = 65534, OPERATORS = 100 };

static char room[] = "/tmp/dgraft-moved-XXXXXX";
static struct dgraft_why why;

static void enter_room(void)
{
    temp_directory_make(room);
    cr_assert_eq(chdir(room), 0);
}

static void leave_room(void)
{
    cr_assert_eq(seteuid(getuid()), 0);
    temp_directory_remove(room);
}

TestSuite(moved_file, .init = enter_room, .fini = leave_room);

static void format_node(void)
{
    cr_assert_eq(dgraft_node_format("n1", "one", 1, "1=a:1", &why), DGRAFT_OK, "%s", why.text);
}

static enum dgraft_status move_node(void)
{
    struct dgraft_members members;
    return dgraft_node_move("n1", "1=b:1", &members, &why);
}

/* A limit for the size of files stands for a full disk. */
Test(moved_file, leaves_no_draft_if_there_is_no_room)
{
    struct rlimit limit;
    format_node();
    (void)signal(SIGXFSZ, SIG_IGN);
    cr_assert_eq(getrlimit(RLIMIT_FSIZE, &limit), 0);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){10, limit.rlim_max}), 0);
    const enum dgraft_status status = move_node();
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &limit), 0);
    cr_assert_eq(status, DGRAFT_STATUS_FULL);
    cr_assert_neq(access("n1/" DGRAFT_MOVED_FILE, F_OK), 0);
    cr_assert_neq(access("n1/" DGRAFT_MOVED_DRAFT, F_OK), 0);
}

/* Under root, another user of the node's group moves it. That user cannot give the file to the node's user. */
Test(moved_file, gets_the_group_and_mode_of_the_state)
{
    struct stat state;
    struct stat moved;
    const bool is_root = geteuid() == 0;
    (void)umask(0027);
    cr_assert(!is_root || (setgroups(1, &(gid_t){OPERATORS}) == 0 && setegid(OPERATORS) == 0));
    format_node();
    cr_assert(chmod(".", 0755) == 0 && chmod("n1", 0770) == 0 && chmod("n1/" DGRAFT_STATE_FILE, 0660) == 0);
    cr_assert(!is_root || (setegid(NOBODY) == 0 && seteuid(NOBODY) == 0));
    cr_assert_eq(move_node(), DGRAFT_OK, "%s", why.text);
    cr_assert(stat("n1/" DGRAFT_STATE_FILE, &state) == 0 && stat("n1/" DGRAFT_MOVED_FILE, &moved) == 0);
    cr_assert_eq(moved.st_mode, state.st_mode);
    cr_assert_eq(moved.st_gid, state.st_gid);
}
