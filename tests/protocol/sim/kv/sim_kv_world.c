/* The events, the addresses and the network of the act "kv" (sim_kv.h).
 *
 * One hub has three kinds of transports: "cPORT" of clients, "nSLOT" where nodes hear clients, and the members'
 * addresses for their traffic with each other. Clients see only IPv4 addresses, which are translated here. */
#include "sim_kv.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#define DATAGRAM_BYTES 1400u
#define INBOX_MAX      512u
#define PORT           7001u
#define CLIENTS        0u /* their place in the simulated network, which partitions leave out */

#define STRAGGLE_MAX_NS (4 * NS_PER_S)

/* A datagram on its way. */
struct sim_kv_datagram {
    struct dgraft_address from;
    struct dgraft_address to;
    uint32_t generation;
    size_t size;
    uint8_t bytes[];
};

void sim_kv_address(uint32_t net, uint32_t host, struct dgraft_address *out)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(PORT), .sin_addr.s_addr = htonl(10u << 24 | net << 16 | host)};
    *out = (struct dgraft_address){.size = sizeof address};
    memcpy(out->bytes, &address, sizeof address);
}

void sim_kv_member_address(const struct sim_kv *world, uint32_t slot, char text[DGRAFT_ADDRESS_TEXT_BYTES])
{
    (void)snprintf(text, DGRAFT_ADDRESS_TEXT_BYTES, "%s%u:%u", world->access == SIM_KV_BY_NAME ? "db" : "10.0.0.", slot,
                   PORT);
}

static void socket_name(char letter, uint32_t number, struct dgraft_address *out)
{
    char name[16];
    (void)snprintf(name, sizeof name, "%c%u", letter, number);
    dgraft_memory_address(name, out);
}

static uint32_t socket_number(const struct dgraft_address *name)
{
    return (uint32_t)strtoul((const char *)name->bytes + 1, NULL, 10);
}

enum dgraft_status sim_kv_socket(struct sim_kv *world, char letter, uint32_t number, struct dgraft_transport **out)
{
    struct dgraft_address name;
    socket_name(letter, number, &name);
    return dgraft_memory_open(world->hub, (const char *)name.bytes, DATAGRAM_BYTES, INBOX_MAX, out);
}

/* Writes the address at which clients reach a node. Returns false if they cannot. */
static bool public_address(const struct sim_kv *world, uint32_t slot, struct dgraft_address *out)
{
    if (world->access != SIM_KV_BY_FORWARDING || slot == SIM_KV_STRANGER) {
        sim_kv_address(0, world->nodes[slot].host, out);
        return world->nodes[slot].disk != NULL;
    }
    for (uint32_t seat = 0; seat < world->seats; seat++) {
        if (world->seated[seat] == slot) {
            sim_kv_address(1, seat + 1, out);
            return true;
        }
    }
    return false;
}

/* Returns the slot of the node that clients reach at an address; 0: none. */
static uint32_t public_slot(const struct sim_kv *world, const struct dgraft_address *address)
{
    struct dgraft_address own;
    for (uint32_t slot = 1; slot < SIM_NODES_MAX; slot++) {
        if (public_address(world, slot, &own) && dgraft_address_equal(&own, address)) {
            return slot;
        }
    }
    return 0;
}

/* Returns the slot in a member's address, which is the digit before the port. */
static uint32_t member_slot(const struct dgraft_address *address)
{
    const char *colon = memchr(address->bytes, ':', address->size);
    return colon != NULL ? (uint32_t)(colon[-1] - '0') : SIM_NODES_MAX;
}

static struct sim_kv_datagram *new_datagram(const struct sim_kv *world, const uint8_t *bytes, size_t size)
{
    struct sim_kv_datagram *datagram = malloc(sizeof *datagram + size);
    if (datagram != NULL) {
        *datagram = (struct sim_kv_datagram){world->from, world->to, world->generation, size};
        memcpy(datagram->bytes, bytes, size);
    }
    return datagram;
}

/* The datagram is transferred; NULL is ignored. */
static void plan_datagram(struct sim_kv *world, uint64_t delay_ns, uint32_t to, struct sim_kv_datagram *datagram)
{
    const struct sim_planned planned = {
        .at_ns = world->now_ns + delay_ns, .kind = SIM_KV_ARRIVE, .node = to, .data = datagram};
    if (datagram != NULL && !dgraft_sim_queue_push(&world->queue, &planned)) {
        free(datagram);
    }
}

