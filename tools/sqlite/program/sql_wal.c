#include "sql_wal.h"

#include <endian.h>
#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define MAGIC          0x377f0682u /* plus 1 if checksums read words as big-endian */
#define PAGE_BYTES_MIN 512u
#define PAGE_BYTES_MAX 65536u

/* All fields are big-endian. */
struct wal_header {
    uint32_t magic;
    uint32_t format;
    uint32_t page_bytes;
    uint32_t sequence;
    uint32_t salt[2];
    uint32_t checksum[2];
};

struct wal_frame {
    uint32_t page;
    uint32_t page_count; /* after a commit; 0: this frame ends none */
    uint32_t salt[2];    /* another one than the header's: the frame is left from an earlier use of the file */
    uint32_t checksum[2];
    uint32_t words[PAGE_BYTES_MAX / 4];
};

/* In the machine's byte order. */
struct index_header {
    uint32_t other[4];
    uint32_t committed_frames;
    uint32_t page_count;
    uint32_t checksum[2];
    uint32_t salt[2]; /* as in the WAL file */
    uint32_t own_checksum[2];
};

/* The beginning of the `-shm` file. */
struct wal_index {
    struct index_header header;
    struct index_header copy;
    uint32_t checkpointed_frames;
};

struct frame_counts {
    uint32_t readable; /* up to the last commit before any damage */
    uint32_t hidden;   /* commits after the first frame that is not intact */
    bool is_continued; /* the next frame's checksum continues one of those, so it was published */
};

static void add_words(const struct wal_header *header, const void *bytes, size_t size, uint32_t sum[2])
{
    for (size_t i = 0; i < size / 4; i++) {
        uint32_t word;
        memcpy(&word, (const uint8_t *)bytes + 4 * i, sizeof word);
        sum[i % 2] += (be32toh(header->magic) == MAGIC ? le32toh(word) : be32toh(word)) + sum[1 - i % 2];
    }
}

static bool is_checksum(const uint32_t stored[2], const uint32_t sum[2])
{
    return be32toh(stored[0]) == sum[0] && be32toh(stored[1]) == sum[1];
}

static bool is_intact(const struct wal_header *header)
{
    const uint32_t page_bytes = be32toh(header->page_bytes);
    uint32_t sum[2] = {0, 0};
    add_words(header, header, sizeof *header - sizeof header->checksum, sum);
    return be32toh(header->magic) / 2 == MAGIC / 2 && page_bytes >= PAGE_BYTES_MIN && page_bytes <= PAGE_BYTES_MAX &&
           is_checksum(header->checksum, sum);
}

static struct frame_counts count_frames(FILE *file, const struct wal_header *header)
{
    static struct wal_frame frame;
    const uint32_t page_bytes = be32toh(header->page_bytes);
    struct frame_counts counts = {.readable = 0};
    bool has_ended = false;
    bool follows_hidden = false;

    memcpy(frame.checksum, header->checksum, sizeof frame.checksum);
    for (uint32_t number = 1;; number++) {
        uint32_t sum[2] = {be32toh(frame.checksum[0]), be32toh(frame.checksum[1])};
        if (fread(&frame, sizeof frame - sizeof frame.words + page_bytes, 1, file) != 1) {
            return counts;
        }
        add_words(header, &frame, sizeof frame.page + sizeof frame.page_count, sum);
        add_words(header, frame.words, page_bytes, sum);
        const bool is_current = memcmp(frame.salt, header->salt, sizeof frame.salt) == 0;
        const bool continues = is_current && is_checksum(frame.checksum, sum);
        counts.is_continued = counts.is_continued || (follows_hidden && continues);
        follows_hidden = has_ended && is_current && frame.page_count != 0;
        counts.hidden += follows_hidden;
        has_ended = has_ended || !continues;
        if (!has_ended && frame.page_count != 0) {
            counts.readable = number;
        }
    }
}

/* An index that is missing or half written is returned as all zeros. */
static struct wal_index read_index(const char *path)
{
    struct wal_index index;
    FILE *file = fopen(path, "rbe");
    const bool is_read = file != NULL && fread(&index, sizeof index, 1, file) == 1;
    if (file != NULL) {
        (void)fclose(file);
    }
    return is_read && memcmp(&index.header, &index.copy, sizeof index.copy) == 0
               ? index
               : (struct wal_index){.checkpointed_frames = 0};
}

/* A killed writer may leave a commit that it never published, of which later commits overwrite a part. Only the index
 * tells that from damage. */
static enum sql_wal_state judge_frames(FILE *file, const struct wal_header *header, const struct wal_index *index)
{
    const struct frame_counts counts = count_frames(file, header);
    const uint32_t committed = index->header.committed_frames;
    const bool is_indexed =
        memcmp(index->header.salt, header->salt, sizeof header->salt) == 0 && committed >= counts.readable;
    if (is_indexed && committed > counts.readable) {
        return index->checkpointed_frames == committed ? SQL_WAL_SPENT : SQL_WAL_HIDES_COMMITS;
    }
    return counts.is_continued || (!is_indexed && counts.hidden > 0) ? SQL_WAL_HIDES_COMMITS : SQL_WAL_READABLE;
}

/* The index is read first, because a running writer adds to the WAL file before it. */
enum sql_wal_state sql_wal_judge(const char *path, const char *index_path)
{
    struct wal_header header;
    const struct wal_index index = read_index(index_path);
    const bool is_needed = index.header.committed_frames > index.checkpointed_frames;
    FILE *file = fopen(path, "rbe");
    if (file == NULL) {
        return errno == ENOENT && is_needed ? SQL_WAL_HIDES_COMMITS : SQL_WAL_READABLE;
    }

    const enum sql_wal_state state = fread(&header, sizeof header, 1, file) == 1 && is_intact(&header)
                                         ? judge_frames(file, &header, &index)
                                     : is_needed || getc(file) != EOF ? SQL_WAL_HIDES_COMMITS
                                                                      : SQL_WAL_READABLE;
    (void)fclose(file);
    return state;
}
