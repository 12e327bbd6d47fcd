/* dgraft_node_open has a file of its own, because it alone refers to the transports over nng. The linker leaves this
 * file out of a program that uses only replica.h, and that program does not load nng. */
#include "nng_warning.h"
#include "node_loop.h"

enum dgraft_status dgraft_node_open(const struct dgraft_node_options *options, struct dgraft_node **out,
                                    struct dgraft_why *why)
{
    static const struct nng_transports nng = {
        .open_bus = dgraft_bus_open, .open_survey = dgraft_survey_open, .warning = dgraft_nng_warning};
    int cancel_state;
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    const struct node_variant variant = {.snapshot_calls = SNAPSHOT_CALLS_IN_TURN, .nng = &nng};
    const enum dgraft_status status = dgraft_node_open_with(dgraft_system_posix(), options, variant, out, why);
    (void)pthread_setcancelstate(cancel_state, NULL);
    return status;
}