/* A copy takes the place of a random earlier one, so that a few are old. */
static void keep_copy(struct sim_kv_node *node, const uint8_t *bytes, size_t size)
{
    struct sim_kv *world = node->world;
    if (world->now_ns < world->faulty_until_ns) {
        struct sim_kv_datagram **place = &node->copies[sim_random_below(world->random, SIM_KV_COPIES)];
        free(*place);
        *place = new_datagram(world, bytes, size);
    }
}

void sim_kv_release_copies(struct sim_kv_node *node)
{
    struct sim_kv *world = node->world;
    for (uint32_t i = 0; i < SIM_KV_COPIES; i++) {
        if (node->copies[i] != NULL) {
            plan_datagram(world, sim_random_below(world->random, STRAGGLE_MAX_NS), node->slot, node->copies[i]);
            node->copies[i] = NULL;
        }
    }
}

static void send_request(struct sim_kv *world, const uint8_t *bytes, size_t size)
{
    const uint32_t slot = public_slot(world, &world->to);
    const bool is_stuck =
        socket_number(&world->from) == world->stuck_port && (world->stuck_slot == 0 || world->stuck_slot == slot);
    if (slot != 0 && !is_stuck) {
        socket_name('n', slot, &world->to);
        keep_copy(&world->nodes[slot], bytes, size);
        dgraft_sim_network_send(&world->network, world->now_ns, CLIENTS, slot, bytes, size);
    }
}

static void deliver(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                    const uint8_t *bytes, size_t size)
{
    struct sim_kv *world = context;
    world->from = *from;
    world->to = *to;
    if (from->bytes[0] == 'c') {
        send_request(world, bytes, size);
    } else if (from->bytes[0] != 'n') {
        dgraft_sim_network_send(&world->network, world->now_ns, member_slot(from), member_slot(to), bytes, size);
    } else if (!world->loses_answers && public_address(world, socket_number(from), &world->from)) {
        dgraft_sim_network_send(&world->network, world->now_ns, socket_number(from), CLIENTS, bytes, size);
    }
}

/* A put in doubt is a risk if it arrives after its client has gone on to another session. */
static uint64_t extra_delay_ns(struct sim_kv *world, const struct sim_packet *packet)
{
    if (packet->to == CLIENTS) {
        return world->answer_delay_ns;
    }
    const bool may_straggle = packet->from == CLIENTS && world->block != 0 && world->now_ns < world->faulty_until_ns;
    return may_straggle && sim_random_chance(world->random, SIM_PERCENT(30))
               ? sim_random_below(world->random, STRAGGLE_MAX_NS)
               : 0;
}

static void plan_arrival(void *context, uint64_t delay_ns, struct sim_packet *packet)
{
    struct sim_kv *world = context;
    plan_datagram(world, delay_ns + extra_delay_ns(world, packet), packet->to,
                  new_datagram(world, packet->bytes, packet->size));
    free(packet);
}

static void arrive(struct sim_kv *world, uint32_t slot, struct sim_kv_datagram *datagram)
{
    /* Sealed bytes differ from run to run, so only the size is traced. */
    const uint64_t size = datagram->size;
    sim_trace_event(&world->run->trace, slot, SIM_EVENT_DELIVER, &size, sizeof size);
    if (datagram->generation == world->generation) { /* a restore takes longer than any datagram */
        dgraft_memory_hub_inject(world->hub, &datagram->from, &datagram->to, datagram->bytes, datagram->size);
    }
    if (slot != CLIENTS) {
        sim_kv_node_wake(&world->nodes[slot], world->now_ns);
    }

    for (uint32_t i = 0; i < SIM_KV_CLIENTS && slot == CLIENTS; i++) {
        if (world->clients[i].port == socket_number(&datagram->to)) {
            sim_kv_client_wake(&world->clients[i], world->now_ns);
        }
    }
    free(datagram);
}

void sim_kv_plan(struct sim_kv *world, uint64_t at_ns, enum sim_kv_event event, uint32_t subject)
{
    if (!dgraft_sim_queue_push(&world->queue, &(struct sim_planned){.at_ns = at_ns, .kind = event, .node = subject})) {
        sim_check_fail(&world->run->check, "out of memory");
    }
}

