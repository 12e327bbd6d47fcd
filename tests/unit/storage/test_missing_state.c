/* A directory without `state`: nobody is told to remove what is not dgraft's, nor what a node may need. */
#include "storage/log/disk_format.h"
#include "storage_rig.h"

#include <criterion/criterion.h>
#include <string.h>

static struct memory_fs *memory;
static struct dgraft_why why;

static void setup(void)
{
    memory = memory_fs_new();
}

static void teardown(void)
{
    memory_fs_free(memory);
}

TestSuite(missing_state, .init = setup, .fini = teardown);

static void put(const char *path)
{
    memory_fs_put(memory, "node", path, (const uint8_t *)"x", 1);
}

static enum dgraft_status open_status(void)
{
    const struct dgraft_storage_options options = {0};
    struct dgraft_storage *none = NULL;
    const enum dgraft_status status = dgraft_storage_open(memory_fs_seam(memory), "node", &options, &none, &why);
    cr_assert_null(none);
    return status;
}

static bool says(const char *words)
{
    return strstr(why.text, words) != NULL;
}

Test(missing_state, of_somebody_else_names_a_file_and_asks_to_remove_nothing)
{
    put("node/thesis.tex");
    cr_assert_eq(open_status(), DGRAFT_STATUS_NOT_FOUND);
    cr_assert(says("not a node's directory") && says("thesis.tex") && says("check the path"), "%s", why.text);
    cr_assert(!says("remove") && !says("format"), "%s", why.text);
}

Test(missing_state, of_somebody_else_with_a_file_named_as_one_of_ours_is_still_somebody_elses)
{
    put("node/lock");
    put("node/log-0000000000000001.bak");
    cr_assert_eq(open_status(), DGRAFT_STATUS_NOT_FOUND);
    cr_assert(says("not a node's directory") && says("log-0000000000000001.bak"), "%s", why.text);
    cr_assert(!says("remove"), "%s", why.text);
}

Test(missing_state, names_no_byte_that_could_play_with_a_terminal)
{
    put("node/\033[2Jgone");
    cr_assert_eq(open_status(), DGRAFT_STATUS_NOT_FOUND);
    cr_assert(says("(?[2Jgone)"), "%s", why.text);
}

Test(missing_state, after_a_format_that_never_finished_may_be_formatted_again)
{
    put("node/lock");
    put("node/log-0000000000000001");
    put("node/state.new");
    cr_assert_eq(open_status(), DGRAFT_STATUS_NOT_FOUND);
    cr_assert(says("never finished") && says("raftctl format"), "%s", why.text);
    cr_assert(says("if no node has ever run"), "%s", why.text);
}

Test(missing_state, with_later_segments_is_a_node_that_lost_its_vote)
{
    put("node/lock");
    put("node/log-0000000000000001");
    put("node/log-0000000000000002");
    cr_assert_eq(open_status(), DGRAFT_STATUS_DAMAGED);
    cr_assert(says("term and vote are lost"), "%s", why.text);
}

Test(missing_state, tells_a_program_what_it_tells_people)
{
    put("node/log-0000000000000002");
    cr_assert_eq(open_status(), DGRAFT_STATUS_DAMAGED);
    cr_assert_eq(why.code, DGRAFT_STATUS_DAMAGED);
    cr_assert_not_null(why.remedy);
    cr_assert_str_eq(why.text + strlen(why.text) - strlen(why.remedy), why.remedy);
    cr_assert_str_eq(why.path, "node");
    why.text[why.cause_bytes] = '\0';
    cr_assert(says("term and vote are lost") && !says("nothing was changed"), "%s", why.text);
}

static enum dgraft_status format_status(void)
{
    struct rig_log log;
    return rig_format(memory_fs_seam(memory), &log, &why);
}

/* Each file has the name of one that a format leaves, and contents that it does not write. */
Test(missing_state, is_not_formatted_if_a_file_may_be_somebody_elses)
{
    static const char *const names[] = {"node/lock", "node/state.new", "node/log-0000000000000001"};
    for (size_t i = 0; i < 3; i++) {
        uint64_t size;
        memory_fs_clear(memory);
        put(names[i]);
        cr_assert_eq(format_status(), DGRAFT_STATUS_NOT_EMPTY, "%s", names[i]);
        cr_assert_not_null(memory_fs_bytes(memory, names[i], &size));
    }
}

/* The node has written to its first segment. */
Test(missing_state, is_not_formatted_if_a_node_has_run_on_it)
{
    const struct dgraft_place place = {.store = 1, .sequence = 1, .offset = 8192};
    uint8_t segment[12288] = "dglg";
    uint64_t size;
    for (uint64_t number = 2; number <= 3; number++) {
        struct dgraft_batch batch = {.length = DGRAFT_BATCH_HEADER_BYTES, .number = number, .first = 1};
        dgraft_batch_encode(&batch, &place, segment + place.offset);
        memory_fs_clear(memory);
        memory_fs_put(memory, "node", "node/log-0000000000000001", segment, sizeof segment);
        cr_assert_eq(format_status(), number == 2 ? DGRAFT_OK : DGRAFT_STATUS_NOT_EMPTY);
    }
    cr_assert_eq(memcmp(memory_fs_bytes(memory, "node/log-0000000000000001", &size), segment, sizeof segment), 0);
}

Test(missing_state, is_not_formatted_by_two_processes_at_once)
{
    struct dgraft_fs *fs = memory_fs_seam(memory);
    memory_fs_put(memory, "node", "node/lock", NULL, 0);
    const int other = fs->ops->open(fs, "node/lock", DGRAFT_FS_WRITE);
    cr_assert_eq(fs->ops->lock(fs, other), 0);
    cr_assert_eq(format_status(), DGRAFT_STATUS_LOCKED);
    cr_assert_eq(fs->ops->close(fs, other), 0);
    cr_assert_eq(format_status(), DGRAFT_OK);
    cr_assert_eq(memory_fs_open_files(memory), 0);
}
