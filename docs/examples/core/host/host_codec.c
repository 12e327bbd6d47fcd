/* The layout of each message. The core checks what the values mean; the codec checks only sizes and enums. */
#include "host_codec.h"

#include "host_bytes.h"

enum { CODEC_VERSION = 1 };

static void pass_reason(struct cursor *cursor, enum dgraft_refuse_reason *reason)
{
    *reason = (enum dgraft_refuse_reason)pass_number(cursor, *reason, DGRAFT_REFUSE_FULL);
}

static void pass_append(struct cursor *cursor, struct packet *packet)
{
    struct dgraft_append *append = &packet->message.u.append;
    pass_position(cursor, &append->prev);
    pass_u64(cursor, &append->commit);
    pass_u64(cursor, &append->round);
    append->count = pass_number(cursor, append->count, PACKET_ENTRIES_MAX);
    for (uint32_t i = 0; i < append->count; i++) {
        pass_entry(cursor, &packet->entries[i]);
    }
}

static void pass_chunk(struct cursor *cursor, struct packet *packet)
{
    struct dgraft_snapshot_chunk *chunk = &packet->message.u.snapshot_chunk;
    pass_snapshot(cursor, &chunk->snapshot);
    pass_u64(cursor, &chunk->offset);
    pass_u64(cursor, &chunk->round);
    chunk->bytes = pass_number(cursor, chunk->bytes, CHUNK_BYTES_MAX);
    pass_bytes(cursor, packet->chunk, chunk->bytes);
    pass_membership(cursor, &packet->membership);
}

/* Returns false if the type is unknown. */
static bool pass_body(struct cursor *cursor, struct packet *packet)
{
    struct dgraft_message *message = &packet->message;
    switch (message->type) {
    case DGRAFT_MESSAGE_PRE_VOTE_REQUEST:
    case DGRAFT_MESSAGE_VOTE_REQUEST:
        pass_u64(cursor, &message->u.vote_request.term);
        pass_position(cursor, &message->u.vote_request.last);
        message->u.vote_request.transfer = pass_number(cursor, message->u.vote_request.transfer, 1);
        return true;
    case DGRAFT_MESSAGE_PRE_VOTE_GRANT:
    case DGRAFT_MESSAGE_PRE_VOTE_REFUSE:
    case DGRAFT_MESSAGE_VOTE_GRANT:
    case DGRAFT_MESSAGE_VOTE_REFUSE:
        pass_u64(cursor, &message->u.vote_reply.term);
        pass_reason(cursor, &message->u.vote_reply.reason);
        return true;
    case DGRAFT_MESSAGE_APPEND:
        pass_append(cursor, packet);
        return true;
    case DGRAFT_MESSAGE_APPEND_ACK:
        pass_u64(cursor, &message->u.append_ack.match);
        pass_u64(cursor, &message->u.append_ack.round);
        return true;
    case DGRAFT_MESSAGE_APPEND_REFUSE:
        pass_u64(cursor, &message->u.append_refuse.prev);
        pass_position(cursor, &message->u.append_refuse.hint);
        pass_u64(cursor, &message->u.append_refuse.round);
        pass_reason(cursor, &message->u.append_refuse.reason);
        return true;
    case DGRAFT_MESSAGE_TIMEOUT_NOW:
        pass_position(cursor, &message->u.timeout_now.last);
        return true;
    case DGRAFT_MESSAGE_SNAPSHOT_CHUNK:
        pass_chunk(cursor, packet);
        return true;
    case DGRAFT_MESSAGE_SNAPSHOT_ACK:
        pass_snapshot(cursor, &message->u.snapshot_ack.snapshot);
        pass_u64(cursor, &message->u.snapshot_ack.offset);
        pass_u64(cursor, &message->u.snapshot_ack.round);
        return true;
    case DGRAFT_MESSAGE_READ_REQUEST:
        pass_u64(cursor, &message->u.read_request.token);
        return true;
    case DGRAFT_MESSAGE_READ_ANSWER:
        pass_u64(cursor, &message->u.read_answer.token);
        pass_u64(cursor, &message->u.read_answer.index);
        return true;
    case DGRAFT_MESSAGE_FETCH:
    case DGRAFT_MESSAGE_FETCH_ANSWER:
    case DGRAFT_MESSAGE_LEADER_STORED:
        return false; /* only repair and EARLY_COMMIT use these */
    }
    return false;
}

static bool pass_packet(struct cursor *cursor, struct packet *packet)
{
    struct dgraft_message *message = &packet->message;
    if (pass_number(cursor, CODEC_VERSION, UINT32_MAX) != CODEC_VERSION) {
        return false;
    }
    message->type = (enum dgraft_message_type)pass_number(cursor, message->type, DGRAFT_MESSAGE_READ_ANSWER);
    message->from = pass_number(cursor, message->from, DGRAFT_NODE_ID_MAX);
    pass_u64(cursor, &message->term);
    pass_u64(cursor, &message->store);
    if (!pass_body(cursor, packet)) {
        return false;
    }
    pass_checksum(cursor);
    return !cursor->failed;
}

size_t codec_encode(const struct packet *packet, uint8_t bytes[PACKET_BYTES_MAX])
{
    struct packet copy = *packet;
    struct cursor writer = {.out = bytes, .size = PACKET_BYTES_MAX};
    return pass_packet(&writer, &copy) ? writer.at : 0;
}

bool codec_decode(const uint8_t *bytes, size_t size, struct packet *packet)
{
    static const struct packet empty;
    struct cursor reader = {.in = bytes, .size = size};
    *packet = empty;
    return pass_packet(&reader, packet) && reader.at == size;
}
