/* sqlsim_stall [forged]: runs a seed of SQLite's simulator in which a client never finishes. With an argument, the last
 * reads also lack a transaction, which must then be the finding. The linker puts these functions in place. */
#include "sqlsim_history.h"

#include <string.h>

static bool is_forged;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
__typeof__(sqlsim_run_faults) __real_sqlsim_run_faults, __wrap_sqlsim_run_faults;
__typeof__(sqlsim_history_begin_read) __real_sqlsim_history_begin_read, __wrap_sqlsim_history_begin_read;
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

void __wrap_sqlsim_run_faults(uint64_t duration_ns)
{
    __real_sqlsim_run_faults(duration_ns / 10);
    world.members[0].process->clients++;
}

struct sqlsim_reading __wrap_sqlsim_history_begin_read(bool local)
{
    struct sqlsim_reading reading = __real_sqlsim_history_begin_read(local);
    if (is_forged && strstr(sqlsim_thread_name(), "auditor") != NULL) {
        reading.least_position = UINT32_MAX;
    }
    return reading;
}

int main(int count, char **words)
{
    static struct sqlsim_outcome outcome;
    (void)words;
    is_forged = count > 1;
    sqlsim_run(1, false, &outcome);
}
