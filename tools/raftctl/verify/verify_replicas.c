/* Opens the directories of a cluster's nodes and checks each of them (verify_replicas.h). */
#include "verify_replicas.h"

#include "storage/archive/archive_files.h"
#include "tools/raftctl/common/finding_report.h"
#include "wire/advice/words.h"
#include "wire/posix/min_max.h"

#include <dgraft/program.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool concerns_only_archives(const struct verify_report *report, verify_set set)
{
    for (unsigned i = 0; i < report->count; i++) {
        if (report->replicas[i].archive) {
            set &= ~(UINT64_C(1) << i);
        }
    }
    return set == 0;
}

void verify_tell(struct verify_report *report, struct verify_finding finding, const char *remedy, const char *format,
                 ...)
{
    char text[VERIFY_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    report->damages += finding.severity == DGRAFT_SEVERITY_DAMAGE ? 1 : 0;
    report->notes += finding.severity == DGRAFT_SEVERITY_NOTE ? 1 : 0;
    finding.text = text;
    if (finding.kind == VERIFY_REPAIR && concerns_only_archives(report, finding.of)) {
        remedy = ARCHIVE_DAMAGE_REMEDY;
    }
    finding.remedy = report->may_be_two_clusters && finding.kind != VERIFY_DAMAGE
                         ? "replace and restore nothing yet: use the times in `raftctl log` to find the files of your "
                           "cluster, and verify only those"
                         : remedy;
    report->finding(report->context, &finding);
}

char *verify_names(const struct verify_report *report, verify_set set, char *text, size_t text_bytes)
{
    size_t used = 0;
    bool after_node = false;
    (void)snprintf(text, text_bytes, "nobody");
    for (unsigned i = 0; i < report->count; i++) {
        const struct verify_replica *replica = &report->replicas[i];
        if ((set >> i & 1) != 0 && used < text_bytes) {
            const bool node = replica->summary.has_identity && !replica->backup;
            const char *noun = replica->backup ? "backup " : "directory ";
            if (node) {
                noun = "node ";
            } else if (replica->archive) {
                noun = "archive folder ";
            }
            const int wrote = snprintf(text + used, text_bytes - used, "%s%s%u", used == 0 ? "" : ", ",
                                       node && after_node ? "" : noun, node ? replica->summary.identity.node : i + 1);
            used += wrote < 0 ? 0 : (size_t)wrote;
            after_node = node;
        }
    }
    return text;
}

static void on_slot(void *context, const char *path, const struct dgraft_state_slot *slot)
{
    struct verify_replica *replica = context;
    (void)path;
    if (slot->refusal == DGRAFT_ACCEPT && slot->inherited > replica->inherited) {
        replica->inherited = slot->inherited;
    }
}

static void on_snapshot(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    struct verify_replica *replica = context;
    if (header->refusal == DGRAFT_ACCEPT) {
        (void)snprintf(replica->snapshot_path, sizeof(replica->snapshot_path), "%s", path);
    }
}

static enum dgraft_status open_one(struct verify_replica *replica, struct dgraft_fs *fs, struct dgraft_why *why)
{
    const struct dgraft_inspect_visitor visitor = {.context = replica, .state_slot = on_slot, .snapshot = on_snapshot};
    dgraft_walk_close(replica->walk);
    replica->snapshot_path[0] = '\0';
    if (dgraft_origin_read(fs, replica->path, &replica->origin, why) != DGRAFT_OK) {
        replica->origin = 0; /* for example, the path is a snapshot's file */
    }
    return dgraft_walk_open(fs, replica->path, &visitor, &replica->summary, &replica->walk, why);
}

static enum dgraft_status judge_files(struct verify_replica *replica, struct dgraft_fs *fs, struct dgraft_why *why)
{
    const enum dgraft_status status = finding_judge(fs, replica->path, &replica->verdict, why);
    replica->archive = replica->verdict.summary.term == DGRAFT_ARCHIVE_TERM;
    replica->backup = replica->verdict.is_file || replica->archive;
    return status != DGRAFT_OK || !replica->verdict.is_newer
               ? status
               : dgraft_why_set(why, DGRAFT_STATUS_TOO_NEW,
                                "%.250s was written by a newer version of dgraft; use the newer program",
                                replica->path);
}

/* Directories of different clusters, or two of the same node, are not compared, because differences between them mean
 * nothing. */
static bool are_replicas(const struct verify_report *report, struct dgraft_why *why)
{
    for (unsigned i = 0; i < report->count; i++) {
        for (unsigned k = 0; k < i; k++) {
            const struct verify_replica *a = &report->replicas[k];
            const struct verify_replica *b = &report->replicas[i];
            if (!a->summary.has_identity || !b->summary.has_identity) {
                continue;
            }
            const struct dgraft_identity *one = &a->summary.identity;
            const struct dgraft_identity *other = &b->summary.identity;
            if (one->cluster != other->cluster || one->group != other->group) {
                (void)snprintf(why->text, sizeof(why->text),
                               "%.120s is of cluster %.63s (%016" PRIx64 "), %.120s of %.63s (%016" PRIx64
                               "): name the directories of one cluster",
                               a->path, one->cluster_name, one->cluster, b->path, other->cluster_name, other->cluster);
                return false;
            }
            if (a->origin != 0 && b->origin != 0 && a->origin != b->origin) {
                (void)snprintf(
                    why->text, sizeof(why->text),
                    "%.180s and %.180s were restored from different data: name the directories of one cluster", a->path,
                    b->path);
                return false;
            }
            if (one->node == other->node && !a->backup && !b->backup) {
                (void)snprintf(why->text, sizeof(why->text),
                               "%.180s and %.180s are both of node %u: name one directory of each node", a->path,
                               b->path, one->node);
                return false;
            }
        }
    }
    return true;
}

static dgraft_index highest_commit(const struct verify_report *report)
{
    dgraft_index commit = 0;
    for (unsigned i = 0; i < report->count; i++) {
        const struct dgraft_inspect_summary *summary = &report->replicas[i].summary;
        commit = dgraft_max(commit, summary->commit);
        commit = dgraft_max(commit, summary->snapshot.index);
    }
    return commit;
}

static uint64_t disk_id_of(const struct dgraft_membership *members, dgraft_node_id node)
{
    const dgraft_node_set all = members->voters | members->outgoing | members->learners;
    unsigned slot = 0;
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        if ((all >> (id - 1) & 1) != 0 && id == node && slot < DGRAFT_MEMBERS_MAX) {
            return members->stores[slot];
        }
        slot += (all >> (id - 1) & 1) != 0 ? 1 : 0;
    }
    return 0;
}