/* Kills a node, parts the network, or mends it. */
static void cause_fault(struct sim_kv *world)
{
    const uint32_t slot = world->seated[sim_random_below(world->random, world->seats)];
    const uint64_t kind = sim_random_below(world->random, 4);
    if (world->now_ns >= world->faulty_until_ns) {
        return;
    }

    dgraft_sim_network_heal(&world->network);
    if (kind == 0) {
        dgraft_sim_network_part(&world->network, SIM_KV_STRANGER - 1);
    } else if (kind == 1) {
        sim_kv_node_kill(&world->nodes[slot]);
        sim_kv_plan(world, world->now_ns + sim_random_between(world->random, 1, 3000) * NS_PER_MS, SIM_KV_RESTART,
                    slot);
    }
    sim_kv_plan(world, world->now_ns + sim_random_between(world->random, 100, 2000) * NS_PER_MS, SIM_KV_FAULT, 0);
}

static void end_faults(struct sim_kv *world)
{
    struct sim_network_rates *rates = &world->network.rates;
    *rates = (struct sim_network_rates){.delay_min_ns = rates->delay_min_ns, .delay_max_ns = rates->delay_max_ns};
    dgraft_sim_network_heal(&world->network);
    for (uint32_t slot = 1; slot < SIM_NODES_MAX; slot++) {
        sim_kv_node_start(&world->nodes[slot]);
    }
    sim_trace_line(&world->run->trace, 0, "kv: the faults end");
}

static void happen(struct sim_kv *world, const struct sim_planned *planned)
{
    switch ((enum sim_kv_event)planned->kind) {
    case SIM_KV_ARRIVE:
        arrive(world, planned->node, planned->data);
        break;
    case SIM_KV_TURN:
        if (world->nodes[planned->node].due_ns == planned->at_ns) {
            sim_kv_node_turn(&world->nodes[planned->node]);
        }
        break;
    case SIM_KV_PERFORM:
        sim_kv_node_perform(&world->nodes[planned->node]);
        break;
    case SIM_KV_RESTART:
        sim_kv_node_start(&world->nodes[planned->node]);
        break;
    case SIM_KV_STEP:
        if (world->clients[planned->node].due_ns == planned->at_ns) {
            sim_kv_client_step(&world->clients[planned->node]);
        }
        break;
    case SIM_KV_FAULT:
        cause_fault(world);
        break;
    case SIM_KV_HEAL:
        end_faults(world);
        break;
    }
}

bool sim_kv_wait(struct sim_kv *world, uint64_t duration_ns)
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
        run->steps++;
        if (sim_is_at_last_step(run)) {
            return false;
        }
    }

    world->now_ns = run->trace.now_ns = until_ns;
    return !sim_check_broken(&run->check);
}

bool sim_kv_world_open(struct sim_kv *world)
{
    world->network = (struct sim_network){.random = sim_random_fork(world->random),
                                          .rates = world->run->plan.network,
                                          .counts = world->counts.of,
                                          .plan = plan_arrival,
                                          .context = world};
    if (world->store_bytes_max != 0) { /* a refusal is at risk only if a copy of its request comes late */
        world->network.rates.twice = 200000;
        world->network.rates.late = 100000;
    }

    for (uint32_t slot = 0; slot < SIM_NODES_MAX; slot++) {
        world->nodes[slot] = (struct sim_kv_node){.world = world, .slot = slot, .host = slot, .id = slot};
    }

    world->hub = dgraft_memory_hub_open(deliver, world);
    return world->hub != NULL || sim_check_fail(&world->run->check, "out of memory");
}

void sim_kv_world_close(struct sim_kv *world)
{
    struct sim_planned planned;
    sim_kv_clients_close(world);
    for (uint32_t slot = 1; slot < SIM_NODES_MAX; slot++) {
        sim_kv_node_discard(&world->nodes[slot]);
        for (uint32_t i = 0; i < SIM_KV_COPIES; i++) {
            free(world->nodes[slot].copies[i]);
        }
    }
    dgraft_memory_hub_close(world->hub);
    while (dgraft_sim_queue_pop(&world->queue, &planned)) {
        free(planned.data);
    }
    dgraft_sim_queue_close(&world->queue);
}
