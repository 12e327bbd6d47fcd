/* Makes the directory of an initial member, whose log begins with the list of members, the same in each of their logs;
 * or of a node that joins later, whose log is empty, so that the leader fills it. */
#include "node_format.h"

#include "lineage.h"
#include <stdio.h>
#include <string.h>

static enum dgraft_status check_name(const char *cluster, struct dgraft_why *why)
{
    size_t length = strlen(cluster);
    struct dgraft_identity identity;
    if (length == 0 || length >= sizeof identity.cluster_name) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "a cluster's name has 1 to %zu characters, this one has %zu",
                              sizeof identity.cluster_name - 1, length);
    }

    for (size_t i = 0; i < length; i++) {
        if (cluster[i] <= ' ' || cluster[i] > '~') {
            return dgraft_why_set(
                why, DGRAFT_STATUS_CONFIG,
                "a cluster's name has printable ASCII characters without spaces; character %zu is not", i + 1);
        }
    }
    return DGRAFT_OK;
}

static enum dgraft_status draw_disk_id(const struct node_system *system, uint64_t *disk_id, struct dgraft_why *why)
{
    if (!system->draw(system->context, disk_id)) {
        return dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED, "the system has no randomness to draw a disk id from");
    }
    *disk_id |= 1; /* 0 means unknown */
    return DGRAFT_OK;
}

/* Makes the identity of a node in an existing cluster. */
static enum dgraft_status make_identity(const struct format_target *target, uint64_t number,
                                        struct dgraft_identity *identity, struct dgraft_why *why)
{
    const char *cluster = target->cluster;
    *identity = (struct dgraft_identity){.node = target->id, .cluster = number};
    enum dgraft_status status = check_name(cluster, why);
    if (status == DGRAFT_OK && (number == 0 || !dgraft_node_id_valid(target->id))) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "a node's id is 1 to %u, and a cluster's number is not 0",
                             DGRAFT_NODE_ID_MAX);
        status = DGRAFT_STATUS_CONFIG;
    }
    if (status == DGRAFT_OK) {
        status = draw_disk_id(target->system, &identity->store, why);
    }
    if (status == DGRAFT_OK) {
        memcpy(identity->cluster_name, cluster, strlen(cluster));
    }
    return status;
}

enum dgraft_status dgraft_format_joiner(const struct format_target *target, uint64_t number, struct dgraft_why *why)
{
    struct dgraft_identity identity;
    const enum dgraft_status status = make_identity(target, number, &identity, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    return dgraft_storage_format(target->system->fs, target->directory, &identity, NULL, 0, why);
}

enum dgraft_status dgraft_format_replacement(const struct format_target *target, uint64_t number,
                                             struct dgraft_why *why)
{
    struct dgraft_identity identity;
    const enum dgraft_status status = make_identity(target, number, &identity, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    return dgraft_storage_format_replacement(target->system->fs, target->directory, &identity, why);
}

enum dgraft_status dgraft_node_format_joiner(const char *directory, const char *cluster, uint64_t number,
                                             dgraft_node_id id, struct dgraft_why *why)
{
    return dgraft_format_joiner(&(struct format_target){dgraft_system_posix(), directory, cluster, id}, number, why);
}

enum dgraft_status dgraft_node_format_replacement(const char *directory, const char *cluster, uint64_t number,
                                                  dgraft_node_id id, struct dgraft_why *why)
{
    return dgraft_format_replacement(&(struct format_target){dgraft_system_posix(), directory, cluster, id}, number,
                                     why);
}

/* Directories that begin with different states belong to different clusters. */
static uint64_t cluster_number(const char *cluster, const struct dgraft_members *members, uint64_t origin)
{
    uint8_t numbers[16];
    const uint64_t number = dgraft_cluster_id(cluster, members);
    dgraft_put_u64(numbers, number);
    dgraft_put_u64(numbers + 8, origin);
    return origin == 0 ? number : dgraft_snapshot_digest(numbers, sizeof numbers) | 1;
}

enum dgraft_status dgraft_node_format(const char *directory, const char *cluster, dgraft_node_id id,
                                      const char *members_text, struct dgraft_why *why)
{
    struct dgraft_members members;
    return dgraft_format_initial_member(&(struct format_target){dgraft_system_posix(), directory, cluster, id},
                                        members_text, (struct format_origin){.origin = 0}, &members, why);
}

enum dgraft_status dgraft_format_initial_member(const struct format_target *target, const char *members_text,
                                                struct format_origin from, struct dgraft_members *members,
                                                struct dgraft_why *why)
{
    const char *cluster = target->cluster;
    const dgraft_node_id id = target->id;
    struct dgraft_identity identity = {.node = id};
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES + DGRAFT_MEMBERSHIP_BYTES_MAX + 8] = {0};
    uint8_t *payload = bytes + DGRAFT_RECORD_HEADER_BYTES;
    enum dgraft_status status = check_name(cluster, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    (void)dgraft_why_set(why, DGRAFT_OK, "%s", "");
    status = dgraft_members_parse(members_text, members, why->text, sizeof why->text);
    if (status != DGRAFT_OK) {
        return status;
    }
    if (dgraft_members_find(members, id) == NULL) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "node %u is not among the members %s", id, members_text);
    }

    status = draw_disk_id(target->system, &identity.store, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    identity.store = lineage_add(identity.store, from.source);
    identity.cluster = lineage_add(cluster_number(cluster, members, from.origin), from.marks_cluster ? from.source : 0);
    memcpy(identity.cluster_name, cluster, strlen(cluster));
    if (members->count == 1) {
        members->items[0].store = identity.store; /* there is no other node that could record it */
    }

    struct dgraft_record record = {.entry = {.index = 1, .term = 1, .kind = DGRAFT_ENTRY_MEMBERSHIP}};
    record.entry.payload_bytes = (uint32_t)dgraft_membership_encode(members, payload);
    record.entry.checksum = dgraft_crc32c(0, payload, record.entry.payload_bytes);
    dgraft_record_encode_header(&record, bytes);
    struct iovec first = {.iov_base = bytes, .iov_len = dgraft_record_bytes(record.entry.payload_bytes)};
    return dgraft_storage_format(target->system->fs, target->directory, &identity, &first, 1, why);
}
