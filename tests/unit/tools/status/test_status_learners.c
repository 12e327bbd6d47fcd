/* Learners in the table of `raftctl status`, and with --voters. */
#include "tests/unit/tools/status_rig.h"

#include <criterion/criterion.h>
#include <string.h>

#define MEMBER(id, role, third, more)                                                                                  \
    "{\"node\":" #id ",\"role\":\"" role "\",\"term\":5,\"leader\":1,\"commit\":9,\"applied\":9,\"last\":9," more      \
    "\"cluster\":\"demo\",\"cluster_id\":\"c1\",\"members\":[{\"id\":1,\"address\":\"h:1\",\"role\":\"voter\"},"       \
    "{\"id\":2,\"address\":\"h:2\",\"role\":\"voter\"},{\"id\":3,\"address\":\"h:3\",\"role\":\"learner\"" third "}]}"

#define LEADER   MEMBER(1, "LEADER", "", "")
#define FOLLOWER MEMBER(2, "FOLLOWER", "", "")
#define LEARNER  MEMBER(3, "FOLLOWER", "", "")

static void add_rows(const char *first, const char *second, const char *third)
{
    row("h:1", first);
    row("h:2", second);
    row("h:3", third);
    status_view_order(&view);
}

Test(status_learners, are_named_in_the_table)
{
    for (int answers = 0; answers < 2; answers++) {
        char table[2000] = "";
        FILE *stream = fmemopen(table, sizeof table, "w");
        add_rows(LEADER, FOLLOWER, answers ? LEARNER : NULL);
        status_view_print(&view, stream);
        (void)fclose(stream);

        cr_expect_not_null(strstr(table, "h:2     follower "), "%s", table);
        cr_expect_not_null(strstr(table, answers ? "h:3     learner " : "h:3     no answer (learner)"), "%s", table);
        reset();
    }
}

Test(status_learners, are_ignored_on_request_but_voters_are_not)
{
    static const struct {
        const char *rows[3];
        bool is_healthy;
    } cases[] = {
        {{LEADER, FOLLOWER, NULL}, true},
        {{MEMBER(1, "LEADER", ",\"promote\":true", ""), FOLLOWER, NULL}, true},
        {{LEADER, FOLLOWER, MEMBER(3, "FOLLOWER", "", "\"disk\":{\"files_lost\":true},")}, true},
        {{MEMBER(1, "LEADER", "", "\"comparison\":{\"states\":{\"minority\":[3]}},"), FOLLOWER, LEARNER}, true},
        {{MEMBER(1, "LEADER", "", "\"comparison\":{\"states\":{\"minority\":[2,3]}},"), FOLLOWER, LEARNER}, false},
        {{MEMBER(1, "LEADER", ",\"outgoing\":true", "\"joint\":true,"), FOLLOWER, NULL}, false},
        {{LEADER, NULL, LEARNER}, false},
        {{NULL, FOLLOWER, LEARNER}, false}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        add_rows(cases[i].rows[0], cases[i].rows[1], cases[i].rows[2]);
        cr_expect_not(judge(verdict, sizeof verdict), "%zu: %s", i, verdict);

        status_view_ignore_learners(&view);
        cr_expect_eq(judge(verdict, sizeof verdict), cases[i].is_healthy, "%zu: %s", i, verdict);
        cr_expect(!cases[i].is_healthy || !status_members_are_changing(&judged), "%zu", i);
        reset();
    }
}
