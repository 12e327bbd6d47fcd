/* Gets a session for the commands that wait for one.
 *
 * The OPEN belongs to the client, not to a command. However many commands come, time out or are cancelled, one OPEN is
 * under way while any of them waits, and each of its answers is good for all. A CLOSE may precede it
 * (client_session.c). Both are ordinary requests, whereas a command has no sequence and no place in the table until it
 * is sent. So a command that has only waited is NOT_DONE.
 *
 * When the last command is cancelled, the request leaves the table, because an idle client sends nothing. It keeps its
 * timers for the next command: every repetition that reaches the leader opens another session. */
#ifndef CLIENT_OPENING_H
#define CLIENT_OPENING_H

#include "client_engine.h"

#define CLIENT_OPEN_BYTES_MAX 8u

struct client_opening {
    struct client_request *commands[CLIENT_SESSION_SPAN]; /* oldest first */
    unsigned command_count;

    struct client_request request; /* the OPEN or the CLOSE; kind 0: none */
    uint8_t payload[CLIENT_OPEN_BYTES_MAX];
    dgraft_time_ns until_ns; /* when it begins again, without its back-off, as the next call of one thread would */

    struct request_history earlier; /* of the last one that timed out, */
    dgraft_time_ns earlier_end_ns;  /* and when it did */
};

/* client_opening_remove.c */

/* Forgets a waiting command that ends. */
void dgraft_client_opening_remove(struct client_engine *client, struct client_request *command);

/* Takes the request out of the table, if it is there. */
void dgraft_client_opening_pause(struct client_engine *client);

/* client_opening.c */

/* Lets a command wait, for which there is room. It is retained until it is sent or has ended. */
void dgraft_client_opening_add(struct client_engine *client, struct client_request *command, dgraft_time_ns now_ns);

/* Sends the commands for which there is a session now, or asks for one. Returns whether it has added to the table. */
bool dgraft_client_opening_continue(struct client_engine *client, dgraft_time_ns now_ns);

/* Ends the commands whose time is up, and continues. Returns when to call it again. */
dgraft_time_ns dgraft_client_opening_wake(struct client_engine *client, dgraft_time_ns now_ns);

#endif
