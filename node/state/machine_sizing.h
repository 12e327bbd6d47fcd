/* Whose log begins with small segments. */
#ifndef DGRAFT_NODE_MACHINE_SIZING_H
#define DGRAFT_NODE_MACHINE_SIZING_H

#include "segment_growth.h"

#include <dgraft/driver.h>

/* Only a program on replica.h has an extension. One with a state on a disk needs whole segments as its reserve. */
static inline enum segment_sizing dgraft_machine_sizing(const struct dgraft_state_machine *machine)
{
    return machine->extension != NULL && machine->apply_durably == NULL ? SEGMENTS_GROWING : SEGMENTS_FIXED;
}

#endif
