#include "sql_rules.h"

#include "wire/posix/time_units.h"

#define ANSWER_NS (2 * NS_PER_S)

static uint64_t bit_of(unsigned member)
{
    return UINT64_C(1) << ((member - 1) % SQL_MEMBERS_MAX);
}

bool sql_rules_is_waiting(const struct sql_ledger *ledger, unsigned member)
{
    return (ledger->waiting & bit_of(member)) != 0;
}

/* The write token goes round in the order of the ids. */
static void pass_write_token(struct sql_ledger *ledger, unsigned flags, uint64_t time_ns)
{
    if ((flags & SQL_WANTS_AGAIN) != 0) {
        ledger->waiting |= bit_of(ledger->holder);
    }
    if (ledger->waiting == 0) {
        ledger->holder = 0;
        return;
    }

    do {
        ledger->holder = (uint8_t)(ledger->holder % SQL_MEMBERS_MAX + 1);
    } while (!sql_rules_is_waiting(ledger, ledger->holder));
    ledger->waiting &= ~bit_of(ledger->holder);
    ledger->answer_by_ns = ledger->waiting != 0 ? time_ns + ANSWER_NS : 0;
}

static void take_write_token(struct sql_ledger *ledger, unsigned member, uint64_t time_ns)
{
    ledger->waiting |= bit_of(member);
    if (ledger->answer_by_ns == 0) {
        ledger->answer_by_ns = time_ns + ANSWER_NS;
    }
    if (ledger->holder == 0 || time_ns > ledger->answer_by_ns) {
        pass_write_token(ledger, 0, time_ns);
    }
}

static void drop_staged(struct sql_ledger *ledger)
{
    ledger->staged_transaction = ledger->staged_bytes = ledger->staged_member = 0;
}

static bool fence_member(struct sql_ledger *ledger, const struct sql_command *command)
{
    if (command->epoch != ledger->members[command->member - 1].epoch) {
        return false;
    }
    ledger->members[command->member - 1].epoch++;
    if (ledger->staged_member == command->member) {
        drop_staged(ledger);
    }
    return true;
}

static bool accept_changes(struct sql_ledger *ledger, const struct sql_command *command)
{
    const bool continues =
        command->transaction == ledger->staged_transaction && command->staged_bytes == ledger->staged_bytes;
    if (command->version != ledger->version || command->epoch != ledger->members[command->member - 1].epoch ||
        (command->staged_bytes != 0 && !continues)) {
        return false;
    }
    if (command->kind == SQL_COMMAND_PART) {
        ledger->staged_transaction = command->transaction;
        ledger->staged_member = (uint8_t)command->member;
        ledger->staged_bytes = command->staged_bytes + command->change_bytes;
    } else {
        drop_staged(ledger);
        ledger->version++;
        ledger->file_bytes = command->file_bytes;
        ledger->members[command->member - 1].last_transaction = command->transaction;
    }
    return true;
}

bool sql_rules_apply(struct sql_ledger *ledger, const struct sql_command *command, uint64_t time_ns)
{
    const bool holds = ledger->holder == command->member;
    switch (command->kind) {
    case SQL_COMMAND_TAKE:
        if (!holds) {
            take_write_token(ledger, command->member, time_ns);
        }
        return true;
    case SQL_COMMAND_GIVE:
        if (holds) {
            pass_write_token(ledger, command->flags, time_ns);
        }
        return holds;
    case SQL_COMMAND_KEEP:
        if (holds) {
            ledger->answer_by_ns = 0;
        }
        return holds;
    case SQL_COMMAND_FENCE:
        return fence_member(ledger, command);
    case SQL_COMMAND_PART:
        break;
    case SQL_COMMAND_COMMIT:
        if (holds && ledger->waiting != 0 && (command->flags & SQL_KEEPS_WRITE_TOKEN) == 0) {
            pass_write_token(ledger, command->flags, time_ns);
        }
        break;
    }
    return accept_changes(ledger, command);
}

void sql_ledger_encode(const struct sql_ledger *ledger, uint8_t bytes[SQL_LEDGER_BYTES])
{
    sql_put(&bytes, 8, ledger->version);
    sql_put(&bytes, 8, ledger->file_bytes);
    sql_put(&bytes, 8, ledger->staged_transaction);
    sql_put(&bytes, 8, ledger->staged_bytes);
    sql_put(&bytes, 8, ledger->waiting);
    sql_put(&bytes, 8, ledger->answer_by_ns);
    sql_put(&bytes, 1, ledger->holder);
    sql_put(&bytes, 1, ledger->staged_member);
    for (size_t i = 0; i < SQL_MEMBERS_MAX; i++) {
        sql_put(&bytes, 4, ledger->members[i].epoch);
        sql_put(&bytes, 8, ledger->members[i].last_transaction);
    }
}

bool sql_ledger_decode(const uint8_t bytes[SQL_LEDGER_BYTES], struct sql_ledger *ledger)
{
    ledger->version = sql_get(&bytes, 8);
    ledger->file_bytes = sql_get(&bytes, 8);
    ledger->staged_transaction = sql_get(&bytes, 8);
    ledger->staged_bytes = sql_get(&bytes, 8);
    ledger->waiting = sql_get(&bytes, 8);
    ledger->answer_by_ns = sql_get(&bytes, 8);
    ledger->holder = (uint8_t)sql_get(&bytes, 1);
    ledger->staged_member = (uint8_t)sql_get(&bytes, 1);
    for (size_t i = 0; i < SQL_MEMBERS_MAX; i++) {
        ledger->members[i].epoch = (uint32_t)sql_get(&bytes, 4);
        ledger->members[i].last_transaction = sql_get(&bytes, 8);
    }
    return ledger->file_bytes <= SQL_FILE_BYTES_MAX && ledger->holder <= SQL_MEMBERS_MAX;
}
