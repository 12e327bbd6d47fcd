/* What a node says at its start about the nng that it has loaded. */
#ifndef DGRAFT_WIRE_NNG_WARNING_H
#define DGRAFT_WIRE_NNG_WARNING_H

/* Returns a sentence if this version of nng has known bugs; otherwise NULL. A program that refers to it loads nng. */
const char *dgraft_nng_warning(void);

#endif
