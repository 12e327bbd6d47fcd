/* What to do about each trouble of a member. A node's log and health, `raftctl status`, the verdict on a directory and the
 * alerts all take their advice from this table. A remedy follows a sentence that names the member, and touches no other. */
#ifndef DGRAFT_REMEDY_TABLE_H
#define DGRAFT_REMEDY_TABLE_H

#include "words.h"

enum trouble {
    TROUBLE_DOWN = 1,
    TROUBLE_MAJORITY_DOWN,
    TROUBLE_BUS_DOWN, /* the same, and the transport has connections */
    TROUBLE_CUT_OFF,
    TROUBLE_DISK_FULL,
    TROUBLE_VOLUME_SMALL, /* the same, and its own files fill it */
    TROUBLE_STATE_FULL,
    TROUBLE_DISK_HANGS,
    TROUBLE_WRITE_FAILED,
    TROUBLE_DAMAGED,
    TROUBLE_FORGOT,
    TROUBLE_FILES_LOST,
    TROUBLE_WRONG_DISK, /* it is new, an older copy, or beyond repair */
    TROUBLE_OTHER_DATA, /* it has committed entries that the leader lacks */
    TROUBLE_COPY,
    TROUBLE_SNAPSHOT_FAILED,
    TROUBLE_SNAPSHOT_TOO_LARGE, /* the same, and its own files fill its volume */
    TROUBLE_STATE_DIFFERS,
    TROUBLE_MEMORY, /* its state has changed in memory without its noticing */
    TROUBLE_TOO_OLD,
    TROUBLE_NO_MEMBER,
    TROUBLE_STUCK,
    TROUBLE_NOT_DISPATCHED,
    TROUBLE_CLOCK,
    TROUBLES
};

/* Only `raftctl status` sees the whole cluster. */
enum cluster_state {
    CLUSTER_UNKNOWN = 0,
    CLUSTER_HAS_ITS_ENTRIES /* a leader and a majority, without this member, have all that is committed */
};

const char *dgraft_remedy_for(enum trouble trouble, enum cluster_state cluster);

/* Returns whether that remedy sets the directory aside. The caller then appends the way to make a new one. */
bool dgraft_remedy_replaces(enum trouble trouble, enum cluster_state cluster);

#endif
