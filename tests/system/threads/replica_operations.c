/* The functions of replica.h that change the members, transfer, save, back up and restore. The members have a key, and
 * listen at other addresses than their list says. They do not answer raftctl. */
#include "node/replica/operate/replica_operate.h"
#include "node/runtime/node_private.h"
#include "relayed_replicas.h"
#include "tests/support/temp_directory.h"

#include <dgraft/sealing.h>

#include <glob.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

static char base[] = "replica_operations-XXXXXX";
static char backup[64];
static struct dgraft_replica_result result;

/* A call that an election has made UNKNOWN is continued, as replica.h says. */
#define MUST_END(call, wanted, words)                                                                                  \
    do {                                                                                                               \
        enum dgraft_replica_end end;                                                                                   \
        AWAIT((end = (call)) != DGRAFT_REPLICA_UNKNOWN || strstr(result.why, "an earlier leader") == NULL);            \
        CHECK(end == (wanted) && strstr(result.why, words) != NULL, "%s: %s", #call, result.why);                      \
    } while (0)
#define MUST(call)               MUST_END(call, DGRAFT_REPLICA_DONE, "")
#define MUST_REFUSE(call, words) MUST_END(call, DGRAFT_REPLICA_NOT_DONE, words)

static bool opens_slowly;

/* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
__typeof__(dgraft_node_open_replica) __real_dgraft_node_open_replica, __wrap_dgraft_node_open_replica;

/* Gives the leader time to send a removal while the replica is still being opened. */
enum dgraft_status __wrap_dgraft_node_open_replica(const struct node_system *system,
                                                   const struct dgraft_node_options *options,
                                                   const struct dgraft_replica_carrier *carrier,
                                                   struct dgraft_node **out, struct dgraft_why *why)
{
    const enum dgraft_status status = __real_dgraft_node_open_replica(system, options, carrier, out, why);
    for (int ms = 0; opens_slowly && status == DGRAFT_OK && ms < 1000 && dgraft_node_removed(*out) == 0; ms++) {
        (void)usleep(1000);
    }
    return status;
}

static struct dgraft_replica_status status_of(const struct member *member)
{
    struct dgraft_replica_status status;
    dgraft_replica_get_status(member->replica, &status);
    return status;
}

static void make_leader(const struct member *asked, unsigned id)
{
    /* A transfer may expire, or an election undo it. */
    AWAIT(dgraft_replica_transfer(asked->replica, id, &result, 0) == DGRAFT_REPLICA_DONE && member_leader(asked) == id);
}

static void must_not_open(const struct member *member, const char *words)
{
    struct dgraft_replica_options options = member->options;
    for (options.first_start_ms = 200;; options.first_start_ms *= 2) {
        CHECK(dgraft_replica_open(&options, result.why, sizeof result.why) == NULL, "member %u opens", options.id);
        if (strstr(result.why, words) != NULL) {
            return;
        }
        CHECK(options.first_start_ms < PATIENCE_MS, "%s", result.why);
    }
}

static void bad_calls_are_refused(void)
{
    struct dgraft_replica *follower = members[three_replicas_leader() % MEMBERS + 1].replica;
    MUST_REFUSE(dgraft_replica_add_member(follower, 65, "127.0.0.1:1", &result, 0), "1 to 64");
    MUST_REFUSE(dgraft_replica_add_member(follower, 9, NULL, &result, 0), "address");
    MUST_REFUSE(dgraft_replica_add_member(follower, 2, "127.0.0.1:1", &result, PATIENCE_MS), "already");
    MUST_REFUSE(dgraft_replica_remove_member(follower, 9, &result, PATIENCE_MS), "not a member");
    MUST_REFUSE(dgraft_replica_transfer(follower, 9, &result, PATIENCE_MS), "not a voter");
    MUST_REFUSE(dgraft_replica_backup(follower, base, &result, 0), "regular");
    MUST_REFUSE(dgraft_replica_save(NULL, &result, 0), "NULL");
    (void)snprintf(backup, sizeof backup, "%.50s/state", members[1].directory);
    MUST_REFUSE(dgraft_replica_backup(members[1].replica, backup, &result, 0), "directory");
}

/* The request travels under the clients' key. A follower whose marks are wrong is like a client that has only that. */
static void clients_cannot_change_members(void)
{
    struct member *follower = &members[three_replicas_stop_clock() % MEMBERS + 1];
    follower->replica->operating->mac_sealers[0].mark_key[0] ^= 1;
    CHECK(dgraft_replica_add_member(follower->replica, 9, "127.0.0.1:9", &result, 300) != DGRAFT_REPLICA_DONE &&
              status_of(follower).members == MEMBERS,
          "a member was added");
    node_clock_run();
    member_close(follower);
    member_open(follower);
}

/* Member 3 is removed while it is down. The others restart from snapshots, and a member that is added later leads. */
static void removed_member_returns_only_when_added(void)
{
    static struct member fourth;
    static char list[256];
    char address[48];
    struct member *third = &members[3];
    make_leader(&members[2], 1);
    member_close(third);
    MUST(dgraft_replica_remove_member(members[2].replica, 3, &result, PATIENCE_MS));
    MUST(dgraft_replica_remove_member(members[2].replica, 3, &result, PATIENCE_MS));
    for (unsigned id = 1; id <= 2; id++) {
        MUST(dgraft_replica_read(members[id].replica, NULL, NULL, &result, PATIENCE_MS));
        MUST(dgraft_replica_save(members[id].replica, &result, PATIENCE_MS));
        member_close(&members[id]);
        member_open(&members[id]); /* its snapshot covers the removal */
    }
    (void)three_replicas_leader();
    opens_slowly = true;
    member_open(third);
    opens_slowly = false;
    AWAIT(strstr(status_of(third).why, "member 3 was removed") != NULL);
    member_close(third);
    temp_directory_remove(third->directory);
    must_not_open(third, "member 3 was removed");

    (void)own_address(address, 17004);
    (void)snprintf(list, sizeof list, "%s,4=%s", third->options.members, address);
    (void)snprintf(fourth.directory, sizeof fourth.directory, "%s/fourth", base);
    fourth.options = third->options;
    fourth.options.id = 4;
    fourth.options.members = list;
    fourth.options.listen = NULL;
    fourth.options.state = &fourth;
    fourth.options.directory = fourth.directory;
    must_not_open(&fourth, "an older one"); /* it has made its directory, and asks to join */
    temp_directory_remove(fourth.directory);
    MUST(dgraft_replica_add_member(members[2].replica, 4, address, &result, PATIENCE_MS));
    member_open(&fourth);
    member_must_submit(&fourth, 1);
    make_leader(&members[1], 4);
    must_not_open(third, "member 3 was removed");

    temp_directory_remove(third->directory); /* with its list it could pass for an initial member */
    address[strlen(address) - 1] = '3';
    MUST(dgraft_replica_add_member(fourth.replica, 3, address, &result, PATIENCE_MS));
    member_open(third);
    CHECK(member_applied(third, 1) == 1, "member 3 lacks a command");
    make_leader(third, 3);
    make_leader(third, 4);

    MUST(dgraft_replica_remove_member(fourth.replica, 4, &result, PATIENCE_MS)); /* the leader removes itself */
    AWAIT(strstr(status_of(&fourth).why, "member 4 was removed") != NULL);
    member_close(&fourth);
    must_not_open(&fourth, "member 4 was removed");
    (void)three_replicas_leader();
    CHECK(status_of(third).members == 3, "%u members", status_of(third).members);
}

/* Member 3 returns as a learner, although its list is the initial one, and gives it a vote. */
static void learner_stays_one(void)
{
    struct member *third = &members[3];
    char address[DGRAFT_REPLICA_ADDRESS_BYTES + sizeof "/learner"];
    const struct dgraft_replica_status before = status_of(&members[1]);
    (void)snprintf(address, sizeof address, "%s/learner", before.member[2].address);
    member_close(third);
    MUST(dgraft_replica_remove_member(members[1].replica, 3, &result, PATIENCE_MS));
    MUST(dgraft_replica_add_member(members[1].replica, 3, address, &result, PATIENCE_MS));
    MUST(dgraft_replica_read(members[2].replica, NULL, NULL, &result, PATIENCE_MS));
    for (unsigned start = 0; start < 3; start++) { /* it joins, restarts, and loses its disk */
        if (start != 1) {
            temp_directory_remove(third->directory);
        }
        third->options.directory_lost = start == 2;
        member_open(third);
        AWAIT(status_of(third).healthy);
        member_must_submit(third, 10 + start);
        CHECK(member_applied(third, 10) == 1, "the learner lacks a command");
        MUST_REFUSE(dgraft_replica_transfer(third->replica, 3, &result, PATIENCE_MS), "not a voter");
        member_close(third);
    }
    third->options.directory_lost = false;
    member_open(third);
    MUST(dgraft_replica_set_votes(third->replica, 3, true, &result, PATIENCE_MS));
    make_leader(third, 3);
}

static void *back_up_until_closed(void *replica)
{
    struct dgraft_replica_result own;
    CHECK(dgraft_replica_backup(replica, backup, &own, 10 * PATIENCE_MS) == DGRAFT_REPLICA_NOT_DONE &&
              strstr(own.why, "closed") != NULL,
          "%s", own.why);
    return NULL;
}

static bool has_part_file(void)
{
    char pattern[64];
    glob_t found;
    (void)snprintf(pattern, sizeof pattern, "%s/*.part", base);
    const bool has = glob(pattern, 0, NULL, &found) == 0;
    globfree(&found);
    return has;
}

/* A backup that fails leaves the older one, which the next test restores. */
static void backup_has_everything_before_it(void)
{
    pthread_t thread;
    const unsigned leader = three_replicas_leader();
    struct member *follower = &members[leader % MEMBERS + 1];
    (void)snprintf(backup, sizeof backup, "%s/backup", base);
    network_rule(0, (int)follower->options.id, (struct relay_rule){.delay_ns = 50000000});
    member_must_submit(&members[leader], 2);
    MUST(dgraft_replica_backup(follower->replica, backup, &result, PATIENCE_MS));
    member_must_submit(&members[leader], 3);
    network_isolate((int)follower->options.id);
    MUST_REFUSE(dgraft_replica_backup(follower->replica, backup, &result, 50), "in time");
    MUST_REFUSE(dgraft_replica_remove_member(follower->replica, leader, &result, 50), "in time");
    MUST(dgraft_replica_save(follower->replica, &result, PATIENCE_MS));
    CHECK(pthread_create(&thread, NULL, back_up_until_closed, follower->replica) == 0, "no thread");
    AWAIT(has_part_file());
    member_close(follower);
    (void)pthread_join(thread, NULL);
    CHECK(!has_part_file(), "a temporary file is left");
    network_heal();
}

static bool restore(struct member *member, const struct dgraft_replica_source *source)
{
    for (unsigned i = 0; i < COMMANDS; i++) {
        atomic_store(&member->applied[i], 0);
    }
    return dgraft_replica_restore(&member->options, source, result.why, sizeof result.why);
}

static void state_is_restored(unsigned leader)
{
    static struct member alone;
    struct dgraft_replica_source source = {.path = members[leader].directory};
    (void)snprintf(alone.directory, sizeof alone.directory, "%s/alone", base);
    alone.options = (struct dgraft_replica_options){
        .directory = alone.directory, .state = &alone, .apply = members[1].options.apply};
    CHECK(!restore(&alone, &source) && strstr(result.why, "`save`") != NULL, "%s", result.why);
    member_open(&alone);
    MUST_REFUSE(dgraft_replica_backup(alone.replica, backup, &result, 0), "`save`");
    MUST_REFUSE(dgraft_replica_add_member(alone.replica, 2, "127.0.0.1:2", &result, 0), "`members`");
    member_close(&alone);
    temp_directory_remove(alone.directory);
    alone.options.save = members[1].options.save;
    alone.options.load = members[1].options.load;
    CHECK(!restore(&alone, &source) && strstr(result.why, "accept_loss") != NULL, "%s", result.why);
    source.last_index = UINT32_MAX;
    CHECK(!restore(&alone, &source) && strstr(result.why, "ends at entry") != NULL, "%s", result.why);
    source.last_index = 1; /* committed, so nothing can be lost */
    CHECK(restore(&alone, &source) && atomic_load(&alone.applied[2]) == 0, "%s", result.why);
    temp_directory_remove(alone.directory);
    source.last_index = 0;
    source.accept_loss = true;
    CHECK(restore(&alone, &source), "%s", result.why);
    member_open(&alone);
    CHECK(member_applied(&alone, 2) == 1 && member_applied(&alone, 3) == 1, "the directory's log was not applied");
    member_close(&alone);

    for (int id = 1; id <= MEMBERS; id++) {
        temp_directory_remove(members[id].directory);
        CHECK(restore(&members[id], &(struct dgraft_replica_source){.path = backup}), "%s", result.why);
        member_open(&members[id]);
    }
    member_must_submit(&members[1], 4);
    CHECK(member_applied(&members[3], 2) == 1 && member_applied(&members[3], 3) == 0 &&
              member_applied(&members[3], 4) == 1,
          "the restored cluster has another state");
}

int main(void)
{
    char key_file[50];
    char directory[50];
    struct dgraft_key key;
    temp_directory_make(base);
    (void)snprintf(key_file, sizeof key_file, "%s/key", base);
    (void)snprintf(directory, sizeof directory, "%s/member", base);
    CHECK(dgraft_key_draw(&key) == DGRAFT_OK && dgraft_key_write(key_file, &key, NULL, 0) == DGRAFT_OK, "no key");
    relayed_replicas_open(directory,
                          &(struct dgraft_replica_options){.key_file = key_file, .admin = DGRAFT_REPLICA_ADMIN_OFF});
    bad_calls_are_refused();
    clients_cannot_change_members();
    removed_member_returns_only_when_added();
    learner_stays_one();
    backup_has_everything_before_it();
    const unsigned leader = three_replicas_leader();
    for (int id = 1; id <= MEMBERS; id++) {
        member_close(&members[id]);
    }
    state_is_restored(leader);
    relayed_replicas_close();
    temp_directory_remove(base);
    return 0;
}
