/* store_under_load [MIB [DIR [ELECTION_MS]]]: raftd's store, with so many MiB (32) of keys and values in each of three
 * nodes, while values are overwritten as fast as they are committed. The leader writes a snapshot, a node that was away
 * is sent it and installs it, and reads it again at a start. The leader must stay, what is kept beside the keys is
 * bounded, files of the log go, and all end up with the same. Prints what each part took, and the longest time in which
 * nothing left the leader for the third node.
 *
 * Without ELECTION_MS no delay causes an election. test_snapshotter_stream.c limits the work of one turn, on its own
 * clock, and test_kv_snapshot.c the work of one call of the store.
 */
#include "memory_phase.h"
#include "tests/support/harness_nodes.h"
#include "tests/support/node_clock.h"
#include "tools/common/kv/kv_command.h"
#include "tools/common/kv/kv_store.h"

#include <dgraft/record.h>
#include <stdarg.h>
#include <sys/mman.h>

#include <arpa/inet.h>
#include <malloc.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/socket.h>

#define MS           UINT64_C(1000000)
#define VALUE_BYTES  4096u
#define KEY_BYTES    8u
#define HEAD_BYTES   (KV_ENTRY_HEAD_BYTES + KV_KEY_HEAD_BYTES + KEY_BYTES)
#define AWAY_WINDOWS 32u /* more than the tail of the log, a segment and the cache hold */
#define WINDOW       256u

/* Above the keys: buffers of a node that is opened (11 MiB), of a snapshot on its way, the uthash table of a store that
 * is read, and what is overwritten while it waits to be written down. Of all three nodes. */
#define BOUND_BYTES (96LL * 1024 * 1024)

struct put {
    struct dgraft_proposal proposal;
    struct iovec piece;
    uint8_t bytes[HEAD_BYTES + VALUE_BYTES];
};

static struct three_nodes three;
static struct kv *stores[NODES];
static unsigned election_ms = PATIENCE_MS;
static uint64_t keys;
static struct put window[WINDOW];
static sem_t answers; /* and releases */
static atomic_uint committed;

/* When something left the leader for the third node. */
static atomic_uint leader_port;
static atomic_uint third_port;
static double left_at; /* touched by the leader's loop, and by the main thread between two phases */
static _Atomic double longest;

int __real_sendmmsg(int descriptor, struct mmsghdr *messages, unsigned count, int flags);
int __wrap_sendmmsg(int descriptor, struct mmsghdr *messages, unsigned count, int flags);

static unsigned port_of(int descriptor)
{
    struct sockaddr_in address;
    socklen_t size = sizeof address;
    return getsockname(descriptor, (struct sockaddr *)&address, &size) == 0 ? ntohs(address.sin_port) : 0;
}

int __wrap_sendmmsg(int descriptor, struct mmsghdr *messages, unsigned count, int flags)
{
    const unsigned third = atomic_load(&third_port);
    for (unsigned i = 0; i < count && third != 0; i++) {
        const struct sockaddr_in *to = messages[i].msg_hdr.msg_name;
        if (ntohs(to->sin_port) == third && port_of(descriptor) == atomic_load(&leader_port)) {
            const double now = clock_seconds();
            const double gap = left_at > 0 ? now - left_at : 0;
            left_at = now;
            atomic_store(&longest, gap > atomic_load(&longest) ? gap : atomic_load(&longest));
            break;
        }
    }
    return __real_sendmmsg(descriptor, messages, count, flags);
}

static void say(void *context, enum dgraft_log_level level, const char *text)
{
    (void)context;
    const bool is_slow = strstr(text, "is receiving or loading") != NULL; /* true on a busy machine, and no fault */
    CHECK(level > DGRAFT_LOG_WARNING || is_slow || strstr(text, "snapshot") == NULL, "%s", text);
}

static void open_node(int at)
{
    struct dgraft_node_options options =
        node_clock_patient((struct dgraft_node_options){.directory = three.directories[at],
                                                        .machine = kv_machine(stores[at]),
                                                        .sink = {.log = say},
                                                        .datagram_bytes_max = 60000,
                                                        .snapshot_log_bytes = UINT64_C(64) << 20});
    options.election_timeout_ns = election_ms * MS;
    options.heartbeat_interval_ns = election_ms < PATIENCE_MS ? 0 : options.heartbeat_interval_ns;
    three.nodes[at] = must_open_node(&options);
}

