/* The functions of replica.h that take structs get the suffix of link_names.h. Programs use nothing here directly.
 *
 * These functions also have plain names, which ignore newer fields, so a pragma that is lost would go unnoticed. Clang
 * loses those that a precompiled header has without their declarations. Only replica.h may therefore include this. */
#ifndef DGRAFT_LINK_REPLICA_H
#define DGRAFT_LINK_REPLICA_H

#include <dgraft/link_names.h>

/* Linters define neither of these macros. */
#if defined(__STDC_HOSTED__) && !defined(__PRAGMA_REDEFINE_EXTNAME)
#error "replica.h needs a compiler with `#pragma redefine_extname`, such as GCC or Clang"
#endif

/* clang-format off */
DGRAFT_LINK(dgraft_replica_add_member)
DGRAFT_LINK(dgraft_replica_backup)
DGRAFT_LINK(dgraft_replica_check)
DGRAFT_LINK(dgraft_replica_get_context)
DGRAFT_LINK(dgraft_replica_get_status)
DGRAFT_LINK(dgraft_replica_open)
DGRAFT_LINK(dgraft_replica_read)
DGRAFT_LINK(dgraft_replica_read_async)
DGRAFT_LINK(dgraft_replica_read_with)
DGRAFT_LINK(dgraft_replica_remove_member)
DGRAFT_LINK(dgraft_replica_restore)
DGRAFT_LINK(dgraft_replica_retry)
DGRAFT_LINK(dgraft_replica_save)
DGRAFT_LINK(dgraft_replica_set_votes)
DGRAFT_LINK(dgraft_replica_submit)
DGRAFT_LINK(dgraft_replica_submit_async)
DGRAFT_LINK(dgraft_replica_submit_with)
DGRAFT_LINK(dgraft_replica_transfer)
DGRAFT_LINK(dgraft_replica_upgrade)

/* As in sqlite.h, which comes with another package, and so may be of an older version. */
DGRAFT_LINK(dgraft_sqlite_replica)
/* clang-format on */

#endif
