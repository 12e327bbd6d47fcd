/* Decides which stage is the slowest (slow.h). The first of these that fits counts:
 *
 *   1. a full log that waits for a snapshot
 *   2. callbacks that together fill half of a member's time
 *   3. loss, if commits take far longer than syncs and round trips explain; bandwidth, if the commands are bulk
 *   4. the longest sync, round trip or callback that a call waits for; a round trip that varies widely is loss, too
 *   5. SQLite's write token
 *
 * A member that does not get to run lengthens every stage that it measures or takes part in. So it replaces the result
 * of 2 to 5, unless that stage is far longer than its pauses.
 *
 * Only members that calls wait for are blamed: the leader, followers that a majority needs, and members with calls of
 * their own. */
#include "slow.h"

#define QUICK_S    0.01 /* no stage below this is named */
#define BUSY_SHARE 0.5

#define SAVING_SHARE 0.2  /* a second of the interval */
#define STUCK_SHARE  0.35 /* a member counts as stuck after two seconds, which is a little more of the interval */

/* An entry may wait for the previous sync before its own, and a busy machine adds some milliseconds. */
#define LOSS_TIMES    3
#define LOSS_MARGIN_S 0.015

/* The longest stage explains the latency only if it takes at least this part of it. Otherwise callbacks do, if they take
 * the second part of the leader's time. */
#define EXPLAINING_PART  0.2
#define NOTICEABLE_SHARE 0.1

#define VARYING_TIMES   2 /* the mean round trip, compared with the bound on the quickest */
#define SUCCESSOR_TIMES 5 /* how much quicker its syncs must be */

/* A member is starved if it does not get to run for this part of the time. A sync or a round trip wakes several threads
 * in turn, so it may take so many pauses. */
#define STARVED_SHARE 0.2
#define PAUSE_TIMES   4

/* Commands are bulk if they are this large on average, or if the second amount is in flight. */
#define LARGE_BYTES     8000
#define IN_FLIGHT_BYTES 250000

/* The voters besides the leader that answer it, the quickest first. */
struct followers {
    unsigned count;
    unsigned needed; /* for a majority with the leader */
    const struct slow_member *items[DGRAFT_MEMBERS_MAX];
};

static double larger(double a, double b)
{
    return a > b ? a : b;
}

static double smaller(double a, double b)
{
    return a < b ? a : b;
}

static double path_s(const struct slow_member *follower)
{
    return larger(follower->sync_s, 0) + larger(follower->round_trip_s, 0);
}

static struct followers rank_followers(const struct slow_figures *figures)
{
    struct followers followers = {.count = 0};
    unsigned voters = 0;
    for (const struct slow_member *member = figures->members; member < figures->members + figures->count; member++) {
        voters += member->votes;
        if (!member->votes || member->round_trip_s < 0) {
            continue;
        }

        unsigned at = followers.count++;
        for (; at > 0 && path_s(followers.items[at - 1]) > path_s(member); at--) {
            followers.items[at] = followers.items[at - 1];
        }
        followers.items[at] = member;
    }
    followers.needed = voters / 2;
    return followers;
}

/* Returns the slowest follower of the quickest majority; NULL: none is needed, or there is no majority. */
static const struct slow_member *last_needed(const struct followers *followers)
{
    return followers->needed > 0 && followers->needed <= followers->count ? followers->items[followers->needed - 1]
                                                                          : NULL;
}

static double busy_share(const struct slow_member *member)
{
    double share = member->is_stuck ? 1 : 0;
    for (enum slow_callback callback = 0; callback < SLOW_CALLBACKS; callback++) {
        share += larger(member->shares[callback], 0);
    }
    return share;
}

static bool is_held_up(const struct slow_member *member)
{
    return member->waits_for_snapshot || busy_share(member) >= BUSY_SHARE;
}

static bool is_starved(const struct slow_member *member)
{
    return member->late_share >= STARVED_SHARE;
}

