/* Chooses the acts of a seed, and parses and prints their options (sim_acts.h). */
#include "sim_acts.h"

#include "tests/protocol/sim/sim_run.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <xxhash.h>

static const struct {
    const char *name;
    enum sim_count count;
    uint32_t share;
} acts[SIM_ACT_TOTAL] = {
#define SIM_ACT_ROW(act, text, counted, seeds) {.name = text, .count = SIM_COUNT_##counted, .share = seeds},
    SIM_ACT_TABLE(SIM_ACT_ROW)
#undef SIM_ACT_ROW
};

static sim_act_set act_named(const char *name, size_t size)
{
    for (uint32_t act = 0; act < SIM_ACT_TOTAL; act++) {
        if (strlen(acts[act].name) == size && strncasecmp(acts[act].name, name, size) == 0) {
            return SIM_ACT_BIT(act);
        }
    }
    return 0;
}

bool sim_acts_parse(const char *names, struct sim_manner *manner)
{
    manner->told = true;
    manner->acts = strcasecmp(names, "all") == 0 ? SIM_ACTS_ALL : 0;
    if (manner->acts != 0 || strcasecmp(names, "none") == 0) {
        return true;
    }

    for (const char *name = names;; name++) {
        const size_t size = strcspn(name, ",");
        const sim_act_set act = act_named(name, size);
        if (act == 0) {
            return false;
        }
        manner->acts |= act;
        name += size;
        if (*name == '\0') {
            return true;
        }
    }
}

void sim_manner_text(const struct sim_manner *manner, char text[SIM_MANNER_BYTES])
{
    size_t used = 0;
    text[0] = '\0';
    if (manner->told) {
        used = (size_t)snprintf(text, SIM_MANNER_BYTES, " --acts %s", manner->acts == 0 ? "none" : "");
        for (uint32_t act = 0; act < SIM_ACT_TOTAL; act++) {
            const bool more = (manner->acts >> act) > 1;
            if ((manner->acts & SIM_ACT_BIT(act)) != 0 && used < SIM_MANNER_BYTES) {
                used += (size_t)snprintf(text + used, SIM_MANNER_BYTES - used, "%s%s", acts[act].name, more ? "," : "");
            }
        }
    }
    if (manner->rate > 1 && used < SIM_MANNER_BYTES) {
        (void)snprintf(text + used, SIM_MANNER_BYTES - used, " --rate %u", manner->rate);
    }
}

bool sim_manner_lacks_usual_cluster(const struct sim_manner *manner)
{
    const sim_act_set apart = SIM_ACT_BIT(SIM_ACT_STORED) | SIM_ACT_BIT(SIM_ACT_LIFE) | SIM_ACT_BIT(SIM_ACT_CALLERS) |
                              SIM_ACT_BIT(SIM_ACT_SPACE) | SIM_ACT_BIT(SIM_ACT_ARCHIVE) | SIM_ACT_BIT(SIM_ACT_FEED) |
                              SIM_ACT_BIT(SIM_ACT_TIMERS);
    return manner->told && manner->acts != 0 && (manner->acts & ~apart) == 0;
}

