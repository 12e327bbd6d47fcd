/* Lets renames fail and snapshots rot, and checks which snapshots a member destroys or marks (sim_stored.h). */
#include "node/state/snapshot_loader.h"
#include "sim_stored.h"
#include "storage/log/disk_format.h"
#include "storage/names/file_names.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <string.h>

#define SNAPSHOT_PREFIX SIM_STORED_DIRECTORY "/snapshot-"
#define RECEIVED_DRAFT  SIM_STORED_DIRECTORY "/" DGRAFT_SNAPSHOT_PART_FILE
#define ASIDE_PREFIX    SIM_STORED_DIRECTORY "/aside."
#define ASIDE_FIRST     SIM_STORED_DIRECTORY "/" DGRAFT_ASIDE_FIRST_FILE
#define ASIDE_TRUSTED   SIM_STORED_DIRECTORY "/" DGRAFT_ASIDE_TRUSTED_FILE
#define ASIDE_LAST      SIM_STORED_DIRECTORY "/" DGRAFT_ASIDE_LAST_FILE

/* A new name may need a new block of the directory. Per million renames on a disk with a limit, and of those that set a
 * snapshot aside, which seldom meet one. */
#define RENAME_LACKS_ROOM 100000u

enum file_kind { NO_SNAPSHOT, TRUSTED_SNAPSHOT, SUSPECT_SNAPSHOT };

static struct sim_stored_member *member_of(struct dgraft_fs *fs)
{
    return ((struct sim_disk *)(void *)fs)->context;
}

static bool has_prefix(const char *path, const char *prefix)
{
    return strncmp(path, prefix, strlen(prefix)) == 0;
}

static struct dgraft_snapshot_header header_of(const struct sim_stored_member *member, const char *path)
{
    struct dgraft_snapshot_header header = {.refusal = DGRAFT_REFUSAL_EMPTY};
    uint64_t size = 0;
    const uint8_t *bytes = dgraft_sim_disk_peek(member->disk, path, &size);
    if (bytes != NULL) {
        dgraft_snapshot_decode(bytes, dgraft_size_or_max(size), &header);
    }
    return header;
}

static enum file_kind kind_of(const struct sim_stored_member *member, const char *path)
{
    const struct dgraft_snapshot_header header = header_of(member, path);
    if (header.refusal != DGRAFT_ACCEPT) {
        return NO_SNAPSHOT;
    }
    return header.chunk_bytes == DGRAFT_SNAPSHOT_SUSPECT ? SUSPECT_SNAPSHOT : TRUSTED_SNAPSHOT;
}

static dgraft_index index_of(const struct sim_stored_member *member, const char *path)
{
    return header_of(member, path).snapshot.position.index;
}

static bool is_whole(const struct sim_stored_member *member, const char *path)
{
    const struct dgraft_snapshot_header header = header_of(member, path);
    uint64_t size = 0;
    const uint8_t *bytes = dgraft_sim_disk_peek(member->disk, path, &size);
    return header.refusal == DGRAFT_ACCEPT && size == DGRAFT_BLOCK_BYTES + header.snapshot.size &&
           dgraft_snapshot_digest(bytes + DGRAFT_BLOCK_BYTES, dgraft_size_or_max(header.snapshot.size)) ==
               header.snapshot.digest;
}

static bool read_contents(void *file, uint64_t offset, uint8_t *bytes, size_t size)
{
    memcpy(bytes, (const uint8_t *)file + DGRAFT_BLOCK_BYTES + offset, size);
    return true;
}

/* Returns whether a restore would accept the members and sessions of a whole file. */
static bool can_be_loaded(const struct sim_stored_member *member, const char *path)
{
    const struct dgraft_snapshot_header header = header_of(member, path);
    struct snapshot_loader loader;
    uint64_t size = 0;
    const bool has_begun = dgraft_loader_begin(&loader, NULL, &header.snapshot);
    loader.source =
        (struct loader_source){read_contents, (void *)(uintptr_t)dgraft_sim_disk_peek(member->disk, path, &size)};
    const bool is_loaded = has_begun && dgraft_loader_take_all(&loader) == LOADER_DONE;
    dgraft_loader_end(&loader);
    return is_loaded;
}

bool sim_stored_has_lost_mark(const struct sim_stored_member *member)
{
    for (const struct sim_name *name = member->disk->names; name < member->disk->names + member->disk->slots; name++) {
        if (name->now >= 0 && strcmp(name->path, SIM_STORED_DIRECTORY "/" DGRAFT_LOST_FILE) == 0) {
            return true;
        }
    }
    return false;
}

