/* The protocol alone (dgraft::core), in a program that has its own event loop, journal and socket. Three processes keep a
 * counter. The first start of each makes its journal:
 *
 *     ./own_loop 1 new        ./own_loop 2 new        ./own_loop 3 new
 *
 * Later starts go without "new". End the processes with Ctrl-C or kill -9 whenever you like: the counter goes on as
 * long as two run. Never replace a lost journal by an empty one: that member would forget its votes and
 * acknowledgements, and a confirmed command could be lost.
 *
 * This is not about the option `own_loop` of replica.h: for that, see uv_server.c.
 *
 * The core says what to write, what to send and what to apply. This program has to keep three rules:
 *   - a WRITE is on the disk (fdatasync) before DURABLE is reported. The core holds back every message that depends on it
 *   - actions are carried out in their order
 *   - after a failed write or sync the process ends: nobody knows what is on the disk then. The next start finds out
 *
 * Datagrams and journal are this machine's structs: members on different kinds of machines need a format. Anybody who
 * can send datagrams to these ports can pose as a member: on a shared network, encrypt them with sealing.h. */
#include <dgraft/core.h>

#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

enum { MEMBERS = 3, RUNS = 256, FOLLOWING_MAX = 64, SLOTS_MAX = 24 };
static const char *const addresses[MEMBERS] = {"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"};

/* A line of the journal. Each WRITE is a head and so many entries, all with the number of that WRITE. */
struct line {
    uint64_t sum; /* of the rest */
    uint64_t write;
    uint64_t count; /* head: entries that follow; entry: 0 */
    uint64_t term;
    uint64_t vote; /* head only */
    uint64_t keep; /* head: entries after this index are replaced */
    uint64_t kind; /* entry: enum dgraft_entry_kind */
    uint64_t amount;
};

struct slot { /* an entry, and what its command says */
    struct dgraft_entry entry;
    uint64_t amount;
};

struct packet {
    uint64_t sum;
    uint64_t count; /* of slots that are sent */
    struct dgraft_message message;
    struct slot slots[SLOTS_MAX];
};

static struct dgraft_core *core;
static struct dgraft_actions *actions;
static int journal;
static int udp;
static uint64_t writes;                              /* number of the newest one */
static struct slot *entries;                         /* of index 1 on */
static uint64_t last;                                /* index of the newest */
static struct line state;                            /* the newest head: term and vote */
static struct dgraft_event following[FOLLOWING_MAX]; /* what the core is to be told next */
static unsigned following_count;
static uint64_t counter; /* the state machine */

static void demand(bool good, const char *what)
{
    if (!good) {
        (void)fprintf(stderr, "%s\n", what);
        exit(1);
    }
}

static void check(bool good, const char *what) /* of a system call */
{
    if (!good) {
        perror(what);
        exit(1);
    }
}

static uint64_t now_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

static uint64_t sum_of(const void *bytes, size_t size) /* FNV-1a, without the sum itself */
{
    uint64_t sum = 0xcbf29ce484222325u;
    for (size_t i = sizeof sum; i < size; i++) {
        sum = (sum ^ ((const uint8_t *)bytes)[i]) * 0x100000001b3u;
    }
    return sum;
}

/* The journal. */

static void put(uint64_t index, const struct slot *slot)
{
    if (index % 1024 == 1) {
        entries = realloc(entries, (index + 1024) * sizeof *entries);
        demand(entries != NULL, "out of memory");
    }
    entries[index - 1] = *slot;
    entries[index - 1].entry.index = index;
    last = index;
}

static void write_line(int file, struct line line)
{
    line.write = writes;
    line.sum = sum_of(&line, sizeof line);
    check(write(file, &line, sizeof line) == (ssize_t)sizeof line, "writing the journal");
}

static void write_entries(int file, uint64_t first)
{
    for (uint64_t i = first; i <= last; i++) {
        const struct slot *slot = &entries[i - 1];
        write_line(file, (struct line){.term = slot->entry.term, .kind = slot->entry.kind, .amount = slot->amount});
    }
}

