/* A new cluster's directory that begins with a state machine's state. */
#include "node/restore/restore_finish.h"
#include "tests/support/temp_directory.h"

#include <dgraft/node.h>
#include <dgraft/restore.h>
#include <dgraft/stored_state.h>

#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define INITIAL_MEMBERS "1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003"

/* A state that is a text. */
struct state {
    char text[64];
    bool fails;
};

static char room[] = "/tmp/dgraft-restore-XXXXXX";
static struct dgraft_why why;

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

static bool save(void *context, struct dgraft_snapshot_writer *writer)
{
    const struct state *state = context;
    return !state->fails && dgraft_snapshot_write(writer, state->text, sizeof state->text);
}

static bool load(void *context, const uint8_t *bytes, size_t size)
{
    struct state *state = context;
    memcpy(state->text, bytes, size == sizeof state->text ? size : 0);
    return size == sizeof state->text;
}

static void enter(void)
{
    temp_directory_make(room);
    cr_assert_eq(chdir(room), 0);
}

static void leave(void)
{
    temp_directory_remove(room);
}

TestSuite(restore, .init = enter, .fini = leave);

static enum dgraft_status restore(const char *directory, dgraft_node_id node, struct state *state, uint64_t origin)
{
    const struct dgraft_state_machine machine = {.context = state, .apply = apply, .snapshot = save, .restore = load};
    const struct dgraft_restore what = {.directory = directory,
                                        .cluster = "again",
                                        .members = INITIAL_MEMBERS,
                                        .node = node,
                                        .machine = &machine,
                                        .origin = origin,
                                        .fingerprint = 5,
                                        .program = "text"};
    return dgraft_restore(&what, &why);
}

static struct dgraft_inspect_summary read_back(const char *directory, struct state *state)
{
    const struct dgraft_state_machine machine = {.context = state, .apply = apply, .snapshot = save, .restore = load};
    struct dgraft_inspect_summary summary;
    struct dgraft_position applied;
    cr_assert_eq(dgraft_stored_state_load(dgraft_fs_posix(), directory, &machine, &summary, &applied, &why), DGRAFT_OK,
                 "%s", why.text);
    cr_assert_eq(summary.notes + summary.damages, 0);
    cr_assert_geq(applied.index, 1 + DGRAFT_RESTORE_SKIP_DEFAULT);
    cr_assert_eq(summary.first.index, 0, "nobody may be sent entries that lack the state");
    return summary;
}

