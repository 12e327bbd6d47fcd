/* Writes the last line of `raftctl status`: whether the cluster is healthy and, if not, what is wrong, since when, and
 * what to do. */
#include "status_verdict.h"

#include <cli_escape.h>
#include <dgraft/membership.h>
#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#define LONG_ELECTION_MS 10000u

struct line {
    char *text;
    size_t room;
};

__attribute__((format(printf, 2, 3))) static void add(struct line *line, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int wrote = vsnprintf(line->text, line->room, format, arguments);
    va_end(arguments);
    size_t used = wrote < 0 ? 0 : (size_t)wrote;
    used = used < line->room ? used : line->room - 1;
    line->text += used;
    line->room -= used;
}

/* Adds " (for 12 s)"; nothing if the time is unknown, or less than a second. */
static void add_since(struct line *line, uint64_t since_ms)
{
    const uint64_t seconds = since_ms / 1000;
    if (since_ms == STATUS_UNKNOWN_MS || seconds == 0) {
        return;
    }
    if (seconds < 120) {
        add(line, " (for %" PRIu64 " s)", seconds);
    } else if (seconds < 7200) {
        add(line, " (for %" PRIu64 " min)", seconds / 60);
    } else {
        add(line, " (for %" PRIu64 " h)", seconds / 3600);
    }
}

/* Adds the voters that do not answer: "node 2 (127.0.0.1:7002), 3 (...)". */
static void add_silent(struct line *line, const struct status_judgement *judged)
{
    const char *separator = "";
    for (unsigned i = 0; i < judged->count; i++) {
        const struct status_cause *cause = &judged->causes[i];
        char address[DGRAFT_ADDRESS_TEXT_BYTES];
        if (cause->kind == STATUS_CAUSE_SILENT && cause->amount != 0) {
            add(line, "%s%" PRIu64 " (%s)", separator, cause->node,
                cli_escape_text(cause->detail != NULL ? cause->detail : "?", address, sizeof(address)));
            separator = ", ";
        }
    }
}

/* Returns whether a server that does not answer is running with another key. */
static bool is_sealed_otherwise(const struct status_judgement *judged)
{
    for (unsigned i = 0; i < judged->count; i++) {
        if (judged->causes[i].kind == STATUS_CAUSE_SILENT && judged->causes[i].other_detail != NULL) {
            return true;
        }
    }
    return false;
}

/* Adds what a node reports about its disk. */
static void add_disk(struct line *line, const struct status_cause *cause)
{
    char why[512];
    if (cause->kind == STATUS_CAUSE_POISONED) {
        add(line, "; node %" PRIu64 " takes no part", cause->node);
        add_since(line, cause->since_ms);
        add(line, ": %s", cli_escape_text(cause->detail, why, sizeof(why)));
        return;
    }
    if (cause->kind == STATUS_CAUSE_SNAPSHOT_FAILED) {
        add(line,
            "; node %" PRIu64
            " could not store its last snapshot: make room on its disk, or see what it logs, then run "
            "`raftctl snapshot --servers %s`",
            cause->node, cli_escape_text(cause->detail, why, sizeof(why)));
        return;
    }
    add(line, "; the disk of node %" PRIu64, cause->node);
    if (cause->kind == STATUS_CAUSE_DISK_FULL) {
        add(line, " is full");
        add_since(line, cause->since_ms);
        add(line, ": make room, and it takes part again by itself");
    } else if (cause->kind == STATUS_CAUSE_DISK_SHORT) {
        add(line, " is short of room");
        add_since(line, cause->since_ms);
        add(line, ": make room before it is full");
    } else {
        add(line, " takes too long over a write: check it");
    }
}

