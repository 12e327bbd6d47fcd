/* Beside the windows stands a list of all that came. */
#include "wire/sealing/replays.h"

#include <criterion/criterion.h>
#include <string.h>

static struct dgraft_replays replays;

static bool note(uint8_t sender, uint64_t count)
{
    uint8_t start[16] = {sender, 1};
    return dgraft_replays_note(&replays, start, count) == DGRAFT_ACCEPT;
}

Test(replays, are_refused_also_the_first_and_the_last_number)
{
    cr_assert(note(1, 0));
    cr_assert_not(note(1, 0));
    cr_assert(note(1, UINT64_MAX));
    cr_assert_not(note(1, UINT64_MAX));
    cr_assert_not(note(1, 0), "further behind than anybody remembers");
    cr_assert(note(2, 0), "another sender");
}

Test(replays, takes_what_was_overtaken_and_refuses_what_may_have_come)
{
    cr_assert(note(1, 5000));
    cr_assert(note(1, 5000 - REPLAYS_WINDOW + 1));
    cr_assert_not(note(1, 5000 - REPLAYS_WINDOW));
    cr_assert(note(1, 5001));
    cr_assert_not(note(1, 5001 - REPLAYS_WINDOW));
}

#define SENDERS 3u
#define NUMBERS 40000u

/* Numbers jump ahead and fall back at random, up to three windows far. */
Test(replays, agrees_with_a_list_of_all_that_came)
{
    static bool came[SENDERS][NUMBERS];
    uint64_t newest[SENDERS] = {0};
    bool any[SENDERS] = {false};
    uint64_t random = 88172645463325252u;
    unsigned fresh = 0;
    for (unsigned i = 0; i < 300000; i++) {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        const unsigned sender = (unsigned)(random % SENDERS);
        const uint64_t back = (random >> 8) % (3 * REPLAYS_WINDOW);
        const uint64_t ahead = (random >> 32) % 4096 == 0 ? (random >> 40) % (2 * REPLAYS_WINDOW) : (random >> 40) % 3;
        const uint64_t top = newest[sender] + ahead;
        const uint64_t count = (random >> 60) < 8 && top >= back ? top - back : top;
        if (count >= NUMBERS) {
            continue;
        }
        const bool expected =
            !any[sender] || count > newest[sender] || (newest[sender] - count < REPLAYS_WINDOW && !came[sender][count]);
        cr_assert_eq(note((uint8_t)sender, count), expected, "step %u: %llu", i, (unsigned long long)count);
        came[sender][count] = true;
        newest[sender] = count > newest[sender] || !any[sender] ? count : newest[sender];
        any[sender] = true;
        fresh += expected ? 1 : 0;
    }
    cr_assert_gt(fresh, 5000);
}

/* All of these senders compete for one set of windows. */
static bool note_rival(uint32_t sender, uint64_t count)
{
    uint8_t start[16] = {0, 2};
    memcpy(start + 12, &sender, sizeof sender);
    return dgraft_replays_note(&replays, start, count) == DGRAFT_ACCEPT;
}

/* Returns how many of the senders `first` to `end` - 1 get a datagram accepted. */
static uint32_t accepted_of(uint32_t first, uint32_t end, uint64_t count)
{
    uint32_t accepted = 0;
    for (uint32_t sender = first; sender < end; sender++) {
        accepted += note_rival(sender, count) ? 1 : 0;
    }
    return accepted;
}

Test(replays, of_senders_that_alternate_are_refused)
{
    for (uint64_t count = 0; count < 3; count++) {
        cr_assert_eq(accepted_of(0, 5000, count), 5000);
        cr_assert_eq(accepted_of(0, 5000, count), 0);
        cr_assert_eq(accepted_of(0, 5000, 0), 0);
    }
    dgraft_replays_clear(&replays);
}

Test(replays, of_a_sender_that_lost_its_window_and_returned_are_refused)
{
    cr_assert(note_rival(0, 6) && note_rival(0, 7));
    cr_assert_eq(accepted_of(1, 1 + REPLAYS_WAYS, 0), REPLAYS_WAYS);
    cr_assert(note_rival(0, 10));
    cr_assert_not(note_rival(0, 6));
    cr_assert_not(note_rival(0, 7));
    cr_assert(note_rival(0, 8), "it was overtaken");
    dgraft_replays_clear(&replays);
}

Test(replays, do_not_cost_another_sender_its_window)
{
    cr_assert_eq(accepted_of(1, 100, 0), 99);
    cr_assert(note_rival(0, 7));
    cr_assert_eq(accepted_of(1, 90, 0), 0);
    cr_assert(note_rival(0, 6));
    dgraft_replays_clear(&replays);
}

Test(replays, are_refused_up_to_the_limit_of_senders_in_bounded_memory)
{
    for (uint32_t end = REPLAYS_SENDERS / 2; end <= 3 * REPLAYS_SENDERS; end += REPLAYS_SENDERS / 2) {
        const uint32_t first = end > REPLAYS_SENDERS ? end - REPLAYS_SENDERS : 0;
        cr_assert_eq(accepted_of(end - REPLAYS_SENDERS / 2, end, 0), REPLAYS_SENDERS / 2);
        cr_assert_eq(accepted_of(first, end, 0), 0);
        cr_assert_leq((replays.newer.capacity + replays.older.capacity) * sizeof(struct replays_sender), 8u << 20);
    }
    dgraft_replays_clear(&replays);
}
