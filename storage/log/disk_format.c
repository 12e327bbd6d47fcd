/* Encodes and decodes the blocks and headers of a directory's files (disk_format.h). */
#include "disk_format.h"

#include "wire/posix/min_max.h"

#include <endian.h>
#include <string.h>
#include <xxhash.h>

enum { SEGMENT_USED_BYTES = 152, SNAPSHOT_USED_BYTES = 140, NAME_BYTES = 64 };

static const uint8_t state_magic[4] = {'d', 'g', 's', 't'};
static const uint8_t segment_magic[4] = {'d', 'g', 'l', 'g'};
static const uint8_t snapshot_magic[4] = {'d', 'g', 's', 'n'};

bool dgraft_all_zero(const uint8_t *bytes, size_t size)
{
    return size == 0 || (bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0);
}

bool dgraft_identity_equal(const struct dgraft_identity *a, const struct dgraft_identity *b)
{
    return a->cluster == b->cluster && a->store == b->store && a->node == b->node && a->group == b->group &&
           memcmp(a->cluster_name, b->cluster_name, sizeof a->cluster_name) == 0;
}

/* Returns the checksum of a block: over all of it, with the eight bytes of the checksum counted as zero. */
static uint64_t block_checksum(const uint8_t bytes[DGRAFT_BLOCK_BYTES])
{
    uint8_t copy[DGRAFT_BLOCK_BYTES];
    memcpy(copy, bytes, sizeof copy);
    memset(copy + 8, 0, 8);
    return XXH3_64bits(copy, sizeof copy);
}

static void block_finish(const uint8_t magic[4], uint16_t version, uint8_t out[DGRAFT_BLOCK_BYTES])
{
    memcpy(out, magic, 4);
    dgraft_put_u16(out + 4, version);
    dgraft_put_u64(out + 8, block_checksum(out));
}

/* Checks a block. Its first 16 bytes mean the same in every version, so that a newer block can be told from a damaged
 * one. */
static enum dgraft_refusal block_check(const uint8_t *bytes, size_t size, const uint8_t magic[4], uint16_t version,
                                       size_t used)
{
    if (size < DGRAFT_BLOCK_BYTES) {
        return dgraft_all_zero(bytes, size) ? DGRAFT_REFUSAL_EMPTY : DGRAFT_REFUSAL_SHORT;
    }
    if (memcmp(bytes, magic, 4) != 0) {
        return dgraft_all_zero(bytes, DGRAFT_BLOCK_BYTES) ? DGRAFT_REFUSAL_EMPTY : DGRAFT_REFUSAL_MAGIC;
    }
    if (dgraft_get_u64(bytes + 8) != block_checksum(bytes)) {
        return DGRAFT_REFUSAL_CHECKSUM;
    }
    if (dgraft_get_u16(bytes + 4) != version) {
        return DGRAFT_REFUSAL_VERSION;
    }
    if (dgraft_get_u16(bytes + 6) != 0 || !dgraft_all_zero(bytes + used, DGRAFT_BLOCK_BYTES - used)) {
        return DGRAFT_REFUSAL_PADDING;
    }
    return DGRAFT_ACCEPT;
}

static void put_name(uint8_t *at, const struct dgraft_identity *identity)
{
    memcpy(at, identity->cluster_name, NAME_BYTES);
    at[NAME_BYTES - 1] = 0;
}

static bool get_name(const uint8_t *at, struct dgraft_identity *identity)
{
    memcpy(identity->cluster_name, at, NAME_BYTES);
    const uint8_t *end = memchr(at, 0, NAME_BYTES);
    return end != NULL && dgraft_all_zero(end, (size_t)(at + NAME_BYTES - end));
}

uint32_t dgraft_slot_of_version(uint64_t version)
{
    return (version & 1u) != 0 ? 0 : 2;
}

/* How many bytes of a slot may be used, by the version of its format. */
static const size_t slot_used_bytes[DGRAFT_STATE_VERSION + 1] = {0, 128, 160, 176, 176, 184, 188};

