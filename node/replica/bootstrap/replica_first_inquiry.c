/* The messages of a first start, and the decision that follows from them (replica_first_inquiry.h). */
#include "replica_first_inquiry.h"

#include "reply.h"

#include <dgraft/record.h>
#include <dgraft/sealing.h>

#include <stdio.h>
#include <string.h>

#define SEAL_WAY_OFFSET 5u

void dgraft_inquiry_init(struct inquiry *inquiry, enum request_kind kind, const struct dgraft_members *list,
                         dgraft_node_id self, uint64_t sequence)
{
    struct dgraft_members others = {.count = 0};
    memset(inquiry, 0, sizeof *inquiry);
    inquiry->kind = kind;
    inquiry->self = self;
    inquiry->sequence = sequence;
    inquiry->list_sum = dgraft_members_checksum(list);
    inquiry->list_cluster = dgraft_cluster_id(REPLICA_CLUSTER, list);
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->items[i].id != self) {
            struct inquiry_peer *peer = &inquiry->peers[inquiry->count++];
            peer->member = &list->items[i];
            dgraft_address_normalize(peer->member->address, peer->address, sizeof peer->address);
            dgraft_first_name_init(&peer->name, peer->address);
            others.items[others.count++] = list->items[i];
        }
    }
    inquiry->others_sum = dgraft_members_checksum(&others);
}

size_t dgraft_inquiry_request(const struct inquiry *inquiry, const struct inquiry_peer *peer, enum request_kind kind,
                              uint8_t out[INQUIRY_FRAME_BYTES])
{
    uint8_t payload[REPLICA_WHO_BYTES];
    size_t padding = 0;
    const bool has_payload =
        kind == REPLICA_WHO || kind == REPLICA_NEWCOMER || (kind == REPLICA_JOIN && inquiry->version > 1);
    dgraft_put_u64(payload, kind == REPLICA_JOIN       ? inquiry->version
                            : kind == REPLICA_NEWCOMER ? inquiry->others_sum
                                                       : inquiry->list_sum);
    const struct dgraft_frame_header header = {.cluster = 0};
    const struct dgraft_client_request request = {.client = inquiry->self,
                                                  .sequence = inquiry->sequence + peer->member->id,
                                                  .kind = kind,
                                                  .payload = payload,
                                                  .payload_bytes = has_payload ? sizeof payload : 0};
    const size_t head_bytes = dgraft_frame_encode_request(&header, &request, out, &padding);
    memcpy(out + head_bytes, payload, request.payload_bytes);
    return head_bytes + request.payload_bytes;
}

/* Answers WHO for a member without a directory: it belongs to no cluster, 0. */
static size_t answer_who(const struct inquiry *inquiry, const struct dgraft_client_request *request,
                         uint8_t out[INQUIRY_FRAME_BYTES])
{
    static const uint8_t nothing[REPLICA_KNOWN_BYTES];
    size_t padding = 0;
    const bool same =
        request->payload_bytes == REPLICA_WHO_BYTES && dgraft_get_u64(request->payload) == inquiry->list_sum;
    const struct dgraft_frame_header header = {.from = inquiry->self};
    const struct dgraft_client_answer answer =
        answer_to(request, same ? DGRAFT_CLIENT_OK : DGRAFT_CLIENT_BUSY, nothing, same ? sizeof nothing : 0);
    const size_t head_bytes = dgraft_frame_encode_answer(&header, &answer, out, &padding);
    memcpy(out + head_bytes, nothing, answer.payload_bytes);
    return head_bytes + answer.payload_bytes;
}

/* Keeps the newest reason. It may come from the network, so unprintable bytes are replaced. */
static void note_obstacle(struct inquiry_peer *peer, enum obstacle obstacle, const void *text, size_t size)
{
    const uint8_t *bytes = text;
    const size_t kept = size < sizeof peer->reason ? size : sizeof peer->reason - 1;
    for (size_t i = 0; i < kept; i++) {
        peer->reason[i] = (char)(bytes[i] >= ' ' && bytes[i] <= '~' ? bytes[i] : '?');
    }
    peer->reason[kept] = 0;
    peer->obstacle = obstacle;
}

static void decide(struct inquiry *inquiry, enum inquiry_outcome outcome, uint64_t cluster)
{
    inquiry->outcome = outcome;
    inquiry->cluster = cluster;
}

/* Decides once all others are new. */
static void note_new(struct inquiry *inquiry, struct inquiry_peer *peer)
{
    peer->is_new = true;
    for (uint32_t i = 0; i < inquiry->count; i++) {
        if (!inquiry->peers[i].is_new) {
            return;
        }
    }
    inquiry->outcome = inquiry->cluster != 0 && inquiry->initial[0] == 0 ? INQUIRY_JOIN : INQUIRY_FORM;
}

