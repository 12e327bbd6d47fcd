/* Starts, loads and ends the processes of a measurement (bench_cluster.h). */
#include "bench_cluster.h"

#include "tools/raftctl/bench/processes/bench_child.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <arpa/inet.h>
#include <dgraft/node.h>
#include <errno.h>
#include <ftw.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define START_MAX_WAIT_S 20 /* until all processes are ready and one leads */
#define LOAD_MAX_WAIT_S  20 /* in addition to the load's own time */
#define SPARES_A_SECOND  10 /* how many a slow disk prepares for each of three nodes */
#define SPARES_SUSTAINED 4u /* as many as raftd prepares */
#define SEGMENT_BYTES    (UINT64_C(8) * 1024 * 1024)
#define BYTES_A_S_MAX    (UINT64_C(800) * 1024 * 1024) /* the most that a node is expected to write */
#define ROUND_NS_MIN     UINT64_C(100000)              /* time in which all outstanding commands may be written once */
#define LOOK_MS          200

/* Asks the system for free ports. Another program may use one before a child does: then the measurement is repeated. */
static bool choose_ports(uint16_t ports[BENCH_NODES_MAX], uint32_t count)
{
    int files[BENCH_NODES_MAX];
    bool chosen = true;
    for (unsigned i = 0; i < count; i++) {
        files[i] = -1;
    }

    for (unsigned i = 0; i < count && chosen; i++) {
        struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        socklen_t size = sizeof address;
        files[i] = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        chosen = files[i] >= 0 && bind(files[i], (struct sockaddr *)&address, size) == 0 &&
                 getsockname(files[i], (struct sockaddr *)&address, &size) == 0;
        ports[i] = ntohs(address.sin_port);
    }

    for (unsigned i = 0; i < count; i++) {
        if (files[i] >= 0) {
            (void)close(files[i]);
        }
    }
    return chosen;
}

static int remove_one(const char *path, const struct stat *about, int kind, struct FTW *place)
{
    (void)about;
    (void)kind;
    (void)place;
    (void)remove(path);
    return 0;
}