bool sim_manner_expects(const struct sim_manner *manner, enum sim_count count)
{
    const bool is_of_stored = count >= SIM_COUNT_ACT_STORED && count <= SIM_COUNT_STORED_CRASH_WITHIN;
    const bool is_of_life = count >= SIM_COUNT_ACT_LIFE && count <= SIM_COUNT_LIFE_RESTORE_STRUCK;
    const bool is_of_callers = count >= SIM_COUNT_ACT_CALLERS && count <= SIM_COUNT_CALLERS_GIVEN_UP;
    if (count >= SIM_COUNT_ACT_SPACE && count <= SIM_COUNT_SPACE_OUTGROWN) {
        /* A short campaign may well lack one of this act's scenes. */
        return manner->told ? (manner->acts & SIM_ACT_BIT(SIM_ACT_SPACE)) != 0 : count == SIM_COUNT_ACT_SPACE;
    }
    if (count >= SIM_COUNT_ACT_ARCHIVE && count <= SIM_COUNT_ARCHIVE_REFUSED) {
        return manner->told ? (manner->acts & SIM_ACT_BIT(SIM_ACT_ARCHIVE)) != 0 : count == SIM_COUNT_ACT_ARCHIVE;
    }
    if (count >= SIM_COUNT_ACT_FEED && count <= SIM_COUNT_FEED_FAILOVER) {
        const bool is_common = count < SIM_COUNT_FEED_FULL_PAGE;
        return manner->told ? is_common && (manner->acts & SIM_ACT_BIT(SIM_ACT_FEED)) != 0
                            : count == SIM_COUNT_ACT_FEED;
    }
    if (count >= SIM_COUNT_ACT_TIMERS && count <= SIM_COUNT_TIMERS_DEAD) {
        const bool is_common = count < SIM_COUNT_TIMERS_UPGRADED;
        return manner->told ? is_common && (manner->acts & SIM_ACT_BIT(SIM_ACT_TIMERS)) != 0
                            : count == SIM_COUNT_ACT_TIMERS;
    }
    if (sim_manner_lacks_usual_cluster(manner) && !is_of_stored && !is_of_life && !is_of_callers) {
        return false;
    }
    if (!manner->told && count >= SIM_COUNT_CALLERS_OVERLOAD && count <= SIM_COUNT_CALLERS_GIVEN_UP) {
        return false; /* a few in a thousand seeds have them */
    }
    if (!manner->told && (count == SIM_COUNT_CALLS_STEADY || count == SIM_COUNT_KV_STEADY)) {
        return false; /* the same */
    }
    if (!manner->told && count >= SIM_COUNT_STORED_LOOP_STUCK && count <= SIM_COUNT_STORED_LOOP_STALLED) {
        return false; /* the same */
    }
    if (count >= SIM_COUNT_EARLY_FORWARD && count <= SIM_COUNT_EARLY_NAT) {
        /* They need two acts. Preferred leaders are so rare that a short campaign may well have none. */
        return !manner->told && count != SIM_COUNT_EARLY_LEADERS;
    }
    if (count >= SIM_COUNT_ICMP_LOST && count <= SIM_COUNT_EARLY_ELECTION) {
        count = SIM_COUNT_ACT_ICMP;
    } else if (count >= SIM_COUNT_FLAW_RESULT && count <= SIM_COUNT_REBUILT) {
        count = SIM_COUNT_ACT_DIGEST;
    } else if (count >= SIM_COUNT_CALLS_RETRY_DONE && count <= SIM_COUNT_CALLS_BACKLOG) {
        count = SIM_COUNT_ACT_CALLS;
    } else if (is_of_stored) {
        count = SIM_COUNT_ACT_STORED;
    } else if (is_of_life) {
        count = SIM_COUNT_ACT_LIFE;
    } else if (is_of_callers) {
        count = SIM_COUNT_ACT_CALLERS;
    } else if (count == SIM_COUNT_LEADERS_SOON) {
        count = SIM_COUNT_ACT_LEADERS;
    } else if (count >= SIM_COUNT_VOLUME_REPLACED && count <= SIM_COUNT_VOLUME_REMOVED) {
        count = SIM_COUNT_ACT_VOLUME;
    } else if (count == SIM_COUNT_KV_STEADY || count == SIM_COUNT_KV_OPERATED) {
        count = SIM_COUNT_ACT_KV;
    } else if (count >= SIM_COUNT_UPGRADE_REFUSED && count <= SIM_COUNT_TOO_OLD) {
        count = SIM_COUNT_ACT_UPGRADE;
    }

    for (uint32_t act = 0; act < SIM_ACT_TOTAL; act++) {
        if (acts[act].count == count) {
            return !manner->told || (manner->acts & SIM_ACT_BIT(act)) != 0;
        }
    }
    return true;
}

