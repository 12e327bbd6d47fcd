/* The first start of replica.h on difficult networks. A relay stands for distance, loss, address translation and a
 * firewall, and a wrapped getaddrinfo for the name service. The cases mostly wait, so they run at the same time. */
#include "tests/support/harness_members.h"
#include "tests/support/temp_directory.h"

#include <dgraft/replica.h>
#include <dgraft/sealing.h>

#include <arpa/inet.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

enum { MAPPINGS_MAX = 64, QUEUE_MAX = 1024, PORT = 7001 };

struct member {
    struct dgraft_replica_options options;
    struct dgraft_replica *replica;
    pthread_t thread;
    atomic_uint lines;                   /* how many it has logged */
    char line[DGRAFT_REPLICA_WHY_BYTES]; /* the first one */
    char directory[64];
    char listen[64];
    char why[DGRAFT_REPLICA_WHY_BYTES];
};

struct cluster {
    unsigned number; /* the case's; it selects loopback addresses */
    char list[256];
    struct member members[MEMBERS];
};

static char base[] = "first_start-XXXXXX";
static char key_files[2][64];

/* Returns a loopback address that belongs to this process and this case. The cases need more hosts than own_host gives,
 * so these begin at 127.128, above all of its addresses. */
static struct sockaddr_in address_of(unsigned number, unsigned host)
{
    const uint32_t process = 0x8000U + (uint32_t)getpid() % 0x7f00U;
    return (struct sockaddr_in){.sin_family = AF_INET,
                                .sin_port = htons(PORT),
                                .sin_addr.s_addr = htonl(0x7f000000U | process << 8 | number << 4 | host)};
}

static void write_address(unsigned number, unsigned host, char text[64])
{
    const struct sockaddr_in address = address_of(number, host);
    char numbers[INET_ADDRSTRLEN];
    (void)snprintf(text, 64, "%s:%d", inet_ntop(AF_INET, &address.sin_addr, numbers, sizeof numbers), PORT);
}

/* The name service. "late-CH" is host H of case C, once the names are published. A lookup of "silent" lasts until the
 * end of the test. "both" has an IPv4 address, and ::1. All other names are unknown. */

static atomic_bool published;
static atomic_bool ended;
static atomic_uint unknown_lookups; /* of the name "unknown" */
static char mark[] = "made by the test";

struct two_addresses {
    struct addrinfo items[2];
    struct sockaddr_in four;
    struct sockaddr_in6 six;
};

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker prescribes these names */
int __real_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out);
int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out);
void __real_freeaddrinfo(struct addrinfo *list);
void __wrap_freeaddrinfo(struct addrinfo *list);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

static struct addrinfo *answer_with(struct sockaddr_in four, const char *port, bool also_six)
{
    struct two_addresses *made = calloc(1, sizeof *made);
    CHECK(made != NULL, "memory");
    four.sin_port = htons((uint16_t)strtoul(port, NULL, 10));
    made->four = four;
    made->six =
        (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = four.sin_port, .sin6_addr = in6addr_loopback};
    made->items[0] = (struct addrinfo){.ai_family = AF_INET,
                                       .ai_addr = (struct sockaddr *)&made->four,
                                       .ai_addrlen = sizeof made->four,
                                       .ai_canonname = mark,
                                       .ai_next = also_six ? &made->items[1] : NULL};
    made->items[1] = (struct addrinfo){
        .ai_family = AF_INET6, .ai_addr = (struct sockaddr *)&made->six, .ai_addrlen = sizeof made->six};
    return made->items;
}

int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out)
{
    if (host[0] < 'a' || (hints->ai_flags & AI_NUMERICHOST) != 0) {
        return __real_getaddrinfo(host, port, hints, out);
    }
    if (strncmp(host, "late-", 5) == 0 && atomic_load(&published)) {
        *out = answer_with(address_of((unsigned)(host[5] - '0'), (unsigned)(host[6] - '0')), port, false);
        return 0;
    }
    if (strcmp(host, "both") == 0) {
        *out = answer_with(address_of(0, 15), port, true);
        return 0;
    }
    while (strcmp(host, "silent") == 0 && !atomic_load(&ended)) {
        nap_ms(50);
    }
    atomic_fetch_add(&unknown_lookups, strcmp(host, "unknown") == 0);
    return EAI_NONAME;
}

void __wrap_freeaddrinfo(struct addrinfo *list)
{
    if (list->ai_canonname == mark) {
        free(list);
    } else {
        __real_freeaddrinfo(list);
    }
}

/* The relay. Member N is listed as host N, where the relay listens, and itself listens at host 4 + N. It sees each
 * sender at another address, as behind address translation. */

struct mapping {
    struct sockaddr_in sender;
    unsigned member; /* from 0 */
};

