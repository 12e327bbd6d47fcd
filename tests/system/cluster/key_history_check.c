/* The checker of clients' histories finds what is wrong, and nothing else: a table of fixed histories, and then many
 * small ones drawn by chance, of which all orders are tried one by one. */
#include "key_history.h"
#include "tests/support/harness.h"

#include <stdbool.h>
#include <string.h>

#define OPERATIONS_MAX 6
#define ROUNDS         8000u
#define NEVER          UINT64_MAX

struct written {
    const char *name;
    enum key_verdict verdict;
    struct key_operation operations[OPERATIONS_MAX]; /* up to the first without a kind */
};

static const struct written histories[] = {
    {"one after the other",
     KEY_LINEARIZABLE,
     {{KEY_PUT, 1, 1, 2}, {KEY_GET, 1, 3, 4}, {KEY_DELETE, 0, 5, 6}, {KEY_GET, 0, 7, 8}}},
    {"a stale get", KEY_NOT_LINEARIZABLE, {{KEY_PUT, 1, 1, 2}, {KEY_PUT, 2, 3, 4}, {KEY_GET, 1, 5, 6}}},
    {"a put that was done is lost", KEY_NOT_LINEARIZABLE, {{KEY_PUT, 1, 1, 2}, {KEY_GET, 0, 3, 4}}},
    {"a value that nobody put", KEY_NOT_LINEARIZABLE, {{KEY_PUT, 1, 1, 2}, {KEY_GET, 3, 1, 4}}},
    {"a value before it was put", KEY_NOT_LINEARIZABLE, {{KEY_GET, 1, 1, 2}, {KEY_PUT, 1, 3, NEVER}}},
    {"a get may see a put under way", KEY_LINEARIZABLE, {{KEY_PUT, 1, 1, 9}, {KEY_GET, 1, 2, 3}, {KEY_GET, 1, 4, 5}}},
    {"a value seen, then not", KEY_NOT_LINEARIZABLE, {{KEY_PUT, 1, 1, 9}, {KEY_GET, 1, 2, 3}, {KEY_GET, 0, 4, 5}}},
    {"what is not known to be done, comes late",
     KEY_LINEARIZABLE,
     {{KEY_PUT, 1, 1, NEVER}, {KEY_PUT, 2, 3, 4}, {KEY_GET, 2, 5, 6}, {KEY_GET, 1, 7, 8}}},
    {"and comes twice",
     KEY_NOT_LINEARIZABLE,
     {{KEY_PUT, 1, 1, NEVER}, {KEY_GET, 1, 2, 3}, {KEY_PUT, 2, 4, 5}, {KEY_GET, 2, 6, 7}, {KEY_GET, 1, 8, 9}}},
    {"a delete not known to be done",
     KEY_LINEARIZABLE,
     {{KEY_DELETE, 0, 1, NEVER}, {KEY_PUT, 1, 2, 3}, {KEY_GET, 0, 4, 5}}},
    {"is done once",
     KEY_NOT_LINEARIZABLE,
     {{KEY_DELETE, 0, 1, NEVER}, {KEY_PUT, 1, 2, 3}, {KEY_GET, 0, 4, 5}, {KEY_PUT, 2, 6, 7}, {KEY_GET, 0, 8, 9}}},
    {"a doubted delete need not be done",
     KEY_LINEARIZABLE,
     {{KEY_PUT, 1, 1, 2}, {KEY_DOUBTED_DELETE, 0, 3, 4}, {KEY_GET, 1, 5, 6}}},
    {"and is not done after its end",
     KEY_NOT_LINEARIZABLE,
     {{KEY_DOUBTED_DELETE, 0, 1, 3}, {KEY_PUT, 1, 2, 3}, {KEY_GET, 1, 4, 5}, {KEY_GET, 0, 6, 7}}},
    {"a deleted value is back", KEY_NOT_LINEARIZABLE, {{KEY_PUT, 1, 1, 2}, {KEY_DELETE, 0, 3, 4}, {KEY_GET, 1, 5, 6}}},
};

/* Tries every order: `used` are the operations that it has so far. Slow, and obvious. */
static bool some_order(const struct key_operation *operations, unsigned count, unsigned used, uint64_t value)
{
    bool all = true;
    for (unsigned i = 0; i < count; i++) {
        all = all && ((used >> i & 1) != 0 || operations[i].end == NEVER);
    }
    for (unsigned i = 0; i < count && !all; i++) {
        const struct key_operation *one = &operations[i];
        bool first = (used >> i & 1) == 0;
        for (unsigned j = 0; j < count; j++) {
            first = first && ((used >> j & 1) != 0 || operations[j].end >= one->begin);
        }
        if (first && (one->kind != KEY_GET || one->value == value || one->end == NEVER)) {
            const uint64_t next = one->kind == KEY_GET ? value : one->value;
            all = some_order(operations, count, used | 1u << i, next) ||
                  (one->kind == KEY_DOUBTED_DELETE && some_order(operations, count, used | 1u << i, value));
        }
    }
    return all;
}

static uint64_t draw(uint64_t below)
{
    static uint64_t state = 1;
    state = state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (state >> 33) % below;
}

int main(void)
{
    struct key_operation operations[OPERATIONS_MAX];
    unsigned good = 0;
    size_t at;
    for (size_t i = 0; i < sizeof histories / sizeof *histories; i++) {
        size_t count = 0;
        memcpy(operations, histories[i].operations, sizeof operations);
        while (count < OPERATIONS_MAX && operations[count].kind != 0) {
            count++;
        }
        CHECK(key_history_check(operations, count, &at) == histories[i].verdict, "%s", histories[i].name);
    }
    for (unsigned round = 0; round < ROUNDS; round++) {
        const unsigned count = 2 + (unsigned)draw(OPERATIONS_MAX - 1);
        for (unsigned i = 0; i < count; i++) {
            const enum key_operation_kind kind = (enum key_operation_kind)(KEY_PUT + draw(4));
            const uint64_t begin = draw(20);
            operations[i] =
                (struct key_operation){.kind = kind,
                                       .value = kind == KEY_PUT   ? i + 1
                                                : kind == KEY_GET ? draw(count)
                                                                  : 0,
                                       .begin = begin,
                                       .end = kind != KEY_DOUBTED_DELETE && draw(4) == 0 ? NEVER : begin + draw(10)};
        }
        const bool expected = some_order(operations, count, 0, 0);
        const enum key_verdict verdict = key_history_check(operations, count, &at);
        CHECK(verdict == (expected ? KEY_LINEARIZABLE : KEY_NOT_LINEARIZABLE), "history %u: %d", round, (int)verdict);
        good += expected;
    }
    CHECK(good > ROUNDS / 4 && good < ROUNDS / 4 * 3, "%u of %u are good: they show little", good, ROUNDS);
    printf("%u of %u histories are linearizable, as trying all orders says\n", good, ROUNDS);
    return 0;
}
