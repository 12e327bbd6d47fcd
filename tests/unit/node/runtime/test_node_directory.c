/* A running node keeps to its directory: whatever becomes of the name, and whatever the program prints. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <dgraft/node.h>

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define LARGE_BYTES 60000u
#define COMMANDS    20 /* no two of them fit one segment */

static char base[PATH_MAX];
static sem_t answered;
static struct dgraft_proposal_answer said;
static unsigned applied;

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries;
    applied += (unsigned)count;
}

static void on_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    said = *answer;
    (void)sem_post(&answered);
}

/* Changes to an empty directory, and makes a node's there. */
static void setup(void)
{
    char name[] = "node-test-XXXXXX";
    struct dgraft_why why = {.text = ""};
    cr_assert(sem_init(&answered, 0, 0) == 0);
    temp_directory_make(name);
    cr_assert_eq(chdir(name), 0);
    cr_assert_not_null(getcwd(base, sizeof base));
    cr_assert_eq(dgraft_node_format("node", "one", 1, "1=127.0.0.1:1", &why), DGRAFT_OK, "%s", why.text);
}

static void teardown(void)
{
    temp_directory_remove(base);
}

static struct dgraft_node *open_node(const char *directory)
{
    struct dgraft_why why = {.text = ""};
    struct dgraft_node *node = NULL;
    const struct dgraft_node_options options = {
        .directory = directory, .listen = "127.0.0.1:0", .machine.apply = apply, .segment_bytes = 65536};
    applied = 0;
    cr_assert_eq(dgraft_node_open(&options, &node, &why), DGRAFT_OK, "%s", why.text);
    return node;
}

/* Returns how many of the commands are committed. */
static int commit(struct dgraft_node *node)
{
    static uint8_t bytes[LARGE_BYTES];
    struct iovec piece = {.iov_base = bytes, .iov_len = sizeof bytes};
    struct dgraft_proposal proposal = {.pieces = &piece, .piece_count = 1, .answered = on_answer};
    struct dgraft_driver_status status = {.poisoned = false};
    int committed = 0;
    for (int tries = 0; committed < COMMANDS && tries < 6000 && !status.poisoned; tries++) {
        if (dgraft_node_propose(node, &proposal) != DGRAFT_OK) {
            return committed;
        }
        (void)sem_wait(&answered);
        committed += said.fate == DGRAFT_PROPOSAL_COMMITTED;
        if (said.fate == DGRAFT_PROPOSAL_REFUSED) { /* it does not lead yet, or any more */
            nap_ms(10);
            dgraft_node_status(node, &status);
        }
    }
    return committed;
}

static void expect_all(const char *directory)
{
    struct dgraft_node *node = open_node(directory);
    cr_expect_eq(commit(node), COMMANDS);
    cr_expect_eq(applied, 2 * COMMANDS, "%u", applied);
    dgraft_node_close(node);
}

Test(node_directory, is_kept_when_the_program_goes_elsewhere, .init = setup, .fini = teardown)
{
    struct dgraft_node *node = open_node("node");
    cr_assert_eq(chdir("/"), 0);
    cr_expect_eq(commit(node), COMMANDS);
    dgraft_node_close(node);
    cr_assert_eq(chdir(base), 0);
    expect_all("node");
}

Test(node_directory, is_kept_when_it_is_renamed_and_another_takes_its_name, .init = setup, .fini = teardown)
{
    struct dgraft_why why = {.text = ""};
    struct dgraft_node *node = open_node("node");
    cr_assert_eq(rename("node", "old"), 0);
    cr_assert_eq(dgraft_node_format("node", "two", 1, "1=127.0.0.1:1", &why), DGRAFT_OK, "%s", why.text);
    cr_expect_eq(commit(node), COMMANDS);
    dgraft_node_close(node);
    expect_all("old");
    node = open_node("node");
    cr_expect_eq(commit(node), COMMANDS);
    cr_expect_eq(applied, COMMANDS, "the new one has commands of its own alone");
    dgraft_node_close(node);
}

/* Daemons do this after they have opened their files. */
Test(node_directory, is_kept_when_the_program_changes_its_root, .init = setup, .fini = teardown)
{
    const int root = open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct dgraft_node *node = open_node("node");
    cr_assert_eq(mkdir("jail", 0700), 0);
    if (chroot("jail") != 0) {
        dgraft_node_close(node);
        cr_skip_test("this needs root");
    }
    cr_expect_eq(chdir("/"), 0);
    cr_expect_eq(commit(node), COMMANDS);
    dgraft_node_close(node);
    cr_assert(fchdir(root) == 0 && chroot(".") == 0 && chdir(base) == 0);
    expect_all("node");
}

