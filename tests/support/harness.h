/* The harness for tests in C that run in real time. This header checks, reads the clock, naps, waits for a condition,
 * and finds an address. It needs only POSIX, so scripts can compile a test with it against any release.
 * harness_members.h starts members. */
#ifndef TESTS_HARNESS_H
#define TESTS_HARNESS_H

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum {
    PATIENCE_MS = 60000, /* only catches a hang: no test expects anything to happen sooner */
    OWN_ADDRESS_BYTES = 32
};

/* Ends the process with a message unless the condition holds. It works without Criterion, which does not start under
 * ThreadSanitizer. */
#define CHECK(condition, ...)                                                                                          \
    do {                                                                                                               \
        if (!(condition)) {                                                                                            \
            (void)fprintf(stderr, "%s:%d: %s: ", __FILE__, __LINE__, #condition);                                      \
            (void)fprintf(stderr, __VA_ARGS__);                                                                        \
            (void)fputc('\n', stderr);                                                                                 \
            exit(1);                                                                                                   \
        }                                                                                                              \
    } while (0)

/* Returns the time of the monotonic clock. */
static inline uint64_t clock_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static inline uint64_t clock_ms(void)
{
    return clock_ns() / 1000000;
}

static inline double clock_seconds(void)
{
    return (double)clock_ns() / 1e9;
}

/* A signal can end a nap early. */
static inline void nap_us(uint64_t us)
{
    (void)nanosleep(&(struct timespec){.tv_sec = (time_t)(us / 1000000), .tv_nsec = (long)(us % 1000000 * 1000)}, NULL);
}

static inline void nap_ms(uint64_t ms)
{
    nap_us(ms * 1000);
}

/* Evaluates the condition every millisecond until it holds, and fails as CHECK does if it never does. It counts naps
 * instead of reading a clock, so a process that was paused does not give up early. */
#define AWAIT(condition)                                                                                               \
    for (unsigned waited_ms = 0; !(condition); waited_ms++, nap_ms(1)) {                                               \
        CHECK(waited_ms < PATIENCE_MS, "waited in vain for %s", #condition);                                           \
    }

/* Writes and returns a loopback address that belongs to this process, so that tests can run at the same time. The
 * harnesses for shell and Python use the same formula. No interface lists this address, so a socket that sends to a
 * multicast group must use 127.0.0.1 instead, or its datagrams leave the machine. */
static inline const char *own_host(char text[OWN_ADDRESS_BYTES])
{
    const unsigned pid = (unsigned)getpid();
    (void)snprintf(text, OWN_ADDRESS_BYTES, "127.%u.%u.%u", 1 + pid / 62500, pid / 250 % 250, 1 + pid % 250);
    return text;
}

/* Writes and returns that address with a port. Use 0, or a port below 32768: the system does not assign those, so no
 * other socket takes one while its member is closed. */
static inline const char *own_address(char text[OWN_ADDRESS_BYTES], unsigned port)
{
    char host[OWN_ADDRESS_BYTES];
    (void)snprintf(text, OWN_ADDRESS_BYTES, "%.20s:%u", own_host(host), port);
    return text;
}

/* Writes and returns a multicast group and port for this process. */
static inline const char *own_group(char text[OWN_ADDRESS_BYTES])
{
    const unsigned pid = (unsigned)getpid();
    (void)snprintf(text, OWN_ADDRESS_BYTES, "239.78.%u.%u:7100", pid / 256 % 256, pid % 256);
    return text;
}

#endif
