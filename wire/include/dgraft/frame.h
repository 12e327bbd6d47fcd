/* A frame: one message as bytes. A datagram may hold several frames.
 *
 *   offset  width  field                                 (little-endian, naturally aligned)
 *        0      4  magic "dgrf"
 *        4      4  length of the whole frame in bytes, a multiple of 8
 *        8      8  XXH3-64 over every byte from 16 on, seeded with bytes 0 to 7 (magic and length) as one number
 *       16      1  version: 1
 *       17      1  flags: 0
 *       18      2  type
 *       20      4  from: node id; 0 for a client
 *       24      8  cluster; a client that does not know it yet may say 0
 *       32      4  group: 0 until used
 *       36      4  generation of the sender's disk
 *       40      8  to: the set of receivers, bit (id - 1) for a node; 0 for whoever it reaches
 *       48      8  store: the sender's disk id
 *       56      8  term: the sender's durable one
 *       64      -  the type's fixed body, then records (APPEND), items (FORWARD) or opaque bytes (SNAPSHOT_CHUNK and
 *                  client messages), padded to 8
 *
 * The bodies are one table, wire/frames/messages.def: codec, printer and documentation come from it. */
#ifndef DGRAFT_FRAME_H
#define DGRAFT_FRAME_H

#include <dgraft/message.h>
#include <dgraft/record.h>
#include <dgraft/refusal.h>

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_FRAME_MAGIC        0x66726764u /* "dgrf" */
#define DGRAFT_FRAME_VERSION      1u
#define DGRAFT_FRAME_HEADER_BYTES 64u
#define DGRAFT_FRAME_BODY_MAX     64u /* size of the largest fixed body */
#define DGRAFT_FRAME_HEAD_MAX     (DGRAFT_FRAME_HEADER_BYTES + DGRAFT_FRAME_BODY_MAX)
#define DGRAFT_FRAME_BYTES_MAX    (20u * 1024 * 1024)
#define DGRAFT_FRAME_PAYLOAD_MAX  (DGRAFT_FRAME_BYTES_MAX - DGRAFT_FRAME_HEAD_MAX) /* limit for a client's payload */
#define DGRAFT_FRAME_ENTRIES_MAX  65536u

/* Frames between nodes that are outside of the Raft protocol. Nodes that do not know a type drop it. */
enum dgraft_node_frame_type {
    DGRAFT_FRAME_ABOUT = 18,       /* a node reports its identity and the features that it understands */
    DGRAFT_FRAME_FORWARD = 24,     /* a member passes commands to its leader */
    DGRAFT_FRAME_FORWARD_ACK = 25, /* the leader says how many of them it has appended */
    DGRAFT_FRAME_REPORT = 26,      /* a member reports its version, and what it got from applying the log */
    DGRAFT_FRAME_EXTRAS = 27,      /* follows a chunk of a snapshot whose session table was full */
    DGRAFT_FRAME_CONSENT = 28      /* concerns a pause, a full disk, or a withheld snapshot */
};

/* Optional features, which a node announces in its ABOUT. The other bits are in use, too: see docs/wire-format.md. */
enum dgraft_understands {
    DGRAFT_UNDERSTANDS_ABOUT = 1,
    DGRAFT_UNDERSTANDS_LONG_NAMES = 2, /* addresses of more than 63 characters: version 2 of a membership's payload */
    DGRAFT_UNDERSTANDS_FORWARD = 4,
    DGRAFT_UNDERSTANDS_REPORT = 8 /* REPORT, SESSION entries that raise the version, and digests in snapshots */
};

enum dgraft_settled {
    DGRAFT_SETTLED_NOT = 0, /* the sender knows of no committed entries after the first one, which every initial member
                             * has */
    DGRAFT_SETTLED = 1,     /* it does */
    DGRAFT_SETTLED_UNNAMED = 2 /* it does, but its disk replaces one that the members list still names */
};

struct dgraft_about {
    uint64_t birth;       /* identifies the cluster: the same for all its nodes, and different in every other cluster;
                             0: unknown */
    uint64_t knows_store; /* the disk id that the sender's list of members has for the receiver; 0: none */
    uint64_t understands; /* bits of enum dgraft_understands, at most 32; unknown bits are ignored */
    enum dgraft_settled settled;
    bool asks;         /* the sender requests the receiver's ABOUT */
    uint32_t instance; /* identifies the sender's process: random at each start; 0: the sender has none */
};

