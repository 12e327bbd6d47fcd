/* What the library's own senders may ask of the fragment layer, besides dgraft/fragment.h. */
#ifndef DGRAFT_FRAGMENT_PRIVATE_H
#define DGRAFT_FRAGMENT_PRIVATE_H

#include <dgraft/fragment.h>

/* Drops the message with this key to an address, if no piece of it has left. One that has begun goes on, because it
 * holds one of the receiver's few places until it is complete. */
void dgraft_fragments_withdraw(struct dgraft_fragments *fragments, const struct dgraft_address *address, uint64_t key);

#endif
