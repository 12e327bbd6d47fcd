/* Keeps the newest checkpoints of all members, and finds those that differ (comparison.h).
 *
 * A checkpoint has a value for each of two aspects: a checksum of the results of the entries `first` to `last`, and
 * perhaps a digest of the state after `last`. Each of this node's checkpoints is judged once against each member that
 * reports the same one. A member that knows that its state has diverged is `discredited`. */
#include "comparison.h"

#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <string.h>

/* How long a difference is held back, so that the reports of further members can show the minority. Each member
 * reports at least once a second. */
#define WAIT_NS NS_PER_S

/* Inserts a checkpoint in order, the newest first, and drops the oldest. Reports may be repeated or reordered. */
static void add_checkpoint(struct compared_member *member, const struct dgraft_checkpoint *checkpoint)
{
    struct dgraft_checkpoint *all = member->checkpoints;
    uint32_t slot = 0;
    while (slot < CHECKPOINTS_KEPT && all[slot].last > checkpoint->last) {
        slot++;
    }

    if (slot == CHECKPOINTS_KEPT || checkpoint->last == 0) {
        return; /* it is older than all that are kept, or the member has none yet */
    }
    if (all[slot].last != checkpoint->last) { /* otherwise it replaces that one, and may add a digest */
        memmove(&all[slot + 1], &all[slot], (CHECKPOINTS_KEPT - 1 - slot) * sizeof *all);
    }
    all[slot] = *checkpoint;
}

void dgraft_comparison_add_own(struct comparison *comparison, const struct dgraft_checkpoint *checkpoint)
{
    add_checkpoint(&comparison->own, checkpoint);
}

/* Lets the digests at `last` be compared once more. In an idle cluster, a rebuilt state ends at a checkpoint that was
 * already judged, and no later one follows. */
static void allow_judging_again(struct compared_member *member, dgraft_index last)
{
    if (last != 0 && member->judged[ASPECT_STATES] >= last) {
        member->judged[ASPECT_STATES] = last - 1;
    }
}

/* Forgets a member's digests, because they describe a state that it has replaced. */
static void drop_digests(struct compared_member *member)
{
    for (uint32_t i = 0; i < CHECKPOINTS_KEPT; i++) {
        member->checkpoints[i].has_digest = false;
    }
    allow_judging_again(member, member->checkpoints[0].last);
    member->equal_state_at = 0;
}

/* This node's state was replaced, so the verdicts about it end. A difference of results stays: it is about entries that
 * were applied earlier, and not about the state. */
void dgraft_comparison_drop_own(struct comparison *comparison)
{
    for (uint32_t i = 0; i < DGRAFT_MEMBERS_MAX; i++) {
        allow_judging_again(&comparison->others[i], comparison->own.checkpoints[0].last);
        comparison->others[i].equal_state_at = 0;
    }
    comparison->dropped_through = dgraft_max(comparison->own.checkpoints[0].last, comparison->dropped_through);
    comparison->own = (struct compared_member){.id = 0};
    comparison->differences[ASPECT_STATES] = (struct dgraft_difference){.members = 0};
    comparison->disputes[ASPECT_RESULTS].with = comparison->disputes[ASPECT_STATES].with = 0;
    comparison->confirmed = comparison->outvoted = comparison->results_outvoted = 0;
}

static void end_difference(struct dgraft_difference *difference, dgraft_node_id id)
{
    difference->members &= ~dgraft_node_set_of(id);
    difference->minority &= ~dgraft_node_set_of(id);
    if (difference->members == 0) {
        *difference = (struct dgraft_difference){.members = 0};
    }
}

static void forget_member(struct comparison *comparison, struct compared_member *member)
{
    end_difference(&comparison->differences[ASPECT_RESULTS], member->id);
    end_difference(&comparison->differences[ASPECT_STATES], member->id);
    *member = (struct compared_member){.id = 0};
}

/* It may have another state or program now. A dispute that this node has only from its reminders ends, too: otherwise
 * members that restart in turn would hand it on for ever. */
static void note_restart(struct comparison *comparison, struct compared_member *member)
{
    struct dispute *dispute = &comparison->disputes[ASPECT_RESULTS];
    if (dispute->own.last == 0) {
        dispute->with &= ~dgraft_node_set_of(member->id);
    }
    if (member->contested.last == 0) {
        end_difference(&comparison->differences[ASPECT_RESULTS], member->id);
    }
    end_difference(&comparison->differences[ASPECT_STATES], member->id);
    *member = (struct compared_member){.contested = member->contested, .has_restarted = true};
}