Test(restore, initial_members_have_the_state_and_one_cluster_if_it_is_the_same)
{
    struct state state = {.text = "all there is"};
    struct state got = {.text = ""};
    cr_assert_eq(restore("n1", 1, &state, 7), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(restore("n2", 2, &state, 7), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(restore("n3", 3, &state, 8), DGRAFT_OK, "%s", why.text);
    const uint64_t cluster = read_back("n1", &got).identity.cluster;
    cr_assert_str_eq(got.text, "all there is");
    cr_assert_eq(read_back("n2", &got).identity.cluster, cluster);
    cr_assert_neq(read_back("n3", &got).identity.cluster, cluster);
    cr_assert_eq(restore("n1", 1, &state, 7), DGRAFT_STATUS_CONFIG, "there is one already");
}

Test(restore, leaves_nothing_behind_when_the_machine_fails)
{
    struct state state = {.fails = true};
    cr_assert_eq(restore("n1", 1, &state, 7), DGRAFT_STATUS_UNSUPPORTED, "%s", why.text);
    cr_assert_neq(access("n1", F_OK), 0);
    cr_assert_neq(access("n1/partial", F_OK), 0);
    cr_assert_eq(restore("n1", 4, &state, 7), DGRAFT_STATUS_CONFIG, "no founder");
    cr_assert_neq(access("n1/partial", F_OK), 0);
}

Test(restore, begins_again_where_another_was_killed)
{
    struct state state = {.text = "all there is"};
    struct state got = {.text = ""};
    cr_assert_eq(mkdir("n1", 0755), 0);
    cr_assert_eq(restore("n1/partial", 1, &state, 7), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(restore("n1", 1, &state, 7), DGRAFT_OK, "%s", why.text);
    (void)read_back("n1", &got);
    cr_assert_neq(access("n1/partial", F_OK), 0);
}

static void move(const char *name)
{
    char command[200];
    (void)snprintf(command, sizeof command, "mv n1/partial/%s n1/", name);
    cr_assert_eq(system(command), 0);
}

Test(restore, begins_again_where_another_was_killed_while_it_moved_its_files)
{
    static const char *const order[] = {"lock", "*.mark", "log-*1", "snapshot-*", "log-*"};
    struct state state = {.text = "all there is"};
    struct state got = {.text = ""};
    for (size_t moved = 1; moved <= sizeof order / sizeof order[0]; moved++) {
        cr_assert_eq(mkdir("n1", 0755), 0);
        cr_assert_eq(restore("n1/partial", 1, &state, 7), DGRAFT_OK, "%s", why.text);
        for (size_t i = 0; i < moved; i++) {
            move(order[i]);
        }
        cr_assert_eq(restore("n1", 1, &state, 7), DGRAFT_OK, "%zu moved: %s", moved, why.text);
        (void)read_back("n1", &got);
        cr_assert_neq(access("n1/partial", F_OK), 0);
        temp_directory_remove("n1");
    }
}

/* Changes of names that were not synced survive in any order. */
Test(restore, begins_again_after_a_power_failure)
{
    static const char *const outcomes[] = {"rm n1/partial/lock", "mv n1/partial/log-* n1/"};
    struct state state = {.text = "all there is"};
    struct state got = {.text = ""};
    for (size_t i = 0; i < sizeof outcomes / sizeof outcomes[0]; i++) {
        cr_assert_eq(mkdir("n1", 0755), 0);
        cr_assert_eq(restore("n1/partial", 1, &state, 7), DGRAFT_OK, "%s", why.text);
        cr_assert_eq(system(outcomes[i]), 0);
        cr_assert_eq(restore("n1", 1, &state, 7), DGRAFT_OK, "%s: %s", outcomes[i], why.text);
        (void)read_back("n1", &got);
        temp_directory_remove("n1");
    }
}

Test(restore, spares_a_directory_without_state_and_files_of_others)
{
    struct state state = {.text = "all there is"};
    cr_assert_eq(restore("n1", 1, &state, 7), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(unlink("n1/state"), 0);
    cr_assert_eq(restore("n1", 1, &state, 7), DGRAFT_STATUS_CONFIG, "a damaged node");
    cr_assert_eq(system("test -e n1/lock && ls n1/log-* n1/snapshot-* >/dev/null"), 0);

    cr_assert_eq(mkdir("n2", 0755), 0);
    cr_assert_eq(restore("n2/partial", 1, &state, 7), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(system("mv n2/partial/lock n2/ && touch n2/snapshot-monday.bak n2/log-of-incident.txt"), 0);
    cr_assert_eq(restore("n2", 1, &state, 7), DGRAFT_STATUS_CONFIG);
    cr_assert_eq(access("n2/snapshot-monday.bak", F_OK), 0);
    cr_assert_eq(access("n2/log-of-incident.txt", F_OK), 0);
}

Test(restore, spares_a_folder_that_only_has_the_name)
{
    struct state state = {.text = "all there is"};
    cr_assert_eq(mkdir("n1", 0755), 0);
    cr_assert_eq(mkdir("n1/partial", 0755), 0);
    FILE *file = fopen("n1/partial/statement.pdf", "w");
    cr_assert_not_null(file);
    cr_assert_eq(fclose(file), 0);
    cr_assert_eq(restore("n1", 1, &state, 7), DGRAFT_STATUS_CONFIG);
    cr_assert_eq(access("n1/partial/statement.pdf", F_OK), 0);
}

Test(restore, of_two_at_once_one_is_refused)
{
    struct state state = {.text = "all there is"};
    cr_assert_eq(mkdir("n1", 0755), 0);
    const int other = open("n1", O_RDONLY | O_DIRECTORY);
    cr_assert_eq(flock(other, LOCK_EX), 0);
    cr_assert_eq(restore("n1", 1, &state, 7), DGRAFT_STATUS_CONFIG);
    cr_assert_not_null(strstr(why.text, "another process"), "%s", why.text);
    cr_assert_eq(close(other), 0);
    cr_assert_eq(restore("n1", 1, &state, 7), DGRAFT_OK, "%s", why.text);
}

Test(restore, origins_are_told_by_cluster_and_entry)
{
    struct dgraft_inspect_summary summary = {.identity = {.cluster = 5}};
    const struct dgraft_position applied = {9, 2};
    const uint64_t origin = dgraft_restore_origin(&summary, &applied);
    cr_assert_eq(dgraft_restore_origin(&summary, &(struct dgraft_position){9, 2}), origin);
    cr_assert_neq(dgraft_restore_origin(&summary, &(struct dgraft_position){10, 2}), origin);
    cr_assert_neq(dgraft_restore_origin(&summary, &(struct dgraft_position){9, 3}), origin);
    summary.identity.cluster = 6;
    cr_assert_neq(dgraft_restore_origin(&summary, &applied), origin);
}

#define YEAR_2026_NS UINT64_C(1767225600000000000)
#define YEAR_US      UINT64_C(31556952000000)

static uint64_t wall_ns;

static uint64_t read_clock(void *context)
{
    (void)context;
    return wall_ns;
}

static struct node_system system_at(uint64_t since_2026_us)
{
    struct node_system system = *dgraft_system_posix();
    system.wall_ns = read_clock;
    wall_ns = since_2026_us != 0 ? YEAR_2026_NS + since_2026_us * 1000 : 0;
    return system;
}

Test(restore, begins_at_the_clock_unless_that_is_behind_the_files)
{
    static const struct {
        uint64_t now; /* 0: the clock is not set */
        struct dgraft_position end;
        uint64_t skip;
        dgraft_node_id node;
        struct dgraft_position start;
    } rows[] = {
        {YEAR_US, {50, 3}, 0, 1, {YEAR_US, YEAR_US / 1000}},
        {YEAR_US, {YEAR_US - 5000, YEAR_US / 1000 - 4}, 0, 1, {YEAR_US, YEAR_US / 1000}},
        {YEAR_US, {YEAR_US, YEAR_US / 1000}, 0, 1, {YEAR_US + 1000000000, YEAR_US / 1000 + 1000000}},
        {YEAR_US, {50, YEAR_US}, 0, 1, {YEAR_US, YEAR_US + 1000000}},
        {0, {50, 3}, 0, 1, {1000000050, 1000003}},
        {YEAR_US, {50, 3}, DGRAFT_RESTORE_SKIP_DEFAULT, 1, {1000000050, 1000003}},
        {YEAR_US, {50, 3}, DGRAFT_RESTORE_SKIP_NONE, 1, {50, 3}},
        {YEAR_US, {50, 3}, 0, 2, {52, 4}},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct node_system system = system_at(rows[i].now);
        const struct dgraft_restore what = {.members = "1=a:1,2=b:1/learner",
                                            .node = rows[i].node,
                                            .continues.position = rows[i].end,
                                            .skip = rows[i].skip};
        const struct restore_start start = dgraft_restore_start(&system, &what, rows[i].end);
        cr_assert(dgraft_position_equal(start.position, rows[i].start), "row %zu", i);
    }
}

Test(restore, warns_of_a_clock_before_the_last_entry)
{
    char text[RESTORE_START_TEXT_BYTES];
    const struct dgraft_restore what = {
        .members = INITIAL_MEMBERS, .node = 1, .continues = {{50, 3}, YEAR_2026_NS + YEAR_US * 1000}};
    for (uint64_t behind_s = 30; behind_s <= 90; behind_s += 60) {
        const struct node_system system = system_at(YEAR_US - behind_s * 1000000);
        const struct restore_start start = dgraft_restore_start(&system, &what, what.continues.position);
        cr_assert_eq(strstr(dgraft_restore_describe_start(&start, "", text), "set it") != NULL, behind_s > 60);
    }
}

Test(restore, refuses_a_clock_that_would_use_up_the_indexes)
{
    struct state state = {.text = ""};
    const struct dgraft_state_machine machine = {.context = &state, .apply = apply, .snapshot = save, .restore = load};
    const struct dgraft_restore what = {.directory = "n1",
                                        .cluster = "again",
                                        .members = INITIAL_MEMBERS,
                                        .node = 1,
                                        .machine = &machine,
                                        .continues.position = {50, 3}};
    struct node_system system = system_at(143 * YEAR_US);
    struct restore_start start = dgraft_restore_start(&system, &what, what.continues.position);
    cr_assert_eq(dgraft_restore_on(&system, &what, &start, &why), DGRAFT_STATUS_CONFIG);
    cr_assert(strstr(why.text, "set the clock") != NULL && access("n1", F_OK) != 0, "%s", why.text);

    system = system_at(142 * YEAR_US);
    start = dgraft_restore_start(&system, &what, what.continues.position);
    cr_assert_eq(dgraft_restore_on(&system, &what, &start, &why), DGRAFT_OK, "%s", why.text);
}
