/* Tells a service manager, such as systemd, how far a server is. The protocol is that of sd_notify(3). */
#ifndef CLI_NOTIFY_H
#define CLI_NOTIFY_H

/* Sends a state such as "READY=1". `name` is from NOTIFY_SOCKET: a path, or "@" and the name of an abstract socket.
 * `flags` are for sendto. Returns 0 or an errno. */
int cli_notify(const char *name, const char *state, int flags);

#endif
