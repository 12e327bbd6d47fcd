/* The functions of replica.h that take structs, under their plain names, for dlsym and other languages. Their callers
 * cannot tell their sizes, so these functions take the structs of the first shared library for ever. */
#define DGRAFT_REPLICA_PLAIN
#include <dgraft/replica.h>

#define END_OF(type, field) (offsetof(struct type, field) + sizeof((struct type *)NULL)->field)

/* The last fields in version 0.2.0. They stay as they are when a struct grows. */
static const struct dgraft_replica_sizes first_sizes = {.options = END_OF(dgraft_replica_options, version),
                                                        .result = END_OF(dgraft_replica_result, delivered),
                                                        .status = END_OF(dgraft_replica_status, time_ahead_ns),
                                                        .call = END_OF(dgraft_replica_call, local),
                                                        .context = END_OF(dgraft_replica_context, version),
                                                        .source = END_OF(dgraft_replica_source, backup),
                                                        .command = END_OF(dgraft_replica_command, version),
                                                        .check_options =
                                                            END_OF(dgraft_replica_check_options, timeout_ms),
                                                        .check_report = END_OF(dgraft_replica_check_report, why)};

#define DEFINE_PLAIN(name, type, return_, parameters, ...)                                                             \
    type dgraft_replica_##name parameters                                                                              \
    {                                                                                                                  \
        return_ dgraft_replica_##name##_sized(&first_sizes, __VA_ARGS__);                                              \
    }
DGRAFT_REPLICA_SIZED(DEFINE_PLAIN)
