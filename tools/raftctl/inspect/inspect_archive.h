/* What `raftctl inspect` says about an archive: its folders, the periods that can be restored, and the gaps. */
#ifndef INSPECT_ARCHIVE_H
#define INSPECT_ARCHIVE_H

#include "inspect_view.h"
#include "node/restore/stored_archive.h"

enum inspect_form { INSPECT_AS_TEXT, INSPECT_AS_JSON };

/* Checks all files of an archive, or of one of its folders. Returns false if one is damaged or missing, or if nothing
 * can be restored. With a greatest age in the options, it checks that instead, and reads only the newest files. */
bool inspect_show_archive(FILE *stream, struct dgraft_fs *fs, const char *path, const struct inspect_options *options,
                          enum inspect_form form);

struct inspect_archive_verdict {
    const char *word;
    char text[2 * DGRAFT_WHY_BYTES]; /* it begins with that word, and is not escaped */
};

__attribute__((format(printf, 3, 4))) void inspect_archive_say(struct inspect_archive_verdict *verdict,
                                                               const char *word, const char *format, ...);

/* inspect_archive_end.c */

#define INSPECT_AGE_TEXT_BYTES 192u

/* Returns the folder that has the newest state, or NULL after it has written a verdict. */
const struct stored_folder *inspect_archive_choose(const struct stored_folders *folders, const char *path,
                                                   struct inspect_archive_verdict *verdict);
/* Returns `text`, which says whose that folder is, and how old. */
const char *inspect_archive_age_text(const struct stored_folder *folder, char text[INSPECT_AGE_TEXT_BYTES]);
/* Judges that folder by its age, its backup and its newest pieces. */
void inspect_archive_judge_age(struct dgraft_fs *fs, const struct stored_folder *folder, uint64_t age_max_ns,
                               struct inspect_archive_verdict *verdict);

#endif
