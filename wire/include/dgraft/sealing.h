/* Sealing encrypts and authenticates datagrams, on any transport, including broadcasts.
 *
 * Each datagram is sealed separately, with one of two ciphers.
 *
 *   offset  width  field of a sealed datagram        (little-endian)
 *        0      4  magic "dgsl"
 *        4      1  version: 1 XChaCha20-Poly1305, 2 AES-256-GCM
 *        5      1  way: enum dgraft_seal_way
 *        6      2  derived from the key, to recognize it
 *        8     16  start: drawn at random when the sender began
 *       24      8  count: how many datagrams the sender has sealed since, from 0; the highest bit is set if it also
 *                  opens version 2
 *       32      n  the datagram, encrypted
 *     32+n     16  authenticator of bytes 0 to 7 and of the encrypted bytes
 *
 * A nonce must never repeat under one key. In version 1 the nonce is bytes 8 to 31. In version 2 each start has a key
 * of its own, derived from the direction's key and the start, and the nonce is bytes 20 to 31. So in both versions it
 * is enough that no two datagrams have the same start and count. A sender never uses a count twice, and draws a new
 * start after a fork, after DGRAFT_SEAL_COUNT_MAX datagrams, and after 64 GiB in version 2. Two senders, or two starts
 * of one, share a start only if they draw the same 128 bits at random: after 2^40 starts the probability of that is
 * 2^-49.
 *
 * AES-256-GCM takes a third of the time if the processor has instructions for it. Nodes use it between each other,
 * where the sender's processor has them and all receivers have shown by their count that they open it.
 *
 * Peers' datagrams, clients' requests and the answers to them each have a key, derived from the cluster's key
 * (BLAKE2b). The peers' key also depends on the cluster's number. Clients have a key from which the last two can be
 * derived, but not the peers'. Monitors and callers each have a key that is derived from the clients', and gives them
 * two directions of their own.
 *
 * A cluster may have two keys while one replaces the other: a node seals with the first, and opens datagrams sealed
 * with either. It answers a client with the key of the request. */
#ifndef DGRAFT_SEALING_H
#define DGRAFT_SEALING_H

#include <dgraft/refusal.h>
#include <dgraft/transport.h>

