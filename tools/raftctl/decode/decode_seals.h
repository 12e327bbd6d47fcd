/* Opens the sealed datagrams of a capture with the cluster's key. */
#ifndef DECODE_SEALS_H
#define DECODE_SEALS_H

#include <dgraft/sealing.h>

#include <stdbool.h>
#include <stddef.h>

struct decode_seals {
    struct dgraft_sealer sealers[14]; /* one for each direction and key */
    size_t count;                     /* 0: there is no key */
};

/* Reads a key file. A cluster's key opens all datagrams if `cluster` is the cluster's number, and only those of clients
 * if it is 0. A clients' key opens those of clients, monitors and callers. Returns false, and a sentence in `why`, on
 * failure. */
bool decode_seals_begin(struct decode_seals *seals, const char *key_file, uint64_t cluster, char *why,
                        size_t why_bytes);

/* Returns whether a datagram is sealed. */
bool decode_sealed(const uint8_t *bytes, size_t size);

/* Opens the sealed datagram at the beginning of `bytes`, which others may follow if several were captured as one.
 * Writes its contents to `out`, which has room for `size` bytes, and their size to *out_bytes. Returns the size of the
 * sealed datagram; 0 if no key opens it, with the reason. */
size_t decode_seals_open(const struct decode_seals *seals, const uint8_t *bytes, size_t size, uint8_t *out,
                         size_t *out_bytes, enum dgraft_refusal *refusal);

#endif