/* Returns whether a node notices within a minute that its files are gone. */
static bool notices(struct dgraft_node *node)
{
    static struct dgraft_driver_status status;
    for (int tries = 0; tries < 1200 && !status.files_lost; tries++) {
        nap_ms(50);
        dgraft_node_status(node, &status);
    }
    cr_expect_not_null(strstr(status.poisoned_why.text, "deleted while this node ran"), "%s", status.poisoned_why.text);
    cr_expect_not_null(strstr(status.poisoned_why.text, "last copy"), "%s", status.poisoned_why.text);
    return status.poisoned && status.files_lost;
}

/* As a child that writes a snapshot, or a worker. Closing there what it inherited closes nothing of the parent's. */
Test(node_directory, and_port_are_free_while_a_child_of_the_closed_nodes_process_lives, .init = setup, .fini = teardown)
{
    struct dgraft_why why = {.text = ""};
    char address[64];
    struct dgraft_node *node = open_node("node");
    dgraft_node_address(node, address, sizeof address);
    int closed[2];
    char byte;
    cr_assert_eq(pipe(closed), 0);
    const pid_t child = fork();
    if (child == 0) {
        (void)alarm(300);
        dgraft_node_close(node);
        (void)close(closed[1]);
        (void)pause();
    }
    (void)close(closed[1]);
    cr_assert_eq(read(closed[0], &byte, 1), 0);
    cr_expect_eq(commit(node), COMMANDS);
    dgraft_node_close(node);
    const struct dgraft_node_options options = {.directory = "node", .listen = address, .machine.apply = apply};
    cr_expect_eq(dgraft_node_open(&options, &node, &why), DGRAFT_OK, "%s", why.text);
    dgraft_node_close(node);
    cr_expect_eq(kill(child, SIGKILL), 0);
    int status = 0;
    cr_expect_eq(waitpid(child, &status, 0), child);
    cr_expect(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL, "it ended by itself");
}

/* A start waits for a port until a second after a fork. The next test replaces its own thread's clock, which stands
 * still until a bind has failed, and then moves by 100 ms for each reading until one succeeds. */
static _Thread_local enum { REAL_TIME, STOPPED_TIME, STEPPED_TIME } own_time;
static _Thread_local struct timespec own_now;
static int to_child[2];
static unsigned failed_binds;

int clock_gettime(clockid_t clock, struct timespec *now)
{
    if (clock != CLOCK_BOOTTIME || own_time == REAL_TIME) {
        return (int)syscall(SYS_clock_gettime, clock, now);
    }
    const long ns = own_now.tv_nsec + (own_time == STEPPED_TIME ? 100000000 : 0);
    own_now = (struct timespec){.tv_sec = own_now.tv_sec + ns / 1000000000, .tv_nsec = ns % 1000000000};
    *now = own_now;
    return 0;
}

/* Replaces bind, whose parameter types differ between C libraries. The first failure lets the child run. */
int bind_and_release_child(int file, const struct sockaddr *address, socklen_t size) __asm__("bind");

int bind_and_release_child(int file, const struct sockaddr *address, socklen_t size)
{
    char byte = 0;
    const int result = (int)syscall(SYS_bind, file, address, size);
    if (own_time == STOPPED_TIME && result != 0 && errno == EADDRINUSE) {
        cr_assert(write(to_child[0], &byte, 1) == 1 && read(to_child[0], &byte, 1) == 1);
        failed_binds++;
        own_time = STEPPED_TIME;
        errno = EADDRINUSE;
    } else if (own_time == STEPPED_TIME && result == 0) {
        own_time = REAL_TIME;
    }
    return result;
}

/* Runs in the child, before the library closes the sockets there. */
static void hold_child(void)
{
    char byte;
    (void)close(to_child[0]);
    if (read(to_child[1], &byte, 1) != 1) {
        _exit(EXIT_FAILURE);
    }
}

