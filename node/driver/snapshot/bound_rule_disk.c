/* Computes how far the log of a state on a disk may grow (bound_rule.h). */
#include "bound_rule.h"

#include "wire/posix/min_max.h"

/* Returns how long the log could be beside the state and two snapshots, if the volume had no other files. The rest of
 * the last segment and the prepared one do not count as log. */
static uint64_t longest_log(const struct bound_facts *facts, uint64_t snapshot_bytes)
{
    const uint64_t taken = facts->stored_bytes + snapshot_bytes + facts->state_bytes + 2 * facts->segment_bytes;
    return dgraft_sub_or_zero(facts->volume_bytes, taken);
}

/* Returns whether waiting would not help. Commands then go on, because only they can shrink the state. */
static bool is_hopeless(const struct bound_facts *facts)
{
    const uint64_t shortest_log = dgraft_max(facts->volume_bytes / 16, 4 * facts->segment_bytes);
    if (longest_log(facts, facts->state_bytes) < shortest_log) {
        return true; /* the state is too large */
    }
    return facts->end - facts->after_snapshot > longest_log(facts, facts->snapshot_bytes);
}

/* The first half of the margin is lent to what reads need: the entries that were under way, elections, and the
 * program's small commands. The second is for the file system's own data, and for a leader's snapshot of a state that
 * has grown to the manual's eighth of the volume. */
static uint64_t wanted_margin(const struct bound_facts *facts)
{
    return 2 * (facts->volume_bytes / 16 + dgraft_sub_or_zero(facts->volume_bytes / 8, facts->state_bytes));
}

/* A member that stops within a large transaction must save its staged parts, too. The log leaves room for that only
 * from what it has beyond twice the state, or such transactions would fail on every tight volume. */
static uint64_t room_for_staged(const struct bound_facts *facts, uint64_t share)
{
    const uint64_t surplus = dgraft_sub_or_zero(share, 2 * facts->state_bytes);
    return dgraft_min(2 * facts->staged_bytes, dgraft_min(surplus, share / 2));
}

/* An entry that is not applied yet may still add its size to the state, and to the next snapshot. */
static uint64_t allow_for_growth(const struct bound_facts *facts, uint64_t end)
{
    if (facts->end >= end) {
        const bool is_stuck =
            facts->needs_entry && facts->after_applied <= facts->begin; /* no snapshot frees any log */
        return is_stuck ? facts->end + 1 : end;
    }

    const uint64_t room = (dgraft_sub_or_zero(end - facts->end, 2 * facts->unapplied_bytes) + 2) / 3;
    return facts->end + (facts->needs_entry ? dgraft_max(room, 1) : room);
}

/* The invariant: the next snapshot fits as soon as the volume has no other files. An entry is taken only while
 *
 *     stored state + newest snapshot + all of the log + next snapshot + margin < volume
 *
 * The free space is no part of this, because temporary files of the program come and go. */
struct bound_verdict dgraft_bound_decide_on_disk(const struct bound_facts *facts)
{
    if (facts->stored_bytes == 0 || facts->volume_bytes == 0) {
        return (struct bound_verdict){.end = 0};
    }
    if (is_hopeless(facts)) {
        return (struct bound_verdict){.tail_bytes_max = facts->segment_bytes / 8};
    }

    const uint64_t longest = longest_log(facts, facts->snapshot_bytes);
    const uint64_t margin = dgraft_min(wanted_margin(facts), longest / 3);
    const uint64_t share = longest - margin - room_for_staged(facts, longest - margin);
    const uint64_t small_end = facts->begin + share + margin / 2;
    struct bound_verdict verdict = {.end = allow_for_growth(facts, facts->begin + share),
                                    .earlier_terms_end = allow_for_growth(facts, small_end),
                                    .small_end = small_end,
                                    .reserve_bytes = facts->state_bytes,
                                    .margin_bytes = 2 * facts->segment_bytes,
                                    .tail_bytes_max = share / 4 + 1};

    /* Commands wait for a snapshot that is coming. If none is, the program is told to refuse them. */
    if (facts->last_save != SAVE_STORED || facts->streams_backup) {
        verdict.notice_end = facts->begin + share;
        verdict.end = verdict.earlier_terms_end;
    }

    /* The awaited commit may need an entry here. The state has grown by the unapplied ones before the start. */
    if (facts->awaits_commit) {
        verdict.end = verdict.earlier_terms_end = facts->begin + share + margin / 4 * 3;
    }

    /* If the staged parts leave no room for a snapshot, only the entry that commits or drops them helps. */
    const bool parts_fit = facts->end - facts->after_snapshot + 2 * facts->staged_bytes <= longest;
    if (verdict.notice_end != 0 && facts->needs_entry && !parts_fit) {
        verdict.end = dgraft_max(verdict.end, facts->end + 1);
    }

    /* The snapshot begins while there is room for the commands that arrive during it, and between large
     * transactions if it can. */
    const uint64_t headroom = dgraft_min(share / 3, facts->state_bytes / 2 + 4 * facts->segment_bytes);
    verdict.is_full = facts->end - facts->begin >= share;
    dgraft_bound_decide_due(facts, facts->staged_bytes == 0 ? share - headroom : UINT64_MAX, &verdict);
    return verdict;
}
