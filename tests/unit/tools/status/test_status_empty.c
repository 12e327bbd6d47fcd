/* The verdict of `raftctl status` on a node that has received nothing yet. */
#include "tools/common/status/status_verdict.h"

#include <criterion/criterion.h>
#include <string.h>

static struct status_judgement judged;

/* Judges one node that knows no members, and returns whether the verdict has a word. */
static bool says(const char *json, const char *word)
{
    char verdict[2000];
    struct status_view view = {.count = 1, .rows = {{.server = "h:2", .json = json_loads(json, 0, NULL)}}};
    cr_assert_not_null(view.rows[0].json);
    status_row_read(&view.rows[0]);
    status_judge(&view, &view, &judged);
    status_verdict(&judged, "why?", verdict, sizeof verdict);
    json_decref(view.rows[0].json);
    cr_assert_not(judged.healthy);
    return strstr(verdict, word) != NULL;
}

#define NODE "{\"node\":2,\"role\":\"FOLLOWER\",\"members\":[],"

Test(status_empty, a_new_node_is_to_be_added)
{
    cr_assert(says(NODE "\"last\":0}", "`raftctl member add 2=h:2 "));
    cr_assert_eq(judged.causes[0].kind, STATUS_CAUSE_EMPTY);
}

Test(status_empty, a_new_disk_of_a_member_waits_for_the_others)
{
    cr_assert(says(NODE "\"last\":0,\"recovering\":true,\"generation\":1}", "start the other nodes"));
    cr_assert_eq(judged.causes[0].kind, STATUS_CAUSE_EMPTY);
}

Test(status_empty, a_node_that_forgot_or_has_a_log_may_need_its_backup)
{
    cr_assert(says(NODE "\"last\":0,\"recovering\":true}", "restore a backup"));
    cr_assert(says(NODE "\"last\":7}", "restore a backup"));
}
