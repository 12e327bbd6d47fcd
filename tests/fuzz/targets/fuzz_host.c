/* The host of docs/examples/core/host. The input gets a right checksum, and is then a packet, and a record at the end of
 * the journal. A packet that is accepted is encoded again as the same bytes. */
#include "docs/examples/core/host/host.h"
#include "docs/examples/core/host/host_bytes.h"
#include "docs/examples/core/host/host_codec.h"

#include <stdlib.h>
#include <string.h>

static uint8_t areas[MEDIUM_AREAS][AREA_BYTES];

static void require(bool holds)
{
    if (!holds) {
        abort();
    }
}

static uint8_t *locate(uint32_t area, size_t offset, size_t size)
{
    require(area < MEDIUM_AREAS && offset <= AREA_BYTES && size <= AREA_BYTES - offset);
    return &areas[area][offset];
}

static bool write_area(void *context, uint32_t area, size_t offset, const void *bytes, size_t size)
{
    (void)context;
    memcpy(locate(area, offset, size), bytes, size);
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
    memcpy(bytes, locate(area, offset, size), size);
    return true;
}

static bool erase_area(void *context, uint32_t area)
{
    (void)context;
    memset(locate(area, 0, AREA_BYTES), 0xff, AREA_BYTES);
    return true;
}

static dgraft_time_ns read_clock(void *context)
{
    (void)context;
    return 1;
}

static void send_packet(void *context, dgraft_node_id to, const uint8_t *bytes, size_t size)
{
    static struct packet packet;
    (void)context, (void)to;
    require(codec_decode(bytes, size, &packet));
}

static void apply_entry(void *context, const struct log_entry *entry)
{
    (void)context;
    require(entry->head.payload_bytes <= COMMAND_BYTES_MAX);
}

static void load_state(void *context, const uint8_t *bytes, size_t size)
{
    (void)context, (void)bytes;
    require(size >= 1 && size <= STATE_BYTES_MAX);
}

static size_t save_state(void *context, uint8_t *bytes)
{
    (void)context;
    bytes[0] = 0;
    return 1;
}

static void decode_packet(const uint8_t *bytes, size_t size)
{
    static struct packet packet;
    uint8_t again[PACKET_BYTES_MAX];
    if (codec_decode(bytes, size, &packet)) {
        require(codec_encode(&packet, again) == size && memcmp(again, bytes, size) == 0);
    }
}

static void run_host(const uint8_t *bytes, size_t size)
{
    static struct host host;
    const struct medium medium = {NULL, write_area, sync_areas, read_area, erase_area};
    const struct host_program program = {
        .now_ns = read_clock, .send = send_packet, .apply = apply_entry, .save = save_state, .load = load_state};
    require(store_format(&host.store, &medium, 1, 7));
    host_start(&host, 1, &program, &medium);
    require(host.failure == NULL);
    host_receive(&host, bytes, size);
    host_poll(&host);
    write_area(NULL, (uint32_t)(host.store.generation % 2), host.store.journal_bytes, bytes, size);
    host_start(&host, 1, &program, &medium);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    decode_packet(data, size);
    if (size < 4 || size > PACKET_BYTES_MAX) {
        return 0;
    }
    uint8_t *mended = malloc(size);
    require(mended != NULL);
    memcpy(mended, data, size);
    pass_checksum(&(struct cursor){.out = mended, .size = size, .at = size - 4});
    decode_packet(mended, size);
    run_host(mended, size);
    free(mended);
    return 0;
}