void sim_acts_draw(struct sim_run *run)
{
    struct sim_plan *plan = &run->plan;
    const struct sim_manner *manner = &run->options.manner;
    struct sim_random *random = &run->acts_random;
    const sim_act_set changing = SIM_ACT_BIT(SIM_ACT_REJOIN) | SIM_ACT_BIT(SIM_ACT_CARELESS) |
                                 SIM_ACT_BIT(SIM_ACT_MOVE) | SIM_ACT_BIT(SIM_ACT_CALLS);

    plan->acts = manner->told ? manner->acts : 0;
    for (uint32_t act = 0; act <= SIM_ACT_CLOCK && !manner->told; act++) {
        struct sim_random *stream = act < SIM_ACT_DIGEST ? random : &run->program_random;
        plan->acts |= sim_random_chance(stream, acts[act].share) ? SIM_ACT_BIT(act) : 0;
    }

    for (uint32_t act = SIM_ACT_CLOCK + 1; act < SIM_ACT_TOTAL; act++) {
        /* The name seeds the stream, so that the order of the table does not matter. */
        run->act_random[act].state = XXH3_64bits_withSeed(acts[act].name, strlen(acts[act].name), run->options.seed);
        plan->acts |= sim_random_chance(&run->act_random[act], acts[act].share) && !manner->told ? SIM_ACT_BIT(act) : 0;
    }

    plan->outdated = sim_random_next(&run->program_random);
    plan->members_have_met = sim_does(run, SIM_ACT_LATE) || sim_does(run, SIM_ACT_CALLS) ||
                             (sim_does(run, SIM_ACT_RECREATE) && run->options.seed % 2 == 0);
    if ((plan->acts & changing) != 0 && plan->churn == 0) {
        plan->churn = (uint32_t)sim_random_between(random, 50000, 500000);
    }
    if ((plan->acts & SIM_ACT_BIT(SIM_ACT_STORM)) != 0) {
        plan->storm_ns = sim_random_between(random, 5, sim_random_chance(random, SIM_PERCENT(5)) ? 300 : 40) * NS_PER_S;
        plan->faulty_ns += plan->storm_ns;
    }
    if ((plan->acts & SIM_ACT_BIT(SIM_ACT_LOOP)) != 0) {
        plan->loop_ns = sim_random_between(random, 1, 20) * NS_PER_S;
        plan->faulty_ns += plan->loop_ns;
    }
    if (manner->rate > 1) {
        plan->fault_every_ns /= manner->rate;
    }
}

bool sim_does(const struct sim_run *run, enum sim_act act)
{
    return (run->plan.acts & SIM_ACT_BIT(act)) != 0;
}

/* Initial members are started one after the other; the last one may start when the others have been running for
 * long. */
dgraft_node_id sim_late_initial_member(struct sim_run *run)
{
    if (!sim_does(run, SIM_ACT_LATE) || run->plan.initial_members < 3) {
        return 0;
    }
    const dgraft_node_id late = (dgraft_node_id)sim_random_between(&run->acts_random, 1, run->plan.initial_members);
    const uint64_t delay = sim_random_between(&run->acts_random, 300 * NS_PER_MS, run->plan.faulty_ns);
    sim_trace_line(&run->trace, late, "is to be started for the first time later");
    sim_later(run, delay, SIM_PLAN_RESTART, late, run->nodes[late].incarnation, NULL);
    run->counts.of[SIM_COUNT_ACT_LATE]++;
    return late;
}

void sim_send_away(struct sim_run *run)
{
    if (sim_does(run, SIM_ACT_AWAY) && run->plan.initial_members >= 3 &&
        sim_random_chance(&run->acts_random, SIM_PERCENT(50))) {
        const dgraft_node_id id = (dgraft_node_id)sim_random_between(&run->acts_random, 1, run->plan.initial_members);
        sim_later(run, sim_random_between(&run->acts_random, 250, 1500) * NS_PER_MS, SIM_PLAN_AWAY, id, 0, NULL);
    }
}

void sim_storm(struct sim_run *run)
{
    struct sim_network_rates *rates = &run->network.rates;
    if (run->phase != SIM_PHASE_FAULTS || run->plan.storm_ns == 0) {
        return;
    }
    if (run->storming) {
        *rates = run->plan.network;
        run->storming = false;
        sim_trace_line(&run->trace, 0, "the storm is over");
        return;
    }

    rates->lost = (uint32_t)sim_random_between(&run->acts_random, 500000, 980000);
    run->storming = true;
    run->counts.of[SIM_COUNT_ACT_STORM]++;
    sim_trace_line(&run->trace, 0, "from now on %u datagrams of a million are lost", rates->lost);
    sim_later(run, run->plan.storm_ns, SIM_PLAN_STORM, 0, 0, NULL);
}

void sim_go_away(struct sim_node *node)
{
    node->goes_away = node->driver != NULL;
    sim_node_crash(node, SIM_CRASH_PROCESS);
}

uint64_t sim_time_away(struct sim_node *node, uint64_t usual_ns)
{
    struct sim_run *run = node->run;
    const uint64_t least = node->goes_away ? run->plan.faulty_ns / 2 : 800 * NS_PER_MS;
    if (!sim_does(run, SIM_ACT_AWAY) || run->phase != SIM_PHASE_FAULTS ||
        (!node->goes_away && !sim_random_chance(&run->acts_random, SIM_PERCENT(15)))) {
        return usual_ns;
    }
    node->goes_away = false;
    run->counts.of[SIM_COUNT_ACT_AWAY]++;
    return sim_random_between(&run->acts_random, least, 20000 * NS_PER_MS);
}
