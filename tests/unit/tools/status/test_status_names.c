#include "tests/unit/tools/status_rig.h"

#include <criterion/criterion.h>
#include <string.h>

Test(status_names, are_escaped_for_a_terminal_but_not_for_json)
{
    reset();
    row("h:1", NODE(1, "leader", 5, 1));
    row("h:2", "{\"node\":2,\"role\":\"follower\",\"term\":5,\"leader\":1,\"poisoned\":\"a\\\\b failed\"," MEMBERS "}");
    (void)judge(verdict, sizeof verdict);
    cr_assert_not_null(strstr(verdict, "a\\\\b failed"), "%s", verdict);

    judged.is_for_json = true;
    status_verdict(&judged, "", verdict, sizeof verdict);
    cr_assert_not_null(strstr(verdict, "a\\b failed"), "%s", verdict);
}