void dgraft_comparison_keep_members(struct comparison *comparison, dgraft_node_set members)
{
    for (uint32_t i = 0; i < DGRAFT_MEMBERS_MAX; i++) {
        if (comparison->others[i].id != 0 && !dgraft_node_set_has(members, comparison->others[i].id)) {
            forget_member(comparison, &comparison->others[i]);
        }
    }
}

/* Returns NULL if the member has no place. The id 0 finds a free one. */
static struct compared_member *find_member(struct comparison *comparison, dgraft_node_id id)
{
    for (uint32_t i = 0; i < DGRAFT_MEMBERS_MAX; i++) {
        if (comparison->others[i].id == id) {
            return &comparison->others[i];
        }
    }
    return NULL;
}

/* Gets a member's value for one of this node's checkpoints. Returns false if it has none that can be compared. Results
 * must cover the same entries, which they do not if one member began the period with a snapshot. Digests are left out
 * if they take long. */
static bool value_at(const struct compared_member *member, const struct dgraft_checkpoint *own,
                     enum comparison_aspect aspect, uint64_t *value)
{
    for (uint32_t i = 0; i < CHECKPOINTS_KEPT && member->checkpoints[i].last >= own->last; i++) {
        const struct dgraft_checkpoint *checkpoint = &member->checkpoints[i];
        if (checkpoint->last == own->last) {
            *value = aspect == ASPECT_RESULTS ? checkpoint->results : checkpoint->digest;
            return aspect == ASPECT_RESULTS ? checkpoint->first == own->first : checkpoint->has_digest;
        }
    }
    return false;
}

/* The same for a verdict, in which contested results count even if the member has restarted. */
static bool vote_at(const struct compared_member *member, const struct dgraft_checkpoint *own,
                    enum comparison_aspect aspect, uint64_t *value)
{
    if (value_at(member, own, aspect, value)) {
        return true;
    }
    *value = member->contested.results;
    return aspect == ASPECT_RESULTS && member->contested.last == own->last && member->contested.first == own->first;
}

/* Returns whether a member has reported this checkpoint before, with another digest: it has rebuilt its state. */
static bool has_other_digest(const struct compared_member *member, const struct dgraft_checkpoint *checkpoint)
{
    uint64_t digest = 0;
    return checkpoint->has_digest && value_at(member, checkpoint, ASPECT_STATES, &digest) &&
           digest != checkpoint->digest;
}

void dgraft_comparison_add_report(struct comparison *comparison, dgraft_node_id id, const struct dgraft_report *report)
{
    struct compared_member *member = find_member(comparison, id);
    const dgraft_node_set before = comparison->discredited;
    if (report->checkpoint.last != 0) { /* an empty checkpoint has `first` 0, too, but says nothing */
        const bool has_diverged = report->checkpoint.first == CHECKPOINT_DISTRUSTED;
        comparison->discredited = has_diverged ? before | dgraft_node_set_of(id) : before & ~dgraft_node_set_of(id);
    }

    const bool is_trusted_again = (before & ~comparison->discredited) != 0;
    if (member != NULL && member->instance != report->instance) {
        note_restart(comparison, member);
    } else if (member != NULL && (is_trusted_again || has_other_digest(member, &report->checkpoint))) {
        drop_digests(member); /* or those of its diverged state would now count as trusted */
    }

    if (member == NULL) {
        member = find_member(comparison, 0);
    }
    if (member != NULL) { /* otherwise former members still have all places, until the next judgement frees them */
        member->id = id;
        member->instance = report->instance;
        add_checkpoint(member, &report->checkpoint);
    }
}

struct reminder dgraft_comparison_reminder(const struct comparison *comparison, dgraft_node_id id)
{
    for (const struct compared_member *member = comparison->others; member < comparison->others + DGRAFT_MEMBERS_MAX;
         member++) {
        if (member->id == id && member->contested.last != 0) {
            const bool is_outvoted = dgraft_node_set_has(comparison->differences[ASPECT_RESULTS].minority, id);
            return (struct reminder){.first = member->contested.first,
                                     .flags = (member->has_restarted ? REMINDER_OF_EARLIER_PROCESS : 0u) |
                                              (is_outvoted ? REMINDER_OF_VERDICT : 0u)};
        }
    }
    return (struct reminder){.first = 0};
}

static void take_void_reminder(struct comparison *comparison, struct compared_member *member, struct reminder reminder)
{
    const bool is_of_earlier_process = (reminder.flags & REMINDER_OF_EARLIER_PROCESS) != 0;
    if (member == NULL || reminder.first != member->contested.first || is_of_earlier_process != member->has_restarted) {
        return; /* it is late, and other results are contested now */
    }

    member->contested = (struct dgraft_checkpoint){.last = 0};
    if (member->has_restarted) {
        end_difference(&comparison->differences[ASPECT_RESULTS], member->id);
    }
}

