/* The database file and its views (sql_image.h). */
#include "sql_image.h"

#include "sql_spool.h"
#include "wire/posix/allocation.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <utlist.h>
#include <xxhash.h>

/* Every commit makes a few copies, so the memory of this many is kept for the next one. */
#define KEPT_COPIES 16u

#define CACHED_BLOCKS 64u

/* The old contents of blocks. They are numbered from 1. */
struct copies {
    struct sql_spool bytes;
    struct sql_map checksums;
    struct sql_map users; /* the number of views; for a free copy, the next free one */
    uint32_t first_free;
    uint32_t count;
    uint32_t in_use;
};

/* The blocks that have changed last. A change needs the old bytes, and most commits change the same few blocks. Readers
 * use the file, so that they find its damage. */
struct cache {
    uint32_t blocks[CACHED_BLOCKS]; /* 1 + the block's number; 0: none */
    uint64_t unwritten_begin;       /* offsets in the file */
    uint64_t unwritten_end;
    uint8_t bytes[CACHED_BLOCKS * SQL_BLOCK_BYTES];
};

struct sql_image {
    int file;
    uint64_t size;
    uint64_t digest;
    struct cache cache;
    pthread_mutex_t lock; /* for the rest, and for the views' copies */
    bool closed;
    struct sql_map checksums;
    struct sql_view *views;
    struct copies copies;
    bool has_header;
    uint64_t header_version;
    uint8_t header[SQL_HEADER_BYTES];
};

struct sql_image *sql_image_open(const char *path, int flags, const char *directory)
{
    struct sql_image *image = calloc(1, sizeof *image);
    if (image == NULL || (image->file = sql_above_stdio(open(path, O_CLOEXEC | flags, 0600))) < 0) {
        free(image);
        return NULL;
    }
    image->size = (uint64_t)lseek(image->file, 0, SEEK_END);
    image->copies.bytes.directory = directory;
    (void)pthread_mutex_init(&image->lock, NULL);
    return image;
}

static void unlock_and_free_unused(struct sql_image *image)
{
    const bool unused = image->closed && image->views == NULL;
    struct copies *copies = &image->copies;
    if (copies->in_use == 0 && (unused || copies->count > KEPT_COPIES)) {
        sql_spool_clear(&copies->bytes);
        sql_map_clear(&copies->checksums);
        sql_map_clear(&copies->users);
        copies->first_free = copies->count = 0;
    }

    (void)pthread_mutex_unlock(&image->lock);
    if (unused) {
        (void)pthread_mutex_destroy(&image->lock);
        (void)close(image->file);
        sql_map_clear(&image->checksums);
        free(image);
    }
}

void sql_image_close(struct sql_image *image)
{
    if (image != NULL) {
        (void)pthread_mutex_lock(&image->lock);
        image->closed = true;
        unlock_and_free_unused(image);
    }
}

/* The copy begins with one user. `old` has the block's bytes; NULL: they are read. */
static int make_copy(struct sql_image *image, uint32_t block, const uint8_t *old, uint32_t *made)
{
    struct copies *copies = &image->copies;
    uint8_t bytes[SQL_BLOCK_BYTES];
    const uint32_t copy = copies->first_free != 0 ? copies->first_free : copies->count + 1;
    const uint32_t next_free = sql_map_get(&copies->users, copy);
    int error = old == NULL ? sql_block_read(image->file, block, bytes) : 0;
    if (error != 0 ||
        (error = sql_spool_write(&copies->bytes, sql_block_offset(copy - 1), old != NULL ? old : bytes,
                                 sizeof bytes)) != 0 ||
        (error = sql_map_set(&copies->checksums, copy, sql_map_get(&image->checksums, block))) != 0 ||
        (error = sql_map_set(&copies->users, copy, 1)) != 0) {
        return error;
    }
    if (copies->first_free == 0) {
        copies->count++;
    }

    copies->first_free = next_free;
    copies->in_use++;
    *made = copy;
    return 0;
}

static void release_copy(struct copies *copies, uint32_t copy)
{
    const uint32_t users = sql_map_get(&copies->users, copy) - 1;
    (void)sql_map_set(&copies->users, copy, users > 0 ? users : copies->first_free);
    if (users == 0) {
        copies->first_free = copy;
        copies->in_use--;
    }
}

