/* Describes the causes that concern a node's disk and the data on it. */
#include "status_text.h"

#include <cli_escape.h>
#include <dgraft/membership.h>
#include <inttypes.h>
#include <string.h>

/* An older node does not say where its remedy begins, so its whole sentence counts as advice. */
static void add_poisoned(struct line *line, const struct status_cause *cause)
{
    char text[1024];
    const size_t fault_bytes = cause->other_detail != NULL ? strlen(cause->other_detail) : 0;
    line_add(line, "; node %" PRIu64 " takes no part", cause->node);
    line_add_since(line, cause->since_ms);
    if (fault_bytes == 0 || strncmp(cause->detail, cause->other_detail, fault_bytes) != 0) {
        line_add(line_begin_advice(line), ": %s", cli_escape_text(cause->detail, text, sizeof(text)));
        return;
    }
    line_add(line, ": %s", cli_escape_text(cause->other_detail, text, sizeof(text)));
    line_add(line_begin_advice(line), "%s", cli_escape_text(cause->detail + fault_bytes, text, sizeof(text)));
}

void status_text_disk(struct line *line, const struct status_cause *cause)
{
    char why[512];
    if (cause->kind == STATUS_CAUSE_POISONED) {
        add_poisoned(line, cause);
        return;
    }
    if (cause->kind == STATUS_CAUSE_SNAPSHOT_FAILED) {
        line_add(line,
                 "; node %" PRIu64 " could not store its last snapshot: its log says why. If its disk is full, make "
                 "room. To try again at once, run `raftctl snapshot --servers %s`",
                 cause->node, cli_escape_text(cause->detail, why, sizeof(why)));
        return;
    }
    line_add(line, "; the disk of node %" PRIu64, cause->node);
    if (cause->kind == STATUS_CAUSE_DISK_FULL) {
        line_add(line, " is full");
        line_add_since(line, cause->since_ms);
        line_add(line_begin_advice(line), ": make room, and it takes part again by itself");
    } else if (cause->kind == STATUS_CAUSE_DISK_SHORT) {
        line_add(line, " is short of room");
        line_add_since(line, cause->since_ms);
        line_add(line_begin_advice(line), ": make room before it is full");
    } else {
        line_add(line, " hangs in a write");
        line_add_since(line, cause->since_ms);
        line_add(line_begin_advice(line), ": check the disk and the path to it");
    }
}

/* Adds whether a node that has lost its files may be stopped. */
static void add_lost_files(struct line *line, const struct status_cause *cause)
{
    const uint64_t node = cause->node;
    if (cause->kind == STATUS_CAUSE_LAST_COPY) {
        line_add(line, "; node %" PRIu64 " may hold the last copy of the data", node);
        line_add(line_begin_advice(line), ": save it with `raftctl backup FILE`, and keep it running");
        return;
    }
    line_add(line,
             "; node %" PRIu64 " has the data of node %" PRIu64 ": stop node %" PRIu64
             ", and give it a new directory: ",
             cause->other, node, node);
    line_add_replace(line, node);
}

void status_text_log(struct line *line, const struct status_cause *cause)
{
    const uint64_t node = cause->node;
    char key[40];
    if (cause->kind == STATUS_CAUSE_OTHER_KEY) {
        line_add(line, "; node %" PRIu64 " cannot open what node %" PRIu64 " seals with the key %s", node, cause->other,
                 cli_escape_text(cause->detail, key, sizeof(key)));
        line_add(line_begin_advice(line), ": give it a key file with both keys, and reload or restart it");
        return;
    }
    if (cause->kind == STATUS_CAUSE_OTHER_CLUSTER) {
        line_add(line,
                 "; the disk of node %" PRIu64
                 " belongs to another cluster of the same name and members: it and node %" PRIu64 " exchange nothing",
                 node, cause->other);
    } else if (cause->kind == STATUS_CAUSE_SET_BACK) {
        line_add(line,
                 "; the log of node %" PRIu64 " ends at entry %" PRIu64 ", and it had acknowledged entry %" PRIu64
                 ": an older copy of its directory was put back",
                 node, cause->amount, cause->other);
    } else if (cause->kind == STATUS_CAUSE_AHEAD) {
        line_add(line,
                 "; node %" PRIu64 " has committed up to entry %" PRIu64 ", and the leader's log ends at %" PRIu64
                 ": one of the two is of an older cluster, or was put back",
                 node, cause->amount, cause->other);
    } else {
        line_add(line, "; nodes %" PRIu64 " and %" PRIu64 " hold different data at entry %" PRIu64, cause->other, node,
                 cause->amount);
    }
    line_add(line_begin_advice(line), ". %s, stop node %" PRIu64 ", keep its directory, and make a new one: ",
             cause->kind == STATUS_CAUSE_SET_BACK ? "If the leader does not bring it up to date in a moment"
                                                  : "If the leader's data is right",
             node);
    line_add_replace(line, node);
}

/* Adds what a node waits for that has received nothing yet. */
static void add_empty(struct line *line, const struct status_cause *cause)
{
    char server[DGRAFT_ADDRESS_TEXT_BYTES];
    line_add(line, "; node %" PRIu64 " holds nothing yet", cause->node);
    if (cause->amount != 0) {
        line_add(line, ": start the other nodes, and it receives everything from them");
    } else {
        line_add(line,
                 ": add it to its cluster with `raftctl member add %" PRIu64
                 "=%s --servers SERVERS`, where SERVERS are the members",
                 cause->node,
                 cli_escape_text(cause->detail != NULL ? cause->detail : "ADDRESS", server, sizeof(server)));
    }
}

/* Adds that an initial member was formatted again, although another node remembers its old disk. */
static void add_new_disk(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line,
             "; the disk of node %" PRIu64 " is new, and does not vote, because node %" PRIu64 " remembers another one",
             cause->node, cause->other);
    if (!status_has_cause(judged, STATUS_CAUSE_LAST_COPY,
                          cause->other)) { /* otherwise it has no directory that could be kept */
        line_add(line, ". To keep the cluster's data, move the new directory aside, and make it again: ");
        line_add_replace(line, cause->node);
        line_add(line, "; to start over without the data, stop node %" PRIu64 " and move its directory aside",
                 cause->other);
    }
}

void status_text_data(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    if (cause->kind == STATUS_CAUSE_LAST_COPY || cause->kind == STATUS_CAUSE_REPLACEABLE) {
        add_lost_files(line, cause);
    } else if (cause->kind == STATUS_CAUSE_EMPTY) {
        add_empty(line, cause);
    } else if (cause->kind == STATUS_CAUSE_RECOVERING) {
        line_add(line,
                 "; node %" PRIu64
                 " is recovering: it forgot what it had promised, and counts for nothing until the leader has added it "
                 "again, which it does by itself; check the disk of node %" PRIu64,
                 cause->node, cause->node);
    } else if (cause->kind == STATUS_CAUSE_DAMAGED) {
        line_add(
            line,
            "; node %" PRIu64 " lacks %" PRIu64
            " damaged entr%s and asks for them: until it has them it acknowledges nothing behind them, and cannot lead",
            cause->node, cause->amount, cause->amount == 1 ? "y" : "ies");
    } else if (cause->kind == STATUS_CAUSE_FOREIGN_DISK) {
        line_add(line,
                 "; the disk of node %" PRIu64
                 " was wiped or exchanged, and what it says counts for nothing: `raftctl member remove %" PRIu64
                 "`, then add it again",
                 cause->node, cause->node);
    } else {
        add_new_disk(line, judged, cause);
    }
}
