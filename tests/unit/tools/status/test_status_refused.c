/* The verdict of `raftctl status` on a cluster of replica.h in which a member gives no status. */
#include "tools/common/status/status_verdict.h"

#include <criterion/criterion.h>
#include <string.h>

#define MEMBERS                                                                                                        \
    "\"members\":[{\"id\":1,\"address\":\"h:1\",\"role\":\"voter\"},{\"id\":2,\"address\":\"h:2\",\"role\":\"voter\"}" \
    "]}"

Test(status_refused, a_member_that_refuses_is_not_called_absent)
{
    static const char *const answers[] = {"{\"node\":1,\"role\":\"LEADER\",\"leader\":1," MEMBERS,
                                          "{\"node\":1,\"role\":\"FOLLOWER\",\"leader\":2," MEMBERS};
    static struct status_judgement judged;
    for (unsigned i = 0; i < 4; i++) {
        char verdict[2000];
        const bool refused = i >= 2;
        json_t *json = json_loads(answers[i % 2], 0, NULL);
        struct status_view view = {.count = 2,
                                   .rows = {{.server = "h:1", .json = json}, {.server = "h:2", .refused = refused}}};
        status_row_read(&view.rows[0]);
        status_view_order(&view);
        status_judge(&view, &view, &judged);
        status_verdict(&judged, "why?", verdict, sizeof verdict);
        json_decref(json);
        cr_assert_eq(strstr(verdict, "runs, but gives no status") != NULL, refused, "%s", verdict);
        cr_assert(!refused || strstr(verdict, "does not answer") == NULL, "%s", verdict);
    }
}
