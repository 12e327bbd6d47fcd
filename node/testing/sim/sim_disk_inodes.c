/* Allocates, copies and frees the contents of a simulated disk's files (sim_disk.h). */
#include "sim_disk_internal.h"

#include <stdlib.h>
#include <string.h>

bool dgraft_sim_inode_reserve(struct sim_inode *inode, uint64_t size)
{
    if (size <= inode->capacity) {
        return true;
    }
    uint64_t capacity = inode->capacity == 0 ? 8192 : inode->capacity;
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
    bool wanted[SIM_DISK_FILES_MAX] = {false};
    bool changing[SIM_DISK_FILES_MAX] = {false};

    for (uint32_t i = 0; i < disk->change_count; i++) {
        const struct sim_name_change *change = &disk->changes[i];
        changing[change->path] = true;
        if (change->to >= 0) {
            changing[change->to] = true;
        }
        if (change->inode >= 0) {
            wanted[change->inode] = true;
        }
    }
    for (int i = 0; i < SIM_DISK_FILES_MAX; i++) {
        struct sim_name *name = &disk->names[i];
        if (name->path[0] == '\0') {
            continue;
        }
        if (name->now >= 0) {
            wanted[name->now] = true;
        }
        if (name->disk >= 0) {
            wanted[name->disk] = true;
        }
        if (name->now < 0 && name->disk < 0 && !changing[i]) {
            name->path[0] = '\0';
        }
    }
    for (int i = 0; i < SIM_DISK_FILES_MAX; i++) {
        struct sim_inode *inode = &disk->inodes[i];
        if (inode->used && !wanted[i] && inode->handles == 0) {
            inode_free(inode);
        }
    }
}

void dgraft_sim_disk_close(struct sim_disk *disk)
{
    if (disk == NULL) {
        return;
    }
    for (int i = 0; i < SIM_DISK_FILES_MAX; i++) {
        inode_free(&disk->inodes[i]);
    }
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

struct sim_disk *dgraft_sim_disk_copy(const struct sim_disk *disk)
{
    struct sim_disk *copy = malloc(sizeof *copy);
    bool whole = true;
    if (copy == NULL) {
        return NULL;
    }
    *copy = *disk;
    for (int i = 0; i < SIM_DISK_FILES_MAX; i++) {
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
