/* Says which program a node's directory belongs to.
 *
 * A program that opens another program's directory applies commands that it does not understand, and deletes them at
 * its first snapshot. To prevent this, give your program a name in the option `program` of node.h, replica.h or
 * restore.h. The name is stored in the directory, and a program with another name, or with none, is refused. */
#ifndef DGRAFT_PROGRAM_H
#define DGRAFT_PROGRAM_H

#include <dgraft/fs.h>
#include <dgraft/why.h>

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_PROGRAM_NAME_BYTES 64u /* a name has at most 63 printable ASCII characters */
#define DGRAFT_PROGRAM_FILE       "program.mark"

/* The contents of a directory's marker file DGRAFT_PROGRAM_FILE. */
struct dgraft_program {
    bool marked; /* false: the marker file is missing or damaged */
    /* The program's name; empty if `marked` is false or the program has no name. */
    char name[DGRAFT_PROGRAM_NAME_BYTES];
};

/* Reads which program a directory belongs to. Never writes, and takes no lock. Returns OK, also if the marker file or
 * the directory is missing; otherwise READ_ONLY (no permission), NO_MEMORY or IO. */
DGRAFT_MUST_USE enum dgraft_status dgraft_program_read(struct dgraft_fs *fs, const char *directory,
                                                       struct dgraft_program *program, struct dgraft_why *why);

/* Reads the origin hash into *fingerprint: a hash of the state that an initial member was restored with (restore.h). It
 * is 0 if the directory has none, or its marker file is damaged. Never writes, takes no lock, and returns as
 * dgraft_program_read does. */
DGRAFT_MUST_USE enum dgraft_status dgraft_origin_read(struct dgraft_fs *fs, const char *directory,
                                                      uint64_t *fingerprint, struct dgraft_why *why);

#ifdef __cplusplus
}
#endif
#endif
