/* The events and the network of the act "stored" (sim_stored.h). */
#include "sim_stored.h"
#include "wire/posix/min_max.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#define DATAGRAM_BYTES 1400u

uint64_t sim_stored_draw_ms(struct sim_stored_world *world, uint64_t least, uint64_t most)
{
    return sim_random_between(world->random, least * NS_PER_MS, most * NS_PER_MS);
}

void sim_stored_note(const struct sim_stored_member *member, enum sim_count count)
{
    struct sim_run *run = member->world->run;
    run->counts.of[count]++;
    sim_trace_event(&run->trace, member->id, SIM_EVENT_FAULT, &count, sizeof count);
    sim_trace_line(&run->trace, member->id, "stored: one of the %s", sim_count_text(count));
}

bool sim_stored_fail(const struct sim_stored_member *member, const char *rule, const char *format, ...)
{
    char text[SIM_FINDING_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    return !sim_stored_is_dead(member) &&
           sim_check_fail(&member->world->run->check, "%s: member %u with a stored state %s", rule, member->id, text);
}

void sim_stored_later(struct sim_stored_world *world, uint64_t delay_ns, enum sim_stored_event event, dgraft_node_id id)
{
    const struct sim_planned planned = {.at_ns = world->now_ns + delay_ns, .kind = event, .node = id};
    sim_plan_event(world->run, &world->queue, &planned);
}

static void deliver(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                    const uint8_t *bytes, size_t size)
{
    struct sim_stored_world *world = context;
    const struct sim_envelope envelope = {*from, dgraft_sim_name_in_hub(to)};
    if (!sim_stored_is_dead(&world->members[dgraft_sim_host_of(from)])) {
        dgraft_sim_send_enveloped(&world->network, world->now_ns, &envelope, bytes, size);
    }
}

static void plan_arrival(void *context, uint64_t delay_ns, struct sim_packet *packet)
{
    struct sim_stored_world *world = context;
    const struct sim_planned planned = {
        .at_ns = world->now_ns + delay_ns, .kind = SIM_STORED_ARRIVE, .node = packet->to, .data = packet};
    sim_plan_event(world->run, &world->queue, &planned);
}

static void watch_consent(struct sim_stored_world *world, const struct sim_packet *packet, const uint8_t *bytes,
                          size_t size)
{
    struct dgraft_frame frame;
    if (dgraft_frame_decode(bytes, size, NULL, 0, &frame) != DGRAFT_ACCEPT ||
        frame.header.type != DGRAFT_FRAME_CONSENT) {
        return;
    }

    const uint32_t kind = frame.consent.kind;
    if (kind == DGRAFT_CONSENT_ROOM_SHORT || kind == DGRAFT_CONSENT_ROOM_ENDS) {
        if (packet->sent_ns <= world->short_ns) {
            world->noticed_ns = world->now_ns;
        }
    } else if (kind == DGRAFT_CONSENT_SUSPECT_WITHHELD) {
        sim_stored_note(&world->members[packet->to], SIM_COUNT_STORED_WITHHELD);
        world->members[packet->to].withheld_ns = world->now_ns;
    }
}

static void arrive(struct sim_stored_world *world, struct sim_packet *packet)
{
    struct sim_stored_member *member = &world->members[packet->to];
    struct sim_envelope envelope;
    const uint8_t *bytes = packet->bytes + sizeof envelope;
    const size_t size = packet->size - sizeof envelope;
    memcpy(&envelope, packet->bytes, sizeof envelope);

    sim_trace_event(&world->run->trace, packet->to, SIM_EVENT_DELIVER, bytes, size);
    watch_consent(world, packet, bytes, size);
    dgraft_memory_hub_inject(world->hub, &envelope.from, &envelope.to, bytes, size);
    sim_stored_resume(member);
    sim_host_plan_turn(&member->host, world->now_ns);
    free(packet);
}

static void happen(struct sim_stored_world *world, const struct sim_planned *planned)
{
    struct sim_stored_member *member = &world->members[planned->node];
    if (planned->kind < SIM_HOST_EVENTS) {
        if (sim_host_is_current(&member->host, planned) && !sim_stored_is_dead(member)) {
            sim_stored_step(member, (enum sim_host_event)planned->kind);
        }
        return;
    }

    switch ((enum sim_stored_event)planned->kind) {
    case SIM_STORED_ARRIVE:
        arrive(world, planned->data);
        break;
    case SIM_STORED_START:
        sim_stored_start(member);
        break;
    case SIM_STORED_CALL:
        sim_stored_call(world);
        break;
    case SIM_STORED_FAULT:
        sim_stored_cause_fault(world);
        break;
    }
}

static void end_dead_processes(struct sim_stored_world *world)
{
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        if (sim_stored_is_dead(member) && member != world->busy) {
            sim_stored_note(member, SIM_COUNT_STORED_CRASH_WITHIN);
            sim_stored_crash(member,
                             sim_random_chance(world->random, SIM_PERCENT(70)) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        }
    }
}

/* A call or a report of the program has woken the node. */
static void plan_wanted_turns(struct sim_stored_world *world)
{
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        atomic_bool *wanted = member->host.process.turn_wanted;
        if (wanted != NULL && atomic_exchange(wanted, false)) {
            sim_host_plan_turn(&member->host, world->now_ns);
        }
    }
}

