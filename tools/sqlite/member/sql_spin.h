/* Lets a guest and its member poll their socket while calls follow each other closely. Waking a thread can take longer
 * than such a call. */
#ifndef SQL_SPIN_H
#define SQL_SPIN_H

#include <stdint.h>
#include <sys/types.h>

/* For one end of a socket. It begins all zero. */
struct sql_spin {
    unsigned short_waits; /* in a row */
    uint64_t not_before_ns;
};

/* As recv without flags. */
ssize_t sql_spin_receive(struct sql_spin *spin, int socket, void *bytes, size_t size);

#endif
