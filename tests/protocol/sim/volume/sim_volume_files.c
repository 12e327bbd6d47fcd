/* Checks I-RESERVE (sim_volume.h) by the files on a disk. It asks the node nothing. */
#include "sim_volume.h"
#include "storage/log/disk_format.h"
#include "wire/posix/min_max.h"

#include <assert.h>
#include <string.h>

#define FOLDER "data/"

/* Far more than fit on a volume. The disk's table of names may be larger, from before it got its limit. */
#define SEGMENTS_MAX 1024u

struct segment_file {
    uint64_t sequence;
    uint64_t bytes;
    dgraft_index keep; /* the log up to here is in earlier segments */
};

struct node_files {
    dgraft_index snapshot; /* the newest one */
    uint64_t snapshot_bytes;
    uint32_t segment_count;
    struct segment_file segments[SEGMENTS_MAX];
};

/* A segment without a batch is a spare, which a snapshot may take. */
static void add_segment(struct node_files *files, const struct sim_inode *inode, const struct dgraft_place *place)
{
    struct dgraft_batch batch;
    if (inode->now_size >= place->offset + DGRAFT_BATCH_HEADER_BYTES &&
        dgraft_batch_decode(inode->now + place->offset, place, &batch) == DGRAFT_ACCEPT) {
        assert(files->segment_count < SEGMENTS_MAX);
        files->segments[files->segment_count++] = (struct segment_file){place->sequence, inode->now_size, batch.keep};
    }
}

static void list_files(const struct sim_node *node, struct node_files *files)
{
    const struct sim_disk *disk = node->disk;
    files->snapshot = files->snapshot_bytes = 0;
    files->segment_count = 0;

    for (const struct sim_name *name = disk->names; name < disk->names + disk->slots; name++) {
        if (name->path[0] == '\0' || name->now < 0 || strncmp(name->path, FOLDER, strlen(FOLDER)) != 0) {
            continue;
        }
        const struct sim_inode *inode = &disk->inodes[name->now];
        const char *file = name->path + strlen(FOLDER);
        const struct dgraft_place place = {node->check->ghosts[node->id].store, dgraft_segment_sequence(file),
                                           DGRAFT_BLOCK_BYTES};
        if (place.sequence != 0) {
            add_segment(files, inode, &place);
        } else if (dgraft_snapshot_named(file).index > files->snapshot) {
            files->snapshot = dgraft_snapshot_named(file).index;
            files->snapshot_bytes = inode->now_size;
        }
    }
}

/* Returns the size of the segments that the snapshot does not replace. */
static uint64_t needed_log_bytes(const struct sim_node *node, const struct node_files *files)
{
    if (sim_ghost_last(&node->check->ghosts[node->id]) <= files->snapshot) {
        return 0;
    }

    uint64_t first = 0;
    for (uint32_t i = 0; i < files->segment_count; i++) {
        if (files->segments[i].keep <= files->snapshot) {
            first = dgraft_max(first, files->segments[i].sequence);
        }
    }

    uint64_t bytes = 0;
    for (uint32_t i = 0; i < files->segment_count; i++) {
        if (files->segments[i].sequence >= first) {
            bytes += files->segments[i].bytes;
        }
    }
    return bytes;
}

static void check_reserve(void *context)
{
    struct sim_node *node = context;
    const uint64_t volume_bytes = node->disk->volume_bytes;
    const struct dgraft_membership *members = &sim_volume_seen(node)->membership;
    if (members->voters != 0 && !dgraft_node_set_has(dgraft_membership_all(members), node->id)) {
        return; /* the append that removes it may pass its bound (decision 28, exception 3) */
    }

    struct node_files files;
    list_files(node, &files);

    uint64_t reserve_bytes = volume_bytes / 5 * 2;
    if (files.snapshot < node->refused_save) {
        reserve_bytes = dgraft_min(reserve_bytes, dgraft_max(volume_bytes / 4, files.snapshot_bytes / 4 * 5));
    }

    const uint64_t log_bytes = needed_log_bytes(node, &files);
    if (files.snapshot_bytes + log_bytes + reserve_bytes > volume_bytes && !sim_check_broken(node->check)) {
        sim_volume_trace_files(node);
        (void)sim_check_fail(node->check,
                             "I-RESERVE: node %u has a snapshot of %llu bytes and a log of %llu, which leave no %llu "
                             "of %llu",
                             node->id, (unsigned long long)files.snapshot_bytes, (unsigned long long)log_bytes,
                             (unsigned long long)reserve_bytes, (unsigned long long)volume_bytes);
    }
}

void sim_volume_limit(struct sim_node *node, uint64_t volume_bytes)
{
    sim_trace_line(&node->run->trace, node->id, "gets a volume of %llu bytes", (unsigned long long)volume_bytes);
    node->disk->volume_bytes = volume_bytes;
    node->disk->refused_opens = 0;
    node->disk->changed = check_reserve;
}

void sim_volume_trace_files(struct sim_node *node)
{
    const struct sim_disk *disk = node->disk;
    for (const struct sim_name *name = disk->names; name < disk->names + disk->slots; name++) {
        if (name->path[0] != '\0' && name->now >= 0) {
            sim_trace_line(&node->run->trace, node->id, "has %s with %llu bytes", name->path,
                           (unsigned long long)disk->inodes[name->now].now_size);
        }
    }
}