/* Returns whether calls wait for a member that is held up or starved. */
static bool delays_calls(const struct slow_figures *figures, const struct followers *followers,
                         const struct slow_member *member)
{
    unsigned unhindered = 0;
    for (unsigned i = 0; i < followers->count; i++) {
        unhindered += !is_held_up(followers->items[i]) && !is_starved(followers->items[i]);
    }
    return member->id == figures->leader || member->has_calls || (member->votes && unhindered < followers->needed);
}

static struct slow_verdict blame_callbacks(const struct slow_member *member)
{
    struct slow_verdict verdict = {.stage = SLOW_STAGE_CALLBACK, .member = member->id, .callback = SLOW_CALLBACKS};
    /* A save and the wait for a loop count while they last, but other callbacks only when they return. */
    const double under_way = larger(member->shares[SLOW_SAVE], 0) + larger(member->shares[SLOW_DISPATCH], 0);
    const bool is_unknown = member->is_stuck && under_way < STUCK_SHARE;
    for (enum slow_callback callback = 0; callback < SLOW_CALLBACKS && !is_unknown; callback++) {
        if (member->shares[callback] > verdict.share) {
            verdict.callback = callback;
            verdict.share = member->shares[callback];
        }
    }
    return verdict;
}

/* Returns the member that is held up worst, of those that delay calls; NULL: none. The leader wins a tie. */
static const struct slow_member *find_held_up(const struct slow_figures *figures, const struct followers *followers)
{
    const struct slow_member *worst = NULL;
    unsigned worst_rank = 0;
    for (const struct slow_member *member = figures->members; member < figures->members + figures->count; member++) {
        const unsigned rank = 1u + (member->id == figures->leader) + 2u * member->waits_for_snapshot;
        if (is_held_up(member) && delays_calls(figures, followers, member) && rank > worst_rank) {
            worst = member;
            worst_rank = rank;
        }
    }
    return worst;
}

static void consider(struct slow_verdict *longest, struct slow_verdict other)
{
    if (other.time_s > longest->time_s) {
        *longest = other;
    }
}

/* One late heartbeat can raise the mean round trip, so quick commits overrule it. */
static void consider_path(struct slow_verdict *longest, const struct slow_figures *figures,
                          const struct slow_member *member)
{
    consider(longest, (struct slow_verdict){SLOW_STAGE_DISK, member->id, SLOW_CALLBACKS, .time_s = member->sync_s});
    if (member->has_calls || figures->commit_s < 0 || figures->commit_s >= QUICK_S) {
        consider(longest,
                 (struct slow_verdict){SLOW_STAGE_NETWORK, member->id, SLOW_CALLBACKS, .time_s = member->round_trip_s});
    }
}

static struct slow_verdict find_longest_stage(const struct slow_figures *figures, const struct followers *followers)
{
    struct slow_verdict longest = {.stage = SLOW_STAGE_QUICK, .callback = SLOW_CALLBACKS, .time_s = QUICK_S};
    if (last_needed(followers) != NULL) {
        consider_path(&longest, figures, last_needed(followers));
    }

    for (const struct slow_member *member = figures->members; member < figures->members + figures->count; member++) {
        if (member->id != figures->leader && !member->has_calls) {
            continue;
        }
        consider_path(&longest, figures, member);
        for (enum slow_callback callback = 0; callback < SLOW_CALLBACKS; callback++) {
            consider(&longest, (struct slow_verdict){SLOW_STAGE_CALLBACK, member->id, callback,
                                                     .time_s = member->call_s[callback]});
        }
    }
    return longest;
}

/* A new leader needs a majority of quick members, too, and the old leader is not quick. */
static dgraft_node_id find_successor(const struct slow_member *leader, const struct followers *followers)
{
    dgraft_node_id successor = 0;
    unsigned quick = 0;
    for (unsigned i = 0; i < followers->count; i++) {
        const struct slow_member *follower = followers->items[i];
        if (follower->is_healthy && !is_held_up(follower) && !is_starved(follower) && follower->sync_s >= 0 &&
            SUCCESSOR_TIMES * path_s(follower) <= leader->sync_s) {
            successor = successor != 0 ? successor : follower->id;
            quick++;
        }
    }
    return quick > followers->needed ? successor : 0;
}