/* Takes one write that was read. Returns false if it is not whole. */
static bool take_write(const struct line *lines, uint64_t count)
{
    const struct line *head = lines;
    for (uint64_t i = 0; i <= (count > 0 ? head->count : 0); i++) {
        if (i >= count || lines[i].sum != sum_of(&lines[i], sizeof *lines) || lines[i].write != head->write) {
            return false;
        }
    }
    state = *head;
    last = head->keep;
    writes = head->write;
    for (uint64_t i = 1; i <= head->count; i++) {
        const struct dgraft_entry entry = {.term = lines[i].term, .kind = (enum dgraft_entry_kind)lines[i].kind};
        put(last + 1, &(struct slot){.entry = entry, .amount = lines[i].amount});
    }
    return count > 0;
}

/* Reads the journal. A crash may have cut its newest write short: nothing depended on that yet. (If the disk spoils the
 * newest write later, that looks the same here; dgraft's own storage tells the two apart.) */
static void read_journal(const char *path)
{
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    check(file >= 0, path);
    const off_t size = lseek(file, 0, SEEK_END);
    struct line *lines = malloc((size_t)size + 1);
    check(size >= 0 && lines != NULL && pread(file, lines, (size_t)size, 0) == size, path);
    const uint64_t count = (uint64_t)size / sizeof *lines;
    uint64_t at = 0;
    while (take_write(lines + at, count - at)) {
        at += 1 + state.count;
    }
    bool damaged = last == 0;
    for (; at < count; at++) { /* a later write began only after this one was on the disk */
        damaged = damaged || (lines[at].write > writes + 1 && lines[at].sum == sum_of(&lines[at], sizeof *lines));
    }
    demand(!damaged, "the journal is damaged: bring back this disk, and not an older copy of it");
    free(lines);
    (void)close(file);
}

/* Copies the journal to a new file, which then replaces it. After a crash, the page cache may hold bytes that never
 * reached the disk, and the core must not rely on those. */
static void replace_journal(const char *path)
{
    char draft[64];
    (void)snprintf(draft, sizeof draft, "%s.new", path);
    journal = open(draft, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    check(journal >= 0, draft);
    writes++;
    write_line(journal, (struct line){.count = last, .term = state.term, .vote = state.vote});
    write_entries(journal, 1);
    check(fsync(journal) == 0 && rename(draft, path) == 0, path);
    const int directory = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    check(directory >= 0 && fsync(directory) == 0, "syncing the directory");
    (void)close(directory);
}

/* The core's actions. */

static void follow(struct dgraft_event event)
{
    demand(following_count < FOLLOWING_MAX, "too many events at once");
    following[following_count++] = event;
}

/* The entries come from the current event, except for a new leader's first entry. */
static void carry_out_write(const struct dgraft_action_write *write, const struct slot *slots)
{
    last = write->keep;
    for (uint64_t i = 0; i < write->count; i++) {
        struct slot slot = {.entry = {.kind = write->made}};
        if (write->made == 0) {
            slot = slots[write->skip + i];
        }
        slot.entry.term = write->entry_term != 0 ? write->entry_term : slot.entry.term;
        put(write->first + i, &slot);
    }
    writes++;
    write_line(journal,
               (struct line){.count = write->count, .term = write->term, .vote = write->vote, .keep = write->keep});
    write_entries(journal, write->keep + 1);
    check(fdatasync(journal) == 0, "syncing the journal");
    follow((struct dgraft_event){.kind = DGRAFT_EVENT_DURABLE, .u.durable.seq = write->seq});
}

static void send_to(dgraft_node_id id, const struct packet *packet, size_t size)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    to.sin_port = htons((uint16_t)atoi(strchr(addresses[id - 1], ':') + 1));
    (void)sendto(udp, packet, size, 0, (const struct sockaddr *)&to, sizeof to); /* what is lost comes again */
}