/* What a member got from applying the entries `first` to `last`. Members with the same log must get the same. */
struct dgraft_checkpoint {
    dgraft_index first; /* 0: the member knows that its state has diverged */
    dgraft_index last;  /* 0: the member has no checkpoint yet */
    uint64_t results;   /* checksum of the answers to the commands among them */
    uint64_t digest;    /* of the state after entry `last` */
    bool has_digest;
};

struct dgraft_report {
    struct dgraft_checkpoint checkpoint;
    uint32_t instance; /* as in struct dgraft_about */
    uint32_t version;  /* the newest version of commands that the sender's program understands, from 1 on */
};

/* What a snapshot lacks because its session table is full. */
struct dgraft_extras {
    uint64_t snapshot;       /* the digest of the snapshot's bytes */
    dgraft_node_set removed; /* former members; present ones in it are ignored */
    dgraft_index index;      /* the snapshot's last entry; 0: there is no `digest` */
    uint64_t digest;         /* of the state that was saved */
};

/* Kinds 5, 6, 10 and 11 are retired: they are never sent. A receiver treats 5 as 4, and ignores the others. */
enum dgraft_consent_kind {
    DGRAFT_CONSENT_PAUSE_ASKED = 1,   /* a follower without disk space for its state asks to stop storing entries */
    DGRAFT_CONSENT_PAUSE_GRANTED = 2, /* the leader commits without it */
    DGRAFT_CONSENT_PAUSE_REFUSED = 3,
    DGRAFT_CONSENT_SUSPECT_WITHHELD = 4, /* the snapshot that the receiver needs may hold a diverged state */
    DGRAFT_CONSENT_SUSPECT_OFFERED = 5,  /* the same, and no voter has a better one; it also follows each chunk */
    DGRAFT_CONSENT_SUSPECT_ACCEPTED = 6,
    DGRAFT_CONSENT_ROOM_SHORT = 7, /* the sender's state does not fit on its disk, or less than a segment is free */
    DGRAFT_CONSENT_ROOM_ENDS = 8,  /* its log is in the last segment that it has space for */
    DGRAFT_CONSENT_ROOM_AGAIN = 9,
    DGRAFT_CONSENT_LEAD_DECLINED = 10, /* the sender's state is trusted, but it does not take over to send a snapshot */
    DGRAFT_CONSENT_LEAD_AGAIN = 11
};

struct dgraft_consent {
    /* With SUSPECT_*, the digest of that snapshot's bytes. With ROOM_*, 1 while the sender's log waits for a snapshot that
     * advances. Otherwise 0. */
    uint64_t snapshot;
    uint32_t kind; /* enum dgraft_consent_kind */
};

enum dgraft_forward_state {
    DGRAFT_FORWARD_APPENDED = 1,
    DGRAFT_FORWARD_GAP = 2, /* later items have arrived, but those at `offset` are missing: send them again */
    DGRAFT_FORWARD_BUSY = 3 /* the leader cannot append the item at `offset` now */
};

/* FORWARD and FORWARD_ACK. The commands of a member form a stream of items, which are numbered by their offsets in
 * bytes. Items whose calls have ended leave holes. The leader appends an item only after the one before it. */
struct dgraft_forward {
    uint64_t stream;      /* drawn at random at each start of the member */
    uint64_t sent_at_ns;  /* on the member's clock; the acknowledgement repeats that of the newest FORWARD */
    uint64_t offset;      /* FORWARD: of its first item. FORWARD_ACK: the end of the last item that was appended */
    uint64_t after;       /* FORWARD: the end of the item that must be appended before the first; 0: none */
    const uint8_t *items; /* FORWARD: view */
    uint32_t items_bytes;
    uint32_t state;   /* FORWARD_ACK: enum dgraft_forward_state */
    bool keeps_early; /* FORWARD_ACK: the leader keeps frames that come early; false unless the member has asked */
};

/* A member sets this bit in `sent_at_ns` to ask for `keeps_early`. A leader without that feature only echoes it. */
#define DGRAFT_FORWARD_ASKS (UINT64_C(1) << 63)

