/* The client and host names: silent name servers, late answers, and names with several addresses. */
#include "fake_servers.h"
#include "tests/support/harness.h"

#include <criterion/criterion.h>
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

typedef int resolver(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out);

/* Stands in for the system's resolver. "silent..." is never answered, "late" after 200 ms, and "two" is the name of two
 * hosts, of which the first one is dead. Other names do not exist. */
int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out)
{
    resolver *real = NULL;
    void *found = dlsym(RTLD_NEXT, "getaddrinfo");
    memcpy(&real, &found, sizeof real);
    struct addrinfo numeric = *hints;
    numeric.ai_flags |= AI_NUMERICHOST;
    if ((hints->ai_flags & AI_NUMERICHOST) != 0) {
        return real(host, port, hints, out);
    }
    while (strncmp(host, "silent", 6) == 0) {
        (void)pause();
    }
    if (strcmp(host, "late") == 0) {
        return real("127.0.0.1", port, &numeric, out);
    }
    if (strcmp(host, "two") == 0) {
        const int error = real("127.0.0.2", port, &numeric, out);
        return error != 0 ? error : real("127.0.0.1", port, &numeric, &(*out)->ai_next);
    }
    return real(host, port, &numeric, out);
}

static dgraft_time_ns late_until_ns;

/* On the fake clock a lookup that is answered takes no time, however long its thread needs. */
static void *begin_lookup(void *context, const char *text)
{
    struct name_result result;
    void *lookup = dgraft_lookup_begin(context, text);
    cr_assert_not_null(lookup);
    AWAIT(strncmp(text, "silent", 6) == 0 || dgraft_lookup_result(context, lookup, &result));
    late_until_ns = strncmp(text, "late:", 5) == 0 ? fake_now_ns + 200 * MS : 0;
    return lookup;
}

/* Time passes while the client waits for a name. */
static bool get_lookup_result(void *context, const void *lookup, struct name_result *out)
{
    const bool ended = fake_now_ns >= late_until_ns && dgraft_lookup_result(context, lookup, out);
    fake_now_ns += ended ? 0 : MS;
    return ended;
}

static void set_lookups(void)
{
    fake_host()->lookup_begin = begin_lookup;
    fake_host()->lookup_result = get_lookup_result;
}

TestSuite(kv_client_names, .init = set_lookups);

/* Opens `count` servers, and a client of a list in which %s stands for ":PORT" of the first one. */
static struct client_engine *open_list(unsigned count, const char *format, dgraft_time_ns timeout_ns)
{
    char list[300] = "";
    for (unsigned i = 0; i < count; i++) {
        fake_open(&fakes[i], "127.0.0.1:0", ANSWERS);
        fakes[i].node = i + 1;
    }
    const char *port = strchr(fakes[0].address, ':');
    const char *place = strstr(format, "%s");
    (void)snprintf(list, sizeof list, "%.*s%s%s", (int)(place - format), format, port, place + 2);
    return open_client_of(list, timeout_ns);
}

static void put(struct client_engine *client, unsigned count)
{
    struct client_request ask = put_ask();
    run(client, count, &ask);
    cr_assert_eq(ask.outcome.state, CLIENT_DONE, "%s", ask.outcome.why);
    dgraft_client_clear(&ask);
}

Test(kv_client_names, a_leader_with_an_unknown_name_is_found_among_the_known_servers)
{
    struct client_engine *client = open_new(3, 3, 3000 * MS);
    for (unsigned i = 0; i < 3; i++) {
        fakes[i].node = i + 1;
        fakes[i].leader = 3;
        fakes[i].points_to = "silent.example:7001";
        fakes[i].manner = i < 2 ? POINTS : ANSWERS;
    }
    put(client, 3);
    cr_assert_eq(fakes[2].requests, 2, "one opens the session");
    close_all(client, 3);
}

