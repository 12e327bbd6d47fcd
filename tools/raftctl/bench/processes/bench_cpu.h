/* The CPU time of a cluster. */
#ifndef BENCH_CPU_H
#define BENCH_CPU_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* Both figures are CPU time divided by the time that passed. */
struct bench_cpu {
    double processes;
    double kernel;       /* the kernel's threads for disk and network, including their work for other programs */
    bool kernel_visible; /* false in a container with its own process ids */
};

/* Sleeps for `warm_ns`, and then measures for `measure_ns`. A handled signal ends it early, and all figures are 0. */
struct bench_cpu bench_cpu_measure(const pid_t *processes, size_t count, uint64_t warm_ns, uint64_t measure_ns);

#endif
