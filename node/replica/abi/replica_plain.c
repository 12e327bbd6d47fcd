/* The functions of replica.h that take structs, under their plain names, for dlsym and other languages. Their callers
 * cannot tell their sizes, so these functions take the structs of the first shared library for ever. */
#define DGRAFT_REPLICA_PLAIN
#include "replica_sized.h"

/* replica_sized_check.c has the real function. This one is never emitted, or every user of this file would link it. */
#define dgraft_replica_check unused_check
static inline __attribute__((unused)) enum dgraft_replica_finding
unused_check(const struct dgraft_replica_options *options, const struct dgraft_replica_check_options *check,
             struct dgraft_replica_check_report *report);

#define DEFINE_PLAIN(name, type, return_, parameters, ...)                                                             \
    type dgraft_replica_##name parameters                                                                              \
    {                                                                                                                  \
        return_ dgraft_replica_##name##_sized(&first_sizes, __VA_ARGS__);                                              \
    }
DGRAFT_REPLICA_SIZED(DEFINE_PLAIN)
