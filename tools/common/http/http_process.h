/* The `process_` metrics, as Prometheus' client libraries name them. */
#ifndef HTTP_PROCESS_H
#define HTTP_PROCESS_H

#include <stdint.h>
#include <stdio.h>

/* Writes those of this process, which started `started_s` seconds after 1970. */
void http_process_write_metrics(FILE *stream, uint64_t started_s);

#endif