static bool is_member(const struct dgraft_membership *members, dgraft_node_id node)
{
    return members->index != 0 && node >= 1 && node <= DGRAFT_NODE_ID_MAX &&
           ((members->voters | members->outgoing | members->learners) >> (node - 1) & 1) != 0;
}

/* Reports the findings about one directory. */
static void judge_one(struct verify_report *report, unsigned number)
{
    struct verify_replica *replica = &report->replicas[number];
    const dgraft_node_id node = replica->summary.identity.node;
    struct verify_finding finding = {.severity = DGRAFT_SEVERITY_DAMAGE, .of = UINT64_C(1) << number};
    const uint64_t store = disk_id_of(&report->members, node);

    replica->counts = replica->summary.has_identity && !replica->backup;
    for (uint32_t i = 0; i < replica->verdict.count; i++) {
        const struct dgraft_finding *own = &replica->verdict.findings[i];
        finding.kind = VERIFY_DAMAGE;
        finding.own_kind = own->kind;
        verify_tell(report, finding, own->remedy, "%.200s: %s", replica->path, own->text);
    }

    if (report->lost_ends != NULL && report->lost_ends[number].text[0] != '\0') {
        finding.kind = VERIFY_REPAIR;
        verify_tell(report, finding, ARCHIVE_DAMAGE_REMEDY, "%s", report->lost_ends[number].text);
    }

    if (replica->backup) {
        return;
    }
    if (!replica->summary.has_identity) {
        finding.kind = VERIFY_NAMELESS;
        verify_tell(report, finding,
                    "keep the directory. While its owner is unknown, it cannot be compared, nor repair another one",
                    "%.200s: its owner cannot be read", replica->path);
    } else if (report->members_known && store != 0 && store != replica->summary.identity.store &&
               store != replica->summary.successor) {
        replica->counts = false;
        finding.kind = VERIFY_DISK_ID;
        /* A replacement that has not been filled yet is expected to have an unknown disk id. */
        if (replica->summary.joined && replica->summary.last.index == 0) {
            finding.severity = DGRAFT_SEVERITY_NOTE;
            verify_tell(report, finding, "start the node: the leader then fills the directory",
                        "%.200s: a new disk of node %u, which holds nothing yet", replica->path, node);
            return;
        }
        verify_tell(report, finding,
                    dgraft_sentence("start the node with its newest directory, or keep this one and make a new one: %s",
                                    dgraft_words()->replace),
                    "%.200s: the members know node %u by its disk id %016" PRIx64 ", and this is disk id %016" PRIx64
                    ": its votes and entries are ignored",
                    replica->path, node, store, replica->summary.identity.store);
    } else if (report->members_known && !is_member(&report->members, node) && !is_member(&report->members_next, node)) {
        replica->counts = false;
        finding.kind = VERIFY_NON_MEMBER;
        finding.severity = DGRAFT_SEVERITY_NOTE;
        verify_tell(report, finding, "nothing, if it was removed or has not been added yet",
                    "%.200s: node %u is no member at index %" PRIu64, replica->path, node, report->commit);
    }
}

