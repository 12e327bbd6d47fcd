/* Names the directory or backup to restore if too few are left for a leader. As in an election, the log whose last entry has the
 * highest term, and then the highest index, has every committed entry that any of them has [§3.6.1]. */
#include "verify_replicas.h"

#include <inttypes.h>
#include <remedies.h>
#include <stdio.h>

static struct dgraft_position end_of(const struct verify_replica *replica)
{
    const struct dgraft_inspect_summary *summary = &replica->verdict.summary;
    return summary->snapshot.index > summary->last.index ? summary->snapshot : summary->last;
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

/* Returns whether a restore takes all of its entries, without an override for a wrong state. */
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
                   DGRAFT_WORDED("", rescue, "", DGRAFT_ADVICE_RESCUE("")));
    report->survivor = fit;
    verify_tell(
        report,
        (struct verify_finding){
            .kind = VERIFY_SURVIVOR, .severity = DGRAFT_SEVERITY_NOTE, .of = UINT64_C(1) << (best - report->replicas)},
        remedy, "too few of these can vote to form a majority%s %.200s, up to entry %" PRIu64 " of term %" PRIu64 "%s",
        fit != NULL ? ". The most complete trusted one is"
                    : ", and each is damaged or suspect. The one that goes furthest is",
        best->path, end_of(best).index, end_of(best).term, other);
}

/* The members come from the newest file. If that is a backup which knows none of these disks, the cluster may have been
 * founded again under its old name, and terms say nothing about which data is wanted. */
static void tell_strangers(struct verify_report *report, const struct verify_replica *backup)
{
    verify_tell(report,
                (struct verify_finding){.kind = VERIFY_SURVIVOR,
                                        .severity = DGRAFT_SEVERITY_NOTE,
                                        .of = UINT64_C(1) << (backup - report->replicas)},
                "compare their times with `raftctl log`, and verify the files of each cluster on their own",
                "%.200s knows none of these disks, so it may be of another cluster with the same name", backup->path);
}

void verify_find_survivor(struct verify_report *report)
{
    const struct verify_replica *fit = NULL;
    const struct verify_replica *latest = NULL;
    verify_set voting = 0;
    bool has_directory = false;
    bool has_member = false;
    for (unsigned i = 0; i < report->count; i++) {
        const struct verify_replica *replica = &report->replicas[i];
        if (end_of(replica).index == 0) {
            continue;
        }
        has_directory = has_directory || !replica->backup;
        has_member = has_member || replica->counts;
        const bool votes = !replica->backup && replica->verdict.start != DGRAFT_START_IS_REFUSED &&
                           !dgraft_verdict_has(&replica->verdict, DGRAFT_FINDING_FORGOTTEN);
        voting |= votes ? UINT64_C(1) << i : 0;
        latest = ends_later(replica, latest) ? replica : latest;
        fit = is_fit(replica) && ends_later(replica, fit) ? replica : fit;
    }
    if (has_directory && !has_member && latest->backup) {
        tell_strangers(report, latest);
    } else if (has_directory && !verify_decides(report, voting, 0)) {
        tell_survivor(report, fit, latest);
    }
}
