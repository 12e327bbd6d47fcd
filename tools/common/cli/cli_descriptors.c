#include "cli_descriptors.h"

#include "wire/posix/min_max.h"

#include <sys/resource.h>

#define DESCRIPTORS_WANTED 65536u

uint64_t cli_descriptors_raise(void)
{
    struct rlimit limit = {.rlim_cur = RLIM_INFINITY};
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= DESCRIPTORS_WANTED) {
        return limit.rlim_cur;
    }

    const struct rlimit raised = {dgraft_min(limit.rlim_max, DESCRIPTORS_WANTED), limit.rlim_max};
    return setrlimit(RLIMIT_NOFILE, &raised) == 0 ? raised.rlim_cur : limit.rlim_cur;
}
