/* The events, the network and the faults of the act "life" (sim_life.h). */
#include "sim_callers.h"
#include "tests/protocol/sim/archive/sim_archive.h"
#include "tests/protocol/sim/feed/sim_feed.h"
#include "tests/protocol/sim/timers/sim_timers.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

uint64_t sim_life_draw_ms(struct sim_life_world *world, uint64_t least, uint64_t most)
{
    return sim_random_between(world->random, least * NS_PER_MS, most * NS_PER_MS);
}

void sim_life_note(const struct sim_life_member *member, enum sim_count count)
{
    struct sim_run *run = member->world->run;
    run->counts.of[count]++;
    sim_trace_event(&run->trace, member->id, SIM_EVENT_FAULT, &count, sizeof count);
    sim_trace_line(&run->trace, member->id, "life: one of the %s", sim_count_text(count));
}

bool sim_life_fail(const struct sim_life_member *member, const char *rule, const char *format, ...)
{
    char text[SIM_FINDING_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    return !sim_life_is_dead(member) &&
           sim_check_fail(&member->world->run->check, "%s: replica %u %s", rule, member->id, text);
}

static void plan_event(struct sim_life_world *world, uint64_t delay_ns, struct sim_planned planned)
{
    planned.at_ns = world->now_ns + delay_ns;
    sim_plan_event(world->run, &world->queue, &planned);
}

void sim_life_later(struct sim_life_world *world, uint64_t delay_ns, enum sim_life_event event, dgraft_node_id id)
{
    plan_event(world, delay_ns, (struct sim_planned){.kind = event, .node = id});
}

static void deliver(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                    const uint8_t *bytes, size_t size)
{
    struct sim_life_world *world = context;
    const struct sim_envelope envelope = {*from, dgraft_sim_name_in_hub(to)};
    const uint32_t sender = dgraft_sim_host_of(from);
    const uint32_t receiver = dgraft_sim_host_of(&envelope.to);
    if ((sender == SIM_CALLERS_HOST || receiver == SIM_CALLERS_HOST) &&
        sim_callers_intercept(world, from, &envelope.to, bytes, size)) {
        return;
    }
    const struct sim_feed_consumer *consumer = sim_feed_find(world->feed, &envelope.to);
    if (consumer != NULL) {
        sim_feed_check_sent(consumer, &world->members[sender], bytes, size);
    }
    if (sender > SIM_LIFE_MEMBERS_MAX || !sim_life_is_dead(&world->members[sender])) {
        dgraft_sim_send_enveloped(&world->network, world->now_ns, &envelope, bytes, size);
    }
}

/* The outcome of a call is at risk if a copy of its request arrives after the answer, or in the place of a lost one. */
static void plan_late_copy(struct sim_life_world *world, const struct sim_packet *packet)
{
    const uint64_t late_ns = world->callers->copy_late_ns;
    if (!world->is_faulty || late_ns == 0 || !sim_random_chance(world->random, SIM_PERCENT(50))) {
        return;
    }
    struct sim_packet *copy = malloc(sizeof *packet + packet->size);
    if (copy != NULL) {
        memcpy(copy, packet, sizeof *packet + packet->size);
        plan_event(world, sim_random_below(world->random, late_ns),
                   (struct sim_planned){.kind = SIM_LIFE_ARRIVE, .data = copy});
    }
}

static void plan_arrival(void *context, uint64_t delay_ns, struct sim_packet *packet)
{
    struct sim_life_world *world = context;
    if (packet->to == SIM_CALLERS_HOST) {
        delay_ns += world->callers->answer_delay_ns;
    }
    if (packet->from == SIM_CALLERS_HOST) {
        plan_late_copy(world, packet);
    }
    plan_event(world, delay_ns, (struct sim_planned){.kind = SIM_LIFE_ARRIVE, .data = packet});
}

static void arrive(struct sim_life_world *world, struct sim_packet *packet)
{
    struct sim_envelope envelope;
    const uint8_t *bytes = packet->bytes + sizeof envelope;
    memcpy(&envelope, packet->bytes, sizeof envelope);
    sim_trace_event(&world->run->trace, packet->to, SIM_EVENT_DELIVER, bytes, packet->size - sizeof envelope);
    if (packet->to == SIM_CALLERS_HOST) {
        sim_callers_deliver(world, packet->from, &envelope.to, bytes, packet->size - sizeof envelope);
        free(packet);
        return;
    }
    if (packet->to == SIM_LIFE_OPERATOR && world->archive != NULL &&
        sim_archive_takes(world->archive, packet->from, &envelope.to, bytes, packet->size - sizeof envelope)) {
        free(packet);
        return;
    }
    struct sim_feed_consumer *consumer = sim_feed_find(world->feed, &envelope.to);
    if (consumer != NULL) {
        sim_feed_deliver(consumer, packet->from, &envelope.to, bytes, packet->size - sizeof envelope);
        free(packet);
        return;
    }
    if (sim_feed_find(world->feed, &envelope.from) != NULL) {
        world->feed->heard_ns = world->now_ns;
    }
    if (world->callers != NULL && packet->from <= SIM_LIFE_MEMBERS_MAX) {
        sim_callers_check_datagram(&world->members[packet->from], bytes, packet->size - sizeof envelope);
    }

    dgraft_memory_hub_inject(world->hub, &envelope.from, &envelope.to, bytes, packet->size - sizeof envelope);
    if (packet->to == SIM_LIFE_OPERATOR) {
        sim_life_take_answers(world);
    } else {
        sim_life_wake(&world->members[packet->to]);
    }
    free(packet);
}

static void fill_disk(struct sim_life_member *member)
{
    struct sim_random *random = member->world->random;
    const uint64_t most = sim_random_chance(random, SIM_PERCENT(50)) ? 5000 : 100000;
    member->disk_bytes = dgraft_sim_disk_used_bytes(member->disk) + sim_random_below(random, most);
    sim_life_measure(member);
    sim_trace_line(&member->world->run->trace, member->id, "life: has %llu free bytes",
                   (unsigned long long)member->disk->free_bytes);
}

static void free_disk(struct sim_life_member *member)
{
    member->disk_bytes = UINT64_MAX;
    sim_life_measure(member);
}

void sim_life_strike(struct sim_life_member *member, uint64_t operations)
{
    struct sim_life_world *world = member->world;
    free_disk(member);
    if (!world->is_faulty || !sim_random_chance(world->random, world->plan.struck_starts)) {
        return;
    }
    if (sim_random_chance(world->random, SIM_PERCENT(75))) {
        member->disk->crash_in = sim_random_between(world->random, 1, operations);
    } else {
        fill_disk(member);
    }
}

static enum sim_crash draw_crash(struct sim_life_world *world)
{
    return sim_random_chance(world->random, SIM_PERCENT(70)) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS;
}

static void cause_fault(struct sim_life_world *world)
{
    struct sim_life_member *member = &world->members[sim_random_between(world->random, 1, world->size)];
    const uint64_t kind = sim_random_below(world->random, 10);

    member->has_unset_clock = sim_random_chance(&world->clock_random, SIM_PERCENT(30));
    if (kind < 2) {
        sim_life_crash(member, draw_crash(world));
    } else if (kind == 2 && member->host.process.runs) {
        member->disk->crash_in = sim_random_between(world->random, 1, 30);
    } else if (kind == 3) {
        fill_disk(member);
    } else if (kind < 6) {
        free_disk(member);
    } else if (kind == 6 && world->size > 1) {
        dgraft_sim_network_part(&world->network, world->size);
    } else {
        dgraft_sim_network_heal(&world->network);
    }
}

void sim_life_begin_faults(struct sim_life_world *world)
{
    world->is_faulty = true;
    world->network.rates = world->faulty_rates;
}

void sim_life_end_faults(struct sim_life_world *world)
{
    sim_trace_line(&world->run->trace, 0, "life: the faults end");
    world->is_faulty = false;
    world->network.rates = (struct sim_network_rates){.delay_min_ns = 100 * NS_PER_US, .delay_max_ns = 2 * NS_PER_MS};
    dgraft_sim_network_heal(&world->network);
    for (dgraft_node_id id = 1; id <= SIM_LIFE_MEMBERS_MAX; id++) {
        world->members[id].disk->crash_in = 0;
        free_disk(&world->members[id]);
    }
}

static void happen(struct sim_life_world *world, const struct sim_planned *planned)
{
    struct sim_life_member *member = &world->members[planned->node];
    if (planned->kind < SIM_HOST_EVENTS) {
        if (sim_host_is_current(&member->host, planned)) {
            sim_life_step(member, (enum sim_host_event)planned->kind);
        }
        return;
    }

    const enum sim_life_event event = (enum sim_life_event)planned->kind;
    switch (event) {
    case SIM_LIFE_ARRIVE:
        arrive(world, planned->data);
        break;
    case SIM_LIFE_START:
        sim_life_start(member);
        break;
    case SIM_LIFE_CALL:
        if (!world->is_idle) {
            sim_life_submit(world);
        }
        sim_life_later(world, sim_random_between(world->random, 1, 2 * world->plan.call_every_ns), event, 0);
        break;
    case SIM_LIFE_CALLER:
        sim_callers_step(&world->callers->clients[planned->node]);
        break;
    case SIM_LIFE_ARCHIVER:
        sim_archive_step(world->archive);
        break;
    case SIM_LIFE_CONSUMER:
        sim_feed_step(&world->feed->consumers[planned->node]);
        break;
    case SIM_LIFE_HOLDER:
        sim_timers_tick(world->timers);
        sim_life_later(world, SIM_TIMERS_TICK_NS, event, 0);
        break;
    case SIM_LIFE_FAULT:
        if (world->is_faulty) {
            cause_fault(world);
        }
        sim_life_later(world, sim_random_between(world->random, 1, 2 * world->plan.fault_every_ns), event, 0);
        break;
    }
}

static void end_dead_processes(struct sim_life_world *world)
{
    for (dgraft_node_id id = 1; id <= SIM_LIFE_MEMBERS_MAX; id++) {
        if (sim_life_is_dead(&world->members[id]) && &world->members[id] != world->busy) {
            sim_life_crash(&world->members[id], draw_crash(world));
        }
    }
}

bool sim_life_wait(struct sim_life_world *world, uint64_t duration_ns)
{
    struct sim_planned planned;
    const uint64_t until_ns = world->now_ns + duration_ns;
    end_dead_processes(world);
    while (sim_next_event(world->run, &world->queue, until_ns, &planned)) {
        world->now_ns = planned.at_ns;
        happen(world, &planned);
        end_dead_processes(world);
        world->run->steps++;
    }
    world->now_ns = world->run->trace.now_ns = dgraft_max(world->now_ns, until_ns); /* a busy member may pass it */
    return !sim_check_broken(&world->run->check) && !sim_is_at_last_step(world->run);
}

bool sim_life_world_open(struct sim_life_world *world)
{
    char address[SIM_LIFE_TEXT_BYTES];
    world->network = (struct sim_network){
        .random = sim_random_fork(world->random), .counts = world->counts.of, .plan = plan_arrival, .context = world};
    world->faulty_rates = (struct sim_network_rates){.delay_min_ns = 100 * NS_PER_US, .delay_max_ns = 2 * NS_PER_MS};
    if (sim_random_chance(world->random, SIM_PERCENT(70))) {
        world->faulty_rates.lost = (uint32_t)sim_random_between(world->random, 1, 200000);
        world->faulty_rates.twice = world->faulty_rates.late = 20000;
        world->faulty_rates.late_max_ns = 2 * NS_PER_S;
    }

    sim_host_address(SIM_LIFE_OPERATOR, address);
    world->hub = dgraft_memory_hub_open(deliver, world);
    if (world->hub == NULL ||
        dgraft_memory_open(world->hub, address, SIM_SOCKET_DATAGRAM_BYTES, 64, &world->fetch.transport) != DGRAFT_OK) {
        return sim_check_fail(&world->run->check, "out of memory");
    }

    for (dgraft_node_id id = 1; id <= SIM_LIFE_MEMBERS_MAX; id++) {
        struct sim_life_member *member = &world->members[id];
        member->world = world;
        member->id = member->host.id = id;
        member->host.world = (struct sim_host_world){world->run, world->random,  &world->queue,
                                                     world->hub, &world->now_ns, SIM_SOCKET_DATAGRAM_BYTES};
        if (!sim_life_mount(member, dgraft_sim_disk_open(sim_random_next(world->random), world->counts.of))) {
            return false;
        }
    }

    sim_life_later(world, 0, SIM_LIFE_CALL, 0);
    sim_life_later(world, 0, SIM_LIFE_FAULT, 0);
    return true;
}

void sim_life_world_close(struct sim_life_world *world)
{
    struct sim_planned planned;
    for (dgraft_node_id id = 1; id <= SIM_LIFE_MEMBERS_MAX; id++) {
        sim_life_crash(&world->members[id], SIM_CRASH_PROCESS);
        dgraft_sim_disk_close(world->members[id].disk);
    }

    if (world->fetch.transport != NULL) {
        world->fetch.transport->ops->close(world->fetch.transport);
    }
    if (world->hub != NULL) {
        dgraft_memory_hub_close(world->hub);
    }

    while (dgraft_sim_queue_pop(&world->queue, &planned)) {
        free(planned.data);
    }
    dgraft_sim_queue_close(&world->queue);
}
