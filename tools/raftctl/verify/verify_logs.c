/* Compares the logs of all directories in one pass, in the order of indexes, with at most one entry of each log in
 * memory. */
#include "verify_merge.h"
#include "wire/posix/min_max.h"

#include <string.h>

static verify_set bit(unsigned number)
{
    return UINT64_C(1) << number;
}

static bool in(verify_set set, unsigned number)
{
    return (set >> number & 1) != 0;
}

static dgraft_term term_of(const struct merge *merge, unsigned number)
{
    return merge->steps[number].record.entry.term;
}

/* Ends a range, if there is one, and reports it. */
static void end(struct merge *merge, struct run *run, void (*tell)(struct merge *merge, const struct run *run))
{
    if (run->open) {
        run->open = false;
        tell(merge, run);
    }
}

/* Extends a range, or ends it and begins another one. */
static void extend(struct merge *merge, struct run *run, const struct run *now,
                   void (*tell)(struct merge *merge, const struct run *run))
{
    if (run->open && run->of == now->of && run->holders == now->holders && run->whole == now->whole &&
        run->stuck == now->stuck && run->last + 1 == now->first) {
        run->last = now->last;
        return;
    }
    end(merge, run, tell);
    *run = *now;
    run->open = true;
}

static struct run run_now(const struct merge *merge, verify_set of, verify_set holders)
{
    return (struct run){
        .of = of, .holders = holders, .first = merge->first, .last = merge->last, .stuck = merge->stuck};
}

bool verify_same_entry(const struct dgraft_walk_step *one, const struct dgraft_walk_step *other)
{
    return one->size == other->size && memcmp(one->bytes, other->bytes, one->size) == 0;
}

/* Notes the logs that differ from another one for the first time. */
static void find_fork(struct merge *merge)
{
    const unsigned count = merge->report->count;
    verify_set of = 0;
    bool exact = true;

    for (unsigned a = 0; a < count; a++) {
        for (unsigned b = a + 1; in(merge->entries, a) && b < count; b++) {
            if (!in(merge->entries & ~merge->forked[a], b)) {
                continue;
            }
            if (verify_same_entry(&merge->steps[a], &merge->steps[b])) {
                merge->agreed[a] |= bit(b);
                continue;
            }
            merge->forked[a] |= bit(b);
            of |= bit(a) | bit(b);
            exact = exact && (in(merge->agreed[a], b) || merge->first == 1);
        }
    }

    if (of != 0 && merge->fork_count < VERIFY_DIRECTORIES_MAX) {
        struct fork *fork = &merge->forks[merge->fork_count++];
        *fork = (struct fork){.index = merge->first, .of = of, .exact = exact};
        verify_describe_fork(merge, fork);
    }
}

/* An (index, term) identifies the same entry in every log, and then all entries before it are equal, too [§3.5]. */
static void compare(struct merge *merge)
{
    const struct verify_report *report = merge->report;
    verify_set differ = 0;
    for (unsigned a = 0; a < report->count; a++) {
        for (unsigned b = a + 1; in(merge->entries, a) && b < report->count; b++) {
            if (!in(merge->entries, b)) {
                continue;
            }
            dgraft_index *parted = &merge->parted[a][b];
            const struct dgraft_walk_step *one = &merge->steps[a];
            const struct dgraft_walk_step *other = &merge->steps[b];
            if (term_of(merge, a) != term_of(merge, b)) {
                if (*parted == 0) {
                    *parted = merge->first;
                }
                continue;
            }
            if (!verify_same_entry(one, other)) {
                differ |= bit(a) | bit(b);
            }
            if (*parted != 0) {
                merge->contradicted = true;
                const struct run run = {.of = bit(a) | bit(b), .first = *parted, .last = merge->first};
                verify_report_parted(merge, &run);
                *parted = 0;
            }
        }
    }

    if (differ != 0) {
        merge->contradicted = true;
        const struct run now = run_now(merge, differ, 0);
        extend(merge, &merge->differ, &now, verify_report_differ);
    }
}

/* Returns the directories with the decisive entry: the one known to be committed; otherwise the one that most
 * directories hold, or the newer of two. */
