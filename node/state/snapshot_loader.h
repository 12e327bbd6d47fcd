/* Loads a snapshot in pieces: members and sessions first, then the state machine's part, which is passed on directly.
 * The caller reads the bytes:
 *
 *     begin; then, while take returns MORE: read `size` bytes at offset `at` of the snapshot into `bytes`, take them
 *     DONE: the state can be used (dgraft_loader_restore)
 *     end, in any case
 *
 * Without a state machine it is DONE as soon as members and sessions are read. So it is with `restore_from`, which reads
 * the rest from `source` while it is handed over. */
#ifndef DGRAFT_NODE_SNAPSHOT_LOADER_H
#define DGRAFT_NODE_SNAPSHOT_LOADER_H

#include "machine_stream.h"

#define LOADER_PIECE_MIN ((size_t)16 * 1024)

enum loader_step {
    LOADER_MORE = 1,
    LOADER_DONE = 2,
    LOADER_REFUSED = 3, /* `refusal` says what is wrong with its bytes */
    LOADER_NO_MEMORY = 4,
    LOADER_MACHINE = 5,        /* the state machine refused it */
    LOADER_NOT_NOW = 6,        /* the program's `load_begin` returned NULL */
    LOADER_MACHINE_MEMORY = 7, /* the state machine had begun, and had no memory for it */
    LOADER_TOO_OLD = 8 /* the state machine does not understand the version of the commands: `too_old` says so */
};

/* Reads from a snapshot's contents. Returns whether it got all `size` bytes. */
struct loader_source {
    bool (*read)(void *context, uint64_t offset, uint8_t *bytes, size_t size);
    void *context;
};

struct snapshot_loader {
    const struct dgraft_state_machine *machine; /* borrowed until end; NULL: only members and sessions are read */
    struct dgraft_snapshot snapshot;
    uint8_t *bytes;
    size_t capacity;
    uint64_t at; /* offset and size of the next bytes to read */
    size_t size;
    size_t piece_max; /* the most that the state machine gets at once */
    enum dgraft_refusal refusal;
    struct dgraft_why too_old;
    struct snapshot_state state; /* valid after members and sessions were read; the sessions are owned */
    void *loading;               /* NULL before that, and after it was handed over */
    struct loader_source source; /* set by the caller */
    size_t unread;               /* bytes at the end of the `size` in `bytes` that `restore_from` has not taken yet */
    bool unreadable;             /* `source` has failed */
};

/* Returns false if there is no memory. */
bool dgraft_loader_begin(struct snapshot_loader *loader, const struct dgraft_state_machine *machine,
                         const struct dgraft_snapshot *snapshot);

enum loader_step dgraft_loader_take(struct snapshot_loader *loader);

/* Sets piece_max, within LOADER_PIECE_MIN and 1 MiB (the default). */
void dgraft_loader_limit(struct snapshot_loader *loader, size_t piece_max);

/* Replaces the state machine's state with what was read. Returns DONE, MACHINE or MACHINE_MEMORY. */
enum loader_step dgraft_loader_restore(struct snapshot_loader *loader);

/* Reads from `source` until the step is not MORE, or `unreadable` is set. */
enum loader_step dgraft_loader_take_all(struct snapshot_loader *loader);

/* For `restore_from`: as dgraft_replica_take and dgraft_replica_bytes_left. */
size_t dgraft_loader_read(struct snapshot_loader *loader, uint8_t *bytes, size_t size);
uint64_t dgraft_loader_bytes_left(const struct snapshot_loader *loader);

/* After a lack of memory: return whether a 32-bit address space is the likely cause, and what helps. */
bool dgraft_loader_exceeds_addresses(const struct snapshot_loader *loader);
const char *dgraft_loader_memory_remedy(const struct snapshot_loader *loader);

/* Also accepts an all-zero loader. */
void dgraft_loader_end(struct snapshot_loader *loader);

#endif