bool dgraft_comparison_take_reminder(struct comparison *comparison, dgraft_node_id from, struct reminder reminder)
{
    struct dispute *dispute = &comparison->disputes[ASPECT_RESULTS];
    if ((reminder.flags & REMINDER_IS_VOID) != 0) {
        take_void_reminder(comparison, find_member(comparison, from), reminder);
        return false;
    }
    if ((reminder.flags & REMINDER_OF_EARLIER_PROCESS) == 0) {
        return reminder.first <= comparison->dropped_through; /* otherwise this node compares those results itself */
    }
    if (reminder.first == 0 || reminder.first > comparison->kept_through) {
        return true; /* it applies those entries again, or has another member's state */
    }

    if ((reminder.flags & REMINDER_OF_VERDICT) != 0) {
        comparison->results_outvoted = dgraft_max(reminder.first, comparison->results_outvoted);
        dispute->with = 0;
    } else if (dispute->with == 0) {
        *dispute = (struct dispute){.with = dgraft_node_set_of(from), .first = reminder.first};
    } else {
        dispute->with |= dgraft_node_set_of(from);
    }
    return false;
}

/* One aspect of one of this node's checkpoints, and the members that it concerns. */
struct checkpoint_query {
    enum comparison_aspect aspect;
    const struct dgraft_checkpoint *own;
    uint64_t own_value;
    dgraft_node_id self;
    dgraft_node_set members;
};

/* The members that have a value for a query. */
struct answers {
    dgraft_node_set all;
    dgraft_node_set same; /* those with a given value */
};

/* Returns the members, including this node, that have a value for the checkpoint, and those whose value is `wanted`. */
static struct answers answers_with(const struct comparison *comparison, const struct checkpoint_query *query,
                                   uint64_t wanted)
{
    const dgraft_node_set self = dgraft_node_set_of(query->self);
    struct answers answers = {.all = self, .same = query->own_value == wanted ? self : 0};
    for (uint32_t i = 0; i < DGRAFT_MEMBERS_MAX; i++) {
        const struct compared_member *member = &comparison->others[i];
        uint64_t value = 0;
        if (vote_at(member, query->own, query->aspect, &value)) {
            answers.all |= dgraft_node_set_of(member->id);
            answers.same |= value == wanted ? dgraft_node_set_of(member->id) : 0;
        }
    }
    return answers;
}

/* Learners count only if they have a value. Members that know that they have diverged may share a bug, or have copied
 * it from each other, so by themselves they neither outvote nor confirm anybody. */
static bool is_majority(const struct comparison *comparison, const struct checkpoint_query *query,
                        struct answers answers)
{
    const dgraft_node_set asked = (query->members & ~comparison->learners) | answers.all;
    return (answers.same & ~comparison->discredited) != 0 && dgraft_node_set_majority(answers.same, asked);
}

/* Returns the members that differ from a majority; 0 if no majority has the same value. It is enough to try the
 * others' values: if this node alone is a majority, nobody else has a value. */
static dgraft_node_set find_minority(const struct comparison *comparison, const struct checkpoint_query *query)
{
    for (uint32_t i = 0; i < DGRAFT_MEMBERS_MAX; i++) {
        uint64_t value = 0;
        if (vote_at(&comparison->others[i], query->own, query->aspect, &value)) {
            const struct answers answers = answers_with(comparison, query, value);
            if (is_majority(comparison, query, answers)) {
                return answers.all & ~answers.same;
            }
        }
    }
    return 0;
}

static void note_different(struct comparison *comparison, const struct checkpoint_query *query,
                           struct compared_member *member, uint64_t value)
{
    struct dgraft_difference *difference = &comparison->differences[query->aspect];
    if (query->aspect == ASPECT_RESULTS && (member->contested.last == 0 || member->has_restarted)) {
        member->contested =
            (struct dgraft_checkpoint){.first = query->own->first, .last = query->own->last, .results = value};
        member->has_restarted = false;
    }
    if (difference->members == 0) {
        /* The range is that of the first difference. Results cover only their period, but a state may have differed
         * ever since it was last seen to be equal. */
        difference->first = query->aspect == ASPECT_RESULTS ? query->own->first : member->equal_state_at + 1;
        difference->last = query->own->last;
    }
    difference->members |= dgraft_node_set_of(member->id);
}

