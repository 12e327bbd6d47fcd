/* relay: stands between the nodes of a cluster, and loses, repeats, reorders, delays and cuts what they say.
 *
 *     relay [--seed N] NODE=OUTSIDE,INSIDE...                    udp, on the loopback device
 *     relay [--seed N] --namespaces NODE=NAMESPACE,ADDRESS...    anything over IPv4; wants root
 *
 * The members' list of the cluster has the OUTSIDE addresses; each raftd is started with --listen INSIDE. Clients speak
 * to either. With namespaces (made before by `ip netns add`) a node runs in its own, at ADDRESS, and reaches the others
 * through the relay only. It prints "ready", then reads commands, one a line, and answers each with one line, "ok" or
 * what is wrong:
 *
 *     FROM TO SETTING=VALUE...   changes the way from one node to another; FROM and TO are a node's number, * for every
 *                                node, or 0 for the clients. Settings keep their value until they are given another:
 *           lose=PERCENT repeat=PERCENT reorder=PERCENT delay=MS jitter=MS cut=0|1 rate=KBIT_PER_SECOND
 *     counts [FROM TO]           taken=N bytes=N lost=N cut=N repeated=N reordered=N delayed=N overflowed=N
 *
 * What is cut comes back with cut=0, and the other settings hold again. It ends when its input does, so that it
 * outlives no test. The same seed gives the datagrams of a way the same fates, in the order in which they come.
 */
#include "relay_doors.h"
#include "tests/support/harness.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Reads a node's number, or "*" as the range of all. */
static bool range_read(const char *text, int *first, int *last)
{
    char *end;
    if (text == NULL) {
        return false;
    }
    if (strcmp(text, "*") == 0) {
        *first = 1;
        *last = RELAY_NODES_MAX;
        return true;
    }
    const long number = strtol(text, &end, 10);
    *first = *last = (int)number;
    return end != text && *end == 0 && number >= 0 && number <= RELAY_NODES_MAX;
}

/* Changes one setting. Returns false when it is none, or the value is out of its bounds. */
static bool rule_set(struct relay_rule *rule, const char *setting)
{
    static const char *const names[] = {"lose=", "repeat=", "reorder=", "delay=", "jitter=", "cut=", "rate="};
    double *const percents[] = {&rule->lose_percent, &rule->repeat_percent, &rule->reorder_percent};
    unsigned which = 0;
    while (which < 7 && strncmp(setting, names[which], strlen(names[which])) != 0) {
        which++;
    }
    if (which == 7) {
        return false;
    }
    char *end;
    const char *text = setting + strlen(names[which]);
    const double value = strtod(text, &end);
    const double most = which < 3 ? 100 : which < 5 ? 60000 : which == 5 ? 1 : 1e9;
    if (end == text || *end != 0 || !(value >= 0 && value <= most)) {
        return false;
    }
    if (which < 3) {
        *percents[which] = value;
    } else if (which < 5) {
        *(which == 3 ? &rule->delay_ns : &rule->jitter_ns) = (uint64_t)(value * 1e6);
    } else if (which == 5) {
        rule->cut = value != 0;
    } else {
        rule->kbit_per_second = value;
    }
    return true;
}

static void counts_print(const struct relay *relay, int first_from, int last_from, int first_to, int last_to)
{
    struct relay_counts sum = {0};
    for (int from = first_from; from <= last_from; from++) {
        for (int to = first_to; to <= last_to; to++) {
            const struct relay_counts *one = relay_ways_counts(relay->ways, from, to);
            sum.taken += one->taken;
            sum.taken_bytes += one->taken_bytes;
            sum.lost += one->lost;
            sum.cut += one->cut;
            sum.repeated += one->repeated;
            sum.reordered += one->reordered;
            sum.delayed += one->delayed;
            sum.overflowed += one->overflowed;
        }
    }
    printf("taken=%llu bytes=%llu lost=%llu cut=%llu repeated=%llu reordered=%llu delayed=%llu overflowed=%llu\n",
           (unsigned long long)sum.taken, (unsigned long long)sum.taken_bytes, (unsigned long long)sum.lost,
           (unsigned long long)sum.cut, (unsigned long long)sum.repeated, (unsigned long long)sum.reordered,
           (unsigned long long)sum.delayed, (unsigned long long)sum.overflowed);
}