static void take_who(struct inquiry *inquiry, struct inquiry_peer *peer, uint64_t cluster, uint64_t known)
{
    if (cluster == 0) {
        if (peer->cluster == 0) { /* otherwise the answer is from before it made its directory */
            note_new(inquiry, peer);
        }
    } else if (known == REPLICA_UNSURE) {
        peer->cluster = cluster;
        inquiry->cluster = inquiry->initial[0] == 0 ? cluster : inquiry->cluster;
        note_new(inquiry, peer);
    } else if (known == REPLICA_EXPECTED && cluster != inquiry->list_cluster) {
        peer->is_new = peer->is_new && peer->cluster == cluster;
        peer->cluster = cluster;
        peer->ask_initial_list = true;
    } else if (known == REPLICA_EXPECTED) {
        inquiry->initial[0] = 0;
        decide(inquiry, INQUIRY_FORM, cluster);
    } else {
        decide(inquiry, known == REPLICA_HAD_DISK ? INQUIRY_REPLACE : INQUIRY_JOIN, cluster);
    }
}

/* Without the initial list this member can only join. The answer is empty if the cluster has begun, and REFUSED if the
 * member runs a version that does not know the request. */
static void take_initial_list(struct inquiry *inquiry, struct inquiry_peer *peer,
                              const struct dgraft_client_answer *answer)
{
    struct dgraft_members initial;
    char list[REPLICA_LIST_BYTES] = "";
    if (answer->result == DGRAFT_CLIENT_OK && answer->payload_bytes > 0 && answer->payload_bytes < sizeof list) {
        memcpy(list, answer->payload, answer->payload_bytes);
    }
    if (dgraft_members_parse(list, &initial, NULL, 0) != DGRAFT_OK ||
        dgraft_cluster_id(REPLICA_CLUSTER, &initial) != peer->cluster) {
        decide(inquiry, INQUIRY_JOIN, peer->cluster);
        return;
    }
    memcpy(inquiry->initial, list, sizeof list);
    inquiry->cluster = peer->cluster;
    note_new(inquiry, peer);
}

/* An objection counts from any sender, because it tells the user that an address is wrong. */
static void take_objection(struct inquiry_peer *peer, const struct dgraft_client_answer *answer)
{
    static const char other_list[] = "it was started with another list of members";
    if (answer->payload_bytes > 0 && answer->index == REPLICA_OBJECTS_REMOVED) {
        note_obstacle(peer, OBSTACLE_REMOVED, answer->payload, answer->payload_bytes);
    } else if (answer->payload_bytes > 0) {
        note_obstacle(peer, answer->result == DGRAFT_CLIENT_NOT_LEADER ? OBSTACLE_NOT_LEADING : OBSTACLE_OBJECTION,
                      answer->payload, answer->payload_bytes);
    } else if (answer->kind == REPLICA_WHO) {
        note_obstacle(peer, OBSTACLE_OBJECTION, other_list, strlen(other_list));
    } else {
        static const char busy[] = "it has not been accepted itself, or is busy with another change of members";
        note_obstacle(peer, OBSTACLE_NOT_LEADING, busy, strlen(busy));
    }
}

static void take_answer(struct inquiry *inquiry, struct inquiry_peer *peer, const struct dgraft_frame *frame)
{
    const struct dgraft_client_answer *answer = &frame->answer;
    const bool from_peer = frame->header.from == peer->member->id;
    if (answer->kind == REPLICA_INITIAL_MEMBERS && peer->cluster != 0 && from_peer &&
        (answer->result == DGRAFT_CLIENT_OK || answer->result == DGRAFT_CLIENT_REFUSED)) {
        take_initial_list(inquiry, peer, answer);
    }
    if (answer->kind == REPLICA_NEWCOMER && inquiry->kind == REPLICA_WHO && from_peer &&
        answer->result == DGRAFT_CLIENT_OK && answer->payload_bytes == REPLICA_KNOWN_BYTES &&
        dgraft_get_u64(answer->payload) != 0) {
        decide(inquiry, INQUIRY_JOIN, dgraft_get_u64(answer->payload));
    }
    if (answer->kind != inquiry->kind) {
        return;
    }
    if (answer->result != DGRAFT_CLIENT_OK) {
        take_objection(peer, answer);
    } else if (!from_peer) {
        peer->obstacle = OBSTACLE_ADDRESS;
        (void)snprintf(peer->reason, sizeof peer->reason,
                       "member %u answers there: correct the list, or `id` or `listen` of that member",
                       frame->header.from);
    } else if (inquiry->kind == REPLICA_JOIN) {
        inquiry->outcome = INQUIRY_ACCEPTED;
    } else if (answer->payload_bytes == REPLICA_KNOWN_BYTES) {
        peer->obstacle = OBSTACLE_NONE;
        take_who(inquiry, peer, dgraft_get_u64(answer->payload), dgraft_get_u64(answer->payload + 8));
    }
}