/* An item begins with 4 bytes for the payload's size, 2 for the kind and 2 for the tag. The payload follows, padded to
 * 8: that of a SESSION entry, or a command with the head of its session (session_entry.h). */
#define DGRAFT_FORWARD_ITEM_HEAD_BYTES 8u

struct dgraft_forward_item {
    const uint8_t *payload; /* view */
    uint32_t payload_bytes;
    uint16_t kind; /* enum dgraft_entry_kind: COMMAND or SESSION */
    uint16_t tag;
};

/* Returns the size of an item with such a payload. */
static inline size_t dgraft_forward_item_bytes(uint32_t payload_bytes)
{
    return DGRAFT_FORWARD_ITEM_HEAD_BYTES + (size_t)payload_bytes + dgraft_record_padding(payload_bytes);
}

/* Reads the head of an item. */
static inline struct dgraft_forward_item dgraft_forward_item_at(const uint8_t *bytes)
{
    const struct dgraft_forward_item item = {bytes + DGRAFT_FORWARD_ITEM_HEAD_BYTES, dgraft_get_u32(bytes),
                                             dgraft_get_u16(bytes + 4), dgraft_get_u16(bytes + 6)};
    return item;
}

/* Types of clients' frames. They differ from those of the peers (enum dgraft_message_type), and a transport for clients
 * accepts only these. */
enum dgraft_client_frame_type { DGRAFT_FRAME_CLIENT_REQUEST = 32, DGRAFT_FRAME_CLIENT_ANSWER = 33 };

/* A client's request. Its contents mean nothing to dgraft, only to the program that embeds it. */
struct dgraft_client_request {
    uint64_t client;        /* identifies the client: a number that the program chooses */
    uint64_t sequence;      /* from 1, larger for each request; a retry has the same one */
    const uint8_t *payload; /* view */
    uint32_t payload_bytes;
    uint32_t kind; /* the kind of request, chosen by the program */
};

enum dgraft_client_result {
    DGRAFT_CLIENT_OK = 1,
    DGRAFT_CLIENT_NOT_LEADER = 2, /* ask `leader`, at the address in the payload if there is one */
    DGRAFT_CLIENT_BUSY = 3,       /* not done: try again */
    DGRAFT_CLIENT_UNKNOWN = 4,    /* may or may not have been done */
    DGRAFT_CLIENT_REFUSED = 5,    /* not done, and never will be: the payload says why */
    DGRAFT_CLIENT_NO_SESSION = 6  /* this request has no effect, because its session has ended; an earlier try may have
                                     had one */
};

struct dgraft_client_answer {
    uint64_t client;
    uint64_t sequence;      /* of the request */
    uint64_t index;         /* index of the entry that carried out the request; 0: none */
    const uint8_t *payload; /* view */
    uint32_t payload_bytes;
    uint32_t kind;   /* of the request */
    uint32_t result; /* enum dgraft_client_result */
    uint32_t leader; /* node id; 0: unknown */
};

/* The fields of the header, except magic, length, version and checksum. */
struct dgraft_frame_header {
    uint64_t cluster;
    uint32_t group;
    dgraft_node_id from;
    dgraft_node_set to;
    uint64_t store;
    uint32_t generation;
    uint16_t type;
    dgraft_term term;
};

/* A decoded frame. All pointers are views of the decoded bytes. */
struct dgraft_frame {
    struct dgraft_frame_header header;
    size_t frame_bytes;            /* size of the whole frame, after which the next one begins */
    struct dgraft_message message; /* a peer's message; the entries of an APPEND or FETCH_ANSWER are in the caller's
                                      array */
    struct dgraft_client_request request;
    struct dgraft_client_answer answer;
    /* APPEND, FETCH_ANSWER: all records, one after the other. SNAPSHOT_CHUNK: its bytes, without padding. */
    const uint8_t *records;
    size_t records_bytes;
    struct dgraft_about about;
    struct dgraft_forward forward;
    struct dgraft_report report;
    struct dgraft_extras extras;
    struct dgraft_consent consent;
};

