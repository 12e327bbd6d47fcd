#include "sim_target.h"

#include "tests/protocol/sim/sim_run.h"

#include <assert.h>
#include <stdarg.h>
#include <string.h>

void sim_target_miss(struct sim_run *run, const char *format, ...)
{
    assert(strncmp(format, "T-", 2) == 0);
    if (run->miss[0] != '\0') {
        return;
    }

    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(run->miss, sizeof run->miss, format, arguments);
    va_end(arguments);
    run->miss_steps = run->steps;
    sim_trace_line(&run->trace, 0, "MISS %s", run->miss);
}