/* Returns the oldest version of the format that can hold a slot's values. */
static uint16_t slot_format(const struct dgraft_state_slot *slot)
{
    if (slot->may_be_ahead) {
        return 6;
    }
    if (slot->inherited != 0) {
        return 5;
    }
    if (slot->upgraded) {
        return 4;
    }
    if (slot->joined || slot->birth != 0) {
        return 3;
    }
    return slot->batch != 0 || slot->floor.index != 0 || slot->successor != 0 ? 2 : 1;
}

void dgraft_slot_encode(const struct dgraft_state_slot *slot, uint8_t out[DGRAFT_BLOCK_BYTES])
{
    memset(out, 0, DGRAFT_BLOCK_BYTES);
    dgraft_put_u64(out + 16, slot->version);
    dgraft_put_u64(out + 24, slot->term);
    dgraft_put_u32(out + 32, slot->vote);
    dgraft_put_u32(out + 36, slot->generation);
    dgraft_put_u64(out + 40, slot->identity.cluster);
    dgraft_put_u64(out + 48, slot->identity.store);
    dgraft_put_u32(out + 56, slot->identity.node);
    dgraft_put_u32(out + 60, slot->identity.group);
    put_name(out + 64, &slot->identity);
    dgraft_put_u64(out + 128, slot->batch);
    dgraft_put_u64(out + 136, slot->floor.index);
    dgraft_put_u64(out + 144, slot->floor.term);
    dgraft_put_u64(out + 152, slot->successor);
    dgraft_put_u32(out + 160, slot->joined ? 1 : 0);
    dgraft_put_u32(out + 164, slot->upgraded ? 1 : 0);
    dgraft_put_u64(out + 168, slot->birth);
    dgraft_put_u64(out + 176, slot->inherited);
    dgraft_put_u32(out + 184, slot->may_be_ahead ? 1 : 0);
    block_finish(state_magic, slot_format(slot), out);
}

void dgraft_slot_decode(const uint8_t *bytes, size_t size, uint32_t number, struct dgraft_state_slot *out)
{
    memset(out, 0, sizeof *out);
    out->slot = number;
    out->offset = (uint64_t)number * DGRAFT_BLOCK_BYTES;
    uint16_t format = DGRAFT_STATE_VERSION;
    out->refusal = block_check(bytes, size, state_magic, format, slot_used_bytes[format]);
    while (out->refusal == DGRAFT_REFUSAL_VERSION && format > 1 && dgraft_get_u16(bytes + 4) < format) {
        format--;
        out->refusal = block_check(bytes, size, state_magic, format, slot_used_bytes[format]);
    }

    if (out->refusal != DGRAFT_ACCEPT) {
        return;
    }

    out->version = dgraft_get_u64(bytes + 16);
    out->term = dgraft_get_u64(bytes + 24);
    out->vote = dgraft_get_u32(bytes + 32);
    out->generation = dgraft_get_u32(bytes + 36);
    out->identity.cluster = dgraft_get_u64(bytes + 40);
    out->identity.store = dgraft_get_u64(bytes + 48);
    out->identity.node = dgraft_get_u32(bytes + 56);
    out->identity.group = dgraft_get_u32(bytes + 60);
    out->batch = dgraft_get_u64(bytes + 128);
    out->floor = (struct dgraft_position){dgraft_get_u64(bytes + 136), dgraft_get_u64(bytes + 144)};
    out->successor = dgraft_get_u64(bytes + 152);
    const uint32_t joined = dgraft_get_u32(bytes + 160);
    out->joined = joined == 1;
    out->birth = dgraft_get_u64(bytes + 168);
    out->inherited = dgraft_get_u64(bytes + 176);
    out->may_be_ahead = dgraft_get_u32(bytes + 184) == 1;
    out->upgraded = dgraft_get_u32(bytes + 164) == 1;
    const bool named = get_name(bytes + 64, &out->identity);
    if (!named || out->version == 0 || out->version > INT64_MAX ||
        dgraft_slot_of_version(out->version) != (number & ~1u) || out->vote > DGRAFT_NODE_ID_MAX ||
        !dgraft_node_id_valid(out->identity.node) || out->batch > INT64_MAX || joined > 1 ||
        dgraft_get_u32(bytes + 164) > 1 || slot_format(out) != format ||
        (out->successor != 0 && out->generation == 0) || (out->floor.index == 0 && out->floor.term != 0) ||
        out->floor.index > INT64_MAX || out->inherited > INT64_MAX) {
        out->refusal = DGRAFT_REFUSAL_FIELD;
    }
}

