/* Compares the directories of a cluster's nodes, entry by entry, without keeping their logs in memory. This finds
 * errors that no single node can see. It only reads, and the nodes may be running. */
#ifndef VERIFY_REPLICAS_H
#define VERIFY_REPLICAS_H

#include <dgraft/verdict.h>

/* A set of directories: bit n stands for directory n, in the order in which they were given. */
typedef uint64_t verify_set;

enum { VERIFY_DIRECTORIES_MAX = 64, VERIFY_TEXT_BYTES = 1024 };

struct verify_replica {
    const char *path; /* borrowed */
    struct dgraft_inspect_summary summary;
    struct dgraft_walk *walk;
    char snapshot_path[1024];      /* "": none */
    struct dgraft_verdict verdict; /* from an earlier reading than `summary` */
    uint64_t origin;               /* fingerprint of the state that it was restored with; 0: none */
    dgraft_index inherited;        /* the last index that a restore has given it; 0: none */
    bool backup;                   /* a snapshot file or a folder of an archive, which stand for no node */
    bool archive;                  /* such a folder */
    bool counts;                   /* its node is a member, and this is the member's disk */
};

enum verify_kind {
    VERIFY_DAMAGE = 1,     /* a finding of dgraft_judge about one directory */
    VERIFY_NAMELESS = 2,   /* its identity cannot be read */
    VERIFY_DISK_ID = 3,    /* the members have another disk for this node */
    VERIFY_NON_MEMBER = 4, /* its node is not a member */
    VERIFY_MEMBERS = 5,    /* the members are unknown */
    VERIFY_REPAIR = 6,     /* entries that one directory has lost, and which ones have them */
    VERIFY_DIFFER = 7,     /* the same (index, term) with different bytes */
    VERIFY_PARTED = 8,     /* two logs differ in an entry and agree in a later one */
    VERIFY_COMMITTED = 9,  /* two nodes have different committed entries at one index */
    VERIFY_UNCOVERED = 10, /* committed entries that no majority holds */
    VERIFY_UNSHOWN = 11,   /* the same, but nodes whose directories were not given may hold them */
    VERIFY_FORK = 12,      /* the first entry at which logs differ */
    VERIFY_BACKUP_MATCHES = 13,
    VERIFY_BACKUP_DIFFERS = 14,
    VERIFY_BACKUP_UNCOMPARED = 15, /* the other files do not give the state at the backup's entry */
    VERIFY_SURVIVOR = 16           /* which directory to restore */
};

struct verify_finding {
    enum verify_kind kind;
    enum dgraft_finding_kind own_kind; /* of VERIFY_DAMAGE */
    enum dgraft_severity severity;
    verify_set of;      /* the directories concerned */
    verify_set holders; /* the directories with intact copies */
    dgraft_index first; /* 0: it does not concern entries */
    dgraft_index last;
    const char *text;   /* describes the finding */
    const char *remedy; /* what to do about it */
};

struct verify_report {
    struct dgraft_fs *fs;
    struct verify_replica *replicas;
    unsigned count;
    dgraft_index commit; /* the highest commit index that any of them knows */
    bool members_known;
    struct dgraft_membership members;      /* in force at `commit` */
    struct dgraft_membership members_next; /* by an entry after `commit`; index 0: none */
    uint64_t compared;                     /* entries of which two or more copies were compared */
    dgraft_index fork;                     /* the first entry at which two logs differ; 0: none */
    const struct verify_replica *survivor; /* the one to restore; NULL: a majority is here, or none is fit */
    bool may_be_two_clusters;
    uint32_t backups_not_compared;
    uint32_t damages;
    uint32_t notes;
    /* NULL, or one for each directory. Its text is empty, or says why the archive that ends with this folder cannot be
     * restored to its end. */
    const struct dgraft_why *lost_ends;
    void (*finding)(void *context, const struct verify_finding *finding);
    void *context;
};

enum verify_result {
    VERIFY_FINE = 0,
    VERIFY_FINDINGS = 1,
    VERIFY_IMPOSSIBLE = 2 /* `why` has the reason */
};

/* Opens the directories and finds the members. Only the last three fields may be set. Returns FINE; or
 * IMPOSSIBLE if one cannot be read, a newer version wrote it, or they do not belong to one cluster. */
enum verify_result verify_open(struct verify_report *report, struct dgraft_fs *fs, const char *const *paths,
                               unsigned count, struct dgraft_why *why);

/* Reports the findings about each directory. Call verify_logs after it. */
void verify_judge(struct verify_report *report);

/* Compares each backup with the other files. verify_judge calls it. */
void verify_backups(struct verify_report *report);

/* Reports files that may belong to two clusters with the same name. verify_judge calls it first. */
void verify_find_strangers(struct verify_report *report);

/* Names the one to restore, if these cannot elect a leader. verify_judge calls it. */
void verify_find_survivor(struct verify_report *report);

/* Compares all logs. Returns FINE, FINDINGS (at least one is damage, here or before), IMPOSSIBLE. */
enum verify_result verify_logs(struct verify_report *report, struct dgraft_why *why);

void verify_close(struct verify_report *report);

/* Counts and reports a finding. The text is made from a format; `remedy` is used unchanged. */
__attribute__((format(printf, 4, 5))) void verify_tell(struct verify_report *report, struct verify_finding finding,
                                                       const char *remedy, const char *format, ...);

/* Writes "node 1, 3" for a set of directories, "nobody" for an empty one. Returns text. */
char *verify_names(const struct verify_report *report, verify_set set, char *text, size_t text_bytes);

/* Returns whether a set of directories is a majority, possibly together with those of nodes whose directories were not
 * given (`absent` ids). */
bool verify_decides(const struct verify_report *report, verify_set set, dgraft_node_set absent);

/* Returns whether all directories are folders of an archive, which are not meant to be a majority. */
bool verify_has_only_archives(const struct verify_report *report);

/* Returns the members whose directories were not given. */
dgraft_node_set verify_absent(const struct verify_report *report);

/* Finds the members in the logs, or in a snapshot. */
void verify_find_members(struct verify_report *report, struct dgraft_fs *fs);

#endif
