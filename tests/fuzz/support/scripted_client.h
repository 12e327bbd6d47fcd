/* Replaces client_engine.h's functions in a fuzz target: there is no network, and time passes only when the caller waits.
 *
 * Each request gets the next answer of a script. Answers end with the bytes "\xff\n". The first byte of each has the
 * fate (bits 0 and 1: done, refused, in doubt, unreachable), a delay in seconds (2 and 3), and the index (4 and 5). With
 * bit 7 the payload is that of the last long answer. The payload follows; it is the sentence of a refusal. After the
 * script's end no server is reachable. */
#ifndef SCRIPTED_CLIENT_H
#define SCRIPTED_CLIENT_H

#include "input_reader.h"

/* The script is retained until the next call. */
void scripted_client_reset(struct input script);

#endif
