/* A child made by fork neither keeps a directory locked nor takes its parent's lock away. A start waits for a lock that
 * another process is about to release, and not for one of its own. */
#include "tests/support/harness.h"

#include <dgraft/fs.h>

#include <criterion/criterion.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

static char path[] = "lock-files-XXXXXX";
static int held_back[2] = {-1, -1}; /* a pipe: a child waits in fork until it is closed; -1: it does not */

/* Runs before the handler of the library, which was registered later. */
static void wait_in_child(void)
{
    char byte;
    if (held_back[0] >= 0) {
        (void)close(held_back[1]);
        const ssize_t got = read(held_back[0], &byte, 1);
        (void)got;
    }
}

static void setup(void)
{
    const int file = mkstemp(path);
    cr_assert_eq(pthread_atfork(NULL, NULL, wait_in_child), 0);
    cr_assert_geq(file, 0);
    (void)close(file);
}

static void teardown(void)
{
    (void)unlink(path);
}

TestSuite(lock_files, .init = setup, .fini = teardown);

/* Returns a child that lives until `end` is closed. */
static pid_t child_until(const int end[2])
{
    const pid_t child = fork();
    if (child == 0) {
        char byte;
        (void)close(end[1]);
        const ssize_t got = read(end[0], &byte, 1);
        _exit(got == 0 ? 0 : 1);
    }
    return child;
}

Test(lock_files, are_let_go_by_a_child)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    int end[2];
    int status = 0;
    const int file = fs->ops->open(fs, path, DGRAFT_FS_WRITE);
    cr_assert_eq(fs->ops->lock(fs, file), 0);
    cr_assert_eq(pipe(end), 0);
    const pid_t child = child_until(end);
    const int other = fs->ops->open(fs, path, DGRAFT_FS_WRITE);
    cr_assert_eq(fs->ops->locked(fs, other), 1, "the parent has it still");
    (void)close(file);                      /* as when the parent dies */
    AWAIT(fs->ops->locked(fs, other) != 1); /* the child may not have run yet */
    cr_assert_eq(fs->ops->lock(fs, other), 0, "and nobody when it has closed it");
    (void)close(end[1]);
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert_eq(status, 0);
    const int third = fs->ops->open(fs, path, DGRAFT_FS_WRITE);
    cr_assert_eq(fs->ops->locked(fs, third), 1, "the end of a child changes nothing");
    (void)fs->ops->close(fs, third);
    (void)fs->ops->close(fs, other);
}

Test(lock_files, are_free_when_closed_though_a_child_has_not_run_yet)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    const int file = fs->ops->open(fs, path, DGRAFT_FS_WRITE);
    cr_assert_eq(fs->ops->lock(fs, file), 0);
    cr_assert_eq(pipe(held_back), 0);
    const pid_t child = fork();
    if (child == 0) {
        _exit(0);
    }
    (void)fs->ops->close(fs, file);
    const int other = fs->ops->open(fs, path, DGRAFT_FS_WRITE);
    cr_expect_eq(fs->ops->lock(fs, other), 0);
    (void)close(held_back[1]);
    cr_assert_eq(waitpid(child, NULL, 0), child);
    (void)fs->ops->close(fs, other);
}

static pid_t holder;

static void end_holder(int number)
{
    (void)number;
    (void)kill(holder, SIGKILL);
    (void)waitpid(holder, NULL, 0);
}

/* The signal interrupts the wait, which does not go on before the holder has ended. */
Test(lock_files, are_waited_for_while_another_process_ends)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    int ready[2];
    char byte;
    cr_assert_eq(pipe(ready), 0);
    holder = fork();
    cr_assert_geq(holder, 0);
    if (holder == 0) {
        const int held = fs->ops->open(fs, path, DGRAFT_FS_WRITE);
        if (fs->ops->lock(fs, held) == 0 && write(ready[1], "", 1) == 1) {
            (void)sleep(60);
        }
        _exit(1);
    }
    (void)close(ready[1]);
    cr_assert_eq(read(ready[0], &byte, 1), 1);
    const int file = fs->ops->open(fs, path, DGRAFT_FS_READ);
    cr_assert(signal(SIGALRM, end_holder) != SIG_ERR);
    cr_assert_eq(setitimer(ITIMER_REAL, &(struct itimerval){.it_value.tv_usec = 50000}, NULL), 0);
    cr_expect_eq(fs->ops->still_locked(fs, file), 0);
    (void)fs->ops->close(fs, file);
}

/* Returns how often this thread has slept or waited. */
static long sleeps(void)
{
    struct rusage usage;
    cr_assert_eq(getrusage(RUSAGE_THREAD, &usage), 0);
    return usage.ru_nvcsw;
}

Test(lock_files, are_not_waited_for_by_the_process_that_has_them)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    const int file = fs->ops->open(fs, path, DGRAFT_FS_WRITE);
    const int other = fs->ops->open(fs, path, DGRAFT_FS_READ);
    cr_assert_eq(fs->ops->lock(fs, file), 0);
    const long before = sleeps();
    const int locked = fs->ops->still_locked(fs, other);
    cr_expect_lt(sleeps() - before, 100, "waiting for a lock takes 200 sleeps");
    cr_expect_eq(locked, 1);
    (void)fs->ops->close(fs, other);
    (void)fs->ops->close(fs, file);
}
