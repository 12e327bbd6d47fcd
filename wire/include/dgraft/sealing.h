/* Sealing encrypts and authenticates datagrams, on any transport, including broadcasts.
 *
 * Each datagram is sealed separately, with one of two ciphers.
 *
 *   offset  width  field of a sealed datagram        (little-endian)
 *        0      4  magic "dgsl"
 *        4      1  version: 1 XChaCha20-Poly1305, 2 AES-256-GCM
 *        5      1  direction: enum dgraft_seal_way
 *        6      2  derived from the key, so that a receiver can tell which key was used
 *        8     16  start: a random number that the sender draws when it begins to seal
 *       24      8  count: how many datagrams the sender has sealed with this start, from 0; the highest bit is set
 *                  if the sender can also open version 2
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
 * AES-256-GCM takes a third of the time if the processor has instructions for it. A sender uses it if its own
 * processor has them, and all receivers have shown by their count that they can open it. Between a client and a node,
 * it is used only from 512 bytes on.
 *
 * Peers' datagrams, clients' requests and the answers to them each have a key, derived from the cluster's key
 * (BLAKE2b). The peers' key also depends on the cluster's number. From the clients' key, the keys for
 * requests and answers can be derived, but not the peers' key. Monitors and callers each have a key that is derived
 * from the clients' key, and that gives them request and answer keys of their own.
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

/* Set in the count of a sealed datagram if its sender can open version 2, AES-256-GCM. */
#define DGRAFT_SEAL_COUNT_OPENS_AES (UINT64_C(1) << 63)
/* After sealing this many datagrams, a sender draws a new random `start`. */
#define DGRAFT_SEAL_COUNT_MAX (UINT64_C(1) << 36)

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

/* Derives the clients' key from a cluster's key. The cluster's key cannot be computed from the result. A key of any
 * other kind is copied unchanged. */
void dgraft_key_for_clients(const struct dgraft_key *key, struct dgraft_key *out);

/* Derives the monitors' key from a cluster's or clients' key, neither of which can be computed from the result. A key
 * of any other kind is copied unchanged. */
void dgraft_key_for_monitors(const struct dgraft_key *key, struct dgraft_key *out);

/* Derives the callers' key from a cluster's or clients' key, neither of which can be computed from the result. A key of
 * any other kind is copied unchanged. */
void dgraft_key_for_callers(const struct dgraft_key *key, struct dgraft_key *out);

/* Returns the key's name: a number by which people can tell keys apart, and from which the key cannot be computed;
 * never 0. A cluster's key and the keys derived from it have the same name. */
uint32_t dgraft_key_name(const struct dgraft_key *key);

/* Writes a key to a new file that only its owner can read, and syncs it. Returns OK; NOT_EMPTY if the file exists,
 * which is then left unchanged; NOT_FOUND if its directory does not exist; READ_ONLY, FULL or IO. After an error `why`
 * has a sentence. */
DGRAFT_MUST_USE enum dgraft_status dgraft_key_write(const char *path, const struct dgraft_key *key, char *why,
                                                    size_t why_bytes);

/* Reads the first key of a key file. Returns OK; NOT_FOUND, READ_ONLY or IO; FOREIGN if it is not a key file; CONFIG if
 * users other than its owner have any access to it, except that the group may read a file that root owns. After an
 * error `why` has a sentence that says what to do. */
DGRAFT_MUST_USE enum dgraft_status dgraft_key_read(const char *path, struct dgraft_key *out, char *why,
                                                   size_t why_bytes);

/* Reads a key file with one or two keys, each on a line of its own. *out gets the first key, and *other the second or
 * all zeros. Returns the same results as dgraft_key_read. */
DGRAFT_MUST_USE enum dgraft_status dgraft_keys_read(const char *path, struct dgraft_key *out, struct dgraft_key *other,
                                                    char *why, size_t why_bytes);

/* The direction of a sealed datagram. Each direction has a key of its own. */
enum dgraft_seal_way {
    DGRAFT_SEAL_PEERS = 1,    /* node to node */
    DGRAFT_SEAL_REQUESTS = 2, /* client to node */
    DGRAFT_SEAL_ANSWERS = 3   /* node to client */
};

/* Seals and opens datagrams of one direction and key. Never seal with a copy: both would use the same nonces. */
struct dgraft_sealer {
    uint8_t key[DGRAFT_KEY_BYTES]; /* the key of this direction */
    uint8_t head[8];               /* magic, version, direction and key check: the first bytes of a sealed datagram */
    uint8_t start[16];             /* the random part of the nonce, drawn for this sender */
    uint64_t count;                /* datagrams sealed with this `start`, and possibly DGRAFT_SEAL_COUNT_OPENS_AES */
    uint8_t mark_key[DGRAFT_MARK_KEY_BYTES]; /* the key for dgraft_sealer_mark */
    uint32_t forks; /* the process's fork count when `start` was drawn; a change forces a new `start` */
};

/* Prepares a sealer for one key and direction. `cluster` is the cluster's number; it is used for PEERS only. Returns
 * OK; MISUSE for PEERS with any key but a cluster's; UNSUPPORTED if the system provides no random numbers. */