Test(kv_client_names, a_leader_that_answered_before_is_known_by_its_number)
{
    struct client_engine *client = open_new(4, 4, 3000 * MS);
    for (unsigned i = 0; i < 4; i++) {
        struct client_request look = {.kind = DGRAFT_ADMIN_STATUS, .server = (int)i};
        fakes[i].node = i + 1;
        run(client, 4, &look);
        dgraft_client_clear(&look);
        fakes[i].leader = 4;
        fakes[i].points_to = "silent.example:7001";
        fakes[i].manner = i < 3 ? POINTS : ANSWERS;
    }
    put(client, 4);
    cr_assert_eq(fakes[1].requests + fakes[2].requests, 2, "only for their status");
    cr_assert_eq(dgraft_client_member_add(client, 2, "silent.example:7002"), 1);
    cr_assert_eq(dgraft_client_server_count(client), 4);
    close_all(client, 4);
}

Test(kv_client_names, says_that_the_leader_has_an_unknown_name)
{
    struct client_engine *client = open_new(1, 1, 500 * MS);
    fakes[0].manner = POINTS;
    fakes[0].points_to = "silent.example:7001";
    struct client_request ask = put_ask();
    run(client, 1, &ask);
    cr_assert_eq(ask.outcome.state, CLIENT_NOT_DONE);
    cr_assert_not_null(strstr(ask.outcome.why, fakes[0].points_to), "%s", ask.outcome.why);
    close_all(client, 1);
}

Test(kv_client_names, silent_names_do_not_delay_a_server_with_an_address)
{
    const dgraft_time_ns begun = fake_now_ns;
    struct client_engine *client = open_list(1, "silent1:7001,silent2:7001,127.0.0.1%s", 5000 * MS);
    put(client, 1);
    cr_assert_lt(fake_now_ns - begun, 5000 * MS);
    close_all(client, 1);
}

Test(kv_client_names, waits_for_a_name_no_longer_than_for_an_answer)
{
    struct client_engine *client = NULL;
    char why[200] = "";
    cr_assert_eq(dgraft_client_open("silent:7001", NULL, 100 * MS, &client, why, sizeof why), DGRAFT_STATUS_ADDRESS);
    cr_assert_not_null(strstr(why, "silent:7001"), "%s", why);
    const dgraft_time_ns begun = fake_now_ns;
    const struct client_config missing = {"missing:7001", NULL,        60000 * MS,
                                          CLIENT_BRIEF,   fake_host(), dgraft_client_kv_frontend()};
    cr_assert_eq(dgraft_client_open_with(&missing, &client, why, sizeof why), DGRAFT_STATUS_ADDRESS);
    cr_assert_not_null(strstr(why, "missing:7001"), "%s", why);
    cr_assert_lt(fake_now_ns - begun, 100 * MS, "a name that does not exist is reported at once");
}

Test(kv_client_names, the_time_spent_on_a_name_is_part_of_the_timeout)
{
    const dgraft_time_ns begun = fake_now_ns;
    struct client_engine *client = open_list(1, "late%s", 30000 * MS);
    const dgraft_time_ns opened = fake_now_ns;
    fakes[0].manner = IS_SILENT;
    struct client_request ask = put_ask();
    cr_assert_geq(opened - begun, 200 * MS);
    cr_assert(dgraft_client_begin(client, &ask));
    cr_assert_leq(ask.deadline_ns, fake_now_ns + 29900 * MS);
    dgraft_client_drop(client, &ask);
    fakes[0].manner = ANSWERS;
    put(client, 1);
    close_all(client, 1);
}

Test(kv_client_names, tries_every_address_of_a_name)
{
    struct client_engine *client = open_list(1, "two%s", 5000 * MS);
    struct client_request look = {.kind = DGRAFT_ADMIN_STATUS, .server = 0};
    run(client, 1, &look);
    cr_assert_eq(look.outcome.state, CLIENT_DONE, "%s", look.outcome.why);
    dgraft_client_clear(&look);
    put(client, 1);
    close_all(client, 1);
    client = open_list(1, "two%s", 5000 * MS);
    put(client, 1);
    close_all(client, 1);
}

Test(kv_client_names, leaves_out_a_name_that_does_not_exist)
{
    struct client_engine *client = open_list(1, "missing:7001,127.0.0.1%s", 5000 * MS);
    cr_assert_eq(dgraft_client_server_count(client), 1);
    put(client, 1);
    close_all(client, 1);
}
