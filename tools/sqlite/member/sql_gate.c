#include "sql_gate.h"

#include "sql_process.h"

bool sql_gate_enter(struct sql_gate *gate, bool in_transaction)
{
    gate->calls++;
    const enum sql_gate_state state = gate->state;
    if (state == SQL_GATE_SHUT || (state == SQL_GATE_DRAINING && !in_transaction)) {
        sql_gate_leave(gate);
        return false;
    }
    return true;
}

void sql_gate_leave(struct sql_gate *gate)
{
    gate->calls--;
}

enum sql_gate_state sql_gate_change(struct sql_gate *gate, enum sql_gate_state state)
{
    enum sql_gate_state before = SQL_GATE_OPEN;
    (void)atomic_compare_exchange_strong(&gate->state, &before, state);
    return before;
}

void sql_gate_shut(struct sql_gate *gate, uint64_t end_ns)
{
    while ((gate->calls > 0 || gate->transactions > 0) && sql_now_ns() < end_ns) {
        sql_pause_ms(2);
    }
    gate->state = SQL_GATE_SHUT;
    while (gate->calls > 0) {
        sql_pause_ms(2);
    }
}
