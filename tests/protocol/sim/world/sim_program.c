/* Simulates the program around a node. Its callbacks take time, now and then as much as an election timeout. There may
 * also be a command that it cannot apply, so that it dies at each start until a better version is installed. */
#include "tests/protocol/sim/sim_run.h"
#include "wire/posix/min_max.h"

/* How often a call of `apply` takes long. */
#define LONG_CALLS 20000u

void sim_program_is_busy(struct sim_node *node, uint64_t duration_ns)
{
    const uint64_t now_ns = node->run->now_ns;
    node->busy_until_ns = dgraft_max(node->busy_until_ns, now_ns) + duration_ns;
}

void sim_program_takes_time(struct sim_node *node, size_t commands)
{
    struct sim_run *run = node->run;
    if (node->command_ns != 0) {
        sim_program_is_busy(node, commands * node->command_ns);
    }
    if (run->phase != SIM_PHASE_FAULTS || node->driver == NULL || !sim_does(run, SIM_ACT_SLOW) ||
        !sim_random_chance(&run->acts_random, LONG_CALLS)) {
        return;
    }

    const uint64_t long_ns = sim_random_between(&run->acts_random, 1, 3 * run->election_timeout_ns);
    sim_program_is_busy(node, long_ns);
    run->counts.of[SIM_COUNT_ACT_SLOW] += long_ns > run->election_timeout_ns;
    sim_trace_line(&run->trace, node->id, "applies for %llu ms", (unsigned long long)(long_ns / NS_PER_MS));
}

bool sim_program_survives(struct sim_node *node, uint64_t operation)
{
    struct sim_run *run = node->run;
    if (run->plan.loop_ns == 0 || run->phase != SIM_PHASE_FAULTS || node->closing) {
        return true;
    }
    if (run->deadly == 0 && run->now_ns > run->plan.loop_ns / 4) {
        run->deadly = operation;
        run->deadly_until_ns = run->now_ns + run->plan.loop_ns;
    }
    if (operation != run->deadly || run->now_ns >= run->deadly_until_ns) {
        return true;
    }

    run->counts.of[SIM_COUNT_ACT_LOOP]++;
    sim_trace_line(&run->trace, node->id, "dies of operation %llu", (unsigned long long)operation);
    node->dying = true;
    dgraft_sim_disk_power_off(node->disk);
    return false;
}
