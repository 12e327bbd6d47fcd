/* The verdict of `raftctl status` for a client that comes by TCP, and may know the members only by tunnels. */
#include "tests/unit/tools/status_rig.h"

#include <criterion/criterion.h>
#include <string.h>

#define MEMBER(id, more) "{\"id\":" #id ",\"address\":\"h:" #id "\",\"role\":\"voter\"" more "}"
#define HEARD            ",\"silent\":false,\"heard_ms\":1"
#define SAYS(id, leader, since_ms, third)                                                                              \
    "{\"node\":" #id ",\"role\":\"x\",\"term\":5,\"leader\":" #leader ",\"since\":{\"leader_ms\":" #since_ms           \
    "},\"cluster_id\":\"c1\",\"members\":[" MEMBER(1, HEARD) "," MEMBER(2, HEARD) "," MEMBER(3, third) "]}"
#define WAY                                                                                                            \
    "check that it has udp+tcp:// in `listen`; through a tunnel, forward a port to it and add that to the servers"

/* The members do not answer at their own addresses, but the first `count` through tunnels. */
static void ask(unsigned count, const char *const answers[])
{
    static const char *const homes[] = {"h:1", "h:2", "h:3"};
    static const char *const tunnels[] = {"t:1", "t:2", "t:3"};
    view.by_tcp = true;
    for (unsigned i = 0; i < 3; i++) {
        row(homes[i], NULL);
        if (i < count) {
            row(tunnels[i], answers[i]);
        }
    }
}

TestSuite(status_tcp, .fini = reset);

Test(status_tcp, a_tunnel_to_each_member_is_no_move)
{
    ask(3, (const char *const[]){SAYS(1, 1, 9, HEARD), SAYS(2, 1, 9, HEARD), SAYS(3, 1, 9, HEARD)});
    expect(true, LED);
    reset();
    ask(3, (const char *const[]){SAYS(1, 0, 9, HEARD), SAYS(2, 0, 9, HEARD), SAYS(3, 0, 9, HEARD)});
    cr_assert(!judge(verdict, sizeof verdict) && strstr(verdict, "move") == NULL, "%s", verdict);
}

Test(status_tcp, a_member_that_the_leader_hears_is_missed_by_this_client_only)
{
    ask(2, (const char *const[]){SAYS(1, 1, 9, HEARD), SAYS(2, 1, 9, HEARD)});
    expect(false, "not healthy: node 1 leads term 5, 2 of 3 reachable; only this client misses node 3 (h:3), which "
                  "node 1 hears: " WAY);
    cr_assert(!status_is_stable(NULL, &judged) && status_is_stable(&judged, &judged));
    ask(2, (const char *const[]){SAYS(1, 1, 9, HEARD), SAYS(2, 1, 9, HEARD)});
    status_judge_node(&view, 3, &judged);
    cr_assert(status_is_only_missed(&judged.causes[0]));
}

Test(status_tcp, a_member_that_nobody_hears_must_be_started)
{
    ask(2, (const char *const[]){SAYS(1, 1, 9, ",\"silent\":false"), SAYS(2, 1, 9, HEARD)}); /* never heard */
    expect(false, "not healthy: node 1 leads term 5, 2 of 3 reachable; node 3 (h:3) does not answer" START FRAGILE);
}

Test(status_tcp, one_tunnel_to_a_follower_shows_the_members_that_it_hears)
{
    ask(1, (const char *const[]){SAYS(1, 2, 100, HEARD)});
    look_again();
    ask(1, (const char *const[]){SAYS(1, 2, 900, HEARD)});
    expect(false, "not healthy: 1 of 3 reachable; node 1 follows node 2 (h:2), which only this client misses, and only "
                  "this client misses node 3 (h:3), which node 1 hears: in each case, " WAY);
}

Test(status_tcp, commands_in_the_advice_have_the_scheme_and_no_tunnel_as_a_members_address)
{
    view.by_tcp = true;
    row("t:4", "{\"node\":4,\"role\":\"x\",\"cluster_id\":\"c1\",\"members\":[]}");
    cr_assert(!judge(verdict, sizeof verdict) && strstr(verdict, "4=ADDRESS") != NULL, "%s", verdict);
    reset();
    view.by_tcp = true;
    row("t:1", "{\"node\":1,\"role\":\"x\",\"leader\":1,\"snapshots\":{\"last_failed\":true}," MEMBERS "}");
    cr_assert(!judge(verdict, sizeof verdict) && strstr(verdict, "--servers tcp://t:1`") != NULL, "%s", verdict);
}
