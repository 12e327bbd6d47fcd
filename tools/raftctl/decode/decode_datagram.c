/* Shows datagrams with the library's own decoders, so that the output is what a node would have accepted, or why it
 * would have refused it. */
#include "decode_datagram.h"

#include "node/client/kv/kv_request.h"
#include "tools/common/cli/time/cli_rfc3339.h"
#include "tools/raftctl/common/field_names.h"
#include "tools/raftctl/common/json_output.h"
#include "tools/raftctl/inspect/inspect_hint.h"
#include "wire/posix/time_units.h"

#include <dgraft/membership.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define LINE_BYTES        1024u
#define FRAGMENT_MEMORY   (256u * 1024 * 1024)
#define FRAGMENT_KEEPS_NS (3600 * NS_PER_S)

static enum dgraft_status send_nothing(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    (void)transport;
    (void)outgoing;
    return DGRAFT_OK;
}

static void flush_nothing(struct dgraft_transport *transport)
{
    (void)transport;
}

static bool no_peer(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out)
{
    (void)transport;
    *out = (struct dgraft_address){.size = 0};
    return id == 0;
}

static const struct dgraft_transport_ops silent_ops = {
    .name = "silent", .peer_address = no_peer, .send = send_nothing, .flush = flush_nothing};

bool decode_open(struct decode *decode)
{
    const struct dgraft_fragments_options options = {.seed = 1,
                                                     .message_bytes_max = DGRAFT_FRAME_BYTES_MAX,
                                                     .incoming_bytes_max = FRAGMENT_MEMORY,
                                                     .outgoing_bytes_max = FRAGMENT_MEMORY,
                                                     .incoming_per_source = 64, /* as between client and member */
                                                     .give_up_ns = FRAGMENT_KEEPS_NS};
    decode->silent = (struct dgraft_transport){.ops = &silent_ops, .datagram_bytes_max = 65000};
    decode->counts = (struct decode_counts){.frames = 0};
    decode->fragments = NULL;
    return dgraft_fragments_open(&options, &decode->silent, &decode->fragments) == DGRAFT_OK;
}

void decode_close(struct decode *decode)
{
    if (decode->fragments != NULL) {
        dgraft_fragments_close(decode->fragments);
    }
}

/* Adds "name=value" pairs as members: as numbers if JSON's readers can represent them. A number with a name gets a
 * second member, such as kind_name. */
static void add_pairs(json_t *object, char *line)
{
    char *rest = NULL;
    for (char *word = strtok_r(line, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest)) {
        char *value = strchr(word, '=');
        if (value == NULL) {
            json_object_set_new(object, "type", json_string(word));
            continue;
        }
        *value++ = '\0';
        char *end = NULL;
        const unsigned long long number = strtoull(value, &end, 10);
        const bool digits = *end == '\0' && strlen(value) < 16 && number <= INT64_MAX;
        json_object_set_new(object, word, digits ? json_integer((json_int_t)number) : json_string(value));
        char name[FIELD_NAME_BYTES];
        if (digits && field_value_name(line, word, number, name) != NULL) { /* `line` ends after the type by now */
            char member[FIELD_NAME_BYTES];
            (void)snprintf(member, sizeof(member), "%s_name", word);
            json_object_set_new(object, member, json_string(name));
        }
    }
}

static void print_place(const struct decode *decode, const struct decode_packet *packet)
{
    char source[DGRAFT_ADDRESS_TEXT_BYTES];
    char target[DGRAFT_ADDRESS_TEXT_BYTES];
    char time[CLI_RFC3339_BYTES];
    if (packet->source.size == 0) {
        return;
    }
    dgraft_address_text(&packet->source, source, sizeof(source));
    dgraft_address_text(&packet->target, target, sizeof(target));
    (void)fprintf(decode->stream, "%6" PRIu64 " %s %s > %s ", packet->number, cli_rfc3339(packet->time_ns, time),
                  source, target);
}

static void print_pair(FILE *stream, const char *type, char *pair)
{
    char text[FIELD_NAME_BYTES];
    char *value = strchr(pair, '=');
    if (value == NULL) {
        (void)fprintf(stream, " %s", pair);
        return;
    }
    *value++ = '\0';
    const char *name = field_value_name(type, pair, strtoull(value, NULL, 10), text);
    (void)fprintf(stream, " %s=%s", pair, name != NULL ? name : value);
}

/* Prints pairs for people, without those that are equal in all frames or known from the address. */
static void print_brief(FILE *stream, char *line)
{
    static const char *const left_out[] = {"cluster=", "group=", "store=", "generation=", "stream="};
    char *rest = NULL;
    const char *type = strtok_r(line, " ", &rest);

    (void)fprintf(stream, "%-16s", type);
    for (char *word = strtok_r(NULL, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest)) {
        bool wanted = true;
        for (size_t i = 0; i < sizeof(left_out) / sizeof(left_out[0]); i++) {
            wanted = wanted && strncmp(word, left_out[i], strlen(left_out[i])) != 0;
        }
        if (wanted) {
            print_pair(stream, type, word);
        }
    }
    (void)fputc('\n', stream);
}

