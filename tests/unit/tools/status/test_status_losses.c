/* Whom `raftctl status` blames for lost and repeated messages. */
#include "tests/unit/tools/status_rig.h"

#include <criterion/criterion.h>
#include <string.h>

#define LOSING(carrier)                                                                                                \
    "{\"node\":1,\"role\":\"LEADER\",\"term\":5,\"leader\":1,\"carrier\":\"" carrier                                   \
    "\",\"refused\":{\"REPEATED\":3},"                                                                                 \
    "\"transport\":{\"dropped_overflow\":4,\"send_failures\":5}," MEMBERS "}"

static char printed[2000];

static void print(const char *json)
{
    FILE *stream = fmemopen(printed, sizeof printed, "w");
    cr_assert_not_null(stream);
    row("h:1", json);
    status_view_print(&view, stream);
    cr_assert_eq(fclose(stream), 0);
    cr_assert(strstr(printed, "dropped 3") && strstr(printed, "lost 4") && strstr(printed, "send 5"), "%s", printed);
}

TestSuite(status_losses, .fini = reset);

Test(status_losses, over_udp_the_system_and_the_network_are_named)
{
    print(LOSING("udp"));
    cr_assert(strstr(printed, "network") && strstr(printed, "system") && !strstr(printed, "nng"), "%s", printed);
}

Test(status_losses, over_nng_they_are_not)
{
    print(LOSING("survey"));
    cr_assert(!strstr(printed, "network") && !strstr(printed, "system") && strstr(printed, "nng"), "%s", printed);
}
