/* Answers the requests of raftctl for any program: status, metrics, changes of the members, transfer, snapshot, backup,
 * upgrade, and the log for an archive.
 *
 * A node has this module if its option `admin` is set. A program that runs a driver itself calls dgraft_admin_new. The
 * module is a request handler in front of the program's handler, which gets all other kinds. It has no threads.
 *
 *   kind      payload of the request                        payload of the answer (result OK)
 *   STATUS    -, or DGRAFT_ADMIN_STATUS_BRIEF u32           JSON text: docs/status.md
 *   METRICS   -                                             Prometheus text: metrics.h
 *   SNAPSHOT  disk id u64, index u64                        -; the node begins a snapshot, unless it has one that
 *                                                           holds this entry
 *   BACKUP    offset u64                                    the last index of the newest snapshot u64 (0: there is
 *                                                           none), and up to DGRAFT_ADMIN_BACKUP_BYTES_MAX of its file
 *   TRANSFER  node id u32 (0: any), transfers u32, term u64 -; `leader` is the new leader
 *   CHANGE    enum dgraft_change_kind u32, node id u32,     -
 *             disk id u64 (0: unknown), address as text
 *             (ADD, MOVE), 0 u8, flags u8 (1: force), 0 u16,
 *             membership: checksum u32, index u64
 *   UPGRADE   version u32, 0 u32, cluster's number u64      -; the cluster has this version of commands, or a later one
 *
 * BACKUP also has a longer form, with a ticket, which raftctl uses. docs/wire-format.md describes it, and LOG.
 *
 * SNAPSHOT, TRANSFER and CHANGE name the state that they are meant for, so a replayed request does nothing. Copy these
 * fields from the status: `transfers` is its `requests.transfers`, which counts the node's attempts to begin a
 * transfer, including refused ones. `membership` is its `membership.checksum` and `membership.index`, which identify
 * the entry that lists the members.
 *
 * A request that has already taken effect is answered OK. Any other outdated TRANSFER or CHANGE is REFUSED with an
 * `index` other than 0: fetch the status, and ask again. A SNAPSHOT for another disk id is REFUSED with `index` 0.
 * So is any request that omits these fields.
 *
 * The payload of NOT_LEADER is the leader's address as text, if it is known. That of REFUSED is an error message in
 * English, meant for the operator and not for parsing.
 *
 * A node remembers its last 64 final answers to TRANSFER, CHANGE and UPGRADE. A copy of a request, with the same
 * `client` and `sequence`, gets the same result. Only the newest of these answers keeps its error message.
 *
 * After a restart, a late copy of a refused request may find the reason gone, and take effect. If that cannot happen, a
 * zero byte follows the error message. */
#ifndef DGRAFT_ADMIN_H
#define DGRAFT_ADMIN_H

#include <dgraft/driver.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The kinds of client requests that this module answers. The top of admin.h describes their payloads. */
enum dgraft_admin_kind {
    DGRAFT_ADMIN_STATUS = 4,
    DGRAFT_ADMIN_TRANSFER = 5,
    DGRAFT_ADMIN_CHANGE = 6,
    DGRAFT_ADMIN_SNAPSHOT = 7,
    DGRAFT_ADMIN_BACKUP = 12,
    DGRAFT_ADMIN_METRICS = 13,
    DGRAFT_ADMIN_UPGRADE = 14
};

#define DGRAFT_ADMIN_SNAPSHOT_BYTES    16u     /* size of a SNAPSHOT request's payload */
#define DGRAFT_ADMIN_BACKUP_HEAD_BYTES 8u      /* bytes of a BACKUP answer before the file's bytes */
#define DGRAFT_ADMIN_BACKUP_BYTES_MAX  262144u /* most bytes of the file in one BACKUP answer */
#define DGRAFT_ADMIN_TRANSFER_BYTES    16u     /* size of a TRANSFER request's payload */
#define DGRAFT_ADMIN_CHANGE_HEAD_BYTES 16u     /* bytes of a CHANGE payload before the address */
#define DGRAFT_ADMIN_CHANGE_TAIL_BYTES 16u     /* bytes of a CHANGE payload after the address, including the 0 */
#define DGRAFT_ADMIN_CHANGE_FORCE      1u      /* the flag of CHANGE that sets `force` in struct dgraft_change */
#define DGRAFT_ADMIN_UPGRADE_BYTES     16u     /* size of an UPGRADE request's payload */

/* As the payload of STATUS, requests only the leader, the members, the fingerprint (a number that tells clusters with
 * the same name and members apart), `log_time_ms` and, after a restore, `restored_for_ms`: for how long the cluster has
 * run at least. These fit one datagram in a cluster of the usual size. */
#define DGRAFT_ADMIN_STATUS_BRIEF 1u

struct dgraft_json; /* opaque: a status that is being written */

/* Adds a number as a field of the open object. Numbers above INT64_MAX are written as INT64_MAX. */
void dgraft_json_number(struct dgraft_json *json, const char *name, uint64_t value);

/* Adds a string as a field of the open object. Bytes that are not UTF-8 become \xHH, and a text of more than about
 * 1,000 bytes is truncated. NULL is written as null. */
void dgraft_json_text(struct dgraft_json *json, const char *name, const char *text);

/* Adds `value` as a field of the open object, written as a string of 16 hexadecimal digits. */
void dgraft_json_identifier(struct dgraft_json *json, const char *name, uint64_t value);

/* Opens an object as a field of the open object. Further fields go into it until dgraft_json_end_object. */
void dgraft_json_begin_object(struct dgraft_json *json, const char *name);

/* Closes the object that dgraft_json_begin_object opened last. */
void dgraft_json_end_object(struct dgraft_json *json);

/* Adds the program's own fields to the status. Both functions are optional, and are called like a request handler:
 * if one is set, the status waits while `apply` runs. */
struct dgraft_status_fields {
    void *context;
    /* Adds fields to the status. It is best to add one object that has the program's name. */
    void (*add)(void *context, struct dgraft_json *json);
    /* Adds counters to the status's object `requests`. */
    void (*add_to_requests)(void *context, struct dgraft_json *json);
};

struct dgraft_admin; /* opaque */

struct dgraft_admin_options {
    /* Optional: receives the kinds of requests that this module does not answer. Without it they are REFUSED. */
    struct dgraft_request_handler requests;
    struct dgraft_listener listener;        /* optional: gets every notice */
    struct dgraft_status_fields fields;     /* optional */
    dgraft_time_ns (*clock)(void *context); /* the driver's clock; NULL: the status has no times */
    void *clock_context;
    bool clients_apart; /* clients use another port than the members; the status reports this */
    bool accepts_tcp;   /* clients may connect by TCP; the status reports this */
    /* The name of the transport between members, which the status reports. Retained. NULL: it is not reported. */
    const char *carrier;
};

/* Creates the module that answers raftctl, for a program that runs a driver itself. Returns NULL if there is no
 * memory. */
struct dgraft_admin *dgraft_admin_new(const struct dgraft_admin_options *options);

/* Returns the value for `requests` in struct dgraft_driver_options. */
struct dgraft_request_handler dgraft_admin_handler(struct dgraft_admin *admin);

/* Returns the value for `listener` in struct dgraft_driver_options. */
struct dgraft_listener dgraft_admin_listener(struct dgraft_admin *admin);

/* Frees the module. Call this after dgraft_driver_close or dgraft_driver_abandon. NULL is ignored. */
void dgraft_admin_free(struct dgraft_admin *admin);

#ifdef __cplusplus
}
#endif
#endif
