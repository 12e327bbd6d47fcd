/* Finds out what the files of an archive hold (docs/log-format.md). An archive is a directory of *folders*. Each folder
 * has the format of a node's directory: `state`, one snapshot, which is its *backup*, and a segment for each *piece* of
 * the log. No file changes once it has its name.
 *
 * Nothing here writes. The archiver may be running, and a copy may lack any file, or the end of one. */
#ifndef DGRAFT_STORAGE_ARCHIVE_FILES_H
#define DGRAFT_STORAGE_ARCHIVE_FILES_H

#include <dgraft/inspect.h>

#define ARCHIVE_LOCK_FILE ".lock" /* in the archive's own directory */

/* A log that begins with segment 1 begins with entry 1, so a folder looks as if that segment had been dropped. */
#define ARCHIVE_FIRST_PIECE 2u

#define ARCHIVE_DAMAGE_REMEDY "copy the archive again. Otherwise the points from there to the next backup may be lost"

#define ARCHIVE_NAME_BYTES 56u

/* These leave room for the names of a folder and of a file within the 1,024 bytes of storage's paths. */
#define ARCHIVE_ROOT_BYTES_MAX 880u
#define ARCHIVE_PATH_BYTES     1024u

/* The name of a folder, such as 20270105T142345Z-00c0ffee00c0ffee-1234. A later folder has a later time. */
struct archive_name {
    char text[ARCHIVE_NAME_BYTES];
    uint64_t time_s;      /* since 1970 */
    uint64_t fingerprint; /* of its cluster */
    dgraft_index begin;   /* its log begins after this entry */
};

struct archive_list {
    struct archive_name *names; /* the oldest first; the caller frees them */
    size_t count;
};

/* What the next piece must continue. */
struct archive_piece {
    uint64_t sequence; /* 0: there is no such piece */
    struct dgraft_identity identity;
    struct dgraft_batch mark; /* its `floor` is the folder's last entry so far */
    uint64_t log_time_ns;     /* of the last entry that the piece holds; 0: it is empty */
    uint64_t through_ns;      /* the folder has all entries with an earlier log time */
    uint64_t run_ns;          /* when it was written, by a clock that ignores jumps and stops with the archiver */
};

/* What a folder can give, as far as its names and its last pieces show. Damage elsewhere is not looked for. */
struct archive_folder {
    bool has_state;
    bool has_snapshot_file;
    struct dgraft_position backup; /* index 0: it has none, or that file is cut short */
    uint64_t backup_bytes;         /* without its header */
    uint64_t newest;               /* the highest sequence of a piece; 0: it has none */
    struct archive_piece last; /* before the first hole. Its `log_time_ns` is that of the folder's last entry there */
};

/* Fills in `text` from the other fields. */
void dgraft_archive_name_write(struct archive_name *name);
bool dgraft_archive_name_parse(const char *text, struct archive_name *name);

/* These write "directory/name", and the directory that a folder is in. They return `path`. */
const char *dgraft_archive_path(const char *directory, const char *name, char path[ARCHIVE_PATH_BYTES]);
const char *dgraft_archive_parent(const char *folder, char path[ARCHIVE_PATH_BYTES]);

enum archive_kind { ARCHIVE_NONE, ARCHIVE_FOLDER, ARCHIVE_ROOT };

/* Returns NONE for anything else, also for a path that cannot be read. */
enum archive_kind dgraft_archive_kind(struct dgraft_fs *fs, const char *path);

/* The next three return OK, or as dgraft_inspect does for files that cannot be read. */

DGRAFT_MUST_USE enum dgraft_status dgraft_archive_list(struct dgraft_fs *fs, const char *root,
                                                       struct archive_list *list, struct dgraft_why *why);

/* Reads and checks the whole file. One that is missing or damaged gives the sequence 0. */
DGRAFT_MUST_USE enum dgraft_status dgraft_archive_read_piece(struct dgraft_fs *fs, const char *path,
                                                             struct archive_piece *piece, struct dgraft_why *why);

/* A folder that is missing counts as empty. Cost: linear in the number of names. */
DGRAFT_MUST_USE enum dgraft_status dgraft_archive_read_folder(struct dgraft_fs *fs, const char *path,
                                                              struct archive_folder *folder, struct dgraft_why *why);

static inline dgraft_index archive_folder_end(const struct archive_folder *folder)
{
    return folder->last.mark.floor.index;
}

static inline bool archive_folder_has_hole(const struct archive_folder *folder)
{
    return folder->last.sequence < folder->newest;
}

/* Returns whether the log leads on from the backup. The archiver has compared the two before it stored the backup. */
static inline bool archive_folder_is_complete(const struct archive_folder *folder)
{
    return folder->backup.index != 0 && archive_folder_end(folder) >= folder->backup.index;
}

/* archive_view.c: a read-only file system whose listings have no drafts, and no piece after `last`. A reader then sees
 * the same log in each of its passes, although the folder grows. */
struct archive_view {
    struct dgraft_fs fs;
    struct dgraft_fs *below;
    uint64_t last;
};

struct dgraft_fs *dgraft_archive_view(struct archive_view *view, struct dgraft_fs *below, uint64_t last);

/* archive_encode.c */

#define ARCHIVE_STATE_BYTES 16384u
#define ARCHIVE_HEAD_BYTES  (4096u + 128u) /* of a piece, before its records */
#define ARCHIVE_TAIL_BYTES  256u

/* Whole records that continue a folder's log. There may be none. */
struct archive_records {
    const uint8_t *bytes;
    size_t size;
    uint64_t through_ns; /* these two are as in struct archive_piece */
    uint64_t run_ns;
};

void dgraft_archive_encode_state(const struct dgraft_identity *identity, uint8_t out[ARCHIVE_STATE_BYTES]);

/* Returns what the first piece of a folder continues. */
struct archive_piece dgraft_archive_origin(const struct dgraft_identity *identity, struct dgraft_position begin);

/* Encodes the piece after *piece, and replaces *piece by it. Records that the folder has already are taken out of
 * *records. */
void dgraft_archive_encode_piece(struct archive_piece *piece, struct archive_records *records,
                                 uint8_t head[ARCHIVE_HEAD_BYTES], uint8_t tail[ARCHIVE_TAIL_BYTES]);

#endif
