/* The verdict of `raftctl status`, from what servers may say. */
#include "tests/unit/tools/status_rig.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

Test(status_verdict, is_healthy_when_one_leads_and_all_follow)
{
    row("h:1", NODE(1, "FOLLOWER", 5, 2));
    row("h:2", NODE(2, "LEADER", 5, 2));
    row("h:3", NODE(3, "FOLLOWER", 5, 2));
    expect(true, "healthy: node 2 leads term 5, 3 of 3 reachable");
}

Test(status_verdict, a_healthy_cluster_may_still_change_its_members)
{
    static const struct {
        const char *third;
        const char *leader;
        bool is_changing;
    } cases[] = {{"\"voter\"", "\"membership\":{\"index\":9}", false},
                 {"\"learner\",\"promote\":false", "\"joint\":false", false},
                 {"\"learner\",\"promote\":true", "\"joint\":false", true},
                 {"\"voter\"", "\"joint\":true", true},
                 {"\"voter\"", "\"membership\":{\"index\":10}", true}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char json[600];
        (void)snprintf(
            json, sizeof json,
            "{\"node\":1,\"role\":\"LEADER\",\"term\":5,\"leader\":1,\"commit\":9,\"applied\":9,\"last\":9,"
            "\"cluster\":\"demo\",\"cluster_id\":\"c1\",%s,\"members\":["
            "{\"id\":1,\"address\":\"h:1\",\"role\":\"voter\"},{\"id\":2,\"address\":\"h:2\",\"role\":\"voter\"},"
            "{\"id\":3,\"address\":\"h:3\",\"role\":%s}]}",
            cases[i].leader, cases[i].third);
        row("h:1", json);
        row("h:2", NODE(2, "FOLLOWER", 5, 1));
        row("h:3", NODE(3, "FOLLOWER", 5, 1));
        cr_expect(judge(verdict, sizeof verdict), "%zu: %s", i, verdict);
        cr_expect_eq(status_members_are_changing(&judged), cases[i].is_changing, "%zu", i);
        reset();
    }
}

Test(status_verdict, a_lagging_member_is_not_healthy)
{
    row("h:1", LOG(1, 1, 5009, 5009, 5009));
    row("h:2", LOG(2, 1, 9, 9, 9));
    row("h:3", LOG(3, 1, 5009, 5009, 5009));
    expect(false, "not healthy: node 1 leads term 5, 3 of 3 reachable; node 2 is 5000 entries behind" FRAGILE);
}

/* A member that has by now what was committed a moment ago keeps up, however much is written meanwhile. */
Test(status_verdict, distinguishes_a_member_that_keeps_up_from_one_that_lags)
{
    for (int behind = 0; behind < 2; behind++) {
        row("h:1", LOG(1, 1, 100, 100, 120));
        row("h:2", LOG(2, 1, 90, 90, 120));
        row("h:3", LOG(3, 1, 95, 95, 120));
        status_judge(&view, &view, &judged);
        cr_assert(judged.passing && !judged.healthy);
        look_again();
        row("h:1", LOG(1, 1, 200, 200, 220));
        row("h:2", behind ? LOG(2, 1, 99, 99, 220) : LOG(2, 1, 100, 100, 220));
        row("h:3", LOG(3, 1, 190, 190, 220));
        expect(!behind, behind ? "not healthy: node 1 leads term 5, 3 of 3 reachable; node 2 is 101 entries behind and "
                                 "catching up" FRAGILE
                               : "healthy: node 1 leads term 5, 3 of 3 reachable");
    }
}

Test(status_verdict, a_leader_that_commits_nothing_is_not_healthy)
{
    row("h:1", LOG(1, 1, 9, 9, 10));
    row("h:2", LOG(2, 1, 9, 9, 9));
    row("h:3", LOG(3, 1, 9, 9, 9));
    look_again();
    row("h:1",
        "{\"node\":1,\"term\":5,\"leader\":1,\"commit\":9,\"applied\":9,\"last\":12,\"health\":{\"commit_wait_ms\":"
        "12345}," MEMBERS "}");
    row("h:2", LOG(2, 1, 9, 9, 9));
    row("h:3", LOG(3, 1, 9, 9, 9));
    expect(false, "not healthy: node 1 leads term 5, 3 of 3 reachable; nothing is committed (for 12 s), although "
                  "something waits: too few voters store it");
}

#define REPLACE(id)                                                                                                    \
    "stop it, move its directory aside and keep that, and make a new one with `raftctl format DIR --node " #id         \
    " --replace h:1`"
#define WITH_STATE ". If its program keeps its state on disk, move that aside, too"
#define DECIDE(id)                                                                                                     \
    "For node " #id ": decide which data is right, with `raftctl log`. If its own is, restore its directory on all "   \
    "members. If the leader's is, " REPLACE(id)

