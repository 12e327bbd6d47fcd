/* The common part of all commands that ask servers: their options, and their error messages. */
#ifndef RAFTCTL_CLIENT_OPTIONS_H
#define RAFTCTL_CLIENT_OPTIONS_H

#include "node/client/kv/kv_frontend.h"

#include <argp.h>

#define EXIT_MISUSE 2

struct client_options {
    const char *servers;  /* NULL before parsing: then --servers or DGRAFT_SERVERS */
    const char *key_file; /* NULL: datagrams are not sealed */
    double timeout_seconds;
    enum client_mode mode;
    bool offline; /* the command asks no server */
};

/* Returns the key file to use: the given one, or the one in DGRAFT_KEY; NULL: none. */
const char *client_key_file(const char *given);

#define CLIENT_NO_MEMBERS_TEXT                                                                                         \
    "this stub file has no `members`, so its member has no port to ask: give it a list of one"

/* Returns the list of servers: the given one, or that in the stub file at this path; NULL: it has none. Sets
 * *key_file, unless it is given. */
const char *client_servers(const char *given, const char **key_file);

/* Writes the option that a raftd needs to join servers which are asked with this key file: "" without one. Nodes do not
 * take the clients' key, so " --key CLUSTERKEY" stands for their own. Returns `text`. */
const char *client_raftd_key(const char *key_file, char *text, size_t text_bytes);

/* For argp's children; its input is a struct client_options with the defaults. */
extern const struct argp client_argp;

/* Never returns 0, which the library takes for its default. */
unsigned client_timeout_ms(const struct client_options *client);

/* Opens a client; a callers' key is refused. On failure prints a sentence to stderr, sets the exit code and returns NULL. */
struct client_engine *client_open(const char *program, const struct client_options *client, int *exit_code);

/* Prints why a request was not done to stderr. Returns the exit code. */
int client_failed(const char *program, const struct client_request *ask);

/* Returns whether a key is valid. Otherwise prints a sentence to stderr: it is too long, or empty. */
bool client_key_valid(const char *program, const char *key);

#endif