/* Writes the header and body of a peer's message to `head`, and returns their size; 0 if the message's type is unknown.
 * `tail` is what follows them: the records of an APPEND or FETCH_ANSWER, or a chunk's bytes with zeros up to a multiple
 * of 8. It is not copied: send head and tail together. header->type, from, store, generation and term are taken from
 * the message. */
size_t dgraft_frame_encode(const struct dgraft_frame_header *header, const struct dgraft_message *message,
                           const struct iovec *tail, size_t tail_count, uint8_t head[DGRAFT_FRAME_HEAD_MAX]);

/* As dgraft_frame_encode, for an ABOUT frame. The header's type and term are not read. */
size_t dgraft_frame_encode_about(const struct dgraft_frame_header *header, const struct dgraft_about *about,
                                 uint8_t head[DGRAFT_FRAME_HEAD_MAX]);

/* As dgraft_frame_encode_about, for a REPORT. */
size_t dgraft_frame_encode_report(const struct dgraft_frame_header *header, const struct dgraft_report *report,
                                  uint8_t head[DGRAFT_FRAME_HEAD_MAX]);

/* As dgraft_frame_encode_about, for EXTRAS. */
size_t dgraft_frame_encode_extras(const struct dgraft_frame_header *header, const struct dgraft_extras *extras,
                                  uint8_t head[DGRAFT_FRAME_HEAD_MAX]);

/* As dgraft_frame_encode_about, for CONSENT. */
size_t dgraft_frame_encode_consent(const struct dgraft_frame_header *header, const struct dgraft_consent *consent,
                                   uint8_t head[DGRAFT_FRAME_HEAD_MAX]);

/* As dgraft_frame_encode, for the header's type, FORWARD or FORWARD_ACK. The items follow the head. */
size_t dgraft_frame_encode_forward(const struct dgraft_frame_header *header, const struct dgraft_forward *forward,
                                   uint8_t head[DGRAFT_FRAME_HEAD_MAX]);

/* As dgraft_frame_encode, for a client's request and the answer to it. The payload follows the head, then `padding`
 * zeros (written to *padding) up to a multiple of 8. A request uses only cluster, group and to of the header; an answer
 * uses everything except `to`. */
size_t dgraft_frame_encode_request(const struct dgraft_frame_header *header,
                                   const struct dgraft_client_request *request, uint8_t head[DGRAFT_FRAME_HEAD_MAX],
                                   size_t *padding);
size_t dgraft_frame_encode_answer(const struct dgraft_frame_header *header, const struct dgraft_client_answer *answer,
                                  uint8_t head[DGRAFT_FRAME_HEAD_MAX], size_t *padding);

/* Reads the frame at the beginning of `bytes`. The descriptors of an APPEND's or FETCH_ANSWER's entries are written to
 * `entries`, which has space for `entries_max`. It checks all lengths and counts, both checksums of each record, that
 * indexes are contiguous, and that terms neither fall nor exceed the frame's. It does not check cluster, group and
 * receiver: see dgraft_frame_check. Returns DGRAFT_ACCEPT, or the reason for a refusal; then at most out->header.type
 * and from are usable, for log messages. Time is linear in size, memory constant. */
enum dgraft_refusal dgraft_frame_decode(const uint8_t *bytes, size_t size, struct dgraft_entry *entries,
                                        size_t entries_max, struct dgraft_frame *out);

/* What a receiver expects of a frame's header. */
struct dgraft_frame_expect {
    uint64_t cluster;
    uint32_t group;
    dgraft_node_id self;
    dgraft_node_set members; /* a peer's frame must come from one of these */
};

/* Checks that a decoded frame is meant for this receiver. Returns CLUSTER, GROUP, SENDER or RECEIVER if not. A client
 * uses `self` 0, and `cluster` 0 while it does not know the number. The caller decides which types it accepts. */
enum dgraft_refusal dgraft_frame_check(const struct dgraft_frame *frame, const struct dgraft_frame_expect *expect);

/* Returns the name of a frame's type, such as "APPEND_ACK"; NULL if it is unknown. */
const char *dgraft_frame_type_name(uint16_t type);

/* Prints a decoded frame as one line of text. Returns as snprintf does. */
int dgraft_frame_print(const struct dgraft_frame *frame, char *text, size_t text_bytes);

#ifdef __cplusplus
}
#endif
#endif
