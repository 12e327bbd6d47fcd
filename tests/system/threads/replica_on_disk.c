/* A program on replica.h whose state is on a disk: `commit`, `freeze`, `load_from`, replies, and a state that is lost. The
 * disk is a second copy of the state, which only `commit` changes. */
#include "node/replica/base/replica_state.h"
#include "tests/support/harness_members.h"
#include "tests/support/node_clock.h"
#include "tests/support/temp_directory.h"

#include <fcntl.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>

enum { FILLER_WORDS = 800000, REPLY_BYTES = 3000000, TAIL_ENTRIES = 3000, VERIFY_AFTER_MS = 10000 };

struct program {
    struct dgraft_replica *replica;
    struct dgraft_replica_options options;
    char directory[80];
    unsigned count; /* of commands: the state */
    atomic_uint stored;
    unsigned char bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];

    atomic_uint applies, commits, loads, views, commit_ms, saved_version, replaced, damaged;
    atomic_bool holds_commit, holds_save, saves_for_ever, is_full, cannot_freeze;
};

struct view {
    struct program *program;
    unsigned count;
};

static struct program programs[MEMBERS + 1];
static char room[] = "/tmp/dgraft-on-disk-XXXXXX";
static char list[128];
static char why[DGRAFT_REPLICA_WHY_BYTES];

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
enum dgraft_status __real_dgraft_node_open_replica(const struct node_system *system,
                                                   const struct dgraft_node_options *options,
                                                   const struct dgraft_replica_carrier *carrier,
                                                   struct dgraft_node **out, struct dgraft_why *reason);
enum dgraft_status __wrap_dgraft_node_open_replica(const struct node_system *system,
                                                   const struct dgraft_node_options *options,
                                                   const struct dgraft_replica_carrier *carrier,
                                                   struct dgraft_node **out, struct dgraft_why *reason);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

/* Either option rules out the long tail, so a member that misses TAIL_ENTRIES needs a snapshot. */
enum dgraft_status __wrap_dgraft_node_open_replica(const struct node_system *system,
                                                   const struct dgraft_node_options *options,
                                                   const struct dgraft_replica_carrier *carrier,
                                                   struct dgraft_node **out, struct dgraft_why *reason)
{
    struct dgraft_node_options limited = *options;
    if (strcmp(options->directory, programs[1].directory) == 0) {
        limited.snapshot_tail = 1024;
    } else {
        limited.snapshot_tail_bytes = 32 << 20;
    }
    return __real_dgraft_node_open_replica(system, &limited, carrier, out, reason);
}

/* A command that is not empty gets a reply, which ends with its result. */
static size_t apply(void *state, const void *command, size_t size, void *result)
{
    static const char filler[REPLY_BYTES];
    struct program *program = state;
    (void)command;
    program->count++;
    program->applies++;
    if (size > 0) {
        dgraft_replica_reply(filler, sizeof filler);
        dgraft_replica_reply(&program->count, sizeof program->count);
    }
    memcpy(result, &program->count, sizeof program->count);
    return sizeof program->count;
}

static bool can_store(struct program *program)
{
    if (program->is_full) {
        program->count += 1000000;
        dgraft_replica_state_lost(NULL, "the disk is full");
        return false;
    }
    return true;
}

static void commit(void *state, const void *bookmark)
{
    struct program *program = state;
    AWAIT(!program->holds_commit);
    if (program->commit_ms > 0) {
        node_clock_skip_ms(program->commit_ms);
    }
    if (can_store(program)) {
        memcpy(program->bookmark, bookmark, sizeof program->bookmark);
        program->stored = program->count;
        program->commits++;
    }
}

static void *freeze(void *state)
{
    struct program *program = state;
    if (program->cannot_freeze) {
        return NULL;
    }
    struct view *view = malloc(sizeof *view);
    CHECK(view != NULL && program->views++ == 0 && program->count == program->stored, "a second or early view");
    *view = (struct view){program, program->count};
    return view;
}

