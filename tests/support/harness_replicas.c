/* Three replicas in one process (harness_replicas.h). */
#include "harness_replicas.h"

#include "node/replica/base/replica_state.h"

#include <string.h>

struct member members[MEMBERS + 1];

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct member *member = state;
    struct dgraft_replica_context context;
    uint32_t number = COMMANDS;
    CHECK(size >= sizeof number && dgraft_replica_get_context(&context), "a command of %zu bytes", size);
    memcpy(&number, command, sizeof number);
    CHECK(number < COMMANDS, "command %u", number);
    atomic_store(&member->index[number], context.index);
    atomic_store(&member->term, context.term);
    atomic_fetch_add(&member->applied[number], 1);
    memcpy(result, &number, sizeof number);
    return sizeof number;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    struct member *member = state;
    for (unsigned i = 0; i < COMMANDS; i++) {
        const unsigned count = atomic_load(&member->applied[i]);
        dgraft_replica_write(writer, &count, sizeof count);
    }
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    struct member *member = state;
    CHECK(size == COMMANDS * sizeof(unsigned), "a saved state of %zu bytes", size);
    for (unsigned i = 0; i < COMMANDS; i++) {
        unsigned count = 0;
        memcpy(&count, (const char *)bytes + i * sizeof count, sizeof count);
        atomic_store(&member->applied[i], count);
    }
    atomic_fetch_add(&member->loads, 1);
    return true;
}

void member_open(struct member *member)
{
    for (unsigned i = 0; i < COMMANDS; i++) {
        atomic_store(&member->applied[i], 0);
    }
    member->replica = must_open_replica(&member->options);
}

void member_close(struct member *member)
{
    dgraft_replica_close(member->replica);
    member->replica = NULL;
}

static void *open_in_thread(void *member)
{
    member_open(member);
    return NULL;
}

void three_replicas_prepare(const char *directory, const struct dgraft_replica_options *options)
{
    static char list[MEMBER_LIST_BYTES];
    own_members_at(list, FIRST_MEMBER_PORT);
    for (unsigned id = 1; id <= MEMBERS; id++) {
        struct member *member = memset(&members[id], 0, sizeof *members);
        (void)snprintf(member->directory, sizeof member->directory, "%s-%u", directory, id);
        member->options = (struct dgraft_replica_options){.directory = member->directory,
                                                          .members = list,
                                                          .id = id,
                                                          .state = member,
                                                          .apply = apply,
                                                          .save = save,
                                                          .load = load,
                                                          .key_file = options->key_file,
                                                          .admin = options->admin,
                                                          .election_timeout_ms = ELECTION_TIMEOUT_MS,
                                                          .leader_changed = options->leader_changed};
    }
}

void three_replicas_open(void)
{
    open_together(open_in_thread, &members[1], MEMBERS, sizeof *members);
    (void)three_replicas_leader();
}

void three_replicas_close(void)
{
    for (int id = 1; id <= MEMBERS; id++) {
        member_close(&members[id]);
    }
}

unsigned member_leader(const struct member *member)
{
    struct dgraft_replica_status status;
    dgraft_replica_get_status(member->replica, &status);
    return status.leader;
}

unsigned three_replicas_leader(void)
{
    unsigned leader = 0;
    while (leader == 0) {
        for (int id = 1; id <= MEMBERS; id++) {
            if (members[id].replica != NULL) {
                (void)member_applied(&members[id], 0);
                leader = member_leader(&members[id]);
            }
        }
    }
    return leader;
}

static struct dgraft_node *node_of(unsigned id)
{
    return members[id].replica != NULL ? members[id].replica->node : NULL;
}

unsigned three_replicas_stop_clock(void)
{
    struct dgraft_node *const nodes[] = {node_of(1), node_of(2), node_of(3)};
    return 1 + (unsigned)node_clock_stop_with_leader(nodes, ELECTION_TIMEOUT_MS);
}

void three_replicas_pass_timeout(unsigned leader)
{
    struct dgraft_node *const nodes[] = {node_of(1), node_of(2), node_of(3)};
    node_clock_pass_timeout(nodes, (int)leader - 1, ELECTION_TIMEOUT_MS);
}

void member_must_submit(const struct member *member, uint32_t command)
{
    struct dgraft_replica_result result;
    CHECK(dgraft_replica_submit(member->replica, &command, sizeof command, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE,
          "command %u: %s", command, result.why);
    CHECK(result.size == sizeof command && memcmp(result.bytes, &command, sizeof command) == 0,
          "command %u got the result of another one", command);
}

unsigned member_applied(struct member *member, uint32_t command)
{
    struct dgraft_replica_result result;
    CHECK(dgraft_replica_read(member->replica, NULL, NULL, &result, PATIENCE_MS) == DGRAFT_REPLICA_DONE,
          "a read on member %u: %s", member->options.id, result.why);
    return atomic_load(&member->applied[command]);
}

void outcome_done(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct outcome *outcome = argument;
    outcome->end = end;
    outcome->result = *result;
    CHECK(atomic_fetch_add(&outcome->callbacks, 1) == 0, "a second callback");
}

enum dgraft_replica_end outcome_await(struct outcome *outcome)
{
    AWAIT(atomic_load(&outcome->callbacks) > 0);
    return outcome->end;
}

void member_start(const struct member *member, uint32_t command, unsigned timeout_ms, struct outcome *outcome)
{
    const struct dgraft_replica_call call = {.done = outcome_done, .argument = outcome, .timeout_ms = timeout_ms};
    atomic_store(&outcome->callbacks, 0);
    const enum dgraft_replica_start start =
        dgraft_replica_submit_async(member->replica, &command, sizeof command, &call);
    CHECK(start == DGRAFT_REPLICA_STARTED, "command %u: %s", command, dgraft_replica_start_text(start));
}
