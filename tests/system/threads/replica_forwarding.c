/* Commands that a follower forwards: DONE means applied once, and NOT_DONE means never, also if datagrams are lost,
 * arrive late, or are replayed to a later process. The test sees only replica.h and the datagrams, except that it closes
 * sessions through the leader's node instead of waiting for them to expire, and asks that node how much of its log is gone. */
#include "node/replica/base/replica_state.h"
#include "relayed_replicas.h"
#include "tests/support/temp_directory.h"

#include <dgraft/sealing.h>

#include <pthread.h>
#include <string.h>

enum { KEPT_MAX = 64 };

#define MARK "a marked command"

static struct member *const leader = &members[1];
static struct member *const follower = &members[2];

static char base[] = "replica_forwarding-XXXXXX";
static uint32_t last_command;
static atomic_int restarted_id;

static struct datagram kept[KEPT_MAX];
static atomic_uint kept_count;

static void keep(const struct datagram *datagram)
{
    static uint8_t copies[KEPT_MAX][2048];
    const unsigned count = atomic_load(&kept_count);
    if (count < KEPT_MAX && datagram->size <= sizeof copies[0]) {
        kept[count] = *datagram;
        kept[count].bytes = memcpy(copies[count], datagram->bytes, datagram->size);
        atomic_store(&kept_count, count + 1);
    }
}

static void begin_keeping(bool (*passes)(const struct datagram *datagram))
{
    network_filter(NULL);
    atomic_store(&kept_count, 0);
    network_filter(passes);
}

static void replay(void)
{
    for (unsigned i = 0; i < atomic_load(&kept_count); i++) {
        network_inject(&kept[i]);
    }
}

static bool hold_forwards(const struct datagram *datagram)
{
    const bool forwards = datagram_has(datagram, FRAME_FORWARD);
    if (forwards) {
        keep(datagram);
    }
    return !forwards;
}

static bool copy_forwards(const struct datagram *datagram)
{
    (void)hold_forwards(datagram);
    return true;
}

/* The leader receives forwarded commands and nothing else, and the followers only its answers to them. */
static bool copy_forwards_and_drop_the_rest(const struct datagram *datagram)
{
    return !hold_forwards(datagram) || datagram_has(datagram, FRAME_FORWARD_ACK);
}

static bool cut_off_leader(const struct datagram *datagram)
{
    return datagram->to != 1;
}

static bool copy_to_restarted(const struct datagram *datagram)
{
    if (datagram->to == atomic_load(&restarted_id) || datagram_has(datagram, FRAME_FORWARD)) {
        keep(datagram);
    }
    return true;
}

/* Delivers the kept datagrams late, and checks the promise of a command that had ended before. */
static void deliver_late_and_check(uint32_t command, enum dgraft_replica_end end, struct dgraft_replica_result *result)
{
    replay();
    network_heal();
    member_must_submit(follower, ++last_command);
    replay();
    member_must_submit(follower, ++last_command);
    const unsigned applied = member_applied(leader, command);
    CHECK(applied <= (end == DGRAFT_REPLICA_NOT_DONE ? 0 : 1), "it ended as %d, and was applied %u times", (int)end,
          applied);
    if (end == DGRAFT_REPLICA_UNKNOWN) {
        end = dgraft_replica_retry(follower->replica, &command, sizeof command, result, PATIENCE_MS);
        CHECK(end == DGRAFT_REPLICA_DONE && memcmp(result->bytes, &command, sizeof command) == 0, "%s", result->why);
        replay();
        member_must_submit(follower, ++last_command);
        CHECK(member_applied(leader, command) == 1, "the retry and the late datagram were both applied");
    }
}

static void datagram_arrives_after_the_timeout(void)
{
    struct dgraft_replica_result result;
    member_must_submit(follower, ++last_command);
    const uint32_t command = ++last_command;
    begin_keeping(hold_forwards);
    const enum dgraft_replica_end end =
        dgraft_replica_submit(follower->replica, &command, sizeof command, &result, 100);
    CHECK(end == DGRAFT_REPLICA_UNKNOWN || end == DGRAFT_REPLICA_NOT_DONE, "it ended as %d", (int)end);
    deliver_late_and_check(command, end, &result);
}

static bool follower_heard_leader_since(dgraft_time_ns since_ns)
{
    struct dgraft_driver_status status;
    dgraft_node_status(follower->replica->node, &status);
    for (uint32_t i = 0; i < status.core.peer_count; i++) {
        if (status.core.peers[i].id == 1) {
            return status.core.peers[i].heard_at_ns >= since_ns;
        }
    }
    return false;
}