/* Names the minority, if the checkpoint shows a difference that still holds. The value that completes a majority may
 * arrive last, and be equal to this node's. */
static void update_minority(struct comparison *comparison, const struct checkpoint_query *query)
{
    struct dgraft_difference *difference = &comparison->differences[query->aspect];
    const struct answers answers = answers_with(comparison, query, query->own_value);
    const dgraft_node_set different = answers.all & ~answers.same;
    if ((different & difference->members) == 0) {
        return; /* all agree here, or those that differ have been equal again at a later checkpoint */
    }

    /* Without a majority, an earlier verdict stays unless all members have answered. A member that has been equal again
     * since this checkpoint is not named. */
    const dgraft_node_set minority = find_minority(comparison, query);
    if (minority != 0 || answers.all == query->members) {
        difference->minority = minority & (answers.same | difference->members);
    }
}

/* A majority has this node's value, as `own` shows. An equal digest covers all earlier
 * entries, but equal results cover only their own period. */
static void note_confirmed(struct comparison *comparison, const struct checkpoint_query *query, struct answers own)
{
    const dgraft_index last = query->own->last;
    struct dispute *dispute = &comparison->disputes[query->aspect];
    if (query->aspect == ASPECT_STATES) {
        comparison->confirmed = dgraft_max(last, comparison->confirmed);
    }

    if (last == dispute->own.last || (query->aspect == ASPECT_STATES && last > dispute->own.last)) {
        dispute->with = 0;
    } else if (last > dispute->own.last) {
        dispute->with &= own.same | ~own.all;
    }
}

/* Returns whether the members other than those in `own.same` differ among themselves, too. */
static bool has_third_value(const struct comparison *comparison, const struct checkpoint_query *query,
                            struct answers own)
{
    for (uint32_t i = 0; i < DGRAFT_MEMBERS_MAX; i++) {
        uint64_t value = 0;
        if (value_at(&comparison->others[i], query->own, query->aspect, &value) && value != query->own_value) {
            return (own.same | answers_with(comparison, query, value).same) != own.all;
        }
    }
    return false;
}

/* No value has a majority. Members that an earlier verdict has named, or that are equal again, start no dispute. */
static void note_undecided(struct comparison *comparison, const struct checkpoint_query *query, struct answers own)
{
    const struct dgraft_difference *difference = &comparison->differences[query->aspect];
    struct dispute *dispute = &comparison->disputes[query->aspect];
    const dgraft_node_set different = own.all & ~own.same & difference->members & ~difference->minority;
    if (different == 0 || (query->aspect == ASPECT_STATES && query->own->last < comparison->confirmed)) {
        return;
    }

    if (dispute->with == 0 || dispute->own.last == 0) {
        *dispute = (struct dispute){.with = dispute->with, .first = difference->first, .own = *query->own};
    }
    dispute->with |= different;
    if (query->aspect == ASPECT_RESULTS && has_third_value(comparison, query, own)) {
        comparison->results_are_erratic = true;
    }
}

/* Notes whether a majority has this node's value, or another one, or whether none agrees. */
static void note_verdict(struct comparison *comparison, const struct checkpoint_query *query)
{
    const struct answers own = answers_with(comparison, query, query->own_value);
    dgraft_index *outvoted = query->aspect == ASPECT_STATES ? &comparison->outvoted : &comparison->results_outvoted;

    update_minority(comparison, query);
    if (is_majority(comparison, query, own)) {
        note_confirmed(comparison, query, own);
    } else if (dgraft_node_set_has(find_minority(comparison, query), query->self)) {
        *outvoted = dgraft_max(query->own->last, *outvoted);
        comparison->disputes[query->aspect].with = 0;
    } else {
        note_undecided(comparison, query, own);
    }
}

/* Compares one member's value with this node's, and updates the verdicts. */
static void judge_member(struct comparison *comparison, const struct checkpoint_query *query,
                         struct compared_member *member)
{
    const dgraft_index last = query->own->last;
    uint64_t value = 0;
    if (last <= member->judged[query->aspect] || !value_at(member, query->own, query->aspect, &value)) {
        return; /* this checkpoint or a later one was judged already, or there is nothing to compare yet */
    }

    member->judged[query->aspect] = last;
    comparison->compared = dgraft_max(last, comparison->compared);
    if (value != query->own_value) {
        note_different(comparison, query, member, value);
    } else if (query->aspect == ASPECT_STATES) {
        /* An equal digest ends a difference. Equal results do not: they say nothing about earlier periods. */
        member->equal_state_at = last;
        end_difference(&comparison->differences[ASPECT_STATES], member->id);
        comparison->disputes[ASPECT_STATES].with &= ~dgraft_node_set_of(member->id);
    }
    note_verdict(comparison, query);
}

