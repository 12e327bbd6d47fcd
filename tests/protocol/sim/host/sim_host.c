/* The system and the threads of a simulated replica (sim_host.h). */
#include "sim_host.h"
#include "wire/transport/tcp/tcp_address.h"

#define INBOX_MAX           512u
#define FIRST_ASSIGNED_PORT 40000u

void sim_host_address(dgraft_node_id id, char text[SIM_HOST_ADDRESS_BYTES])
{
    (void)snprintf(text, SIM_HOST_ADDRESS_BYTES, SIM_SUBNET "%u:%u", id, SIM_MEMBER_PORT);
}

static dgraft_time_ns read_clock(void *host)
{
    return sim_host_clock_ns(host);
}

static bool draw_number(void *context, uint64_t *number)
{
    const struct sim_host *host = context;
    *number = sim_random_next(host->world.random);
    return true;
}

static enum dgraft_status open_socket(void *context, const struct dgraft_udp_options *options,
                                      struct dgraft_transport **out, struct dgraft_why *why)
{
    struct sim_host *host = context;
    char assigned[SIM_HOST_ADDRESS_BYTES];
    (void)snprintf(assigned, sizeof assigned, SIM_SUBNET "%u:%u", host->id,
                   FIRST_ASSIGNED_PORT + host->process.ports++);
    const char *address = options->listen != NULL ? dgraft_after_scheme(options->listen, TCP_LISTEN_SCHEME) : assigned;
    const enum dgraft_status status =
        dgraft_memory_open(host->world.hub, address, host->world.datagram_bytes, INBOX_MAX, out);
    return dgraft_why_set(why, status, "%s", status == DGRAFT_OK ? "" : "the simulator cannot open a socket");
}

void sim_host_await(void *context, dgraft_time_ns until_ns)
{
    struct sim_host *host = context;
    struct sim_process *process = &host->process;
    const dgraft_time_ns now_ns = sim_host_clock_ns(host);

    /* A process whose power has failed must end without any event, so its time passes at once. */
    if (((const struct sim_disk *)(void *)host->system.fs)->crashed) {
        process->is_cancelled = 1;
        process->skipped_ns += dgraft_sub_or_zero(until_ns, now_ns);
        return;
    }

    if (process->resume_ns <= now_ns || until_ns < process->resume_ns) {
        process->resume_ns = until_ns;
        sim_host_later(host, until_ns - *host->world.now_ns, SIM_HOST_RESUME);
    }
    dgraft_sim_task_yield(&process->task);
}

static void await_datagram(void *context, const struct dgraft_transport *one, const struct dgraft_transport *other,
                           int timeout_ms)
{
    struct sim_host *host = context;
    (void)one, (void)other;
    host->system.await_turn(host, sim_host_clock_ns(host) + (dgraft_time_ns)timeout_ms * NS_PER_MS);
}

static void adjust_storage(void *context, struct dgraft_storage_options *options)
{
    (void)context;
    options->segment_bytes = SIM_HOST_SEGMENT_BYTES;
    options->spares = 1;
}

void sim_host_adjust_driver(struct sim_host *host, struct dgraft_driver_options *options, uint64_t snapshot_every)
{
    options->cache_bytes_max = 262144;
    options->proposals_max = 256;
    options->fragment_seed = sim_random_next(host->world.random) | 1;
    options->check_invariants = !host->world.run->options.bare;
    options->core.entry_bytes_max = 65536;
    options->core.snapshot_chunk_bytes = 65536;

    options->snapshot_every = snapshot_every;
    options->snapshot_tail_bytes = 0;
    options->core.compact_tail = snapshot_every / 4;
    options->core.compact_slow_max = snapshot_every;
}

static void run_driver(void *context, struct dgraft_driver *driver, atomic_bool *turn_wanted)
{
    struct sim_host *host = context;
    host->process.driver = driver;
    host->process.turn_wanted = turn_wanted;
}

void sim_host_mount(struct sim_host *host, struct sim_disk *disk)
{
    host->system = (struct node_system){.context = host,
                                        .fs = &disk->fs,
                                        .now_ns = read_clock,
                                        .driver_ns = read_clock,
                                        .wall_ns = read_clock,
                                        .draw = draw_number,
                                        .open_udp = open_socket,
                                        .await_datagram = await_datagram,
                                        .adjust_storage = adjust_storage,
                                        .run_driver = run_driver,
                                        .await_turn = sim_host_await};
}

void sim_host_begin(struct sim_host *host)
{
    host->starts++;
    host->process = (struct sim_process){.runs = true, .turn_ns = UINT64_MAX};
}

void sim_host_end(struct sim_host *host)
{
    sim_host_resume(host); /* the task does not wait again */
    if (host->process.replica != NULL) {
        dgraft_abandon_replica(host->process.replica);
    }
    host->process = (struct sim_process){.runs = false};
}

void sim_host_resume(struct sim_host *host)
{
    if (host->process.task.is_under_way) {
        dgraft_sim_task_resume(&host->process.task);
    }
}

void sim_host_later(struct sim_host *host, uint64_t delay_ns, enum sim_host_event event)
{
    const struct sim_planned planned = {
        .at_ns = *host->world.now_ns + delay_ns, .kind = event, .node = host->id, .number = host->starts};
    sim_plan_event(host->world.run, host->world.queue, &planned);
}

bool sim_host_is_current(const struct sim_host *host, const struct sim_planned *planned)
{
    const struct sim_process *process = &host->process;
    if (!process->runs || planned->number != host->starts) {
        return false;
    }
    if (planned->kind == SIM_HOST_RESUME) {
        return planned->at_ns == process->resume_ns;
    }
    return process->driver != NULL && (planned->kind != SIM_HOST_TURN || planned->at_ns == process->turn_ns);
}

void sim_host_plan_turn(struct sim_host *host, uint64_t at_ns)
{
    at_ns = dgraft_max(at_ns, host->process.busy_until_ns);
    if (host->process.driver != NULL && at_ns < host->process.turn_ns) {
        host->process.turn_ns = at_ns;
        sim_host_later(host, at_ns - *host->world.now_ns, SIM_HOST_TURN);
    }
}

void sim_host_plan_write(struct sim_host *host)
{
    struct sim_process *process = &host->process;
    const bool looks_for_room = dgraft_driver_lacks_room(process->driver) && *host->world.now_ns >= process->spare_ns;
    if (!process->is_performing && (looks_for_room || dgraft_driver_write_ready(process->driver))) {
        process->is_performing = true;
        sim_host_later(host, sim_random_between(host->world.random, NS_PER_MS, 8 * NS_PER_MS), SIM_HOST_PERFORM);
    }
}

void sim_host_perform(struct sim_host *host)
{
    struct sim_process *process = &host->process;
    process->is_performing = false;
    process->spare_ns = *host->world.now_ns + 300 * NS_PER_MS;
    dgraft_driver_perform(process->driver);
    dgraft_driver_spare(process->driver);
    (void)dgraft_driver_fill(process->driver);
}

void sim_host_work(struct sim_host *host)
{
    host->process.is_working = false;
    (void)dgraft_driver_file_work(host->process.driver);
}