/* The numbers in the names have a fixed width. */
const char *sim_stored_snapshot_before(const struct sim_stored_member *member, const char *path)
{
    const char *newest = "";
    for (const struct sim_name *name = member->disk->names; name < member->disk->names + member->disk->slots; name++) {
        if (name->now >= 0 && has_prefix(name->path, SNAPSHOT_PREFIX) &&
            (path == NULL || strcmp(name->path, path) < 0) && strcmp(name->path, newest) > 0) {
            newest = name->path;
        }
    }
    return newest;
}

bool sim_stored_has_suspect_snapshot(const struct sim_stored_member *member)
{
    return kind_of(member, sim_stored_snapshot_before(member, NULL)) == SUSPECT_SNAPSHOT;
}

/* Notes the trusted snapshot that a suspect one succeeds. */
static void note_published(struct sim_stored_member *member, const char *draft, const char *path)
{
    const bool is_unloaded = strcmp(draft, RECEIVED_DRAFT) == 0 && kind_of(member, path) == TRUSTED_SNAPSHOT &&
                             member->status.wrong_from != 0;
    const char *previous = sim_stored_snapshot_before(member, path);
    if (strcmp(draft, RECEIVED_DRAFT) == 0 && kind_of(member, path) == SUSPECT_SNAPSHOT) {
        sim_stored_fail(member, "I-SUSPECT", "has received the suspect %s", path);
    }

    (void)snprintf(member->unloaded, sizeof member->unloaded, "%s", is_unloaded ? path : "");
    if (kind_of(member, path) == TRUSTED_SNAPSHOT) {
        member->last_trusted[0] = '\0';
    } else if (previous[0] != '\0' && kind_of(member, previous) == TRUSTED_SNAPSHOT && is_whole(member, previous)) {
        memcpy(member->last_trusted, previous, sizeof member->last_trusted);
    }
}

static int rename_file(struct dgraft_fs *fs, const char *from, const char *to)
{
    struct sim_stored_member *member = member_of(fs);
    const bool may_fail = member->disk_bytes != sim_stored_whole_disk(member->world) ||
                          (member->world->faulty && has_prefix(to, ASIDE_PREFIX));
    if (may_fail && member->process != NULL && !sim_stored_is_dead(member) &&
        sim_random_chance(&member->disk->random, RENAME_LACKS_ROOM)) {
        sim_stored_note(member, SIM_COUNT_STORED_RENAME_FAILED);
        return -ENOSPC;
    }
    if (has_prefix(to, ASIDE_PREFIX) && kind_of(member, to) == TRUSTED_SNAPSHOT &&
        (kind_of(member, from) != TRUSTED_SNAPSHOT || index_of(member, from) < index_of(member, to) ||
         strcmp(to, ASIDE_FIRST) == 0)) {
        sim_stored_fail(member, "I-ASIDE", "overwrites the trusted %s with %s", to, from);
    }
    if (has_prefix(to, ASIDE_PREFIX) && is_whole(member, to) && !is_whole(member, from)) {
        sim_stored_fail(member, "I-ASIDE", "overwrites %s with the damaged %s", to, from);
    }
    if (has_prefix(to, ASIDE_PREFIX) && is_whole(member, from) && !can_be_loaded(member, from)) {
        sim_stored_fail(member, "I-ASIDE", "keeps %s, which cannot be restored", to);
    }

    const int result = member->plain_ops->rename(fs, from, to);
    if (result == 0 && has_prefix(to, SNAPSHOT_PREFIX)) {
        note_published(member, from, to);
    }
    return result;
}

/* Returns the last entry of the newest file that has a whole and trusted snapshot. */
static dgraft_index trusted_to(const struct sim_stored_member *member)
{
    dgraft_index newest = 0;
    for (const struct sim_name *name = member->disk->names; name < member->disk->names + member->disk->slots; name++) {
        if (name->now >= 0 && (has_prefix(name->path, SNAPSHOT_PREFIX) || has_prefix(name->path, ASIDE_PREFIX)) &&
            kind_of(member, name->path) == TRUSTED_SNAPSHOT && is_whole(member, name->path) &&
            index_of(member, name->path) > newest) {
            newest = index_of(member, name->path);
        }
    }
    return newest;
}

