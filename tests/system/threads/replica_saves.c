/* A slow `save` of replica.h, with the node's real threads: heartbeats go on, the program's functions run one at a
 * time, and the state is on the disk before `save` returns. The test wraps the call that opens the node, to request a
 * snapshot without 64 MiB of commands. */
#include "node/runtime/node_private.h"
#include "tests/support/harness_members.h"
#include "tests/support/temp_directory.h"

#include <dgraft/replica.h>

#include <stdatomic.h>
#include <string.h>
#include <sys/stat.h>

enum { TIMEOUT_MS = 240, HEARTBEATS = 20, STATE_BYTES = 3 << 20 };

struct member {
    struct dgraft_replica_options options;
    struct dgraft_replica *replica;
    struct dgraft_node *node;
    char directory[64];
    atomic_int inside; /* how many of its functions run */
    atomic_bool saving;
    atomic_bool may_return;
    bool loaded;
};

static char base[] = "replica_saves-XXXXXX";
static struct member members[MEMBERS];
static char state[STATE_BYTES];
static _Thread_local struct member *opening;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
enum dgraft_status __real_dgraft_node_open_replica(const struct node_system *system,
                                                   const struct dgraft_node_options *options,
                                                   const struct dgraft_replica_carrier *carrier,
                                                   struct dgraft_node **out, struct dgraft_why *why);
enum dgraft_status __wrap_dgraft_node_open_replica(const struct node_system *system,
                                                   const struct dgraft_node_options *options,
                                                   const struct dgraft_replica_carrier *carrier,
                                                   struct dgraft_node **out, struct dgraft_why *why);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

enum dgraft_status __wrap_dgraft_node_open_replica(const struct node_system *system,
                                                   const struct dgraft_node_options *options,
                                                   const struct dgraft_replica_carrier *carrier,
                                                   struct dgraft_node **out, struct dgraft_why *why)
{
    CHECK(options->election_timeout_ns == (options->addresses != NULL ? TIMEOUT_MS : 300) * UINT64_C(1000000),
          "the wrong election timeout");
    const enum dgraft_status status = __real_dgraft_node_open_replica(system, options, carrier, out, why);
    opening->node = *out;
    return status;
}

static size_t apply(void *context, const void *command, size_t size, void *result)
{
    struct member *member = context;
    (void)command, (void)size, (void)result;
    CHECK(atomic_load(&member->inside) == 0, "`apply` was called during `save`");
    return 0;
}

static bool save(void *context, struct dgraft_replica_writer *writer)
{
    struct member *member = context;
    atomic_store(&member->inside, 1);
    dgraft_replica_write(writer, state, sizeof state);
    atomic_store(&member->saving, true);
    AWAIT(atomic_load(&member->may_return));
    atomic_store(&member->inside, 0);
    return true;
}

static bool load(void *context, const void *bytes, size_t size)
{
    struct member *member = context;
    member->loaded = size == sizeof state && memcmp(bytes, state, size) == 0;
    return member->loaded;
}

static void *open_member(void *context)
{
    opening = context;
    opening->replica = must_open_replica(&opening->options);
    return NULL;
}

static void open_all(void)
{
    static char list[MEMBER_LIST_BYTES];
    own_members_at(list, 7001);
    for (unsigned i = 0; i < MEMBERS; i++) {
        struct member *member = &members[i];
        (void)snprintf(member->directory, sizeof member->directory, "%s/%u", base, i + 1);
        member->options = (struct dgraft_replica_options){.directory = member->directory,
                                                          .members = list,
                                                          .id = i + 1,
                                                          .state = member,
                                                          .apply = apply,
                                                          .save = save,
                                                          .load = load,
                                                          .election_timeout_ms = TIMEOUT_MS};
    }
    open_together(open_member, members, MEMBERS, sizeof *members);
}

/* The result is valid until the next call. */
static const struct dgraft_driver_status *status_of(const struct member *member)
{
    static struct dgraft_driver_status status;
    dgraft_node_status(member->node, &status);
    return &status;
}