static void carry_out_send(const struct dgraft_action_send *send)
{
    static struct packet packet;
    const uint64_t prev = send->message.u.append.prev.index;
    const bool carries = send->message.type == DGRAFT_MESSAGE_APPEND && send->last.index > prev;
    memset(&packet, 0, sizeof packet);
    packet.message = send->message;
    if (carries) {
        while (packet.count < SLOTS_MAX && prev + packet.count < send->last.index) { /* the rest goes with the next */
            packet.slots[packet.count] = entries[prev + packet.count];
            packet.count++;
        }
        follow((struct dgraft_event){.kind = DGRAFT_EVENT_SENT,
                                     .u.sent = {.receivers = send->receivers,
                                                .term = send->message.term,
                                                .prev = prev,
                                                .last = prev + packet.count,
                                                .bytes = packet.count * sizeof packet.slots[0]}});
    }
    const size_t size = offsetof(struct packet, slots) + packet.count * sizeof packet.slots[0];
    packet.sum = sum_of(&packet, size);
    for (dgraft_node_set left = send->receivers; left != 0; left &= left - 1) {
        send_to(dgraft_node_set_first(left), &packet, size);
    }
}

/* Committed commands. They are on the disks of a majority, so a program would answer its clients here. */
static void carry_out_apply(const struct dgraft_action_apply *apply)
{
    struct dgraft_core_status status;
    const uint64_t before = counter;
    for (uint64_t i = apply->first; i <= apply->last; i++) {
        counter += entries[i - 1].entry.kind == DGRAFT_ENTRY_COMMAND ? entries[i - 1].amount : 0;
    }
    dgraft_core_status(core, &status);
    if (counter != before) {
        (void)printf("%llu%s\n", (unsigned long long)counter,
                     status.role == DGRAFT_ROLE_LEADER ? " (this node leads)" : "");
    }
    follow((struct dgraft_event){.kind = DGRAFT_EVENT_APPLIED, .u.applied.index = apply->last});
}

static void carry_out(const struct dgraft_action *action, const struct slot *slots)
{
    uint64_t index;
    switch (action->kind) {
    case DGRAFT_ACTION_WRITE:
        carry_out_write(&action->u.write, slots);
        break;
    case DGRAFT_ACTION_SEND:
        carry_out_send(&action->u.send);
        break;
    case DGRAFT_ACTION_APPLY:
        carry_out_apply(&action->u.apply);
        break;
    case DGRAFT_ACTION_LOOKUP:
        index = action->u.lookup.index;
        follow((struct dgraft_event){.kind = DGRAFT_EVENT_TERM,
                                     .u.term.position = {index, index <= last ? entries[index - 1].entry.term : 0}});
        break;
    default: /* nobody here waits for ACCEPTED, OUTCOME or READ_READY; the rest is about snapshots and repair */
        break;
    }
}

/* Tells the core of an event, and of all that follows from it. `slots` are the entries that the event brings. */
static void step(struct dgraft_event event, const struct slot *slots)
{
    following_count = 0;
    for (unsigned next = 0;; next++) {
        event.now_ns = now_ns();
        demand(dgraft_step(core, &event, actions) == DGRAFT_OK, "the core was told something that cannot be");
        for (uint32_t i = 0; i < actions->count; i++) {
            carry_out(&actions->items[i], slots);
        }
        if (next == following_count) {
            return;
        }
        event = following[next];
    }
}