Test(status_verdict, names_logs_that_contradict_the_leaders)
{
    row("h:1", LOG(1, 1, 9, 9, 9));
    row("h:2", LOG(2, 1, 9, 9, 9));
    row("h:3", LOG(3, 1, 12, 12, 12));
    expect(false, "not healthy: node 1 leads term 5, 3 of 3 reachable; node 3 has committed up to entry 12, and the "
                  "leader's log ends at 9: one of the two is of an older cluster, or was put back. " DECIDE(3)
                      WITH_STATE FRAGILE);
#define MATCH(match)                                                                                                   \
    "{\"node\":1,\"term\":5,\"leader\":1,\"commit\":9,\"applied\":9,\"last\":9,\"members\":[{\"id\":1,\"role\":"       \
    "\"voter\"},"                                                                                                      \
    "{\"id\":2,\"role\":\"voter\",\"match\":" #match "}]}"
    row("h:1", MATCH(9));
    row("h:2", "{\"node\":2,\"term\":5,\"leader\":1,\"commit\":4,\"applied\":4,\"last\":6}");
    expect(false, "not healthy: node 1 leads term 5, 2 of 2 reachable; the log of node 2 ends at entry 6, and it had "
                  "acknowledged entry 9: an older copy of its directory was put back. For node 2, unless it catches "
                  "up: keep all directories as they are, start any voter that is down, and run `raftctl status` when "
                  "the others have a leader and a majority");
#define DATA(id, hash)                                                                                                 \
    "{\"node\":" #id ",\"term\":5,\"leader\":1,\"commit\":9,\"applied\":9,\"last\":9,"                                 \
    "\"kv\":{\"applied\":8,\"hash\":\"" hash "\"}," MEMBERS "}"
    row("h:1", DATA(1, "aa"));
    row("h:2", DATA(2, "aa"));
    row("h:3", DATA(3, "ab"));
    expect(false, "not healthy: node 1 leads term 5, 3 of 3 reachable; nodes 1 and 3 hold different data at entry "
                  "8. " DECIDE(3) FRAGILE);
}

Test(status_verdict, names_disks_of_another_cluster)
{
#define SAYS(id, leader, what)                                                                                         \
    "{\"node\":" #id ",\"term\":5,\"leader\":" #leader ",\"commit\":9,\"applied\":9,\"last\":9," what "," MEMBERS "}"
    static const char stranger[] =
        "; the disk of node 3 belongs to another cluster of the same name and members: it and "
        "node 1 exchange nothing. ";
    char wanted[1000];
    row("h:1", SAYS(1, 1, "\"strangers\":[3]"));
    row("h:2", SAYS(2, 1, "\"strangers\":[3]"));
    row("h:3", SAYS(3, 0, "\"strangers\":[1,2]"));
    (void)snprintf(wanted, sizeof wanted,
                   "not healthy: node 1 leads term 5, 3 of 3 reachable%s" DECIDE(3) WITH_STATE FRAGILE, stranger);
    expect(false, wanted);
    row("h:1", SAYS(1, 0, "\"strangers\":[3]"));
    row("h:2", NULL);
    row("h:3", SAYS(3, 0, "\"strangers\":[1]"));
    (void)snprintf(wanted, sizeof wanted,
                   "no leader: 2 of 3 reachable; start node 2 (h:2). If its disk is lost for good, `raftctl verify` on "
                   "the directories that are left names the one for `raftctl restore`%sFor node 3: stop it, keep all "
                   "directories as they are, and compare them with `raftctl log`",
                   stranger);
    expect(false, wanted);
    row("h:1", SAYS(1, 0, "\"strangers\":[]"));
    row("h:2", SAYS(2, 0, "\"remembered_by\":1"));
    row("h:3", SAYS(3, 0, "\"poisoned\":\"why\""));
    expect(false,
           "no leader: 3 of 3 reachable; too few voters are able to vote; the disk of node 2 is new, and does "
           "not vote, because node 1 remembers another one. For node 2: bring back its old disk. If that is lost for "
           "good, `raftctl verify` on the directories that are left names the one for `raftctl restore`; node 3 has "
           "halted: why");
}

Test(status_verdict, names_what_a_disk_lacks)
{
    static const struct {
        const char *said, *words;
    } rows[] = {
        {"\"disk\":{\"lacks_room\":true},\"since\":{\"disk_ms\":240000}",
         "the disk of node 3 is too full for its log or its next snapshot (for 4 min): "
         "free some space or inodes, but delete nothing in its directory"},
        {"\"snapshots\":{\"failed\":3,\"last_failed\":true}",
         "node 3 could not store its last snapshot: read its log, and free some space if its disk is full; it tries "
         "again by itself, or at once after `raftctl snapshot --servers h:3`"},
        {"\"disk\":{\"slow\":true}", "the disk of node 3 hangs in a write: check the disk and the path to it" FRAGILE},
        {"\"disk\":{\"waits_for_room\":true},\"poisoned\":\"no space\"",
         "the disk of node 3 is full or out of inodes: free some space or inodes, but delete nothing in its "
         "directory" FRAGILE},
        {"\"disk\":{\"waits_for_room\":true,\"other_shortage\":true},\"poisoned\":\"too many open files\"",
         "node 3 has halted: too many open files" FRAGILE},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char said[1000];
        char wanted[1000];
        (void)snprintf(said, sizeof said,
                       "{\"node\":3,\"term\":5,\"leader\":2,\"commit\":9,\"applied\":9,\"last\":9,%s," MEMBERS "}",
                       rows[i].said);
        (void)snprintf(wanted, sizeof wanted, "not healthy: node 2 leads term 5, 3 of 3 reachable; %s", rows[i].words);
        row("h:1", NODE(1, "follower", 5, 2));
        row("h:2", NODE(2, "leader", 5, 2));
        row("h:3", said);
        expect(false, wanted);
    }
}

/* As one that was removed, or waits to be added. */
Test(status_verdict, a_server_that_is_no_member_harms_nothing)
{
    row("h:1", NODE(1, "follower", 5, 2));
    row("h:2", NODE(2, "leader", 5, 2));
    row("h:3", NODE(3, "follower", 5, 2));
    row("h:4", "{\"node\":4,\"role\":\"follower\",\"term\":3,\"leader\":0,\"cluster_id\":\"c1\",\"members\":[]}");
    expect(true, "healthy: node 2 leads term 5, 3 of 3 reachable; node 4 is not a member: stop it, or add it to the "
                 "cluster with `raftctl member add`");
}

