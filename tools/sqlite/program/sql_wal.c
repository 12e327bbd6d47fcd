#include "sql_wal.h"

#include <endian.h>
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

/* A frame's checksum continues the stored one of the frame before it, so each can be checked by itself. */
static bool hides_commits(FILE *file, const struct wal_header *header)
{
    static struct wal_frame frame;
    const uint32_t page_bytes = be32toh(header->page_bytes);
    uint32_t sum[2] = {0, 0};
    add_words(header, header, sizeof *header - sizeof header->checksum, sum);
    if (be32toh(header->magic) / 2 != MAGIC / 2 || page_bytes < PAGE_BYTES_MIN || page_bytes > PAGE_BYTES_MAX ||
        !is_checksum(header->checksum, sum)) {
        return getc(file) != EOF;
    }
    for (bool has_ended = false; fread(&frame, sizeof frame - sizeof frame.words + page_bytes, 1, file) == 1;) {
        add_words(header, &frame, sizeof frame.page + sizeof frame.page_count, sum);
        add_words(header, frame.words, page_bytes, sum);
        const bool is_intact =
            memcmp(frame.salt, header->salt, sizeof frame.salt) == 0 && is_checksum(frame.checksum, sum);
        if (has_ended && is_intact && frame.page_count != 0) {
            return true;
        }
        has_ended = has_ended || !is_intact;
        sum[0] = be32toh(frame.checksum[0]);
        sum[1] = be32toh(frame.checksum[1]);
    }
    return false;
}

bool sql_wal_hides_commits(const char *path)
{
    struct wal_header header;
    FILE *file = fopen(path, "rbe");
    if (file == NULL) {
        return false;
    }
    const bool hides = fread(&header, sizeof header, 1, file) == 1 && hides_commits(file, &header);
    (void)fclose(file);
    return hides;
}
