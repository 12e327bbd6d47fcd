/* relay_check RELAY: the relay does what it says, no more and no less. */
#include "relay_process.h"
#include "tests/support/harness.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

#define QUIET_MS 30

static const char *program;

/* Nodes 1 and 2, and a client at place 0. */
struct scene {
    struct relay_process relay;
    int sockets[3];
    struct sockaddr_in known[3]; /* the addresses of the nodes that others know */
};

static int socket_any(struct sockaddr_in *at)
{
    socklen_t size = sizeof *at;
    const int one = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    *at = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    CHECK(one >= 0 && bind(one, (struct sockaddr *)at, size) == 0, "no socket");
    CHECK(getsockname(one, (struct sockaddr *)at, &size) == 0, "no address");
    return one;
}

static void scene_open(struct scene *scene, const char *seed)
{
    char nodes[2][80];
    char host[OWN_ADDRESS_BYTES];
    struct sockaddr_in inside[3];
    (void)own_host(host);
    scene->sockets[0] = socket_any(&inside[0]);
    for (int i = 1; i <= 2; i++) {
        scene->sockets[i] = socket_any(&inside[i]);
        scene->known[i] = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)(7000 + i))};
        CHECK(inet_pton(AF_INET, host, &scene->known[i].sin_addr) == 1, "%s", host);
        snprintf(nodes[i - 1], sizeof nodes[0], "%d=%s:%u,127.0.0.1:%u", i, host, ntohs(scene->known[i].sin_port),
                 ntohs(inside[i].sin_port));
    }
    char *arguments[] = {
        (char *)(uintptr_t)program, (char *)(uintptr_t)("--seed"), (char *)(uintptr_t)seed, nodes[0], nodes[1], NULL};
    relay_start(&scene->relay, arguments);
}

static void scene_close(struct scene *scene)
{
    relay_stop(&scene->relay);
    for (int i = 0; i < 3; i++) {
        close(scene->sockets[i]);
    }
}

static void speak(const struct scene *scene, int from, const struct sockaddr_in *to, uint32_t word)
{
    CHECK(sendto(scene->sockets[from], &word, sizeof word, 0, (const struct sockaddr *)to, sizeof *to) == 4,
          "not sent");
}

/* Returns whether something came, and what, and from where. */
static bool hear(const struct scene *scene, int at, int wait_ms, uint32_t *word, struct sockaddr_in *source)
{
    struct pollfd ready = {.fd = scene->sockets[at], .events = POLLIN};
    socklen_t size = sizeof *source;
    if (poll(&ready, 1, wait_ms) != 1) {
        return false;
    }
    CHECK(recvfrom(scene->sockets[at], word, sizeof *word, 0, (struct sockaddr *)source, &size) == 4, "cut short");
    return true;
}

static void expect(const struct scene *scene, int at, uint32_t expected, struct sockaddr_in *source)
{
    uint32_t word = 0;
    CHECK(hear(scene, at, PATIENCE_MS, &word, source), "%u does not come", expected);
    CHECK(word == expected, "%u instead of %u", word, expected);
}

static void expect_nothing(const struct scene *scene, int at)
{
    uint32_t word;
    struct sockaddr_in source;
    CHECK(!hear(scene, at, QUIET_MS, &word, &source), "%u comes", word);
}

/* Whoever hears a node hears it from the address that everybody knows, and can answer there; so can a client. */
static void check_addresses(void)
{
    struct scene scene;
    struct sockaddr_in source;
    scene_open(&scene, "1");
    speak(&scene, 1, &scene.known[2], 12);
    expect(&scene, 2, 12, &source);
    CHECK(source.sin_port == scene.known[1].sin_port, "node 2 sees another address than node 1's");
    speak(&scene, 2, &source, 21);
    expect(&scene, 1, 21, &source);
    CHECK(source.sin_port == scene.known[2].sin_port, "node 1 sees another address than node 2's");
    for (uint32_t round = 0; round < 3; round++) {
        speak(&scene, 0, &scene.known[2], round);
        expect(&scene, 2, round, &source);
        speak(&scene, 2, &source, 20 + round);
        expect(&scene, 0, 20 + round, &source);
        CHECK(source.sin_port == scene.known[2].sin_port, "the client sees another address than it asked");
    }
    scene_close(&scene);
}

/* Waits until the relay has taken so many datagrams from node 1 for node 2. Returns how many of them it passed on. */
static uint32_t await_taken(struct scene *scene, uint32_t count)
{
    char taken[40];
    (void)snprintf(taken, sizeof taken, "taken=%u ", count);
    for (int ms = 0;; ms++) {
        const char *counts = relay_ask(&scene->relay, "counts 1 2");
        const char *lost = strstr(counts, "lost=");
        CHECK(lost != NULL && ms < PATIENCE_MS, "%s instead of %s", counts, taken);
        if (strncmp(counts, taken, strlen(taken)) == 0) {
            return count - (uint32_t)strtoul(lost + strlen("lost="), NULL, 10);
        }
        nap_ms(1);
    }
}

/* Returns which of 2,000 datagrams arrive at node 2, as a sum that depends on each. */
static uint64_t fates(struct scene *scene, uint32_t *arrived)
{
    uint64_t sum = 0;
    uint32_t word;
    struct sockaddr_in source;
    *arrived = 0;
    for (uint32_t i = 0; i < 2000; i++) {
        speak(scene, 1, &scene->known[2], i);
        if (i % 50 == 49) { /* no socket buffer is to have a part in it */
            for (const uint32_t passed = await_taken(scene, i + 1); *arrived < passed; ++*arrived) {
                CHECK(hear(scene, 2, PATIENCE_MS, &word, &source), "more are lost than counted");
                sum = sum * 31 + word;
            }
        }
    }
    expect_nothing(scene, 2);
    return sum;
}

