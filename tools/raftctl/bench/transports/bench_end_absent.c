/* Replaces the plain nng sockets in builds without nng (DGRAFT_BUS=OFF). */
#include "bench_end.h"

#include <stdio.h>

bool bench_end_open_nng(struct bench_end *end, struct dgraft_why *why)
{
    (void)end;
    (void)snprintf(why->text, sizeof why->text, "this program was built without nng: build it with DGRAFT_BUS=ON");
    return false;
}
