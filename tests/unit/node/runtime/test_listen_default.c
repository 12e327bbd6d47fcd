/* The address at which a node listens if nobody chose one. */
#include "listen_default.h"

#include "names_by_hand.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

/* Members alpha, beta and gamma, of which this node is the first. */
static bool chosen(char text[DGRAFT_LISTEN_BYTES])
{
    static const char *const names[] = {"alpha:7001", "beta:7001", "gamma:7001"};
    struct dgraft_members members = {.count = 3};
    for (uint32_t i = 0; i < 3; i++) {
        members.items[i].id = i + 1;
        (void)snprintf(members.items[i].address, sizeof members.items[i].address, "%s", names[i]);
    }
    return dgraft_listen_default(&members, 1, text);
}

Test(listen_default, a_name_for_loopback_means_all_addresses_unless_all_are_here)
{
    static const struct {
        const char *addresses[3];
        const char *text;
    } cases[] = {{{"192.0.2.1", "192.0.2.2", "192.0.2.3"}, "alpha:7001"},
                 {{"127.0.1.1", "192.0.2.2", "192.0.2.3"}, "0.0.0.0:7001"},
                 {{"::1", "192.0.2.2", "192.0.2.3"}, "[::]:7001"},
                 {{"127.0.1.1", "127.0.0.2", "192.0.2.3"}, "0.0.0.0:7001"},
                 {{"127.0.1.1", "", ""}, "0.0.0.0:7001"},
                 {{"127.0.0.1", "127.0.0.2", "127.0.0.3"}, "alpha:7001"},
                 {{"127.0.0.1", "127.0.0.2", ""}, "alpha:7001"},
                 {{"", "127.0.0.2", "127.0.0.3"}, "alpha:7001"}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[DGRAFT_LISTEN_BYTES];
        name_set("alpha", cases[i].addresses[0]);
        name_set("beta", cases[i].addresses[1]);
        name_set("gamma", cases[i].addresses[2]);
        cr_assert_eq(chosen(text), strcmp(cases[i].text, "alpha:7001") != 0, "case %zu", i);
        cr_assert_str_eq(text, cases[i].text, "case %zu", i);
    }
}

Test(listen_default, a_silent_name_server_delays_little)
{
    struct timespec begun;
    struct timespec done;
    char text[DGRAFT_LISTEN_BYTES];
    name_set("alpha", "127.0.1.1");
    name_set("beta", NULL);
    name_set("gamma", NULL);
    (void)clock_gettime(CLOCK_MONOTONIC, &begun);
    cr_assert(chosen(text));
    (void)clock_gettime(CLOCK_MONOTONIC, &done);
    cr_assert_str_eq(text, "0.0.0.0:7001");
    cr_assert_lt(done.tv_sec - begun.tv_sec, 6);
}
