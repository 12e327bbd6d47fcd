/* A member's copy of the database file, with the checksum of each block.
 *
 * A view reads the file as it was when the view was opened: before a block is changed, one copy of it is kept for all
 * views that need it. Any thread may open, read and close its own view at any time, but not open one while blocks that it
 * covers change. All other calls for one image must come one at a time. */
#ifndef SQL_IMAGE_H
#define SQL_IMAGE_H

#include "sql_command.h"
#include "sql_map.h"

#define SQL_HEADER_BYTES 100u /* SQLite's header, at the start of the file */

struct sql_view {
    struct sql_image *image; /* NULL: it is closed */
    uint64_t version;
    uint64_t size;
    struct sql_view *next;
    struct sql_map copies; /* for each block that has changed, the number of its copy */
    int error;             /* a copy could not be kept */
};

/* Opens the file, with the `flags` of open. Its checksums are all 0. `directory` is for temporary files, and is
 * retained. Returns NULL and errno on failure. */
struct sql_image *sql_image_open(const char *path, int flags, const char *directory);

/* The image lasts until its views are closed, too. NULL is ignored. */
void sql_image_close(struct sql_image *image);

/* Sets the checksum of a block that is in the file already. */
int sql_image_expect(struct sql_image *image, uint32_t block, uint32_t checksum);

/* Allocates the file up to this size. After a failure it is as before. */
int sql_image_allocate(struct sql_image *image, uint64_t size);

int sql_image_change(struct sql_image *image, const struct sql_change *change);

/* The same in two steps, so that adjacent changes take one write. Call sql_image_flush after the last sql_image_add,
 * even if that has failed. */
int sql_image_add(struct sql_image *image, const struct sql_change *change);
int sql_image_flush(struct sql_image *image);

/* Gives the file this size, and frees the space beyond it. */
int sql_image_resize(struct sql_image *image, uint64_t size);

/* Zeroes the bytes from `size` to the end of the block that holds `old_size`, and keeps their space. A start after a
 * crash repeats the commits since the checkpoint, perhaps on a full disk, so the file is cut only after a later one. */
int sql_image_shrink(struct sql_image *image, uint64_t size, uint64_t old_size);

/* Returns the file's size, which may exceed the database's. */
uint64_t sql_image_size(const struct sql_image *image);

/* Returns whether any other view than this one is open. */
bool sql_image_has_views(struct sql_image *image, const struct sql_view *except);

/* Returns a hash of the checksums, in constant time. */
uint64_t sql_image_digest(const struct sql_image *image);

void sql_view_open(struct sql_view *view, struct sql_image *image, uint64_t version, uint64_t size);

/* Opens a view of the same version as `other`, also while blocks change. */
int sql_view_share(struct sql_view *view, const struct sql_view *other);

void sql_view_close(struct sql_view *view);

/* Reads and checks a block. Beyond the view's size it is zero. ESTALE: the view is closed. */
int sql_view_read(struct sql_view *view, uint32_t block, uint8_t bytes[SQL_BLOCK_BYTES]);

/* Reads and checks all blocks. */
int sql_view_check(struct sql_view *view);

/* As sql_view_read for the header, which needs no system call while it does not change. */
int sql_view_read_header(struct sql_view *view, uint8_t bytes[SQL_HEADER_BYTES]);

int sql_view_checksum(struct sql_view *view, uint32_t block, uint32_t *checksum);

/* Syncs the file. */
int sql_view_sync(const struct sql_view *view);

#endif
