/* The verdict of `raftctl status` on nodes that are not who, or not where, the list of members says. */
#include "tests/unit/tools/status_rig.h"
#include "tools/common/status/status_writes.h"

#include <criterion/criterion.h>
#include <string.h>

/* Nodes that say which disk and which process they are. `more` are further fields, each with a comma after it. */
#define OWN(id, leader, store, process, more)                                                                          \
    "{\"node\":" #id ",\"role\":\"x\",\"term\":5,\"leader\":" #leader                                                  \
    ",\"commit\":9,\"applied\":9,\"last\":9,\"store\":\"" store "\",\"process\":\"" process "\"," more                 \
    "\"cluster_id\":\"c1\",\"members\":["                                                                              \
    "{\"id\":1,\"address\":\"h:1\",\"store\":\"s1\"},{\"id\":2,\"address\":\"h:2\",\"store\":\"s2\"},"                 \
    "{\"id\":3,\"address\":\"h:3\",\"store\":\"s3\"" FOREIGN "}]}"
#define FOREIGN ""

/* Nodes 1 and 2, of which 1 leads. */
static void two_rows(void)
{
    row("h:1", OWN(1, 1, "s1", "p1", ""));
    row("h:2", OWN(2, 1, "s2", "p2", ""));
}

Test(status_verdict, names_another_node_with_the_id_of_a_member)
{
    static const char *const servers[] = {"h:9", "h:3"};
    for (int copy = 0; copy < 2; copy++) { /* of the same disk, or an older disk that was replaced */
        for (int i = 0; i < 2; i++) {      /* whatever the order of the servers */
            two_rows();
            for (int k = 0; k < 2; k++) {
                const char *server = servers[(i + k) % 2];
                row(server, strcmp(server, "h:3") == 0 ? OWN(3, 1, "s3", "p3", "")
                            : copy                     ? OWN(3, 1, "s3", "p9", "")
                                                       : OWN(3, 0, "s0", "p9", ""));
            }
            expect(false, "not " LED "; another node 3 runs at h:9: stop that one at once");
        }
    }
    two_rows();
    row("h:3", OWN(3, 1, "s3", "p3", ""));
    row("other-name:3", OWN(3, 1, "s3", "p3", ""));
    expect(true, LED);
}

Test(status_verdict, does_not_take_another_node_for_a_member_that_is_down)
{
    two_rows();
    row("h:3", NULL);
    row("h:9", OWN(3, 0, "s0", "p9", ""));
    expect(false, "not healthy: node 1 leads term 5, 2 of 3 reachable; another node 3 runs at h:9: stop that one at "
                  "once; node 3 (h:3) does not answer" START FRAGILE);
}

Test(status_verdict, says_where_the_disk_of_a_member_is)
{
    two_rows();
    row("h:3", OWN(3, 0, "s0", "p9", ""));
    row("h:8", OWN(3, 1, "s3", "p3", ""));
    expect(false, "not " LED "; node 3 runs at h:8, and the others look for it at h:3, where another disk is: stop the "
                  "one at h:3, then `raftctl member move 3=h:8`" FRAGILE);
    two_rows();
    row("h:3", NULL);
    row("h:8", "{\"node\":3,\"store\":\"s9\",\"generation\":1,\"last\":0,\"cluster_id\":\"c1\",\"members\":[]}");
    expect(false,
           "not healthy: node 1 leads term 5, 2 of 3 reachable; node 3 runs at h:8, and the others look for it at "
           "h:3: `raftctl member move 3=h:8`; node 3 (h:3) does not answer" START FRAGILE);
    two_rows();
    row("h:3", NULL);
    row("h:8", OWN(3, 1, "s3", "p3", ""));
    expect(true,
           LED "; node 3 answers at h:8, and nothing at its address h:3: if it has moved, tell the others: `raftctl "
               "member move 3=h:8`");
}

#undef FOREIGN
#define FOREIGN ",\"reachable\":true"

/* The leader hears node 3, but not from the disk that answers at its address. */
Test(status_verdict, knows_that_a_member_runs_elsewhere)
{
    row("h:1", OWN(1, 1, "s1", "p1", ""));
    row("h:2", OWN(2, 1, "s2", "p2", ""));
    row("h:3", OWN(3, 0, "s0", "p9", ""));
    expect(false,
           "not " LED "; node 3 does not run at its address h:3, where another disk is: stop that one, find out "
           "where node 3 runs, and tell the others: `raftctl member move 3=HOST:PORT --servers HOST:PORT`" FRAGILE);
}

#undef FOREIGN
#define FOREIGN ",\"foreign_store\":\"s0\""

/* The leader hears a replaced disk that runs again, at an address that nobody asked. */
Test(status_verdict, does_not_blame_the_disk_of_a_member_for_another_node)
{
    row("h:1", OWN(1, 1, "s1", "p1", ""));
    row("h:2", OWN(2, 1, "s2", "p2", ""));
    row("h:3", OWN(3, 1, "s3", "p3", ""));
    expect(false, "not " LED "; another node 3 runs with an older or other disk, and not at h:3: look where node 3 ran "
                  "before, and stop it");
    row("h:1", OWN(1, 1, "s1", "p1", ""));
    row("h:2", OWN(2, 1, "s2", "p2", ""));
    row("h:3", OWN(3, 0, "s0", "p3", ""));
    expect(false, "not " LED "; node 3 does not count, because its disk was wiped or exchanged: stop it, move its "
                  "directory aside and keep that, and make a new one with `raftctl format DIR --node 3 "
                  "--replace h:1`. If its program keeps its state on disk, move that aside, too" FRAGILE);
}
#undef FOREIGN
#define FOREIGN ""

Test(status_verdict, another_cluster_at_one_address_hides_no_outage_of_the_watched_one)
{
    uint64_t since_ms;
    for (int outage = 0; outage < 2; outage++) {
        row("h:1", outage ? NODE(1, "CANDIDATE", 5, 0) : NODE(1, "LEADER", 5, 1));
        row("h:2", outage ? NULL : NODE(2, "FOLLOWER", 5, 1));
        row("h:3", NULL);
        view.rows[2].foreign = true;
        cr_assert(!judge(verdict, sizeof verdict) && strstr(verdict, "two clusters: h:3") != NULL, "%s", verdict);
        cr_assert_eq(status_writes_of(&judged, &since_ms), outage ? STATUS_WRITES_STOPPED : STATUS_WRITES_WORK);
        cr_assert((strstr(verdict, "--node 3 --replace h:1") == NULL) == outage, "%s", verdict);
        reset();
    }
}

Test(status_verdict, names_nodes_that_run_at_each_others_addresses)
{
    row("h:2", NODE(1, "candidate", 5, 0));
    row("h:1", NODE(2, "candidate", 5, 0));
    row("h:3", NODE(3, "candidate", 5, 0));
    expect(
        false,
        "no leader: 3 of 3 reachable; too few voters are able to vote; node 1 runs at h:2, which is the "
        "address "
        "of node 2: stop both, then start node 1 at its own, h:1; node 2 runs at h:1, which is the address of node 1: "
        "stop both, then start node 2 at its own, h:2");
}
