/* A driver that does nothing by itself: a test decides what becomes of each proposal and read, in any order, and sees
 * every answer that was sent. It takes the place of node/'s in a program that links it.
 */
#ifndef FAKE_DRIVER_H
#define FAKE_DRIVER_H

#include <dgraft/driver.h>

#define FAKE_MAX 64u

struct fake_answer {
    struct dgraft_client_answer answer; /* payload points to `payload` */
    struct dgraft_address to;
    uint8_t *payload; /* a copy */
};

struct dgraft_driver {
    uint64_t sessions_bytes;
    uint32_t session_count;
    const struct sessions *sessions; /* NULL: a table that has only that count */
    bool is_behind;
    enum dgraft_status propose_status; /* what propose and read return */
    enum dgraft_status read_status;
    struct dgraft_proposal *proposals[FAKE_MAX];
    size_t proposal_count;
    uint64_t session_timeout_ns; /* of the session opened last */
    dgraft_index closed_session;
    struct dgraft_read *reads[FAKE_MAX];
    size_t read_count;
    enum dgraft_status transfer_status;
    struct dgraft_transfer *transfer;
    enum dgraft_status change_status;
    struct dgraft_change *change;
    enum dgraft_status snapshot_status;
    uint32_t snapshots;
    uint64_t snapshot_bytes; /* of the newest one's file */
    uint64_t backup;         /* the id of the one that is kept; 0: none */
    dgraft_time_ns now_ns;
    struct fake_answer answers[FAKE_MAX];
    size_t answer_count;
    struct dgraft_driver_status status;
};

/* Frees what was sent. */
void fake_driver_clear(struct dgraft_driver *driver);

#endif