Test(status_verdict, a_member_that_only_its_leader_cannot_hear_is_not_healthy)
{
    row("h:1", "{\"node\":1,\"term\":5,\"leader\":1,\"members\":[{\"id\":1,\"role\":\"voter\"},"
               "{\"id\":2,\"role\":\"voter\",\"reachable\":false,\"heard_ms\":7000}]}");
    row("h:2", "{\"node\":2,\"term\":5,\"leader\":1}");
    expect(false, "not healthy: node 1 leads term 5, 2 of 2 reachable; the leader does not hear node 2 (for 7 s), "
                  "which answers here: check the network and firewalls between them, in both directions");
}

Test(status_verdict, names_the_member_to_start)
{
    row("h:1", NODE(1, "FOLLOWER", 5, 2));
    row("h:2", NODE(2, "LEADER", 5, 2));
    row("h:3", NULL);
    expect(false, "not healthy: node 2 leads term 5, 2 of 3 reachable; node 3 (h:3) does not answer" START FRAGILE);
}

Test(status_verdict, says_how_many_are_missing_for_a_leader)
{
    row("h:1", NODE(1, "PRE_CANDIDATE", 5, 0));
    row("h:2", NULL);
    row("h:3", NULL);
    expect(false, "no leader: 1 of 3 reachable; start one of the nodes 2 (h:2), 3 (h:3). If their disks are lost for "
                  "good, `raftctl verify` on the directories that are left names the one for `raftctl restore`");
}

Test(status_verdict, tells_an_election_from_an_outage)
{
    row("h:1", NODE(1, "FOLLOWER", 5, 3));
    row("h:2", NODE(2, "FOLLOWER", 5, 3));
    row("h:3", NULL);
    expect(false,
           "no leader: 2 of 3 reachable; node 3 led and does not answer: the others will elect one of them, look "
           "again");
    row("h:1", NODE(1, "CANDIDATE", 6, 0));
    row("h:2", NODE(2, "FOLLOWER", 6, 0));
    row("h:3", NODE(3, "FOLLOWER", 6, 0));
    expect(false, "no leader: 3 of 3 reachable; an election is in progress: look again");
    row("h:1", NODE(1, "FOLLOWER", 6, 0));
    row("h:2", NODE(2, "FOLLOWER", 6, 0));
    row("h:3", NODE(3, "FOLLOWER", 6, 0));
    look_again();
    row("h:1", NODE(1, "FOLLOWER", 6, 0));
    row("h:2", NODE(2, "FOLLOWER", 6, 0));
    row("h:3", NODE(3, "FOLLOWER", 6, 0));
    expect(false, "no leader: 3 of 3 reachable; nobody stands for election: look at what the nodes log");
}

Test(status_verdict, believes_the_newest_leader)
{
    row("h:1", NODE(1, "LEADER", 5, 1));
    row("h:2", NODE(2, "LEADER", 6, 2));
    row("h:3", NODE(3, "FOLLOWER", 6, 2));
    expect(false, "not healthy: node 2 leads term 6, 3 of 3 reachable; node 1 still leads term 5: look again" FRAGILE);
}

Test(status_verdict, names_a_node_whose_disk_failed)
{
    row("h:1",
        "{\"node\":1,\"role\":\"FOLLOWER\",\"term\":5,\"leader\":2,\"poisoned\":\"fsync: I/O error\"," MEMBERS "}");
    row("h:2", NODE(2, "LEADER", 5, 2));
    row("h:3", NODE(3, "FOLLOWER", 5, 2));
    expect(false, "not healthy: node 2 leads term 5, 3 of 3 reachable; node 1 has halted: fsync: I/O error" FRAGILE);
}

Test(status_verdict, knows_two_clusters_apart)
{
    row("h:1", NODE(1, "LEADER", 5, 1));
    row("x:1", "{\"node\":1,\"role\":\"FOLLOWER\",\"term\":1,\"leader\":2,\"cluster_id\":\"c2\",\"members\":[]}");
    expect(false, "two clusters: x:1 is not of the cluster of h:1; ask the servers of one");
}

Test(status_verdict, knows_a_member_that_was_made_for_another_cluster)
{
    row("h:1", NODE(1, "LEADER", 5, 1));
    row("h:3", "{\"node\":3,\"role\":\"CANDIDATE\",\"term\":1,\"leader\":0,\"cluster_id\":\"c2\",\"members\":[]}");
    expect(false,
           "two clusters: h:3 is not of the cluster of h:1; node 3 of that one should be there. During a restore, stop "
           "all nodes of the old cluster. If it is a new member, its "
           "directory was made with another --cluster, --members or --from than the others: move it aside, and make it "
           "again with theirs");
}

Test(status_verdict, knows_a_member_with_another_key)
{
    row("h:1", "{\"node\":1,\"role\":\"LEADER\",\"term\":5,\"leader\":1,\"commit\":9,\"applied\":9,\"last\":9,"
               "\"refused\":{\"KEY\":7},\"refused_from\":\"h:3\"," MEMBERS "}");
    row("h:2", NODE(2, "FOLLOWER", 5, 1));
    row("h:3", NULL);
    expect(false, "not healthy: node 1 leads term 5, 2 of 3 reachable; node 3 (h:3) does not answer: start it; if it "
                  "runs, check its `key_file`, which was not that of the others, its address and its network" FRAGILE);
    row("h:3", "{\"node\":3,\"role\":\"CANDIDATE\",\"term\":5,\"leader\":0,\"commit\":9,\"applied\":9,\"last\":9,"
               "\"refused\":{\"UNSEALED\":7},\"refused_from\":\"h:1\"," MEMBERS "}");
    expect(
        false,
        "no leader: 1 of 3 reachable; start one of the nodes 1 (h:1), 2 (h:2) with the same `key_file` as the others, "
        "or without one if they have none");
}

