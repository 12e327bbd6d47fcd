/* Writes the folders of an archive (archive_files.h). The files are all that it knows: after a restart or a failure,
 * opening finds out where they end.
 *
 * A new folder begins at the present entry, and gets its backup later. Until then the folder before it gets the same
 * pieces, so the archive stays current. Only the process that has begun a folder gives it a backup: after a rollback of
 * the disk, a copy may have another one under the same name. */
#ifndef ARCHIVE_WRITER_H
#define ARCHIVE_WRITER_H

#include "node/system/node_system.h"
#include "storage/archive/archive_files.h"

#include <dgraft/stored_state.h>

/* A folder that gets pieces. */
struct open_folder {
    struct archive_name name;
    char path[ARCHIVE_PATH_BYTES];
    struct archive_piece last;     /* sequence 0: the folder is not open */
    struct archive_runs runs;      /* the last one gets the pieces */
    struct dgraft_log_point begin; /* its log time is 0 if that is unknown */
    uint64_t began_run_ns;
    bool is_complete;
    uint64_t log_bytes;
    uint64_t uncounted; /* the pieces up to this one are not in `log_bytes` yet */
};

struct archive_writer {
    const struct node_system *system;
    const char *root;
    dgraft_time_ns keep_ns;
    int lock; /* -1: the archive is not open */
    struct open_folder newest;
    struct open_folder older;    /* open only while the newest is open, and not complete */
    uint64_t named_s;            /* the time in the newest name */
    struct archive_name latest;  /* the newest folder that it has listed or begun; its time is 0 if none */
    struct archive_name written; /* the folder that this process has written to last; its time is 0 if none */
    uint64_t begun_s;       /* the time in the name of the folder that it has begun, while that awaits its backup */
    uint64_t backup_bytes;  /* of the newest backup */
    uint64_t grown_run_ns;  /* when a complete folder last got a piece, or 0 without one */
    uint64_t opened_run_ns; /* when this process first opened the archive */
    uint64_t run_offset_ns; /* what the archive's clock adds to the system's; 0: not known yet */
};

/* Makes the archive if it is missing, locks it, and opens the folders that can be continued. If the newest has lost
 * files, it only gets its `name`. Returns OK; LOCKED: another archiver runs; CONFIG: the path cannot be an archive; or
 * an error that may pass. After any error of a writer, open it again. */
DGRAFT_MUST_USE enum dgraft_status archive_writer_open(struct archive_writer *writer, struct dgraft_why *why);
void archive_writer_close(struct archive_writer *writer);

/* Begins a folder after this entry. The newest one, if it is complete, becomes the older one. That must end there. The
 * folder draws its disk id, but keeps the lineage of the one in `identity`. */
DGRAFT_MUST_USE enum dgraft_status archive_writer_begin(struct archive_writer *writer, uint64_t fingerprint,
                                                        struct dgraft_identity identity, const char *program,
                                                        struct dgraft_log_point begin, struct dgraft_why *why);

/* Adds a piece to each open folder, durably. The records need no `run_ns`. */
DGRAFT_MUST_USE enum dgraft_status archive_writer_append(struct archive_writer *writer, struct archive_records records,
                                                         struct dgraft_why *why);

/* Returns an error if the newest folder has lost its oldest file, or its newest. Also counts some of its earlier
 * pieces. */
DGRAFT_MUST_USE enum dgraft_status archive_writer_watch(struct archive_writer *writer, struct dgraft_why *why);

void archive_writer_note_backup(struct archive_writer *writer, uint64_t bytes);
void archive_writer_end_folders(struct archive_writer *writer);

/* Returns the last entry that all open folders have. */
struct dgraft_log_point archive_writer_end(const struct archive_writer *writer);

/* Returns the time by the archive's clock, which ignores jumps of the time of day, and stops with the archiver. */
static inline uint64_t archive_run_ns(const struct node_system *system, uint64_t run_offset_ns)
{
    return system->driver_ns(system->context) + run_offset_ns;
}

static inline bool open_folder_is_open(const struct open_folder *folder)
{
    return folder->last.sequence != 0;
}

/* Returns whether the newest folder is near its limit of runs or pieces. */
bool archive_writer_is_worn(const struct archive_writer *writer);

/* Gives a draft, which is durable, its name in a folder. It replaces no file. Returns 0 or a negative errno. */
int archive_publish(struct dgraft_fs *fs, const char *draft, const char *folder, const char *name);

/* Says that `verb` has failed for a path, with this negative errno. Returns FULL or IO. */
enum dgraft_status archive_file_error(struct dgraft_why *why, const char *verb, const char *path, int error);

/* archive_room.c */

/* Returns whether no complete folder has grown for the keeping time, so that a new one would replace it. */
bool archive_writer_has_expired(const struct archive_writer *writer);

/* How much of the reserve the archive leaves. A folder that replaces expired ones may use half, and so frees more. */
enum archive_reserve { ARCHIVE_RESERVE_WHOLE = 1, ARCHIVE_RESERVE_HALF = 2 };

enum archive_reserve archive_writer_reserve(const struct archive_writer *writer);

/* Returns how many more bytes the archive may take on the volume of an open file; 0 if it may make no more files. It
 * leaves room for a member on the same volume, whose snapshots are as large as the backups. */
uint64_t archive_room_bytes(struct dgraft_fs *fs, int file, uint64_t backup_bytes, enum archive_reserve reserve);

/* Returns OK if the archive may take this many more bytes, and otherwise FULL. */
enum dgraft_status archive_check_room(const struct archive_writer *writer, uint64_t bytes, struct dgraft_why *why);

#endif