static bool suffers_loss(const struct slow_figures *figures, const struct slow_member *leader,
                         const struct followers *followers)
{
    const struct slow_member *follower = last_needed(followers);
    for (unsigned i = 0; i < followers->count; i++) {
        if (followers->items[i]->sync_s < SLOW_NONE) {
            return false; /* its disk may explain them */
        }
    }
    return follower != NULL &&
           figures->commit_s > LOSS_TIMES * larger(path_s(follower), leader->sync_s) + LOSS_MARGIN_S;
}

/* Distance lengthens every round trip. Loss and queues lengthen only some. */
static bool varies_widely(const struct slow_member *follower)
{
    return follower->quickest_s > 0 && follower->round_trip_s > VARYING_TIMES * follower->quickest_s;
}

static struct slow_verdict judge_stages(const struct slow_figures *figures, const struct followers *followers)
{
    const struct slow_member *leader = slow_member_of(figures, figures->leader);
    const struct slow_member *held_up = find_held_up(figures, followers);
    struct slow_verdict verdict = {.stage = SLOW_STAGE_UNKNOWN, .callback = SLOW_CALLBACKS};
    if (leader == NULL || figures->entries < 0) {
        return verdict;
    }
    if (held_up != NULL && held_up->waits_for_snapshot) {
        verdict.stage = SLOW_STAGE_SNAPSHOT;
        verdict.member = held_up->id;
        return verdict;
    }
    if (held_up != NULL) {
        return blame_callbacks(held_up);
    }
    if (suffers_loss(figures, leader, followers)) {
        verdict.stage = SLOW_STAGE_LOSS;
        verdict.time_s = figures->commit_s;
        return verdict;
    }

    struct slow_verdict longest = find_longest_stage(figures, followers);
    if (longest.stage == SLOW_STAGE_QUICK && leader->shares[SLOW_SAVE] >= SAVING_SHARE) {
        return blame_callbacks(leader); /* the calls that wait for it have not been timed yet */
    }

    const double latency_s = larger(figures->commit_s, figures->applied_s);
    if (longest.stage != SLOW_STAGE_CALLBACK && figures->entries < 1 && !figures->entries_wait) {
        verdict = longest.stage == SLOW_STAGE_NETWORK ? longest : verdict; /* reads wait for it */
        verdict.stage = SLOW_STAGE_IDLE;
        return verdict;
    }
    if (longest.stage == SLOW_STAGE_NETWORK && varies_widely(slow_member_of(figures, longest.member))) {
        longest.stage = SLOW_STAGE_LOSS;
        return longest;
    }
    if (longest.stage != SLOW_STAGE_QUICK && longest.time_s >= EXPLAINING_PART * latency_s) {
        const bool is_leaders_disk = longest.stage == SLOW_STAGE_DISK && longest.member == leader->id;
        longest.successor = is_leaders_disk ? find_successor(leader, followers) : 0;
        return longest;
    }
    if (latency_s >= QUICK_S && busy_share(leader) >= NOTICEABLE_SHARE) {
        return blame_callbacks(leader);
    }

    verdict.stage = latency_s >= QUICK_S || figures->entries < 1 ? SLOW_STAGE_UNEXPLAINED : SLOW_STAGE_QUICK;
    return verdict;
}