/* Shows one finding about a packet. `line` is a word followed by name=value pairs, or the reason for a refusal. */
static void show(const struct decode *decode, const struct decode_packet *packet, const char *refused, char *line)
{
    if (decode->stream == NULL) {
        return;
    }
    if (!decode->json) {
        print_place(decode, packet);
        if (refused != NULL) {
            (void)fprintf(decode->stream, "REFUSED %s\n", refused);
        } else {
            print_brief(decode->stream, line);
        }
        return;
    }

    char address[DGRAFT_ADDRESS_TEXT_BYTES];
    json_t *object = json_object();
    json_object_set_new(object, "packet", json_integer((json_int_t)packet->number));
    json_object_set_new(object, "time_ns", json_integer((json_int_t)packet->time_ns));
    if (packet->source.size != 0) {
        dgraft_address_text(&packet->source, address, sizeof(address));
        json_object_set_new(object, "source", json_string(address));
        dgraft_address_text(&packet->target, address, sizeof(address));
        json_object_set_new(object, "target", json_string(address));
    }
    if (refused != NULL) {
        json_object_set_new(object, "refused", json_string(refused));
    } else {
        add_pairs(object, line);
    }
    output_print(decode->stream, object, JSON_COMPACT | JSON_ENSURE_ASCII);
}

static void show_records(const struct decode *decode, const struct decode_packet *packet,
                         const struct dgraft_frame *frame)
{
    size_t at = 0;
    struct dgraft_record record;
    size_t used = 0;
    if (frame->header.type == DGRAFT_MESSAGE_SNAPSHOT_CHUNK) {
        return;
    }

    while (at < frame->records_bytes &&
           dgraft_record_decode(frame->records + at, frame->records_bytes - at, &record, &used) == DGRAFT_ACCEPT) {
        char line[LINE_BYTES];
        char hint[128];
        at += used;
        (void)inspect_hint(&record, DGRAFT_ACCEPT, hint, sizeof(hint));
        if (decode->json) {
            (void)snprintf(line, sizeof(line),
                           "RECORD index=%" PRIu64 " term=%" PRIu64 " kind=%s tag=%u payload_bytes=%" PRIu32,
                           record.entry.index, record.entry.term, inspect_kind_name(record.entry.kind),
                           (unsigned)record.tag, record.entry.payload_bytes);
            show(decode, packet, NULL, line);
        } else {
            (void)fprintf(decode->stream, "       record %" PRIu64 " of term %" PRIu64 ": %s %s\n", record.entry.index,
                          record.entry.term, inspect_kind_name(record.entry.kind), hint);
        }
    }
}

static void show_refusal(struct decode *decode, const struct decode_packet *packet, enum dgraft_refusal refusal,
                         size_t offset)
{
    char text[160];
    (void)snprintf(text, sizeof(text), "%s at byte %zu: %s", dgraft_refusal_name(refusal), offset,
                   dgraft_refusal_text(refusal));
    decode->counts.refused++;
    show(decode, packet, text, "");
}

/* The result OK does not say whether a change with a condition was made. */
static void add_outcome(const struct dgraft_frame *frame, char *line, size_t line_bytes)
{
    const struct dgraft_client_answer *answer = &frame->answer;
    if (frame->header.type == DGRAFT_FRAME_CLIENT_ANSWER && answer->result == DGRAFT_CLIENT_OK &&
        kv_kind_has_condition(answer->kind)) {
        const enum kv_outcome outcome =
            dgraft_client_outcome_read(answer->kind, answer->payload, answer->payload_bytes);
        const size_t used = strlen(line);
        (void)snprintf(line + used, line_bytes - used, " condition=%s",
                       outcome == KV_CONDITION_HELD     ? "held"
                       : outcome == KV_CONDITION_FAILED ? "failed"
                                                        : "invalid");
    }
}

/* Shows the frame at `at`. Returns where the next one begins; 0 if it is refused, because reading then ends. */
static size_t show_frame(struct decode *decode, const struct decode_packet *packet, const uint8_t *bytes, size_t size,
                         size_t at)
{
    struct dgraft_frame frame;
    char line[LINE_BYTES];

    /* There cannot be more entries than headers fit; one is added so that the size is never 0. */
    const size_t entries_max = (size - at) / DGRAFT_RECORD_HEADER_BYTES + 1;
    struct dgraft_entry *entries = calloc(entries_max, sizeof(*entries));
    const enum dgraft_refusal refusal = entries == NULL
                                            ? DGRAFT_REFUSAL_MEMORY
                                            : dgraft_frame_decode(bytes + at, size - at, entries, entries_max, &frame);
    free(entries);
    if (refusal != DGRAFT_ACCEPT) {
        show_refusal(decode, packet, refusal, at);
        return 0;
    }

    (void)dgraft_frame_print(&frame, line, sizeof(line));
    add_outcome(&frame, line, sizeof(line));
    show(decode, packet, NULL, line);
    if (decode->records && decode->stream != NULL) {
        show_records(decode, packet, &frame);
    }

    decode->counts.frames++;
    return at + frame.frame_bytes;
}

