/* A disk that fails: the node says so, answers everything, acknowledges nothing more. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"
#include "tests/unit/node/driver/lone_driver.h"

#include <dgraft/node.h>

#include <criterion/criterion.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The operating system's files, until a sync is to fail. */
struct failing_fs {
    struct dgraft_fs fs;
    struct dgraft_fs_ops ops;
    bool fails;
    atomic_bool full;
};

static int failing_sync(struct dgraft_fs *fs, int file)
{
    struct failing_fs *self = (struct failing_fs *)fs;
    return self->fails ? -EIO : dgraft_fs_posix()->ops->sync(dgraft_fs_posix(), file);
}

static int failing_open(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    struct failing_fs *self = (struct failing_fs *)fs;
    return self->full && mode == DGRAFT_FS_CREATE ? -ENOSPC
                                                  : dgraft_fs_posix()->ops->open(dgraft_fs_posix(), path, mode);
}

static ssize_t failing_write(struct dgraft_fs *fs, int file, const struct iovec *pieces, int count, uint64_t offset)
{
    struct failing_fs *self = (struct failing_fs *)fs;
    return self->full ? -ENOSPC : dgraft_fs_posix()->ops->pwritev(dgraft_fs_posix(), file, pieces, count, offset);
}

static void note_disk(void *context, const struct dgraft_action_notice *notice)
{
    if (notice->kind == DGRAFT_NOTICE_DISK) {
        cr_assert_neq(notice->before, notice->after);
        *(int *)context = notice->after != 0 ? 1 : 2;
    }
}

static void propose(struct dgraft_driver *driver, struct call *call, size_t bytes)
{
    static char payload[2000];
    call_init(call, 1);
    call->pieces[0] = (struct iovec){payload, bytes};
    cr_assert_eq(dgraft_driver_propose(driver, &call->proposal), DGRAFT_OK);
}

Test(halt, a_failed_sync_ends_acknowledgement_and_every_proposal_is_answered_once)
{
    static struct lone_driver lone;
    struct dgraft_driver_status status;
    static struct call calls[4];
    size_t applied = 0;
    struct failing_fs failing = {.ops = *dgraft_fs_posix()->ops};
    failing.ops.sync = failing_sync;
    failing.fs.ops = &failing.ops;
    lone_prepare(&lone, "127.0.0.1:7001", "1=127.0.0.1:7001");
    lone.options.fs = &failing.fs;
    lone.options.machine.context = &applied;
    lone_start(&lone);
    lone_run(&lone, 1000);
    propose(lone.driver, &calls[0], 10);
    lone_run(&lone, 10);
    cr_assert_eq(calls[0].answer.fate, DGRAFT_PROPOSAL_COMMITTED);

    failing.fails = true;
    propose(lone.driver, &calls[1], 10);
    propose(lone.driver, &calls[2], 2000);
    lone_run(&lone, 10);
    failing.fails = false;
    lone.driver->compactor.drop_due =
        true; /* an old snapshot was being freed: that must end, because its room may be needed */
    dgraft_driver_turn(lone.driver, lone.now_ns, 0);
    cr_assert(dgraft_driver_file_work(lone.driver));
    propose(lone.driver, &calls[3], 10);
    lone_run(&lone, 1000);
    dgraft_driver_status(lone.driver, &status);
    cr_assert(status.poisoned);
    cr_assert_not_null(strstr(status.poisoned_why.text, "sync"), "%s", status.poisoned_why.text);
    cr_assert_neq(status.core.role, DGRAFT_ROLE_LEADER, "it leads no more, though the disk works again");
    for (int i = 1; i < 3; i++) {
        cr_assert_eq(calls[i].answered, 1, "call %d", i);
        cr_assert_eq(calls[i].answer.fate, DGRAFT_PROPOSAL_UNKNOWN, "call %d", i);
    }
    cr_assert_eq(calls[3].answered, 1);
    cr_assert_eq(calls[3].answer.fate, DGRAFT_PROPOSAL_REFUSED);
    cr_assert_eq(applied, 1);
    lone_stop(&lone);
    for (int i = 0; i < 4; i++) {
        cr_assert_eq(calls[i].answered, 1, "call %d", i);
        cr_assert_eq(calls[i].released, 1, "call %d", i);
    }
    lone_close(&lone);
}

