/* The address at which a node listens if nobody chose one. */
#include "node/runtime/listen_default.h"
#include "tests/support/harness.h"

#include "tests/unit/wire/fake_names.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <dlfcn.h>
#include <errno.h>
#include <ifaddrs.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static _Thread_local bool choosing;
static const char *silent_name; /* NULL: all names are answered */

typedef int timed_wait(pthread_cond_t *condition, pthread_mutex_t *lock, const struct timespec *until);

/* While an address is chosen, time is up when the lookup of the silent name has begun, and no earlier. */
int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *lock, const struct timespec *until)
{
    struct timespec now;
    if (!choosing) {
        timed_wait *system = NULL;
        *(void **)&system = dlsym(RTLD_NEXT, "pthread_cond_timedwait");
        return system(condition, lock, until);
    }
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    cr_assert_lt(until->tv_sec - now.tv_sec, 6, "the start would be delayed for long");
    (void)pthread_mutex_unlock(lock);
    nap_ms(1);
    (void)pthread_mutex_lock(lock);
    return silent_name != NULL && name_lookups(silent_name) > 0 ? ETIMEDOUT : 0;
}

static const char *host_addresses[3]; /* none: the system does not tell them */

int getifaddrs(struct ifaddrs **list)
{
    static struct ifaddrs items[3];
    static struct sockaddr_in fours[3];
    static struct sockaddr_in6 sixes[3];
    *list = NULL;
    for (unsigned i = 0; i < 3 && host_addresses[i] != NULL; i++) {
        fours[i].sin_family = AF_INET;
        sixes[i].sin6_family = AF_INET6;
        const bool is_six = inet_pton(AF_INET6, host_addresses[i], &sixes[i].sin6_addr) == 1;
        cr_assert(is_six || inet_pton(AF_INET, host_addresses[i], &fours[i].sin_addr) == 1);
        items[i] = (struct ifaddrs){.ifa_next = *list, .ifa_addr = is_six ? (void *)&sixes[i] : (void *)&fours[i]};
        *list = &items[i];
    }
    return *list != NULL ? 0 : -1;
}

void freeifaddrs(struct ifaddrs *list)
{
    (void)list;
}

static bool loopback_only;

/* Members alpha, beta and gamma, of which this node is the first. */
static bool chosen(char text[DGRAFT_LISTEN_BYTES])
{
    static const char *const names[] = {"alpha:7001", "beta:7001", "gamma:7001"};
    struct dgraft_members members = {.count = 3};
    for (uint32_t i = 0; i < 3; i++) {
        members.items[i].id = i + 1;
        (void)snprintf(members.items[i].address, sizeof members.items[i].address, "%s", names[i]);
    }
    choosing = true;
    const bool apart = dgraft_listen_default(&members, 1, loopback_only, text);
    choosing = false;
    return apart;
}

Test(listen_default, a_name_for_loopback_means_all_addresses_unless_all_are_here)
{
    static const struct {
        const char *addresses[3];
        const char *text;
    } cases[] = {{{"192.0.2.1", "192.0.2.2", "192.0.2.3"}, "alpha:7001"},
                 {{"127.0.1.1", "192.0.2.2", "192.0.2.3"}, "0.0.0.0:7001"},
                 {{"::1", "192.0.2.2", "192.0.2.3"}, "0.0.0.0:7001"},
                 {{"::1", "", ""}, "[::]:7001"},
                 {{"127.0.1.1", "", "2001:db8::3"}, "[::]:7001"},
                 {{"127.0.1.1", "192.0.2.2 2001:db8::2", "2001:db8::3"}, "[::]:7001"},
                 {{"127.0.1.1", "192.0.2.2 2001:db8::2", ""}, "0.0.0.0:7001"},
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

Test(listen_default, without_a_key_only_a_member_elsewhere_means_all_addresses)
{
    char text[DGRAFT_LISTEN_BYTES];
    loopback_only = true;
    name_set("alpha", "127.0.1.1");
    name_set("beta", "");
    name_set("gamma", "");
    cr_assert_not(chosen(text));
    cr_assert_str_eq(text, "alpha:7001");
    name_set("gamma", "192.0.2.3");
    cr_assert(chosen(text));
}

Test(listen_default, the_hosts_addresses_decide_if_the_members_do_not)
{
    char text[DGRAFT_LISTEN_BYTES];
    name_set("alpha", "127.0.1.1");
    name_set("beta", "");
    name_set("gamma", "");
    host_addresses[0] = "127.0.0.1";
    host_addresses[1] = "fe80::1";
    cr_assert(chosen(text));
    cr_assert_str_eq(text, "0.0.0.0:7001");
    host_addresses[1] = "2001:db8::1";
    cr_assert(chosen(text));
    cr_assert_str_eq(text, "[::]:7001");
    host_addresses[2] = "192.0.2.1";
    cr_assert(chosen(text));
    cr_assert_str_eq(text, "0.0.0.0:7001");
}

Test(listen_default, a_silent_name_server_delays_little)
{
    char text[DGRAFT_LISTEN_BYTES];
    name_set("alpha", "127.0.1.1");
    name_set("beta", NULL);
    name_set("gamma", NULL);
    silent_name = "beta";
    cr_assert(chosen(text));
    cr_assert_str_eq(text, "0.0.0.0:7001");
}
