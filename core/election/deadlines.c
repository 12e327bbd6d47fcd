/* How long a node waits before it campaigns, or repeats its requests. */
#include "../parts.h"

/* How many election timeouts longer a node waits that avoids leading. Any other node campaigns within two, and needs
 * two more if the vote is split. */
#define LAST_CHOICE_TIMEOUTS 4u

/* splitmix64: one word of state, seeded by the configuration, so that the same events give the same timeouts (rule
 * C1). */
uint64_t dgraft_core_random(struct dgraft_core *core)
{
    core->random += UINT64_C(0x9e3779b97f4a7c15);
    uint64_t value = core->random;
    value = (value ^ (value >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    value = (value ^ (value >> 27)) * UINT64_C(0x94d049bb133111eb);
    return value ^ (value >> 31);
}

dgraft_time_ns dgraft_core_after(const struct dgraft_core *core, dgraft_time_ns duration_ns)
{
    return duration_ns > DGRAFT_CORE_NEVER - core->now_ns ? DGRAFT_CORE_NEVER : core->now_ns + duration_ns;
}

/* Draws a new election timeout from [1, 2) times the configured one, and starts it [§3.4]. */
void dgraft_core_election_reset(struct dgraft_core *core)
{
    const dgraft_time_ns timeout_ns = core->config.election_timeout_ns;
    core->election_drawn_ns = timeout_ns + dgraft_core_random(core) % timeout_ns;
    dgraft_core_election_extend(core);
}

/* Restarts the election timeout that was drawn last, for example because a leader was heard. */
void dgraft_core_election_extend(struct dgraft_core *core)
{
    if (!dgraft_core_promotable(core)) {
        core->election_deadline_ns = DGRAFT_CORE_NEVER; /* it may not campaign, for example as a learner [§4.2.1] */
        return;
    }

    /* Once it campaigns, it has let the others go first already. */
    const bool last_choice = core->role == DGRAFT_ROLE_FOLLOWER && dgraft_core_avoids_leading(core);
    const dgraft_time_ns longer_ns = last_choice ? LAST_CHOICE_TIMEOUTS * core->config.election_timeout_ns : 0;
    core->election_deadline_ns = dgraft_core_after(core, core->election_drawn_ns + longer_ns);
}

/* Returns how long to wait before lost requests are repeated: a few times within one candidacy. */
dgraft_time_ns dgraft_core_resend_interval(const struct dgraft_core *core)
{
    const dgraft_time_ns interval_ns = core->config.election_timeout_ns / 4;
    return dgraft_core_max(interval_ns, 1); /* without a wait, the timer would expire in every step */
}
