/* A node's metrics in Prometheus' text format, for programs that have an HTTP server. The library has none.
 *
 * Each name begins with `dgraft_`, and its HELP line says what it measures. Each sample has the label `node`, so the
 * samples of several nodes can be merged. Counters and histograms begin at 0 when the node is opened. A sample whose
 * value this node does not know is left out. replica.h has dgraft_replica_metrics. */
#ifndef DGRAFT_METRICS_H
#define DGRAFT_METRICS_H

#include <dgraft/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A buffer of this size holds the library's metrics for the largest cluster, with the terminating zero. Three members
 * need about 13 kB. The program's own samples (struct dgraft_own_metrics) need additional space. */
#define DGRAFT_METRICS_BYTES_MAX 65536u

/* The HTTP Content-Type with which to serve the metrics. */
#define DGRAFT_METRICS_CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"

/* Writes the metrics to `text` and returns their length, as snprintf does: if that is text_bytes or more, the text is
 * truncated and must not be served. Any thread may call this, also from callbacks; it does not wait for the program's
 * functions. Cost: one stat for each file in the node's directory. */
size_t dgraft_node_metrics(struct dgraft_node *node, char *text, size_t text_bytes);

/* Writes a driver's metrics to `text` and returns their length, as dgraft_node_metrics does. Call it wherever
 * dgraft_driver_status may be called. Without the option `clock`, syncs and callbacks are counted as taking no time. */
size_t dgraft_driver_metrics(const struct dgraft_driver *driver, char *text, size_t text_bytes);

#ifdef __cplusplus
}
#endif
#endif
