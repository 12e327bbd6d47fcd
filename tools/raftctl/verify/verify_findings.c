/* Describes what the comparison of logs has found about a range of entries, and what to do about it. */
#include "tools/raftctl/common/point_options.h"
#include "verify_merge.h"
#include "wire/advice/words.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* What to do about entries that some nodes lack. Each entry has one of these, whichever finding is about it. */
static const char *fetch_remedy(void)
{
    return dgraft_sentence("start it together with all others, and it fetches them. Keep the directories that hold "
                           "them unchanged until then. If the node asks for its address, name it with %s",
                           dgraft_words()->listen);
}

static const char *rescue_remedy(void)
{
    return dgraft_sentence("start none of the nodes: those that can vote would elect a leader without these entries, "
                           "or none. Copy the directories that hold them, and make a new cluster of one: %s",
                           dgraft_words()->rescue);
}

static const char *sides_remedy(void)
{
    return dgraft_sentence("start none of the nodes, and keep all directories and flight records. If some of them were "
                           "set back to older copies, each side holds confirmed writes that the other lacks: compare "
                           "them with %s, and make a new cluster of the better one: %s. If nobody did that, report it",
                           dgraft_words()->show_data, dgraft_words()->rescue);
}

/* "entry 5", or "entries 5 to 9". */
static const char *stretch(const struct run *run, char text[64])
{
    if (run->first == run->last) {
        (void)snprintf(text, 64, "entry %" PRIu64, run->first);
    } else {
        (void)snprintf(text, 64, "entries %" PRIu64 " to %" PRIu64, run->first, run->last);
    }
    return text;
}

static struct verify_finding finding_of(enum verify_kind kind, const struct run *run)
{
    return (struct verify_finding){.kind = kind,
                                   .severity = DGRAFT_SEVERITY_DAMAGE,
                                   .of = run->of,
                                   .holders = run->holders,
                                   .first = run->first,
                                   .last = run->last};
}

/* Returns the remedy for entries that none of the directories holds. */
static const char *nowhere(const struct merge *merge)
{
    return merge->absent != 0 ? "name the directories of the other nodes: one of them may hold it"
                              : "keep every directory as it is, and look for a disk that held it";
}

void verify_report_repair(struct merge *merge, const struct run *run)
{
    char who[128];
    char from[256];
    char what[64];

    (void)verify_names(merge->report, run->of, who, sizeof(who));
    (void)verify_names(merge->report, run->holders, from, sizeof(from));
    const char *remedy = merge->contradicted ? sides_remedy() : run->stuck ? rescue_remedy() : fetch_remedy();
    if (run->holders == 0) {
        verify_tell(merge->report, finding_of(VERIFY_REPAIR, run), nowhere(merge),
                    "%s has lost %s, and none of these directories has an intact copy", who, stretch(run, what));
    } else if (run->whole) {
        verify_tell(merge->report, finding_of(VERIFY_REPAIR, run), remedy,
                    "%s has lost %s; a snapshot of %s stands for it", who, stretch(run, what), from);
    } else {
        verify_tell(merge->report, finding_of(VERIFY_REPAIR, run), remedy, "%s has lost %s; intact on %s", who,
                    stretch(run, what), from);
    }
}

void verify_report_differ(struct merge *merge, const struct run *run)
{
    char who[256];
    char what[64];
    (void)verify_names(merge->report, run->of, who, sizeof(who));
    verify_tell(merge->report, finding_of(VERIFY_DIFFER, run), sides_remedy(),
                "%s: the copies on %s have the same term, but different bytes", stretch(run, what), who);
}

void verify_report_committed(struct merge *merge, const struct run *run)
{
    char who[256];
    char what[64];
    (void)verify_names(merge->report, run->of, who, sizeof(who));
    verify_tell(merge->report, finding_of(VERIFY_COMMITTED, run), sides_remedy(),
                "%s: the committed copies on %s have different terms", stretch(run, what), who);
}

void verify_report_covered(struct merge *merge, const struct run *run)
{
    char who[256];
    char what[64];
    (void)verify_names(merge->report, run->holders, who, sizeof(who));
    struct verify_finding finding = finding_of(run->whole ? VERIFY_UNSHOWN : VERIFY_UNCOVERED, run);
    if (run->whole) {
        finding.severity = DGRAFT_SEVERITY_NOTE;
        verify_tell(merge->report, finding, "name the directories of all members",
                    "whether a majority holds %s cannot be seen: it is intact on %s", stretch(run, what), who);
    } else {
        verify_tell(merge->report, finding,
                    run->holders == 0     ? nowhere(merge)
                    : merge->contradicted ? sides_remedy()
                    : run->stuck          ? rescue_remedy()
                                          : "start all nodes together: those that lack it fetch it",
                    "no majority holds %s, which is committed: intact on %s", stretch(run, what), who);
    }
}

void verify_report_parted(struct merge *merge, const struct run *run)
{
    char who[128];
    verify_tell(merge->report, finding_of(VERIFY_PARTED, run), sides_remedy(),
                "the logs of %s differ at index %" PRIu64 " and agree again at %" PRIu64,
                verify_names(merge->report, run->of, who, sizeof(who)), run->first, run->last);
}

void verify_describe_fork(const struct merge *merge, struct fork *fork)
{
    verify_set left = fork->of;
    for (unsigned i = 0; left != 0; i++) {
        const struct dgraft_record *record = &merge->steps[i].record;
        const size_t used = strlen(fork->sides);
        verify_set side = 0;
        char who[128];
        char entry[POINT_TEXT_BYTES];
        if ((left >> i & 1) == 0) {
            continue;
        }
        for (unsigned k = i; k < merge->report->count; k++) {
            side |=
                (left >> k & 1) != 0 && verify_same_entry(&merge->steps[i], &merge->steps[k]) ? UINT64_C(1) << k : 0;
        }
        left &= ~side;
        (void)snprintf(fork->sides + used, sizeof fork->sides - used, "%s%s of term %" PRIu64 " on %s",
                       used == 0 ? "" : "; ", point_text(fork->index, record->log_time_ns, entry), record->entry.term,
                       verify_names(merge->report, side, who, sizeof who));
    }
}

void verify_report_fork(struct merge *merge, const struct fork *fork)
{
    const struct verify_finding finding = {.kind = VERIFY_FORK,
                                           .severity = DGRAFT_SEVERITY_NOTE,
                                           .of = fork->of,
                                           .first = fork->index,
                                           .last = fork->index};
    verify_tell(merge->report, finding,
                merge->contradicted ? sides_remedy() : "nothing: the leader replaces entries that were never committed",
                "the logs part at entry %" PRIu64 "%s: %s", fork->index,
                fork->exact ? "" : ", or at an earlier one that cannot be compared", fork->sides);
}

void verify_report_lost_end(struct merge *merge, const struct run *run)
{
    char who[128];
    verify_tell(merge->report, finding_of(VERIFY_REPAIR, run),
                "keep the directory as it is, and those of the other nodes, which may hold these entries",
                "%s has lost its log's end: it may have held entries from %" PRIu64 " on",
                verify_names(merge->report, run->of, who, sizeof(who)), run->first);
}