struct delayed {
    long due_ms;
    int socket;
    struct sockaddr_in to;
    size_t size;
    uint8_t bytes[512]; /* path probes are larger, and are lost */
};

struct relay {
    unsigned number;
    long one_way_ms;
    unsigned loss_percent;
    bool members_only; /* a firewall drops datagrams from other ports than the members' */
    atomic_bool ends;
    pthread_t thread;
    uint32_t random;
    unsigned count; /* of sockets: first those of the members, then one for each mapping */
    struct pollfd sockets[MEMBERS + MAPPINGS_MAX];
    struct mapping mappings[MEMBERS + MAPPINGS_MAX];
    size_t first;
    size_t end;
    struct delayed queue[QUEUE_MAX];
};

static void add_socket(struct relay *relay, struct sockaddr_in address)
{
    const int fd = socket(AF_INET, SOCK_DGRAM, 0);
    CHECK(relay->count < MEMBERS + MAPPINGS_MAX && bind(fd, (struct sockaddr *)&address, sizeof address) == 0, "bind");
    relay->sockets[relay->count++] = (struct pollfd){.fd = fd, .events = POLLIN};
}

/* Returns the socket from which a member hears a sender. */
static int socket_for(struct relay *relay, const struct sockaddr_in *sender, unsigned member)
{
    for (unsigned i = MEMBERS; i < relay->count; i++) {
        if (relay->mappings[i].member == member && memcmp(&relay->mappings[i].sender, sender, sizeof *sender) == 0) {
            return relay->sockets[i].fd;
        }
    }
    struct sockaddr_in any_port = address_of(relay->number, 14);
    any_port.sin_port = 0;
    add_socket(relay, any_port);
    relay->mappings[relay->count - 1] = (struct mapping){.sender = *sender, .member = member};
    return relay->sockets[relay->count - 1].fd;
}

static void relay_one(struct relay *relay, unsigned at)
{
    struct delayed one = {.due_ms = (long)clock_ms() + relay->one_way_ms};
    struct sockaddr_in source = {0};
    socklen_t source_bytes = sizeof source;
    one.size = (size_t)recvfrom(relay->sockets[at].fd, one.bytes, sizeof one.bytes, MSG_TRUNC,
                                (struct sockaddr *)&source, &source_bytes);
    relay->random = relay->random * 1664525U + 1013904223U;
    if (one.size > sizeof one.bytes || (relay->random >> 16) % 100 < relay->loss_percent ||
        relay->end - relay->first == QUEUE_MAX || (relay->members_only && source.sin_port != htons(PORT))) {
        return;
    }
    one.socket = at < MEMBERS ? socket_for(relay, &source, at) : relay->sockets[relay->mappings[at].member].fd;
    one.to = at < MEMBERS ? address_of(relay->number, 5 + at) : relay->mappings[at].sender;
    relay->queue[relay->end++ % QUEUE_MAX] = one;
}

static void *relay_main(void *context)
{
    struct relay *relay = context;
    while (!atomic_load(&relay->ends)) {
        (void)poll(relay->sockets, relay->count, 5);
        for (unsigned i = 0; i < relay->count; i++) {
            if ((relay->sockets[i].revents & POLLIN) != 0) {
                relay_one(relay, i);
            }
        }
        while (relay->first < relay->end && relay->queue[relay->first % QUEUE_MAX].due_ms <= (long)clock_ms()) {
            const struct delayed *one = &relay->queue[relay->first++ % QUEUE_MAX];
            (void)sendto(one->socket, one->bytes, one->size, 0, (const struct sockaddr *)&one->to, sizeof one->to);
        }
    }
    for (unsigned i = 0; i < relay->count; i++) {
        (void)close(relay->sockets[i].fd);
    }
    return NULL;
}

/* The members. */

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)command, (void)size, (void)result;
    return 0;
}

static void hear(void *state, const char *line)
{
    struct member *member = state;
    if (atomic_load(&member->lines) == 0) {
        (void)snprintf(member->line, sizeof member->line, "%s", line);
    }
    atomic_fetch_add(&member->lines, 1);
}

/* Member N is host N. */
static void prepare(struct cluster *cluster)
{
    for (unsigned i = 0; i < MEMBERS; i++) {
        struct member *member = &cluster->members[i];
        const size_t used = strlen(cluster->list);
        write_address(cluster->number, 1 + i, member->listen);
        (void)snprintf(cluster->list + used, sizeof cluster->list - used, "%s%u=%s", i > 0 ? "," : "", i + 1,
                       member->listen);
        (void)snprintf(member->directory, sizeof member->directory, "%s/%u-%u", base, cluster->number, i + 1);
        member->options = (struct dgraft_replica_options){.directory = member->directory,
                                                          .members = cluster->list,
                                                          .id = i + 1,
                                                          .state = member,
                                                          .apply = apply,
                                                          .log = hear,
                                                          .first_start_ms = PATIENCE_MS};
    }
}