static bool save(void *frozen, struct dgraft_replica_writer *writer)
{
    struct view *view = frozen;
    unsigned words[1000];
    AWAIT(!view->program->holds_save);
    for (unsigned i = 0; i < FILLER_WORDS; i++) {
        words[i % 1000] = i;
        if (i % 1000 == 999) {
            dgraft_replica_write(writer, words, sizeof words);
        }
    }
    struct dgraft_replica_result result;
    CHECK(!view->program->saves_for_ever ||
              dgraft_replica_submit(view->program->replica, "", 0, &result, 0) == DGRAFT_REPLICA_NOT_DONE,
          "`save` may wait for a command");
    while (view->program->saves_for_ever && dgraft_replica_save_is_wanted(writer)) {
        nap_ms(1);
    }
    dgraft_replica_write(writer, &view->count, sizeof view->count);
    view->program->saved_version = dgraft_replica_save_version(writer);
    view->program->views--;
    free(view);
    return true;
}

static bool load_from(void *state, struct dgraft_replica_reader *reader)
{
    struct program *program = state;
    unsigned words[125];
    CHECK(program->views == 0, "a view is being saved");
    for (unsigned i = 0; i < FILLER_WORDS; i += 125) {
        if (dgraft_replica_take(reader, words, sizeof words) != sizeof words) {
            return false;
        }
        CHECK(words[0] == i && words[124] == i + 124, "word %u", i);
    }
    CHECK(dgraft_replica_bytes_left(reader) == 4 && dgraft_replica_take(reader, words, sizeof words) == 4, "the end");
    program->count = words[0];
    program->loads++;
    return can_store(program);
}

static bool clear(void *state)
{
    ((struct program *)state)->count = 0;
    return can_store(state);
}

static bool is_empty(void *state)
{
    return ((struct program *)state)->count == 0;
}

static uint64_t digest(void *state, unsigned version)
{
    (void)version;
    return ((struct program *)state)->count;
}

static void say(void *state, const char *line)
{
    CHECK(strstr(line, "differ") == NULL, "%s", line);
    ((struct program *)state)->replaced += strstr(line, "a new snapshot takes its place") != NULL;
    ((struct program *)state)->damaged += strstr(line, "the snapshot is damaged") != NULL;
}

static void look(void *state, void *count)
{
    *(unsigned *)count = ((struct program *)state)->count;
}

static struct program *make(unsigned id, const char *name, const char *members_list)
{
    struct program *program = &programs[id];
    *program = (struct program){.options = {.directory = program->directory,
                                            .members = members_list,
                                            .id = id,
                                            .state = program,
                                            .apply = apply,
                                            .save = save,
                                            .log = say,
                                            .digest = digest,
                                            .version = 2,
                                            .commit = commit,
                                            .bookmark = program->bookmark,
                                            .freeze = freeze,
                                            .load_from = load_from,
                                            .clear = clear}};
    if (members_list != NULL && strchr(members_list, ',') != NULL) {
        program->options.is_empty = is_empty; /* one of several members needs it */
    }
    (void)snprintf(program->directory, sizeof program->directory, "%s/%s%u", room, name, id);
    return program;
}

static bool try_restart(struct program *program)
{
    dgraft_replica_close(program->replica);
    program->count = program->stored;
    program->applies = program->loads = 0;
    program->replica = dgraft_replica_open(&program->options, why, sizeof why);
    return program->replica != NULL;
}

static struct program *restart(struct program *program)
{
    CHECK(try_restart(program), "%s", why);
    return program;
}

static void stop(struct program *program)
{
    dgraft_replica_close(program->replica);
    program->replica = NULL;
    CHECK(program->views == 0, "a view outlives the replica");
}

