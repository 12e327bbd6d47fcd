/* Prints the memory of one node for docs/performance.md: with the defaults, and as in the two examples. */
#include "host/host.h"

#include <stdio.h>

static void print_sizes(const char *name, const struct dgraft_config *config)
{
    (void)printf("    %s: core %u, actions %u\n", name, (unsigned)dgraft_core_size(config),
                 (unsigned)dgraft_actions_size(config));
}

int main(void)
{
    struct dgraft_config config;
    dgraft_config_defaults(&config, 1);
    print_sizes("defaults", &config);
    config.members_max = 3;
    config.runs_max = 8;
    config.inflight_max = 4;
    config.reads_max = 1;
    print_sizes("example", &config);
    (void)printf("    complete host: %u\n", (unsigned)sizeof(struct host));
    return 0;
}
