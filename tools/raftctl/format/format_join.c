#include "format_join.h"

#include "tools/common/status/member_view.h"
#include "tools/raftctl/common/client_options.h"
#include "wire/posix/time_units.h"
#include "wire/transport/tcp/tcp_address.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static bool comes_by_tcp(const struct format_join *join)
{
    return strstr(join->servers, TCP_SERVERS_SCHEME) != NULL;
}

static void note_servers(struct format_join *join, const struct member_view *view)
{
    join->raftd = view->raftd;
    join->listens_by_tcp = (comes_by_tcp(join) || view->accepts_tcp) && !view->clients_apart;
}

enum dgraft_status format_join(struct format_join *join, struct dgraft_why *why)
{
    struct client_engine *client = NULL;
    struct member_view view = {.node = 0};
    const char *key_file = join->key_file;
    const char *servers = client_servers(join->servers, &key_file);
    if (servers == NULL) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG, CLIENT_NO_MEMBERS_TEXT);
    }

    /* TCP gets more time: a tunnel may be slow, or a balancer may first choose a failed member. */
    enum dgraft_status status = dgraft_client_open(servers, key_file, comes_by_tcp(join) ? CONNECT_NS : ELECTION_NS,
                                                   &client, why->text, sizeof(why->text));
    if (status != DGRAFT_OK) {
        return DGRAFT_STATUS_CONFIG;
    }
    if (join->replace) {
        const char *wrong = member_view_lost(client, key_file, join->node, &view, join->address, sizeof(join->address));
        const char *refusal =
            dgraft_client_status_refused(client) && view.node == 0 ? dgraft_client_silence(client) : NULL;
        dgraft_client_close(client);
        note_servers(join, &view);
        if (refusal != NULL) {
            return dgraft_why_set(why, DGRAFT_STATUS_TIMEOUT, "cannot ask the leader: %s", refusal);
        }
        if (wrong != NULL) {
            (void)snprintf(why->text, sizeof(why->text), "node %" PRIu64 " %s", join->node, wrong);
            return DGRAFT_STATUS_TIMEOUT;
        }
        return dgraft_node_format_replacement(join->directory, view.cluster, strtoull(view.cluster_id, NULL, 16),
                                              (dgraft_node_id)join->node, why);
    }

    /* A new node needs only the cluster's name and id, so it does not wait for a leader. */
    const bool found = member_view_of_any(client, &view);
    const char *silence = dgraft_client_silence(client);
    dgraft_client_close(client);
    note_servers(join, &view);
    join->taken = (view.members >> (join->node - 1) & 1) != 0;
    if (!found) {
        (void)snprintf(why->text, sizeof(why->text), "no answer from %.200s: %s", join->servers, silence);
        return DGRAFT_STATUS_TIMEOUT;
    }

    return dgraft_node_format_joiner(join->directory, view.cluster, strtoull(view.cluster_id, NULL, 16),
                                     (dgraft_node_id)join->node, why);
}