void dgraft_segment_encode(const struct dgraft_segment_header *header, uint8_t out[DGRAFT_BLOCK_BYTES])
{
    memset(out, 0, DGRAFT_BLOCK_BYTES);
    dgraft_put_u64(out + 16, header->sequence);
    dgraft_put_u64(out + 24, header->first_batch);
    dgraft_put_u64(out + 32, header->follows);
    dgraft_put_u64(out + 40, header->first);
    dgraft_put_u32(out + 48, header->chain);
    dgraft_put_u64(out + 56, header->identity.cluster);
    dgraft_put_u64(out + 64, header->identity.store);
    dgraft_put_u32(out + 72, header->identity.node);
    dgraft_put_u32(out + 76, header->identity.group);
    put_name(out + 80, &header->identity);
    dgraft_put_u64(out + 144, header->made_bytes);
    block_finish(segment_magic, (uint16_t)dgraft_max(header->version, 1), out);
}

void dgraft_segment_decode(const uint8_t *bytes, size_t size, struct dgraft_segment_header *out)
{
    memset(out, 0, sizeof *out);
    out->refusal = block_check(bytes, size, segment_magic, DGRAFT_SEGMENT_VERSION, SEGMENT_USED_BYTES);
    if (out->refusal == DGRAFT_REFUSAL_VERSION) {
        out->refusal = block_check(bytes, size, segment_magic, 1, SEGMENT_USED_BYTES);
    }
    if (out->refusal != DGRAFT_ACCEPT) {
        return;
    }

    out->version = dgraft_get_u16(bytes + 4);
    out->sequence = dgraft_get_u64(bytes + 16);
    out->first_batch = dgraft_get_u64(bytes + 24);
    out->follows = dgraft_get_u64(bytes + 32);
    out->first = dgraft_get_u64(bytes + 40);
    out->chain = dgraft_get_u32(bytes + 48);
    out->identity.cluster = dgraft_get_u64(bytes + 56);
    out->identity.store = dgraft_get_u64(bytes + 64);
    out->identity.node = dgraft_get_u32(bytes + 72);
    out->identity.group = dgraft_get_u32(bytes + 76);
    out->made_bytes = dgraft_get_u64(bytes + 144);
    const bool named = get_name(bytes + 80, &out->identity);
    if (!named || out->made_bytes > INT64_MAX || out->sequence == 0 || out->sequence > DGRAFT_SEQUENCE_MAX ||
        out->first_batch > INT64_MAX || out->first_batch <= out->follows || (out->follows == 0 && out->chain != 0) ||
        dgraft_get_u32(bytes + 52) != 0) {
        out->refusal = DGRAFT_REFUSAL_FIELD;
    }
}

void dgraft_snapshot_encode(const struct dgraft_snapshot_header *header, uint8_t out[DGRAFT_BLOCK_BYTES])
{
    memset(out, 0, DGRAFT_BLOCK_BYTES);
    dgraft_put_u64(out + 16, header->snapshot.position.index);
    dgraft_put_u64(out + 24, header->snapshot.position.term);
    dgraft_put_u64(out + 32, header->snapshot.size);
    dgraft_put_u64(out + 40, header->snapshot.digest);
    dgraft_put_u64(out + 48, header->identity.cluster);
    dgraft_put_u64(out + 56, header->identity.store);
    dgraft_put_u32(out + 64, header->identity.node);
    dgraft_put_u32(out + 68, header->identity.group);
    put_name(out + 72, &header->identity);
    dgraft_put_u32(out + 136, header->chunk_bytes);
    block_finish(snapshot_magic, DGRAFT_SNAPSHOT_VERSION, out);
}

