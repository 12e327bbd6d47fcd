/* Writes the verdict of `raftctl status`: a headline, then the faults with their advice. Faults that need the same advice
 * share it, and each member gets one remedy. */
#include "status_verdict.h"

#include "status_text.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_wrap.h"
#include "wire/posix/min_max.h"

#include <dgraft/membership.h>
#include <inttypes.h>
#include <string.h>

#define SEPARATOR_BYTES 2u /* "; " before a fault, and ": " or the like before its advice */
#define CAUSE_BYTES     4096u

#define CAUSE_NAME(kind, name, severity, describe) name,
enum { CAUSE_KINDS = 1 + sizeof(const char *[]){STATUS_CAUSES(CAUSE_NAME)} / sizeof(const char *) };

struct described {
    char text[CAUSE_BYTES];
    const char *fault; /* views of `text` */
    int fault_bytes;
    const char *advice; /* with its separator; empty: none */
};

/* Writes a cause that leaves no cluster to describe. Returns false if there is none. */
static bool add_only(struct line *line, const struct status_judgement *judged, const char *silence)
{
    const struct status_cause *cause = &judged->causes[0];
    char server[DGRAFT_ADDRESS_TEXT_BYTES];
    if (judged->count == 0) {
        return false;
    }
    if (cause->kind == STATUS_CAUSE_NOBODY && cause->server != NULL) {
        line_add(line, "the watched cluster does not answer, and %s answers for another one; check the addresses",
                 cli_escape_text(cause->server, server, sizeof(server)));
    } else if (cause->kind == STATUS_CAUSE_NOBODY) {
        line_add(line, "%s: 0 of %" PRIu64 " asked; %s",
                 judged->refused ? "no server gives its status" : "nobody answers", cause->count, silence);
    } else if (judged->is_ambiguous) {
        line_add(line, "two clusters: %s is not of the cluster of ",
                 cli_escape_text(cause->server, server, sizeof(server)));
        line_add(line, "%s; ", cli_escape_text(judged->best->server, server, sizeof(server)));
        if (cause->peer == 0) {
            line_add(line, "ask the servers of one");
        } else if (judged->best->leader != judged->best->node) {
            line_add(line, "keep all directories as they are, and stop the nodes of the cluster that is not wanted");
        } else {
            line_add(line,
                     "node %" PRIu64 " of that one should be there. During a restore, stop all nodes of the old "
                     "cluster. If it is a new member, its directory was made with another "
                     "--cluster, --members or --from than the others: move it aside, and make it again with theirs",
                     cause->peer);
        }
    }
    return cause->kind == STATUS_CAUSE_NOBODY || judged->is_ambiguous;
}

static void add_headline(struct line *line, const struct status_judgement *judged, const char *silence)
{
    if (add_only(line, judged, silence)) {
        /* only warnings about a last copy follow */
    } else if (judged->node != 0) {
        line_add(line, "%s: node %" PRIu64, judged->healthy ? "healthy" : "not healthy", judged->node);
        if (judged->healthy) {
            line_add(line, " has caught up, and node %" PRIu64 " leads term %" PRIu64, judged->best->leader,
                     judged->best->term);
        }
    } else if (judged->led) {
        line_add(line, "%s: node %" PRIu64 " leads term %" PRIu64 ", %u of %u reachable",
                 judged->healthy ? "healthy" : "not healthy", judged->best->node, judged->best->term, judged->reachable,
                 judged->members);
    } else if (judged->causes[0].kind == STATUS_CAUSE_EMPTY) {
        line_add(line, "no leader");
    } else {
        line_add(line, "%s: %u of %u reachable",
                 judged->causes[0].kind == STATUS_CAUSE_LEADER_HIDDEN ? "not healthy" : "no leader", judged->reachable,
                 judged->members);
    }
}

/* Of the remedies for one member, the one with the highest rank is given, or else the first. Stopping a node that has
 * lost its files may destroy the last copy of the data. Rank 0 is about something else than the member, such as a copy
 * of it, its clock or its release. */