/* Adds whether a node that has lost its files may be stopped. */
static void add_lost_files(struct line *line, const struct status_cause *cause)
{
    const uint64_t node = cause->node;
    if (cause->kind == STATUS_CAUSE_LAST_COPY) {
        add(line,
            "; node %" PRIu64 " may hold the last copy of the data: keep it running, whatever else is advised here",
            node);
        return;
    }
    add(line,
        "; node %" PRIu64 " has the data of node %" PRIu64 ": stop node %" PRIu64 ", and give it a new directory: "
        "`raftctl format NEWDIR --node %" PRIu64 " --replace SERVERS`",
        cause->other, node, node, node);
}

static void add_search(struct line *line, uint64_t node)
{
    add(line,
        "stop that one, find out where node %" PRIu64 " runs, and tell the others: `raftctl member move %" PRIu64
        "=HOST:PORT --servers HOST:PORT`",
        node, node);
}

/* Adds the command that tells the members where a node runs. If the leader has moved, too, the others cannot name its
 * address, so the command does. */
static void add_move(struct line *line, const struct status_judgement *judged, uint64_t node, const char *there)
{
    char leader[DGRAFT_ADDRESS_TEXT_BYTES];
    add(line, "`raftctl member move %" PRIu64 "=%s", node, there);
    for (unsigned i = 0; i < judged->count; i++) {
        if (judged->causes[i].kind == STATUS_CAUSE_LEADER_AWAY) {
            add(line, " --servers %s", cli_escape_text(judged->causes[i].detail, leader, sizeof(leader)));
        }
    }
    add(line, "`");
}

/* Adds that a node does not answer at its own address. */
static void add_away(struct line *line, const struct status_judgement *judged, const struct status_cause *cause,
                     const char *there, const char *own)
{
    if (cause->kind == STATUS_CAUSE_LEADER_AWAY) {
        add(line, "; clients cannot find node %" PRIu64 ", which leads: it answers at %s, ", cause->node, there);
        add(line, "and nothing at its address %s. Start it there, or tell the others: ", own);
        add_move(line, judged, cause->node, there);
        return;
    }
    add(line, "; node %" PRIu64 " answers at %s, and nothing at its address %s", cause->node, there, own);
    if (judged->causes[0].kind != STATUS_CAUSE_SCATTERED) { /* otherwise that one says what to do */
        add(line, ": if it has moved, tell the others%s: ", judged->led ? "" : " when there is a leader");
        add_move(line, judged, cause->node, there);
    }
}

/* Adds that the nodes cannot elect a leader, because they have moved. */
static void add_scattered(struct line *line, const struct status_judgement *judged)
{
    char there[DGRAFT_ADDRESS_TEXT_BYTES];
    const char *separator = "";
    add(line,
        "; the nodes do not find each other at their addresses. If they have moved, stop all of them, run `raftctl "
        "member move DIR ");
    for (unsigned i = 0; i < judged->count; i++) {
        const struct status_cause *cause = &judged->causes[i];
        if (cause->kind == STATUS_CAUSE_AWAY) {
            add(line, "%s%" PRIu64 "=%s", separator, cause->node, cli_escape_text(cause->detail, there, sizeof(there)));
            separator = ",";
        }
    }
    add(line, "` for the directory DIR of each, and start them");
}

