/* The format of key files, for code that creates the file itself. sealing.h has the usual functions. */
#ifndef DGRAFT_WIRE_KEY_FILE_H
#define DGRAFT_WIRE_KEY_FILE_H

#include <dgraft/sealing.h>

/* Writes a key's line to an open file. Returns false and errno on failure. */
bool dgraft_key_print(int file, const struct dgraft_key *key);

#endif
