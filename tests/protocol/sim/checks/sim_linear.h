/* Is the history of one register linearizable? Exact and fast, because every value is written at most once.
 *
 * All operations on a value (its write, and the reads that returned it) form a cluster; the cluster's zone lies between
 * the first moment at which one of them had ended and the last at which one of them began. The history is linearizable
 * exactly when no value is read before its write began, no two zones of clusters that are not instantaneous ("forward":
 * ended before another began) overlap, and no zone of the other kind lies within a forward one.
 * [Gibbons, Korach: Testing shared memories, 1997]
 */
#ifndef SIM_LINEAR_H
#define SIM_LINEAR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sim_linear_operation {
    bool write;
    uint64_t value; /* written or returned; 0 is what the register held at first, and is never written */
    uint64_t begin; /* moments are numbers that occur once */
    uint64_t end;   /* UINT64_MAX: unknown (a write that may or may not have happened) */
};

enum sim_linear_verdict {
    SIM_LINEAR = 1,
    SIM_LINEAR_NEVER_WRITTEN, /* a read returned a value whose write had not begun */
    SIM_LINEAR_OVERLAP,       /* the register had two values at once, or an old one returned */
    SIM_LINEAR_WITHIN,        /* a value was read within the time of another one */
    SIM_LINEAR_NO_MEMORY
};

/* Checks `count` operations on one register, in any order. After a failure *value is the value concerned. */
enum sim_linear_verdict sim_linear_check(const struct sim_linear_operation *operations, size_t count, uint64_t *value);

#endif
