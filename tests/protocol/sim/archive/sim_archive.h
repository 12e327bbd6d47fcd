/* The act "archive": the archiver follows a cluster of the act "life" (sim_life.h), through its faults, upgrades and
 * a restore. Its own power fails, its disk fills up or is rolled back, and its time of day jumps by years. It is
 * offered old backups, and those of the cluster before the restore. The act makes the turns of its threads, and HTTP is
 * left out.
 *
 *   sim_archive.c        the archiver's process, its faults, and the story
 *   sim_archive_check.c  the rules
 *
 *   I-FIXED    A name in the archive never gets other bytes, even after a power failure or a rollback.
 *   I-POINT    Each point of a complete folder can be restored, and gives the commands that were committed up to it.
 *   I-REPLAY   In a restore, `apply` sees the time and the command version that the members saw.
 *   I-SUBSET   A copy that lacks any files, or their ends, gives the same or is refused.
 *   I-GAP      A folder continues the one before it, unless a gap was logged. None is blamed on lost files or entries.
 *   I-AGE      The archive has every command that was DONE at the time which its age claims, even after a power failure.
 *   I-HEALTH   An archive that is called healthy can be restored up to its newest entry. So can a copy that also has
 *              the files that a rollback has lost.
 *   I-KEEP     A backup is deleted only if its folder has had no piece for the keeping time, and a newer one is complete.
 *              Without --keep, none is deleted that was overdue at the start.
 *   L-ARCHIVE  Soon after the faults, the archive is healthy, and stays current without a gap. */
#ifndef SIM_ARCHIVE_H
#define SIM_ARCHIVE_H

#include "tests/protocol/sim/life/sim_life.h"
#include "tools/common/archive/archiver.h"

#define SIM_ARCHIVE_ROOT      "a" /* a simulated disk has short paths */
#define SIM_ARCHIVE_FILES_MAX 4096u
#define SIM_ARCHIVE_VERSIONS  50u /* of the program's commands */

/* A file that has had its name. */
struct sim_archive_file {
    char path[SIM_DISK_PATH_BYTES];
    uint64_t hash;
};

struct sim_archive {
    struct sim_life_member machine; /* the system's `context` points to both */
    struct sim_life_member reader;  /* restores copies */
    struct sim_life_world *world;
    struct client_host client_host;
    struct archiver_options options; /* its client is NULL while the process is down */
    struct archiver archiver;
    struct archive_backup draft;
    bool has_draft;
    struct archive_checks checks;
    struct archive_expiry expiry;
    struct sim_disk *image;     /* to which its disk may be rolled back; NULL: none */
    struct sim_disk *abandoned; /* its disk before the last rollback; NULL: none */
    uint64_t due_ns;
    uint64_t start_ns;
    uint64_t clock_offset_ns;
    bool has_unsteady_clock;
    bool has_clock_jumped;
    uint32_t ports;
    unsigned version; /* that the operator has last asked for */
    int (*remove_file)(struct dgraft_fs *fs, const char *path);

    bool has_changed; /* its disk, since the files were last compared */
    uint32_t file_count;
    struct sim_archive_file files[SIM_ARCHIVE_FILES_MAX];
    uint32_t gaps;                /* that were logged */
    uint32_t gaps_before;         /* the same, when `folder` was first seen */
    struct archive_name folder;   /* the newest that has been open */
    struct archive_name promised; /* the fingerprint of a cluster, and in `begin` an entry that its age has claimed */
    uint64_t lost_fingerprint;    /* these three are of the cluster before the restore; 0: there was none */
    struct sim_life_history lost;
    struct sim_life_backup lost_backup;
    uint64_t fingerprint;
    uint32_t done; /* these two follow the world's `done` */
    uint64_t done_ns[SIM_LIFE_COMMANDS_MAX + 1];
};

/* sim_archive.c, for the act "life" */

/* Returns whether a datagram for the operator's host is the archiver's. */
bool sim_archive_takes(struct sim_archive *archive, dgraft_node_id from, const struct dgraft_address *to,
                       const uint8_t *bytes, size_t size);
void sim_archive_step(struct sim_archive *archive);
/* Is called every 50 ms. */
void sim_archive_operate(struct sim_archive *archive);
/* Is called when all members are down, before the restore. */
void sim_archive_note_loss(struct sim_archive *archive);

/* sim_archive_check.c. These report their findings. */
void sim_archive_check_step(struct sim_archive *archive);
void sim_archive_check_promise(struct sim_archive *archive);
void sim_archive_check_removal(struct sim_archive *archive, const char *path);
/* Is called by the reader's `apply`. */
void sim_archive_check_replay(struct sim_archive *archive, uint16_t number);
/* Restores the newest state, if the archive is called healthy. */
void sim_archive_check_health(struct sim_archive *archive);
/* Restores some points from a whole copy, and from one that lacks files. */
void sim_archive_check_copies(struct sim_archive *archive);

static inline void sim_archive_count(const struct sim_archive *archive, enum sim_count count)
{
    archive->world->run->counts.of[count]++;
}

#endif
