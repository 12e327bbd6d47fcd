/* The limit of open files of a server. */
#ifndef CLI_DESCRIPTORS_H
#define CLI_DESCRIPTORS_H

#include <stdint.h>

/* Raises the soft limit to 65,536, as far as the hard limit allows. The usual one of 1,024 exists for select(), which
 * the program must not use. Returns the limit that is in force. */
uint64_t cli_descriptors_raise(void);

#endif
