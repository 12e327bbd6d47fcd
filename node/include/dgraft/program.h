/* Says which program a node's directory belongs to.
 *
 * A program that opens another program's directory applies commands that it does not understand, and deletes them at
 * its first snapshot. To prevent this, give your program a name in the option `program` of node.h, replica.h or
 * restore.h. The name is stored in the directory, and a program with another name is refused. */
#ifndef DGRAFT_PROGRAM_H
#define DGRAFT_PROGRAM_H

#include <dgraft/fs.h>
#include <dgraft/why.h>

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_PROGRAM_NAME_BYTES 64u /* a name has at most 63 printable ASCII characters */
#define DGRAFT_PROGRAM_FILE       "program.mark"

struct dgraft_program {
    bool marked;                          /* false: the directory has no mark, or it is damaged */
    char name[DGRAFT_PROGRAM_NAME_BYTES]; /* empty: no mark, or that of a program without a name */
};

/* Reads a directory's mark. Never writes, and takes no lock. Returns OK, also if there is no mark or no directory;
 * otherwise READ_ONLY (no permission), NO_MEMORY or IO. */
DGRAFT_MUST_USE enum dgraft_status dgraft_program_read(struct dgraft_fs *fs, const char *directory,
                                                       struct dgraft_program *program, struct dgraft_why *why);

/* Reads the fingerprint of the state that an initial member was restored with (restore.h); 0 if the directory has none.
 * Otherwise as dgraft_program_read. */
DGRAFT_MUST_USE enum dgraft_status dgraft_origin_read(struct dgraft_fs *fs, const char *directory,
                                                      uint64_t *fingerprint, struct dgraft_why *why);

#ifdef __cplusplus
}
#endif
#endif