static void check_loss(void)
{
    uint64_t sums[3];
    const char *const seeds[3] = {"7", "7", "8"};
    for (int i = 0; i < 3; i++) {
        struct scene scene;
        uint32_t arrived;
        char expected[60];
        scene_open(&scene, seeds[i]);
        relay_say(&scene.relay, "* * lose=20");
        sums[i] = fates(&scene, &arrived);
        CHECK(arrived > 1500 && arrived < 1700, "%u of 2000 arrive at 20 %% loss", arrived);
        snprintf(expected, sizeof expected, "taken=2000 bytes=8000 lost=%u cut=0 ", 2000 - arrived);
        const char *counts = relay_ask(&scene.relay, "counts 1 2");
        CHECK(strncmp(counts, expected, strlen(expected)) == 0, "%s", counts);
        scene_close(&scene);
    }
    CHECK(sums[0] == sums[1], "the same seed has other fates");
    CHECK(sums[0] != sums[2], "another seed has the same fates");
}

static void check_repetition_order_and_delay(void)
{
    struct scene scene;
    struct sockaddr_in source;
    uint32_t word = 0;
    uint32_t highest = 0;
    unsigned overtaken = 0;
    scene_open(&scene, "3");
    relay_say(&scene.relay, "1 2 repeat=100");
    speak(&scene, 1, &scene.known[2], 5);
    expect(&scene, 2, 5, &source);
    expect(&scene, 2, 5, &source);
    expect_nothing(&scene, 2);
    relay_say(&scene.relay, "1 2 repeat=0 reorder=50");
    /* The relay gets them all at once: one that is held back for 5 ms is overtaken only if the next comes sooner. */
    CHECK(kill(scene.relay.pid, SIGSTOP) == 0 && waitpid(scene.relay.pid, NULL, WUNTRACED) > 0, "the relay is gone");
    for (uint32_t i = 1; i <= 100; i++) {
        speak(&scene, 1, &scene.known[2], i);
    }
    CHECK(kill(scene.relay.pid, SIGCONT) == 0, "the relay is gone");
    for (int i = 0; i < 100; i++) {
        CHECK(hear(&scene, 2, PATIENCE_MS, &word, &source), "reordering loses");
        overtaken += word < highest;
        highest = word > highest ? word : highest;
    }
    CHECK(overtaken > 10, "%u of 100 overtaken", overtaken);
    relay_say(&scene.relay, "1 2 reorder=0 delay=40 jitter=5");
    const uint64_t begin_ns = clock_ns();
    speak(&scene, 1, &scene.known[2], 6);
    speak(&scene, 2, &scene.known[1], 7); /* the way back is not delayed */
    expect(&scene, 1, 7, &source);
    expect(&scene, 2, 6, &source);
    CHECK(clock_ns() - begin_ns >= 39000000, "too early");
    scene_close(&scene);
}

static void check_cuts(void)
{
    struct scene scene;
    struct sockaddr_in source;
    scene_open(&scene, "4");
    relay_say(&scene.relay, "1 2 cut=1");
    speak(&scene, 1, &scene.known[2], 1);
    expect_nothing(&scene, 2);
    speak(&scene, 2, &scene.known[1], 2);
    expect(&scene, 1, 2, &source);
    relay_say(&scene.relay, "* * cut=1");
    speak(&scene, 2, &scene.known[1], 3);
    expect_nothing(&scene, 1);
    speak(&scene, 0, &scene.known[1], 4); /* clients are not meant by the star */
    expect(&scene, 1, 4, &source);
    relay_say(&scene.relay, "0 1 cut=1");
    speak(&scene, 0, &scene.known[1], 5);
    expect_nothing(&scene, 1);
    relay_say(&scene.relay, "* * cut=0");
    speak(&scene, 1, &scene.known[2], 6);
    expect(&scene, 2, 6, &source);
    scene_close(&scene);
}

static void check_mistakes(void)
{
    static const char *const mistakes[] = {"",
                                           "1",
                                           "1 x lose=1",
                                           "65 1 lose=1",
                                           "1 2 lose=101",
                                           "1 2 lose=-1",
                                           "1 2 lose=nan",
                                           "1 2 loose=1",
                                           "1 2 delay=5ms",
                                           "help"};
    struct scene scene;
    struct sockaddr_in source;
    scene_open(&scene, "5");
    for (size_t i = 0; i < sizeof mistakes / sizeof mistakes[0]; i++) {
        const char *answer = relay_ask(&scene.relay, mistakes[i]);
        CHECK(strcmp(answer, "ok") != 0 && answer[0] != 0, "'%s' is taken", mistakes[i]);
    }
    speak(&scene, 1, &scene.known[2], 1);
    expect(&scene, 2, 1, &source);
    scene_close(&scene);
}

int main(int argc, char **argv)
{
    CHECK(argc == 2, "relay_check RELAY");
    program = argv[1];
    check_addresses();
    check_loss();
    check_repetition_order_and_delay();
    check_cuts();
    check_mistakes();
    printf("the relay does what it says\n");
    return 0;
}