/* Returns whether a starved member's pauses can account for the stage that seems slowest. */
static bool explains(const struct slow_member *starved, const struct slow_verdict *verdict)
{
    const bool is_severe = starved->late_share >= BUSY_SHARE;
    if (verdict->stage == SLOW_STAGE_UNKNOWN || verdict->stage == SLOW_STAGE_SNAPSHOT) {
        return false;
    }
    if (verdict->stage == SLOW_STAGE_CALLBACK && verdict->time_s <= 0) { /* it is named for its share */
        return verdict->member == starved->id && starved->late_share >= BUSY_SHARE * smaller(busy_share(starved), 1);
    }
    if (verdict->stage == SLOW_STAGE_IDLE || verdict->stage == SLOW_STAGE_QUICK) {
        return is_severe || starved->pause_s > QUICK_S; /* no stage includes a request's wait in the socket */
    }
    if (verdict->time_s <= PAUSE_TIMES * starved->pause_s) {
        return true;
    }

    /* A sync or a callback is timed by itself, but a round trip or a commit also waits behind the member's other work. */
    return is_severe && verdict->stage != SLOW_STAGE_DISK && verdict->stage != SLOW_STAGE_CALLBACK;
}

/* Returns the most starved of the members that delay calls; NULL: none. */
static const struct slow_member *find_starved(const struct slow_figures *figures, const struct followers *followers)
{
    const struct slow_member *worst = NULL;
    for (const struct slow_member *member = figures->members; member < figures->members + figures->count; member++) {
        const bool matters = delays_calls(figures, followers, member) || member == last_needed(followers);
        if (matters && is_starved(member) && (worst == NULL || member->late_share > worst->late_share)) {
            worst = member;
        }
    }
    return worst;
}

bool slow_sends_bulk(const struct slow_figures *figures)
{
    const struct followers followers = rank_followers(figures);
    if (last_needed(&followers) == NULL) {
        return false;
    }
    if (figures->entries < 1) {
        return figures->uncommitted_bytes >= LARGE_BYTES; /* one command may take longer than the interval */
    }

    const double in_flight = figures->bytes / figures->seconds * figures->commit_s; /* Little's law */
    return figures->bytes >= LARGE_BYTES * figures->entries ||
           larger(in_flight, figures->uncommitted_bytes) >= IN_FLIGHT_BYTES;
}

/* Replaces a stage that is only a symptom by its cause. */
static struct slow_verdict find_cause(const struct slow_figures *figures)
{
    const struct followers followers = rank_followers(figures);
    struct slow_verdict verdict = judge_stages(figures, &followers);
    const struct slow_member *starved = find_starved(figures, &followers);
    if (starved != NULL && explains(starved, &verdict)) {
        return (struct slow_verdict){SLOW_STAGE_PROCESSOR, starved->id, SLOW_CALLBACKS, .starved = starved->id};
    }
    if (starved != NULL && (starved->pause_s >= QUICK_S || starved->late_share >= BUSY_SHARE)) {
        verdict.starved = starved->id;
    }

    /* A heartbeat is small, so the time that large commands take on a link shows in no round trip. */
    const bool lacks_cause = verdict.stage == SLOW_STAGE_LOSS || verdict.stage == SLOW_STAGE_UNEXPLAINED;
    if (lacks_cause && slow_sends_bulk(figures)) {
        verdict.stage = SLOW_STAGE_BANDWIDTH;
        verdict.member = 0;
        verdict.time_s = figures->commit_s;
    }
    return verdict;
}

struct slow_verdict slow_judge(const struct slow_figures *figures)
{
    struct slow_verdict verdict = find_cause(figures);
    const struct slow_member *most_waiting = NULL;
    for (const struct slow_member *member = figures->members; member < figures->members + figures->count; member++) {
        if (member->token_share >= BUSY_SHARE) {
            verdict.token_waits |= dgraft_node_set_of(member->id);
            if (most_waiting == NULL || member->token_share > most_waiting->token_share) {
                most_waiting = member;
            }
        }
        if (member->shares[SLOW_QUERY] < SLOW_NONE) {
            verdict.unmeasured |= dgraft_node_set_of(member->id);
        }
    }

    const bool has_cause =
        verdict.stage != SLOW_STAGE_UNKNOWN && verdict.stage != SLOW_STAGE_IDLE && verdict.stage != SLOW_STAGE_QUICK;
    if (most_waiting != NULL && !has_cause) {
        verdict.stage = SLOW_STAGE_TOKEN;
        verdict.member = most_waiting->id;
    }
    return verdict;
}