static int rank_of(const struct status_cause *cause)
{
    static const enum status_cause_kind ranked[] = {
        STATUS_CAUSE_FOLLOWS_NOBODY, STATUS_CAUSE_UNHEARD,      STATUS_CAUSE_NOT_STORED, STATUS_CAUSE_SILENT,
        STATUS_CAUSE_TWO_CLUSTERS,   STATUS_CAUSE_FOREIGN_DISK, STATUS_CAUSE_REMEMBERED, STATUS_CAUSE_OTHER_CLUSTER,
        STATUS_CAUSE_EXCHANGED,      STATUS_CAUSE_REPLACEABLE,  STATUS_CAUSE_LAST_COPY};
    for (size_t i = 0; i < sizeof ranked / sizeof *ranked; i++) {
        if (ranked[i] == cause->kind) {
            return 2 + (int)i;
        }
    }
    if ((cause->kind == STATUS_CAUSE_SNAPSHOT_WAIT || cause->kind == STATUS_CAUSE_WRITES_WAIT) &&
        cause->message != NULL) {
        return 2; /* the member knows why its snapshot fails, which may not be for lack of space */
    }
    return cause->node != 0 && cause->kind != STATUS_CAUSE_CLAIMED && cause->kind != STATUS_CAUSE_TIME_AHEAD &&
           cause->kind != STATUS_CAUSE_CLOCK_DIFFERS && cause->kind != STATUS_CAUSE_UNSUPPORTED;
}

static bool has_advice(const struct status_judgement *judged, const struct status_cause *cause)
{
    char text[CAUSE_BYTES];
    struct line line = {.text = text, .capacity = sizeof text};
    status_text_cause(&line, judged, cause);
    return line.advice != NULL;
}

/* Returns whether an unsupported release may explain a cause that otherwise points to the network. Members ignore the
 * messages of some releases. */
static bool may_be_ignored(const struct status_judgement *judged, const struct status_cause *cause,
                           uint64_t unsupported)
{
    if (cause->kind == STATUS_CAUSE_CUT_APART) {
        return unsupported == cause->node || unsupported == cause->peer;
    }
    if (cause->kind == STATUS_CAUSE_FOLLOWS_NOBODY || cause->kind == STATUS_CAUSE_UNHEARD) {
        return unsupported == cause->node || unsupported == judged->best->node;
    }
    return cause->kind == STATUS_CAUSE_ELECTION;
}

/* Returns whether a cause's advice gives way. */
static bool is_overruled(const struct status_judgement *judged, const struct status_cause *cause)
{
    const int rank = rank_of(cause);
    for (const struct status_cause *other = judged->causes; other < judged->causes + judged->count; other++) {
        const bool stops_it = cause->kind == STATUS_CAUSE_SCATTERED ||
                              (cause->kind == STATUS_CAUSE_EXCHANGED && cause->peer == other->node) ||
                              (cause->kind == STATUS_CAUSE_CLAIMED && cause->node == other->node) ||
                              (cause->kind == STATUS_CAUSE_UNSUPPORTED && cause->node == other->node);
        const bool comes_first = other->node == cause->node && rank != 0 &&
                                 (rank_of(other) > rank || (rank_of(other) == rank && other < cause));
        if ((other->kind == STATUS_CAUSE_LAST_COPY && stops_it) || (comes_first && has_advice(judged, other))) {
            return true;
        }
        if (other->kind == STATUS_CAUSE_UNSUPPORTED && may_be_ignored(judged, cause, other->node)) {
            return true;
        }
    }
    return false;
}

/* `cause` is one of the judgement's, and `shown` is the one whose text is written. */
static void describe_cause(const struct status_judgement *judged, const struct status_cause *cause,
                           const struct status_cause *shown, struct described *out)
{
    struct line line = {.text = out->text, .capacity = sizeof(out->text)};
    out->text[0] = '\0';
    status_text_cause(&line, judged, shown);
    const char *end = line.advice != NULL ? line.advice : line.text;
    out->fault = end > out->text ? out->text + SEPARATOR_BYTES : end;
    out->fault_bytes = (int)(end - out->fault);
    out->advice = strlen(end) > SEPARATOR_BYTES && !is_overruled(judged, cause) ? end : "";
}

void status_cause_text(const struct status_judgement *judged, const struct status_cause *cause, char *text,
                       size_t text_bytes)
{
    struct described own;
    describe_cause(judged, cause, cause, &own);
    (void)snprintf(text, text_bytes, "%.*s%s", own.fault_bytes, own.fault, own.advice);
}