/* Adds which other node answers with a member's id, or which member runs at the wrong address. */
static void add_claim(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    const uint64_t node = cause->node;
    char there[DGRAFT_ADDRESS_TEXT_BYTES];
    char own[DGRAFT_ADDRESS_TEXT_BYTES];
    (void)cli_escape_text(cause->detail != NULL ? cause->detail : "?", there, sizeof(there));
    (void)cli_escape_text(cause->other_detail != NULL ? cause->other_detail : "?", own, sizeof(own));
    if (cause->kind == STATUS_CAUSE_CLAIMED) {
        add(line, "; another node %" PRIu64 " runs at %s: stop it", node, there);
    } else if (cause->kind == STATUS_CAUSE_CLAIMED_UNSEEN) {
        add(line,
            "; another node %" PRIu64 " runs with an older or other disk, and not at %s: look where node %" PRIu64
            " ran before, and stop it",
            node, there, node);
    } else if (cause->kind == STATUS_CAUSE_ELSEWHERE && cause->detail == NULL) {
        add(line, "; node %" PRIu64 " does not run at its address %s, where another disk is: ", node, own);
        add_search(line, node);
    } else if (cause->kind == STATUS_CAUSE_ELSEWHERE) {
        add(line, "; node %" PRIu64 " runs at %s, and the others look for it at %s", node, there, own);
        if (cause->other != 0) {
            add(line, ", where another disk is: stop the one at %s, then", own);
        }
        add(line, cause->other != 0 ? " " : ": ");
        add_move(line, judged, node, there);
    } else if (cause->kind == STATUS_CAUSE_AWAY || cause->kind == STATUS_CAUSE_LEADER_AWAY) {
        add_away(line, judged, cause, there, own);
    } else {
        add(line,
            "; node %" PRIu64 " runs at %s, which is the address of node %" PRIu64
            ": stop both, then start node %" PRIu64 " at its own, %s",
            node, there, cause->other, node, own);
    }
}

/* Adds how a node's key, cluster or log differs from the others'. */
static void add_log(struct line *line, const struct status_cause *cause)
{
    const uint64_t node = cause->node;
    char key[40];
    if (cause->kind == STATUS_CAUSE_OTHER_KEY) {
        add(line,
            "; node %" PRIu64 " cannot open what node %" PRIu64
            " seals with the key %s: give it a key file with both keys, and reload or restart it",
            node, cause->other, cli_escape_text(cause->detail, key, sizeof(key)));
        return;
    }
    if (cause->kind == STATUS_CAUSE_STRANGER) {
        add(line,
            "; the disk of node %" PRIu64
            " belongs to another cluster of the same name and members: it and node %" PRIu64 " exchange nothing",
            node, cause->other);
    } else if (cause->kind == STATUS_CAUSE_SET_BACK) {
        add(line,
            "; the log of node %" PRIu64 " ends at entry %" PRIu64 ", and it had acknowledged entry %" PRIu64
            ": an older copy of its directory was put back",
            node, cause->amount, cause->other);
    } else if (cause->kind == STATUS_CAUSE_AHEAD) {
        add(line,
            "; node %" PRIu64 " has committed up to entry %" PRIu64 ", and the leader's log ends at %" PRIu64
            ": one of the two is of an older cluster, or was put back",
            node, cause->amount, cause->other);
    } else {
        add(line, "; nodes %" PRIu64 " and %" PRIu64 " hold different data at entry %" PRIu64, cause->other, node,
            cause->amount);
    }
    add(line,
        ". %stop node %" PRIu64 ", keep its directory, and make a new one: `raftctl format "
        "DIR --node %" PRIu64 " --replace SERVERS`",
        cause->kind == STATUS_CAUSE_SET_BACK ? "If the leader does not bring it up to date in a moment, s"
                                             : "If the leader's data is right, s",
        node, node);
}

#define CHECK " the network between it and the leader, its --carrier, and what it logs"

/* Adds that the leader does not hear a node or commits nothing, which other leader a node follows, or how far it is
 * behind. */
static void add_following(struct line *line, const struct status_cause *cause)
{
    const uint64_t node = cause->node;
    if (cause->kind == STATUS_CAUSE_UNHEARD) {
        add(line, "; the leader does not hear node %" PRIu64, node);
        add_since(line, cause->since_ms);
        add(line, ", which answers here: look at the network between them, and at what node %" PRIu64 " logs", node);
    } else if (cause->kind == STATUS_CAUSE_NOT_COMMITTING) {
        add(line, "; nothing is committed");
        add_since(line, cause->since_ms);
        add(line, ", although something waits: too few voters store it");
    } else if (cause->kind == STATUS_CAUSE_STILL_LEADS) {
        add(line, "; node %" PRIu64 " still leads term %" PRIu64 ": look again", node, cause->amount);
    } else if (cause->kind == STATUS_CAUSE_FOLLOWS_OTHER) {
        add(line, "; node %" PRIu64 " follows node %" PRIu64 ": look again", node, cause->other);
    } else if (cause->kind == STATUS_CAUSE_FOLLOWS_NOBODY) {
        add(line, "; node %" PRIu64 " follows nobody", node);
        add_since(line, cause->since_ms);
        add(line, "%s",
            cause->since_ms == STATUS_UNKNOWN_MS ? ": look again. If it lasts, check" CHECK
            : cause->since_ms < LONG_ELECTION_MS ? ": look again"
                                                 : ": check" CHECK);
    } else {
        add(line, "; node %" PRIu64 " is %" PRIu64 " entries behind%s", node, cause->amount,
            cause->other != 0 ? " and catching up" : "");
    }
}

