/* Writes a node's metrics in Prometheus' text format. */
#ifndef DGRAFT_NODE_METRICS_TEXT_H
#define DGRAFT_NODE_METRICS_TEXT_H

#include "metrics_record.h"

struct metrics_source {
    const struct metrics *recorded;
    const struct dgraft_driver_status *status;
    struct dgraft_storage_usage usage;
    dgraft_time_ns now_ns; /* by the clock of the driver's turns */
    uint64_t wall_ns;
    dgraft_time_ns processor_wait_ns; /* 0: unknown */
};

/* Returns as snprintf does. */
size_t dgraft_metrics_write(const struct metrics_source *source, char *text, size_t text_bytes);

#endif