static int unlink_file(struct dgraft_fs *fs, const char *path)
{
    const struct sim_stored_member *member = member_of(fs);
    if (strcmp(path, member->last_trusted) == 0 && kind_of(member, path) == TRUSTED_SNAPSHOT &&
        index_of(member, path) == trusted_to(member)) {
        sim_stored_fail(member, "I-ASIDE", "deletes %s, although only suspect snapshots follow it", path);
    }
    return member->plain_ops->unlink(fs, path);
}

void sim_stored_check_unloaded(struct sim_stored_member *member)
{
    if (member->status.wrong_from == 0) {
        member->unloaded[0] = '\0';
    } else if (kind_of(member, member->unloaded) == SUSPECT_SNAPSHOT && is_whole(member, member->unloaded)) {
        sim_stored_fail(member, "I-ASIDE", "has marked %s, which came from a trusted member", member->unloaded);
    }
}

/* Damage that came between the verification and the rename could not be noticed. And a start refuses a
 * damaged snapshot whose installation is the last batch of the log. */
void sim_stored_damage_snapshot(struct sim_stored_member *member)
{
    const struct dgraft_position newest = member->status.core.snapshot.position;
    char path[SIM_DISK_PATH_BYTES];
    (void)snprintf(path, sizeof path, SIM_STORED_DIRECTORY "/" DGRAFT_SNAPSHOT_FORMAT, newest.index, newest.term);
    uint64_t size = 0;
    const bool receives = dgraft_sim_disk_peek(member->disk, RECEIVED_DRAFT, &size) != NULL;
    if (member->process != NULL && member->status.keeps_snapshot && !receives &&
        member->status.core.durable > newest.index && is_whole(member, path)) {
        sim_stored_note(member, SIM_COUNT_STORED_SNAPSHOT_DAMAGED);
        dgraft_sim_disk_rot(member->disk, path, DGRAFT_BLOCK_BYTES, 0);
    }
}

/* Leaves a copy of a snapshot under a name that is still free, as an earlier incident would have. */
static void plant_aside(struct sim_stored_member *member, const char *path, const char *aside)
{
    struct dgraft_fs *fs = &member->disk->fs;
    const int file = member->plain_ops->open(fs, aside, DGRAFT_FS_CREATE);
    if (file < 0) {
        return;
    }

    /* A failure only leaves a damaged file there. */
    uint64_t size = 0;
    const uint8_t *bytes = dgraft_sim_disk_peek(member->disk, path, &size);
    const struct iovec piece = {.iov_base = (void *)(uintptr_t)bytes, .iov_len = dgraft_size_or_max(size)};
    (void)member->plain_ops->pwritev(fs, file, &piece, 1, 0);
    (void)member->plain_ops->sync(fs, file);
    (void)member->plain_ops->close(fs, file);
}

/* The damage matters only if the file could overwrite another. Few seeds have so many incidents by themselves. */
void sim_stored_damage_older_snapshot(struct sim_stored_member *member)
{
    struct dgraft_fs *fs = &member->disk->fs;
    const char *newest = sim_stored_snapshot_before(member, NULL);
    if (member->world->plan.members == 1 || kind_of(member, newest) != SUSPECT_SNAPSHOT || !is_whole(member, newest)) {
        return;
    }

    char path[SIM_DISK_PATH_BYTES];
    (void)snprintf(path, sizeof path, "%s", sim_stored_snapshot_before(member, newest));
    if (!is_whole(member, path) || !sim_random_chance(&member->disk->random, SIM_PERCENT(50))) {
        return;
    }

    const bool is_trusted = kind_of(member, path) == TRUSTED_SNAPSHOT;
    plant_aside(member, path, ASIDE_FIRST);
    plant_aside(member, path, is_trusted ? ASIDE_TRUSTED : ASIDE_LAST);
    if (member->plain_ops->sync_directory(fs, SIM_STORED_DIRECTORY) != 0) {
        return; /* a power failure could take the newest snapshot away, and leave only the damaged one */
    }

    sim_stored_note(member, SIM_COUNT_STORED_SNAPSHOT_DAMAGED);
    dgraft_sim_disk_rot(member->disk, path, DGRAFT_BLOCK_BYTES, 0);
    if (strcmp(path, member->last_trusted) == 0) {
        member->last_trusted[0] = '\0';
    }
}

void sim_stored_watch_files(struct sim_stored_member *member)
{
    member->disk_ops.rename = rename_file;
    member->disk_ops.unlink = unlink_file;
}
