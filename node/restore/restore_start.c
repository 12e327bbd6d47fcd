/* Chooses the index and the term that a restored member begins with (restore_finish.h).
 *
 * The files do not show how far their cluster went on, or what later restores have given out. So by default a voter
 * begins at the index of the present time. Members are restored at different moments, and so begin at different
 * indexes. The one that is furthest leads first, and sends its snapshot to the others (peers_candidacy.c). */
#include "node/state/skipped_indexes.h"
#include "restore_finish.h"

#include <inttypes.h>
#include <stdio.h>

/* A copied log may end with a no-op after the old end, and the first start skips from there (driver_skip.c). */
#define SKIP_MIN 2u

/* Returns how many indexes are skipped without a clock. */
static uint64_t fixed_skip(const struct dgraft_restore *what)
{
    if (what->continues.position.index == 0 || what->skip == DGRAFT_RESTORE_SKIP_NONE) {
        return 0;
    }
    return what->skip != 0 ? what->skip : DGRAFT_RESTORE_SKIP_DEFAULT;
}

struct dgraft_log_point dgraft_restore_end(const struct dgraft_restore *what)
{
    struct dgraft_log_point point = {{1, 1}, 0}; /* the initial membership */
    if (what->continues.position.index != 0) {
        dgraft_log_point_raise(&point, what->continues.position, what->continues.log_time_ns);
    }
    return point;
}

/* The term also grows with the index, because the source may be a restored member that never ran. Its log then lacks
 * the terms that its own restore has skipped. */
static struct dgraft_position skip_after(struct dgraft_position end, uint64_t skip)
{
    const dgraft_index index = end.index + skip;
    return skip == 0 ? end
                     : (struct dgraft_position){
                           index, dgraft_max(end.term + terms_for_indexes(skip), index / INDEXES_PER_TERM)};
}

struct dgraft_position dgraft_restore_fixed_start(const struct dgraft_restore *what)
{
    return skip_after(dgraft_restore_end(what).position, fixed_skip(what));
}

/* Returns none if the list cannot be parsed. That is refused when the directory is made. */
static dgraft_node_set voters_of(const struct dgraft_restore *what)
{
    struct dgraft_members members;
    char why[DGRAFT_WHY_BYTES];
    dgraft_node_set voters = 0;
    if (what->members == NULL || dgraft_members_parse(what->members, &members, why, sizeof why) != DGRAFT_OK) {
        return 0;
    }

    for (uint32_t i = 0; i < members.count; i++) {
        voters |= (members.items[i].roles & DGRAFT_MEMBER_LEARNER) == 0 ? dgraft_node_set_of(members.items[i].id) : 0;
    }
    return voters;
}

/* If the clock is ahead of the files, nothing is added to it. Otherwise a restore soon after this one would not begin
 * later. */
static struct dgraft_position start_of_voter(struct dgraft_position end, dgraft_index now)
{
    struct dgraft_position start = skip_after(end, DGRAFT_RESTORE_SKIP_DEFAULT);
    if (now > end.index + SKIP_MIN) {
        start.index = now;
        start.term = now / INDEXES_PER_TERM > end.term ? now / INDEXES_PER_TERM : start.term;
    }
    return start;
}

struct restore_start dgraft_restore_start(const struct node_system *system, const struct dgraft_restore *what,
                                          struct dgraft_position used)
{
    struct dgraft_log_point end = dgraft_restore_end(what);
    struct restore_start start = {.position = dgraft_restore_fixed_start(what),
                                  .now = index_of_time(system->wall_ns(system->context))};
    if (what->skip != 0 || what->continues.position.index == 0) {
        return start;
    }

    /* A learner cannot lead, so nobody could if it were the furthest. */
    const dgraft_node_set voters = voters_of(what);
    start.awaits_voters = !dgraft_node_id_valid(what->node) || !dgraft_node_set_has(voters, what->node);
    if (start.awaits_voters) {
        start.position = skip_after(end.position, SKIP_MIN);
        return start;
    }

    dgraft_log_point_raise(&end, used, 0);
    start.position = start_of_voter(end.position, start.now);
    start.written = index_of_time(end.log_time_ns);
    start.may_be_ahead = dgraft_node_set_count(voters) > 1;
    return start;
}

const char *dgraft_restore_describe_start(const struct restore_start *start, const char *option,
                                          char text[RESTORE_START_TEXT_BYTES])
{
    const struct dgraft_position position = start->position;
    if (start->awaits_voters) {
        return "this learner gets its first index from the voters";
    }

    int used =
        snprintf(text, RESTORE_START_TEXT_BYTES, "the new cluster continues after index %" PRIu64 " and term %" PRIu64,
                 position.index, position.term);
    if (start->written > start->now + CLOCK_ERROR_INDEXES) {
        used += snprintf(text + used, RESTORE_START_TEXT_BYTES - (size_t)used,
                         ". WARNING: this machine's clock is before the time of the files' last entry. If the clock is "
                         "wrong, fencing tokens may fall: set it, and restore again");
    }

    /* The next source may end at any index, so the skip alone must lead beyond this one. */
    if (position.index > start->now) {
        (void)snprintf(text + used, RESTORE_START_TEXT_BYTES - (size_t)used,
                       ". Until the clock has caught up with that index, a restore from an earlier cluster's files "
                       "needs %s%" PRIu64,
                       option, position.index + DGRAFT_RESTORE_SKIP_DEFAULT);
    }
    return text;
}