DGRAFT_MUST_USE enum dgraft_status dgraft_sealer_init(struct dgraft_sealer *sealer, const struct dgraft_key *key,
                                                      enum dgraft_seal_way way, uint64_t cluster);

/* Seals a datagram in place, with XChaCha20-Poly1305. `bytes` has space for DGRAFT_SEAL_HEADER_BYTES, then `size` bytes
 * of data, then space for 16 more. Returns the new size: size + DGRAFT_SEAL_BYTES. */
size_t dgraft_sealer_seal(struct dgraft_sealer *sealer, uint8_t *bytes, size_t size);

/* Returns whether a datagram's header names this sealer's direction and key, and a known version. It does not
 * authenticate the datagram, and different keys may match the same header. */
bool dgraft_sealer_claims(const struct dgraft_sealer *sealer, const uint8_t *bytes, size_t size);

/* Returns whether dgraft_sealer_open would accept a datagram. It opens a copy, so the datagram is unchanged; false if
 * there is no memory for the copy. */
bool dgraft_sealer_knows(const struct dgraft_sealer *sealer, const uint8_t *bytes, size_t size);

/* Authenticates and decrypts a datagram of either version in place: size - DGRAFT_SEAL_BYTES bytes of data then follow
 * the header. Returns ACCEPT, or the reason for a refusal: UNSEALED, SHORT, VERSION, KEY or SEAL. After SEAL the bytes
 * have been changed. VERSION is also the reason for version 2 if the program lacks libcrypto and libsodium has no
 * AES-256-GCM on this processor. */
enum dgraft_refusal dgraft_sealer_open(const struct dgraft_sealer *sealer, uint8_t *bytes, size_t size);

/* Returns the MAC (SipHash-2-4) that authenticates one of the transport's own datagrams, such as a probe. Those are not
 * sealed. */
uint64_t dgraft_sealer_mark(const struct dgraft_sealer *sealer, const uint8_t *bytes, size_t size);

/* Which end of a sealed transport this is. */
enum dgraft_seal_side {
    DGRAFT_SIDE_PEER = 1,   /* a node that talks to its peers */
    DGRAFT_SIDE_SERVER = 2, /* a node that talks to clients */
    DGRAFT_SIDE_CLIENT = 3, /* a client that talks to nodes */
    /* A server that is also the client of other servers. To send a request, set `key` in the destination address to
     * ~transport->keys[0]. */
    DGRAFT_SIDE_SERVER_AND_CLIENT = 4
};

struct dgraft_seal_options {
    enum dgraft_seal_side side;
    const struct dgraft_key *key; /* the key that seals and opens; borrowed for the call */
    uint64_t cluster;             /* the cluster's number; for PEER only */
    /* A second key that opens datagrams, but seals only the answers to requests that were sealed with it. Borrowed for
     * the call. NULL, or all zeros: none. */
    const struct dgraft_key *other_key;
    /* For a server: also opens the datagrams of monitors, and sets `monitor` in their source. A driver lets monitors
     * make only the requests STATUS and METRICS of admin.h, so set this only if those kinds have that meaning. */
    bool monitors;
    /* For a server: also opens the datagrams of callers, and sets `caller` in their source. A driver lets callers make
     * only the requests of caller.h, and ask for the brief status. */
    bool callers;
};

/* Opens a transport that seals all datagrams of the transport `carrier`, which is transferred and closed with the
 * wrapper. Sent datagrams are copied once, to be sealed. Received ones are opened in place, and replays are refused as
 * long as the original is remembered. `receive` returns a refused datagram as an empty one with `refusal` set. Returns
 * OK; MISUSE or UNSUPPORTED as dgraft_sealer_init does; CONFIG if the datagrams of `carrier` hold fewer than 160 bytes;
 * or NO_MEMORY. After an error `carrier` still belongs to the caller. */
DGRAFT_MUST_USE enum dgraft_status dgraft_sealed_open(struct dgraft_transport *carrier,
                                                      const struct dgraft_seal_options *options,
                                                      struct dgraft_transport **out);

/* Opens a second transport on the socket of the sealed transport `first`, for another side, so that clients can use the
 * peers' address. `first` reads the datagrams of both: wait for its descriptor, and receive from it before the second.
 * It returns an empty datagram in place of each one for the second, and has the statistics of both. The socket is
 * closed with the last of the two. Returns the same results as dgraft_sealer_init. */
DGRAFT_MUST_USE enum dgraft_status dgraft_sealed_open_beside(struct dgraft_transport *first,
                                                             const struct dgraft_seal_options *options,
                                                             struct dgraft_transport **out);

/* Replaces the keys of a sealed transport while it is in use: from now on it seals and opens as if it had been opened
 * with `options`. options->side must be the side that it was opened with. Returns the same results as
 * dgraft_sealer_init; after an error nothing has changed. */
DGRAFT_MUST_USE enum dgraft_status dgraft_sealed_change_keys(struct dgraft_transport *transport,
                                                             const struct dgraft_seal_options *options);

#ifdef __cplusplus
}
#endif
#endif
