/* The metrics of replica.h: calls are counted by how they end, and any thread can read them while `look` hangs. At the
 * end it prints the leader's metrics, for tests/system/prometheus/run. */
#include "relayed_replicas.h"
#include "tests/support/temp_directory.h"

#include <dgraft/metrics.h>

#include <string.h>

static char text[DGRAFT_METRICS_BYTES_MAX];
static atomic_bool looking;

static unsigned long proposals(const struct member *member, const char *outcome)
{
    char label[40];
    const int length = snprintf(label, sizeof label, "outcome=\"%s\"} ", outcome);
    CHECK(dgraft_replica_metrics(member->replica, text, sizeof text) < sizeof text, "the text is too long");
    const char *found = strstr(text, label);
    CHECK(found != NULL, "no %s in\n%s", label, text);
    return strtoul(found + length, NULL, 10);
}

static void hang(void *state, void *argument)
{
    const struct member *member = state;
    (void)argument;
    CHECK(dgraft_replica_metrics(member->replica, NULL, 0) > 0, "no metrics within `look`");
    atomic_store(&looking, true);
    AWAIT(!atomic_load(&looking));
}

int main(void)
{
    char base[] = "replica-metrics-XXXXXX";
    char directory[50];
    static struct outcome outcomes[2];
    const uint32_t command = 9;
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/member", base);
    relayed_replicas_open(directory, &(struct dgraft_replica_options){.key_file = NULL});
    struct member *leader = &members[three_replicas_leader()];
    struct member *follower = &members[leader->options.id % MEMBERS + 1];

    for (uint32_t i = 0; i < 3; i++) {
        member_must_submit(follower, i);
    }
    CHECK(proposals(follower, "committed") == 3, "%s", text);
    CHECK(proposals(leader, "committed") == 0, "%s", text);

    const struct dgraft_replica_call call = {
        .done = outcome_done, .argument = &outcomes[0], .timeout_ms = PATIENCE_MS, .local = true};
    CHECK(dgraft_replica_read_async(follower->replica, hang, &call) == DGRAFT_REPLICA_STARTED, "no read");
    AWAIT(atomic_load(&looking));
    CHECK(dgraft_replica_submit(follower->replica, &command, sizeof command, NULL, 1) == DGRAFT_REPLICA_NOT_DONE,
          "sent");
    CHECK(proposals(follower, "refused") == 1, "%s", text);
    atomic_store(&looking, false);
    CHECK(outcome_await(&outcomes[0]) == DGRAFT_REPLICA_DONE, "%s", outcomes[0].result.why);

    network_isolate((int)follower->options.id);
    member_start(follower, command, 20, &outcomes[1]);
    const bool sent = outcome_await(&outcomes[1]) == DGRAFT_REPLICA_UNKNOWN;
    CHECK(proposals(follower, "unknown") == (sent ? 1 : 0) && proposals(follower, "refused") == (sent ? 1 : 2) &&
              proposals(follower, "committed") == 3,
          "%s", text);
    network_heal();

    struct dgraft_replica *closed = leader->replica;
    CHECK(proposals(leader, "unknown") == 0 && fputs(text, stdout) >= 0, "%s", text);
    relayed_replicas_close();
    CHECK(dgraft_replica_metrics(closed, text, sizeof text) == 0 && text[0] == '\0', "a closed replica has metrics");
    temp_directory_remove(base);
    return 0;
}
