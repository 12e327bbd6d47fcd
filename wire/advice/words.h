/* Chooses a remedy that the reader of a message has. dgraft_advice tells programs from operators; this also tells programs
 * on replica.h from those on node.h, whose functions are neither in the shared library nor in Python. */
#ifndef DGRAFT_REMEDIES_H
#define DGRAFT_REMEDIES_H

#include <dgraft/advice.h>

/* Notes that this process uses replica.h. Any thread may call it. */
void dgraft_remedy_use_replica(void);

/* Returns the text for users of node.h, of replica.h, or of raftd and raftctl. */
const char *dgraft_remedy(const char *node, const char *replica, const char *commands);

/* What the reader of a message can use, if a program stands between that reader and replica.h. */
struct dgraft_words {
    /* These begin as NULL, because other readers get whole sentences of their own. */
    const char *replace;          /* gives a member a new directory */
    const char *rescue;           /* makes a new cluster from damaged files */
    const char *restore;          /* makes one from a backup */
    const char *restore_to;       /* the same up to an entry; its index and a backquote follow */
    const char *restore_diverged; /* makes one from a member whose state has diverged */

    /* These begin as the names in replica.h. */
    const char *add_member;
    const char *accept_loss;
    const char *accept_suspect;
    const char *backup;     /* the older backup with which a restore begins */
    const char *limit;      /* the point at which it ends */
    const char *last_index; /* these two come directly before a number */
    const char *skip;
    const char *timeout;
    const char *key;
    const char *directory;
    const char *id;
    const char *members;
    const char *listen;
    const char *election_timeout;
    const char *directory_lost;
    const char *retry; /* follows the report of a command that may have been done */
};

/* Sets the words for this process. They are retained. Any thread may call these. */
void dgraft_use_words(const struct dgraft_words *words);
const struct dgraft_words *dgraft_words(void);

/* Returns three constant strings as one, which lasts as long as the process; `word` alone if there is no memory. */
const char *dgraft_join_words(const char *before, const char *word, const char *after);

/* Returns the caller's word between two string literals, or `usual` if there is no such word. */
#define DGRAFT_WORDED(before, word, after, usual)                                                                      \
    (dgraft_words()->word != NULL ? dgraft_join_words(before, dgraft_words()->word, after) : (usual))

/* Puts the way to make a new directory for a member between two string literals. */
#define DGRAFT_REMEDY_REPLACE(before, after)                                                                           \
    DGRAFT_WORDED(before, replace, after,                                                                              \
                  dgraft_remedy(before "dgraft_node_format_replacement" after, before "`directory_lost`" after,        \
                                before "`raftctl format --replace`" after))

/* Ends a string literal with the way to make a new cluster from damaged files. */
#define DGRAFT_REMEDY_RESCUE(before)                                                                                   \
    DGRAFT_WORDED(before, rescue, "",                                                                                  \
                  dgraft_remedy(before "dgraft_stored_state_load, then dgraft_restore",                                \
                                before "dgraft_replica_restore with `accept_loss`", DGRAFT_ADVICE_RESCUE(before)))

#endif
