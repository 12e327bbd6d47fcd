/* Remembers which sealed datagrams have arrived (replays.h). */
#include "replays.h"

#include <dgraft/record.h>

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#define TABLE_SLOTS_MIN 256u

/* The 16 bytes are random, so they need little mixing. Two senders with one id would only lose datagrams. */
static uint64_t id_of(const uint8_t start[16])
{
    const uint64_t id = dgraft_get_u64(start) ^ dgraft_get_u64(start + 8) * UINT64_C(0xff51afd7ed558ccd);
    return id != 0 ? id : 1;
}

/* Returns the slot of a sender, or the free one where it belongs. The table must have a free slot. */
static struct replays_sender *slot_of(const struct replays_table *table, uint64_t id)
{
    const uint32_t mask = table->capacity - 1;
    uint32_t slot = (uint32_t)(id * UINT64_C(0x9e3779b97f4a7c15) >> 32) & mask;
    while (table->slots[slot].id != 0 && table->slots[slot].id != id) {
        slot = (slot + 1) & mask;
    }
    return &table->slots[slot];
}

static const struct replays_sender *table_find(const struct replays_table *table, uint64_t id)
{
    const struct replays_sender *slot = table->capacity != 0 ? slot_of(table, id) : NULL;
    return slot != NULL && slot->id == id ? slot : NULL;
}

static bool table_grow(struct replays_table *table)
{
    struct replays_table grown = {.capacity = table->capacity != 0 ? 2 * table->capacity : TABLE_SLOTS_MIN,
                                  .count = table->count};
    grown.slots = calloc(grown.capacity, sizeof *grown.slots);
    if (grown.slots == NULL) {
        return false;
    }

    for (uint32_t i = 0; i < table->capacity; i++) {
        if (table->slots[i].id != 0) {
            *slot_of(&grown, table->slots[i].id) = table->slots[i];
        }
    }

    free(table->slots);
    *table = grown;
    return true;
}

/* Stores a sender that loses its window. Returns false if there is no memory. */
static bool remember(struct dgraft_replays *replays, struct replays_sender sender)
{
    struct replays_table *table = &replays->newer;
    if (table->count == REPLAYS_SENDERS) {
        free(replays->older.slots);
        replays->older = *table;
        *table = (struct replays_table){.slots = NULL};
    }
    if (table->count >= table->capacity / 5 * 4 && !table_grow(table)) {
        return false;
    }

    struct replays_sender *slot = slot_of(table, sender.id);
    table->count += slot->id == 0 ? 1 : 0;
    *slot = sender;
    return true;
}

/* Returns the window of a sender; if it has none, the one in its set that was silent longest. */
static struct replays_window *window_for(struct replays_window set[REPLAYS_WAYS], uint64_t id)
{
    struct replays_window *oldest = &set[0];
    for (unsigned i = 0; i < REPLAYS_WAYS; i++) {
        if (set[i].sender.id == id) {
            return &set[i];
        }
        if (set[i].heard < oldest->heard) {
            oldest = &set[i];
        }
    }
    return oldest;
}

/* Gives a window to the sender of a datagram. A repeated datagram displaces no other sender. */
static enum dgraft_refusal take_window(struct dgraft_replays *replays, struct replays_window *window,
                                       struct replays_sender sender)
{
    const struct replays_sender *known = table_find(&replays->newer, sender.id);
    if (known == NULL) {
        known = table_find(&replays->older, sender.id);
    }
    if (known != NULL && sender.newest <= known->newest) {
        return DGRAFT_REFUSAL_REPEATED;
    }

    struct replays_window taken = {.sender = known != NULL ? *known : sender};
    memset(taken.came, known != NULL ? 0xff : 0, sizeof taken.came); /* any earlier number may have arrived */
    if (window->sender.id != 0 && !remember(replays, window->sender)) {
        return DGRAFT_REFUSAL_MEMORY;
    }

    *window = taken;
    return DGRAFT_ACCEPT;
}

/* Moves the window to a new number. The slots of the numbers that leave the window are used again. */
static void move_on(struct replays_window *window, uint64_t count)
{
    if (count - window->sender.newest >= REPLAYS_WINDOW) {
        memset(window->came, 0, sizeof window->came);
        window->sender.newest = count;
    }
    while (window->sender.newest < count) {
        const uint64_t slot = ++window->sender.newest % REPLAYS_WINDOW;
        window->came[slot / 64] &= ~(UINT64_C(1) << slot % 64);
    }
}

enum dgraft_refusal dgraft_replays_note(struct dgraft_replays *replays, const uint8_t start[16], uint64_t count)
{
    const struct replays_sender sender = {.id = id_of(start), .newest = count};
    struct replays_window *window = window_for(replays->windows[start[0] % REPLAYS_SETS], sender.id);
    const enum dgraft_refusal refusal =
        window->sender.id == sender.id ? DGRAFT_ACCEPT : take_window(replays, window, sender);
    if (refusal != DGRAFT_ACCEPT) {
        return refusal;
    }

    const uint64_t slot = count % REPLAYS_WINDOW;
    const uint64_t bit = UINT64_C(1) << slot % 64;
    window->heard = ++replays->heard;
    if (count > window->sender.newest) {
        move_on(window, count);
    } else if (window->sender.newest - count >= REPLAYS_WINDOW || (window->came[slot / 64] & bit) != 0) {
        return DGRAFT_REFUSAL_REPEATED;
    }

    window->came[slot / 64] |= bit;
    return DGRAFT_ACCEPT;
}

void dgraft_replays_clear(struct dgraft_replays *replays)
{
    free(replays->newer.slots);
    free(replays->older.slots);
    memset(replays, 0, sizeof *replays);
}
