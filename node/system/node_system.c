/* The operating system's side of node_system.h. */
#include "node_system.h"

#include "wire/posix/clock.h"
#include "wire/transport/without_key.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/random.h>
#include <unistd.h>

static dgraft_time_ns read_clock(void *context)
{
    (void)context;
    return clock_now_ns(CLOCK_MONOTONIC);
}

static dgraft_time_ns read_driver_clock(void *context)
{
    (void)context;
    return clock_now_ns(CLOCK_BOOTTIME);
}

static uint64_t read_wall_clock(void *context)
{
    (void)context;
    return clock_now_ns(CLOCK_REALTIME);
}

static bool draw_number(void *context, uint64_t *number)
{
    (void)context;
    return getrandom(number, sizeof *number, 0) == (ssize_t)sizeof *number;
}

static enum dgraft_status open_udp(void *context, const struct dgraft_udp_options *options,
                                   struct dgraft_transport **out, struct dgraft_why *why)
{
    (void)context;
    (void)dgraft_why_set(why, DGRAFT_OK, "%s", "");
    why->code = dgraft_udp_open(options, out, why->text, sizeof why->text);
    return why->code;
}

static struct pollfd poll_for_input(const struct dgraft_transport *transport)
{
    return (struct pollfd){.fd = transport != NULL ? transport->ops->descriptor(transport) : -1, .events = POLLIN};
}

static void await_datagram(void *context, const struct dgraft_transport *one, const struct dgraft_transport *other,
                           int timeout_ms)
{
    struct pollfd ready[2] = {poll_for_input(one), poll_for_input(other)};
    (void)context;
    (void)poll(ready, 2, timeout_ms);
}

static int remove_directory(void *context, const char *path)
{
    (void)context;
    return rmdir(path) == 0 ? 0 : -errno;
}

static int lock_directory(void *context, const char *path)
{
    const int file = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    (void)context;
    if (file < 0) {
        return -errno;
    }
    if (flock(file, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) { /* not all file systems have locks */
        (void)close(file);
        return -EWOULDBLOCK;
    }
    return file;
}

static struct node_system posix = {.now_ns = read_clock,
                                   .driver_ns = read_driver_clock,
                                   .wall_ns = read_wall_clock,
                                   .draw = draw_number,
                                   .open_udp = open_udp,
                                   .await_datagram = await_datagram,
                                   .remove_directory = remove_directory,
                                   .lock_directory = lock_directory};

static void find_files(void)
{
    posix.fs = dgraft_fs_posix();
}

const struct node_system *dgraft_system_posix(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, find_files);
    return &posix;
}

bool dgraft_system_needs_key(const struct node_system *system)
{
    return system == dgraft_system_posix() && !dgraft_key_is_waived();
}

bool dgraft_system_has_file(const struct node_system *system, const char *directory, const char *name)
{
    char path[PATH_MAX + NAME_MAX + 2];
    struct dgraft_fs_stat facts;
    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    return system->fs->ops->describe(system->fs, path, &facts) == 0;
}