/* Returns how a datagram shows that its sender's key differs from this member's; NULL: it does not. */
static const char *key_mismatch(const struct dgraft_datagram *message)
{
    if (message->refusal == DGRAFT_REFUSAL_UNSEALED) {
        return "has no key, and this member has one";
    }
    /* A refused datagram keeps its header. Datagrams between running nodes are refused here with any key. */
    if (message->refusal == DGRAFT_REFUSAL_KEY && message->bytes[SEAL_WAY_OFFSET] == DGRAFT_SEAL_REQUESTS) {
        return "has another key";
    }
    if (message->size >= DGRAFT_SEAL_BYTES && dgraft_get_u32(message->bytes) == DGRAFT_SEAL_MAGIC) {
        return "has a key, and this member has none";
    }
    return NULL;
}

/* A member with another key answers nothing, but its own requests arrive here. Anybody can send such a datagram, so it
 * changes only the explanation. */
static void note_key_mismatch(struct inquiry *inquiry, const struct dgraft_address *source, const char *mismatch)
{
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    for (uint32_t i = 0; i < inquiry->count; i++) {
        struct inquiry_peer *peer = &inquiry->peers[i];
        for (size_t at = 0; at < peer->name.result.count; at++) {
            if (dgraft_address_equal(&peer->name.result.addresses[at], source)) {
                peer->obstacle = OBSTACLE_KEY;
                (void)snprintf(peer->reason, sizeof peer->reason, "it %s: give all members the same `key_file`",
                               mismatch);
            }
        }
    }
    dgraft_address_text(source, text, sizeof text);
    (void)snprintf(inquiry->stray, sizeof inquiry->stray,
                   "a sender at %.80s %s: if that is a member, give all members the same `key_file`", text, mismatch);
}

static struct inquiry_peer *peer_of_answer(struct inquiry *inquiry, const struct dgraft_client_answer *answer)
{
    for (uint32_t i = 0; i < inquiry->count && answer->client == inquiry->self; i++) {
        if (answer->sequence == inquiry->sequence + inquiry->peers[i].member->id) {
            return &inquiry->peers[i];
        }
    }
    return NULL;
}

size_t dgraft_inquiry_take(struct inquiry *inquiry, const struct dgraft_datagram *message,
                           uint8_t reply[INQUIRY_FRAME_BYTES])
{
    struct dgraft_frame frame;
    size_t reply_size = 0;
    const char *mismatch = key_mismatch(message);
    if (mismatch != NULL) {
        note_key_mismatch(inquiry, &message->source, mismatch);
    }
    for (size_t at = 0; at < message->size; at += frame.frame_bytes) {
        if (dgraft_frame_decode(message->bytes + at, message->size - at, NULL, 0, &frame) != DGRAFT_ACCEPT) {
            break;
        }
        if (frame.header.type == DGRAFT_FRAME_CLIENT_REQUEST && frame.request.kind == REPLICA_WHO &&
            inquiry->kind == REPLICA_WHO) {
            reply_size = answer_who(inquiry, &frame.request, reply);
        }
        struct inquiry_peer *peer =
            frame.header.type == DGRAFT_FRAME_CLIENT_ANSWER ? peer_of_answer(inquiry, &frame.answer) : NULL;
        if (peer != NULL && inquiry->outcome == INQUIRY_OPEN) {
            take_answer(inquiry, peer, &frame);
        }
    }
    return reply_size;
}

/* Returns the member whose obstacle tells the most. Among silent ones, that is one whose name is unknown. */
static const struct inquiry_peer *peer_to_explain(const struct inquiry *inquiry)
{
    const struct inquiry_peer *found = &inquiry->peers[0];
    for (uint32_t i = 1; i < inquiry->count; i++) {
        const struct inquiry_peer *peer = &inquiry->peers[i];
        const bool tells_more = peer->obstacle != found->obstacle
                                    ? peer->obstacle > found->obstacle
                                    : peer->name.result.count == 0 && found->name.result.count > 0;
        found = !peer->is_new && (found->is_new || tells_more) ? peer : found;
    }
    return found;
}

void dgraft_inquiry_explain(const struct inquiry *inquiry, struct dgraft_why *why)
{
    char subject[100];
    const struct inquiry_peer *peer = peer_to_explain(inquiry);
    const dgraft_node_id id = peer->member->id;
    const bool joins = inquiry->kind == REPLICA_JOIN;
    (void)snprintf(subject, sizeof subject, "%s member %u, which needs %s",
                   joins ? "cannot add" : "this is the first start of", inquiry->self,
                   joins ? "most of the old members, with the new list" : "all members");
    if (peer->obstacle == OBSTACLE_REMOVED) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "%s", peer->reason);
    } else if (peer->obstacle != OBSTACLE_NONE) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "%s, and member %u at %.80s %s: %s", subject, id,
                             peer->member->address,
                             peer->obstacle >= OBSTACLE_NOT_LEADING ? "objects" : "is not reached", peer->reason);
    } else if (peer->name.result.count == 0) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                             "%s, and member %u is not found: %s; make the name known, or correct it in the list",
                             subject, id, peer->name.result.why);
    } else {
        (void)dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                             "%s, and member %u does not answer at %.80s: start it, or correct its address in the "
                             "list; %s",
                             subject, id, peer->member->address,
                             inquiry->stray[0] != 0 ? inquiry->stray : "either all have the same key, or none has one");
    }
}