/* Adds which nodes follow a leader that this command does not reach: "nodes 2 and 3 follow node 1". */
static void add_hidden(struct line *line, const struct status_cause *cause)
{
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    const bool one = (cause->amount & (cause->amount - 1)) == 0;
    const char *separator = one ? "; node " : "; nodes ";
    for (uint64_t left = cause->amount; left != 0; left &= left - 1) {
        add(line, "%s%d", separator, __builtin_ctzll(left) + 1);
        separator = (left & (left - 1) & ((left & (left - 1)) - 1)) == 0 ? " and " : ", ";
    }
    (void)cli_escape_text(cause->detail != NULL ? cause->detail : "?", address, sizeof(address));
    add(line, " follow%s node %" PRIu64, one ? "s" : "", cause->node);
    if (cause->other == 0) {
        add(line,
            ", which does not answer you: check the network from here to %s. If it runs at another address, tell the "
            "others: `raftctl member move %" PRIu64 "=HOST:PORT`",
            address, cause->node);
    } else {
        add(line, ", which does not run at its address %s, where another disk is: ", address);
        add_search(line, cause->node);
    }
}

/* Adds what a node waits for that has received nothing yet. */
static void add_empty(struct line *line, const struct status_cause *cause)
{
    char server[DGRAFT_ADDRESS_TEXT_BYTES];
    add(line, "; node %" PRIu64 " holds nothing yet", cause->node);
    if (cause->amount != 0) {
        add(line, ": start the other nodes, and it receives everything from them");
    } else {
        add(line,
            ": add it to its cluster with `raftctl member add %" PRIu64 "=%s --servers SERVERS`, where SERVERS are "
            "the members",
            cause->node, cli_escape_text(cause->detail != NULL ? cause->detail : "ADDRESS", server, sizeof(server)));
    }
}

/* Adds why there is no leader. */
static void add_leaderless(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    if (cause->kind == STATUS_CAUSE_FEW_REMEMBER && judged->members == 0) {
        add(line, "; the list of members is lost here: start the other nodes. If this was the only one, restore a "
                  "backup, or save what its directory still holds: `raftctl format NEWDIR --from DIR --accept-loss`");
    } else if (cause->kind == STATUS_CAUSE_FEW_REMEMBER) {
        add(line,
            "; too few voters remember what they promised, and nobody can be elected: keep all directories as they "
            "are, and bring back the disk, or the file `state`, that one of them lost. If each is lost for good, see "
            "`raftctl format --from`");
    } else if (cause->kind == STATUS_CAUSE_FEW_VOTE) {
        add(line, "; too few voters take part to elect one");
    } else if (cause->kind == STATUS_CAUSE_FEW_ANSWER) {
        const bool all = cause->amount == cause->other;
        add(line, all ? "; start node " : cause->amount == 1 ? "; start one more of node " : "; start more of node ");
        add_silent(line, judged);
        if (is_sealed_otherwise(judged)) {
            add(line, " with the same --key as the others, or without one if they have none");
        } else {
            add(line, ". If %s lost for good, see `raftctl format --from`",
                cause->other == 1 ? "its disk is" : "their disks are");
        }
    } else if (cause->kind == STATUS_CAUSE_SCATTERED) {
        add_scattered(line, judged);
    } else if (cause->kind == STATUS_CAUSE_LEADER_HIDDEN) {
        add_hidden(line, cause);
    } else if (cause->kind == STATUS_CAUSE_LEADER_GONE) {
        add(line, "; node %" PRIu64 " led and does not answer: the others will elect one of them, look again",
            cause->node);
    } else if (cause->kind == STATUS_CAUSE_NO_CANDIDATE) {
        add(line, "; nobody stands for election%s", judged->count == 1 ? ": look at what the nodes log" : "");
    } else if (cause->since_ms == STATUS_UNKNOWN_MS || cause->since_ms < LONG_ELECTION_MS) {
        add(line, "; an election is under way: look again");
    } else {
        add(line, "; no election succeeds");
        add_since(line, cause->since_ms);
        add(line, ": check the network between the nodes, and that all have the same --carrier. Where the network is "
                  "slow, start all nodes with a longer --election-timeout");
    }
}

