/* Allocates, measures, copies and frees the contents of a simulated disk's files (sim_disk.h). */
#include "sim_disk_internal.h"

#include <stdlib.h>
#include <string.h>

/* Gives the disk new arrays with the contents of its present ones, which are not freed. */
static bool copy_slots(struct sim_disk *disk, int capacity)
{
    struct sim_inode *inodes = calloc((size_t)capacity, sizeof *inodes);
    struct sim_name *names = calloc((size_t)capacity, sizeof *names);
    if (inodes == NULL || names == NULL) {
        free(inodes);
        free(names);
        return false;
    }

    for (int i = 0; i < disk->slots; i++) {
        inodes[i] = disk->inodes[i];
        names[i] = disk->names[i];
    }
    disk->inodes = inodes;
    disk->names = names;
    disk->capacity = capacity;
    return true;
}

int dgraft_sim_disk_add_slot(struct sim_disk *disk)
{
    if (disk->slots == disk->capacity) {
        struct sim_inode *inodes = disk->inodes;
        struct sim_name *names = disk->names;
        if (!copy_slots(disk, 2 * disk->capacity + SIM_DISK_FIRST_SLOTS)) {
            return -1;
        }
        free(inodes);
        free(names);
    }
    return disk->slots++;
}

uint64_t dgraft_sim_disk_used_bytes(const struct sim_disk *disk)
{
    uint64_t used = 0;
    for (const struct sim_inode *inode = disk->inodes; inode < disk->inodes + disk->slots; inode++) {
        used += inode->used ? inode->now_size : 0;
    }
    return used;
}

uint64_t dgraft_sim_disk_taken_bytes(const struct sim_disk *disk)
{
    for (const struct sim_name *name = disk->names; name < disk->names + disk->slots; name++) {
        if (name->path[0] != '\0' && name->now >= 0) {
            disk->inodes[name->now].is_marked = true;
        }
    }

    uint64_t taken = 0;
    for (int i = 0; i < disk->slots; i++) {
        if (disk->inodes[i].is_marked || disk->inodes[i].handles > 0) {
            taken += disk->inodes[i].now_size;
        }
        disk->inodes[i].is_marked = false;
    }
    return taken;
}

bool dgraft_sim_inode_reserve(struct sim_inode *inode, uint64_t size)
{
    if (size <= inode->capacity) {
        return true;
    }
    if (size > SIZE_MAX / 2) {
        return false;
    }

    size_t capacity = inode->capacity == 0 ? 8192 : inode->capacity;
    while (capacity < size) {
        capacity *= 2;
    }

    uint8_t *now = calloc(1, capacity);
    uint8_t *disk = calloc(1, capacity);
    uint8_t *dirty = calloc(1, capacity / SIM_SECTOR_BYTES);
    if (now == NULL || disk == NULL || dirty == NULL) {
        free(now);
        free(disk);
        free(dirty);
        return false;
    }
    if (inode->capacity > 0) {
        memcpy(now, inode->now, inode->capacity);
        memcpy(disk, inode->disk, inode->capacity);
        memcpy(dirty, inode->dirty, inode->capacity / SIM_SECTOR_BYTES);
    }

    free(inode->now);
    free(inode->disk);
    free(inode->dirty);
    inode->now = now;
    inode->disk = disk;
    inode->dirty = dirty;
    inode->capacity = capacity;
    return true;
}

static void inode_free(struct sim_inode *inode)
{
    free(inode->now);
    free(inode->disk);
    free(inode->dirty);
    memset(inode, 0, sizeof *inode);
}

void dgraft_sim_disk_forget_unnamed(struct sim_disk *disk)
{
    for (uint32_t i = 0; i < disk->change_count; i++) {
        const struct sim_name_change *change = &disk->changes[i];
        disk->names[change->path].is_marked = true;
        if (change->to >= 0) {
            disk->names[change->to].is_marked = true;
        }
        if (change->inode >= 0) {
            disk->inodes[change->inode].is_marked = true;
        }
    }

    for (int i = 0; i < disk->slots; i++) {
        struct sim_name *name = &disk->names[i];
        if (name->path[0] == '\0') {
            continue;
        }
        if (name->now >= 0) {
            disk->inodes[name->now].is_marked = true;
        }
        if (name->disk >= 0) {
            disk->inodes[name->disk].is_marked = true;
        }
        if (name->now < 0 && name->disk < 0 && !name->is_marked) {
            name->path[0] = '\0';
        }
        name->is_marked = false;
    }

    for (int i = 0; i < disk->slots; i++) {
        struct sim_inode *inode = &disk->inodes[i];
        if (inode->used && !inode->is_marked && inode->handles == 0) {
            inode_free(inode);
        }
        inode->is_marked = false;
    }
}

void dgraft_sim_disk_close(struct sim_disk *disk)
{
    if (disk == NULL) {
        return;
    }
    for (int i = 0; i < disk->slots; i++) {
        inode_free(&disk->inodes[i]);
    }
    free(disk->inodes);
    free(disk->names);
    free(disk);
}

static bool copy_bytes(uint8_t **bytes, size_t size)
{
    uint8_t *copy = malloc(size);
    if (copy != NULL) {
        memcpy(copy, *bytes, size);
    }
    *bytes = copy;
    return copy != NULL;
}

void dgraft_sim_disk_settle(struct sim_disk *disk)
{
    for (int i = 0; i < disk->slots; i++) {
        struct sim_inode *inode = &disk->inodes[i];
        if (inode->capacity > 0) {
            memcpy(inode->disk, inode->now, inode->capacity);
        }
        inode->disk_size = inode->now_size;
        disk->names[i].disk = disk->names[i].now;
    }
    disk->change_count = 0;
}

struct sim_disk *dgraft_sim_disk_copy(const struct sim_disk *disk)
{
    struct sim_disk *copy = malloc(sizeof *copy);
    bool whole = true;
    if (copy == NULL) {
        return NULL;
    }

    *copy = *disk;
    if (!copy_slots(copy, disk->capacity)) {
        free(copy);
        return NULL;
    }

    for (int i = 0; i < disk->slots; i++) {
        struct sim_inode *inode = &copy->inodes[i];
        if (inode->capacity > 0) {
            const bool now = copy_bytes(&inode->now, inode->capacity);
            const bool held = copy_bytes(&inode->disk, inode->capacity);
            const bool dirty = copy_bytes(&inode->dirty, inode->capacity / SIM_SECTOR_BYTES);
            whole = whole && now && held && dirty;
        }
    }

    if (!whole) {
        dgraft_sim_disk_close(copy);
        return NULL;
    }
    return copy;
}
