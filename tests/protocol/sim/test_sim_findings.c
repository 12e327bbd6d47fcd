/* A failed check of liveness does not hide a wrong history. The linker puts the functions here in the place of two
 * steps of a run, where they stage both. */
#include "sim_run.h"
#include "tests/protocol/sim/kv/sim_kv.h"

#include <criterion/criterion.h>
#include <string.h>

static const char *stall; /* the finding that ends the run */
static bool is_forged;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
__typeof__(sim_leaders_healed) __real_sim_leaders_healed, __wrap_sim_leaders_healed;
__typeof__(sim_kv_wait) __real_sim_kv_wait, __wrap_sim_kv_wait;
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

/* Lets a read return a value that nobody has written. */
bool __wrap_sim_leaders_healed(struct sim_run *run, uint64_t healed_ns)
{
    if (sim_does(run, SIM_ACT_KV)) {
        return __real_sim_leaders_healed(run, healed_ns);
    }
    for (uint64_t i = 0; i < run->operation_count && is_forged; i++) {
        if (!run->operations[i]->write) {
            run->operations[i]->value = run->operation_count + 1;
        }
    }
    return sim_check_fail(&run->check, "%s", stall);
}

/* Lets the first call end in a second way. */
bool __wrap_sim_kv_wait(struct sim_kv *world, uint64_t duration_ns)
{
    struct sim_kv_call *call = world->call_count > 0 ? world->calls[0] : NULL;
    if (call == NULL || !call->ended) {
        return __real_sim_kv_wait(world, duration_ns);
    }
    if (is_forged) {
        call->end = call->end == DGRAFT_KV_DONE ? DGRAFT_KV_NOT_DONE : DGRAFT_KV_DONE;
    }
    return sim_check_fail(&world->run->check, "%s", stall);
}

static void expect_finding(sim_act_set acts, const char *part)
{
    struct sim_result result;
    sim_run(&(struct sim_options){.seed = 1, .nodes = 3, .manner = {.told = true, .acts = acts}}, &result);
    cr_assert_not_null(strstr(result.finding, part), "%s", result.finding);
}

Test(findings, of_liveness_give_way_to_a_history_that_is_not_linearizable)
{
    stall = "L-QUIET: staged";
    expect_finding(0, stall);
    is_forged = true;
    expect_finding(0, "not linearizable");
}

Test(findings, of_liveness_give_way_to_a_wrong_history_of_the_act_kv)
{
    stall = "L-KV: staged";
    expect_finding(SIM_ACT_BIT(SIM_ACT_KV), stall);
    is_forged = true;
    expect_finding(SIM_ACT_BIT(SIM_ACT_KV), "I-KV-END");
}

Test(findings, of_safety_stay)
{
    stall = "I-READ: staged";
    is_forged = true;
    expect_finding(0, stall);
}
