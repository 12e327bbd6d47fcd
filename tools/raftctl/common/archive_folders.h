/* The folders of an archive, for the commands that show them all. */
#ifndef ARCHIVE_FOLDERS_H
#define ARCHIVE_FOLDERS_H

#include "node/restore/stored_archive.h"

/* As dgraft_stored_read_folders, but `path` may also be one folder. If that was renamed, its name is all zero. */
DGRAFT_MUST_USE enum dgraft_status archive_folders_read(struct dgraft_fs *fs, const char *path,
                                                        struct stored_folders *folders, struct dgraft_why *why);

#endif
