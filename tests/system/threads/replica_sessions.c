/* The sessions of replica.h: closing a replica ends them, and a table that others have filled does not let a removed
 * member return. */
#include "node/replica/base/replica_state.h"
#include "relayed_replicas.h"
#include "tests/support/temp_directory.h"

#include <string.h>

enum { TABLE_SESSIONS = 4096, OPENINGS = 256 };

static struct dgraft_replica_result result;

#define MUST(call) CHECK((call) == DGRAFT_REPLICA_DONE, "%s: %s", #call, result.why)

static struct dgraft_sessions_stats sessions_of(const struct member *member)
{
    struct dgraft_driver_status status;
    MUST(dgraft_replica_read(member->replica, NULL, NULL, &result, PATIENCE_MS));
    dgraft_node_status(member->replica->node, &status);
    return status.sessions;
}

/* Closing waits only an election timeout, so the clock stands still. */
static void closing_ends_sessions(void)
{
    member_must_submit(&members[2], 1);
    (void)three_replicas_stop_clock();
    member_close(&members[2]);
    node_clock_run();
    AWAIT(sessions_of(&members[1]).closed > 0);
    member_open(&members[2]);
}

static void count_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)answer;
    atomic_fetch_add((atomic_uint *)context, 1);
}

/* Opens sessions as programs do that are killed afterwards. */
static void fill_table(void)
{
    static struct dgraft_proposal openings[OPENINGS];
    static atomic_uint answers;
    while (sessions_of(&members[1]).open < TABLE_SESSIONS) {
        struct dgraft_node *node = members[three_replicas_leader()].replica->node;
        unsigned started = 0;
        atomic_store(&answers, 0);
        for (unsigned i = 0; i < OPENINGS; i++) {
            openings[i] = (struct dgraft_proposal){.context = &answers, .answered = count_answer};
            started += dgraft_node_session_open(node, &openings[i], 3600000 * NS_PER_MS) == DGRAFT_OK;
        }
        AWAIT(atomic_load(&answers) == started);
    }
}

static void note_change(void *context, const struct dgraft_change_answer *answer)
{
    atomic_store((atomic_int *)context, (int)answer->fate);
}

/* A member also knows the list before the newest one. After one more change only its snapshot names the removed one. */
static void add_absent_learner(void)
{
    static atomic_int fate;
    char address[48];
    (void)own_address(address, 17004);
    for (struct dgraft_driver_status status = {.generation = 0}; dgraft_members_find(&status.members, 4) == NULL;) {
        struct dgraft_node *node = members[three_replicas_leader()].replica->node;
        struct dgraft_change change = {.kind = DGRAFT_CHANGE_ADD_LEARNER,
                                       .member = 4,
                                       .address = address,
                                       .context = &fate,
                                       .answered = note_change};
        atomic_store(&fate, -1);
        if (dgraft_node_change(node, &change) == DGRAFT_OK) {
            AWAIT(atomic_load(&fate) != -1);
        }
        dgraft_node_status(node, &status);
    }
}

static void removed_member_stays_out(void)
{
    struct dgraft_replica_options options = members[3].options;
    member_close(&members[3]);
    MUST(dgraft_replica_remove_member(members[1].replica, 3, &result, PATIENCE_MS));
    add_absent_learner();
    for (unsigned id = 1; id <= 2; id++) {
        fill_table();
        MUST(dgraft_replica_read(members[id].replica, NULL, NULL, &result, PATIENCE_MS));
        MUST(dgraft_replica_save(members[id].replica, &result, PATIENCE_MS));
        member_close(&members[id]);
        member_open(&members[id]);
    }
    (void)three_replicas_leader();
    temp_directory_remove(options.directory);
    for (options.first_start_ms = 200; strstr(result.why, "member 3 was removed") == NULL;
         options.first_start_ms *= 2) {
        CHECK(options.first_start_ms < PATIENCE_MS, "%s", result.why);
        CHECK(dgraft_replica_open(&options, result.why, sizeof result.why) == NULL, "member 3 has returned");
    }
}

int main(void)
{
    char base[] = "replica_sessions-XXXXXX";
    char directory[50];
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/member", base);
    relayed_replicas_open(directory, &(struct dgraft_replica_options){.admin = DGRAFT_REPLICA_ADMIN_OFF});
    closing_ends_sessions();
    removed_member_stays_out();
    relayed_replicas_close();
    temp_directory_remove(base);
    return 0;
}