static void add_silent_member(struct line *line, const struct status_judgement *judged,
                              const struct status_cause *cause)
{
    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    if (!judged->led) {
        return; /* add_leaderless names the voters that are needed */
    }
    add(line, "; node %" PRIu64 " (%s) does not answer", cause->node,
        cli_escape_text(cause->detail != NULL ? cause->detail : "?", address, sizeof(address)));
    add_since(line, cause->since_ms);
    if (cause->other != 0) {
        add(line,
            ": another node %" PRIu64 " runs at its address. If that one was made with the wrong number, move its "
            "directory aside, and make a new one with `raftctl format DIR --node %" PRIu64 " --replace SERVERS`",
            cause->other, cause->node);
    } else if (cause->other_detail != NULL) {
        add(line,
            ": start it; if it runs, check its --key, which was not that of the others, its address and its network");
    } else {
        add(line, ": start it; if it runs, check its address and its network");
    }
}

static bool holds_last_copy(const struct status_judgement *judged, uint64_t node)
{
    for (unsigned i = 0; i < judged->count; i++) {
        if (judged->causes[i].kind == STATUS_CAUSE_LAST_COPY && judged->causes[i].node == node) {
            return true;
        }
    }
    return false;
}

/* Adds that a founder was formatted again, although another node remembers its old disk. */
static void add_new_disk(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    add(line,
        "; the disk of node %" PRIu64 " is new, and does not vote, because node %" PRIu64 " remembers another one",
        cause->node, cause->other);
    if (!holds_last_copy(judged, cause->other)) { /* otherwise it has no directory that could be kept */
        add(line,
            ". To keep the cluster's data, move the new directory aside, and make it again: `raftctl format DIR "
            "--node %" PRIu64 " --replace SERVERS`; to start over without the data, stop node %" PRIu64
            " and move its directory aside",
            cause->node, cause->other);
    }
}

/* Adds that a disk is not the recorded one, or lacks data that it had. */
static void add_store(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    if (cause->kind == STATUS_CAUSE_LAST_COPY || cause->kind == STATUS_CAUSE_REPLACEABLE) {
        add_lost_files(line, cause);
    } else if (cause->kind == STATUS_CAUSE_EMPTY) {
        add_empty(line, cause);
    } else if (cause->kind == STATUS_CAUSE_RECOVERING) {
        add(line,
            "; node %" PRIu64 " is recovering: it forgot what it had promised, and counts for nothing until the leader "
            "has taken it up again, which it does by itself; check the disk of node %" PRIu64,
            cause->node, cause->node);
    } else if (cause->kind == STATUS_CAUSE_DAMAGED) {
        add(line,
            "; node %" PRIu64 " lacks %" PRIu64 " damaged entr%s and asks for them: until it has them it acknowledges "
            "nothing behind them, and cannot lead",
            cause->node, cause->amount, cause->amount == 1 ? "y" : "ies");
    } else if (cause->kind == STATUS_CAUSE_FOREIGN_STORE) {
        add(line,
            "; the disk of node %" PRIu64
            " was wiped or exchanged, and what it says counts for nothing: `raftctl member "
            "remove %" PRIu64 "`, then add it again",
            cause->node, cause->node);
    } else {
        add_new_disk(line, judged, cause);
    }
}

