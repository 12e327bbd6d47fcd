/* Opens a directory without reading all of its snapshot (quick_start.h). The sessions in a snapshot have a checksum of
 * their own, and a marker file has one for the members. */
#include "quick_start.h"

#include "marker_files.h"
#include "node/state/snapshot_loader.h"

static bool read_snapshot(void *storage, uint64_t offset, uint8_t *bytes, size_t size)
{
    size_t got;
    return dgraft_storage_snapshot_read(storage, offset, bytes, size, &got, NULL) == DGRAFT_OK && got == size;
}

static bool has_members(struct dgraft_storage *storage, const struct dgraft_snapshot *snapshot, uint64_t sum)
{
    struct snapshot_loader loader;
    const bool begun = dgraft_loader_begin(&loader, NULL, snapshot);
    loader.source = (struct loader_source){read_snapshot, storage};
    const bool intact = begun && dgraft_loader_take_all(&loader) == LOADER_DONE &&
                        dgraft_snapshot_members_checksum(loader.state.members_index, &loader.state.members) == sum;
    dgraft_loader_end(&loader);
    return intact;
}

struct dgraft_storage *dgraft_quick_start(struct dgraft_fs *fs, const char *directory,
                                          struct dgraft_storage_options options,
                                          const struct dgraft_state_machine *machine)
{
    struct dgraft_storage *storage = NULL;
    struct dgraft_found found;
    struct dgraft_why why;
    struct loss_markers loss;
    uint64_t sum = 0;

    options.unchecked_to = machine->bookmark.position.index;
    options.complete = true;
    options.successor = 0;
    if (!dgraft_machine_starts_quickly(machine) ||
        dgraft_loss_read(fs, directory, machine->bookmark.store, &loss, &why) != DGRAFT_OK ||
        dgraft_loss_voids(&loss, &machine->bookmark) ||
        dgraft_marker_read_hash(fs, directory, MARKER_MEMBERS, machine->bookmark.store, &sum, &why) != DGRAFT_OK ||
        sum == 0 || dgraft_storage_open(fs, directory, &options, &storage, &why) != DGRAFT_OK) {
        return NULL;
    }

    dgraft_storage_found(storage, &found);
    const dgraft_index index = found.snapshot.position.index;
    if (index == 0 || index > options.unchecked_to || has_members(storage, &found.snapshot, sum)) {
        return storage;
    }

    dgraft_storage_abandon(storage);
    return NULL;
}
