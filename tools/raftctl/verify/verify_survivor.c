/* Names the directory or backup to restore if too few are left for a leader. As in an election, the log whose last
 * entry has the highest term, and then the highest index, has every committed entry that any of them has [§3.6.1]. */
#include "verify_replicas.h"
#include "wire/advice/words.h"

#include <dgraft/snapshot_members.h>
#include <inttypes.h>
#include <stdio.h>

static struct dgraft_position end_of(const struct verify_replica *replica)
{
    const struct dgraft_inspect_summary *summary = &replica->verdict.summary;
    return summary->snapshot.index > summary->last.index ? summary->snapshot : summary->last;
}

static verify_set set_of(const struct verify_report *report, const struct verify_replica *replica)
{
    return UINT64_C(1) << (replica - report->replicas);
}

/* Of two that end alike, a directory is preferred to a backup. */
static bool ends_later(const struct verify_replica *replica, const struct verify_replica *other)
{
    const struct dgraft_position end = end_of(replica);
    if (other == NULL || end.term != end_of(other).term) {
        return other == NULL || end.term > end_of(other).term;
    }
    return end.index != end_of(other).index ? end.index > end_of(other).index : other->backup && !replica->backup;
}

/* Returns whether a restore takes all of its entries, without an override for a diverged state. */
static bool is_fit(const struct verify_replica *replica)
{
    const struct dgraft_verdict *verdict = &replica->verdict;
    return !verdict->summary.refused && verdict->summary.missing_count == 0 &&
           !dgraft_verdict_has(verdict, DGRAFT_FINDING_SUSPECT);
}

static void tell_survivor(struct verify_report *report, const struct verify_replica *fit,
                          const struct verify_replica *latest)
{
    char remedy[VERIFY_TEXT_BYTES];
    char other[VERIFY_TEXT_BYTES / 2] = "";
    const struct verify_replica *best = fit != NULL ? fit : latest;
    if (fit != NULL && ends_later(latest, fit)) {
        (void)snprintf(other, sizeof other, "; %.200s goes on to entry %" PRIu64 ", but is damaged or suspect",
                       latest->path, end_of(latest).index);
    }

    (void)snprintf(remedy, sizeof remedy,
                   "start the other members if you can. Only if they are lost for good, stop all nodes, keep their "
                   "directories, and restore %s: %s",
                   fit != NULL ? "this one on every member" : "a backup, or what is left of this one",
                   dgraft_words()->rescue);
    report->survivor = fit;
    verify_tell(
        report,
        (struct verify_finding){.kind = VERIFY_SURVIVOR, .severity = DGRAFT_SEVERITY_NOTE, .of = set_of(report, best)},
        remedy, "too few of these can vote to form a majority%s %.200s, up to entry %" PRIu64 " of term %" PRIu64 "%s",
        fit != NULL ? ". The most complete trusted one is"
                    : ", and each is damaged or suspect. The one that goes furthest is",
        best->path, end_of(best).index, end_of(best).term, other);
}

/* Lists the disk ids of a file's newest members, and returns their number. */
static uint32_t list_disks(const struct verify_report *report, const struct verify_replica *replica,
                           uint64_t disks[DGRAFT_MEMBERS_MAX])
{
    struct dgraft_members members = replica->verdict.members;
    dgraft_index index;
    uint32_t count = 0;
    if (replica->backup &&
        !dgraft_snapshot_members_in(report->fs, replica->path, end_of(replica).index, &members, &index)) {
        return 0;
    }

    for (uint32_t i = 0; i < members.count; i++) {
        disks[count] = members.items[i].store;
        count += disks[count] != 0;
    }
    return count;
}

/* A cluster that was founded again under its old name has other disks. Terms then say nothing about which is wanted. */
static bool are_strangers(const struct verify_report *report, const struct verify_replica *one,
                          const struct verify_replica *other)
{
    uint64_t disks[2][DGRAFT_MEMBERS_MAX];
    const uint32_t counts[] = {list_disks(report, one, disks[0]), list_disks(report, other, disks[1])};
    for (uint32_t i = 0; i < counts[0] * counts[1]; i++) {
        if (disks[0][i % counts[0]] == disks[1][i / counts[0]]) {
            return false;
        }
    }
    return counts[0] != 0 && counts[1] != 0;
}

void verify_find_strangers(struct verify_report *report)
{
    for (unsigned i = 0; i < report->count * report->count && !report->may_be_two_clusters; i++) {
        const struct verify_replica *one = &report->replicas[i / report->count];
        const struct verify_replica *other = &report->replicas[i % report->count];
        report->may_be_two_clusters = one < other && are_strangers(report, one, other);
        if (report->may_be_two_clusters) {
            const verify_set both = set_of(report, one) | set_of(report, other);
            verify_tell(
                report, (struct verify_finding){.kind = VERIFY_MEMBERS, .severity = DGRAFT_SEVERITY_NOTE, .of = both},
                "", "%.200s and %.200s list no disk in common, so they may belong to two clusters with the same name",
                one->path, other->path);
        }
    }
}

void verify_find_survivor(struct verify_report *report)
{
    const struct verify_replica *fit = NULL;
    const struct verify_replica *latest = NULL;
    verify_set voting = 0;
    bool has_directory = false;

    for (unsigned i = 0; i < report->count; i++) {
        const struct verify_replica *replica = &report->replicas[i];
        if (end_of(replica).index == 0) {
            continue;
        }
        has_directory = has_directory || !replica->backup;
        const bool votes = !replica->backup && replica->verdict.start != DGRAFT_START_IS_REFUSED &&
                           !dgraft_verdict_has(&replica->verdict, DGRAFT_FINDING_FORGOTTEN);
        voting |= votes ? UINT64_C(1) << i : 0;
        if (ends_later(replica, latest)) {
            latest = replica;
        }
        if (is_fit(replica) && ends_later(replica, fit)) {
            fit = replica;
        }
    }

    if (has_directory && !verify_decides(report, voting, 0) && !report->may_be_two_clusters) {
        tell_survivor(report, fit, latest);
    }
}
