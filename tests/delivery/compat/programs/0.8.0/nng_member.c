/* A program for replica.h of version 0.8.0: replica_member.c of 0.1.1 with the option `carrier`, and with the same
 * arguments. It uses the bus, or the survey if CARRIER in the environment is `survey`. It fails unless nng listens on
 * the ports that replica.h names. All members must have addresses of 127.83.0.0/24, with the port 7001. */
#include <dgraft/replica.h>

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { SUBNET = 0x7f530000, BUS_PORT = 8001, SURVEY_PORT = 9001 };

static bool listens(unsigned id, uint16_t port)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(SUBNET + id)};
    const int probe = socket(AF_INET, SOCK_STREAM, 0);
    const bool is_connected = connect(probe, (const struct sockaddr *)&address, sizeof address) == 0;
    (void)close(probe);
    return is_connected;
}

static struct dgraft_replica *open_over_nng(const struct dgraft_replica_options *given, char *why, size_t why_bytes)
{
    const char *carrier = getenv("CARRIER");
    const bool is_survey = carrier != NULL && strcmp(carrier, "survey") == 0;
    struct dgraft_replica_options options = *given;
    options.carrier = is_survey ? &dgraft_over_survey : &dgraft_over_bus;
    if (options.members == NULL) {
        options.members = "1=127.83.0.1:7001"; /* without a list, `carrier` is ignored */
    }

    struct dgraft_replica *replica = dgraft_replica_open(&options, why, why_bytes);
    if (replica != NULL && !(listens(options.id, BUS_PORT) && listens(options.id, SURVEY_PORT) == is_survey)) {
        dgraft_replica_close(replica);
        (void)snprintf(why, why_bytes, "nng does not listen on the documented ports");
        return NULL;
    }
    return replica;
}

#undef dgraft_replica_open
#define dgraft_replica_open open_over_nng
#include "0.1.1/replica_member.c" /* NOLINT(bugprone-suspicious-include) */