/* Leaves the clock stopped, less than an election timeout after the follower has last heard the leader. */
static void depose_leader_unnoticed(void)
{
    CHECK(three_replicas_stop_clock() == 1, "another member leads");
    network_filter(cut_off_leader);
    for (int thirds = 0; member_leader(leader) == 1; thirds++) {
        CHECK(thirds < 100, "the leader does not step down");
        const dgraft_time_ns since_ns = node_clock_now_ns() + ELECTION_TIMEOUT_MS / 3 * UINT64_C(1000000);
        node_clock_skip_ms(ELECTION_TIMEOUT_MS / 3);
        AWAIT(member_leader(leader) != 1 || follower_heard_leader_since(since_ns));
    }
}

/* 1. The leader hears nobody and steps down, which the follower does not know yet.
 * 2. The follower forwards a command, and is refused until its time is up. The network keeps a duplicate.
 * 3. The same member leads again, and the duplicate arrives. */
static void duplicate_arrives_when_the_member_leads_again(void)
{
    unsigned timeout_ms = 100;
    do { /* until the call's time was enough to forward the command */
        CHECK(timeout_ms < PATIENCE_MS, "the follower does not forward its command");
        struct dgraft_replica_result result;
        member_must_submit(follower, ++last_command);
        const uint32_t command = ++last_command;
        depose_leader_unnoticed();
        begin_keeping(copy_forwards_and_drop_the_rest);
        const enum dgraft_replica_end end =
            dgraft_replica_submit(follower->replica, &command, sizeof command, &result, timeout_ms);
        CHECK(end == DGRAFT_REPLICA_UNKNOWN || end == DGRAFT_REPLICA_NOT_DONE, "it ended as %d", (int)end);
        network_heal();
        node_clock_run();
        CHECK(three_replicas_leader() == 1, "another member leads");
        deliver_late_and_check(command, end, &result);
        timeout_ms *= 2;
    } while (atomic_load(&kept_count) == 0);
}

static void duplicates_of_done_commands_arrive_in_a_later_term(void)
{
    const uint32_t first = last_command + 1;
    begin_keeping(copy_forwards);
    for (int i = 0; i < 10; i++) {
        member_must_submit(follower, ++last_command);
    }
    CHECK(atomic_load(&kept_count) >= 10, "commands do not travel in FORWARD frames");
    network_filter(cut_off_leader);
    AWAIT(member_leader(leader) != 1);
    network_heal();
    (void)three_replicas_leader();
    replay();
    member_must_submit(follower, ++last_command);
    for (uint32_t command = first; command <= last_command; command++) {
        CHECK(member_applied(leader, command) == 1, "command %u", command);
    }
}

/* The datagram with a thread's first command is lost, and that with its second one arrives. */
static void second_command_overtakes_the_first(void)
{
    static struct outcome outcomes[2];
    member_must_submit(follower, ++last_command);
    begin_keeping(hold_forwards);
    member_start(follower, ++last_command, PATIENCE_MS, &outcomes[0]);
    AWAIT(atomic_load(&kept_count) > 0);
    network_heal();
    member_start(follower, ++last_command, PATIENCE_MS, &outcomes[1]);
    CHECK(outcome_await(&outcomes[0]) == DGRAFT_REPLICA_DONE && outcome_await(&outcomes[1]) == DGRAFT_REPLICA_DONE,
          "%s%s", outcomes[0].result.why, outcomes[1].result.why);
    CHECK(atomic_load(&follower->index[last_command - 1]) < atomic_load(&follower->index[last_command]),
          "the second command was applied first");
}

static void store_fate(void *fate, const struct dgraft_proposal_answer *answer)
{
    atomic_store((atomic_int *)fate, (int)answer->fate);
}

static void close_session(dgraft_index session)
{
    static atomic_int fate;
    static struct dgraft_proposal proposal = {.context = &fate, .answered = store_fate};
    do {
        (void)three_replicas_leader();
        atomic_store(&fate, 0);
        CHECK(dgraft_node_session_close(leader->replica->node, &proposal, session) == DGRAFT_OK, "not taken");
        AWAIT(atomic_load(&fate) != 0);
    } while (atomic_load(&fate) != DGRAFT_PROPOSAL_COMMITTED);
}

/* Makes a command end as UNKNOWN. From then on no FORWARD passes. */
static void lose_command(uint32_t command, struct dgraft_replica_result *result)
{
    enum dgraft_replica_end end = DGRAFT_REPLICA_NOT_DONE;
    for (unsigned timeout_ms = 50; end != DGRAFT_REPLICA_UNKNOWN; timeout_ms *= 2) {
        CHECK(timeout_ms < PATIENCE_MS, "the follower does not forward its command");
        network_heal();
        member_must_submit(follower, 0);
        begin_keeping(hold_forwards);
        end = dgraft_replica_submit(follower->replica, &command, sizeof command, result, timeout_ms);
    }
    (void)member_applied(follower, 0); /* its earlier datagrams have reached the filter by then */
}