Test(status_verdict, knows_a_member_with_a_key_where_the_others_have_none)
{
    row("h:1", "{\"node\":1,\"role\":\"LEADER\",\"term\":5,\"leader\":1,\"commit\":9,\"applied\":9,\"last\":9,"
               "\"kv\":{},\"sealed\":false,\"refused\":{\"MAGIC\":7},\"refused_from\":\"h:3\"," MEMBERS "}");
    row("h:2", NODE(2, "FOLLOWER", 5, 1));
    row("h:3", NULL);
    cr_expect_not(judge(verdict, sizeof verdict));
    cr_expect_not_null(strstr(verdict, "check its --key"), "%s", verdict);
    reset();
}

Test(status_verdict, knows_a_node_that_was_made_with_the_number_of_another)
{
    row("h:1", NODE(1, "LEADER", 5, 1));
    row("h:2", NODE(2, "FOLLOWER", 5, 1));
    row("h:3", NODE(2, "CANDIDATE", 5, 0));
    cr_expect_not(judge(verdict, sizeof verdict));
    cr_expect_not_null(strstr(verdict, "node 3 (h:3) does not answer, and another node 2 runs at its address. If that "
                                       "one was made with the wrong number: stop it, move its directory aside and keep "
                                       "that, and make a new one with `raftctl format DIR --node 3 --replace h:1`"),
                       "%s", verdict);
    reset();
}

Test(status_verdict, says_when_nobody_answers)
{
    row("h:1", NULL);
    row("h:2", NULL);
    expect(false, "nobody answers: 0 of 2 asked; why?");
}

#define REPAIRS(sets)                                                                                                  \
    "{\"node\":1,\"role\":\"FOLLOWER\",\"term\":5,\"leader\":2,\"commit\":9,"                                          \
    "\"repair\":{\"reopened\":0,\"under_way\":true,\"damage\":[{\"first\":6,\"last\":10,\"anchor_index\":11,"          \
    "\"anchor_term\":5," sets "}]}," MEMBERS "}"

/* Prints, and fails unless one line is exactly this. */
static void expect_print(const char *line, bool there)
{
    char *printed = NULL;
    size_t printed_bytes = 0;
    FILE *stream = open_memstream(&printed, &printed_bytes);
    cr_assert_not_null(stream);
    status_view_print(&view, stream);
    fclose(stream);
    cr_assert_eq(strstr(printed, line) != NULL, there, "%s", printed);
    free(printed);
}

static void expect_line(const char *line)
{
    expect_print(line, true);
}

Test(status_verdict, a_node_that_lacks_entries_is_not_well)
{
    row("h:1", REPAIRS("\"have_not\":[],\"damaged\":[],\"compacted\":[],\"waiting\":[2,3]"));
    row("h:2", NODE(2, "LEADER", 5, 2));
    row("h:3", NODE(3, "FOLLOWER", 5, 2));
    expect_line("\nnode 1 cannot read entries 6 to 10; asking nodes 2, 3, who may have them\n");
    expect(false,
           "not healthy: node 2 leads term 5, 3 of 3 reachable; node 1 lacks 5 damaged entries, so it acknowledges no "
           "later ones, and cannot lead: check its disk; it fetches the entries by itself" FRAGILE);
}

#define RECOVERS(id, term, leader)                                                                                     \
    "{\"node\":" #id ",\"role\":\"FOLLOWER\",\"term\":" #term ",\"leader\":" #leader ",\"recovering\":true," MEMBERS "}"
#define FORGOT(id) "node " #id " is recovering: it has lost its term, vote or log tail, and does not vote yet"
#define KEEP_ALL   "check its disk, keep all directories as they are, and start any voter that is down"

Test(status_verdict, names_the_member_that_may_have_the_entries_needed_for_an_election)
{
    row("h:1", REPAIRS("\"have_not\":[3],\"damaged\":[],\"compacted\":[],\"waiting\":[2]"));
    view.rows[0].leader = 0;
    row("h:2", NULL);
    row("h:3", NODE(3, "CANDIDATE", 5, 0));
    cr_assert(!judge(verdict, sizeof verdict) &&
                  strstr(verdict, "start node 2 (h:2), which may have the entries") != NULL,
              "%s", verdict);
    reset();
}

Test(status_verdict, a_member_that_is_cut_off_is_not_told_to_wait_for_its_repair)
{
    row("h:1", RECOVERS(1, 5, 0));
    row("h:2", "{\"node\":2,\"role\":\"LEADER\",\"term\":5,\"leader\":2,\"cluster\":\"demo\",\"cluster_id\":\"c1\","
               "\"members\":[{\"id\":1,\"address\":\"h:1\",\"role\":\"voter\",\"silent\":true},"
               "{\"id\":2,\"address\":\"h:2\",\"role\":\"voter\"},{\"id\":3,\"address\":\"h:3\",\"role\":\"voter\"}]}");
    row("h:3", NODE(3, "FOLLOWER", 5, 2));
    cr_assert(!judge(verdict, sizeof verdict) && strstr(verdict, "firewalls") != NULL &&
                  strstr(verdict, "by itself") == NULL,
              "%s", verdict);
    reset();
}

Test(status_verdict, a_member_that_receives_nothing_is_not_told_to_wait_for_its_repair)
{
    row("h:1", "{\"node\":1,\"role\":\"FOLLOWER\",\"term\":5,\"leader\":0,\"recovering\":true,"
               "\"since\":{\"start_ms\":60000}," MEMBERS "}");
    row("h:2", NODE(2, "LEADER", 5, 2));
    row("h:3", NODE(3, "FOLLOWER", 5, 2));
    cr_assert(!judge(verdict, sizeof verdict) && strstr(verdict, "firewalls") != NULL &&
                  strstr(verdict, "by itself") == NULL,
              "%s", verdict);
    reset();
}

