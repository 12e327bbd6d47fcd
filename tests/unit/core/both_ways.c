/* Compares the core's shortcuts with its full step (both_ways.h). The linker leads the calls here (--wrap). */
#include "both_ways.h"

#include "parts.h"

#include <stdio.h>
#include <string.h>

#define TEXT(x)         #x
#define STEP_NAME(side) side "dgraft_step_layout_" NUMBER(DGRAFT_LAYOUT)
#define NUMBER(x)       TEXT(x)

typedef enum dgraft_status step_function(struct dgraft_core *, const struct dgraft_event *, struct dgraft_actions *);

step_function real_step __asm__(STEP_NAME("__real_"));
step_function compared_step __asm__(STEP_NAME("__wrap_"));
step_function real_full_step __asm__("__real_dgraft_core_full_step");
step_function counted_full_step __asm__("__wrap_dgraft_core_full_step");

static _Thread_local uint64_t full_steps;
static _Thread_local uint64_t shortcuts;

uint64_t both_ways_shortcuts(void)
{
    return shortcuts;
}

enum dgraft_status counted_full_step(struct dgraft_core *core, const struct dgraft_event *event,
                                     struct dgraft_actions *actions)
{
    full_steps++;
    return real_full_step(core, event, actions);
}

static bool same_write(const struct dgraft_action_write *a, const struct dgraft_action_write *b)
{
    return a->seq == b->seq && a->state == b->state && a->term == b->term && a->vote == b->vote && a->keep == b->keep &&
           a->first == b->first && a->count == b->count && a->skip == b->skip && a->entry_term == b->entry_term &&
           a->made == b->made;
}

/* Compares the fields of WRITE and ACCEPTED, which have padding, and the bytes of other actions. */
static bool same_action(const struct dgraft_action *a, const struct dgraft_action *b)
{
    if (a->kind != b->kind) {
        return false;
    }
    if (a->kind == DGRAFT_ACTION_WRITE) {
        return same_write(&a->u.write, &b->u.write);
    }
    if (a->kind == DGRAFT_ACTION_ACCEPTED) {
        return a->u.accepted.id == b->u.accepted.id && a->u.accepted.count == b->u.accepted.count &&
               dgraft_position_equal(a->u.accepted.first, b->u.accepted.first);
    }
    return memcmp((const unsigned char *)&a->u, (const unsigned char *)&b->u, sizeof a->u) == 0;
}

static void demand(bool same, const struct dgraft_event *event, const char *what)
{
    if (!same) {
        (void)fprintf(stderr, "broken invariant: a shortcut for event %d differs from the full step in %s\n",
                      (int)event->kind, what);
        abort();
    }
}

static void *copy_of(const void *bytes, size_t size)
{
    void *copy = malloc(size);
    if (copy == NULL) {
        abort();
    }
    return memcpy(copy, bytes, size);
}

enum dgraft_status compared_step(struct dgraft_core *core, const struct dgraft_event *event,
                                 struct dgraft_actions *actions)
{
    if (core->calm_until_ns == 0) {
        return real_step(core, event, actions);
    }
    const size_t core_bytes = dgraft_core_size(&core->config);
    struct dgraft_core *twin = copy_of(core, core_bytes);
    struct dgraft_actions *expected = copy_of(actions, dgraft_actions_size(&core->config));
    const uint64_t full_steps_before = full_steps;
    const enum dgraft_status status = real_step(core, event, actions);
    if (full_steps == full_steps_before) {
        shortcuts++;
        demand(real_full_step(twin, event, expected) == status, event, "its status");
        demand(memcmp((const unsigned char *)twin, (const unsigned char *)core, core_bytes) == 0, event, "the core");
        demand(actions->wake_at_ns == expected->wake_at_ns, event, "the time to wake");
        demand(actions->count == expected->count, event, "the number of actions");
        for (uint32_t i = 0; i < actions->count; i++) {
            demand(same_action(&actions->items[i], &expected->items[i]), event, "an action");
        }
    }
    free(twin);
    free(expected);
    return status;
}