static verify_set holders_of(struct merge *merge)
{
    const struct verify_report *report = merge->report;
    verify_set known = 0;
    verify_set best = 0;
    unsigned best_count = 0;
    dgraft_term best_term = 0;
    bool twice = false;

    for (unsigned i = 0; i < report->count; i++) {
        const dgraft_term term = term_of(merge, i);
        if (!in(merge->entries, i)) {
            continue;
        }
        const bool committed = report->replicas[i].summary.commit >= merge->first;
        verify_set same = 0;
        unsigned count = 0;
        for (unsigned k = 0; k < report->count; k++) {
            /* By Log Matching, index and term identify an entry. */
            const bool alike = in(merge->entries, k) && term_of(merge, k) == term;
            same |= alike ? bit(k) : 0;
            count += alike ? 1 : 0;
        }
        twice = twice || (committed && known != 0 && !in(known, i));
        known |= committed && known == 0 ? same : 0;
        if (count > best_count || (count == best_count && term > best_term)) {
            best = same;
            best_count = count;
            best_term = term;
        }
    }

    /* Entries of different terms are committed at this index. Either may be wrong, so the finding names all
     * directories that hold a committed one. */
    if (twice) {
        merge->contradicted = true;
        verify_set who = 0;
        for (unsigned i = 0; i < report->count; i++) {
            who |= in(merge->entries, i) && report->replicas[i].summary.commit >= merge->first ? bit(i) : 0;
        }
        const struct run now = run_now(merge, who, 0);
        extend(merge, &merge->committed, &now, verify_report_committed);
    }
    return known != 0 ? known : best;
}

/* Returns the directories whose nodes elect no leader without the current entries: they hold them, or know that they
 * lack them. A node that a start refuses, or that has forgotten its promises, does not vote. */
static verify_set guards_of(const struct merge *merge, verify_set holders)
{
    verify_set guards = holders | merge->lost;
    for (unsigned i = 0; i < merge->report->count; i++) {
        const struct dgraft_inspect_summary *summary = &merge->report->replicas[i].summary;
        guards &= summary->refused || summary->recovering ? ~bit(i) : ~UINT64_C(0);
    }
    return guards;
}

/* Members are restored to different indexes with the same state. Returns those that end before the current range, if
 * another one has only skipped it. */
static verify_set restored_earlier(const struct merge *merge)
{
    verify_set earlier = 0;
    dgraft_index skipped = 0;
    for (unsigned i = 0; i < merge->report->count; i++) {
        const struct verify_replica *replica = &merge->report->replicas[i];
        const dgraft_index end = dgraft_max(replica->summary.last.index, replica->summary.snapshot.index);
        earlier |= replica->inherited != 0 && end < merge->first && !in(merge->lost, i) ? bit(i) : 0;
        skipped = dgraft_max(replica->inherited, skipped);
    }
    return merge->last <= skipped ? earlier : 0;
}

/* Committed entries must be on a majority. */
static void cover(struct merge *merge, verify_set holders)
{
    const struct verify_report *report = merge->report;
    holders |= merge->snapshots | merge->gone | restored_earlier(merge);
    if (merge->first > report->commit || verify_has_only_archives(report) || verify_decides(report, holders, 0)) {
        end(merge, &merge->covered, verify_report_covered);
        return;
    }
    merge->stuck = !verify_decides(report, guards_of(merge, holders), merge->absent);
    struct run now = run_now(merge, 0, holders);
    now.whole = verify_decides(report, holders, merge->absent);
    extend(merge, &merge->covered, &now, verify_report_covered);
}

static void repair(struct merge *merge, verify_set holders)
{
    for (unsigned i = 0; i < merge->report->count; i++) {
        /* A log whose end is lost may never have had entries that are not known to be committed. */
        const bool unknown = merge->steps[i].what == DGRAFT_WALKED_UNKNOWN && merge->first > merge->report->commit;
        if (!in(merge->lost, i) || in(merge->snapshots, i) || unknown) {
            end(merge, &merge->repairs[i], verify_report_repair);
            continue;
        }
        struct run now = run_now(merge, bit(i), holders);
        if (holders == 0) {
            now.holders = merge->snapshots;
            now.whole = now.holders != 0;
        }
        extend(merge, &merge->repairs[i], &now, verify_report_repair);
    }
}

