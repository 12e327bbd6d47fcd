#include "transport_kinds.h"
#include "tests/support/harness.h"

#include "tests/support/temp_directory.h"

#include <dgraft/sealing.h>

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static char folder[] = "sockets-XXXXXX"; /* of ipc's sockets */
static struct dgraft_memory_hub *hub;

static void at_ipv4(int number, char text[80])
{
    (void)number;
    (void)snprintf(text, 80, "127.0.0.1:0");
}

static void at_ipv6(int number, char text[80])
{
    (void)number;
    (void)snprintf(text, 80, "[::1]:0");
}

static enum dgraft_status open_udp(const char *listen, dgraft_node_id self, struct dgraft_transport **out, char *why,
                                   size_t why_bytes)
{
    const struct dgraft_udp_options options = {.listen = listen};
    (void)self;
    return dgraft_udp_open(&options, out, why, why_bytes);
}

/* With a group of the test's own, or tests that run at once would hear each other. */
static enum dgraft_status open_udp_group(const char *listen, dgraft_node_id self, struct dgraft_transport **out,
                                         char *why, size_t why_bytes)
{
    char group[OWN_ADDRESS_BYTES];
    const struct dgraft_udp_options options = {.listen = listen, .multicast = own_group(group)};
    (void)self;
    return dgraft_udp_open(&options, out, why, why_bytes);
}

/* Puts a sealed transport in the place of what was opened. */
static enum dgraft_status seal(enum dgraft_status opened, struct dgraft_transport **out)
{
    static const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "one for all"};
    const struct dgraft_seal_options options = {.side = DGRAFT_SIDE_PEER, .key = &key, .cluster = 1};
    return opened == DGRAFT_OK ? dgraft_sealed_open(*out, &options, out) : opened;
}

static enum dgraft_status open_sealed_udp(const char *listen, dgraft_node_id self, struct dgraft_transport **out,
                                          char *why, size_t why_bytes)
{
    return seal(open_udp(listen, self, out, why, why_bytes), out);
}

static void at_name(int number, char text[80])
{
    (void)snprintf(text, 80, "end %d", number);
}

static enum dgraft_status open_memory(const char *listen, dgraft_node_id self, struct dgraft_transport **out, char *why,
                                      size_t why_bytes)
{
    (void)self;
    (void)snprintf(why, why_bytes, "%s", listen);
    return dgraft_memory_open(hub, listen, 65536, 100, out);
}

#ifdef DGRAFT_TEST_BUS
/* An ipc address has space for some 70 characters only: the path is given from the root by way of /proc. */
static void at_path(int number, char text[80])
{
    (void)snprintf(text, 80, "ipc:///proc/self/cwd/%s/%d", folder, number);
}

static void at_inproc(int number, char text[80])
{
    (void)snprintf(text, 80, "inproc://end-%d", number);
}

static enum dgraft_status open_bus(const char *listen, dgraft_node_id self, struct dgraft_transport **out, char *why,
                                   size_t why_bytes)
{
    const struct dgraft_bus_options options = {.listen = listen, .self = self};
    return dgraft_bus_open(&options, out, why, why_bytes);
}

static enum dgraft_status open_sealed_bus(const char *listen, dgraft_node_id self, struct dgraft_transport **out,
                                          char *why, size_t why_bytes)
{
    return seal(open_bus(listen, self, out, why, why_bytes), out);
}

static enum dgraft_status open_survey(const char *listen, dgraft_node_id self, struct dgraft_transport **out, char *why,
                                      size_t why_bytes)
{
    const struct dgraft_bus_options options = {.listen = listen, .self = self};
    return dgraft_survey_open(&options, out, why, why_bytes);
}

static enum dgraft_status open_sealed_survey(const char *listen, dgraft_node_id self, struct dgraft_transport **out,
                                             char *why, size_t why_bytes)
{
    return seal(open_survey(listen, self, out, why, why_bytes), out);
}
#endif

const struct transport_kind transport_kinds[] = {{"udp over IPv4", at_ipv4, open_udp, 1000, false},
                                                 {"udp over IPv6", at_ipv6, open_udp, 1000, false},
                                                 {"udp with a group", at_ipv4, open_udp_group, 1000, false},
                                                 {"memory", at_name, open_memory, 1000, false},
                                                 {"sealed udp", at_ipv4, open_sealed_udp, 1000, false},
#ifdef DGRAFT_TEST_BUS /* whose close takes 10 ms and more; a survey has three sockets to close */
                                                 {"bus over tcp", at_ipv4, open_bus, 1000, true},
                                                 {"bus over ipc", at_path, open_bus, 1000, true},
                                                 {"bus over inproc", at_inproc, open_bus, 1000, true},
                                                 {"sealed bus over inproc", at_inproc, open_sealed_bus, 50, true},
                                                 {"survey over tcp", at_ipv4, open_survey, 50, true},
                                                 {"survey over ipc", at_path, open_survey, 50, true},
                                                 {"sealed survey over inproc", at_inproc, open_sealed_survey, 50, true}
#endif
};
const int transport_kind_count = sizeof transport_kinds / sizeof transport_kinds[0];

void transport_kinds_begin(void)
{
    temp_directory_make(folder);
    hub = dgraft_memory_hub_open(NULL, NULL);
    cr_assert_not_null(hub);
}

void transport_kinds_end(void)
{
    char path[40];
    dgraft_memory_hub_close(hub);
    for (int i = 0; i < 10; i++) {
        (void)snprintf(path, sizeof path, "%s/%d", folder, i);
        (void)unlink(path);
        (void)snprintf(path, sizeof path, "%s/%d-survey", folder, i);
        (void)unlink(path);
    }
    cr_assert_eq(rmdir(folder), 0);
}