void bench_directory_remove(const char *directory)
{
    (void)nftw(directory, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

/* Makes the directories, and formats them for nodes. A replica makes its own. */
static bool make_directories(struct bench_child_setup setups[BENCH_NODES_MAX], struct dgraft_why *why)
{
    char members[BENCH_MEMBERS_BYTES] = "";
    const uint32_t nodes = setups[0].nodes;
    bench_child_members(&setups[0], members);
    for (unsigned i = 0; i < nodes; i++) {
        if (setups[i].side == BENCH_NODE) {
            if (dgraft_node_format(setups[i].directory, "bench", setups[i].id, members, why) != DGRAFT_OK) {
                return false;
            }
        } else if (setups[i].side == BENCH_FLOOR && mkdir(setups[i].directory, 0700) != 0) {
            (void)snprintf(why->text, sizeof why->text, "%.400s: %s", setups[i].directory, strerror(errno));
            return false;
        }
    }
    return true;
}

/* Returns how many segments a node can fill during the load. The comparison writes to files that were filled with zeros
 * beforehand, and so does a node that has had time to prepare. */
static uint32_t spares_for(const struct bench_settings *settings, const struct bench_point *point)
{
    if (settings->sustained) {
        return SPARES_SUSTAINED;
    }
    uint64_t record = DGRAFT_RECORD_HEADER_BYTES + point->bytes + 8;
    uint64_t bytes_a_s = point->outstanding * record * (NS_PER_S / ROUND_NS_MIN);
    bytes_a_s = dgraft_min(bytes_a_s, BYTES_A_S_MAX);
    uint64_t load_ms = (settings->warm_ns + settings->measure_ns) / NS_PER_MS + 300;
    uint64_t spares = bytes_a_s * load_ms / 1000 / SEGMENT_BYTES + 1;
    return spares < DGRAFT_SPARES_MAX ? (uint32_t)spares : DGRAFT_SPARES_MAX;
}

/* Waits until all processes are ready and one leads. Returns that one's number; -1 if it fails. */
static int await_leader(const struct bench_process *processes, uint32_t nodes, unsigned max_wait_s,
                        const volatile sig_atomic_t *stop, struct dgraft_why *why)
{
    uint64_t until = bench_now_ns() + max_wait_s * NS_PER_S;
    unsigned ready = 0;
    int leader = -1;

    while (!*stop && bench_now_ns() < until) {
        struct bench_message message;
        int from = bench_process_wait(processes, LOOK_MS, &message);
        if (from == -2 || (from >= 0 && message.kind == BENCH_MESSAGE_FAILED)) {
            *why = message.why;
            return -1;
        }
        if (from < 0) {
            continue;
        }
        ready += message.kind == BENCH_MESSAGE_READY ? 1 : 0;
        if (message.kind == BENCH_MESSAGE_LEADING) {
            leader = from;
        }
        if (ready == nodes && leader >= 0) {
            return leader;
        }
    }

    (void)snprintf(why->text, sizeof why->text, "no node led within %u s", max_wait_s);
    return -1;
}

static bool await_result(const struct bench_cluster *cluster, uint64_t load_ns, struct bench_sample *sample,
                         struct dgraft_why *why)
{
    const struct bench_settings *settings = cluster->settings;
    uint64_t until = bench_now_ns() + load_ns + LOAD_MAX_WAIT_S * NS_PER_S;
    while (!*cluster->stop && bench_now_ns() < until) {
        struct bench_message message;
        int from = bench_process_wait(cluster->processes, LOOK_MS, &message);
        if (from == -2 || (from >= 0 && message.kind == BENCH_MESSAGE_FAILED)) {
            *why = message.why;
            return false;
        }
        if (from >= 0 && message.kind == BENCH_MESSAGE_RESULT) {
            *sample = message.sample;
            return true;
        }
        if (from >= 0 && message.kind == BENCH_MESSAGE_SECOND && settings->second != NULL) {
            settings->second(settings->second_context, cluster->side, &message.sample);
        }
    }

    (void)snprintf(why->text, sizeof why->text, "no result came within %d s of the load's end", LOAD_MAX_WAIT_S);
    return false;
}

static bool send_order(const struct bench_cluster *cluster, int process, const struct bench_order *order,
                       struct dgraft_why *why)
{
    if (!bench_process_order(&cluster->processes[process], order)) {
        (void)snprintf(why->text, sizeof why->text, "process %d of the bench has ended", process + 1);
        return false;
    }
    return true;
}

bool bench_cluster_ask(const struct bench_cluster *cluster, int process, const struct bench_order *order,
                       struct bench_sample *sample, struct dgraft_why *why)
{
    return send_order(cluster, process, order, why) &&
           await_result(cluster, order->warm_ns + order->measure_ns, sample, why);
}

bool bench_cluster_ask_with_cpu(const struct bench_cluster *cluster, int process, const struct bench_order *order,
                                struct bench_sample *sample, struct bench_cpu *cpu, struct dgraft_why *why)
{
    pid_t pids[BENCH_NODES_MAX] = {0};
    for (uint32_t i = 0; i < cluster->settings->nodes; i++) {
        pids[i] = cluster->processes[i].pid;
    }
    if (!send_order(cluster, process, order, why)) {
        return false;
    }
    *cpu = bench_cpu_measure(pids, cluster->settings->nodes, order->warm_ns, order->measure_ns);
    return await_result(cluster, 0, sample, why);
}

bool bench_cluster_load(struct bench_cluster *cluster, uint64_t measure_ns, struct bench_sample *sample,
                        struct dgraft_why *why)
{
    const struct bench_order order = {.kind = BENCH_ORDER_LOAD,
                                      .point = cluster->point,
                                      .warm_ns = cluster->settings->warm_ns,
                                      .measure_ns = measure_ns,
                                      .each_second = cluster->settings->second != NULL};
    return bench_cluster_ask(cluster, cluster->leader, &order, sample, why);
}

static bool start_processes(struct bench_cluster *cluster, struct dgraft_why *why)
{
    const struct bench_settings *settings = cluster->settings;
    const unsigned load_s = (unsigned)((settings->warm_ns + settings->measure_ns) / NS_PER_S) + 1;
    const unsigned max_wait_s = START_MAX_WAIT_S + cluster->setups[0].spares / SPARES_A_SECOND;
    const unsigned deadline_s = cluster->loads * (max_wait_s + LOAD_MAX_WAIT_S) + load_s;
    for (unsigned i = 0; i < settings->nodes; i++) {
        if (!bench_process_start(&cluster->processes[i], &cluster->setups[i], deadline_s, why)) {
            return false;
        }
    }
    cluster->leader = await_leader(cluster->processes, settings->nodes, max_wait_s, cluster->stop, why);
    return cluster->leader >= 0;
}

bool bench_cluster_start(struct bench_cluster *cluster, const char *directory, struct dgraft_why *why)
{
    const struct bench_settings *settings = cluster->settings;
    const bool node = cluster->side == BENCH_NODE;
    uint16_t ports[BENCH_NODES_MAX] = {0};
    const bool chosen = choose_ports(ports, settings->nodes);
    if (!chosen) {
        (void)snprintf(why->text, sizeof why->text, "no free ports: %s", strerror(errno));
    }

    for (unsigned i = 0; i < BENCH_NODES_MAX; i++) {
        struct bench_child_setup *setup = &cluster->setups[i];
        *setup = (struct bench_child_setup){.side = cluster->side,
                                            .id = i + 1,
                                            .nodes = settings->nodes,
                                            .datagram_bytes = settings->datagram_bytes,
                                            .record = settings->record,
                                            .sealed = settings->sealed,
                                            .scrub = settings->scrub,
                                            .sustained = settings->sustained,
                                            .state_mib = settings->state_mib,
                                            .spares = node ? spares_for(settings, &cluster->point) : 0};
        memcpy(setup->ports, ports, sizeof ports);
        (void)snprintf(setup->directory, sizeof setup->directory, "%.480s/%c%u", directory,
                       bench_side_name(cluster->side)[0], i + 1);
        cluster->processes[i] = (struct bench_process){.control = -1};
    }
    return chosen && make_directories(cluster->setups, why) && start_processes(cluster, why);
}

void bench_cluster_tell(const struct bench_cluster *cluster, enum bench_order_kind kind)
{
    for (unsigned i = 0; i < cluster->settings->nodes; i++) {
        (void)bench_process_order(&cluster->processes[i], &(struct bench_order){.kind = kind});
    }
}

void bench_cluster_end(struct bench_cluster *cluster)
{
    /* All are told to stop before waiting for one: the remaining ones would hold an election. */
    bench_cluster_tell(cluster, BENCH_ORDER_QUIT);
    for (unsigned i = 0; i < cluster->settings->nodes; i++) {
        bench_process_stop(&cluster->processes[i]);
    }
    for (unsigned i = 0; i < cluster->settings->nodes; i++) {
        bench_directory_remove(cluster->setups[i].directory);
    }
}

enum bench_verdict bench_cluster_measure(const struct bench_settings *settings, enum bench_side side,
                                         const char *directory, const struct bench_point *point,
                                         const volatile sig_atomic_t *stop, struct bench_sample *sample,
                                         struct dgraft_why *why)
{
    struct bench_cluster cluster = {.settings = settings, .side = side, .point = *point, .stop = stop, .loads = 1};
    const bool done = bench_cluster_start(&cluster, directory, why) &&
                      bench_cluster_load(&cluster, settings->measure_ns, sample, why);
    bench_cluster_end(&cluster);
    if (done && sample->counts.commits == 0) {
        (void)snprintf(why->text, sizeof why->text, "nothing was committed");
        return BENCH_AGAIN;
    }
    return done ? BENCH_DONE : *stop ? BENCH_STOPPED : BENCH_AGAIN;
}
