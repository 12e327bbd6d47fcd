/* The words for a remedy that the reader of a message has. A program on replica.h lacks the functions of node.h, which
 * are neither in the shared library nor in Python, and an operator has only commands.
 *
 * Each sentence is written once, where its fault is found, and takes the names from the reader's table. words.c has the
 * library's tables, and tools/common/cli/cli_words.c those of the tools. */
#ifndef DGRAFT_WORDS_H
#define DGRAFT_WORDS_H

#include <dgraft/advice.h>

/* No text is NULL. A remark has its own leading punctuation, and is empty if it does not concern the reader. */
struct dgraft_words {
    /* Ways to get a directory. */
    const char *replace;      /* makes a new one for a member */
    const char *replace_node; /* the same; the member's id and `replace_node_end` follow */
    const char *replace_node_end;
    const char *rescue;           /* makes a new cluster from damaged files */
    const char *restore;          /* makes one from a backup */
    const char *restore_to;       /* the same up to an entry; its index and a backquote follow */
    const char *restore_diverged; /* a clause: how to go on if all states have diverged */
    const char *restore_stored;   /* a clause: how to make a directory for a state on disk */
    const char *keep_stored;      /* a clause: what an only voter with such a state does if its directory is useless */

    /* Options of a restore. */
    const char *accept_loss;
    const char *accept_suspect;
    const char *backup;     /* the older backup with which it begins */
    const char *limit;      /* the point at which it ends */
    const char *last_index; /* these two come directly before a number */
    const char *skip;

    /* Options of a member. */
    const char *directory;
    const char *directory_lost;
    const char *id;
    const char *members;
    const char *key;
    const char *listen;
    const char *listen_clients;
    const char *use_udp;
    const char *timeout;
    const char *election_timeout;       /* a number of milliseconds and `election_timeout_zeros` follow */
    const char *election_timeout_zeros; /* turn that number into the option's unit */

    /* Operations. */
    const char *add_member;
    const char *force;     /* removes a member although no majority is left */
    const char *inspect;   /* judges a directory */
    const char *show_data; /* prints what a directory holds */

    /* For a client. */
    const char *servers;
    const char *client_key;
    const char *is_server_up; /* the first question to ask if no server answers */

    /* Remarks. */
    const char *at_address;   /* after "start the node", if it does not know its address */
    const char *back_up;      /* before "keep it running", for a node that has lost its files */
    const char *give_save;    /* after the report that the program cannot save its state */
    const char *load_failed;  /* after the report that a snapshot is another program's */
    const char *move_member;  /* after "give it another address" */
    const char *retry;        /* after the report of a command that may have been done */
    const char *tcp_with_nng; /* after the advice to listen for clients on TCP */
    const char *without_udp;  /* after the advice to let UDP through between members */

    bool has_from_state; /* the program may keep its state on disk, and restore it with `from_state` */
    bool is_database;    /* it is replicated SQLite, whose state is always on disk, and moves with its directory */
};

/* Returns the words of this process. Any thread may call these functions. */
const struct dgraft_words *dgraft_words(void);

/* Chooses the words for replica.h, unless dgraft_use_words has chosen. */
void dgraft_words_prefer_replica(void);

/* Formats a remedy that lasts as long as the process, as `remedy` in struct dgraft_why must. Equal texts are stored
 * once, and none is ever freed, so the arguments must be constants, such as words. */
__attribute__((format(printf, 1, 2))) const char *dgraft_sentence(const char *format, ...);

/* Advice for a running node that has lost its files. It is cautious, because the node cannot know what the other
 * members still have. */
const char *dgraft_words_last_copy(void);

#endif
