/* Whatever happens to the flight record's disk, the node does its work: it elects itself, commits and applies. */
#include "lone_driver.h"
#include "tests/unit/storage/memory_fs.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define PATH "records/flight"

struct recorded {
    struct lone_driver node;
    struct memory_fs *memory; /* the record's disk */
    size_t applied;
    uint32_t warnings; /* about the record */
    bool released;
};

static void take_log(void *context, enum dgraft_log_level level, const char *text)
{
    struct recorded *recorded = context;
    recorded->warnings += level == DGRAFT_LOG_WARNING && strstr(text, "flight record") != NULL;
}

static void prepare(struct recorded *recorded)
{
    memset(recorded, 0, sizeof *recorded);
    lone_prepare(&recorded->node, "127.0.0.1:7001", "1=127.0.0.1:7001");
    recorded->memory = memory_fs_new();
    memory_fs_put(recorded->memory, "records", "records/other", NULL, 0);
}

static void start(struct recorded *recorded)
{
    struct dgraft_driver_options *options = &recorded->node.options;
    options->machine.context = &recorded->applied;
    options->sink.context = recorded;
    options->sink.log = take_log;
    options->flight.fs = memory_fs_seam(recorded->memory);
    options->flight.path = PATH;
    options->flight.bytes = 2u * 1024 * 1024;
    lone_start(&recorded->node);
}

static void run(struct recorded *recorded, uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        lone_run(&recorded->node, 1);
        dgraft_driver_flight_write(recorded->node.driver);
    }
}

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    cr_assert_eq(answer->fate, DGRAFT_PROPOSAL_COMMITTED);
}

static void on_released(void *context)
{
    ((struct recorded *)context)->released = true;
}

/* A command is proposed, and applied. */
static void work(struct recorded *recorded)
{
    char bytes[] = "a command";
    struct iovec piece = {bytes, sizeof bytes};
    struct dgraft_proposal proposal = {
        .pieces = &piece, .piece_count = 1, .context = recorded, .answered = on_answered, .released = on_released};
    const size_t before = recorded->applied;
    recorded->released = false;
    cr_assert_eq(dgraft_driver_propose(recorded->node.driver, &proposal), DGRAFT_OK);
    run(recorded, 20);
    cr_assert(recorded->released && recorded->applied == before + 1);
}

static void clean_up(struct recorded *recorded)
{
    memory_fs_free(recorded->memory);
    lone_close(&recorded->node);
}

/* Elects itself, works, ends; returns how many calls of the record's disk that took. */
static uint64_t live(struct recorded *recorded)
{
    start(recorded);
    run(recorded, 400);
    work(recorded);
    work(recorded);
    lone_stop(&recorded->node);
    return memory_fs_calls(recorded->memory);
}

Test(driver_flight, every_call_of_the_records_disk_may_fail_for_ever)
{
    static const int errors[] = {EIO, ENOSPC};
    static struct recorded recorded;
    prepare(&recorded);
    const uint64_t calls = live(&recorded);
    cr_assert(calls > 20 && recorded.warnings == 0, "%llu calls", (unsigned long long)calls);
    clean_up(&recorded);
    for (uint64_t call = 1; call < calls; call += call < 8 ? 1 : 7) {
        prepare(&recorded);
        memory_fs_fail_at(recorded.memory, call, errors[call % 2], true);
        (void)live(&recorded);
        cr_assert_leq(recorded.warnings, 1);
        cr_assert(recorded.warnings == 1 || call > calls - 10, "call %llu", (unsigned long long)call);
        clean_up(&recorded);
    }
}

Test(driver_flight, an_interrupted_call_of_the_records_disk_is_made_again)
{
    static struct recorded recorded;
    for (uint64_t call = 1; call <= 20; call++) {
        prepare(&recorded);
        memory_fs_fail_at(recorded.memory, call, EINTR, false);
        (void)live(&recorded);
        cr_assert_eq(recorded.warnings, 0, "call %llu", (unsigned long long)call);
        clean_up(&recorded);
    }
}

Test(driver_flight, a_full_disk_ends_the_record_and_the_next_start_is_without_one)
{
    static struct recorded recorded;
    struct dgraft_driver_status status;
    prepare(&recorded);
    memory_fs_free_space(recorded.memory, 50000);
    start(&recorded);
    run(&recorded, 3000);
    work(&recorded);
    dgraft_driver_status(recorded.node.driver, &status);
    cr_assert(status.records && status.flight.error == ENOSPC);
    cr_assert_eq(recorded.warnings, 1);
    lone_stop(&recorded.node);

    memory_fs_free(recorded.memory);
    recorded.memory = memory_fs_new();
    memory_fs_put(recorded.memory, "records", "records/other", NULL, 0);
    memory_fs_free_space(recorded.memory, 0);
    start(&recorded);
    run(&recorded, 400);
    work(&recorded);
    dgraft_driver_status(recorded.node.driver, &status);
    cr_assert_not(status.records);
    cr_assert_eq(recorded.warnings, 2);
    lone_stop(&recorded.node);
    clean_up(&recorded);
}
