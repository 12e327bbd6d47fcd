/* Loads what can still be read of damaged files, for `raftctl format --from --accept-loss`. */
#ifndef RAFTCTL_FORMAT_DAMAGED_H
#define RAFTCTL_FORMAT_DAMAGED_H

#include "format_salvage.h"
#include "tools/common/kv/kv_store.h"

struct format_damaged {
    struct format_missing missing;
    char snapshot[1024];             /* the path of the damaged snapshot, or empty */
    uint64_t intact;                 /* how many of its keys are certainly intact */
    uint64_t keys;                   /* how many it had; 0: unknown */
    uint64_t mark;                   /* differs if other parts of it are intact */
    struct dgraft_position position; /* of its last entry */
    bool suspect;                    /* its header says so */
    struct dgraft_why distrust;      /* unless its code is OK: why the intact snapshot may hold a diverged state */
    struct dgraft_why why;
};

/* Loads the keys into an empty store: those of the newest snapshot, of which `intact` is the path of an intact one or
 * NULL, and all readable entries. `source` is a directory or a snapshot's file, and `cluster` whose it is, or 0. *applied
 * is the last entry that is included. Returns OK, or an error and a sentence in out->why: DAMAGED if nothing is certain. */
DGRAFT_MUST_USE enum dgraft_status format_damaged_load(const char *source, const char *intact, uint64_t cluster,
                                                       struct kv *kv, struct dgraft_position *applied,
                                                       struct format_damaged *out);

/* Returns whether the source is or has a damaged snapshot of which some keys are certain. */
bool format_damaged_helps(const char *source);

/* Prints how much of a damaged snapshot was loaded, and which entries and commands were left out. */
void format_damaged_print(const struct format_damaged *damaged);

#endif
