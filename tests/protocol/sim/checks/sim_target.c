#include "sim_target.h"

#include "tests/protocol/sim/sim_run.h"

#include <stdarg.h>

void sim_target_judge(struct sim_run *run, enum sim_target target, bool is_met, const char *format, ...)
{
#define NAME(name, text) text,
    static const char *const names[] = {SIM_TARGET_TABLE(NAME)};
    struct sim_targets *targets = &run->targets;

    targets->judged |= SIM_TARGET_BIT(target);
    if (is_met) {
        return;
    }

    targets->missed |= SIM_TARGET_BIT(target);
    if (targets->miss[0] != '\0') {
        return;
    }

    const size_t name_bytes = (size_t)snprintf(targets->miss, sizeof targets->miss, "%s: ", names[target]);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(targets->miss + name_bytes, sizeof targets->miss - name_bytes, format, arguments);
    va_end(arguments);

    targets->miss_steps = run->steps;
    sim_trace_line(&run->trace, 0, "MISS %s", targets->miss);
}
