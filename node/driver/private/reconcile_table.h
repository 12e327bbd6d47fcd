/* Decides what happens to the state that a program stores, as a pure function. The making of a directory, a start and a
 * rebuild all ask it. The first row that fits applies:
 *
 *    1  the bookmark is foreign, ahead of the log, or has no directory    refuse
 *    2  no directory; the only member, with `save`; not known to be empty found the cluster with this state
 *    3  no directory                                                      begin; refuse if it has data, or is one of
 *                                                                         several and has no `is_empty`
 *    4  the bookmark fits, and the state is not lost                      resume
 *    5  no snapshot, command, bookmark or loss                            as 3
 *    6  no snapshot, and unsaved.mark                                     refuse
 *    7  no snapshot, and no `clear`                                       with a bookmark wait; otherwise begin,
 *                                                                         or refuse if it has data
 *    8  lost, older than the snapshot, part of a restore, or empty        replace
 *    9  `save` gives exactly the snapshot's bytes                         store the snapshot's bookmark, and resume
 *   10  `is_empty` reports data                                           back it up, or refuse; then replace
 *   11  no `is_empty`                                                     an only member tries a backup; replace
 *
 * These always hold:
 *   - A state is replaced only if a snapshot, or a log that began empty, can rebuild it, and not while the log is damaged.
 *   - It is backed up first only if it may have data, and has no bookmark and no lost.mark.
 *   - So a crash in a load, which lost.mark precedes, needs neither room nor an operator. */
#ifndef DGRAFT_NODE_RECONCILE_TABLE_H
#define DGRAFT_NODE_RECONCILE_TABLE_H

#include <dgraft/types.h>
#include <stdbool.h>

/* What the directory has to rebuild the state from. */
enum reconcile_source {
    SOURCE_NO_DIRECTORY,
    SOURCE_NO_COMMAND, /* and no snapshot */
    SOURCE_LOG,        /* commands, and no snapshot */
    SOURCE_SNAPSHOT
};

enum reconcile_bookmark {
    BOOKMARK_NONE,
    BOOKMARK_PARTIAL,  /* it says that the state holds a part of a restore */
    BOOKMARK_OUTDATED, /* it is older than the snapshot */
    BOOKMARK_FITS,
    BOOKMARK_FOREIGN /* it belongs to another log, or is ahead of this one */
};

/* What `is_empty` says. */
enum reconcile_contents { CONTENTS_NOT_ASKED, CONTENTS_EMPTY, CONTENTS_DATA };

/* What has come of saving the state. */
enum reconcile_copy {
    COPY_NOT_TRIED,
    COPY_IS_SNAPSHOT, /* `save` gives exactly the snapshot's bytes */
    COPY_DIFFERS,     /* it gives others, which no file has yet */
    COPY_MADE,
    COPY_DAMAGED, /* the program has reported the state as lost */
    COPY_BLOCKED, /* by a shortage or the disk, or it was put off or cancelled: the next start may succeed */
    COPY_FAILED   /* `save` is missing or has failed, or the directory takes no more backups */
};

struct reconcile_facts {
    enum reconcile_source source;
    enum reconcile_bookmark bookmark;
    enum reconcile_contents contents;
    enum reconcile_copy copy;
    bool is_lost;          /* the program has said so, or lost.mark or rebuilt.mark does */
    bool is_past_bookmark; /* the state may have later commands than its bookmark says */
    bool is_unsaved;       /* unsaved.mark: it may have data from before the log's first entry */
    bool is_log_damaged;   /* or the snapshot is */
    bool is_alone;         /* the cluster has no other member */
    bool has_save;
    bool has_clear;
    bool has_is_empty;
    bool wants_backup; /* false: the program never has data that the log and the snapshot lack */
};

enum reconcile_verdict {
    /* These call the program, which only some rows need. Do it, note the outcome in the facts, and ask again. */
    RECONCILE_ASK_IS_EMPTY = 1,
    RECONCILE_COMPARE, /* what `save` gives with the snapshot */
    RECONCILE_BACK_UP,
    RECONCILE_FOUND, /* make the directory, with the state as its first snapshot */

    RECONCILE_REFUSE,  /* change nothing; a member that runs waits for its operator */
    RECONCILE_BEGIN,   /* take the state for empty, and apply the whole log */
    RECONCILE_RESUME,  /* go on after its bookmark */
    RECONCILE_ADOPT,   /* give it the snapshot's bookmark, and go on after that */
    RECONCILE_REPLACE, /* load the snapshot; without one, clear the state */
    RECONCILE_WAIT     /* keep the state without using it, take part, and rebuild it when that is possible */
};

struct reconcile_decision {
    unsigned row;
    enum reconcile_verdict verdict;
};

/* Classifies a bookmark that is not foreign, beside a snapshot that ends with this entry (0: none). */
enum reconcile_bookmark dgraft_reconcile_bookmark(struct dgraft_position bookmark, dgraft_index snapshot);

/* Returns whether rows 3 and 5 refuse because the program has no `is_empty`. */
bool dgraft_reconcile_lacks_is_empty(const struct reconcile_facts *facts);

struct reconcile_decision dgraft_reconcile_decide(const struct reconcile_facts *facts);

#endif
