/* Starts nng, unless that would crash the process. */
#ifndef DGRAFT_NNG_START_H
#define DGRAFT_NNG_START_H

#include <dgraft/status.h>

#include <stddef.h>

/* Call this before any function of nng, from any thread. Returns OK; or a sentence in `why` and NO_MEMORY if threads or
 * memory are short, UNSUPPORTED in a child of a process that has used nng, or NETWORK. */
enum dgraft_status dgraft_nng_start(char *why, size_t why_bytes);

#endif