static int use_copy(struct sql_view *view, uint32_t block, uint32_t copy)
{
    struct sql_map *users = &view->image->copies.users;
    const int error = sql_map_set(&view->copies, block, copy);
    return error != 0 ? error : sql_map_set(users, copy, sql_map_get(users, copy) + 1);
}

static bool reads_file(const struct sql_view *view, uint32_t block)
{
    return view->error == 0 && block < sql_block_count(view->size) && sql_map_get(&view->copies, block) == 0;
}

/* A failure concerns only the views. */
static void keep_for_views(struct sql_image *image, uint32_t block, const uint8_t *old)
{
    uint32_t copy = 0;
    for (struct sql_view *view = image->views; view != NULL; view = view->next) {
        if (!reads_file(view, block)) {
            continue;
        }
        view->error = copy == 0 ? make_copy(image, block, old, &copy) : 0;
        if (view->error == 0) {
            view->error = use_copy(view, block, copy);
        }
    }

    if (copy != 0) {
        release_copy(&image->copies, copy);
    }
}

static uint64_t hash_of(uint32_t block, uint32_t checksum)
{
    return checksum != 0 ? XXH3_64bits_withSeed("", 0, (uint64_t)block << 32 | checksum) : 0;
}

/* From here on, no open view reads the block in the file. */
static int begin_change(struct sql_image *image, uint32_t block, const uint8_t *old, uint32_t checksum)
{
    (void)pthread_mutex_lock(&image->lock);
    keep_for_views(image, block, old);
    const uint64_t difference = hash_of(block, checksum) - hash_of(block, sql_map_get(&image->checksums, block));
    const int error = sql_map_set(&image->checksums, block, checksum);
    if (error == 0) {
        image->digest += difference;
    }
    (void)pthread_mutex_unlock(&image->lock);
    return error;
}

int sql_image_expect(struct sql_image *image, uint32_t block, uint32_t checksum)
{
    return begin_change(image, block, NULL, checksum);
}

static void empty_cache(struct cache *cache)
{
    memset(cache->blocks, 0, sizeof cache->blocks);
}

int sql_image_flush(struct sql_image *image)
{
    struct cache *cache = &image->cache;
    const uint64_t begin = cache->unwritten_begin;
    const uint64_t end = cache->unwritten_end;
    const int error =
        sql_write_at(image->file, begin, cache->bytes + begin % sizeof cache->bytes, dgraft_size_or_max(end - begin));
    image->size = dgraft_max(image->size, end);
    cache->unwritten_begin = cache->unwritten_end = 0;
    if (error != 0) {
        empty_cache(cache);
    }
    return error;
}

/* A new file's header is synced before anything else is written. So a file with data has a header of zeros only if it is
 * damaged, and not after a power failure. */
static int sync_header(const struct sql_image *image)
{
    const int error = sql_write_at(image->file, 0, image->cache.bytes, SQL_HEADER_BYTES);
    return error != 0 || fdatasync(image->file) == 0 ? error : errno;
}

/* The lines that do not change are not checked here: after a crash they may be ahead of the commands. */
int sql_image_add(struct sql_image *image, const struct sql_change *change)
{
    struct cache *cache = &image->cache;
    const uint32_t slot = change->block % CACHED_BLOCKS;
    const uint64_t offset = sql_block_offset(change->block);
    const bool continues = slot != 0 && cache->unwritten_end == offset;
    uint8_t *bytes = cache->bytes + sql_block_offset(slot);
    int error = continues ? 0 : sql_image_flush(image);
    const bool is_cached = cache->blocks[slot] == change->block + 1;
    const bool is_first = change->block == 0 && sql_map_get(&image->checksums, 0) == 0;
    const bool has_old = is_cached || change->lines != UINT64_MAX;

    cache->blocks[slot] = 0;
    if (error == 0 && has_old && !is_cached) {
        error = sql_block_read(image->file, change->block, bytes);
    }
    if (error != 0 || (error = begin_change(image, change->block, has_old ? bytes : NULL, change->checksum)) != 0) {
        return error;
    }

    const uint8_t *line = change->bytes;
    for (uint64_t lines = change->lines; lines != 0; lines &= lines - 1, line += SQL_LINE_BYTES) {
        memcpy(bytes + SQL_LINE_BYTES * (size_t)__builtin_ctzll(lines), line, SQL_LINE_BYTES);
    }

    cache->blocks[slot] = change->block + 1;
    if (!continues) {
        cache->unwritten_begin = offset + SQL_LINE_BYTES * (size_t)__builtin_ctzll(change->lines);
    }

    cache->unwritten_end = offset + SQL_BLOCK_BYTES - SQL_LINE_BYTES * (size_t)__builtin_clzll(change->lines);
    return is_first ? sync_header(image) : 0;
}