static void add_room(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    if (cause->kind == STATUS_CAUSE_CROWDED) {
        add(line,
            "; %" PRIu64
            " clients have changed something lately, and no more can have a session: a new one ends that of "
            "the client that was idle for longest, whose next change may be in doubt",
            cause->amount);
        return;
    }
    if (!judged->led || cause->node != judged->best->node) {
        add(line,
            "; keys and values take %" PRIu64 " MiB of %" PRIu64 " on node %" PRIu64
            ", which may run out of memory, because only the leader's bound refuses writes",
            cause->other, cause->amount, cause->node);
    } else if (cause->kind == STATUS_CAUSE_STORE_FULL) {
        add(line, "; the store is full (%" PRIu64 " MiB): it refuses large values, or all", cause->amount);
    } else {
        add(line, "; keys and values take %" PRIu64 " MiB of %" PRIu64, cause->other, cause->amount);
    }
    add(line, "; give all nodes more memory or a larger --store-mib, or delete keys that you no longer need");
}

static void add_note(struct line *line, const struct status_cause *cause)
{
    if (cause->kind == STATUS_CAUSE_FRAGILE) {
        add(line, "; stop no other voter meanwhile: that would stop all writes");
    } else if (cause->kind == STATUS_CAUSE_PROMOTING) {
        add(line, "; node %" PRIu64 " becomes a voter when it has caught up", cause->node);
    } else if (cause->kind == STATUS_CAUSE_JOINT) {
        add(line, "; the voters are changing");
    } else {
        add(line, "; node %" PRIu64 " is not a member: its raftd can be stopped, or added with `raftctl member add`",
            cause->node);
    }
}

static void add_cause(struct line *line, const struct status_judgement *judged, const struct status_cause *cause)
{
    switch (cause->kind) {
    case STATUS_CAUSE_NONE:
    case STATUS_CAUSE_NOBODY:
    case STATUS_CAUSE_TWO_CLUSTERS:
        break; /* add_only writes these */
    case STATUS_CAUSE_SILENT:
        add_silent_member(line, judged, cause);
        break;
    case STATUS_CAUSE_CLAIMED:
    case STATUS_CAUSE_CLAIMED_UNSEEN:
    case STATUS_CAUSE_ELSEWHERE:
    case STATUS_CAUSE_EXCHANGED:
    case STATUS_CAUSE_AWAY:
    case STATUS_CAUSE_LEADER_AWAY:
        add_claim(line, judged, cause);
        break;
    case STATUS_CAUSE_POISONED:
    case STATUS_CAUSE_DISK_FULL:
    case STATUS_CAUSE_DISK_SHORT:
    case STATUS_CAUSE_DISK_SLOW:
    case STATUS_CAUSE_SNAPSHOT_FAILED:
        add_disk(line, cause);
        break;
    case STATUS_CAUSE_LAST_COPY:
    case STATUS_CAUSE_REPLACEABLE:
    case STATUS_CAUSE_RECOVERING:
    case STATUS_CAUSE_DAMAGED:
    case STATUS_CAUSE_FOREIGN_STORE:
    case STATUS_CAUSE_REMEMBERED:
    case STATUS_CAUSE_EMPTY:
        add_store(line, judged, cause);
        break;
    case STATUS_CAUSE_OTHER_KEY:
    case STATUS_CAUSE_STRANGER:
    case STATUS_CAUSE_SET_BACK:
    case STATUS_CAUSE_AHEAD:
    case STATUS_CAUSE_DIFFERS:
        add_log(line, cause);
        break;
    case STATUS_CAUSE_UNHEARD:
    case STATUS_CAUSE_STILL_LEADS:
    case STATUS_CAUSE_FOLLOWS_NOBODY:
    case STATUS_CAUSE_FOLLOWS_OTHER:
    case STATUS_CAUSE_BEHIND:
    case STATUS_CAUSE_NOT_COMMITTING:
        add_following(line, cause);
        break;
    case STATUS_CAUSE_FEW_REMEMBER:
    case STATUS_CAUSE_FEW_VOTE:
    case STATUS_CAUSE_FEW_ANSWER:
    case STATUS_CAUSE_SCATTERED:
    case STATUS_CAUSE_LEADER_HIDDEN:
    case STATUS_CAUSE_LEADER_GONE:
    case STATUS_CAUSE_ELECTION:
    case STATUS_CAUSE_NO_CANDIDATE:
        add_leaderless(line, judged, cause);
        break;
    case STATUS_CAUSE_STORE_FULL:
    case STATUS_CAUSE_STORE_FILLS:
    case STATUS_CAUSE_CROWDED:
        add_room(line, judged, cause);
        break;
    case STATUS_CAUSE_FRAGILE:
    case STATUS_CAUSE_PROMOTING:
    case STATUS_CAUSE_JOINT:
    case STATUS_CAUSE_NO_MEMBER:
        add_note(line, cause);
        break;
    }
}