bool sim_stored_wait(struct sim_stored_world *world, uint64_t duration_ns)
{
    struct sim_run *run = world->run;
    const uint64_t until_ns = world->now_ns + duration_ns;
    struct sim_planned planned;

    plan_wanted_turns(world);
    while (sim_next_event(run, &world->queue, until_ns, &planned)) {
        world->now_ns = planned.at_ns;
        happen(world, &planned);
        end_dead_processes(world);
        plan_wanted_turns(world);
        run->steps++;
    }
    if (sim_is_at_last_step(run)) {
        return false;
    }

    world->now_ns = run->trace.now_ns = dgraft_max(until_ns, world->now_ns);
    return !sim_check_broken(&run->check);
}

static void add_to_list(struct sim_stored_world *world, dgraft_node_id id)
{
    char address[SIM_HOST_ADDRESS_BYTES];
    const size_t used = strlen(world->list);
    sim_host_address(id, address);
    (void)snprintf(world->list + used, sizeof world->list - used, "%s%u=%s", used > 0 ? "," : "", id, address);
}

bool sim_stored_world_open(struct sim_stored_world *world)
{
    world->network = (struct sim_network){.random = sim_random_fork(world->random),
                                          .rates = {.delay_min_ns = 100 * NS_PER_US, .delay_max_ns = 2 * NS_PER_MS},
                                          .counts = world->counts.of,
                                          .plan = plan_arrival,
                                          .context = world};
    if (sim_random_chance(world->random, SIM_PERCENT(50))) {
        world->network.rates.lost = world->network.rates.twice = world->network.rates.late = 20000;
        world->network.rates.late_max_ns = 500 * NS_PER_MS;
    }

    world->last = &world->members[world->plan.members];
    world->hub = dgraft_memory_hub_open(deliver, world);
    bool opened = world->hub != NULL;
    for (dgraft_node_id id = 1; id <= world->plan.members && opened; id++) {
        const struct sim_host host = {
            .world = {world->run, world->random, &world->queue, world->hub, &world->now_ns, DATAGRAM_BYTES}, .id = id};
        add_to_list(world, id);
        world->members[id] = (struct sim_stored_member){.host = host,
                                                        .world = world,
                                                        .id = id,
                                                        .disk_bytes = sim_stored_whole_disk(world),
                                                        .map_bytes = UINT64_MAX};
        opened = sim_stored_format(&world->members[id]);
    }
    return opened || sim_check_fail(&world->run->check, "out of memory");
}

void sim_stored_world_close(struct sim_stored_world *world)
{
    struct sim_planned planned;
    for (struct sim_stored_member *member = &world->members[1]; member <= world->last; member++) {
        sim_stored_crash(member, SIM_CRASH_PROCESS);
        dgraft_sim_disk_close(member->disk);
    }

    if (world->hub != NULL) {
        dgraft_memory_hub_close(world->hub);
    }

    while (dgraft_sim_queue_pop(&world->queue, &planned)) {
        free(planned.data);
    }

    dgraft_sim_queue_close(&world->queue);
    for (uint32_t i = 0; i < world->call_count; i++) {
        free(world->calls[i].unknown);
    }
}
