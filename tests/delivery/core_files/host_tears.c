/* The example host does not take other bytes for its own if the user's rows end with their own CRC-32C. */
#include "host_bytes.h"
#include "host_store.h"

#include <assert.h>
#include <string.h>

enum { ROW_BYTES = 32 };

static uint8_t areas[MEDIUM_AREAS][AREA_BYTES];

static bool write_area(void *context, uint32_t area, size_t offset, const void *bytes, size_t size)
{
    (void)context;
    memcpy(&areas[area][offset], bytes, size);
    return true;
}

static bool sync_areas(void *context)
{
    (void)context;
    return true;
}

static bool read_area(void *context, uint32_t area, size_t offset, void *bytes, size_t size)
{
    (void)context;
    memcpy(bytes, &areas[area][offset], size);
    return true;
}

static bool erase_area(void *context, uint32_t area)
{
    (void)context;
    memset(areas[area], 0, AREA_BYTES);
    return true;
}

/* The row ends with its CRC without the inversions, so it adds as little to a CRC around it as zeros do. */
static void make_row(uint8_t row[ROW_BYTES], uint8_t letter)
{
    static const uint8_t zeros[ROW_BYTES - 4];
    memset(row, letter, sizeof zeros);
    const uint32_t crc = checksum_of(row, sizeof zeros) ^ checksum_of(zeros, sizeof zeros);
    pass_number(&(struct cursor){.out = row + sizeof zeros, .size = 4}, crc, UINT32_MAX);
}

/* Returns the last index after a crash that loses the first `lost_bytes` of an unsynced command. */
static dgraft_index tear_command(size_t lost_bytes)
{
    static struct store store;
    const struct medium medium = {NULL, write_area, sync_areas, read_area, erase_area};
    struct log_entry entry = {
        .head = {.index = 2, .term = 1, .kind = DGRAFT_ENTRY_COMMAND, .payload_bytes = ROW_BYTES}};
    make_row(entry.payload.command, 'a');
    assert(store_format(&store, &medium, 1, 7) && store_write(&store, 1, 0, 1, &entry));

    uint8_t *at = areas[store.generation % 2];
    while (memcmp(at, entry.payload.command, ROW_BYTES) != 0) {
        at++;
    }
    memset(at, 0, lost_bytes);

    assert(store_open(&store, &medium));
    return store.last;
}

int main(void)
{
    assert(tear_command(0) == 2);
    assert(tear_command(ROW_BYTES) == 1);

    uint8_t one[ROW_BYTES];
    uint8_t other[ROW_BYTES];
    make_row(one, 'a');
    make_row(other, 'b');
    assert(checksum_of(one, ROW_BYTES) == checksum_of(other, ROW_BYTES));
    assert(!has_digest(other, ROW_BYTES, digest_of(one, ROW_BYTES)));
    assert(has_digest(one, ROW_BYTES, digest_of(one, ROW_BYTES)));
    assert(has_digest(one, ROW_BYTES, checksum_of(one, ROW_BYTES)));
    return 0;
}
