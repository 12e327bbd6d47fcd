/* Encodes and decodes the payloads of feed_protocol.h. */
#include "feed_protocol.h"

#define NAME_BYTES 64u

enum { AT_CLUSTER = 24, AT_NODE = 32, AT_GROUP = 36, AT_CLUSTER_NAME = 40, AT_PROGRAM = AT_CLUSTER_NAME + NAME_BYTES };
enum { AT_EARLIEST = AT_PROGRAM + DGRAFT_PROGRAM_NAME_BYTES };

_Static_assert(AT_EARLIEST + FEED_EARLIEST_BYTES == FEED_PRESENT_BYTES, "the earliest entry is the last field");

void dgraft_feed_request_encode(uint32_t kind, const struct feed_request *request, uint8_t *out)
{
    const bool is_log = kind == FEED_LOG;
    dgraft_put_u64(out, request->fingerprint);
    dgraft_put_u64(out + 8, request->after);
    dgraft_put_u64(out + 16, is_log ? request->time_ns : request->due);
    dgraft_put_u32(out + 24, is_log ? request->offset : request->program);
    dgraft_put_u32(out + 28, is_log ? request->size : 0);
    if (request->prefix_bytes > 0) {
        memcpy(out + FEED_REQUEST_BYTES, request->prefix, request->prefix_bytes);
    }
}

bool dgraft_feed_request_decode(uint32_t kind, const uint8_t *bytes, size_t size, struct feed_request *out)
{
    if (size < FEED_REQUEST_BYTES || size > FEED_REQUEST_BYTES + (kind == FEED_LOG ? 0 : DGRAFT_FEED_TOPIC_BYTES_MAX)) {
        return false;
    }

    *out = (struct feed_request){.fingerprint = dgraft_get_u64(bytes), .after = dgraft_get_u64(bytes + 8)};
    if (kind == FEED_LOG) {
        out->time_ns = dgraft_get_u64(bytes + 16);
        out->offset = dgraft_get_u32(bytes + 24);
        out->size = dgraft_get_u32(bytes + 28);
        return out->size >= FEED_PAGE_BYTES_MIN && out->size <= FEED_PAGE_BYTES_MAX;
    }

    out->due = dgraft_get_u64(bytes + 16);
    out->program = dgraft_get_u32(bytes + 24);
    out->prefix = bytes + FEED_REQUEST_BYTES;
    out->prefix_bytes = (uint32_t)(size - FEED_REQUEST_BYTES);
    return dgraft_get_u32(bytes + 28) == 0;
}

size_t dgraft_feed_event_decode(const uint8_t *bytes, size_t size, struct dgraft_feed_event *out)
{
    if (size < FEED_EVENT_HEAD_BYTES) {
        return 0;
    }

    const uint16_t kind = dgraft_get_u16(bytes + 18);
    const size_t topic_size = feed_event_topic_bytes(bytes);
    const size_t data_size = dgraft_get_u32(bytes + 20);
    if (kind < DGRAFT_FEED_EVENT || kind > DGRAFT_FEED_DELETE || topic_size > DGRAFT_FEED_TOPIC_BYTES_MAX ||
        data_size > DGRAFT_FEED_COMMAND_BYTES_MAX || feed_event_bytes(bytes) > size) {
        return 0;
    }

    *out = (struct dgraft_feed_event){.kind = (enum dgraft_feed_kind)kind,
                                      .index = feed_event_index(bytes),
                                      .time_ns = dgraft_get_u64(bytes + 8),
                                      .topic = bytes + FEED_EVENT_HEAD_BYTES,
                                      .data = bytes + FEED_EVENT_HEAD_BYTES + topic_size,
                                      .topic_size = topic_size,
                                      .size = data_size};
    return feed_event_bytes(bytes);
}

void dgraft_feed_present_encode(const struct feed_present *present, uint8_t out[FEED_PRESENT_BYTES])
{
    const struct dgraft_identity *identity = &present->identity;
    memset(out, 0, FEED_PRESENT_BYTES);
    dgraft_put_u64(out, present->term);
    dgraft_put_u64(out + 8, present->log_time_ns);
    dgraft_put_u64(out + 16, present->quiet_until_ns);
    dgraft_put_u64(out + AT_CLUSTER, identity->cluster);
    dgraft_put_u32(out + AT_NODE, identity->node);
    dgraft_put_u32(out + AT_GROUP, identity->group);
    memcpy(out + AT_CLUSTER_NAME, identity->cluster_name, strnlen(identity->cluster_name, NAME_BYTES - 1));
    memcpy(out + AT_PROGRAM, present->program, strnlen(present->program, NAME_BYTES - 1));
    dgraft_put_u64(out + AT_EARLIEST, present->earliest.position.index);
    dgraft_put_u64(out + AT_EARLIEST + 8, present->earliest.position.term);
    dgraft_put_u64(out + AT_EARLIEST + 16, present->earliest.log_time_ns);
}

/* `out` must be all zero. Returns false if the name has no end. */
static bool decode_name(const uint8_t *bytes, char out[NAME_BYTES])
{
    const size_t length = strnlen((const char *)bytes, NAME_BYTES);
    memcpy(out, bytes, length);
    return length < NAME_BYTES;
}

bool dgraft_feed_present_decode(const uint8_t *bytes, size_t size, struct feed_present *out)
{
    if (size != FEED_PRESENT_BYTES && size != AT_EARLIEST) {
        return false;
    }

    *out = (struct feed_present){.term = dgraft_get_u64(bytes),
                                 .log_time_ns = dgraft_get_u64(bytes + 8),
                                 .quiet_until_ns = dgraft_get_u64(bytes + 16),
                                 .identity = {.cluster = dgraft_get_u64(bytes + AT_CLUSTER),
                                              .node = dgraft_get_u32(bytes + AT_NODE),
                                              .group = dgraft_get_u32(bytes + AT_GROUP)}};
    if (size == FEED_PRESENT_BYTES) {
        const uint8_t *at = bytes + AT_EARLIEST;
        out->earliest =
            (struct dgraft_log_point){{dgraft_get_u64(at), dgraft_get_u64(at + 8)}, dgraft_get_u64(at + 16)};
    }
    return out->term != 0 && out->earliest.position.term <= out->term && dgraft_node_set_of(out->identity.node) != 0 &&
           decode_name(bytes + AT_CLUSTER_NAME, out->identity.cluster_name) &&
           decode_name(bytes + AT_PROGRAM, out->program);
}
