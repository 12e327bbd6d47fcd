/* Opens files as people send them: compressed, in a tar archive, or on standard input.
 *
 * Unpacked files keep the user's names: `nightly.gz` reads as its content, and `nodes.tar/n1` as a directory. So a
 * command passes the paths from input_open and the file system from input_fs to the library, and all messages name
 * what the user gave. */
#ifndef INPUT_FILES_H
#define INPUT_FILES_H

#include <dgraft/fs.h>
#include <dgraft/why.h>
#include <stdio.h>

#define INPUT_PATHS_MAX 64u
#define INPUT_HELP                                                                                                     \
    "A file may be compressed (gzip, zstd, xz, bzip2) or a tar archive; - is standard input. The stub file of a "      \
    "replicated SQLite database stands for its directory."

struct input {
    const char *paths[INPUT_PATHS_MAX]; /* valid until input_close */
    unsigned count;
    bool incomplete;       /* after a failure: the file was cut short */
    struct dgraft_why why; /* after a failure: the reason, without the path and not escaped */
};

/* Returns the name of a path in messages: "-" is standard input. */
const char *input_name(const char *path);

/* Unpacks a path if necessary, and lists what it holds: each node's directory, and each file of dgraft outside of
 * those. A path that needs no unpacking, or cannot be opened, is listed as it is. A path may lead into an archive. The
 * stub file of a replicated SQLite database stands for its replica's directory. */
bool input_open(const char *path, struct input *input);

/* As input_open, but prints the reason for a failure, after the name of the program. */
bool input_open_or_report(const char *program, const char *path, struct input *input);

/* The same for a command that reads one directory or file. Returns its path, or NULL. */
const char *input_open_one(const char *program, const char *path);

/* Opens a path for reading from beginning to end. A pipe that needs no unpacking is read as its bytes arrive. Returns
 * NULL after it has printed the reason. */
FILE *input_open_stream(const char *program, const char *path);

/* Returns the file system in which the listed paths can be read. Call it after input_open. */
struct dgraft_fs *input_fs(void);

/* Until input_close, makes input_fs read past the damaged headers of this node's segments, and refuse all writes. */
void input_rebuild_headers(const char *directory);
bool input_has_rebuilt_header(void);

/* Frees all that was unpacked. The end of the process does so too, however it ends. */
void input_close(void);

#endif