/* Returns whether a new difference should wait for the members that have no value yet. */
static bool awaits_members(const struct comparison *comparison, const struct checkpoint_query *query)
{
    const struct answers answers = answers_with(comparison, query, query->own_value);
    const dgraft_node_set newly_different =
        answers.all & ~answers.same & ~comparison->differences[query->aspect].members;
    return newly_different != 0 && answers.all != query->members;
}

/* Judges this node's checkpoints from the oldest on, so that a difference gets the range in which it first showed. */
static void judge_aspect(struct comparison *comparison, struct checkpoint_query query, dgraft_time_ns now_ns)
{
    dgraft_time_ns *since_ns = &comparison->waits_since_ns[query.aspect];
    for (uint32_t i = CHECKPOINTS_KEPT; i-- > 0;) {
        query.own = &comparison->own.checkpoints[i];
        if (query.own->last == 0 || !value_at(&comparison->own, query.own, query.aspect, &query.own_value)) {
            continue; /* an unused place, or a checkpoint without a digest */
        }

        /* Each checkpoint waits only once: `own.judged` is the newest one whose wait has run out. */
        if (query.own->last > comparison->own.judged[query.aspect] && awaits_members(comparison, &query)) {
            if (*since_ns == 0) {
                *since_ns = now_ns;
            }
            if (now_ns - *since_ns < WAIT_NS) {
                return; /* later checkpoints wait, too, to keep the order */
            }
            comparison->own.judged[query.aspect] = query.own->last;
        }
        for (uint32_t j = 0; j < DGRAFT_MEMBERS_MAX; j++) {
            judge_member(comparison, &query, &comparison->others[j]);
        }
    }
    *since_ns = 0;
}

/* Ends the disputes that need no verdict any more, and looks for one about results. */
static void review_disputes(struct comparison *comparison, dgraft_node_id self, dgraft_node_set members)
{
    struct dispute *states = &comparison->disputes[ASPECT_STATES];
    struct dispute *results = &comparison->disputes[ASPECT_RESULTS];

    /* Later results say nothing about the disputed ones, and a member that was down reports those late. */
    if (results->with != 0 && results->own.last != 0) {
        const struct dgraft_checkpoint own = results->own;
        note_verdict(
            comparison,
            &(struct checkpoint_query){
                .aspect = ASPECT_RESULTS, .own = &own, .own_value = own.results, .self = self, .members = members});
    }

    const dgraft_node_set trusted_voters = members & ~comparison->learners & ~comparison->discredited;
    states->with &= trusted_voters;
    results->with &= trusted_voters;

    /* Digests decide if they show the difference, too. They also do if the results depend on more than the state, as
     * unset bytes do: no majority would ever agree on those. */
    const bool only_digests_decide = comparison->results_are_erratic && comparison->confirmed != 0;
    const dgraft_node_set by_digest = only_digests_decide ? members : comparison->differences[ASPECT_STATES].members;
    results->with &= ~by_digest;

    /* A digest shows the difference again after a restart, and a member that has diverged has stored that. */
    const dgraft_node_set settled =
        dgraft_node_set_has(comparison->discredited, self) ? members : by_digest | comparison->discredited;
    for (uint32_t i = 0; i < DGRAFT_MEMBERS_MAX; i++) {
        if (comparison->others[i].id != 0 && dgraft_node_set_has(settled, comparison->others[i].id)) {
            comparison->others[i].contested = (struct dgraft_checkpoint){.last = 0};
        }
    }
}

void dgraft_comparison_judge(struct comparison *comparison, dgraft_node_id self, dgraft_node_set members,
                             dgraft_time_ns now_ns)
{
    judge_aspect(comparison, (struct checkpoint_query){.aspect = ASPECT_RESULTS, .self = self, .members = members},
                 now_ns);
    judge_aspect(comparison, (struct checkpoint_query){.aspect = ASPECT_STATES, .self = self, .members = members},
                 now_ns);
    review_disputes(comparison, self, members);
}

enum comparison_aspect dgraft_comparison_disputed(const struct comparison *comparison)
{
    const struct dispute *states = &comparison->disputes[ASPECT_STATES];
    const struct dispute *results = &comparison->disputes[ASPECT_RESULTS];
    if (states->with != 0 && (results->with == 0 || states->first <= results->first)) {
        return ASPECT_STATES;
    }
    return results->with != 0 ? ASPECT_RESULTS : ASPECT_TOTAL;
}
