/* The state machine of a measured node: it looks at the clock, and carries as large a state as asked for. */
#ifndef BENCH_MACHINE_H
#define BENCH_MACHINE_H

#include <dgraft/driver.h>

struct bench_machine {
    uint64_t applied_at_ns; /* when the newest batch was applied */
    uint64_t state_bytes;   /* of a snapshot */
    uint64_t saved_bytes;   /* of the one being written */
};

/* Makes the interface of a machine, which must outlive the node. */
struct dgraft_state_machine bench_machine_interface(struct bench_machine *machine);

#endif