static void *open_member(void *context)
{
    struct member *member = context;
    member->replica = dgraft_replica_open(&member->options, member->why, sizeof member->why);
    return NULL;
}

static void start(struct cluster *cluster, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        CHECK(pthread_create(&cluster->members[i].thread, NULL, open_member, &cluster->members[i]) == 0, "thread");
    }
}

/* `words` NULL: the members must open. Otherwise they must fail, and say this. */
static void finish(struct cluster *cluster, unsigned count, const char *words)
{
    for (unsigned i = 0; i < count; i++) {
        struct member *member = &cluster->members[i];
        (void)pthread_join(member->thread, NULL);
        CHECK(words == NULL ? member->replica != NULL : member->replica == NULL && strstr(member->why, words) != NULL,
              "case %u, member %u: %s", cluster->number, i + 1, member->why);
    }
    for (unsigned i = 0; i < count; i++) {
        dgraft_replica_close(cluster->members[i].replica);
    }
}

static void start_through(struct cluster *cluster, struct relay *relay, const char *key_file)
{
    relay->number = cluster->number;
    for (unsigned i = 0; i < MEMBERS; i++) {
        struct member *member = &cluster->members[i];
        add_socket(relay, address_of(relay->number, 1 + i));
        write_address(cluster->number, 5 + i, member->listen);
        member->options.listen = member->listen;
        member->options.key_file = key_file;
    }
    CHECK(pthread_create(&relay->thread, NULL, relay_main, relay) == 0, "thread");
    start(cluster, MEMBERS);
    finish(cluster, MEMBERS, NULL);
    atomic_store(&relay->ends, true);
    (void)pthread_join(relay->thread, NULL);
}

static void far_apart_with_loss(struct cluster *cluster)
{
    static struct relay relay = {.one_way_ms = 200, .loss_percent = 30};
    start_through(cluster, &relay, key_files[0]);
}

static void behind_a_firewall(struct cluster *cluster)
{
    static struct relay relay = {.members_only = true};
    start_through(cluster, &relay, key_files[0]);
}

/* The first member's own name is missing, too. */
static void names_appear_later(struct cluster *cluster)
{
    const unsigned n = cluster->number;
    (void)snprintf(cluster->list, sizeof cluster->list, "1=late-%u1:7001,2=late-%u2:7001,3=late-%u3:7001", n, n, n);
    cluster->members[1].options.listen = cluster->members[1].listen;
    cluster->members[2].options.listen = cluster->members[2].listen;
    start(cluster, MEMBERS);
    for (unsigned i = 0; i < MEMBERS; i++) {
        const struct member *member = &cluster->members[i];
        AWAIT(atomic_load(&member->lines) > 0);
        CHECK(strstr(member->line, "is unknown") != NULL, "member %u: '%s'", i + 1, member->line);
    }
    atomic_store(&published, true);
    finish(cluster, MEMBERS, NULL);
}

static void name_stays_unknown(struct cluster *cluster)
{
    (void)snprintf(cluster->list, sizeof cluster->list, "1=%s,2=unknown:7001", cluster->members[0].listen);
    cluster->members[0].options.first_start_ms = 1500;
    start(cluster, 1);
    finish(cluster, 1, "unknown:7001 is unknown");
    CHECK(atomic_load(&unknown_lookups) <= 3, "%u lookups", atomic_load(&unknown_lookups));
}

/* Members hear each other, and keep their deadline, while a lookup hangs. */
static void name_server_is_silent(struct cluster *cluster)
{
    (void)snprintf(cluster->list, sizeof cluster->list, "1=%s,2=%s,3=silent:7001", cluster->members[0].listen,
                   cluster->members[1].listen);
    cluster->members[0].options.first_start_ms = 1500;
    cluster->members[1].options.first_start_ms = 1500;
    start(cluster, 2);
    finish(cluster, 2, "name server has not answered");
}

static bool has_ipv6(void)
{
    const struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_addr = in6addr_loopback};
    const int fd = socket(AF_INET6, SOCK_DGRAM, 0);
    const bool has = bind(fd, (const struct sockaddr *)&address, sizeof address) == 0;
    (void)close(fd);
    return has;
}

/* Members 1 and 2 listen at the IPv6 address of their name, if this machine has one, and member 3 at the other one. */
static void names_have_both_families(struct cluster *cluster)
{
    const unsigned port = 10000 + (unsigned)getpid() % 5000 * MEMBERS; /* below those that the system assigns */
    char four[64];
    write_address(0, 15, four);
    *strchr(four, ':') = 0;
    for (unsigned i = 0; i < MEMBERS; i++) {
        struct member *member = &cluster->members[i];
        (void)snprintf(member->listen, sizeof member->listen, "%.20s:%u", i < 2 && has_ipv6() ? "[::1]" : four,
                       port + i);
        member->options.listen = member->listen;
    }
    (void)snprintf(cluster->list, sizeof cluster->list, "1=both:%u,2=both:%u,3=both:%u", port, port + 1, port + 2);
    start(cluster, MEMBERS);
    finish(cluster, MEMBERS, NULL);
}