void dgraft_snapshot_decode(const uint8_t *bytes, size_t size, struct dgraft_snapshot_header *out)
{
    memset(out, 0, sizeof *out);
    out->refusal = block_check(bytes, size, snapshot_magic, DGRAFT_SNAPSHOT_VERSION, SNAPSHOT_USED_BYTES);
    if (out->refusal != DGRAFT_ACCEPT) {
        return;
    }

    out->snapshot.position.index = dgraft_get_u64(bytes + 16);
    out->snapshot.position.term = dgraft_get_u64(bytes + 24);
    out->snapshot.size = dgraft_get_u64(bytes + 32);
    out->snapshot.digest = dgraft_get_u64(bytes + 40);
    out->identity.cluster = dgraft_get_u64(bytes + 48);
    out->identity.store = dgraft_get_u64(bytes + 56);
    out->identity.node = dgraft_get_u32(bytes + 64);
    out->identity.group = dgraft_get_u32(bytes + 68);
    out->chunk_bytes = dgraft_get_u32(bytes + 136);
    const bool named = get_name(bytes + 72, &out->identity);
    if (!named || out->snapshot.position.index == 0 || out->snapshot.position.index > INT64_MAX ||
        out->snapshot.position.term == 0 || out->snapshot.position.term > INT64_MAX || out->snapshot.size == 0 ||
        out->snapshot.size > INT64_MAX - DGRAFT_BLOCK_BYTES || out->chunk_bytes == 0) {
        out->refusal = DGRAFT_REFUSAL_FIELD;
    }
}

static uint32_t batch_checksum(const uint8_t bytes[DGRAFT_BATCH_HEADER_BYTES], const struct dgraft_place *place)
{
    const uint64_t where[3] = {htole64(place->store), htole64(place->sequence), htole64(place->offset)};
    uint8_t covered[sizeof where + DGRAFT_BATCH_HEADER_BYTES - 8]; /* one checksum is faster than two */
    memcpy(covered, where, sizeof where);
    memcpy(covered + sizeof where, bytes + BATCH_AT_LENGTH, DGRAFT_BATCH_HEADER_BYTES - 8);
    return dgraft_crc32c(0, covered, sizeof covered);
}

/* A CRC is linear, and the id comes first. So running the CRC backwards over all covered bits turns the difference of
 * two checksums into the id's low 32 bits. */
uint64_t dgraft_batch_solve_store(const uint8_t bytes[DGRAFT_BATCH_HEADER_BYTES], uint64_t sequence, uint64_t offset)
{
    const uint32_t polynomial = UINT32_C(0x82f63b78); /* of CRC-32C, reflected */
    const struct dgraft_place place = {0, sequence, offset};
    uint32_t bits = batch_checksum(bytes, &place) ^ dgraft_get_u32(bytes + BATCH_AT_CHECKSUM);

    for (size_t i = 0; i < 8 * (sizeof place + DGRAFT_BATCH_HEADER_BYTES - BATCH_AT_LENGTH); i++) {
        bits = bits >> 31 != 0 ? (bits ^ polynomial) << 1 | 1 : bits << 1;
    }
    return bits;
}

void dgraft_batch_encode(struct dgraft_batch *batch, const struct dgraft_place *place,
                         uint8_t out[DGRAFT_BATCH_HEADER_BYTES])
{
    memset(out, 0, DGRAFT_BATCH_HEADER_BYTES);
    dgraft_put_u32(out, DGRAFT_BATCH_MAGIC);
    dgraft_put_u64(out + BATCH_AT_LENGTH, batch->length);
    dgraft_put_u64(out + BATCH_AT_NUMBER, batch->number);
    dgraft_put_u32(out + BATCH_AT_PREVIOUS, batch->previous);
    dgraft_put_u32(out + BATCH_AT_RECORDS_CHECKSUM, batch->records_checksum);
    dgraft_put_u64(out + BATCH_AT_KEEP, batch->keep);
    dgraft_put_u64(out + BATCH_AT_FIRST, batch->first);
    dgraft_put_u32(out + BATCH_AT_COUNT, batch->count);
    dgraft_put_u32(out + BATCH_AT_KIND, batch->restart ? 1 : batch->mends ? 2 : 0);
    dgraft_put_u64(out + BATCH_AT_FLOOR, batch->floor.index);
    dgraft_put_u64(out + BATCH_AT_FLOOR_TERM, batch->floor.term);
    dgraft_put_u64(out + BATCH_AT_COMMIT, batch->commit);
    dgraft_put_u64(out + BATCH_AT_MEMBERSHIP, batch->membership);
    dgraft_put_u64(out + BATCH_AT_WALL_CLOCK, batch->wall_clock_ns);
    dgraft_put_u64(out + BATCH_AT_SAVES, batch->saves);
    dgraft_put_u64(out + BATCH_AT_TERM, batch->term);
    dgraft_put_u64(out + BATCH_AT_RECORDS_HASH, batch->records_hash);
    batch->checksum = batch_checksum(out, place);
    dgraft_put_u32(out + BATCH_AT_CHECKSUM, batch->checksum);
}