static bool leads(const struct member *member)
{
    struct dgraft_replica_status status;
    dgraft_replica_get_status(member->replica, &status);
    return status.leader == status.id;
}

static void refuse_timeout(unsigned timeout_ms)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    const struct dgraft_replica_options options = {
        .directory = base, .apply = apply, .election_timeout_ms = timeout_ms};
    CHECK(dgraft_replica_open(&options, why, sizeof why) == NULL && strstr(why, "`election_timeout_ms`") != NULL,
          "%u ms", timeout_ms);
}

static void ignore_end(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    (void)argument, (void)end, (void)result;
}

/* Writes a large state once the close has begun. */
static bool save_during_close(void *context, struct dgraft_replica_writer *writer)
{
    struct member *member = context;
    char path[128];
    struct stat file;
    const struct dgraft_replica_call call = {.done = ignore_end, .local = true};
    CHECK(dgraft_replica_read_async(member->replica, NULL, &call) == DGRAFT_REPLICA_STARTED, "read");
    atomic_store(&member->saving, true);
    AWAIT(dgraft_replica_read_async(member->replica, NULL, &call) == DGRAFT_REPLICA_CLOSED);
    (void)snprintf(path, sizeof path, "%s/snapshot.new", member->directory);
    for (int i = 0; i < 4; i++) {
        dgraft_replica_write(writer, state, sizeof state);
    }
    CHECK(stat(path, &file) != 0 || file.st_size < STATE_BYTES, "the close waits for the state to be written");
    return true;
}

/* The member is alone, and starts quickly in spite of its election timeout. */
static void close_with_calls_abandons_the_save(void)
{
    static struct member alone;
    (void)snprintf(alone.directory, sizeof alone.directory, "%s/alone", base);
    alone.options = (struct dgraft_replica_options){.directory = alone.directory,
                                                    .state = &alone,
                                                    .apply = apply,
                                                    .save = save_during_close,
                                                    .load = load,
                                                    .election_timeout_ms = 60000};
    (void)open_member(&alone);
    CHECK(dgraft_replica_submit(alone.replica, "", 0, NULL, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "submit");
    AWAIT(dgraft_node_snapshot(alone.node) == DGRAFT_OK);
    AWAIT(atomic_load(&alone.saving));
    dgraft_replica_close(alone.replica);
}

int main(void)
{
    char path[128];
    struct stat file;
    temp_directory_make(base);
    for (size_t i = 0; i < sizeof state; i++) {
        state[i] = (char)(i % 251);
    }
    refuse_timeout(9);
    refuse_timeout(60001);
    close_with_calls_abandons_the_save();
    open_all();
    CHECK(dgraft_replica_submit(members[0].replica, "", 0, NULL, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "submit");
    dgraft_node_id id;
    AWAIT((id = status_of(&members[0])->core.leader) != 0);
    struct member *leader = &members[id - 1];
    AWAIT(dgraft_node_snapshot(leader->node) == DGRAFT_OK);
    AWAIT(atomic_load(&leader->saving));
    (void)snprintf(path, sizeof path, "%s/snapshot.new", leader->directory);
    CHECK(stat(path, &file) == 0 && file.st_size > STATE_BYTES / 2, "the state is not on the disk");

    /* Frames are counted, not terms compared: a loaded machine may cause an election anyway. */
    const uint64_t sent = status_of(leader)->frames_sent;
    (void)dgraft_replica_submit(leader->replica, "", 0, NULL, 10);
    AWAIT(status_of(leader)->frames_sent >= sent + HEARTBEATS);

    /* Without the others it steps down, and its status says so before `save` returns. */
    dgraft_replica_close(members[id % MEMBERS].replica);
    dgraft_replica_close(members[(id + 1) % MEMBERS].replica);
    AWAIT(!leads(leader));
    atomic_store(&leader->may_return, true);
    AWAIT(status_of(leader)->snapshots.made == 1);

    dgraft_replica_close(leader->replica);
    (void)open_member(leader);
    CHECK(leader->loaded, "the saved state was not loaded");
    dgraft_replica_close(leader->replica);
    temp_directory_remove(base);
    return 0;
}