/* Determines which directories hold the entries from merge->first on, and the end of the range for which this is the
 * same. Returns false at the end of all logs. */
static bool look(struct merge *merge)
{
    const struct verify_report *report = merge->report;
    const dgraft_index first = merge->first;
    bool more = first <= report->commit;

    merge->last = more ? report->commit : UINT64_MAX;
    merge->entries = merge->lost = merge->snapshots = merge->gone = 0;
    merge->stuck = false;
    for (unsigned i = 0; i < report->count; i++) {
        const struct dgraft_walk_step *step = &merge->steps[i];
        const dgraft_index snapshot = report->replicas[i].summary.snapshot.index;
        dgraft_index until = step->last;
        if (step->first > first) {
            until = step->first - 1;
            more = more || step->what == DGRAFT_WALKED_ENTRY || step->what == DGRAFT_WALKED_DAMAGED;
        } else {
            merge->entries |= step->what == DGRAFT_WALKED_ENTRY ? bit(i) : 0;
            merge->gone |= step->what == DGRAFT_WALKED_GONE ? bit(i) : 0;
            merge->lost |= step->what == DGRAFT_WALKED_DAMAGED || step->what == DGRAFT_WALKED_UNKNOWN ? bit(i) : 0;
            more = more || (step->what != DGRAFT_WALKED_END && step->what != DGRAFT_WALKED_UNKNOWN);
        }
        if (snapshot >= first) {
            merge->snapshots |= bit(i);
            until = dgraft_min(until, snapshot);
        }
        merge->last = dgraft_min(merge->last, until);
    }
    return more;
}

/* Reads the next entry or range of each log whose current one is before merge->first. */
static bool advance(struct merge *merge, struct dgraft_why *why)
{
    for (unsigned i = 0; i < merge->report->count; i++) {
        struct dgraft_walk_step *step = &merge->steps[i];
        while (step->last < merge->first) {
            if (dgraft_walk_next(merge->report->replicas[i].walk, step, why) != DGRAFT_OK) {
                return false;
            }
        }
    }
    return true;
}

/* Reports the open ranges, and for each log with a lost end that there may have been more entries. */
static void tell_rest(struct merge *merge)
{
    for (unsigned i = 0; i < merge->report->count; i++) {
        end(merge, &merge->repairs[i], verify_report_repair);
    }

    for (unsigned i = 0; i < merge->fork_count; i++) {
        verify_report_fork(merge, &merge->forks[i]);
    }

    merge->report->fork = merge->forks[0].index;
    end(merge, &merge->differ, verify_report_differ);
    end(merge, &merge->committed, verify_report_committed);
    end(merge, &merge->covered, verify_report_covered);
    for (unsigned i = 0; i < merge->report->count; i++) {
        if (merge->steps[i].what == DGRAFT_WALKED_UNKNOWN) {
            const dgraft_index commit = merge->report->commit;
            const dgraft_index first = merge->steps[i].first > commit ? merge->steps[i].first : commit + 1;
            const struct run run = {.of = bit(i), .first = first, .last = UINT64_MAX};
            verify_report_lost_end(merge, &run);
        }
    }
}

enum verify_result verify_logs(struct verify_report *report, struct dgraft_why *why)
{
    static struct merge merge; /* too large for a stack; only one is used at a time */
    memset(&merge, 0, sizeof(merge));
    merge.report = report;
    merge.first = 1;
    merge.absent = verify_absent(report);
    for (;;) {
        if (!advance(&merge, why)) {
            return VERIFY_IMPOSSIBLE;
        }
        if (!look(&merge)) {
            break;
        }
        const verify_set holders = merge.entries == 0 ? 0 : holders_of(&merge);
        if ((merge.entries & (merge.entries - 1)) != 0) {
            report->compared++;
            find_fork(&merge);
            compare(&merge);
        }
        cover(&merge, holders);
        repair(&merge, holders);
        merge.first = merge.last + 1;
    }

    tell_rest(&merge);
    return report->damages == 0 ? VERIFY_FINE : VERIFY_FINDINGS;
}
