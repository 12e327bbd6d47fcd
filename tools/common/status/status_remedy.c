/* Takes a member's remedy from the table, and fills in the command that it needs (status_text.h). */
#include "status_text.h"
#include "tools/common/cli/cli_escape.h"
#include "wire/transport/tcp/tcp_address.h"

#include <dgraft/membership.h>
#include <inttypes.h>

const char *status_text_scheme(const struct status_judgement *judged)
{
    return judged->by_tcp ? TCP_SERVERS_SCHEME : "";
}

static void add_replace(struct line *line, const struct status_judgement *judged, uint64_t node)
{
    const struct status_row *leader = judged->best;
    char server[DGRAFT_ADDRESS_TEXT_BYTES];
    if (dgraft_words()->is_database) {
        line_add(line, "%s", dgraft_words()->replace);
        return;
    }

    line_add(line, "`raftctl format DIR --node %" PRIu64 " --replace %s%s%s`", node, status_text_scheme(judged),
             cli_quote(leader->server, server, sizeof server),
             json_array_size(json_object_get(leader->json, "keys")) > 0 ? " --key KEYFILE" : "");
    if (json_object_get(leader->json, "kv") == NULL) {
        line_add(line, ". If its program keeps its state on disk, move that aside, too");
    }
}

void status_text_remedy(struct line *line, const struct status_judgement *judged, uint64_t node, enum trouble trouble)
{
    const enum cluster_state cluster =
        judged->has_majority && node != judged->best->node ? CLUSTER_HAS_ITS_ENTRIES : CLUSTER_UNKNOWN;
    line_add(line_begin_advice(line), ": %s", dgraft_remedy_for(trouble, cluster));
    if (dgraft_remedy_replaces(trouble, cluster)) {
        add_replace(line, judged, node);
    }
}
