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

static void add_snapshot_wait(struct line *line, const struct status_cause *cause)
{
    char text[DGRAFT_WHY_BYTES];
    line_add(line, "; node %" PRIu64 " takes no new entries", cause->node);
    line_add_since(line, cause->since_ms);
    line_add(line, ", until a snapshot has made room");

    if (cause->detail != NULL) {
        line_add(line_begin_advice(line), ": %s", cli_escape_text(cause->detail, text, sizeof text));
    } else {
        line_add(line_begin_advice(line), ": larger volumes avoid that");
    }
}

void status_text_disk(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    char server[DGRAFT_ADDRESS_TEXT_BYTES];
    if (cause->kind == STATUS_CAUSE_POISONED) {
        add_poisoned(line, cause);
        return;
    }
    if (cause->kind == STATUS_CAUSE_SNAPSHOT_FAILED) {
        line_add(line, "; node %" PRIu64 " could not store its last snapshot", cause->node);
        status_text_remedy(line, judged, cause->node, TROUBLE_SNAPSHOT_FAILED);
        line_add(line, ", or at once after `raftctl snapshot --servers %s%s`", status_text_scheme(judged),
                 cli_escape_text(cause->detail, server, sizeof server));
        return;
    }
    if (cause->kind == STATUS_CAUSE_SNAPSHOT_WAIT || cause->kind == STATUS_CAUSE_WRITES_WAIT) {
        add_snapshot_wait(line, cause);
        return;
    }
    line_add(line, "; the disk of node %" PRIu64 " %s", cause->node,
             cause->kind == STATUS_CAUSE_DISK_FULL    ? "is full or out of inodes"
             : cause->kind == STATUS_CAUSE_DISK_SHORT ? "is short of room for its log or its next snapshot"
                                                      : "hangs in a write");
    line_add_since(line, cause->since_ms);
    status_text_remedy(line, judged, cause->node,
                       cause->kind == STATUS_CAUSE_DISK_SLOW ? TROUBLE_DISK_HANGS : TROUBLE_DISK_FULL);
}

/* Adds whether a node that has lost its files may be stopped. */
static void add_lost_files(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    if (cause->kind == STATUS_CAUSE_LAST_COPY) {
        line_add(line, "; node %" PRIu64 " may hold the last copy of the data", cause->node);
        line_add(line_begin_advice(line), ": %s", dgraft_remedy_for(TROUBLE_FILES_LOST, CLUSTER_UNKNOWN));
        return;
    }
    line_add(line, "; node %" PRIu64 " has the data of node %" PRIu64 "%s. For node %" PRIu64, cause->other,
             cause->node, judged->has_majority ? "" : ", but a majority does not", cause->node);
    status_text_remedy(line, judged, cause->node, TROUBLE_FILES_LOST);
}

void status_text_log(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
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
    line_add(line, ". For node %" PRIu64 "%s", node,
             cause->kind == STATUS_CAUSE_SET_BACK ? ", unless it catches up" : "");
    status_text_remedy(line, judged, node,
                       cause->kind == STATUS_CAUSE_SET_BACK ? TROUBLE_WRONG_DISK : TROUBLE_OTHER_DATA);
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

void status_text_data(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    const uint64_t node = cause->node;
    if (cause->kind == STATUS_CAUSE_LAST_COPY || cause->kind == STATUS_CAUSE_REPLACEABLE) {
        add_lost_files(line, judged, cause);
    } else if (cause->kind == STATUS_CAUSE_EMPTY) {
        add_empty(line, cause);
    } else if (cause->kind == STATUS_CAUSE_RECOVERING) {
        line_add(line, "; node %" PRIu64 " is recovering: it has forgotten what it had promised, and does not vote yet",
                 node);
        status_text_remedy(line, judged, node, TROUBLE_FORGOT);
    } else if (cause->kind == STATUS_CAUSE_DAMAGED) {
        line_add(line,
                 "; node %" PRIu64 " lacks %" PRIu64
                 " damaged entr%s, so it acknowledges no later ones, and cannot lead",
                 node, cause->amount, cause->amount == 1 ? "y" : "ies");
        status_text_remedy(line, judged, node, TROUBLE_DAMAGED);
    } else if (cause->kind == STATUS_CAUSE_FOREIGN_DISK) {
        line_add(line, "; node %" PRIu64 " does not count, because its disk was wiped or exchanged", node);
        status_text_remedy(line, judged, node, TROUBLE_WRONG_DISK);
    } else {
        line_add(line,
                 "; the disk of node %" PRIu64 " is new, and does not vote, because node %" PRIu64
                 " remembers another one. For node %" PRIu64,
                 node, cause->other, node);
        if (status_has_cause(judged, STATUS_CAUSE_FEW_VOTE, 0)) {
            line_add(line_begin_advice(line), ": bring back its old disk. If that is lost for good, %s", RESTORE_TEXT);
        } else {
            status_text_remedy(line, judged, node, TROUBLE_WRONG_DISK);
        }
    }
}