static void *submit_on_follower(void *command)
{
    member_must_submit(follower, *(const uint32_t *)command);
    return NULL;
}

/* The session ends with three commands on their way. The blocking call gets another session. The async call cannot,
 * because its thread may have submitted more. Nobody can tell the retry what became of its command. */
static void session_ends_under_way(void)
{
    static struct outcome outcome;
    struct dgraft_replica_result result;
    pthread_t thread;
    const uint32_t lost = ++last_command;
    const uint32_t async = ++last_command;
    uint32_t blocking = ++last_command;
    lose_command(lost, &result);
    member_start(follower, async, PATIENCE_MS, &outcome);
    CHECK(pthread_create(&thread, NULL, submit_on_follower, &blocking) == 0, "no thread");
    nap_ms(20); /* usually enough to send both; if not, they get a new session, and pass, too */
    close_session(result.session);
    replay();
    network_heal();
    (void)pthread_join(thread, NULL);
    const enum dgraft_replica_end end = outcome_await(&outcome);
    CHECK(end != DGRAFT_REPLICA_UNKNOWN && member_applied(leader, async) == (end == DGRAFT_REPLICA_DONE),
          "it ended as %d", (int)end);
    CHECK(dgraft_replica_retry(follower->replica, &lost, sizeof lost, &result, PATIENCE_MS) == DGRAFT_REPLICA_GIVEN_UP,
          "%s", result.why);
    CHECK(member_applied(leader, blocking) == 1 && member_applied(leader, lost) == 0, "applied in an ended session");
}

/* Another cluster may have had a session with the same id, but not with the same token. */
static void retry_has_another_token(void)
{
    struct dgraft_replica_result result;
    const uint32_t command = ++last_command;
    lose_command(command, &result);
    network_heal();
    result.token ^= 1;
    CHECK(dgraft_replica_retry(follower->replica, &command, sizeof command, &result, PATIENCE_MS) ==
              DGRAFT_REPLICA_GIVEN_UP,
          "%s", result.why);
    CHECK(member_applied(leader, command) == 0, "the other cluster's command was applied");
}

/* The log holds each command once. Only an election, which a busy machine may cause, lets it be stored again. */
static void commands_are_stored_once(struct member *member, struct relay_rule rule)
{
    enum { COUNT = 300, OTHER_ENTRIES_MAX = 10 }; /* those that open sessions */
    static struct outcome outcomes[COUNT];
    const uint32_t first = ++last_command;
    member_must_submit(member, first);
    const uint64_t term = atomic_load(&member->term);
    network_rule(0, 0, rule);
    for (unsigned i = 0; i < COUNT; i++) {
        member_start(member, ++last_command, PATIENCE_MS, &outcomes[i]);
        nap_ms(i % 10 == 0);
    }
    for (unsigned i = 0; i < COUNT; i++) {
        CHECK(outcome_await(&outcomes[i]) == DGRAFT_REPLICA_DONE, "%s", outcomes[i].result.why);
    }
    member_must_submit(member, ++last_command);
    network_heal();
    const uint64_t entries = atomic_load(&member->index[last_command]) - atomic_load(&member->index[first]) - 1;
    const uint64_t terms = atomic_load(&member->term) - term + 1;
    CHECK(entries <= terms * (COUNT + OTHER_ENTRIES_MAX), "%llu entries in %llu terms", (unsigned long long)entries,
          (unsigned long long)terms);
}

static dgraft_index compacted_at(const struct member *member)
{
    struct dgraft_driver_status status;
    dgraft_node_status(member->replica->node, &status);
    return status.core.compacted.index;
}

/* The follower hears nothing from the moment when the leader has stored the marked command. */
static bool cut_off_follower_at_mark(const struct datagram *datagram)
{
    static bool is_cut_off;
    is_cut_off =
        is_cut_off || (datagram->from == 1 && memmem(datagram->bytes, datagram->size, MARK, sizeof MARK) != NULL);
    return !is_cut_off || datagram->to != 2;
}

