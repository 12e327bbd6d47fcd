/* dgraft_node_open has a file of its own, because it alone refers to the transports over nng. The linker leaves this
 * file out of a program that uses only replica.h, and that program does not load nng. */
#include "node_loop.h"
#include "wire/posix/standard_error.h"
#include "wire/transport/nng/nng_warning.h"

static void log_to_stderr(void *context, enum dgraft_log_level level, const char *text)
{
    (void)context;
    if ((level == DGRAFT_LOG_ERROR || level == DGRAFT_LOG_WARNING) && dgraft_stderr_is_log()) {
        dgraft_stderr_print(text);
    }
}

enum dgraft_status dgraft_node_open(const struct dgraft_node_options *options, struct dgraft_node **out,
                                    struct dgraft_why *why)
{
    static const struct nng_transports nng = {
        .open_bus = dgraft_bus_open, .open_survey = dgraft_survey_open, .warning = dgraft_nng_warning};
    struct dgraft_node_options with_log = *options;
    if (with_log.sink.log == NULL) {
        with_log.sink.log = log_to_stderr;
    }

    int cancel_state;
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    const struct node_variant variant = {.snapshot_calls = SNAPSHOT_CALLS_IN_TURN, .nng = &nng};
    const enum dgraft_status status = dgraft_node_open_with(dgraft_system_posix(), &with_log, variant, out, why);
    (void)pthread_setcancelstate(cancel_state, NULL);
    return status;
}