/* Returns an address that stands for the source and the target. All receivers of a burst get the same fragments, and
 * each must be shown to complete it. */
static struct dgraft_address path_of(const struct decode_packet *packet)
{
    struct dgraft_address path = {.size = sizeof path.bytes};
    memcpy(path.bytes, packet->source.bytes, packet->source.size); /* at most a sockaddr_in6, which leaves four bytes */
    dgraft_put_u32(path.bytes + sizeof path.bytes - 4, dgraft_crc32c(0, packet->target.bytes, packet->target.size));
    return path;
}

/* Shows the fragment at `at`, and the message that it completes. Returns as show_frame. */
static size_t show_fragment(struct decode *decode, const struct decode_packet *packet, size_t at)
{
    const size_t left = packet->size - at;
    const uint8_t *bytes = packet->bytes + at;
    const size_t stated = left < DGRAFT_FRAGMENT_HEADER_BYTES ? left : dgraft_get_u32(bytes + 4);
    const size_t size = stated < DGRAFT_FRAGMENT_HEADER_BYTES || stated > left ? left : stated;
    const struct dgraft_datagram datagram = {.bytes = bytes, .size = size, .source = path_of(packet)};
    struct dgraft_datagram message = {.size = 0};
    char line[LINE_BYTES];
    enum dgraft_refusal refusal = dgraft_fragment_print(bytes, size, line, sizeof(line));

    /* An acknowledgement is only shown, because it is for messages that this program did not send. */
    const bool whole = refusal == DGRAFT_ACCEPT && strncmp(line, "PIECE ", 6) == 0 &&
                       dgraft_fragments_receive(decode->fragments, packet->time_ns, &datagram, &message, &refusal);
    if (refusal != DGRAFT_ACCEPT) {
        show_refusal(decode, packet, refusal, at);
        return 0;
    }

    show(decode, packet, NULL, line);
    decode->counts.fragments++;
    size_t read = 0;
    while (whole && read < message.size) {
        read = show_frame(decode, packet, message.bytes, message.size, read);
        if (read == 0) {
            break;
        }
    }

    dgraft_buffer_release(message.buffer);
    return at + size;
}

/* A datagram has frames or one fragment. If the system captured several datagrams as one, they follow each other. */
static void show_plain(struct decode *decode, const struct decode_packet *packet)
{
    size_t at = 0;
    do {
        at = dgraft_fragments_claims(packet->bytes + at, packet->size - at)
                 ? show_fragment(decode, packet, at)
                 : show_frame(decode, packet, packet->bytes, packet->size, at);
    } while (at != 0 && at < packet->size);
}

/* The same for sealed datagrams. */
static void show_sealed(struct decode *decode, const struct decode_packet *packet)
{
    enum dgraft_refusal refusal = DGRAFT_ACCEPT;
    uint8_t *opened = malloc(packet->size);
    size_t used = 0;

    for (size_t at = 0; at < packet->size && opened != NULL; at += used) {
        struct decode_packet inner = *packet;
        inner.bytes = opened;
        used = decode_seals_open(&decode->seals, packet->bytes + at, packet->size - at, opened, &inner.size, &refusal);
        if (used == 0) {
            break;
        }
        if (inner.size > 0) {
            show_plain(decode, &inner);
        }
    }

    free(opened);
    if (refusal == DGRAFT_REFUSAL_KEY) {
        char line[LINE_BYTES];
        decode->counts.sealed++;
        (void)snprintf(line, sizeof(line), "SEALED bytes=%zu", packet->size);
        show(decode, packet, NULL, line);
    } else if (refusal != DGRAFT_ACCEPT) {
        show_refusal(decode, packet, refusal, 0);
    }
}

void decode_packet_show(struct decode *decode, const struct decode_packet *packet)
{
    const bool sealed = decode_sealed(packet->bytes, packet->size);
    const bool plain = dgraft_fragments_claims(packet->bytes, packet->size) ||
                       (packet->size >= 4 && dgraft_get_u32(packet->bytes) == DGRAFT_FRAME_MAGIC);
    if (dgraft_udp_probe_claims(packet->bytes, packet->size)) {
        decode->counts.probes++;
    } else if (!sealed && !plain) {
        decode->counts.foreign++;
    } else if (packet->missing > 0) {
        decode->counts.cut++;
    } else if (sealed) {
        show_sealed(decode, packet);
    } else {
        show_plain(decode, packet);
    }
}
