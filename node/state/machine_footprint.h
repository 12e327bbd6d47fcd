/* The exact sizes of a state that shares the log's volume. The program updates them, and the driver bounds the log by
 * them (bound_rule_disk.c). In return, the program sends only small commands while its status says that this member
 * or a majority lacks room. */
#ifndef DGRAFT_NODE_MACHINE_FOOTPRINT_H
#define DGRAFT_NODE_MACHINE_FOOTPRINT_H

#include <stdint.h>

struct dgraft_machine_footprint {
    _Atomic uint64_t stored_bytes; /* of all its lasting files; 0: the log gets no bound for now */
    _Atomic uint64_t saved_bytes;  /* that a save would write */
    _Atomic uint64_t staged_bytes; /* that an unfinished transaction adds to both, until a small command drops it */
};

#endif