int sql_image_change(struct sql_image *image, const struct sql_change *change)
{
    const int error = sql_image_add(image, change);
    return error != 0 ? error : sql_image_flush(image);
}

int sql_image_allocate(struct sql_image *image, uint64_t size)
{
    const int error = size > image->size ? sql_allocate(image->file, image->size, size - image->size) : 0;
    if (error != 0) {
        return ftruncate(image->file, (off_t)image->size) == 0 ? error : errno;
    }
    image->size = dgraft_max(image->size, size);
    return 0;
}

/* After a crash the file may have this size already, and the checksums still cover a longer one. */
static int forget_beyond(struct sql_image *image, uint64_t size)
{
    empty_cache(&image->cache);
    for (uint32_t block = (uint32_t)(size / SQL_BLOCK_BYTES); sql_map_find(&image->checksums, &block); block++) {
        const uint32_t checksum = block < sql_block_count(size) ? sql_map_get(&image->checksums, block) : 0;
        const int error = checksum == 0 || size < image->size ? sql_image_expect(image, block, checksum) : 0;
        if (error != 0) {
            return error;
        }
    }
    return 0;
}

int sql_image_resize(struct sql_image *image, uint64_t size)
{
    const int error = forget_beyond(image, size);
    if (error != 0 || (size != image->size && ftruncate(image->file, (off_t)size) != 0)) {
        return error != 0 ? error : errno;
    }
    image->size = size;
    return 0;
}

static int clear_range(int file, uint64_t begin, uint64_t end)
{
    const int error = end - begin > SQL_ZEROS_BYTES ? dgraft_allocation_check(file) : EOPNOTSUPP;
    if (error != 0 && error != EOPNOTSUPP) {
        return error;
    }
    if (error == 0 &&
        fallocate(file, FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE, (off_t)begin, (off_t)(end - begin)) == 0) {
        return 0;
    }
    return sql_write_zeros(file, begin, end);
}

/* forget_beyond keeps no copy of a block whose checksum is 0, that of zeros. But one in 2^32 other blocks has that
 * checksum, too, so look at such a block if a view still reads it. */
static void keep_unless_zeros(struct sql_image *image, uint32_t block)
{
    static const uint8_t zeros[SQL_BLOCK_BYTES];
    uint8_t bytes[SQL_BLOCK_BYTES];

    (void)pthread_mutex_lock(&image->lock);
    const struct sql_view *view = image->views;
    while (view != NULL && !reads_file(view, block)) {
        view = view->next;
    }
    if (view != NULL && sql_map_get(&image->checksums, block) == 0 &&
        (sql_block_read(image->file, block, bytes) != 0 || memcmp(bytes, zeros, sizeof zeros) != 0)) {
        keep_for_views(image, block, NULL);
    }
    (void)pthread_mutex_unlock(&image->lock);
}

/* A file system that copies on write may have no room for the zeros. The file is then cut instead. */
int sql_image_shrink(struct sql_image *image, uint64_t size, uint64_t old_size)
{
    const uint64_t blocks_end = sql_block_offset(sql_block_count(dgraft_max(old_size, size)));
    const uint64_t end = dgraft_min(blocks_end, image->size);
    for (uint32_t block = (uint32_t)(size / SQL_BLOCK_BYTES); block < sql_block_count(end); block++) {
        keep_unless_zeros(image, block);
    }

    int error = forget_beyond(image, size);
    if (error == 0 && end > size) {
        error = clear_range(image->file, size, end);
    }
    return sql_is_full(error) ? sql_image_resize(image, size) : error;
}

uint64_t sql_image_size(const struct sql_image *image)
{
    return image->size;
}

bool sql_image_has_views(struct sql_image *image, const struct sql_view *except)
{
    (void)pthread_mutex_lock(&image->lock);
    const bool has_views = image->views != NULL && (image->views != except || except->next != NULL);
    (void)pthread_mutex_unlock(&image->lock);
    return has_views;
}

uint64_t sql_image_digest(const struct sql_image *image)
{
    return image->digest;
}

