/* Formats, opens and closes three nodes on loopback (three_nodes.h). */
#include "three_nodes.h"

#include "own_address.h"
#include "plain_check.h"
#include "temp_directory.h"

#include <string.h>
#include <time.h>

void nap_ms(uint64_t ms)
{
    struct timespec wait = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000 * 1000000)};
    (void)nanosleep(&wait, NULL);
}

void three_nodes_format(struct three_nodes *three, const char *where)
{
    char members[256];
    size_t used = 0;
    struct dgraft_transport *sockets[NODES];
    struct dgraft_why why = {.text = ""};
    (void)snprintf(three->base, sizeof three->base, "%.200s/three-nodes-XXXXXX", where);
    temp_directory_make(three->base);
    for (int i = 0; i < NODES; i++) {
        char text[64];
        struct dgraft_udp_options options = {.listen = own_address()};
        CHECK(dgraft_udp_open(&options, &sockets[i], why.text, sizeof why.text) == DGRAFT_OK, "%s", why.text);
        sockets[i]->ops->local_address(sockets[i], text, sizeof text);
        three->ports[i] = (unsigned)strtoul(strrchr(text, ':') + 1, NULL, 10);
        used += (size_t)snprintf(members + used, sizeof members - used, "%s%d=%s", i == 0 ? "" : ",", i + 1, text);
    }
    for (int i = 0; i < NODES; i++) {
        sockets[i]->ops->close(sockets[i]);
    }
    for (int i = 0; i < NODES; i++) {
        (void)snprintf(three->directories[i], sizeof three->directories[i], "%s/%d", three->base, i + 1);
        CHECK(dgraft_node_format(three->directories[i], "three", (dgraft_node_id)(i + 1), members, &why) == DGRAFT_OK,
              "%s", why.text);
    }
}

struct dgraft_driver_status three_nodes_status(struct three_nodes *three, int at)
{
    struct dgraft_driver_status status;
    dgraft_node_status(three->nodes[at], &status);
    return status;
}

int three_nodes_leader(struct three_nodes *three)
{
    for (int tries = 0; tries < 4000; tries++) {
        for (int i = 0; i < NODES; i++) {
            if (three->nodes[i] != NULL && three_nodes_status(three, i).core.role == DGRAFT_ROLE_LEADER) {
                return i;
            }
        }
        nap_ms(5);
    }
    CHECK(false, "no leader within 20 s");
    return -1;
}

void three_nodes_close(struct three_nodes *three)
{
    for (int i = 0; i < NODES; i++) {
        dgraft_node_close(three->nodes[i]);
        three->nodes[i] = NULL;
    }
}

void three_nodes_remove(struct three_nodes *three)
{
    temp_directory_remove(three->base);
}