#ifdef __cplusplus
extern "C" {
#endif

#define DGRAFT_KEY_BYTES         32u
#define DGRAFT_SEAL_MAGIC        0x6c736764u /* "dgsl" */
#define DGRAFT_SEAL_HEADER_BYTES 32u
#define DGRAFT_SEAL_BYTES        48u /* how many bytes sealing adds to a datagram */
#define DGRAFT_MARK_KEY_BYTES    16u

#define DGRAFT_SEAL_COUNT_OPENS_AES (UINT64_C(1) << 63) /* the bit of a count that tells receivers about the sender */
#define DGRAFT_SEAL_COUNT_MAX       (UINT64_C(1) << 36) /* datagrams of one start */

enum dgraft_key_kind {
    DGRAFT_KEY_CLUSTER = 1,  /* for a node */
    DGRAFT_KEY_CLIENTS = 2,  /* for a client: it can send requests and read answers */
    DGRAFT_KEY_MONITORS = 3, /* for a monitor: it can ask a node that answers raftctl for its status and metrics */
    DGRAFT_KEY_CALLERS = 4   /* for a caller: it can make the calls of caller.h, and ask for the brief status */
};

struct dgraft_key {
    enum dgraft_key_kind kind;
    uint8_t bytes[DGRAFT_KEY_BYTES];
};

/* Draws a new cluster key at random. Returns OK; or UNSUPPORTED if the system provides no random numbers. */
DGRAFT_MUST_USE enum dgraft_status dgraft_key_draw(struct dgraft_key *out);

/* Derives the clients' key from a cluster's key, which cannot be computed from it. Any other key is copied. */
void dgraft_key_for_clients(const struct dgraft_key *key, struct dgraft_key *out);

/* Derives the monitors' key from a cluster's or clients' key, which cannot be computed from it. Any other key is
 * copied. */
void dgraft_key_for_monitors(const struct dgraft_key *key, struct dgraft_key *out);

/* The same for the callers' key. */
void dgraft_key_for_callers(const struct dgraft_key *key, struct dgraft_key *out);

/* Returns a number by which people can tell keys apart, and from which the key cannot be computed; never 0. A cluster's
 * key and the keys derived from it have the same number. */
uint32_t dgraft_key_name(const struct dgraft_key *key);

/* Writes a key to a new file that only its owner can read. Returns OK; NOT_EMPTY if the file exists, which is then left
 * unchanged; READ_ONLY, FULL, IO. */
DGRAFT_MUST_USE enum dgraft_status dgraft_key_write(const char *path, const struct dgraft_key *key, char *why,
                                                    size_t why_bytes);

/* Reads a key file. Returns OK; NOT_FOUND, READ_ONLY, IO; FOREIGN if it is not a key file; CONFIG if other users than
 * its owner can read it. After an error `why` has a sentence that says what to do. */
DGRAFT_MUST_USE enum dgraft_status dgraft_key_read(const char *path, struct dgraft_key *out, char *why,
                                                   size_t why_bytes);

/* As dgraft_key_read, for a file with one or two keys, each on a line of its own. *other gets the second one, or all
 * zeros. */
DGRAFT_MUST_USE enum dgraft_status dgraft_keys_read(const char *path, struct dgraft_key *out, struct dgraft_key *other,
                                                    char *why, size_t why_bytes);

enum dgraft_seal_way {
    DGRAFT_SEAL_PEERS = 1,    /* node to node */
    DGRAFT_SEAL_REQUESTS = 2, /* client to node */
    DGRAFT_SEAL_ANSWERS = 3   /* node to client */
};

/* Seals and opens datagrams of one direction and key. Never seal with a copy: both would use the same nonces. */
struct dgraft_sealer {
    uint8_t key[DGRAFT_KEY_BYTES];
    uint8_t head[8];   /* the first bytes of every datagram */
    uint8_t start[16]; /* drawn at random for this sender */
    uint64_t count;
    uint8_t mark_key[DGRAFT_MARK_KEY_BYTES];
    uint32_t forks; /* of this process when the start was drawn */
};

/* `cluster` is the cluster's number; it is used for PEERS only. Returns OK; MISUSE for PEERS with a clients' key;
 * UNSUPPORTED if the system provides no random numbers. */
DGRAFT_MUST_USE enum dgraft_status dgraft_sealer_init(struct dgraft_sealer *sealer, const struct dgraft_key *key,
                                                      enum dgraft_seal_way way, uint64_t cluster);

/* Seals in place, with XChaCha20-Poly1305. `bytes` has space for the header, then `size` bytes of data, then space for
 * 16 more. Returns the new size: size + DGRAFT_SEAL_BYTES. */
size_t dgraft_sealer_seal(struct dgraft_sealer *sealer, uint8_t *bytes, size_t size);

/* Returns whether a datagram's header has this direction, and the bytes that are derived from this key. */
bool dgraft_sealer_claims(const struct dgraft_sealer *sealer, const uint8_t *bytes, size_t size);

/* Returns whether such a datagram is authentic. Does not change it. */
bool dgraft_sealer_knows(const struct dgraft_sealer *sealer, const uint8_t *bytes, size_t size);

/* Opens a datagram of either version in place: size - DGRAFT_SEAL_BYTES bytes of data then follow the header. Returns
 * ACCEPT, or the reason for a refusal: UNSEALED, SHORT, VERSION, KEY, SEAL. After SEAL the bytes have been changed.
 * VERSION is also the reason if this program was built or linked without libcrypto, and version 2 arrives. */
enum dgraft_refusal dgraft_sealer_open(const struct dgraft_sealer *sealer, uint8_t *bytes, size_t size);

/* Returns the mark that authenticates one of the transport's own datagrams, which are not sealed. It cannot be computed
 * without the key (SipHash-2-4). */
uint64_t dgraft_sealer_mark(const struct dgraft_sealer *sealer, const uint8_t *bytes, size_t size);

/* Which end of a sealed transport this is. */
enum dgraft_seal_side {
    DGRAFT_SIDE_PEER = 1,   /* a node that talks to its peers */
    DGRAFT_SIDE_SERVER = 2, /* a node that talks to clients */
    DGRAFT_SIDE_CLIENT = 3,
    /* A server that is also the client of other servers. To send a request, set the address's `key` to the complement
     * of the transport's first key name. */
    DGRAFT_SIDE_SERVER_AND_CLIENT = 4
};

struct dgraft_seal_options {
    enum dgraft_seal_side side;
    const struct dgraft_key *key;       /* borrowed for the call */
    uint64_t cluster;                   /* the cluster's number; for PEER only */
    const struct dgraft_key *other_key; /* a second key that opens datagrams, but seals none; borrowed for the call;
                                           NULL, or all zeros: none */
    /* For a server: also opens the datagrams of monitors, and sets `monitor` in their source. A driver lets monitors
     * make only the requests STATUS and METRICS of admin.h, so set this only if those kinds have that meaning. */
    bool monitors;
    bool callers; /* the same for callers, who can make only the requests of caller.h */
};

/* Wraps a transport, which is transferred and closed with the wrapper. Sent datagrams are copied once, to be sealed.
 * Received ones are opened in place, and repeated ones are refused as long as they are remembered. A refused datagram
 * is received as an empty one with the reason. Returns OK; otherwise `carrier` still belongs to the caller: MISUSE as
 * dgraft_sealer_init, CONFIG if its datagrams are too small, NO_MEMORY, UNSUPPORTED. */
DGRAFT_MUST_USE enum dgraft_status dgraft_sealed_open(struct dgraft_transport *carrier,
                                                      const struct dgraft_seal_options *options,
                                                      struct dgraft_transport **out);

/* Opens a second transport on the socket of a sealed one, for another side, so that clients can use the peers' address.
 * Receive from the first transport before the second, and wait for the first one's descriptor, because it reads the
 * datagrams of both. The socket is closed with the last of the two. The first one has the statistics. */
DGRAFT_MUST_USE enum dgraft_status dgraft_sealed_open_beside(struct dgraft_transport *first,
                                                             const struct dgraft_seal_options *options,
                                                             struct dgraft_transport **out);

/* Replaces the keys of one side of a sealed transport while it is in use: everything sent from now on is sealed with
 * `key`. The side itself cannot be changed. Returns OK; or as dgraft_sealer_init, and changes nothing then. */
DGRAFT_MUST_USE enum dgraft_status dgraft_sealed_change_keys(struct dgraft_transport *transport,
                                                             const struct dgraft_seal_options *options);

#ifdef __cplusplus
}
#endif
#endif
