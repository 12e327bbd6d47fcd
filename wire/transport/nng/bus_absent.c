/* Replaces the bus and survey transports in builds without nng (DGRAFT_BUS=OFF). */
#include "nng_warning.h"

#include <dgraft/transport.h>

#include <stdio.h>

enum dgraft_status dgraft_bus_open(const struct dgraft_bus_options *options, struct dgraft_transport **out, char *why,
                                   size_t why_bytes)
{
    (void)options;
    *out = NULL;
    (void)snprintf(why, why_bytes,
                   "this program was built without the transports bus and survey: build it with DGRAFT_BUS=ON");
    return DGRAFT_STATUS_UNSUPPORTED;
}

enum dgraft_status dgraft_survey_open(const struct dgraft_bus_options *options, struct dgraft_transport **out,
                                      char *why, size_t why_bytes)
{
    return dgraft_bus_open(options, out, why, why_bytes);
}

const char *dgraft_nng_warning(void)
{
    return NULL;
}
