/* What opening a replica, making a directory and restoring one take from the operating system. The simulator gives its
 * own, and so runs the code that users run. The loop's threads, keys and name lookups are not part of it. */
#ifndef DGRAFT_NODE_SYSTEM_H
#define DGRAFT_NODE_SYSTEM_H

#include <dgraft/driver.h>
#include <dgraft/transport.h>
#include <stdatomic.h>

struct node_system {
    void *context;
    struct dgraft_fs *fs;                       /* it has `describe` */
    dgraft_time_ns (*now_ns)(void *context);    /* for the deadlines of calls: it stands still during a suspend */
    dgraft_time_ns (*driver_ns)(void *context); /* the clock of the loop's turns, which does not */
    uint64_t (*wall_ns)(void *context);
    /* Returns false if there are no random numbers. */
    bool (*draw)(void *context, uint64_t *number);
    /* As dgraft_udp_open. */
    enum dgraft_status (*open_udp)(void *context, const struct dgraft_udp_options *options,
                                   struct dgraft_transport **out, struct dgraft_why *why);
    /* Waits until one of two transports has a datagram, for so many milliseconds at most. Either may be NULL. */
    void (*await_datagram)(void *context, const struct dgraft_transport *one, const struct dgraft_transport *other,
                           int timeout_ms);
    /* Both return a negative errno after a failure. The second returns a file of `fs`, which keeps others out of the
     * directory until it is closed; -EWOULDBLOCK if another has done that. */
    int (*remove_directory)(void *context, const char *path);
    int (*lock_directory)(void *context, const char *path);

    /* The rest is NULL, unless the system runs each driver itself, in place of a node's threads. */
    void (*adjust_storage)(void *context, struct dgraft_storage_options *options);
    void (*adjust_driver)(void *context, struct dgraft_driver_options *options);
    /* Other threads set *turn_wanted when they have work for the driver. Both are NULL when the node has closed. */
    void (*run_driver)(void *context, struct dgraft_driver *driver, atomic_bool *turn_wanted);
    void (*await_turn)(void *context, dgraft_time_ns until_ns); /* of that driver, or this time at the latest */
    /* Stands in for a program's own loop whenever the node waits for it. NULL: `own_loop` is ignored. */
    void (*run_loop)(void *context);

    /* These are for a system that also runs the program's threads, one at a time. The first two stand in for the thread
     * that saves a view, of which there is one at most. A call that is refused at once tells the third, which may
     * wait. */
    void (*start_saver)(void *context, void *(*run)(void *argument), void *argument);
    void (*join_saver)(void *context);
    void (*note_refusal)(void *context);
};

const struct node_system *dgraft_system_posix(void);

static inline dgraft_time_ns dgraft_system_now_ns(const struct node_system *system)
{
    return system->now_ns(system->context);
}

static inline struct dgraft_storage_options dgraft_system_storage(const struct node_system *system,
                                                                  struct dgraft_storage_options options)
{
    if (system->adjust_storage != NULL) {
        system->adjust_storage(system->context, &options);
    }
    return options;
}

/* Returns whether a node without a key must stay on loopback (without_key.h). A simulated network has no strangers. */
bool dgraft_system_needs_key(const struct node_system *system);

bool dgraft_system_has_file(const struct node_system *system, const char *directory, const char *name);

#endif
