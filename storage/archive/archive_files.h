/* Finds out what the files of an archive hold (docs/log-format.md). An archive is a directory of *folders*. Each folder
 * has the format of a node's directory: `state`, one snapshot, which is its *backup*, and a segment for each *piece* of
 * the log. No file changes once it has its name.
 *
 * An archiver cannot know whether its disk was rolled back, and a copy has later pieces. So each time that it opens a
 * folder again, it begins a *run*, whose pieces have a random id in their names. A view shows them under plain names.
 *
 * Nothing here writes. The archiver may be running, and a copy may lack any file, or the end of one. */
#ifndef DGRAFT_STORAGE_ARCHIVE_FILES_H
#define DGRAFT_STORAGE_ARCHIVE_FILES_H

#include "storage/names/file_names.h"

#include <dgraft/inspect.h>

#define ARCHIVE_LOCK_FILE ".lock" /* in the archive's own directory */

/* A log that begins with segment 1 begins with entry 1, so a folder looks as if that segment had been dropped. */
#define ARCHIVE_FIRST_PIECE 2u

#define ARCHIVE_DAMAGE_REMEDY "copy the archive again. Otherwise the points from there to the next backup may be lost"

#define ARCHIVE_NAME_BYTES 64u

/* The name of a segment has 16 digits, which the sequence shares with the run's id. */
#define ARCHIVE_RUN_IDS      1000000000u
#define ARCHIVE_SEQUENCE_MAX 8999999u
#define ARCHIVE_RUNS_MAX     256u /* in a folder, with all branches */

/* These leave room for the names of a folder and of a file within the 1,024 bytes of storage's paths. */
#define ARCHIVE_ROOT_BYTES_MAX 880u
#define ARCHIVE_PATH_BYTES     1024u

/* The name of a folder, such as 20270105T142345Z-00c0ffee00c0ffee-1234-5eed0b0e. A later folder has a later time. */
struct archive_name {
    char text[ARCHIVE_NAME_BYTES];
    uint64_t time_s;      /* since 1970 */
    uint64_t fingerprint; /* of its cluster */
    dgraft_index begin;   /* its log begins after this entry */
    uint32_t salt;        /* random, except for ARCHIVE_UNPROVEN; 0: the name has none, as in 0.10.0 */
};

/* In a salt: 0.10.0 has archived this cluster beside another one, and recorded no proof of a restore. */
#define ARCHIVE_UNPROVEN 1u

static inline bool archive_name_needs_no_proof(const struct archive_name *name)
{
    return name->salt == 0 || (name->salt & ARCHIVE_UNPROVEN) != 0;
}

struct archive_run {
    uint64_t first; /* the sequence of its first piece */
    uint32_t id;    /* 0 for the run that has begun the folder */
};

/* The runs that make up a folder's log, in their order. */
struct archive_runs {
    struct archive_run items[ARCHIVE_RUNS_MAX];
    uint32_t count;
    uint64_t newest; /* the highest sequence of a piece; 0: it has none */
    bool has_all;    /* the listing had every piece up to that one */
};

struct archive_list {
    struct archive_name *names; /* the oldest first; the caller frees them */
    size_t count;
};

/* What the next piece must continue. */
struct archive_piece {
    uint64_t sequence; /* 0: there is no such piece */
    struct dgraft_identity identity;
    uint32_t chain;           /* the checksum of the mark before it */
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
    struct archive_runs runs;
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
    return folder->last.sequence < folder->runs.newest;
}

/* Returns whether the log leads on from the backup. The archiver has compared the two before it stored the backup. */
static inline bool archive_folder_is_complete(const struct archive_folder *folder)
{
    return folder->backup.index != 0 && archive_folder_end(folder) >= folder->backup.index;
}

/* archive_runs.c */

/* Returns the id in a file's name, and its sequence as `first`; all zero if it is no piece. */
struct archive_run dgraft_archive_piece_named(const char *name);
/* These two return the id of the run that has a piece, and `name` with that piece's name. */
uint32_t dgraft_archive_run_at(const struct archive_runs *runs, uint64_t sequence);
const char *dgraft_archive_piece_name(const struct archive_runs *runs, uint64_t sequence,
                                      char name[DGRAFT_SEGMENT_NAME_BYTES]);

/* Lists a folder, and gives `found` the names that are not of pieces. Returns as the file system's `list`. */
int dgraft_archive_find_runs(struct dgraft_fs *fs, const char *folder, struct archive_runs *runs,
                             int (*found)(void *context, const char *name), void *context);

/* archive_view.c: a read-only file system in which pieces have the names of a node's segments. Its listings have no
 * drafts, and no piece after `last`. A reader then sees the same log in each of its passes, although the folder grows.
 * It is for one thread. */
struct archive_view {
    struct dgraft_fs fs;
    struct dgraft_fs *below;
    uint64_t last;
    char folder[ARCHIVE_PATH_BYTES]; /* that was listed last */
    struct archive_runs runs;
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
