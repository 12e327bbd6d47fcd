/* Counts the calls and transactions of a member, so that it can be closed while its process goes on. A zeroed gate is
 * open. Any thread may call these. */
#ifndef SQL_GATE_H
#define SQL_GATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum sql_gate_state {
    SQL_GATE_OPEN = 0,
    SQL_GATE_PINNED,   /* it stays open, because the program has the replica */
    SQL_GATE_DRAINING, /* it admits only the calls of open transactions */
    SQL_GATE_SHUT
};

struct sql_gate {
    _Atomic enum sql_gate_state state;
    atomic_uint calls;
    atomic_uint transactions; /* begin only within a call */
};

/* Returns whether a call may use the member. If so, sql_gate_leave must follow. */
bool sql_gate_enter(struct sql_gate *gate, bool in_transaction);
void sql_gate_leave(struct sql_gate *gate);

/* Takes an open gate to `state`, which is PINNED or DRAINING. Returns the state that it had. */
enum sql_gate_state sql_gate_change(struct sql_gate *gate, enum sql_gate_state state);

/* Shuts a draining gate once its transactions have ended, or at `end_ns`. Calls that are under way are awaited even
 * then, so that a COMMIT gets its true answer. */
void sql_gate_shut(struct sql_gate *gate, uint64_t end_ns);

#endif
