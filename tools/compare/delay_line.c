/* delay_line DEVICE MICROSECONDS: makes a TUN device that returns each packet so much later. It prints a line when the
 * device exists. Not every kernel has netem. */
#include "wire/posix/clock.h"

#include <err.h>
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { PACKETS_MAX = 4096, PACKET_BYTES_MAX = 1500 };

static struct packet {
    uint64_t due_ns;
    size_t size;
    uint8_t bytes[PACKET_BYTES_MAX];
} ring[PACKETS_MAX];

static uint64_t taken, returned; /* how many packets */

static void take_packets(int device, uint64_t delay_ns)
{
    while (taken - returned < PACKETS_MAX) {
        struct packet *packet = &ring[taken % PACKETS_MAX];
        const ssize_t size = read(device, packet->bytes, sizeof packet->bytes);
        if (size <= 0) {
            return;
        }
        packet->size = (size_t)size;
        packet->due_ns = clock_now_ns(CLOCK_MONOTONIC) + delay_ns;
        taken++;
    }
}

/* Returns how long to wait for the next packet that is due. */
static uint64_t return_packets(int device)
{
    for (; returned < taken; returned++) {
        const struct packet *packet = &ring[returned % PACKETS_MAX];
        const uint64_t now_ns = clock_now_ns(CLOCK_MONOTONIC);
        if (packet->due_ns > now_ns) {
            return packet->due_ns - now_ns;
        }
        if (write(device, packet->bytes, packet->size) < 0) {
            err(1, "returning a packet");
        }
    }
    return NS_PER_S;
}

int main(int count, char **arguments)
{
    if (count != 3) {
        errx(2, "usage: delay_line DEVICE MICROSECONDS");
    }

    struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
    (void)snprintf(request.ifr_name, sizeof request.ifr_name, "%s", arguments[1]);
    const int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
    if (device < 0 || ioctl(device, TUNSETIFF, &request) != 0) {
        err(1, "/dev/net/tun");
    }
    (void)prctl(PR_SET_TIMERSLACK, 1);
    (void)dprintf(STDOUT_FILENO, "ready\n");

    const uint64_t delay_ns = strtoull(arguments[2], NULL, 10) * NS_PER_US;
    for (;;) {
        take_packets(device, delay_ns);
        const struct timespec wait = timespec_of_ns(return_packets(device));
        (void)ppoll(&(struct pollfd){.fd = device, .events = POLLIN}, 1, &wait, NULL);
    }
}