Test(halt, a_disk_is_reported_when_it_lacks_space_for_another_segment_and_when_it_has_it_again)
{
    static struct lone_driver lone;
    static struct call call;
    size_t applied = 0;
    int told = 0;
    struct failing_fs failing = {.ops = *dgraft_fs_posix()->ops};
    failing.ops.open = failing_open;
    failing.fs.ops = &failing.ops;
    lone_prepare(&lone, "127.0.0.1:7001", "1=127.0.0.1:7001");
    lone.options.fs = &failing.fs;
    lone.options.machine.context = &applied;
    lone.options.listener.context = &told;
    lone.options.listener.notice = note_disk;
    lone_start(&lone);
    lone_run(&lone, 1000);
    failing.full = true;
    dgraft_driver_spare(lone.driver);
    cr_assert_eq(told, 0);
    propose(lone.driver, &call, 10);
    lone_run(&lone, 10);
    cr_assert_eq(told, 1);
    cr_assert_eq(call.answer.fate, DGRAFT_PROPOSAL_COMMITTED, "the only voter leads on in the room that is left");
    failing.full = false;
    dgraft_driver_spare(lone.driver);
    dgraft_driver_turn(lone.driver, lone.now_ns + MS, 0);
    cr_assert_eq(told, 2);
    lone_close(&lone);
}

/* A proposal of one byte to a node with threads. */
struct far_call {
    struct dgraft_proposal proposal;
    struct iovec piece;
    char byte;
    _Atomic int fate;
    atomic_bool released;
};

static void on_fate(void *context, const struct dgraft_proposal_answer *answer)
{
    atomic_store(&((struct far_call *)context)->fate, (int)answer->fate);
}

static void on_gone(void *context)
{
    atomic_store(&((struct far_call *)context)->released, true);
}

/* Proposes, and waits until it is answered and given back. */
static int fate_of(struct dgraft_node *node, struct far_call *call)
{
    memset(call, 0, sizeof *call);
    call->piece = (struct iovec){&call->byte, 1};
    call->proposal = (struct dgraft_proposal){
        .pieces = &call->piece, .piece_count = 1, .context = call, .answered = on_fate, .released = on_gone};
    cr_assert_eq(dgraft_node_propose(node, &call->proposal), DGRAFT_OK);
    AWAIT(atomic_load(&call->fate) != 0 && atomic_load(&call->released));
    return atomic_load(&call->fate);
}

/* Proposes until one is committed, for a minute at most. */
static bool commits(struct dgraft_node *node)
{
    static struct far_call call;
    for (int i = 0; i < 3000; i++) {
        if (fate_of(node, &call) == DGRAFT_PROPOSAL_COMMITTED) {
            return true;
        }
        nap_ms(20);
    }
    return false;
}

Test(halt, a_node_with_threads_resumes_after_a_full_disk_by_itself)
{
    char directory[] = "comeback-test-XXXXXX";
    struct dgraft_why why = {.text = ""};
    struct dgraft_node *node = NULL;
    struct dgraft_driver_status status;
    static struct failing_fs failing;
    failing.ops = *dgraft_fs_posix()->ops;
    failing.ops.open = failing_open;
    failing.ops.pwritev = failing_write;
    failing.fs.ops = &failing.ops;
    temp_directory_make(directory);
    cr_assert_eq(dgraft_node_format(directory, "test", 1, "1=127.0.0.1:1", &why), DGRAFT_OK, "%s", why.text);
    const struct dgraft_node_options options = {.directory = directory,
                                                .listen = "127.0.0.1:0",
                                                .fs = &failing.fs,
                                                .machine = {.apply = lone_apply},
                                                .check_invariants = true};
    cr_assert_eq(dgraft_node_open(&options, &node, &why), DGRAFT_OK, "%s", why.text);
    cr_assert(commits(node));
    failing.full = true;
    static struct far_call call;
    cr_assert_eq(fate_of(node, &call), DGRAFT_PROPOSAL_UNKNOWN);
    AWAIT((dgraft_node_status(node, &status), status.poisoned));
    nap_ms(3000); /* it tries to resume, in vain */
    dgraft_node_status(node, &status);
    cr_assert(status.poisoned && status.waits_for_room, "%s", status.poisoned_why.text);
    failing.full = false;
    cr_assert(commits(node));
    dgraft_node_status(node, &status);
    cr_assert_eq(status.came_back, 1u);
    cr_assert_not(status.poisoned);
    dgraft_node_close(node);
    temp_directory_remove(directory);
}
