#include "sql_spin.h"

#include "sql_process.h"

#include <poll.h>
#include <sched.h>
#include <sys/socket.h>

#define SHORT_WAIT_NS   (150 * NS_PER_US)
#define SHORT_WAITS_MIN 8u /* more than a small transaction has */

/* On a busy machine, a thread that yields gets the processor back late. It then does not poll for a while. */
#define LATE_NS  NS_PER_MS
#define PAUSE_NS (100 * NS_PER_MS)

static void poll_briefly(struct sql_spin *spin, int socket, uint64_t begun_ns)
{
    uint64_t took_ns = 0;
    while (took_ns < SHORT_WAIT_NS && poll(&(struct pollfd){.fd = socket, .events = POLLIN}, 1, 0) == 0) {
        (void)sched_yield();
        took_ns = sql_now_ns() - begun_ns;
    }
    if (took_ns > LATE_NS) {
        spin->not_before_ns = begun_ns + took_ns + PAUSE_NS;
    }
}

ssize_t sql_spin_receive(struct sql_spin *spin, int socket, void *bytes, size_t size)
{
    const uint64_t begun_ns = sql_now_ns();
    if (spin->short_waits == SHORT_WAITS_MIN && begun_ns >= spin->not_before_ns) {
        poll_briefly(spin, socket, begun_ns);
    }
    const ssize_t got = recv(socket, bytes, size, 0);
    if (sql_now_ns() - begun_ns >= SHORT_WAIT_NS) {
        spin->short_waits = 0;
    } else if (spin->short_waits < SHORT_WAITS_MIN) {
        spin->short_waits++;
    }
    return got;
}