Test(status_verdict, one_damaged_member_does_not_explain_why_the_others_elect_nobody)
{
    row("h:1", REPAIRS("\"have_not\":[],\"damaged\":[],\"compacted\":[],\"waiting\":[2,3]"));
    view.rows[0].leader = 0;
    row("h:2", NODE(2, "CANDIDATE", 5, 0));
    row("h:3", NODE(3, "CANDIDATE", 5, 0));
    cr_assert(!judge(verdict, sizeof verdict) && strstr(verdict, "restore") == NULL, "%s", verdict);
    reset();
}

Test(status_verdict, advises_no_restore_while_a_majority_has_its_directories)
{
    row("h:1", NODE(1, "CANDIDATE", 5, 0));
    row("h:2", NULL);
    row("h:3", "{\"node\":3,\"term\":5,\"poisoned\":\"no space\",\"disk\":{\"waits_for_room\":true}," MEMBERS "}");
    cr_assert(!judge(verdict, sizeof verdict) && strstr(verdict, "start node 2") != NULL &&
                  strstr(verdict, "restore") == NULL,
              "%s", verdict);
    reset();
}

Test(status_verdict, names_the_initial_member_that_a_new_cluster_waits_for)
{
#define WAITS(id) "{\"node\":" #id ",\"role\":\"FOLLOWER\",\"term\":1,\"last\":1,\"awaited\":[3]," MEMBERS "}"
    row("h:1", WAITS(1));
    row("h:2", WAITS(2));
    row("h:3", NULL);
    cr_assert(!judge(verdict, sizeof verdict) && strstr(verdict, "start node 3") != NULL &&
                  strstr(verdict, "all its initial members") != NULL,
              "%s", verdict);
    reset();
}

Test(status_verdict, a_node_that_forgot_is_recovering)
{
    row("h:1", RECOVERS(1, 5, 2));
    row("h:2", NODE(2, "LEADER", 5, 2));
    row("h:3", NODE(3, "FOLLOWER", 5, 2));
    expect_line("  RECOVERING\n");
    expect(false, "not healthy: node 2 leads term 5, 3 of 3 reachable; " FORGOT(
                      1) ": check its disk; the leader adds it again by itself" FRAGILE);
}

/* The leader knows it of one that does not answer here, and does not call its disk exchanged. */
Test(status_verdict, a_leader_names_a_recovering_member)
{
    row("h:2", "{\"node\":2,\"role\":\"LEADER\",\"term\":5,\"leader\":2,\"cluster_id\":\"c1\",\"members\":["
               "{\"id\":2,\"address\":\"h:2\",\"role\":\"voter\"},"
               "{\"id\":3,\"address\":\"h:3\",\"role\":\"voter\",\"foreign_store\":\"ab\",\"recovering\":true}]}");
    expect(false,
           "not healthy: node 2 leads term 5, 1 of 2 reachable; " FORGOT(3) "; node 3 (h:3) does not answer" START);
}

Test(status_verdict, recovering_members_cannot_elect_a_leader)
{
    row("h:1", RECOVERS(1, 5, 0));
    row("h:2", NODE(2, "FOLLOWER", 5, 0));
    row("h:3", NULL);
    expect(false, "no leader: 2 of 3 reachable; start node 3 (h:3). If its disk is lost for good, `raftctl verify` on "
                  "the directories that are left names the one for `raftctl restore`; " FORGOT(1) ": " KEEP_ALL);
    row("h:1", RECOVERS(1, 5, 0));
    row("h:2", NODE(2, "FOLLOWER", 5, 0));
    row("h:3", RECOVERS(3, 5, 0));
    expect(
        false,
        "no leader: 3 of 3 reachable; too many voters have lost their term, vote or log tail, and no leader can be "
        "elected: keep all "
        "directories as they are, and bring back the disk, or the file `state`, that one of them lost. If each is lost "
        "for good, `raftctl verify` on the directories that are left names the one for `raftctl restore`; " FORGOT(
            1) ", and " FORGOT(3) ": in each case, " KEEP_ALL);
}

Test(status_verdict, a_node_without_a_list_of_members_may_have_been_the_only_one)
{
    row("h:1", "{\"node\":1,\"role\":\"FOLLOWER\",\"term\":5,\"leader\":0,\"recovering\":true,\"members\":[]}");
    expect(false, "no leader: 0 of 0 reachable; the list of members is lost here: start the other nodes. If this was "
                  "the only one, restore a backup, or save what its directory still holds: `raftctl restore NEWDIR "
                  "--from DIR --accept-loss`");
}

Test(status_repair, names_the_disk_that_would_help)
{
    row("h:1", REPAIRS("\"have_not\":[],\"damaged\":[2],\"compacted\":[],\"waiting\":[3]"));
    row("h:2", NODE(2, "LEADER", 5, 2));
    row("h:3", NULL);
    expect_line("\nnode 1 cannot read entries 6 to 10; node 2: damaged there, too; start node 3 (h:3), whose disk may "
                "hold them\n");
    reset();
}

Test(status_repair, says_when_all_have_answered_and_none_has_it)
{
    row("h:1", REPAIRS("\"have_not\":[3],\"damaged\":[2],\"compacted\":[],\"waiting\":[]"));
    row("h:2", NODE(2, "FOLLOWER", 5, 0));
    row("h:3", NODE(3, "FOLLOWER", 5, 0));
    expect_line(
        "\nnode 1 cannot read entries 6 to 10; node 3: a shorter or another log; node 2: damaged there, too; all have "
        "answered, and none has them: keep all directories as they are, and bring back a disk that held them\n");
    reset();
}