Test(node_directory, and_port_are_free_though_a_child_has_not_run_yet, .init = setup, .fini = teardown)
{
    struct dgraft_why why = {.text = ""};
    char address[64];
    char byte = 0;
    cr_assert(socketpair(AF_UNIX, SOCK_STREAM, 0, to_child) == 0 && pthread_atfork(NULL, NULL, hold_child) == 0);
    struct dgraft_node *node = open_node("node");
    dgraft_node_address(node, address, sizeof address);
    cr_assert_eq(clock_gettime(CLOCK_BOOTTIME, &own_now), 0);
    own_time = STOPPED_TIME;
    const pid_t child = fork();
    if (child == 0) { /* says that it has run, and lives until the parent closes its end */
        _exit(write(to_child[1], &byte, 1) != 1 || read(to_child[1], &byte, 1) != 0);
    }
    (void)close(to_child[1]);
    dgraft_node_close(node);
    node = NULL;
    const struct dgraft_node_options options = {.directory = "node", .listen = address, .machine.apply = apply};
    cr_expect_eq(dgraft_node_open(&options, &node, &why), DGRAFT_OK, "%s", why.text);
    own_time = REAL_TIME;
    cr_expect_eq(failed_binds, 1, "the child did not hold the port");
    dgraft_node_close(node);
    (void)close(to_child[0]);
    cr_expect_eq(waitpid(child, NULL, 0), child);
}

Test(node_directory, that_is_deleted_ends_a_nodes_part, .init = setup, .fini = teardown)
{
    struct dgraft_node *node = open_node("node");
    cr_expect_eq(commit(node), COMMANDS);
    cr_assert_eq(system("rm -r node || rm -r node"), 0); /* the node may just be making a segment */
    cr_expect(notices(node));
    dgraft_node_close(node);
}

Test(node_directory, that_is_deleted_is_missed_although_its_files_have_other_links, .init = setup, .fini = teardown)
{
    struct dgraft_node *node = open_node("node");
    cr_expect_eq(commit(node), COMMANDS);
    cr_assert_eq(system("mkdir copy && ln node/state node/log-* copy && (rm -r node || rm -r node)"), 0);
    cr_expect(notices(node));
    dgraft_node_close(node);
}

/* As when somebody makes room on a full disk by deleting the directory. */
Test(node_directory, that_is_deleted_is_missed_after_a_write_has_failed, .init = setup, .fini = teardown)
{
    struct rlimit before;
    struct dgraft_node *node = open_node("node");
    cr_assert(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && getrlimit(RLIMIT_FSIZE, &before) == 0);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){.rlim_cur = 4096, .rlim_max = before.rlim_max}), 0);
    const int committed = commit(node);
    const int removed = system("rm -r node || rm -r node");
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &before), 0);
    cr_assert(committed < COMMANDS && removed == 0);
    cr_expect(notices(node));
    dgraft_node_close(node);
}

Test(node_directory, whose_log_is_deleted_ends_a_nodes_part, .init = setup, .fini = teardown)
{
    struct dgraft_node *node = open_node("node");
    cr_expect_eq(commit(node), COMMANDS);
    cr_assert_eq(system("rm node/log-*"), 0);
    cr_expect_lt(commit(node), COMMANDS);
    cr_expect(notices(node));
    dgraft_node_close(node);
}

/* Or what it prints would be written over the log. */
Test(node_directory, belongs_to_one_process_even_without_its_lock_file, .init = setup, .fini = teardown)
{
    struct dgraft_node *node = open_node("node");
    struct dgraft_node *second = NULL;
    struct dgraft_why why = {.text = ""};
    const struct dgraft_node_options options = {
        .directory = "node", .listen = "127.0.0.1:0", .machine.apply = apply, .segment_bytes = 65536};
    cr_assert_eq(unlink("node/lock"), 0);
    for (int tries = 0; tries < 2; tries++) {
        cr_expect_neq(dgraft_node_open(&options, &second, &why), DGRAFT_OK);
        cr_expect_not_null(strstr(why.text, "it is open already"), "%s", why.text);
    }
    cr_expect_eq(commit(node), COMMANDS);
    dgraft_node_close(node);
    expect_all("node");
}

Test(node_directory, has_no_file_where_a_program_without_output_prints, .init = setup, .fini = teardown)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    int status = 0;
    const pid_t child = fork();
    cr_assert_geq(child, 0);
    if (child == 0) {
        (void)close(STDIN_FILENO);
        (void)close(STDOUT_FILENO);
        (void)close(STDERR_FILENO);
        const int made = fs->ops->open(fs, "new", DGRAFT_FS_CREATE);
        const int found = fs->ops->open(fs, "new", DGRAFT_FS_WRITE);
        _exit(made > STDERR_FILENO && found > STDERR_FILENO && made != found ? EXIT_SUCCESS : EXIT_FAILURE);
    }
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert_eq(status, 0);
}