static void answered(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    atomic_fetch_add(&committed, answer->fate == DGRAFT_PROPOSAL_COMMITTED ? 1 : 0);
    (void)sem_post(&answers);
}

static void released(void *context)
{
    (void)context;
    (void)sem_post(&answers);
}

/* Writes the command that puts a value of this byte under a key. */
static void make_put(struct put *put, uint64_t key, int value)
{
    memset(put->bytes, value, sizeof put->bytes);
    memset(put->bytes, 0, KV_ENTRY_HEAD_BYTES); /* no session's */
    dgraft_put_u32(put->bytes + KV_ENTRY_HEAD_BYTES, KEY_BYTES);
    dgraft_put_u32(put->bytes + KV_ENTRY_HEAD_BYTES + 4, 0);
    dgraft_put_u64(put->bytes + HEAD_BYTES - KEY_BYTES, key);
}

/* A store that has all keys before there is a log, the same on every node. */
static struct kv *full_store(void)
{
    struct kv *kv = kv_new();
    CHECK(kv != NULL, "no memory");
    for (uint64_t key = 0; key < keys; key++) {
        make_put(&window[0], key, 1);
        const struct dgraft_applied entry = {
            .position = {1, 1}, .tag = KV_PUT, .payload = window[0].bytes, .payload_bytes = sizeof window[0].bytes};
        kv_apply(kv, &entry, 1);
    }
    return kv;
}

/* Overwrites a window of values, and waits until they are answered. */
static void put_some(void)
{
    static uint64_t dice = 1;
    const int leader = three_nodes_leader(&three);
    unsigned waiting = 0;
    for (unsigned i = 0; i < WINDOW; i++) {
        struct put *put = &window[i];
        dice = dice * UINT64_C(6364136223846793005) + 1;
        make_put(put, (dice >> 20) % keys, (int)(dice >> 56));
        put->piece = (struct iovec){put->bytes, sizeof put->bytes};
        put->proposal = (struct dgraft_proposal){
            .pieces = &put->piece, .piece_count = 1, .tag = KV_PUT, .answered = answered, .released = released};
        waiting += dgraft_node_propose(three.nodes[leader], &put->proposal) == DGRAFT_OK ? 2 : 0;
    }
    while (waiting-- > 0) {
        CHECK(sem_wait(&answers) == 0, "interrupted");
    }
}

/* The store maps its memory itself. */
void *__real_mmap(void *at, size_t size, int protection, int flags, int file, off_t offset);
void *__real_mremap(void *at, size_t old_size, size_t size, int flags, ...);
int __real_munmap(void *at, size_t size);
void *__wrap_mmap(void *at, size_t size, int protection, int flags, int file, off_t offset);
void *__wrap_mremap(void *at, size_t old_size, size_t size, int flags, ...);
int __wrap_munmap(void *at, size_t size);

void *__wrap_mmap(void *at, size_t size, int protection, int flags, int file, off_t offset)
{
    memory_count((long long)size);
    return __real_mmap(at, size, protection, flags, file, offset);
}

void *__wrap_mremap(void *at, size_t old_size, size_t size, int flags, ...)
{
    va_list more;
    va_start(more, flags);
    void *place = (flags & MREMAP_FIXED) != 0 ? va_arg(more, void *) : NULL; /* mmap has counted it */
    va_end(more);
    memory_count((place != NULL ? 0 : (long long)size) - (long long)old_size);
    return __real_mremap(at, old_size, size, flags, place);
}

int __wrap_munmap(void *at, size_t size)
{
    memory_count(-(long long)size);
    return __real_munmap(at, size);
}

static struct memory_phase begin(void)
{
    atomic_store(&longest, 0);
    return memory_phase_begin();
}

static void end(const struct memory_phase *phase, long long state, const char *what)
{
    const long long heap = memory_phase_end(phase, state, what);
    (void)printf("%34s longest silence of the leader %.0f ms\n", "", 1000 * atomic_load(&longest));
    CHECK(heap < BOUND_BYTES, "%lld bytes of heap", heap);
}