Test(status_repair, what_a_majority_has_otherwise_or_compacted_comes_from_a_leader)
{
    row("h:1", REPAIRS("\"have_not\":[2,3],\"damaged\":[],\"compacted\":[],\"waiting\":[]"));
    expect_line("; nodes 2, 3: a shorter or another log; most members' logs are shorter or others there: the leader's "
                "entries take their "
                "place\n");
    reset();
    row("h:1", REPAIRS("\"have_not\":[],\"damaged\":[2],\"compacted\":[3],\"waiting\":[]"));
    expect_line("; node 2: damaged there, too; node 3 can give a snapshot in their place, and it comes from whoever "
                "leads, or from there when nobody does\n");
    reset();
    row("h:1", REPAIRS("\"have_not\":[],\"damaged\":[],\"compacted\":[3],\"waiting\":[2]"));
    row("h:2", NODE(2, "FOLLOWER", 5, 0));
    expect_line("; node 3 can give a snapshot in their place; asking node 2, who may have them\n");
    reset();
    row("h:1", "{\"node\":1,\"repair\":{\"under_way\":true,\"damage\":[]}}");
    expect_line("\nnode 1 has all entries again, and is about to open its log anew\n");
    reset();
    row("h:1", "{\"node\":1,\"poisoned\":\"x\",\"repair\":{\"under_way\":true,\"damage\":[]}}");
    expect_print("is about to", false);
    reset();
}

Test(status_verdict, takes_any_json_without_harm)
{
    static const char *const texts[] = {
        "{}",
        "{\"node\":-1,\"term\":\"x\",\"leader\":[],\"members\":7,\"refused\":[1],\"transport\":3}",
        "{\"repair\":{\"under_way\":true,\"damage\":[1,null,{},{\"first\":-3,\"last\":\"x\",\"waiting\":[9,\"\\u001b\","
        "-1],"
        "\"damaged\":7,\"have_not\":[{}]}]},\"members\":[{\"id\":9,\"address\":\"\\u001b\",\"role\":\"voter\"}]}",
        "{\"node\":1,\"leader\":1,\"cluster_id\":1,\"members\":[1,null,{},{\"id\":-5},{\"id\":1,\"address\":5}]}",
        "{\"node\":9223372036854775807,\"leader\":9223372036854775807,\"role\":\"\\u001b[2J\",\"poisoned\":"
        "\"\\u0007\"}",
        "{\"refused\":{\"\\u001b\":1.5,\"CRC\":null},\"refused_from\":\"\\u001b\",\"members\":[{\"address\":\"\\n\"}]"
        "}"};
    char *printed = NULL;
    size_t printed_bytes = 0;
    FILE *stream = open_memstream(&printed, &printed_bytes);
    cr_assert_not_null(stream);
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        row("h:1", texts[i]);
        row("h:2", NULL);
        status_view_print(&view, stream);
        char small[20];
        cr_assert_not(judge(small, sizeof small));
        cr_assert_lt(strlen(small), sizeof small);
        cr_assert_not(judge(verdict, sizeof verdict));
        cr_assert_null(strchr(verdict, '\033'), "%s", verdict);
        reset();
    }
    fclose(stream);
    cr_assert_null(memchr(printed, '\033', printed_bytes), "no control sequence reaches the terminal");
    free(printed);
}

#define HISTORY(id, index, first, more)                                                                                \
    "{\"node\":" #id ",\"snapshots\":{\"index\":" #index ",\"bytes\":7,\"history_first\":" #first more "}}"

Test(status_table, folds_the_history_of_all_nodes_into_one_line)
{
    row("h:1", HISTORY(1, 80, 50, ",\"keep_log_ms\":9,\"earlier_history\":[{\"first\":1,\"last\":20}]"));
    row("h:2", HISTORY(2, 90, 1, ",\"kept_segments\":4"));
    row("h:3", HISTORY(3, 70, 1, ""));
    row("h:4", HISTORY(4, 70, 60, ""));
    expect_line(
        "0\nthe newest snapshot holds all up to entry 90 (7 bytes); the history of node 2 reaches back to entry 1; "
        "kept segments: 4; it is as long on node 3; there is more before a gap on node 1: see `raftctl inspect DIR`\n");
    expect_print("DIR`\nthe", false);
    reset();
}

Test(status_table, shows_each_server_and_what_it_dropped)
{
    static const char name[] = "a-name-that-is-too-long-for-its-column.and-must-not-push-the-others-apart.example:7001";
    row(name, NULL);
    row("h:2", NULL);
    row("h:1", "{\"node\":1,\"role\":\"LEADER\",\"term\":5,\"leader\":1,\"commit\":123,\"applied\":122,\"last\":130,"
               "\"durable\":129,\"refused\":{\"CHECKSUM\":3},\"refused_from\":\"h:9\","
               "\"transport\":{\"dropped_overflow\":4,\"receive_buffer_bytes\":5}," MEMBERS "}");
    char *printed = NULL;
    size_t printed_bytes = 0;
    FILE *stream = open_memstream(&printed, &printed_bytes);
    cr_assert_not_null(stream);
    status_view_order(&view);
    status_view_print(&view, stream);
    fclose(stream);
    cr_assert_not_null(strstr(printed, "   1  h:1     leader             5       1         123         122         130 "
                                       "        129\n"),
                       "%s", printed);
    cr_assert_not_null(strstr(printed, "129\n   2  h:2     no answer\n"), "%s", printed);
    cr_assert_not_null(strstr(printed, name), "%s", printed);
    cr_assert_not_null(strstr(printed, "node 1 dropped 3: CHECKSUM, the checksum does not fit the bytes\n"), "%s",
                       printed);
    cr_assert_not_null(strstr(printed, "from h:9\n"), "%s", printed);
    cr_assert_not_null(strstr(printed, "node 1 lost 4 datagrams"), "%s", printed);
    free(printed);
    reset();
}