/* Describes a cause for the verdict. The first member whose loaded state differs stands for all that share its advice.
 * Returns false for the others. */
static bool describe_folded(const struct status_judgement *judged, unsigned index, struct described *out)
{
    struct status_cause folded = judged->causes[index];
    for (unsigned i = 0; i < judged->count && folded.kind == STATUS_CAUSE_LOAD_DIFFERS; i++) {
        const struct status_cause *other = &judged->causes[i];
        if (other->kind != folded.kind || other->node < 1 || other->node > DGRAFT_NODE_ID_MAX ||
            is_overruled(judged, other) != is_overruled(judged, &judged->causes[index])) {
            continue;
        }
        if (i < index) {
            return false;
        }
        folded.nodes |= dgraft_node_set_of((dgraft_node_id)other->node);
        folded.index = dgraft_min(folded.index, other->index);
        folded.other_index = dgraft_max(folded.other_index, other->index);
    }

    describe_cause(judged, &judged->causes[index], &folded, out);
    return true;
}

bool status_paragraph(const struct status_judgement *judged, unsigned index, char *text, size_t text_bytes)
{
    struct line line = {.text = text, .capacity = text_bytes};
    struct described own;
    struct described other;
    bool shared = false;
    if (!describe_folded(judged, index, &own)) {
        return false;
    }

    line_add(&line, "%.*s", own.fault_bytes, own.fault);
    for (unsigned i = 0; i < judged->count && own.advice[0] != '\0'; i++) {
        if (i == index || !describe_folded(judged, i, &other) || strcmp(own.advice, other.advice) != 0) {
            continue;
        }
        if (i < index) {
            return false;
        }
        line_add(&line, ", and %.*s", other.fault_bytes, other.fault);
        shared = true;
    }

    if (shared && own.advice[0] != '.' && own.advice[0] != ',' &&
        judged->causes[index].kind != STATUS_CAUSE_UNHEALTHY) {
        line_add(&line, "%.2sin each case, %s", own.advice, own.advice + SEPARATOR_BYTES);
    } else {
        line_add(&line, "%s", own.advice);
    }
    return text[0] != '\0';
}

void status_verdict(const struct status_judgement *judged, const char *silence, char *text, size_t text_bytes)
{
    char paragraph[2 * CAUSE_BYTES];
    struct line line = {.text = text, .capacity = text_bytes};
    text[0] = '\0';
    add_headline(&line, judged, silence);
    for (unsigned i = 0; i < judged->count; i++) {
        if (status_paragraph(judged, i, paragraph, sizeof(paragraph))) {
            line_add(&line, "; %s", paragraph);
        }
    }
}

/* Writes the names of the causes in a paragraph, by which the manual lists them. */
static void add_names(struct line *line, const struct status_judgement *judged, unsigned index)
{
    struct described own;
    struct described other;
    bool is_named[CAUSE_KINDS] = {false};
    (void)describe_folded(judged, index, &own);
    for (unsigned i = index; i < judged->count; i++) {
        const enum status_cause_kind kind = judged->causes[i].kind;
        const bool is_in_it = i == index || (own.advice[0] != '\0' && describe_folded(judged, i, &other) &&
                                             strcmp(own.advice, other.advice) == 0);
        if (is_in_it && !is_named[kind]) {
            line_add(line, "%s%s", i == index ? "[" : ", ", status_cause_name(kind));
            is_named[kind] = true;
        }
    }
    line_add(line, "] ");
}

void status_verdict_print(const struct status_judgement *judged, const char *silence, FILE *stream)
{
    char paragraph[2 * CAUSE_BYTES] = "";
    add_headline(&(struct line){.text = paragraph, .capacity = sizeof(paragraph)}, judged, silence);
    cli_wrap(stream, paragraph, 0, 2);
    for (unsigned i = 0; i < judged->count; i++) {
        if (status_paragraph(judged, i, paragraph, sizeof(paragraph))) {
            char named[3 * CAUSE_BYTES];
            struct line line = {.text = named, .capacity = sizeof named};
            add_names(&line, judged, i);
            line_add(&line, "%s", paragraph);
            (void)fputs("- ", stream);
            cli_wrap(stream, named, 2, 2);
        }
    }
}