static void close_node(int at)
{
    dgraft_node_close(three.nodes[at]);
    three.nodes[at] = NULL;
}

static void make(int at, const char *what)
{
    const uint64_t made = three_nodes_status(&three, at).snapshots.made;
    const struct memory_phase phase = begin();
    while (dgraft_node_snapshot(three.nodes[at]) != DGRAFT_OK) {
        put_some();
    }
    while (three_nodes_status(&three, at).snapshots.made == made) {
        CHECK(clock_seconds() - phase.begun < 300, "no snapshot is made");
        put_some();
    }
    end(&phase, 0, what);
}

/* Who was away begins with what it has, and is sent what the leader made meanwhile. */
static void bring_back(int away, long long state)
{
    const struct memory_phase read = begin();
    stores[away] = kv_new(); /* what its snapshot holds is all it has */
    open_node(away);
    end(&read, state, "read at a start");
    const struct memory_phase phase = begin();
    while (three_nodes_status(&three, away).snapshots.installed == 0) {
        CHECK(clock_seconds() - phase.begun < 600, "it is not installed");
        put_some();
    }
    end(&phase, state, "sent, received beside the old one");
}

static void expect_equal(void)
{
    three_nodes_settle(&three);
    three_nodes_close(&three);
    for (int i = 0; i < NODES; i++) {
        struct kv_stats stats;
        kv_stats(stores[i], &stats);
        CHECK(stats.keys == keys && kv_hash(stores[i]) == kv_hash(stores[0]), "stores differ");
    }
}

int main(int argc, char **argv)
{
    const uint64_t mib = argc > 1 ? strtoull(argv[1], NULL, 10) : 32;
    election_ms = argc > 3 ? (unsigned)strtoul(argv[3], NULL, 10) : election_ms;
    CHECK(mib >= 1 && mib <= 16384 && election_ms >= 10, "store_under_load [MIB [DIR [ELECTION_MS]]]");
    keys = mib * 1048576 / VALUE_BYTES;
    (void)mallopt(M_ARENA_MAX, 1); /* as raftd has it */
    (void)sem_init(&answers, 0, 0);
    three_nodes_format(&three, argc > 2 ? argv[2] : ".");
    const long long without = memory_live();
    stores[0] = full_store();
    const long long state = memory_live() - without;
    for (int i = 0; i < NODES; i++) {
        stores[i] = i == 0 ? stores[0] : full_store();
        open_node(i);
    }
    (void)printf("%llu keys of %u bytes in each of three nodes: %.0f MiB of heap each; figures are of all three, above "
                 "their stores\n",
                 (unsigned long long)keys, VALUE_BYTES, (double)state / 1048576);
    const int leader = node_clock_stop_with_leader(three.nodes, election_ms);
    node_clock_run();
    const int away = (leader + 1) % NODES;
    const dgraft_term term = three_nodes_status(&three, leader).core.term;
    atomic_store(&leader_port, three.ports[leader]);
    atomic_store(&third_port, three.ports[(leader + 2) % NODES]);
    make(away, "made by a follower");
    three_nodes_settle(&three);
    close_node(away);
    kv_free(stores[away]);
    node_clock_stop();
    node_clock_pass_timeout(three.nodes, leader, election_ms); /* so that the leader keeps no entries for it */
    node_clock_run();
    for (unsigned i = 0; i < AWAY_WINDOWS; i++) {
        put_some();
    }
    make(leader, "made by the leader");
    bring_back(away, state);
    AWAIT(three_nodes_status(&three, leader).storage.segments_dropped > 0);
    const struct dgraft_driver_status status = three_nodes_status(&three, leader);
    CHECK(status.core.term == term && status.core.role == DGRAFT_ROLE_LEADER, "the leader was lost");
    (void)printf(
        "%u values put; the leader of term %llu leads on; it made %llu snapshots and dropped %llu files of its log\n",
        atomic_load(&committed), (unsigned long long)term, (unsigned long long)status.snapshots.made,
        (unsigned long long)status.storage.segments_dropped);
    expect_equal();
    for (int i = 0; i < NODES; i++) {
        kv_free(stores[i]);
    }
    three_nodes_remove(&three);
    return 0;
}
