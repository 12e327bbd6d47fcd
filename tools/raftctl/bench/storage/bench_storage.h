/* Measures the log alone: how fast one thread appends, compared with the simplest code that does so, and how fast a log
 * is opened, and with how much memory. */
#ifndef BENCH_STORAGE_H
#define BENCH_STORAGE_H

#include "tools/raftctl/bench/bench.h"

/* One row of the first table. */
struct bench_append_point {
    uint32_t bytes; /* size of a command */
    uint32_t batch; /* commands written with one sync */
};

/* What is measured: dgraft's storage, or a loop of pwritev and fdatasync that writes the same pieces to a file of
 * zeros. */
enum bench_append_side { BENCH_APPEND_STORAGE = 1, BENCH_APPEND_RAW = 2 };

struct bench_append_sample {
    double commands_per_s;
    uint64_t p50_ns; /* time to write and sync a batch */
    uint64_t p99_ns;
    double syncs_per_command;
    double bytes_per_payload_byte; /* bytes written, without the zeros with which segments are filled beforehand */
};

/* Appends for measure_ns in a new directory below `directory`, and removes it. Framing the records is not counted.
 * Returns false and a sentence in `why` on failure. */
bool bench_append_measure(enum bench_append_side side, const char *directory, const struct bench_append_point *point,
                          uint64_t measure_ns, struct bench_append_sample *sample, struct dgraft_why *why);

/* The log that is opened. */
struct bench_open_point {
    uint32_t bytes;
    uint32_t batch;
    uint64_t entries;
};

struct bench_open_sample {
    uint64_t open_ns;
    uint64_t cat_ns; /* time to read the same files in parts of 128 KiB, as cat does */
    uint64_t file_bytes;
    uint64_t heap_bytes; /* additional memory in use after opening */
    uint64_t peak_bytes; /* additional resident memory during opening, at most */
};

/* Makes a directory at `path` with such a log, closed cleanly, and synced once at the end. */
bool bench_open_prepare(const char *path, const struct bench_open_point *point, struct dgraft_why *why);

/* Reads the log's files, then opens the log and closes it again. */
bool bench_open_measure(const char *path, const struct bench_open_point *point, struct bench_open_sample *sample,
                        struct dgraft_why *why);

#endif