enum verify_result verify_open(struct verify_report *report, struct dgraft_fs *fs, const char *const *paths,
                               unsigned count, struct dgraft_why *why)
{
    bool running = false;
    report->replicas = calloc(count, sizeof(*report->replicas));
    if (report->replicas == NULL) {
        (void)snprintf(why->text, sizeof(why->text), "out of memory");
        return VERIFY_IMPOSSIBLE;
    }

    report->fs = fs;
    report->count = count;
    for (unsigned i = 0; i < count; i++) {
        report->replicas[i].path = paths[i];
        if (judge_files(&report->replicas[i], fs, why) != DGRAFT_OK) {
            return VERIFY_IMPOSSIBLE;
        }
    }

    for (unsigned i = 0; i < count; i++) {
        if (open_one(&report->replicas[i], fs, why) != DGRAFT_OK) {
            return VERIFY_IMPOSSIBLE;
        }
        running = running || report->replicas[i].summary.running;
    }

    report->commit = highest_commit(report);

    /* Entries that were committed when the first directory was read are in the others at any later time, but may not
     * have been there when those were read before. */
    for (unsigned i = 0; running && i < count; i++) {
        if (open_one(&report->replicas[i], fs, why) != DGRAFT_OK) {
            return VERIFY_IMPOSSIBLE;
        }
    }

    if (!are_replicas(report, why)) {
        return VERIFY_IMPOSSIBLE;
    }

    verify_find_members(report, fs);
    return VERIFY_FINE;
}

void verify_judge(struct verify_report *report)
{
    verify_find_strangers(report);
    if (!report->members_known) {
        verify_tell(report, (struct verify_finding){.kind = VERIFY_MEMBERS, .severity = DGRAFT_SEVERITY_NOTE},
                    "name the directories of all nodes",
                    "no log or snapshot here says who the members are: those named are taken for all");
    }
    for (unsigned i = 0; i < report->count; i++) {
        judge_one(report, i);
    }
    verify_backups(report);
    verify_find_survivor(report);
}

void verify_close(struct verify_report *report)
{
    for (unsigned i = 0; i < report->count; i++) {
        dgraft_walk_close(report->replicas[i].walk);
    }
    free(report->replicas);
    report->replicas = NULL;
    report->count = 0;
}