void sql_view_open(struct sql_view *view, struct sql_image *image, uint64_t version, uint64_t size)
{
    *view = (struct sql_view){.image = image, .version = version, .size = size};
    (void)pthread_mutex_lock(&image->lock);
    LL_PREPEND(image->views, view);
    (void)pthread_mutex_unlock(&image->lock);
}

int sql_view_share(struct sql_view *view, const struct sql_view *other)
{
    struct sql_image *image = other->image;
    *view = (struct sql_view){.image = image, .version = other->version, .size = other->size};
    (void)pthread_mutex_lock(&image->lock);
    LL_PREPEND(image->views, view);
    int error = other->error;
    for (uint32_t block = 0; error == 0 && sql_map_find(&other->copies, &block); block++) {
        error = use_copy(view, block, sql_map_get(&other->copies, block));
    }
    (void)pthread_mutex_unlock(&image->lock);
    if (error != 0) {
        sql_view_close(view);
    }
    return error;
}

void sql_view_close(struct sql_view *view)
{
    struct sql_image *image = view->image;
    if (image == NULL) {
        return;
    }

    (void)pthread_mutex_lock(&image->lock);
    LL_DELETE(image->views, view);
    for (uint32_t block = 0; sql_map_find(&view->copies, &block); block++) {
        release_copy(&image->copies, sql_map_get(&view->copies, block));
    }
    unlock_and_free_unused(image);
    sql_map_clear(&view->copies);
    view->image = NULL;
}

static uint32_t checksum_of(const struct sql_view *view, uint32_t block)
{
    const uint32_t copy = sql_map_get(&view->copies, block);
    return copy != 0 ? sql_map_get(&view->image->copies.checksums, copy) : sql_map_get(&view->image->checksums, block);
}

/* The file is read without the lock. If the block has changed before or meanwhile, there is a copy afterwards. */
int sql_view_read(struct sql_view *view, uint32_t block, uint8_t bytes[SQL_BLOCK_BYTES])
{
    struct sql_image *image = view->image;
    if (image == NULL || block >= sql_block_count(view->size)) {
        memset(bytes, 0, SQL_BLOCK_BYTES);
        return image == NULL ? ESTALE : 0;
    }

    int error = sql_block_read(image->file, block, bytes);
    (void)pthread_mutex_lock(&image->lock);
    const uint32_t copy = sql_map_get(&view->copies, block);
    const uint32_t checksum = checksum_of(view, block);
    if (view->error != 0) {
        error = view->error;
    } else if (copy != 0) {
        error = sql_spool_read(&image->copies.bytes, sql_block_offset(copy - 1), bytes, SQL_BLOCK_BYTES);
    }
    (void)pthread_mutex_unlock(&image->lock);
    return error == 0 && sql_block_checksum(bytes) != checksum ? EBADMSG : error;
}

int sql_view_check(struct sql_view *view)
{
    uint8_t bytes[SQL_BLOCK_BYTES];
    int error = 0;
    for (uint32_t block = 0; error == 0 && block < sql_block_count(view->size); block++) {
        error = sql_view_read(view, block, bytes);
    }
    return error;
}

int sql_view_read_header(struct sql_view *view, uint8_t bytes[SQL_HEADER_BYTES])
{
    struct sql_image *image = view->image;
    uint8_t block[SQL_BLOCK_BYTES];
    (void)pthread_mutex_lock(&image->lock);
    const bool known = image->has_header && image->header_version == view->version;
    memcpy(bytes, image->header, SQL_HEADER_BYTES);
    (void)pthread_mutex_unlock(&image->lock);
    const int error = known ? 0 : sql_view_read(view, 0, block);
    if (!known && error == 0) {
        memcpy(bytes, block, SQL_HEADER_BYTES);
        (void)pthread_mutex_lock(&image->lock);
        memcpy(image->header, block, SQL_HEADER_BYTES);
        image->has_header = true;
        image->header_version = view->version;
        (void)pthread_mutex_unlock(&image->lock);
    }
    return error;
}

int sql_view_checksum(struct sql_view *view, uint32_t block, uint32_t *checksum)
{
    (void)pthread_mutex_lock(&view->image->lock);
    *checksum = checksum_of(view, block);
    const int error = view->error;
    (void)pthread_mutex_unlock(&view->image->lock);
    return error;
}

int sql_view_sync(const struct sql_view *view)
{
    return fdatasync(view->image->file) == 0 ? 0 : errno;
}
