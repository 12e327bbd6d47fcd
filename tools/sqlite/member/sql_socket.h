/* The protocol between a guest and its member, format 1, over a Unix stream socket. Structs are sent as they are.
 *
 * The guest begins with a hello, and passes its descriptor of the stub file with it. The kernel has checked the guest's
 * permissions when it opened that, so the member only looks at which file it is and how it was opened. Then come
 * calls (sql_connection.h). The hello and the calls are answered, except for WRITE and END_READ. */
#ifndef SQL_SOCKET_H
#define SQL_SOCKET_H

#include "sql_connection.h"

#include <sys/socket.h>

#define SQL_SOCKET_FORMAT 1u

struct sql_hello {
    uint32_t format;
    uint32_t local;
    uint32_t wait_ms;
};

/* It is followed by the bytes that the call gives, or by a struct sql_why if `code` is not SQLITE_OK. */
struct sql_answer {
    int64_t code;
    uint64_t file_bytes;
};

static inline bool sql_call_is_answered(const struct sql_call *call)
{
    return call->kind != SQL_CALL_WRITE && call->kind != SQL_CALL_END_READ;
}

/* These return an adopted descriptor (sql_process.h) for the socket in a member's directory, or -1 and errno. */
int sql_socket_listen(const char *directory);
int sql_socket_connect(const char *directory);

/* Limits the time that sending and receiving wait; 0: no limit. */
void sql_socket_limit(int socket, unsigned ms);

bool sql_socket_send_hello(int socket, struct sql_hello hello, int stub);

/* Returns the descriptor of the stub file, or -1 and errno. EMFILE: it was sent, and this process cannot take it. */
int sql_socket_receive_hello(int socket, struct sql_hello *hello);

/* For one end of a socket. It begins all zero. */
struct sql_spin {
    unsigned short_waits; /* in a row */
    uint64_t not_before_ns;
};

/* As recv without flags, but polls while calls follow each other closely. Waking a thread can take longer than such a
 * call. */
ssize_t sql_spin_receive(struct sql_spin *spin, int socket, void *bytes, size_t size);

#endif
