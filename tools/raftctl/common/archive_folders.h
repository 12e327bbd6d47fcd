/* Reads the folders of an archive, for the commands that show all of them. */
#ifndef RAFTCTL_ARCHIVE_FOLDERS_H
#define RAFTCTL_ARCHIVE_FOLDERS_H

#include <stored_archive.h>

struct archive_folders {
    struct stored_folder *items; /* the oldest first */
    struct archive_name *names;  /* one for each; all zero for a folder that was renamed */
    size_t count;
};

/* `path` is an archive, or one folder. Returns as dgraft_archive_list, and then the result must be freed. */
enum dgraft_status archive_folders_read(struct dgraft_fs *fs, const char *path, struct archive_folders *folders,
                                        struct dgraft_why *why);
void archive_folders_free(struct archive_folders *folders);

#endif
