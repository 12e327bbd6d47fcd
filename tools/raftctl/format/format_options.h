/* What `raftctl format` and `raftctl restore` have in common. */
#ifndef RAFTCTL_FORMAT_OPTIONS_H
#define RAFTCTL_FORMAT_OPTIONS_H

#include <argp.h>
#include <dgraft/stored_state.h>

struct format_arguments {
    const char *directory;
    const char *cluster;
    const char *members_text;
    const char *key_file;
    struct dgraft_stored_source from; /* files from which to copy the first keys */
    bool accept_loss;
    bool other_program; /* the directory is not for raftd */
    const char *join;   /* servers of the cluster to join; NULL: a new cluster */
    bool replace;       /* the node is a member whose disk is lost */
    bool is_restore;    /* the command is `restore` */
    uint64_t skip;
    uint64_t node;
    struct dgraft_members members;
};

enum { OPTION_ACCEPT_LOSS = 256, OPTION_SKIP, OPTION_ACCEPT_SUSPECT };

/* The parser and the children of both commands. */
error_t format_parse(int key, char *argument, struct argp_state *state);
extern const struct argp_child format_children[];

/* Makes the directory, and returns the exit code. */
int format_run(const char *program, struct format_arguments *arguments);

#endif
