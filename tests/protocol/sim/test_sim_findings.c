/* A finding hides none of a graver class, and a campaign tolerates only misses. The linker puts the functions here in
 * the place of two steps of a run, where they stage findings. */
#include "sim_run.h"
#include "tests/protocol/sim/campaign/sim_campaign.h"
#include "tests/protocol/sim/kv/sim_kv.h"

#include <criterion/criterion.h>
#include <string.h>
#include <unistd.h>

static const char *stall; /* the finding that ends the run; NULL: none */
static bool misses;       /* odd seeds miss a target before that */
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
    sim_target_judge(run, SIM_TARGET_LAG, !misses || run->options.seed % 2 == 0, "staged");
    return stall == NULL || sim_check_fail(&run->check, "%s", stall);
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

Test(findings, of_progress_give_way_to_a_history_that_is_not_linearizable)
{
    stall = "L-QUIET: staged";
    expect_finding(0, stall);
    is_forged = true;
    expect_finding(0, "not linearizable");
}

Test(findings, of_progress_give_way_to_a_wrong_history_of_the_act_kv)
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

Test(findings, of_a_target_give_way_to_both_other_classes)
{
    misses = true;
    expect_finding(0, "T-LAG: staged");
    stall = "L-QUIET: staged";
    expect_finding(0, stall);
    stall = NULL;
    is_forged = true;
    expect_finding(0, "not linearizable");
}

static char printed[65536];

/* Runs the seeds 1 to 4, and returns the exit code. */
static int run_campaign(uint32_t misses_max)
{
    const struct sim_campaign campaign = {.from = 1,
                                          .count = 4,
                                          .sizes = {1},
                                          .size_count = 1,
                                          .jobs = 2,
                                          .misses_max = misses_max,
                                          .slice = true,
                                          .manner = {.told = true}};
    FILE *output = tmpfile();
    cr_assert(output != NULL && dup2(fileno(output), STDOUT_FILENO) >= 0);

    const int code = sim_campaign(&campaign);
    cr_assert(fflush(stdout) == 0 && fseek(output, 0, SEEK_SET) == 0);
    printed[fread(printed, 1, sizeof printed - 1, output)] = '\0';
    (void)fclose(output);
    return code;
}

Test(campaigns, list_the_misses_that_they_may_tolerate_and_fail_at_one_more)
{
    misses = true;
    cr_assert_eq(run_campaign(2), 0, "%s", printed);
    cr_assert_not_null(strstr(printed, "missed: seed 1: T-LAG: staged"), "%s", printed);
    cr_assert_not_null(strstr(printed, "missed: seed 3: T-LAG: staged"), "%s", printed);
    cr_assert_eq(run_campaign(1), 1, "%s", printed);
    cr_assert_eq(run_campaign(0), 1, "%s", printed);
}

Test(campaigns, tolerate_no_finding_of_progress_or_safety)
{
    misses = true;
    stall = "L-QUIET: staged";
    cr_assert_eq(run_campaign(4), 1, "%s", printed);
    stall = "I-READ: staged";
    cr_assert_eq(run_campaign(4), 1, "%s", printed);
}
