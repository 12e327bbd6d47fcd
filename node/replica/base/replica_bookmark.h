/* Translates between a bookmark and the bytes that the program stores. All zero is no bookmark in both. */
#ifndef REPLICA_BOOKMARK_H
#define REPLICA_BOOKMARK_H

#include <dgraft/driver.h>
#include <dgraft/replica.h>

void dgraft_replica_bookmark_encode(const struct dgraft_bookmark *bookmark,
                                    uint8_t bytes[DGRAFT_REPLICA_BOOKMARK_BYTES]);

/* Returns false if the bytes are damaged, or of a newer version. */
bool dgraft_replica_bookmark_decode(const uint8_t bytes[DGRAFT_REPLICA_BOOKMARK_BYTES],
                                    struct dgraft_bookmark *bookmark);

#endif
