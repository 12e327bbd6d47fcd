#include "remedy_table.h"

#define REPLACE_TEXT "stop it, move its directory aside and keep that, and make a new one with "

/* tests/system/prometheus/run finds the alerts' remedies here. */
static const struct row {
    const char *usual;
    const char *with_majority; /* NULL: the same */
    bool replaces;             /* that one does */
} table[TROUBLES] = {
    [TROUBLE_DOWN] = {.usual = "start it; if it runs, check its address and its network"},
    [TROUBLE_MAJORITY_DOWN] = {.usual = "start the members that are down, and check that the network and firewalls let "
                                        "UDP through between those that run"},
    [TROUBLE_BUS_DOWN] = {.usual =
                              "start the members that are down, and check that all use the same transport, and that "
                              "firewalls let its TCP ports through"},
    [TROUBLE_CUT_OFF] = {.usual = "check the network and firewalls between them, in both directions"},
    [TROUBLE_DISK_FULL] = {.usual = "free some space or inodes, but delete nothing in its directory"},
    [TROUBLE_VOLUME_SMALL] =
        {.usual = "the member's own files fill the volume, so enlarge it, and delete nothing in the directory"},
    [TROUBLE_STATE_FULL] =
        {.usual = "free disk space for its state or unlock it, but do not delete it; the member resumes by itself"},
    [TROUBLE_DISK_HANGS] = {.usual = "check the disk and the path to it"},
    [TROUBLE_WRITE_FAILED] = {.usual = "check the disk, then restart the node"},
    [TROUBLE_DAMAGED] = {.usual =
                             "check its disk, and start any member that is down: it needs the entries from the others",
                         .with_majority = "check its disk; it fetches the entries by itself"},
    [TROUBLE_FORGOT] = {.usual = "check its disk, keep all directories as they are, and start any voter that is down",
                        .with_majority = "check its disk; the leader adds it again by itself"},
    [TROUBLE_FILES_LOST] = {.usual = "save its memory with `raftctl backup FILE`, and keep it running until `raftctl "
                                     "status` says that other members have its data",
                            .with_majority = REPLACE_TEXT,
                            .replaces = true},
    [TROUBLE_WRONG_DISK] = {.usual = "keep all directories as they are, start any voter that is down, and run `raftctl "
                                     "status` when the others have a leader and a majority",
                            .with_majority = REPLACE_TEXT,
                            .replaces = true},
    [TROUBLE_OTHER_DATA] = {.usual = "stop it, keep all directories as they are, and compare them with `raftctl log`",
                            .with_majority = "decide which data is right, with `raftctl log`. If its own is, "
                                             "restore its directory on all members. If the leader's is, " REPLACE_TEXT,
                            .replaces = true},
    [TROUBLE_COPY] = {.usual = "stop that one at once"},
    [TROUBLE_SNAPSHOT_FAILED] = {.usual =
                                     "read its log, and free some space if its disk is full; it tries again by itself"},
    [TROUBLE_SNAPSHOT_TOO_LARGE] = {.usual =
                                        "read its log, and enlarge the volume if it is full; it tries again by itself"},
    [TROUBLE_STATE_DIFFERS] = {.usual = "see \"When members differ\" in docs/divergence.md"},
    [TROUBLE_MEMORY] = {.usual =
                            "restart the node now, before it saves that state, and test its RAM. If `raftctl inspect` "
                            "then calls its snapshot suspect, see \"When members differ\" in docs/divergence.md"},
    [TROUBLE_TOO_OLD] = {.usual = "start a newer program with the same directory"},
    [TROUBLE_NO_MEMBER] = {.usual = "stop it, or add it to the cluster"},
    [TROUBLE_STUCK] = {.usual = "look for a lock that it cannot get, or for other work that takes long"},
    [TROUBLE_NOT_DISPATCHED] =
        {.usual = "let its event loop watch dgraft_replica_descriptor, and look for work that blocks that loop"},
    [TROUBLE_CLOCK] = {.usual = "correct the clocks; the log's time runs a little slower until they have caught up"},
};

const char *dgraft_remedy_for(enum trouble trouble, enum cluster_state cluster)
{
    const struct row *row = &table[trouble];
    return cluster == CLUSTER_HAS_ITS_ENTRIES && row->with_majority != NULL ? row->with_majority : row->usual;
}

bool dgraft_remedy_replaces(enum trouble trouble, enum cluster_state cluster)
{
    return cluster == CLUSTER_HAS_ITS_ENTRIES && table[trouble].replaces;
}
