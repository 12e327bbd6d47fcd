/* The operating system as a client's host (client_host.h). */
#include "client_host.h"

#include "wire/posix/clock.h"
#include "wire/posix/library_thread.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"
#include "wire/transport/tcp/tcp.h"
#include "wire/transport/without_key.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define POLL_MAX_NS (60 * NS_PER_S)

dgraft_time_ns dgraft_client_clock(void)
{
    return clock_now_ns(CLOCK_MONOTONIC);
}

static dgraft_time_ns read_monotonic(void *context)
{
    (void)context;
    return dgraft_client_clock();
}

static dgraft_time_ns read_boot_time(void *context)
{
    (void)context;
    return clock_now_ns(CLOCK_BOOTTIME);
}

static bool draw_number(void *context, uint64_t *out)
{
    (void)context;
    return getrandom(out, sizeof *out, 0) == (ssize_t)sizeof *out;
}

static enum dgraft_status open_udp(void *context, struct dgraft_transport **out, char *why, size_t why_bytes)
{
    (void)context;
    return dgraft_udp_open(&(struct dgraft_udp_options){.listen = NULL}, out, why, why_bytes);
}

static enum dgraft_status open_tcp(void *context, struct dgraft_transport **out, char *why, size_t why_bytes)
{
    (void)context;
    return dgraft_tcp_client_open(out, why, why_bytes);
}

static bool needs_key(void *context)
{
    (void)context;
    return !dgraft_key_is_waived();
}

static enum dgraft_status read_key_file(void *context, const char *path, struct dgraft_key *out, char *why,
                                        size_t why_bytes)
{
    (void)context;
    return dgraft_key_read(path, out, why, why_bytes);
}

/* The program may change its working directory. Links are not resolved, because secret stores replace a key by changing
 * one. /dev/fd/3 and /dev/stdin may later name any other file of the program. */
static char *absolute_path(void *context, const char *path)
{
    struct stat about;
    char *absolute = NULL;
    (void)context;
    if (stat(path, &about) != 0 || !S_ISREG(about.st_mode) || strstr(path, "/dev/fd/") == path ||
        strstr(path, "/proc/self/fd/") == path || strcmp(path, "/dev/stdin") == 0) {
        return NULL;
    }

    char *directory = path[0] != '/' ? getcwd(NULL, 0) : NULL;
    if (directory == NULL) {
        return strdup(path);
    }

    const int size = asprintf(&absolute, "%s/%s", directory, path);
    free(directory);
    return size >= 0 ? absolute : NULL;
}

static void await_datagram(void *context, struct dgraft_transport *transport, int descriptor, dgraft_time_ns wait_ns)
{
    struct pollfd ready[2] = {{.fd = transport->ops->descriptor(transport), .events = POLLIN},
                              {.fd = descriptor, .events = POLLIN}};
    (void)context;
    (void)poll(ready, 2, (int)((dgraft_min(wait_ns, POLL_MAX_NS) + NS_PER_MS - 1) / NS_PER_MS));
    if (ready[1].revents != 0) {
        eventfd_t count;
        (void)eventfd_read(descriptor, &count);
    }
}

static void interrupt_wait(void *context, int descriptor)
{
    (void)context;
    (void)eventfd_write(descriptor, 1);
}

static bool await_post(void *context, sem_t *woken, dgraft_time_ns wait_ns)
{
    (void)context;
    if (wait_ns == UINT64_MAX) {
        while (sem_wait(woken) != 0) { /* a signal has interrupted it */
        }
        return true;
    }

#if defined(__GLIBC__) && __GLIBC__ * 100 + __GLIBC_MINOR__ >= 230
    const struct timespec until = clock_deadline(CLOCK_MONOTONIC, wait_ns);
    return sem_clockwait(woken, CLOCK_MONOTONIC, &until) == 0;
#else
    const struct timespec until = clock_deadline(CLOCK_REALTIME, wait_ns);
    return sem_timedwait(woken, &until) == 0;
#endif
}

static void post_semaphore(void *context, sem_t *woken)
{
    (void)context;
    (void)sem_post(woken);
}

static void *start_thread(void *context, void *(*run)(void *argument), void *argument)
{
    pthread_t *thread = malloc(sizeof *thread);
    (void)context;
    if (thread != NULL && dgraft_thread_create(thread, NULL, run, argument) != 0) {
        free(thread);
        return NULL;
    }
    return thread;
}

static void join_thread(void *context, void *thread)
{
    (void)context;
    (void)pthread_join(*(pthread_t *)thread, NULL);
    free(thread);
}

static void detach_thread(void *context, void *thread)
{
    (void)context;
    (void)pthread_detach(*(pthread_t *)thread);
    free(thread);
}

const struct client_host *dgraft_client_system_host(void)
{
    static const struct client_scheduler scheduler = {.await_datagram = await_datagram,
                                                      .interrupt = interrupt_wait,
                                                      .sleep = await_post,
                                                      .wake = post_semaphore,
                                                      .start_thread = start_thread,
                                                      .join_thread = join_thread,
                                                      .detach_thread = detach_thread};
    static const struct client_host system = {.clock = read_monotonic,
                                              .session_clock = read_boot_time,
                                              .draw = draw_number,
                                              .open_socket = open_udp,
                                              .open_tcp = open_tcp,
                                              .relays = dgraft_tcp_client_relays,
                                              .tag_peer = dgraft_tcp_client_tag_peer,
                                              .read_key = read_key_file,
                                              .persistent_path = absolute_path,
                                              .lookup_begin = dgraft_lookup_begin,
                                              .lookup_result = dgraft_lookup_result,
                                              .lookup_release = dgraft_lookup_release,
                                              .scheduler = &scheduler,
                                              .needs_key = needs_key};
    return &system;
}