/* The follower hears nothing of its command until a snapshot has replaced the entry. */
static void snapshot_covers_the_command(void)
{
    enum { LATER_COMMANDS = 1100 }; /* more than the log keeps before a snapshot */
    static struct outcome later[LATER_COMMANDS];
    static struct outcome outcome;
    member_start(follower, ++last_command, PATIENCE_MS, &outcome);
    CHECK(outcome_await(&outcome) == DGRAFT_REPLICA_DONE && outcome.result.delivered, "%s", outcome.result.why);
    const uint32_t command = ++last_command;
    const struct dgraft_replica_call call = {
        .done = outcome_done, .argument = &outcome, .timeout_ms = 10 * PATIENCE_MS};
    uint8_t marked[sizeof command + sizeof MARK];
    memcpy(marked, &command, sizeof command);
    memcpy(marked + sizeof command, MARK, sizeof MARK);
    atomic_store(&outcome.callbacks, 0);
    network_filter(cut_off_follower_at_mark);
    CHECK(dgraft_replica_submit_async(follower->replica, marked, sizeof marked, &call) == DGRAFT_REPLICA_STARTED,
          "busy");
    AWAIT(atomic_load(&leader->applied[command]) == 1);
    for (unsigned i = 0; i < LATER_COMMANDS; i++) {
        member_start(leader, 0, PATIENCE_MS, &later[i]);
    }
    for (unsigned i = 0; i < LATER_COMMANDS; i++) {
        CHECK(outcome_await(&later[i]) == DGRAFT_REPLICA_DONE, "%s", later[i].result.why);
    }
    CHECK(dgraft_replica_save(leader->replica, NULL, PATIENCE_MS) == DGRAFT_REPLICA_DONE, "not saved");
    AWAIT(compacted_at(leader) >= atomic_load(&leader->index[command]));
    member_must_submit(leader, ++last_command);
    network_heal();
    CHECK(outcome_await(&outcome) == DGRAFT_REPLICA_DONE, "%s", outcome.result.why);
    CHECK(atomic_load(&follower->loads) > 0, "the follower caught up from the log");
    CHECK(!outcome.result.delivered, "`apply` never ran for this call");
    CHECK(outcome.result.size == sizeof command && memcmp(outcome.result.bytes, &command, sizeof command) == 0,
          "the result was lost");
    CHECK(member_applied(follower, command) == 1, "it was applied again");
}

/* A listener records what a follower receives from its start on, and replays it after the next start, ahead of the true
 * answers. The follower must not take an old session or an old answer for its own. */
static void datagrams_are_replayed_to_a_restarted_follower(void)
{
    static struct outcome outcome;
    const int id = (int)three_replicas_leader() % MEMBERS + 1;
    struct member *member = &members[id];
    member_close(member);
    atomic_store(&restarted_id, id);
    begin_keeping(copy_to_restarted);
    member_open(member);
    const uint32_t first = ++last_command;
    member_must_submit(member, first);
    network_heal();
    member_close(member);

    network_rule(id, 0, (struct relay_rule){.delay_ns = 20000000});
    member_open(member);
    const uint32_t second = ++last_command;
    member_start(member, second, PATIENCE_MS, &outcome);
    while (atomic_load(&outcome.callbacks) == 0) {
        replay();
        nap_ms(5);
    }
    network_heal();
    CHECK(outcome.end == DGRAFT_REPLICA_DONE, "%s", outcome.result.why);
    CHECK(memcmp(outcome.result.bytes, &second, sizeof second) == 0, "it got the result of another command");
    CHECK(member_applied(member, second) == 1, "DONE, and applied %u times", member_applied(member, second));
    CHECK(member_applied(member, first) == 1, "the recorded command was applied again");
}

static void open_cluster(const char *name, const char *key_file)
{
    char directory[50];
    (void)snprintf(directory, sizeof directory, "%s/%s", base, name);
    relayed_replicas_open(directory, &(struct dgraft_replica_options){.key_file = key_file});
}

int main(void)
{
    char key_file[50];
    struct dgraft_key key;
    temp_directory_make(base);
    open_cluster("plain", NULL);
    datagrams_are_replayed_to_a_restarted_follower();
    datagram_arrives_after_the_timeout();
    duplicate_arrives_when_the_member_leads_again();
    duplicates_of_done_commands_arrive_in_a_later_term();
    second_command_overtakes_the_first();
    session_ends_under_way();
    retry_has_another_token();
    commands_are_stored_once(leader, (struct relay_rule){.cut = false});
    commands_are_stored_once(follower, (struct relay_rule){.delay_ns = 20000000});
    commands_are_stored_once(follower,
                             (struct relay_rule){.lose_percent = 5, .repeat_percent = 20, .reorder_percent = 20});
    snapshot_covers_the_command();
    relayed_replicas_close();

    (void)snprintf(key_file, sizeof key_file, "%s/key", base);
    CHECK(dgraft_key_draw(&key) == DGRAFT_OK && dgraft_key_write(key_file, &key, NULL, 0) == DGRAFT_OK, "no key");
    open_cluster("sealed", key_file);
    datagrams_are_replayed_to_a_restarted_follower();
    relayed_replicas_close();
    temp_directory_remove(base);
    return 0;
}