#define STORE(used, sessions)                                                                                          \
    "{\"node\":1,\"role\":\"LEADER\",\"term\":5,\"leader\":1,\"commit\":9,\"applied\":9,\"last\":9,"                   \
    "\"kv\":{\"memory\":" #used ",\"memory_max\":104857600},\"sessions\":{\"open\":" #sessions "}," MEMBERS "}"

/* 100 MiB are the bound: from 90 on it is said, and a store that has no room for the largest value is a fault. */
Test(status_verdict, warns_before_the_store_is_full_and_of_too_many_clients)
{
    static const struct {
        const char *leader;
        enum status_cause_kind kind; /* of the only cause */
        bool healthy;
    } cases[] = {{STORE(94371839, 4095), STATUS_CAUSE_NONE, true},
                 {STORE(94371840, 0), STATUS_CAUSE_STORE_FILLS, true},
                 {STORE(104857600, 0), STATUS_CAUSE_STORE_FULL, false},
                 {STORE(0, 4096), STATUS_CAUSE_CROWDED, true}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        row("h:1", cases[i].leader);
        row("h:2", NODE(2, "FOLLOWER", 5, 1));
        row("h:3", NODE(3, "FOLLOWER", 5, 1));
        cr_expect_eq(judge(verdict, sizeof verdict), cases[i].healthy, "%s", verdict);
        cr_assert_eq(judged.count, cases[i].kind != STATUS_CAUSE_NONE, "%s", verdict);
        cr_assert_eq(judged.causes[0].kind, cases[i].kind, "%s", verdict);
        reset();
    }
}

#define KEYS(id, keys)                                                                                                 \
    "{\"node\":" #id ",\"role\":\"x\",\"term\":5,\"leader\":1,\"commit\":9,\"applied\":9,\"last\":9,\"keys\":[" keys   \
    "]," MEMBERS "}"

/* While the key is changed: the third was left out when the others were given the new one. */
Test(status_verdict, names_a_node_that_lacks_the_key_of_another)
{
    row("h:1", KEYS(1, "\"aa\",\"bb\""));
    row("h:2", KEYS(2, "\"bb\",\"aa\""));
    row("h:3", KEYS(3, "\"aa\""));
    expect(
        false,
        "not healthy: node 1 leads term 5, 3 of 3 reachable; node 3 cannot decrypt what node 2 encrypts with the key "
        "bb: give it a key file with both keys, and reload or restart it");
    row("h:1", KEYS(1, "\"aa\",\"bb\""));
    row("h:2", KEYS(2, "\"bb\",\"aa\""));
    row("h:3", NODE(3, "FOLLOWER", 5, 1)); /* it names no keys */
    expect(true, "healthy: node 1 leads term 5, 3 of 3 reachable");
}

#define WAS_VOTER ",\"outgoing\":true"
#define JOINT(id, role3)                                                                                               \
    "{\"node\":" #id ",\"role\":\"candidate\",\"term\":5,\"leader\":0,\"commit\":9,\"joint\":true,"                    \
    "\"cluster_id\":\"c1\",\"members\":[{\"id\":1,\"address\":\"h:1\",\"role\":\"voter\"" WAS_VOTER                    \
    "},{\"id\":2,\"address\":\"h:2\",\"role\":\"voter\"" WAS_VOTER "},{\"id\":3,\"address\":\"h:3\",\"role\":\"" role3 \
    "\"" WAS_VOTER "}]}"

/* Node 3 is being removed. The new voters are 1 and 2, and need both. */
Test(status_verdict, counts_the_old_and_the_new_voters_separately)
{
    static const char start[] = "no leader: 2 of 3 reachable; start node 2 (h:2). If its disk is lost for good, "
                                "`raftctl verify` on the directories that are left names the one for `raftctl restore`";
    row("h:1", JOINT(1, "outgoing"));
    row("h:2", NULL);
    row("h:3", JOINT(3, "outgoing"));
    expect(false, start);
    row("h:1", JOINT(1, "learner")); /* it is being demoted */
    row("h:2", NULL);
    row("h:3", JOINT(3, "learner"));
    expect(false, start);
    row("h:1", JOINT(1, "outgoing"));
    row("h:2", JOINT(2, "outgoing"));
    row("h:3", NULL);
    expect(false, "no leader: 2 of 3 reachable; an election is in progress: look again");
}

#define SINCE(id, leader, times)                                                                                       \
    "{\"node\":" #id ",\"role\":\"candidate\",\"term\":5,\"leader\":" #leader                                          \
    ",\"commit\":9,\"applied\":9,\"last\":9,\"kv\":{},\"since\":{" times "}," MEMBERS "}"

Test(status_verdict, names_the_carrier_when_a_node_never_had_a_leader)
{
    row("h:1", SINCE(1, 1, ""));
    row("h:2", NODE(2, "follower", 5, 1));
    row("h:3", SINCE(3, 0, "\"leader_ms\":null,\"start_ms\":12000"));
    expect(false,
           "not " LED "; node 3 follows nobody (for 12 s), although node 1 leads: check the network and firewalls "
           "between them, in both directions, and that both have the same --carrier" FRAGILE);
    row("h:1", SINCE(1, 0, "\"leader_ms\":null,\"start_ms\":12000"));
    row("h:2", NODE(2, "follower", 5, 0));
    row("h:3", NODE(3, "follower", 5, 0));
    cr_expect_not(judge(verdict, sizeof verdict));
    cr_assert_not_null(strstr(verdict, "no election succeeds (for 12 s): check the network between the nodes, and "
                                       "that all have the same --carrier"),
                       "%s", verdict);
    reset();
}