bool dgraft_batch_begins(const uint8_t bytes[DGRAFT_BATCH_HEADER_BYTES])
{
    return dgraft_get_u32(bytes) == DGRAFT_BATCH_MAGIC;
}

enum dgraft_refusal dgraft_batch_decode(const uint8_t bytes[DGRAFT_BATCH_HEADER_BYTES],
                                        const struct dgraft_place *place, struct dgraft_batch *out)
{
    enum dgraft_refusal refusal = DGRAFT_ACCEPT;
    if (!dgraft_batch_begins(bytes)) {
        refusal = dgraft_all_zero(bytes, DGRAFT_BATCH_HEADER_BYTES) ? DGRAFT_REFUSAL_EMPTY : DGRAFT_REFUSAL_MAGIC;
    } else if (dgraft_get_u32(bytes + BATCH_AT_CHECKSUM) != batch_checksum(bytes, place)) {
        refusal = DGRAFT_REFUSAL_CHECKSUM;
    }
    if (refusal != DGRAFT_ACCEPT) {
        memset(out, 0, sizeof *out);
        out->offset = place->offset;
        out->checksum = refusal == DGRAFT_REFUSAL_CHECKSUM ? dgraft_get_u32(bytes + BATCH_AT_CHECKSUM) : 0;
        return refusal;
    }

    /* Every field is set one by one: clearing the struct first would take as long as everything else here. */
    out->offset = place->offset;
    out->refusal = DGRAFT_ACCEPT;
    out->checksum = dgraft_get_u32(bytes + BATCH_AT_CHECKSUM);
    out->length = dgraft_get_u64(bytes + BATCH_AT_LENGTH);
    out->number = dgraft_get_u64(bytes + BATCH_AT_NUMBER);
    out->previous = dgraft_get_u32(bytes + BATCH_AT_PREVIOUS);
    out->records_checksum = dgraft_get_u32(bytes + BATCH_AT_RECORDS_CHECKSUM);
    out->keep = dgraft_get_u64(bytes + BATCH_AT_KEEP);
    out->first = dgraft_get_u64(bytes + BATCH_AT_FIRST);
    out->count = dgraft_get_u32(bytes + BATCH_AT_COUNT);
    out->floor.index = dgraft_get_u64(bytes + BATCH_AT_FLOOR);
    out->floor.term = dgraft_get_u64(bytes + BATCH_AT_FLOOR_TERM);
    out->commit = dgraft_get_u64(bytes + BATCH_AT_COMMIT);
    out->membership = dgraft_get_u64(bytes + BATCH_AT_MEMBERSHIP);
    out->wall_clock_ns = dgraft_get_u64(bytes + BATCH_AT_WALL_CLOCK);
    out->saves = dgraft_get_u64(bytes + BATCH_AT_SAVES);
    out->term = dgraft_get_u64(bytes + BATCH_AT_TERM);
    out->restart = dgraft_get_u32(bytes + BATCH_AT_KIND) == 1;
    out->mends = dgraft_get_u32(bytes + BATCH_AT_KIND) == 2;
    out->records_hash = dgraft_get_u64(bytes + BATCH_AT_RECORDS_HASH);
    const bool padded = dgraft_get_u64(bytes + BATCH_AT_PADDING) == 0;
    return dgraft_get_u32(bytes + BATCH_AT_KIND) <= 2 && padded ? DGRAFT_ACCEPT : DGRAFT_REFUSAL_VERSION;
}
