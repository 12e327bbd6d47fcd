/* An address of this machine on which no test that runs at the same time listens. */
#ifndef TESTS_OWN_ADDRESS_H
#define TESTS_OWN_ADDRESS_H

#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Returns an address of this process, with a free port. */
static inline const char *own_address(void)
{
    static char text[32];
    const unsigned pid = (unsigned)getpid();
    (void)snprintf(text, sizeof text, "127.%u.%u.%u:0", 1 + pid / 62500 % 250, pid / 250 % 250, 1 + pid % 250);
    return text;
}

/* Writes a list of three members at that address, with other ports in each call. The system does not assign such low
 * ports, so no other socket takes one while its member is closed. */
static inline void own_members(char list[256])
{
    static _Atomic unsigned lists;
    const unsigned port = 17100 + 3 * lists++;
    const char *address = own_address();
    const int host = (int)strcspn(address, ":");
    (void)snprintf(list, 256, "1=%.*s:%u,2=%.*s:%u,3=%.*s:%u", host, address, port, host, address, port + 1, host,
                   address, port + 2);
}

#endif
