/* A guest's side of one open database file: it sends its calls to the member's process. */
#ifndef SQL_GUEST_H
#define SQL_GUEST_H

#include "sql_connection.h"

struct sql_guest;

/* `stub` is a descriptor of the stub file. `directory` is retained. */
int sql_guest_open(const char *directory, int stub, struct sql_access access, struct sql_guest **guest,
                   struct sql_why *why);

/* As sql_connection_call. A failure of WRITE is returned by a later call. */
int sql_guest_call(struct sql_guest *guest, const struct sql_call *call, uint8_t *bytes, uint64_t *file_bytes,
                   struct sql_why *why);

void sql_guest_close(struct sql_guest *guest);

/* For a child of fork, which does not have the socket. NULL is ignored. */
void sql_guest_free(struct sql_guest *guest);

#endif