/* Writes a cause that leaves no cluster to describe. Returns false if there is none. */
static bool add_only(struct line *line, const struct status_judgement *judged, const char *silence)
{
    const struct status_cause *cause = &judged->causes[0];
    char server[DGRAFT_ADDRESS_TEXT_BYTES];
    if (judged->count == 0) {
        return false;
    }
    if (cause->kind == STATUS_CAUSE_NOBODY) {
        add(line, "nobody answers: 0 of %" PRIu64 " asked; %s", cause->amount, silence);
    } else if (cause->kind == STATUS_CAUSE_TWO_CLUSTERS) {
        add(line, "two clusters: %s is not of the cluster of ", cli_escape_text(cause->detail, server, sizeof(server)));
        add(line, "%s; ", cli_escape_text(cause->other_detail, server, sizeof(server)));
        if (cause->other == 0) {
            add(line, "ask the servers of one");
        } else {
            add(line,
                "node %" PRIu64 " of that one should be there. If it is new, its directory was made with another "
                "--cluster, --members or --from than the others: move it aside, and make it again with theirs",
                cause->other);
        }
    }
    return cause->kind == STATUS_CAUSE_NOBODY || cause->kind == STATUS_CAUSE_TWO_CLUSTERS;
}

void status_verdict(const struct status_judgement *judged, const char *silence, char *text, size_t text_bytes)
{
    struct line line = {.text = text, .room = text_bytes};
    text[0] = '\0';
    if (add_only(&line, judged, silence)) {
        /* only warnings about a last copy follow */
    } else if (judged->led) {
        add(&line, "%s: node %" PRIu64 " leads term %" PRIu64 ", %u of %u reachable",
            judged->healthy ? "healthy" : "not healthy", judged->best->node, judged->best->term, judged->reachable,
            judged->members);
    } else if (judged->causes[0].kind == STATUS_CAUSE_EMPTY) {
        add(&line, "no leader");
    } else {
        add(&line, "%s: %u of %u reachable",
            judged->causes[0].kind == STATUS_CAUSE_LEADER_HIDDEN ? "not healthy" : "no leader", judged->reachable,
            judged->members);
    }
    for (unsigned i = 0; i < judged->count; i++) {
        add_cause(&line, judged, &judged->causes[i]);
    }
}

void status_cause_text(const struct status_judgement *judged, const struct status_cause *cause, char *text,
                       size_t text_bytes)
{
    struct line line = {.text = text, .room = text_bytes};
    text[0] = '\0';
    add_cause(&line, judged, cause);
    if (text[0] == ';') {
        memmove(text, text + 2, strlen(text + 2) + 1);
    }
}
