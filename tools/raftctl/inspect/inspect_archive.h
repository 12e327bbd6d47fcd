/* What `raftctl inspect` says about an archive: its folders, the periods that can be restored, and the gaps. */
#ifndef INSPECT_ARCHIVE_H
#define INSPECT_ARCHIVE_H

#include "inspect_view.h"

enum inspect_form { INSPECT_AS_TEXT, INSPECT_AS_JSON };

/* Checks all files of an archive, or of one of its folders. Returns false if one is damaged or missing, or if nothing
 * can be restored. */
bool inspect_show_archive(FILE *stream, struct dgraft_fs *fs, const char *path, const struct inspect_options *options,
                          enum inspect_form form);

#endif
