/* Encodes and decodes the payloads of operators' requests (admin_payload.h). */
#include "admin_payload.h"

#include <stdio.h>
#include <string.h>

uint32_t dgraft_change_payload_encode(const struct change_payload *change, uint8_t *out)
{
    const uint32_t address_bytes = (uint32_t)strlen(change->address);
    uint8_t *tail = out + DGRAFT_ADMIN_CHANGE_HEAD_BYTES + address_bytes;
    dgraft_put_u32(out, change->kind);
    dgraft_put_u32(out + 4, change->member);
    dgraft_put_u64(out + 8, change->disk_id);
    memcpy(out + DGRAFT_ADMIN_CHANGE_HEAD_BYTES, change->address, address_bytes);
    dgraft_put_u32(tail, change->force ? DGRAFT_ADMIN_CHANGE_FORCE << 8 : 0);
    dgraft_put_u32(tail + 4, change->membership_checksum);
    dgraft_put_u64(tail + 8, change->membership);
    return (uint32_t)(tail - out) + DGRAFT_ADMIN_CHANGE_TAIL_BYTES;
}

struct change_payload *dgraft_change_payload_decode(const uint8_t *bytes, size_t size, struct change_payload *out)
{
    if (size < DGRAFT_ADMIN_CHANGE_HEAD_BYTES) {
        return NULL;
    }

    const uint8_t *address = bytes + DGRAFT_ADMIN_CHANGE_HEAD_BYTES;
    const size_t address_bytes = strnlen((const char *)address, size - DGRAFT_ADMIN_CHANGE_HEAD_BYTES);
    const uint8_t *tail = address + address_bytes;
    if (bytes + size - tail != DGRAFT_ADMIN_CHANGE_TAIL_BYTES) {
        return NULL;
    }

    const uint32_t kind = dgraft_get_u32(bytes);
    if (address_bytes >= sizeof out->address || kind < DGRAFT_CHANGE_ADD_LEARNER || kind > DGRAFT_CHANGE_MOVE ||
        (kind == DGRAFT_CHANGE_MOVE && address_bytes == 0)) {
        return NULL;
    }

    *out = (struct change_payload){.kind = (enum dgraft_change_kind)kind,
                                   .member = dgraft_get_u32(bytes + 4),
                                   .disk_id = dgraft_get_u64(bytes + 8)};
    memcpy(out->address, address, address_bytes);
    out->force = dgraft_get_u32(tail) == DGRAFT_ADMIN_CHANGE_FORCE << 8;
    out->membership_checksum = dgraft_get_u32(tail + 4);
    out->membership = dgraft_get_u64(tail + 8);
    return out->membership != 0 && (out->force || dgraft_get_u32(tail) == 0) ? out : NULL;
}

uint32_t dgraft_transfer_payload_encode(const struct transfer_payload *transfer, uint8_t *out)
{
    dgraft_put_u32(out, transfer->target);
    dgraft_put_u32(out + 4, transfer->transfers);
    dgraft_put_u64(out + 8, transfer->term);
    return DGRAFT_ADMIN_TRANSFER_BYTES;
}

struct transfer_payload *dgraft_transfer_payload_decode(const uint8_t *bytes, size_t size, struct transfer_payload *out)
{
    if (size != DGRAFT_ADMIN_TRANSFER_BYTES || dgraft_get_u32(bytes) > DGRAFT_NODE_ID_MAX) {
        return NULL;
    }
    *out = (struct transfer_payload){dgraft_get_u32(bytes), dgraft_get_u32(bytes + 4), dgraft_get_u64(bytes + 8)};
    return out;
}

uint32_t dgraft_upgrade_payload_encode(const struct upgrade_payload *upgrade, uint8_t *out)
{
    dgraft_put_u64(out, upgrade->version);
    dgraft_put_u64(out + 8, upgrade->cluster);
    return DGRAFT_ADMIN_UPGRADE_BYTES;
}

struct upgrade_payload *dgraft_upgrade_payload_decode(const uint8_t *bytes, size_t size, struct upgrade_payload *out)
{
    if (size != DGRAFT_ADMIN_UPGRADE_BYTES || dgraft_get_u32(bytes) == 0 || dgraft_get_u32(bytes + 4) != 0) {
        return NULL;
    }
    *out = (struct upgrade_payload){dgraft_get_u32(bytes), dgraft_get_u64(bytes + 8)};
    return out;
}

bool dgraft_upgrade_obstacle(dgraft_node_id id, uint32_t understands, uint32_t version, char text[DGRAFT_WHY_BYTES])
{
    if (understands == 0) {
        (void)snprintf(text, DGRAFT_WHY_BYTES,
                       "node %u is down: start it with a program that understands version %u, or remove it", id,
                       version);
    } else if (understands < version) {
        (void)snprintf(text, DGRAFT_WHY_BYTES,
                       "node %u understands only version %u: start it with a program that understands version %u", id,
                       understands, version);
    }
    return understands < version;
}

uint32_t dgraft_snapshot_payload_encode(uint64_t disk_id, dgraft_index index, uint8_t *out)
{
    dgraft_put_u64(out, disk_id);
    dgraft_put_u64(out + 8, index);
    return DGRAFT_ADMIN_SNAPSHOT_BYTES;
}
