/* The steps that node.c takes to open and close a node, and the functions that they share. */
#ifndef DGRAFT_NODE_PARTS_H
#define DGRAFT_NODE_PARTS_H

#include "node_loop.h"

#include <dgraft/storage.h>

static inline struct dgraft_fs *dgraft_node_fs(const struct dgraft_node_options *options)
{
    return options->fs != NULL ? options->fs : dgraft_fs_posix();
}

/* Returns the buffer for a sentence, and clears the other fields. */
static inline char *dgraft_why_clear(struct dgraft_why *why)
{
    (void)dgraft_why_set(why, DGRAFT_OK, "%s", "");
    return why->text;
}

/* node_directory.c */

/* Reads from the directory which node it belongs to, and the members. The caller must close *opened. */
enum dgraft_status dgraft_node_load_directory(const struct node_system *system,
                                              const struct dgraft_node_options *options,
                                              struct dgraft_identity *identity, struct dgraft_members *members,
                                              struct dgraft_storage **opened, struct dgraft_why *why);

/* Marks the directory as this program's, once it has accepted the snapshot there. A program without a name marks only a
 * new directory: one with data may be another program's, which that one must still be able to open. */
void dgraft_node_claim_directory(const struct dgraft_node_options *options, struct dgraft_driver *driver);

/* node_options.c */

struct dgraft_storage_options dgraft_node_storage_options(const struct node_system *system,
                                                          const struct dgraft_node_options *options);

void dgraft_node_driver_options(const struct dgraft_node_options *options, dgraft_node_id id, struct dgraft_node *node,
                                struct dgraft_driver_options *out);

/* node_transports.c */

/* Opens everything between the directory and the driver. */
enum dgraft_status dgraft_node_open_transports(struct dgraft_node *node, const struct dgraft_node_options *options,
                                               const struct dgraft_identity *identity,
                                               const struct dgraft_members *members,
                                               const struct dgraft_storage *storage, struct dgraft_why *why);

void dgraft_node_close_transports(struct node_loop *loop);

#endif
