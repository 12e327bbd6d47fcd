/* Describes the causes that concern a node's disk and the data on it. */
#include "status_text.h"
#include "tools/common/cli/cli_escape.h"

#include <dgraft/membership.h>
#include <inttypes.h>
#include <string.h>

/* The remedy is what follows `fault` in the node's sentence. If it does not begin so, all of it counts as advice. */
void describe_halted(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    char text[1024];
    const size_t fault_bytes = cause->fault != NULL ? strlen(cause->fault) : 0;
    line_add(line, "; node %" PRIu64 " has halted", cause->node);
    line_add_since(line, cause->since_ms);
    if (fault_bytes == 0 || strncmp(cause->message, cause->fault, fault_bytes) != 0) {
        line_add(line_begin_advice(line), ": %s", status_text_message(judged, cause->message, text, sizeof(text)));
        return;
    }
    line_add(line, ": %s", status_text_message(judged, cause->fault, text, sizeof(text)));
    line_add(line_begin_advice(line), "%s",
             status_text_message(judged, cause->message + fault_bytes, text, sizeof(text)));
}

void describe_snapshot_wait(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    char message[DGRAFT_WHY_BYTES];
    line_add(line, "; node %" PRIu64 " takes no new entries", cause->node);
    line_add_since(line, cause->since_ms);
    line_add(line, ", until a snapshot has shortened a full log");

    if (cause->message != NULL) {
        line_add(line_begin_advice(line), ": %s",
                 status_text_message(judged, cause->message, message, sizeof(message)));
    } else {
        line_add(line_begin_advice(line), ": larger volumes avoid that");
    }
}

void describe_writes_wait(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    describe_snapshot_wait(line, judged, cause); /* only the severity differs */
}

void describe_snapshot_failed(struct line *line, const struct status_judgement *judged,
                              const struct status_cause *cause)
{
    char server[DGRAFT_ADDRESS_TEXT_BYTES];
    line_add(line, "; node %" PRIu64 " could not store its last snapshot", cause->node);
    status_text_remedy(line, judged, cause->node,
                       cause->own_files_fill ? TROUBLE_SNAPSHOT_TOO_LARGE : TROUBLE_SNAPSHOT_FAILED);
    line_add(line, ", or at once after `raftctl snapshot --servers %s%s`", status_text_scheme(judged),
             cli_quote(cause->server != NULL ? cause->server : "ADDRESS", server, sizeof(server)));
}

void describe_disk_full(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; the disk of node %" PRIu64 " is full or out of inodes", cause->node);
    line_add_since(line, cause->since_ms);
    status_text_remedy(line, judged, cause->node, cause->own_files_fill ? TROUBLE_VOLUME_SMALL : TROUBLE_DISK_FULL);
}

void describe_disk_short(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; the disk of node %" PRIu64 " is too full for its log or its next snapshot", cause->node);
    line_add_since(line, cause->since_ms);
    status_text_remedy(line, judged, cause->node, cause->own_files_fill ? TROUBLE_VOLUME_SMALL : TROUBLE_DISK_FULL);
}

void describe_disk_slow(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; the disk of node %" PRIu64 " hangs in a write", cause->node);
    line_add_since(line, cause->since_ms);
    status_text_remedy(line, judged, cause->node, TROUBLE_DISK_HANGS);
}

void describe_last_copy(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    (void)judged;
    line_add(line, "; node %" PRIu64 " may hold the last copy of the data", cause->node);
    line_add(line_begin_advice(line), ": %s", dgraft_remedy_for(TROUBLE_FILES_LOST, CLUSTER_UNKNOWN));
}

void describe_replaceable(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; node %" PRIu64 " has the data of node %" PRIu64 "%s. For node %" PRIu64, cause->peer, cause->node,
             judged->has_majority ? "" : ", but a majority does not", cause->node);
    status_text_remedy(line, judged, cause->node, TROUBLE_FILES_LOST);
}

void describe_other_key(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    (void)judged;
    char key[40];
    line_add(line, "; node %" PRIu64 " cannot decrypt what node %" PRIu64 " encrypts with the key %s", cause->node,
             cause->peer, status_text_escape(cause->key, key, sizeof(key)));
    line_add(line_begin_advice(line), ": give it a key file with both keys, and reload or restart it");
}

void describe_other_cluster(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; the disk of node %" PRIu64 " belongs to another cluster of the same name and members",
             cause->node);
    line_add(line, ": it and node %" PRIu64 " exchange nothing. For node %" PRIu64, cause->peer, cause->node);
    status_text_remedy(line, judged, cause->node, TROUBLE_OTHER_DATA);
}

void describe_set_back(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; the log of node %" PRIu64 " ends at entry %" PRIu64 ", and it had acknowledged entry %" PRIu64,
             cause->node, cause->index, cause->other_index);
    line_add(line, ": an older copy of its directory was put back. For node %" PRIu64 ", unless it catches up",
             cause->node);
    status_text_remedy(line, judged, cause->node, TROUBLE_WRONG_DISK);
}

void describe_ahead(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; node %" PRIu64 " has committed up to entry %" PRIu64 ", and the leader's log ends at %" PRIu64,
             cause->node, cause->index, cause->other_index);
    line_add(line, ": one of the two is of an older cluster, or was put back. For node %" PRIu64, cause->node);
    status_text_remedy(line, judged, cause->node, TROUBLE_OTHER_DATA);
}

void describe_differs(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; nodes %" PRIu64 " and %" PRIu64 " hold different data at entry %" PRIu64 ". For node %" PRIu64,
             cause->peer, cause->node, cause->index, cause->node);
    status_text_remedy(line, judged, cause->node, TROUBLE_OTHER_DATA);
}

void describe_empty(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    (void)judged;
    char server[DGRAFT_ADDRESS_TEXT_BYTES];
    line_add(line, "; node %" PRIu64 " holds nothing yet", cause->node);
    if (cause->is_replacement) {
        line_add(line, ": start the other nodes, and it receives everything from them");
    } else {
        line_add(line,
                 ": add it to its cluster with `raftctl member add %" PRIu64
                 "=%s --servers SERVERS`, where SERVERS are the members",
                 cause->node, cli_quote(cause->server != NULL ? cause->server : "ADDRESS", server, sizeof(server)));
    }
}

void describe_recovering(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; node %" PRIu64 " is recovering: it has lost its term, vote or log tail, and does not vote yet",
             cause->node);
    status_text_remedy(line, judged, cause->node, TROUBLE_FORGOT);
}

void describe_damaged(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; node %" PRIu64 " lacks %" PRIu64 " damaged %s, so it acknowledges no later ones, and cannot lead",
             cause->node, cause->count, cause->count == 1 ? "entry" : "entries");
    status_text_remedy(line, judged, cause->node, TROUBLE_DAMAGED);
}

void describe_foreign_disk(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; node %" PRIu64 " does not count, because its disk was wiped or exchanged", cause->node);
    status_text_remedy(line, judged, cause->node, TROUBLE_WRONG_DISK);
}

void describe_remembered(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    line_add(line, "; the disk of node %" PRIu64 " is new, and does not vote", cause->node);
    line_add(line, ", because node %" PRIu64 " remembers another one. For node %" PRIu64, cause->peer, cause->node);

    if (status_has_cause(judged, STATUS_CAUSE_FEW_VOTE, 0)) {
        line_add(line_begin_advice(line), ": bring back its old disk. If that is lost for good, %s", RESTORE_TEXT);
    } else {
        status_text_remedy(line, judged, cause->node, TROUBLE_WRONG_DISK);
    }
}
