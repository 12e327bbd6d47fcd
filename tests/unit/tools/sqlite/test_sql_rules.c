/* A holder keeps the write token for as long as it answers each TAKE within two seconds of log time. */
#include "tools/sqlite/state/sql_rules.h"

#include <criterion/criterion.h>

static struct sql_ledger ledger;

/* Applies a command, and returns the holder. */
static unsigned holder_after(enum sql_command_kind kind, unsigned member, uint64_t time_ms)
{
    (void)sql_rules_apply(&ledger, &(struct sql_command){.kind = kind, .member = member}, time_ms * 1000000);
    return ledger.holder;
}

Test(sql_rules, a_holder_keeps_the_write_token_while_it_answers)
{
    cr_assert(holder_after(SQL_COMMAND_TAKE, 1, 1000) == 1, "a free write token is taken at once");
    for (uint64_t ms = 10000; ms < 40000; ms += 10000) {
        cr_assert(holder_after(SQL_COMMAND_TAKE, 2, ms) == 1, "the time to answer begins with the TAKE");
        cr_assert(holder_after(SQL_COMMAND_TAKE, 3, ms + 2000) == 1, "the holder has two seconds");
        cr_assert(holder_after(SQL_COMMAND_KEEP, 1, ms + 2000) == 1, "KEEP keeps the write token");
    }
    cr_assert(holder_after(SQL_COMMAND_TAKE, 3, 40000) == 1, "the time to answer begins with the TAKE");
    cr_assert(holder_after(SQL_COMMAND_TAKE, 3, 42001) == 2,
              "a silent holder loses the write token to the next in line");
}
