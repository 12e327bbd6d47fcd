#include <criterion/criterion.h>
#include <kv_room.h>
#include <time_units.h>

/* Sizes are in MiB. */
Test(kv_room, judges_a_put_by_the_room_for_the_next_snapshot)
{
    static const struct {
        const char *name;
        uint64_t free, own, draft, other, state, pending, added;
        enum kv_room_verdict verdict;
    } rows[] = {
        {"up to the limit", 116, 116, 0, 0, 99, 0, 1, KV_ROOM_FITS},
        {"beyond it", 116, 116, 0, 0, 100, 0, 1, KV_ROOM_FULL},
        {"beyond it, beside other files", 116, 116, 0, 500, 100, 0, 1, KV_ROOM_FULL_HERE},
        {"an overwrite at the limit", 116, 116, 0, 0, 100, 0, 0, KV_ROOM_FITS},
        {"puts in flight reach the limit", 216, 16, 0, 0, 90, 10, 1, KV_ROOM_WAIT},
        {"deletes have made room", 100, 132, 0, 0, 50, 0, 1, KV_ROOM_FITS},
        {"overwrites in flight take the snapshot's room", 116, 116, 0, 0, 100, 8, 0, KV_ROOM_WAIT},
        {"a snapshot has room", 66, 166, 50, 0, 100, 0, 0, KV_ROOM_FITS},
        {"a snapshot needs the rest", 58, 174, 50, 0, 100, 0, 0, KV_ROOM_WAIT},
        {"the log is short", 108, 124, 0, 0, 100, 0, 0, KV_ROOM_FITS},
        {"the log is long", 100, 132, 0, 0, 100, 0, 0, KV_ROOM_SAVE},
        {"the log is too long", 50, 182, 0, 0, 100, 0, 0, KV_ROOM_BLOCKED},
        {"the store is far too large", 8, 124, 0, 0, 100, 0, 0, KV_ROOM_FULL_HERE},
        {"a small store on a small volume", 8, 16, 0, 0, 1, 0, 1, KV_ROOM_FITS},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct kv_volume volume = {.free_bytes = rows[i].free << 20,
                                         .own_bytes = rows[i].own << 20,
                                         .draft_bytes = rows[i].draft << 20,
                                         .other_bytes = rows[i].other << 20};
        const struct kv_demand demand = {rows[i].state << 20, rows[i].pending << 20, 1 << 20, rows[i].added << 20};
        cr_expect_eq(kv_room_judge(&volume, &demand), rows[i].verdict, "%s", rows[i].name);
    }
}

Test(kv_room, lets_small_puts_overlap_on_a_small_volume)
{
    const struct kv_volume volume = {.free_bytes = 7 << 20, .own_bytes = 17 << 20};
    const struct kv_demand demand = {.state_bytes = 1 << 20, .pending_bytes = 60000, .put_bytes = 1000};
    cr_expect_eq(kv_room_judge(&volume, &demand), KV_ROOM_FITS);
}

Test(kv_room, refuses_for_a_fall_of_the_capacity_only_if_it_lasts)
{
    const struct kv_volume whole = {.free_bytes = 116 << 20, .own_bytes = 116 << 20};
    const struct kv_volume fallen = {.free_bytes = 8 << 20, .own_bytes = 124 << 20};
    const struct kv_demand overwrite = {.state_bytes = 100 << 20, .put_bytes = 1 << 20};
    const struct kv_demand addition = {.state_bytes = 100 << 20, .put_bytes = 1 << 20, .added_bytes = 1 << 20};
    struct kv_peak peak = {0};
    cr_expect_eq(kv_room_judge_patiently(&peak, &whole, &addition, 10 * NS_PER_S), KV_ROOM_FULL);
    cr_expect_eq(kv_room_judge_patiently(&peak, &fallen, &overwrite, 60 * NS_PER_S), KV_ROOM_WAIT);
    cr_expect_eq(kv_room_judge_patiently(&peak, &whole, &overwrite, 60 * NS_PER_S + 1), KV_ROOM_FITS);
    cr_expect_eq(kv_room_judge_patiently(&peak, &fallen, &overwrite, 61 * NS_PER_S), KV_ROOM_WAIT);
    cr_expect_eq(kv_room_judge_patiently(&peak, &fallen, &overwrite, 62 * NS_PER_S), KV_ROOM_FULL_HERE);
}