/* Carries out a command and prints its answer. A command with a mistake changes nothing behind the mistake. */
static void obey(struct relay *relay, char *line)
{
    int from[2] = {0, RELAY_NODES_MAX};
    int to[2] = {0, RELAY_NODES_MAX};
    char *rest = NULL;
    const char *word = strtok_r(line, " \t\r", &rest);
    const bool counts = word != NULL && strcmp(word, "counts") == 0;
    word = counts ? strtok_r(NULL, " \t\r", &rest) : word;
    if ((!counts || word != NULL) &&
        (!range_read(word, &from[0], &from[1]) || !range_read(strtok_r(NULL, " \t\r", &rest), &to[0], &to[1]))) {
        printf("FROM TO is wanted, each a node's number, * or 0, and not %s\n", word != NULL ? word : "nothing");
        return;
    }
    if (counts) {
        counts_print(relay, from[0], from[1], to[0], to[1]);
        return;
    }
    while ((word = strtok_r(NULL, " \t\r", &rest)) != NULL) {
        for (int i = from[0]; i <= from[1]; i++) {
            for (int j = to[0]; j <= to[1]; j++) {
                if (!rule_set(relay_ways_rule(relay->ways, i, j), word)) {
                    printf("no setting, or none of its values: %s\n", word);
                    return;
                }
            }
        }
    }
    printf("ok\n");
}

/* Reads commands. Returns false when there will be no more. */
static bool commands_read(struct relay *relay)
{
    static char text[4096];
    static size_t used;
    const ssize_t got = read(STDIN_FILENO, text + used, sizeof text - 1 - used);
    if (got <= 0) {
        return got < 0 && errno == EINTR;
    }
    used += (size_t)got;
    text[used] = 0;
    char *line = text;
    for (char *end = strchr(line, '\n'); end != NULL; end = strchr(line, '\n')) {
        *end = 0;
        obey(relay, line);
        line = end + 1;
    }
    used -= (size_t)(line - text);
    memmove(text, line, used);
    return used < sizeof text - 1;
}

static void serve(struct relay *relay, void (*take)(struct relay *relay, int place, uint64_t now_ns))
{
    struct pollfd ready[RELAY_PLACES];
    uint64_t next_ns = UINT64_MAX;
    for (;;) {
        ready[0] = (struct pollfd){.fd = STDIN_FILENO, .events = POLLIN};
        for (int i = 1; i < RELAY_PLACES; i++) {
            ready[i] = (struct pollfd){.fd = relay->places[i].descriptor, .events = POLLIN};
        }
        const uint64_t before_ns = clock_ns();
        const uint64_t wait_ns = next_ns > before_ns ? next_ns - before_ns : 0;
        const struct timespec wait = {.tv_sec = (time_t)(wait_ns / 1000000000u),
                                      .tv_nsec = (long)(wait_ns % 1000000000u)};
        (void)ppoll(ready, RELAY_PLACES, next_ns == UINT64_MAX ? NULL : &wait, NULL);
        if (ready[0].revents != 0 && !commands_read(relay)) {
            return;
        }
        for (int i = 1; i < RELAY_PLACES; i++) {
            if (ready[i].revents != 0) {
                take(relay, i, clock_ns());
            }
        }
        next_ns = relay_ways_wake(relay->ways, clock_ns());
    }
}

static int fail(const char *why)
{
    fprintf(stderr, "relay: %s\n", why);
    return 2;
}

int main(int argc, char **argv)
{
    static struct relay relay;
    char why[300];
    int at = 1;
    uint64_t seed = 1;
    if (argc > 2 && strcmp(argv[1], "--seed") == 0) {
        seed = strtoull(argv[2], NULL, 10);
        at = 3;
    }
    const bool namespaces = at < argc && strcmp(argv[at], "--namespaces") == 0;
    at += namespaces;
    if (at == argc) {
        return fail("wants [--seed N] NODE=OUTSIDE,INSIDE..., the addresses that others know and where raftd listens");
    }
    for (int i = 0; i < RELAY_PLACES; i++) {
        relay.places[i].descriptor = -1;
    }
    relay.ways = relay_ways_open(seed, namespaces ? relay_tun_deliver : relay_udp_deliver, &relay);
    if (relay.ways == NULL) {
        return fail("out of memory");
    }
    for (; at < argc; at++) {
        char *end;
        const long node = strtol(argv[at], &end, 10);
        if (*end != '=' || node < 1 || node > RELAY_NODES_MAX || relay.places[node].descriptor >= 0) {
            snprintf(why, sizeof why, "%.100s: NODE=OUTSIDE,INSIDE is wanted, each node from 1 to 64 once", argv[at]);
            return fail(why);
        }
        if (!(namespaces ? relay_tun_open : relay_udp_open)(&relay, (int)node, end + 1, why, sizeof why)) {
            return fail(why);
        }
    }
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    printf("ready\n");
    serve(&relay, namespaces ? relay_tun_take : relay_udp_take);
    relay_ways_close(relay.ways);
    return 0;
}
