/* The events and the network of the act "stored" (sim_stored.h). A member's address is its id. */
#include "min_max.h"
#include "sim_stored.h"

#include <stdarg.h>
#include <stdlib.h>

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

static void push(struct sim_stored_world *world, const struct sim_planned *planned)
{
    if (!dgraft_sim_queue_push(&world->queue, planned)) {
        free(planned->data);
        sim_check_fail(&world->run->check, "out of memory");
    }
}

void sim_stored_later(struct sim_stored_world *world, uint64_t delay_ns, enum sim_stored_event event, dgraft_node_id id)
{
    push(world, &(struct sim_planned){
                    .at_ns = world->now_ns + delay_ns, .kind = event, .node = id, .number = world->members[id].starts});
}

static void deliver(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                    const uint8_t *bytes, size_t size)
{
    struct sim_stored_world *world = context;
    const uint32_t sender = (uint32_t)(from->bytes[0] - '0');
    if (!sim_stored_is_dead(&world->members[sender])) {
        dgraft_sim_network_send(&world->network, world->now_ns, sender, (uint32_t)(to->bytes[0] - '0'), bytes, size);
    }
}

static void plan_arrival(void *context, uint64_t delay_ns, struct sim_packet *packet)
{
    struct sim_stored_world *world = context;
    push(world, &(struct sim_planned){
                    .at_ns = world->now_ns + delay_ns, .kind = SIM_STORED_ARRIVE, .node = packet->to, .data = packet});
}

static void watch_consent(struct sim_stored_world *world, const struct sim_packet *packet)
{
    struct dgraft_frame frame;
    if (dgraft_frame_decode(packet->bytes, packet->size, NULL, 0, &frame) != DGRAFT_ACCEPT ||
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
    } else if (kind > DGRAFT_CONSENT_PAUSE_REFUSED && kind != DGRAFT_CONSENT_ROOM_AGAIN) {
        sim_stored_fail(&world->members[packet->from], "I-SUSPECT", "has sent a CONSENT of kind %u", kind);
    }
}

static void arrive(struct sim_stored_world *world, struct sim_packet *packet)
{
    struct dgraft_address from;
    struct dgraft_address to;
    dgraft_memory_address((const char[]){(char)('0' + packet->from), '\0'}, &from);
    dgraft_memory_address((const char[]){(char)('0' + packet->to), '\0'}, &to);
    sim_trace_event(&world->run->trace, packet->to, SIM_EVENT_DELIVER, packet->bytes, packet->size);
    watch_consent(world, packet);
    dgraft_memory_hub_inject(world->hub, &from, &to, packet->bytes, packet->size);
    sim_stored_wake(&world->members[packet->to], world->now_ns);
    free(packet);
}

static void happen(struct sim_stored_world *world, const struct sim_planned *planned)
{
    struct sim_stored_member *member = &world->members[planned->node];
    const enum sim_stored_event event = (enum sim_stored_event)planned->kind;
    switch (event) {
    case SIM_STORED_ARRIVE:
        arrive(world, planned->data);
        break;
    case SIM_STORED_TURN:
    case SIM_STORED_PERFORM:
    case SIM_STORED_WORK:
        if (member->process != NULL && !sim_stored_is_dead(member) && planned->number == member->starts &&
            (event != SIM_STORED_TURN || member->process->due_ns == planned->at_ns)) {
            sim_stored_step(member, event);
        }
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

bool sim_stored_wait(struct sim_stored_world *world, uint64_t duration_ns)
{
    struct sim_run *run = world->run;
    const uint64_t until_ns = world->now_ns + duration_ns;
    struct sim_planned planned;
    if (sim_is_at_last_step(run)) {
        return false;
    }

    while (!sim_check_broken(&run->check) && world->queue.count > 0 && world->queue.items[0].at_ns <= until_ns &&
           dgraft_sim_queue_pop(&world->queue, &planned)) {
        if (run->options.steps_now != NULL) {
            *run->options.steps_now = run->steps;
        }
        world->now_ns = run->trace.now_ns = planned.at_ns;
        happen(world, &planned);
        end_dead_processes(world);
        run->steps++;
        if (sim_is_at_last_step(run)) {
            return false;
        }
    }

    world->now_ns = run->trace.now_ns = dgraft_max(until_ns, world->now_ns);
    return !sim_check_broken(&run->check);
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
        world->members[id] = (struct sim_stored_member){
            .world = world, .id = id, .disk_bytes = sim_stored_whole_disk(world), .map_bytes = UINT64_MAX};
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