/* A member knows the reason only if it has heard the other before its time is up, so the time grows until both do. */
static void keys_differ(struct cluster *cluster)
{
    static const char words[] = "has another key";
    struct member *members = cluster->members;
    for (unsigned ms = 300; strstr(members[0].why, words) == NULL || strstr(members[1].why, words) == NULL; ms *= 2) {
        CHECK(ms < PATIENCE_MS, "'%s' or '%s' does not say: %s", members[0].why, members[1].why, words);
        for (unsigned i = 0; i < 2; i++) {
            members[i].options.key_file = key_files[i];
            members[i].options.first_start_ms = ms;
        }
        start(cluster, 2);
        finish(cluster, 2, "");
    }
}

/* Starts a member that must wait, and cancels that. If `has_directory`, the wait is one that comes after making it. */
static void start_and_cancel(struct member *member, bool has_directory)
{
    int cancel = 0;
    member->options.first_start_ms = UINT32_MAX; /* nothing else ends the wait */
    member->options.cancel_start = &cancel;
    CHECK(pthread_create(&member->thread, NULL, open_member, member) == 0, "thread");
    AWAIT(!has_directory || access(member->directory, F_OK) == 0);
    nap_ms(300); /* usually it waits by then; the outcome is the same if not */
    __atomic_store_n(&cancel, 1, __ATOMIC_RELAXED);
    (void)pthread_join(member->thread, NULL);
    member->options.cancel_start = NULL;
    member->options.first_start_ms = PATIENCE_MS;
    CHECK(member->replica == NULL && strstr(member->why, "cancelled") != NULL, "%s", member->why);
    CHECK((access(member->directory, F_OK) == 0) == has_directory, "%s", member->directory);
}

static void first_start_is_cancelled(struct cluster *cluster)
{
    struct member *first = &cluster->members[0];
    first->options.listen = "silent:7001";
    start_and_cancel(first, false);
    first->options.listen = NULL;
    start_and_cancel(first, false);
    start(cluster, MEMBERS);
    finish(cluster, MEMBERS, NULL);
}

/* The third member cannot be added, because the first has no majority without the second. */
static void joining_is_cancelled(struct cluster *cluster)
{
    struct member *members = cluster->members;
    char two[256];
    (void)snprintf(two, sizeof two, "1=%s,2=%s", members[0].listen, members[1].listen);
    members[0].options.members = members[1].options.members = two;
    start(cluster, 2);
    for (unsigned i = 0; i < 2; i++) {
        (void)pthread_join(members[i].thread, NULL);
        CHECK(members[i].replica != NULL &&
                  dgraft_replica_read(members[i].replica, NULL, NULL, NULL, PATIENCE_MS) == DGRAFT_REPLICA_DONE,
              "%s", members[i].why);
    }
    dgraft_replica_close(members[0].replica);
    dgraft_replica_close(members[1].replica);
    members[0].options.members = members[1].options.members = cluster->list;
    (void)open_member(&members[0]);
    start_and_cancel(&members[2], true);
    dgraft_replica_close(members[0].replica);
    start(cluster, MEMBERS);
    finish(cluster, MEMBERS, NULL);
}

static void (*const cases[])(struct cluster *) = {
    far_apart_with_loss,      behind_a_firewall, names_appear_later,       name_stays_unknown,  name_server_is_silent,
    names_have_both_families, keys_differ,       first_start_is_cancelled, joining_is_cancelled};

enum { CASES = sizeof cases / sizeof *cases };

static void *run_case(void *context)
{
    struct cluster *cluster = context;
    prepare(cluster);
    cases[cluster->number](cluster);
    return NULL;
}

int main(void)
{
    static struct cluster clusters[CASES];
    pthread_t threads[CASES];
    temp_directory_make(base);
    for (unsigned i = 0; i < 2; i++) {
        struct dgraft_key key;
        (void)snprintf(key_files[i], sizeof key_files[i], "%s/key-%u", base, i);
        CHECK(dgraft_key_draw(&key) == DGRAFT_OK && dgraft_key_write(key_files[i], &key, NULL, 0) == DGRAFT_OK, "key");
    }
    for (unsigned i = 0; i < CASES; i++) {
        clusters[i].number = i;
        CHECK(pthread_create(&threads[i], NULL, run_case, &clusters[i]) == 0, "thread");
    }
    for (unsigned i = 0; i < CASES; i++) {
        (void)pthread_join(threads[i], NULL);
    }
    atomic_store(&ended, true);
    temp_directory_remove(base);
    return 0;
}
