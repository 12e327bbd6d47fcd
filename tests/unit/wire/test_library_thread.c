/* The scheduling of the library's threads. Each test has a process of its own. */
#include "wire/posix/library_thread.h"

#include <criterion/criterion.h>
#include <sched.h>

static void *note_policy(void *policy)
{
    *(int *)policy = sched_getscheduler(0);
    return NULL;
}

/* Returns the policy of a thread that is started by one with the given policy. */
static int policy_after(int policy, int priority, pthread_attr_t *attributes)
{
    const struct sched_param parameters = {.sched_priority = priority};
    if (sched_getscheduler(0) != SCHED_OTHER || sched_setscheduler(0, policy, &parameters) != 0) {
        cr_skip_test("this process cannot choose its scheduling");
    }

    pthread_t thread;
    int found = -1;
    cr_assert_eq(dgraft_thread_create(&thread, attributes, note_policy, &found), 0);
    cr_assert_eq(pthread_join(thread, NULL), 0);
    cr_assert_eq(sched_getscheduler(0), policy);
    return found;
}

Test(library_thread, does_not_inherit_a_real_time_priority)
{
    cr_assert_eq(policy_after(SCHED_FIFO, 1, NULL), SCHED_OTHER);
}

Test(library_thread, does_not_inherit_it_with_attributes_either)
{
    pthread_attr_t attributes;
    cr_assert_eq(pthread_attr_init(&attributes), 0);
    cr_assert_eq(policy_after(SCHED_RR, 1, &attributes), SCHED_OTHER);
    cr_assert_eq(pthread_attr_destroy(&attributes), 0);
}

Test(library_thread, inherits_a_policy_for_background_work)
{
    cr_assert_eq(policy_after(SCHED_BATCH, 0, NULL), SCHED_BATCH);
}
