/* Recognizes files near a node's directory that another command reads. */
#ifndef INSPECT_OTHER_H
#define INSPECT_OTHER_H

#include <dgraft/fs.h>

/* Describes a file that inspection does not read, and names the command that does, as a sentence without a subject ("a
 * flight record: ..."). Returns NULL if it is not a file of dgraft. */
const char *inspect_other(struct dgraft_fs *fs, const char *path);

#endif
