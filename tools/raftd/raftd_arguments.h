/* The options of raftd. */
#ifndef RAFTD_ARGUMENTS_H
#define RAFTD_ARGUMENTS_H

#include "tools/common/cli/cli_config.h"
#include "tools/common/http/http_address.h"

#include <dgraft/node.h>

#define RAFTD_UNSET UINT64_MAX /* store_mib or feed_mib without its option */

/* A line of the configuration file that the command line overrides. */
struct raftd_ignored {
    unsigned line;
    const char *option;
};

struct raftd_arguments {
    const char *config_path;
    const char *directory;
    const char *listen;
    const char *listen_clients;
    enum dgraft_carrier carrier;
    const char *multicast;
    const char *leaders;
    bool no_early_election;
    uint64_t election_ns;
    uint64_t heartbeat_ns;
    uint64_t datagram_bytes;
    uint64_t lease_drift_ppm;
    uint64_t write_stall_ns;
    uint64_t keep_log_ns;
    uint32_t spares;
    uint64_t snapshot_every;
    uint64_t snapshot_log_bytes; /* 0 with --snapshot-every */
    uint64_t snapshot_tail;
    uint64_t snapshot_tail_bytes; /* not an option: it follows from the size of the volume */
    const char *key_file;
    const char *record;
    uint64_t record_mib;
    uint64_t scrub_mib;  /* per hour */
    uint64_t feed_mib;   /* 0: no feed */
    uint64_t store_mib;  /* 0: none */
    uint64_t memory_mib; /* the same, but the default instead of 0 */
    struct http_address http;
    bool check_invariants;
    bool verbose;
    size_t ignored_count;
    struct raftd_ignored ignored[CLI_CONFIG_OPTIONS_MAX];
};

/* Parses the command line, and the file that --config names. Ends the process after a mistake, --help or --version. */
void raftd_arguments_parse(int argc, char **argv, struct raftd_arguments *out);

/* The same with a file that has been read. With NULL, the file is not read, and the options are not checked against each other if --config is among them. */
void raftd_arguments_parse_with(struct cli_config *config, int argc, char **argv, struct raftd_arguments *out);

#endif
