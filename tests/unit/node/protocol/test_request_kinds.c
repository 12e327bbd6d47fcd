/* The table of requests agrees with the manual, and with the keys' rights. */
#include "node/protocol/request_kinds.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#define ROW(prefix, name, number, key, effect, payload, answer)                                                        \
    "| " #name " | " #number " | " #key " | " payload " | " answer " |\n"

Test(request_kinds, stand_in_the_manual_as_they_are)
{
    static const char table[] = "|---|\n" REQUEST_KINDS(ROW, ROW) "\n";
    static char page[100000];
    FILE *file = fopen(WIRE_FORMAT_DOCUMENT, "r");
    cr_assert(file != NULL && fread(page, 1, sizeof page - 1, file) > 0 && fclose(file) == 0);
    cr_assert_not_null(strstr(page, table), "docs/wire-format.md should have:\n%s", table);
}

Test(request_kinds, let_monitors_read_only_status_and_metrics)
{
    for (uint32_t kind = 0; kind < 100; kind++) {
        const bool reports = kind == DGRAFT_ADMIN_STATUS || kind == DGRAFT_ADMIN_METRICS;
        cr_assert_eq(request_traits_of(kind).key == REQUEST_KEY_MONITOR, reports, "kind %u", kind);
        cr_assert_neq(request_traits_of(REPLICA_WHO + kind).key, REQUEST_KEY_MONITOR);
    }
}

Test(request_kinds, let_callers_make_only_calls)
{
    for (uint32_t kind = 0; kind < 100; kind++) {
        const uint32_t own = REPLICA_WHO + kind;
        const bool calls = own == CALLER_OPEN || own == CALLER_OPEN_EXTRA || own == CALLER_CLOSE ||
                           own == CALLER_SUBMIT || own == CALLER_QUERY || own == FEED_EVENTS;
        cr_assert_eq(request_traits_of(own).key == REQUEST_KEY_CALLER, calls, "kind %#x", own);
        cr_assert_neq(request_traits_of(kind).key, REQUEST_KEY_CALLER);
    }
}