#define MUST(call, ...)                                                                                                \
    do {                                                                                                               \
        struct dgraft_replica_result ended = {.size = 0};                                                              \
        CHECK(dgraft_replica_##call(__VA_ARGS__, &ended, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s", ended.why);        \
    } while (0)

static unsigned count_at(struct program *program)
{
    unsigned count = 0;
    MUST(read, program->replica, look, &count);
    return count;
}

static struct dgraft_replica_status status_of(struct program *program)
{
    struct dgraft_replica_status status;
    dgraft_replica_get_status(program->replica, &status);
    return status;
}

static dgraft_index compacted_at(const struct program *program)
{
    struct dgraft_driver_status status;
    dgraft_node_status(program->replica->node, &status);
    return status.core.compacted.index;
}

static bool status_says(struct program *program, const char *words)
{
    const struct dgraft_replica_status status = status_of(program);
    return !status.healthy && strstr(status.why, words) != NULL;
}

static atomic_uint under_way;

static void check_stored(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    unsigned count;
    memcpy(&count, result->bytes, sizeof count);
    CHECK(end == DGRAFT_REPLICA_DONE && count <= ((struct program *)argument)->stored, "%s", result->why);
    under_way--;
}

static void submit_many(struct program *program, unsigned count)
{
    const struct dgraft_replica_call call = {.done = check_stored, .argument = program, .timeout_ms = PATIENCE_MS};
    under_way = count;
    for (unsigned i = 0; i < count; i++) {
        CHECK(dgraft_replica_submit_async(program->replica, "", 0, &call) == DGRAFT_REPLICA_STARTED, "busy");
    }
    program->holds_commit = false;
    AWAIT(under_way == 0);
}

/* Submits a command whose time is up while `commit` cannot end. */
static struct dgraft_replica_result submit_unknown(struct program *program, atomic_bool *obstacle)
{
    struct dgraft_replica_result result;
    *obstacle = true;
    for (unsigned ms = 30; dgraft_replica_submit(program->replica, "r", 1, &result, ms) != DGRAFT_REPLICA_UNKNOWN;
         ms *= 2) {
        CHECK(ms < PATIENCE_MS && result.size == 0, "%s", result.why);
    }
    return result;
}

static void retry(struct program *program, struct dgraft_replica_result *result)
{
    CHECK(dgraft_replica_retry(program->replica, "r", 1, result, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "%s",
          result->why);
}

static void expect_reply(struct program *program, struct dgraft_replica_result result, unsigned count)
{
    retry(program, &result);
    CHECK(!result.reply_lost && !result.result_lost && result.reply_size == REPLY_BYTES + sizeof count, "no reply");
    CHECK(memcmp(result.bytes, &count, sizeof count) == 0 &&
              memcmp((char *)result.reply + REPLY_BYTES, &count, sizeof count) == 0,
          "not the result %u", count);
    free(result.reply);
}

static void commands_share_commits_and_go_on_during_a_save(void)
{
    struct program *program = restart(make(1, "shared", NULL));
    (void)count_at(program); /* it leads now */
    node_clock_stop();
    program->commit_ms = 30;
    program->holds_commit = true; /* until all are submitted */
    submit_many(program, 3000);
    CHECK(program->commits < 150, "%u commits", program->commits);
    program->commit_ms = 0;
    node_clock_run();
    MUST(upgrade, program->replica, 2);
    program->holds_save = true;
    AWAIT(dgraft_replica_save(program->replica, NULL, 10) != DGRAFT_REPLICA_DONE && program->views == 1);
    submit_many(program, 10);
    program->holds_save = false;
    MUST(save, program->replica);
    CHECK(program->saved_version == 2, "version %u", program->saved_version);
    submit_many(program, 5);
    CHECK(count_at(restart(program)) == 3015 && program->applies == 0 && program->loads == 0, "it was built again");

    program->saves_for_ever = true;
    AWAIT(dgraft_replica_save(program->replica, NULL, 10) != DGRAFT_REPLICA_DONE && program->views == 1);
    stop(program);
    program->options.bookmark = NULL;
    program->options.cancel_start = &(const int){1};
    CHECK(!try_restart(program) && program->loads == 0, "it loads although it was cancelled");
    program->options.cancel_start = NULL;
    program->saves_for_ever = false; /* the start copies a state without a bookmark */
    CHECK(count_at(restart(program)) == 3015 && program->applies == 5 && program->loads == 1, "%u", program->applies);
    stop(program);

    program->options.bookmark = program->bookmark;
    program->directory[strlen(room) + 1] = 'x';
    CHECK(!try_restart(program) && strstr(why, "has a `bookmark`") != NULL && access(program->directory, F_OK) != 0,
          "%s", why);
    program->bookmark[24]++;
    CHECK(!try_restart(program) && strstr(why, "`bookmark` is damaged") != NULL, "%s", why);
}

static void a_restored_state_is_committed(void)
{
    char path[80];
    struct program *program = make(1, "restored", NULL);
    (void)snprintf(path, sizeof path, "%s/shared1", room);
    const struct dgraft_replica_source source = {.path = path};
    CHECK(dgraft_replica_restore(&program->options, &source, why, sizeof why) && program->stored == 3015, "%s", why);
    CHECK(program->saved_version == 2 && count_at(restart(program)) == 3015, "another state");
    MUST(submit, program->replica, "", 0);
    stop(program);
    CHECK(!dgraft_replica_restore(&program->options, &source, why, sizeof why) && program->stored == 3016 &&
              strstr(why, "has a `bookmark`") != NULL,
          "a state in use was replaced: %s", why);
}

static void a_retry_gets_its_reply_or_is_told(void)
{
    struct program *program = restart(make(1, "replies", NULL));
    MUST(submit, program->replica, "", 0);
    struct dgraft_replica_result result = submit_unknown(program, &program->holds_commit);
    program->holds_commit = false;
    AWAIT(program->stored == 2);
    expect_reply(program, result, 2);
    retry(program, &result);
    CHECK(result.reply_lost && result.reply == NULL && !result.result_lost && result.bytes[0] == 2, "it is kept twice");
    CHECK(dgraft_replica_submit(program->replica, "r", 1, NULL, PATIENCE_MS) == DGRAFT_REPLICA_DONE,
          "without a result");

    result = submit_unknown(program, &program->holds_commit);
    program->holds_commit = false;
    AWAIT(program->stored == 4);
    CHECK(count_at(restart(program)) == 4, "another state");
    MUST(save, program->replica);
    retry(restart(program), &result);
    CHECK(result.result_lost && result.reply_lost && result.size == 0 && count_at(program) == 4, "a result is made up");
    stop(program);
}

static void a_sole_member_rebuilds_its_state(void)
{
    struct program *program = make(1, "sole", NULL);
    program->options.is_empty = is_empty;
    restart(program);
    const struct dgraft_replica_call local = {.local = true, .timeout_ms = 30};
    for (unsigned round = 1; round <= 2; round++) { /* by `clear`, then by `load_from` */
        submit_many(program, 9);
        const struct dgraft_replica_result result = submit_unknown(program, &program->is_full);
        AWAIT(status_says(program, "the disk is full"));
        CHECK(dgraft_replica_read_with(program->replica, look, &local, NULL) == DGRAFT_REPLICA_NOT_DONE, "it is read");
        CHECK(dgraft_replica_save(program->replica, NULL, PATIENCE_MS) == DGRAFT_REPLICA_NOT_DONE, "it is saved");
        program->is_full = false;
        CHECK(count_at(program) == 10 * round && (program->loads > 0) == (round == 2), "another state");
        expect_reply(program, result, 10 * round);
        stop(program);
        memset(program->bookmark, 0, sizeof program->bookmark);
        CHECK(count_at(restart(program)) == 10 * round, "commands are applied on top of their effects");
        MUST(save, program->replica);
        program->loads = 0;
    }
    program->is_full = true;
    dgraft_replica_state_lost(program->replica, "a wrong checksum");
    stop(program);
    program->is_full = false;
    program->stored = 7;
    CHECK(count_at(restart(program)) == 20 && restart(program)->loads == 0, "the loss is forgotten, or for ever");
    stop(program);
    make(1, "unclear", NULL)->options.clear = NULL;
    program->options.is_empty = is_empty;
    dgraft_replica_state_lost(restart(program)->replica, "a wrong checksum");
    AWAIT(status_says(program, "has no `clear`"));
    stop(program);
}

/* The node has not applied its log again yet, so the state is ahead of it. */
static void a_save_right_after_a_start_has_the_whole_state(void)
{
    struct program *program = make(1, "early", NULL);
    program->options.is_empty = is_empty;
    submit_many(restart(program), 3);
    program->saved_version = 0;
    MUST(save, restart(program)->replica);
    CHECK(program->saved_version == 1, "nothing was saved");
    stop(program);
}

static void data_from_before_the_first_start_is_kept(void)
{
    char addresses[2][OWN_ADDRESS_BYTES];
    char one[64];
    char two[128];
    (void)snprintf(one, sizeof one, "1=%s", own_address(addresses[0], 7011));
    (void)snprintf(two, sizeof two, "%s,2=%s", one, own_address(addresses[1], 7012));
    struct program *founder = make(1, "earlier", one);
    founder->stored = 1000;
    CHECK(count_at(restart(founder)) == 1000 && founder->loads == 0, "the first start has replaced it");
    CHECK(count_at(restart(founder)) == 1000 && founder->loads == 0, "the second start has replaced it");
    submit_many(founder, 1);
    dgraft_replica_state_lost(founder->replica, "a wrong checksum");
    CHECK(count_at(founder) == 1001 && founder->loads == 1, "a rebuild has lost it");

    struct program *joiner = make(2, "earlier", two);
    MUST(add_member, founder->replica, 2, addresses[1]);
    joiner->options.is_empty = NULL;
    CHECK(!try_restart(joiner) && strstr(why, "no `is_empty`") != NULL, "%s", why);
    joiner->options.is_empty = is_empty;
    joiner->stored = 5;
    CHECK(!try_restart(joiner) && strstr(why, "not empty") != NULL && access(joiner->directory, F_OK) != 0, "%s", why);
    joiner->stored = 0;
    CHECK(count_at(restart(joiner)) == 1001, "a new member lacks it");
    stop(joiner);
    stop(founder);
}

static void data_that_the_first_start_could_not_save_is_kept(void)
{
    struct program *program = make(1, "unsaved", NULL);
    program->stored = 1000;
    program->cannot_freeze = true;
    submit_many(restart(program), 1);
    dgraft_replica_state_lost(restart(program)->replica, "a wrong checksum");
    AWAIT(status_says(program, "was never saved"));
    stop(program);
    CHECK(!try_restart(program) && strstr(why, "keep it") != NULL && program->stored == 1001, "%s", why);

    struct program *other = make(2, "unsaved", NULL);
    other->options.id = 0;
    const struct dgraft_replica_source source = {.path = program->directory, .state_only = true};
    CHECK(!dgraft_replica_restore(&other->options, &source, why, sizeof why) && strstr(why, "unsaved.mark") != NULL,
          "%s", why);
}

static void expect_no_add_without_a_save(struct program *founder, const char *address)
{
    struct dgraft_replica_result result = {.size = 0};
    CHECK(dgraft_replica_add_member(founder->replica, 2, address, &result, PATIENCE_MS) == DGRAFT_REPLICA_NOT_DONE &&
              strstr(result.why, "`save` has failed") != NULL &&
              strstr(result.why, "restart the leader instead") != NULL,
          "%s", result.why);
}

static void a_state_that_began_empty_gets_members_without_a_save(void)
{
    char addresses[2][OWN_ADDRESS_BYTES];
    char one[64];
    char two[128];
    char marks[2][100];
    (void)snprintf(one, sizeof one, "1=%s", own_address(addresses[0], 7015));
    (void)snprintf(two, sizeof two, "%s,2=%s", one, own_address(addresses[1], 7016));
    struct program *founder = make(1, "never", one);
    founder->cannot_freeze = true;
    submit_many(restart(founder), 3);
    expect_no_add_without_a_save(founder, addresses[1]);
    stop(founder);
    (void)snprintf(marks[0], sizeof marks[0], "%s/unsaved.mark", founder->directory);
    (void)snprintf(marks[1], sizeof marks[1], "%s/empty.mark", founder->directory);
    CHECK(rename(marks[0], marks[1]) == 0, "no mark");
    MUST(add_member, restart(founder)->replica, 2, addresses[1]);
    struct program *joiner = make(2, "never", two);
    CHECK(count_at(restart(joiner)) == 3, "another state");
    stop(joiner);
    stop(founder);
}

static void a_repeated_restore_does_not_apply_the_log_twice(void)
{
    char path[80];
    struct program *program = make(1, "logged", NULL);
    program->options.is_empty = is_empty;
    submit_many(restart(program), 3);
    stop(program);
    (void)snprintf(path, sizeof path, "%s", program->directory);
    struct dgraft_replica_source source = {.path = path, .accept_loss = true, .state_only = true};
    make(1, "repeated", NULL);
    for (unsigned tries = 1; tries <= 2; tries++) {
        CHECK(dgraft_replica_restore(&program->options, &source, why, sizeof why) == (tries == 1) &&
                  program->stored == 3,
              "%u commands: %s", program->stored, why);
    }
    CHECK(strstr(why, "not empty") != NULL, "%s", why);
    CHECK(count_at(restart(program)) == 3, "the exported state cannot found a cluster");
    stop(program);

    source.state_only = false;
    make(1, "once", NULL);
    CHECK(dgraft_replica_restore(&program->options, &source, why, sizeof why), "%s", why);
    CHECK(count_at(restart(program)) == 3, "another state");
    stop(program);
}

/* The directory is then as one of version 0.3.0: its log begins at entry 1, and lacks the earlier data. */
static void data_that_is_saved_late_reaches_new_members(void)
{
    char addresses[2][OWN_ADDRESS_BYTES];
    char one[64];
    char two[128];
    (void)snprintf(one, sizeof one, "1=%s", own_address(addresses[0], 7013));
    (void)snprintf(two, sizeof two, "%s,2=%s", one, own_address(addresses[1], 7014));
    struct program *founder = make(1, "late", one);
    founder->stored = 1000;
    founder->cannot_freeze = true;
    submit_many(restart(founder), 1);
    expect_no_add_without_a_save(founder, addresses[1]);
    stop(founder);
    founder->cannot_freeze = false;
    dgraft_replica_state_lost(restart(founder)->replica, "a wrong checksum");
    CHECK(count_at(founder) == 1001 && founder->loads == 1, "a rebuild has lost it");

    struct program *joiner = make(2, "late", two);
    MUST(add_member, restart(founder)->replica, 2, addresses[1]);
    CHECK(count_at(restart(joiner)) == 1001, "a new member lacks it");
    stop(joiner);
    stop(founder);
}

static void damage_snapshot(const struct program *program, off_t offset)
{
    char pattern[100];
    glob_t found;
    (void)snprintf(pattern, sizeof pattern, "%s/snap*-*", program->directory);
    CHECK(glob(pattern, 0, NULL, &found) == 0, "no %s", pattern);
    const int file = open(found.gl_pathv[found.gl_pathc - 1], O_WRONLY);
    CHECK(file >= 0 && pwrite(file, "\2\2\2", 3, 4096 + offset) == 3 && close(file) == 0, "cannot damage it");
    globfree(&found);
}

static void move_to_partial(const struct program *program, const char *name)
{
    char from[200];
    char to[200];
    (void)snprintf(to, sizeof to, "%s/partial", program->directory);
    (void)mkdir(to, 0700);
    (void)snprintf(from, sizeof from, "%s/%s", program->directory, name);
    (void)snprintf(to, sizeof to, "%s/partial/%s", program->directory, name);
    CHECK(rename(from, to) == 0, "%s", from);
}

/* `from_state` leaves the files of a first start that has not stored its bookmark yet. */
static void a_first_snapshot_that_is_unfinished_or_damaged_erases_nothing(void)
{
    const struct dgraft_replica_source source = {.from_state = true, .skip = DGRAFT_REPLICA_SKIP_NONE};
    struct program *program = make(1, "killed", NULL);
    program->stored = program->count = 1000;
    CHECK(dgraft_replica_restore(&program->options, &source, why, sizeof why), "%s", why);
    move_to_partial(program, "state");
    move_to_partial(program, "snapshot-0000000000000001-0000000000000001");
    CHECK(count_at(restart(program)) == 1000, "the second start has erased it");
    stop(program);

    program = make(1, "rotten", NULL);
    program->stored = program->count = 1000;
    CHECK(dgraft_replica_restore(&program->options, &source, why, sizeof why), "%s", why);
    damage_snapshot(program, 2000000);
    CHECK(!try_restart(program) && strstr(why, "from_state") != NULL && program->stored == 1000, "%s", why);
}

/* Members 2 and 3 join member 1. */
static void open_three(void)
{
    for (unsigned id = 1; id <= MEMBERS; id++) {
        char address[OWN_ADDRESS_BYTES];
        (void)own_address(address, 7000 + id);
        (void)snprintf(list + strlen(list), sizeof list - strlen(list), "%s%u=%s", id > 1 ? "," : "", id, address);
        if (id > 1) {
            MUST(add_member, programs[1].replica, id, address);
        }
        submit_many(restart(make(id, "three", list)), 1);
        AWAIT(status_of(&programs[1]).member[id - 1].votes);
    }
}

static void a_leader_without_a_state_hands_over_and_still_votes(void)
{
    programs[1].is_full = true;
    dgraft_replica_state_lost(programs[1].replica, NULL);
    AWAIT(status_of(&programs[2]).leader > 1);
    stop(&programs[3]);
    submit_many(&programs[2], TAIL_ENTRIES);
    programs[1].is_full = false;
    CHECK(count_at(&programs[1]) == 3 + TAIL_ENTRIES, "another state");
    MUST(save, programs[1].replica);
    MUST(save, programs[2].replica);
    AWAIT(compacted_at(&programs[1]) > TAIL_ENTRIES / 2 && compacted_at(&programs[2]) > TAIL_ENTRIES / 2);

    programs[3].is_full = true; /* so that the snapshot that it receives cannot be stored at first */
    restart(&programs[3]);
    AWAIT(programs[3].loads > 0 && status_says(&programs[3], "the disk is full"));
    programs[3].is_full = false;
    CHECK(count_at(&programs[3]) == 3 + TAIL_ENTRIES && programs[3].stored == 3 + TAIL_ENTRIES, "another state");
}

static void a_damaged_snapshot_is_never_used(void)
{
    stop(&programs[1]);
    damage_snapshot(&programs[1], 2000000);
    const dgraft_time_ns started_ns = node_clock_now_ns();
    CHECK(count_at(restart(&programs[1])) == 3 + TAIL_ENTRIES, "another state");
    AWAIT(programs[1].replaced == 1);
    CHECK(node_clock_now_ns() - started_ns >= VERIFY_AFTER_MS * NS_PER_MS, "the start has read it");
    damage_snapshot(&programs[2], 2000000);
    dgraft_replica_state_lost(programs[2].replica, "a wrong checksum");
    submit_many(&programs[2], 1);

    CHECK(count_at(&programs[1]) == 4 + TAIL_ENTRIES, "another state");
    MUST(save, programs[1].replica);
    stop(&programs[1]);
    damage_snapshot(&programs[1], 50); /* in a member's disk id */
    CHECK(restart(&programs[1])->damaged > 0, "the start has used the damaged members");
    for (unsigned id = 1; id <= MEMBERS; id++) {
        CHECK(count_at(&programs[id]) == 4 + TAIL_ENTRIES, "another state");
        AWAIT(status_of(&programs[id]).healthy);
    }
}

static void a_removed_member_saves_or_refuses(void)
{
    struct dgraft_replica_result result;
    submit_many(&programs[3], 1);
    stop(&programs[3]);
    MUST(remove_member, programs[1].replica, 3);
    submit_many(&programs[1], TAIL_ENTRIES);
    MUST(save, programs[1].replica);
    MUST(save, programs[2].replica);
    restart(&programs[3]);
    AWAIT(status_says(&programs[3], "was removed"));
    CHECK(dgraft_replica_save(programs[3].replica, &result, PATIENCE_MS) != DGRAFT_REPLICA_UNKNOWN, "%s", result.why);
}

int main(void)
{
    temp_directory_make(room);
    node_clock_stop(); /* as after a suspend, so that it shows if a node mixes its clock with CLOCK_MONOTONIC */
    node_clock_skip_ms(3600000);
    node_clock_run();
    commands_share_commits_and_go_on_during_a_save();
    a_restored_state_is_committed();
    a_retry_gets_its_reply_or_is_told();
    a_sole_member_rebuilds_its_state();
    a_save_right_after_a_start_has_the_whole_state();
    data_from_before_the_first_start_is_kept();
    data_that_the_first_start_could_not_save_is_kept();
    data_that_is_saved_late_reaches_new_members();
    a_state_that_began_empty_gets_members_without_a_save();
    a_repeated_restore_does_not_apply_the_log_twice();
    a_first_snapshot_that_is_unfinished_or_damaged_erases_nothing();
    open_three();
    a_leader_without_a_state_hands_over_and_still_votes();
    a_damaged_snapshot_is_never_used();
    a_removed_member_saves_or_refuses();
    for (unsigned id = 1; id <= MEMBERS; id++) {
        stop(&programs[id]);
    }
    temp_directory_remove(room);
    return 0;
}
