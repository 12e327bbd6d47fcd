/* The whole replicated state: the ledger, the staged changes and the file.
 *
 * A saved state, format 1, has "dgsq", the format (4 bytes), the ledger, the staged changes, and for each block of the
 * file its checksum (4) and its bytes. A checkpoint leaves out those bytes, because the file has them. */
#ifndef SQL_STATE_H
#define SQL_STATE_H

#include "sql_image.h"
#include "sql_rules.h"

struct sql_state {
    const char *directory; /* for temporary files */
    struct sql_ledger ledger;
    struct sql_staged *staged; /* NULL: nothing is staged */
    struct sql_image *image;
};

/* A state that later commands do not change. Any thread may save and free it. */
struct sql_frozen {
    struct sql_ledger ledger;
    struct sql_staged *staged;
    struct sql_view view;
};

enum sql_contents { SQL_CONTENTS_ALL, SQL_CONTENTS_CHECKSUMS };

/* Writes or reads exactly `size` bytes. */
struct sql_stream {
    int (*transfer)(void *context, uint8_t *bytes, size_t size);
    void *context;
};

/* Stores the changes of a command that sql_rules_apply has accepted. After a failure for lack of room it can be called
 * again; after any other, the state must be replaced. *progress grows while staged changes are written. */
int sql_state_store(struct sql_state *state, const struct sql_command *command, _Atomic uint64_t *progress);

/* Clears what the state no longer needs, once its ledger shows that command. The file had `old_bytes` before it. */
int sql_state_trim(struct sql_state *state, uint64_t old_bytes);

void sql_state_open_view(const struct sql_state *state, struct sql_view *view);

uint64_t sql_state_digest(const struct sql_state *state);

/* Fills a state that has only its directory and a new image. ENOTSUP: the format is newer. */
int sql_state_load(struct sql_state *state, enum sql_contents contents, struct sql_stream stream);

/* The beginning of a saved state. */
struct sql_peek {
    struct sql_ledger ledger;
    uint8_t staged[SQL_CHANGE_BYTES_MAX]; /* has the first staged change */
    size_t staged_bytes;
    uint8_t first[SQL_BLOCK_BYTES]; /* the file's first block; all zeros if the file is empty */
};

int sql_state_peek(struct sql_stream stream, struct sql_peek *peek);

void sql_state_clear(struct sql_state *state);

void sql_state_freeze(const struct sql_state *state, struct sql_frozen *frozen);
int sql_frozen_save(struct sql_frozen *frozen, enum sql_contents contents, struct sql_stream stream);
void sql_frozen_free(struct sql_frozen *frozen);

#endif
