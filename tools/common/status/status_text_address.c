/* Describes the causes that concern where a node runs: it has moved, or another node has its id or its address.
 *
 * A client that comes by TCP is never advised to move a member: it may know the node only by a tunnel's address. */
#include "status_text.h"
#include "tools/common/cli/cli_escape.h"

#include <dgraft/membership.h>
#include <inttypes.h>

static void add_way_to_member(struct line *line, const struct status_judgement *judged)
{
    if (judged->best != NULL && status_flag(judged->best->json, "clients_apart")) {
        line_add(line_begin_advice(line), ": add its --listen-clients address, which needs udp+tcp://, to --servers; "
                                          "nodes that use nng do not relay");
        return;
    }
    line_add(line_begin_advice(line), ": check that it has udp+tcp:// in `listen`; through a tunnel, forward a port to "
                                      "it and add that to the servers");
}

static void add_search(struct line *line, const struct status_judgement *judged, uint64_t node)
{
    if (judged->by_tcp) {
        line_add(line, "stop that one, and find out where node %" PRIu64 " runs", node);
        return;
    }
    line_add(line,
             "stop that one, find out where node %" PRIu64 " runs, and tell the others: `raftctl member move %" PRIu64
             "=HOST:PORT --servers HOST:PORT`",
             node, node);
}

/* Adds the command that tells the members where a node runs. If the leader has moved, too, the others cannot name its
 * address, so the command does. */
static void add_move(struct line *line, const struct status_judgement *judged, uint64_t node, const char *there)
{
    char quoted[DGRAFT_ADDRESS_TEXT_BYTES];
    if (judged->by_tcp) {
        line_add(line, "start it where the others look for it, or ask for the status by UDP");
        return;
    }

    line_add(line, "`raftctl member move %" PRIu64 "=%s", node,
             cli_quote(there != NULL ? there : "ADDRESS", quoted, sizeof quoted));
    for (unsigned i = 0; i < judged->count; i++) {
        if (judged->causes[i].kind == STATUS_CAUSE_LEADER_AWAY) {
            line_add(line, " --servers %s", cli_quote(judged->causes[i].server, quoted, sizeof quoted));
        }
    }
    line_add(line, "`");
}

void describe_leader_away(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    char server[DGRAFT_ADDRESS_TEXT_BYTES];
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    (void)status_text_escape(cause->server, server, sizeof(server));
    (void)status_text_escape(cause->address, address, sizeof(address));

    line_add(line, "; clients cannot find node %" PRIu64 ", which leads: it answers at %s, ", cause->node, server);
    line_add(line, "and nothing at its address %s. Start it there, or tell the others: ", address);
    add_move(line, judged, cause->node, cause->server);
}

void describe_away(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    char server[DGRAFT_ADDRESS_TEXT_BYTES];
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    (void)status_text_escape(cause->server, server, sizeof(server));
    (void)status_text_escape(cause->address, address, sizeof(address));

    line_add(line, "; node %" PRIu64 " answers at %s, and nothing at its address %s", cause->node, server, address);
    if (judged->causes[0].kind != STATUS_CAUSE_SCATTERED) { /* otherwise that one says what to do */
        line_add(line, ": if it has moved, tell the others%s: ", judged->led ? "" : " when there is a leader");
        add_move(line, judged, cause->node, cause->server);
    }
}

void describe_scattered(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    (void)cause;
    char server[DGRAFT_ADDRESS_TEXT_BYTES];
    const char *separator = "";
    line_add(line, "; the nodes do not find each other at their addresses");

    line_add(line_begin_advice(line), ". If they have moved, stop all of them, run `raftctl member move DIR ");
    for (unsigned i = 0; i < judged->count; i++) {
        const struct status_cause *away = &judged->causes[i];
        if (away->kind == STATUS_CAUSE_AWAY) {
            line_add(line, "%s%" PRIu64 "=%s", separator, away->node, cli_quote(away->server, server, sizeof(server)));
            separator = ",";
        }
    }
    line_add(line, "` for the directory DIR of each, and start them");
}

void describe_claimed(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    char server[DGRAFT_ADDRESS_TEXT_BYTES];
    line_add(line, "; another node %" PRIu64 " runs at %s", cause->node,
             status_text_escape(cause->server, server, sizeof(server)));
    status_text_remedy(line, judged, cause->node, TROUBLE_COPY);
}

void describe_claimed_unseen(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    (void)judged;
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    line_add(line, "; another node %" PRIu64 " runs with an older or other disk, and not at %s", cause->node,
             status_text_escape(cause->address, address, sizeof(address)));
    line_add(line, ": look where node %" PRIu64 " ran before, and stop it", cause->node);
}

void describe_elsewhere(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    char server[DGRAFT_ADDRESS_TEXT_BYTES];
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    (void)status_text_escape(cause->server, server, sizeof(server));
    (void)status_text_escape(cause->address, address, sizeof(address));

    if (cause->server == NULL) {
        line_add(line, "; node %" PRIu64 " does not run at its address %s, where another disk is: ", cause->node,
                 address);
        add_search(line, judged, cause->node);
        return;
    }

    line_add(line, "; node %" PRIu64 " runs at %s, and the others look for it at %s", cause->node, server, address);
    if (cause->has_other_disk) {
        line_add(line, ", where another disk is: stop the one at %s, then ", address);
    } else {
        line_add(line, ": ");
    }
    add_move(line, judged, cause->node, cause->server);
}

void describe_exchanged(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    (void)judged;
    char server[DGRAFT_ADDRESS_TEXT_BYTES];
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    line_add(line, "; node %" PRIu64 " runs at %s, which is the address of node %" PRIu64, cause->node,
             status_text_escape(cause->server, server, sizeof(server)), cause->peer);
    line_add(line_begin_advice(line), ": stop both, then start node %" PRIu64 " at its own, %s", cause->node,
             status_text_escape(cause->address, address, sizeof(address)));
}

void status_text_missed(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    if (status_has_cause(judged, STATUS_CAUSE_LEADER_HIDDEN, cause->node) ||
        status_has_cause(judged, STATUS_CAUSE_LEADER_GONE, cause->node)) {
        return; /* that one says it */
    }
    line_add(line, "; only this client misses node %" PRIu64 " (%s), which node %d hears", cause->node,
             status_text_escape(cause->address, address, sizeof(address)), __builtin_ctzll(cause->nodes) + 1);
    add_way_to_member(line, judged);
}

void describe_leader_hidden(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    (void)status_text_escape(cause->address, address, sizeof(address));

    line_add(line, "; ");
    line_add_nodes(line, cause->followers);
    line_add(line, " %s node %" PRIu64, dgraft_node_set_count(cause->followers) == 1 ? "follows" : "follow",
             cause->node);

    if (cause->has_other_disk) {
        line_add(line, ", which does not run at its address %s, where another disk is: ", address);
        add_search(line, judged, cause->node);
    } else if (judged->by_tcp) {
        line_add(line, " (%s), which only this client misses", address);
        add_way_to_member(line, judged);
    } else {
        line_add(line,
                 ", which does not answer you: check the network from here to %s. If it runs at another address, tell "
                 "the others: `raftctl member move %" PRIu64 "=HOST:PORT`",
                 address, cause->node);
    }
}
