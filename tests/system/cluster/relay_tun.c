/* A device in each node's network namespace, through which all that the node says passes as IP packets: whatever it
 * speaks, and with the kernel's own TCP. Packets go to whoever has their destination's address. IPv4 only. */
#include "relay_doors.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define TAKEN_AT_ONCE 256

/* Makes the device in the namespace that the process is in. Returns its descriptor, or -1. */
static int device_make(const char *address)
{
    char command[200];
    struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
    const int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    (void)snprintf(request.ifr_name, sizeof request.ifr_name, "relay");
    (void)snprintf(command, sizeof command,
                   "ip link set lo up && ip address add %s/24 dev relay && ip link set relay txqueuelen 5000 up",
                   address);
    if (device >= 0 && (ioctl(device, TUNSETIFF, &request) != 0 || system(command) != 0)) {
        close(device);
        return -1;
    }
    return device;
}

bool relay_tun_open(struct relay *relay, int node, const char *text, char *why, size_t why_bytes)
{
    struct relay_place *place = &relay->places[node];
    struct sockaddr_in inside = {.sin_family = AF_INET};
    char path[100];
    const char *comma = strchr(text, ',');
    if (comma == NULL || comma - text > 60 || inet_pton(AF_INET, comma + 1, &inside.sin_addr) != 1) {
        snprintf(why, why_bytes, "%.100s is not NAMESPACE,ADDRESS: a name of `ip netns` and an IPv4 address", text);
        return false;
    }
    (void)snprintf(path, sizeof path, "/run/netns/%.*s", (int)(comma - text), text);
    const int home = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
    const int there = open(path, O_RDONLY | O_CLOEXEC);
    if (there >= 0 && setns(there, CLONE_NEWNET) == 0) {
        place->descriptor = device_make(comma + 1);
        if (setns(home, CLONE_NEWNET) != 0) {
            abort(); /* what follows would happen in the wrong place */
        }
    }
    if (place->descriptor < 0) {
        snprintf(why, why_bytes, "node %d: %.60s: no device there: %s", node, path, strerror(errno));
    }
    close(home);
    close(there);
    memcpy(&place->inside, &inside, sizeof inside);
    return place->descriptor >= 0;
}

void relay_tun_take(struct relay *relay, int place, uint64_t now_ns)
{
    static uint8_t packet[65536];
    for (int i = 0; i < TAKEN_AT_ONCE; i++) {
        const ssize_t got = read(relay->places[place].descriptor, packet, sizeof packet);
        if (got <= 0) {
            return;
        }
        for (int to = 1; to <= RELAY_NODES_MAX && got >= 20 && packet[0] >> 4 == 4; to++) {
            struct sockaddr_in inside;
            memcpy(&inside, &relay->places[to].inside, sizeof inside);
            if (relay->places[to].descriptor >= 0 && memcmp(packet + 16, &inside.sin_addr, 4) == 0) {
                relay_ways_carry(relay->ways, now_ns, place, to, packet, (size_t)got);
                break;
            }
        }
    }
}

void relay_tun_deliver(void *context, int from, int to, const uint8_t *bytes, size_t size)
{
    const struct relay *relay = context;
    (void)from;
    /* What finds no room is lost, as on any device. */
    if (write(relay->places[to].descriptor, bytes, size) < 0) {
        return;
    }
}