static void start(dgraft_node_id id)
{
    static struct dgraft_term_run runs[RUNS];
    struct dgraft_config config;
    struct dgraft_event event = {.kind = DGRAFT_EVENT_START};
    uint32_t count = 0;
    dgraft_config_defaults(&config, id);
    /* The seed must differ between nodes, or their elections collide. It must be new at every start, or a late answer
     * from before the restart could make a read stale. */
    check(getrandom(&config.seed, sizeof config.seed, 0) == (ssize_t)sizeof config.seed, "getrandom");
    core = dgraft_core_init(malloc(dgraft_core_size(&config)), &config);
    actions = dgraft_actions_init(malloc(dgraft_actions_size(&config)), &config);
    for (uint64_t i = 1; i <= last; i++) { /* the newest changes of term */
        const struct dgraft_entry *entry = &entries[i - 1].entry;
        if (i > 1 && entry->term == entries[i - 2].entry.term) {
            continue;
        }
        if (count == RUNS) {
            memmove(runs, runs + 1, --count * sizeof runs[0]);
        }
        runs[count++] = (struct dgraft_term_run){.first = i, .term = entry->term};
    }
    event.u.start = (struct dgraft_event_start){.term = state.term,
                                                .vote = (dgraft_node_id)state.vote,
                                                .last = {last, entries[last - 1].entry.term},
                                                .commit = 1,
                                                .applied = 1,
                                                .runs = runs,
                                                .run_count = count,
                                                .membership = {.index = 1, .voters = (1u << MEMBERS) - 1}};
    event.u.start.floor = event.u.start.last;
    step(event, NULL);
}

static void receive(void)
{
    static struct packet packet;
    static struct dgraft_entry carried[SLOTS_MAX];
    ssize_t size;
    while ((size = recv(udp, &packet, sizeof packet, MSG_DONTWAIT)) >= 0) {
        if ((size_t)size < offsetof(struct packet, slots) || packet.count > SLOTS_MAX ||
            (size_t)size != offsetof(struct packet, slots) + packet.count * sizeof packet.slots[0] ||
            packet.sum != sum_of(&packet, (size_t)size)) {
            continue;
        }
        for (uint64_t i = 0; i < packet.count; i++) {
            carried[i] = packet.slots[i].entry;
        }
        if (packet.message.type == DGRAFT_MESSAGE_APPEND) {
            packet.message.u.append.entries = carried;
            packet.message.u.append.count = (uint32_t)packet.count;
        }
        step((struct dgraft_event){.kind = DGRAFT_EVENT_RECEIVE, .u.receive = packet.message}, packet.slots);
    }
}

int main(int argc, char **argv)
{
    const int id = argc > 1 ? atoi(argv[1]) : 0;
    const struct slot one = {.entry = {.kind = DGRAFT_ENTRY_COMMAND, .payload_bytes = sizeof one.amount}, .amount = 1};
    const struct slot members = {.entry = {.term = 1, .kind = DGRAFT_ENTRY_MEMBERSHIP}}; /* the same for all members */
    struct sockaddr_in self = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    char path[32];
    if (id < 1 || id > MEMBERS || argc > 3 || (argc == 3 && strcmp(argv[2], "new") != 0)) {
        (void)fprintf(stderr, "usage: own_loop 1|2|3 [new]\n");
        return 2;
    }
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)snprintf(path, sizeof path, "own_loop-%d", id);
    udp = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    self.sin_port = htons((uint16_t)atoi(strchr(addresses[id - 1], ':') + 1));
    check(bind(udp, (const struct sockaddr *)&self, sizeof self) == 0, addresses[id - 1]); /* keeps a second one out */
    if (argc == 3) {
        demand(access(path, F_OK) != 0, "there is a journal already: start without \"new\"");
        put(1, &members);
        state.term = 1;
    } else {
        read_journal(path);
    }
    replace_journal(path);
    start((dgraft_node_id)id);

    for (uint64_t propose_at = now_ns();;) {
        struct pollfd ready = {.fd = udp, .events = POLLIN};
        uint64_t now = now_ns();
        const uint64_t until = actions->wake_at_ns < propose_at ? actions->wake_at_ns : propose_at;
        (void)poll(&ready, 1, until > now ? (int)((until - now) / 1000000 + 1) : 0);
        receive();
        now = now_ns();
        if (now >= propose_at) { /* refused by all but the leader */
            propose_at = now + 1000000000u;
            step((struct dgraft_event){.kind = DGRAFT_EVENT_PROPOSE,
                                       .u.propose = {.entries = &one.entry, .count = 1, .kind = DGRAFT_ENTRY_COMMAND}},
                 &one);
        }
        if (now >= actions->wake_at_ns) {
            step((struct dgraft_event){.kind = DGRAFT_EVENT_WAKE}, NULL);
        }
    }
}