#define UNREACHED " node 1, which does not answer you: check the network from here to h:1"
#define HEARS(id, times, heard)                                                                                        \
    "{\"node\":" #id ",\"role\":\"follower\",\"term\":5,\"leader\":1,\"since\":{\"leader_ms\":" #times                 \
    "},\"cluster_id\":\"c1\",\"members\":[{\"id\":1,\"address\":\"h:1\",\"heard_ms\":" #heard                          \
    "},{\"id\":2,\"address\":\"h:2\"},{\"id\":3,\"address\":\"h:3\"}]}"

Test(status_verdict, tells_a_leader_that_ended_from_one_that_only_this_client_cannot_reach)
{
    for (int answering = 2; answering >= 1; answering--) {
        for (int hears = 0; hears < 2; hears++) {
            row("h:1", NULL);
            row("h:2", HEARS(2, 5000, 20));
            row("h:3", answering == 2 ? HEARS(3, 5000, 20) : NULL);
            cr_expect_not(judge(verdict, sizeof verdict));
            cr_assert(judged.passing, "%s", verdict);
            look_again();
            row("h:1", NULL);
            row("h:2", hears ? HEARS(2, 6000, 40) : HEARS(2, 6000, 1020));
            row("h:3", answering == 1 ? NULL : hears ? HEARS(3, 6000, 30) : HEARS(3, 6000, 1020));
            cr_expect_not(judge(verdict, sizeof verdict));
            const char *wanted = !hears ? answering == 2 ? "node 1 led and does not answer" : "start one of the nodes 1"
                                 : answering == 2 ? "not healthy: 2 of 3 reachable; nodes 2 and 3 follow" UNREACHED
                                                  : "not healthy: 1 of 3 reachable; node 2 follows" UNREACHED;
            cr_assert_not_null(strstr(verdict, wanted), "%s", verdict);
            reset();
        }
    }
}

#define MARKS(id, applied, index, hash)                                                                                \
    "{\"node\":" #id ",\"term\":5,\"leader\":1,\"commit\":40,\"applied\":40,\"last\":40,\"kv\":{\"applied\":" #applied \
    ",\"hash\":\"x" #applied "\",\"hashes\":{\"" #index "\":\"" hash "\",\"16\":\"aa\"}}," MEMBERS "}"

Test(status_verdict, compares_data_while_commands_are_applied)
{
    for (int differs = 0; differs < 2; differs++) {
        row("h:1", MARKS(1, 40, 32, "ab"));
        row("h:2", MARKS(2, 39, 32, "ab"));
        row("h:3", differs ? MARKS(3, 38, 32, "ac") : MARKS(3, 38, 48, "ac"));
        cr_expect_eq(judge(verdict, sizeof verdict), !differs, "%s", verdict);
        cr_expect_eq(strstr(verdict, "nodes 1 and 3 hold different data at entry 32") != NULL, differs, "%s", verdict);
        reset();
    }
}

/* Fails unless the verdict on a leader with these fields, and its two followers, has this text. */
static void expect_of_leader(const char *fields, const char *text)
{
    char json[1000];
    (void)snprintf(json, sizeof json, "{%s,%s", fields, &NODE(1, "LEADER", 5, 1)[1]);
    row("h:1", json);
    row("h:2", NODE(2, "FOLLOWER", 5, 1));
    row("h:3", NODE(3, "FOLLOWER", 5, 1));

    cr_expect_not(judge(verdict, sizeof verdict));
    cr_expect_not_null(strstr(verdict, text), "%s", verdict);
    reset();
}

Test(status_verdict, quotes_what_a_node_says_about_its_fault)
{
    expect_of_leader("\"health\":{\"cause\":\"nothing_committed\"},\"unhealthy_why\":\"entries wait\"",
                     "; the leader reports: entries wait");
    expect_of_leader("\"health\":{\"fault\":\"a write failed\"},\"poisoned\":\"a write failed; check the disk\"",
                     "; node 1 has halted: a write failed; check the disk");
    expect_of_leader("\"health\":{\"wrong_from\":7},\"comparison\":{\"why\":\"its state has diverged\"}",
                     "; node 1 reports: its state has diverged");
}

Test(status_verdict, a_node_may_be_too_old_for_an_unknown_version)
{
    expect_of_leader("\"versions\":{\"understands\":1,\"too_old\":true}",
                     "version 1 of the commands, and the cluster uses a later one");
}

#define HEARS_NODE_1(since_ms)                                                                                         \
    "{\"node\":2,\"term\":5,\"leader\":1,\"last\":9,\"since\":{\"leader_ms\":" #since_ms "},\"members\":["             \
    "{\"id\":1,\"address\":\"h:1\",\"store\":\"a\",\"heard_ms\":10},{\"id\":2,\"address\":\"h:2\"}]}"

Test(status_verdict, another_disk_at_the_address_of_a_hidden_leader_is_named)
{
    row("h:2", HEARS_NODE_1(1000));
    look_again();
    row("h:1", "{\"node\":1,\"store\":\"b\"}");
    row("h:2", HEARS_NODE_1(2000));

    cr_expect_not(judge(verdict, sizeof verdict));
    cr_expect_not_null(strstr(verdict, "node 2 follows node 1, which does not run at its address h:1"), "%s", verdict);
    reset();
}
