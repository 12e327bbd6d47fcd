/* The simulated network and disks. */
#include "host_sim.h"

#include <string.h>

enum { IN_FLIGHT_MAX = 128, UNSYNCED_MAX = 256, ERASED = 0xff };

struct datagram {
    uint32_t due_ms;
    dgraft_node_id to;
    size_t size;
    uint8_t bytes[PACKET_BYTES_MAX];
};

struct disk {
    dgraft_node_id id;
    uint8_t areas[MEDIUM_AREAS][AREA_BYTES];
    struct unsynced_write {
        uint32_t area;
        size_t offset;
        size_t size;
    } unsynced[UNSYNCED_MAX]; /* further writes reach the disk early, as any write may */
    uint32_t unsynced_count;
    uint32_t operations_left;
    bool has_failed;
};

static struct datagram in_flight[IN_FLIGHT_MAX];
static uint32_t in_flight_count;
static struct disk disks[SIM_NODES + 1];

void network_reset(void)
{
    in_flight_count = 0;
}

void network_send(const struct weather *weather, uint32_t now_ms, dgraft_node_id to, const uint8_t *bytes, size_t size)
{
    if (sim_random(100) < weather->loss_percent) {
        return;
    }
    const uint32_t copies = sim_random(100) < weather->copy_percent ? 2 : 1;
    for (uint32_t i = 0; i < copies && in_flight_count < IN_FLIGHT_MAX; i++) {
        struct datagram *datagram = &in_flight[in_flight_count++];
        const uint32_t delay_max_ms = sim_random(100) < weather->late_percent ? 500 : 3;
        datagram->due_ms = now_ms + 1 + sim_random(delay_max_ms);
        datagram->to = to;
        datagram->size = size;
        memcpy(datagram->bytes, bytes, size);
    }
}

size_t network_take(uint32_t now_ms, dgraft_node_id *to, uint8_t bytes[PACKET_BYTES_MAX])
{
    for (struct datagram *datagram = in_flight; datagram < in_flight + in_flight_count; datagram++) {
        if (datagram->due_ms <= now_ms) {
            const size_t size = datagram->size;
            *to = datagram->to;
            memcpy(bytes, datagram->bytes, size);
            memmove(datagram, &in_flight[--in_flight_count], sizeof *datagram);
            return size;
        }
    }
    return 0;
}

/* Counts an operation. Returns false if the power fails before it ends. */
static bool survives_operation(struct disk *disk)
{
    if (disk->operations_left > 0 && --disk->operations_left == 0) {
        disk->has_failed = true;
    }
    return !disk->has_failed;
}

static uint8_t *locate(struct disk *disk, uint32_t area, size_t offset, size_t size)
{
    sim_require(area < MEDIUM_AREAS && offset <= AREA_BYTES && size <= AREA_BYTES - offset, disk->id,
                "the store stays within the medium");
    return &disk->areas[area][offset];
}

static bool write_disk(void *context, uint32_t area, size_t offset, const void *bytes, size_t size)
{
    struct disk *disk = context;
    uint8_t *place = locate(disk, area, offset, size);
    if (disk->has_failed) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        sim_require(place[i] == ERASED, disk->id, "the store writes a byte only once between two erases");
    }
    memcpy(place, bytes, size);
    if (disk->unsynced_count < UNSYNCED_MAX) {
        disk->unsynced[disk->unsynced_count++] = (struct unsynced_write){area, offset, size};
    }
    return survives_operation(disk);
}

static bool sync_disk(void *context)
{
    struct disk *disk = context;
    if (!survives_operation(disk)) {
        return false;
    }
    disk->unsynced_count = 0;
    return true;
}

static bool read_disk(void *context, uint32_t area, size_t offset, void *bytes, size_t size)
{
    struct disk *disk = context;
    memcpy(bytes, locate(disk, area, offset, size), size);
    return !disk->has_failed;
}

static bool erase_disk(void *context, uint32_t area)
{
    struct disk *disk = context;
    uint8_t *place = locate(disk, area, 0, AREA_BYTES);
    if (disk->has_failed) {
        return false;
    }
    if (!survives_operation(disk)) {
        const size_t spared = sim_random(1024); /* half done */
        memset(place + spared, ERASED, AREA_BYTES - spared);
        return false;
    }
    memset(place, ERASED, AREA_BYTES);
    return true;
}

struct medium disk_medium(dgraft_node_id id)
{
    disks[id].id = id;
    return (struct medium){&disks[id], write_disk, sync_disk, read_disk, erase_disk};
}

void disk_fail_after(dgraft_node_id id, uint32_t operations)
{
    disks[id].operations_left = operations;
}

bool disk_has_failed(dgraft_node_id id)
{
    return disks[id].has_failed;
}

void disk_crash(dgraft_node_id id)
{
    struct disk *disk = &disks[id];
    for (uint32_t i = 0; i < disk->unsynced_count; i++) {
        const struct unsynced_write *write = &disk->unsynced[i];
        if (sim_random(2) == 0) {
            const size_t kept = sim_random((uint32_t)write->size + 1);
            memset(&disk->areas[write->area][write->offset + kept], ERASED, write->size - kept);
        }
    }
    disk->unsynced_count = 0;
    disk->operations_left = 0;
    disk->has_failed = false;
}

void disk_damage(dgraft_node_id id)
{
    for (uint32_t tries = 0; tries < AREA_BYTES; tries++) {
        uint8_t *area = disks[id].areas[sim_random(MEDIUM_AREAS)];
        uint8_t *byte = &area[sim_random(AREA_BYTES)];
        if (*byte != ERASED) {
            *byte ^= 1;
            return;
        }
    }
}

void disk_reset(dgraft_node_id id)
{
    memset(&disks[id], 0, sizeof disks[id]);
    memset(disks[id].areas, ERASED, sizeof disks[id].areas);
}
