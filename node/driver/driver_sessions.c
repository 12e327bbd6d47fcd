/* Client sessions and the log's time: sessions are opened and closed by proposals, and every entry framed here gets a
 * time that never falls in the log. */
#include "driver_parts.h"

#include <stdlib.h>

enum dgraft_status dgraft_driver_session_open(struct dgraft_driver *driver, struct dgraft_proposal *proposal,
                                              uint64_t timeout_ns)
{
    struct dgraft_session_entry entry = {.act = DGRAFT_SESSION_OPEN, .timeout_ns = timeout_ns};
    uint8_t made[DGRAFT_SESSION_BYTES];
    if (timeout_ns == 0 || timeout_ns > DGRAFT_SESSION_TIMEOUT_MAX_NS) {
        return DGRAFT_STATUS_MISUSE;
    }
    if (proposal->session_token != 0) {
        entry.timeout_ns = dgraft_sessions_timeout_with_token(timeout_ns, proposal->session_token);
    }
    dgraft_session_entry_encode(&entry, made);
    return dgraft_driver_queue_proposal(driver, proposal, DGRAFT_ENTRY_SESSION, made);
}

enum dgraft_status dgraft_driver_session_close(struct dgraft_driver *driver, struct dgraft_proposal *proposal,
                                               dgraft_index session)
{
    struct dgraft_session_entry entry = {.act = DGRAFT_SESSION_CLOSE, .session = session};
    uint8_t made[DGRAFT_SESSION_BYTES];
    if (session == 0 || session > DGRAFT_RECORD_NUMBER_MAX) {
        return DGRAFT_STATUS_MISUSE;
    }
    dgraft_session_entry_encode(&entry, made);
    return dgraft_driver_queue_proposal(driver, proposal, DGRAFT_ENTRY_SESSION, made);
}

uint64_t dgraft_driver_sessions_digest(const struct dgraft_driver *driver)
{
    return dgraft_sessions_digest(&driver->sessions);
}

void dgraft_driver_see_time(struct dgraft_driver *driver, uint64_t log_time_ns)
{
    driver->log_time_ns = log_time_ns > driver->log_time_ns ? log_time_ns : driver->log_time_ns;
}

uint64_t dgraft_driver_stamp(struct dgraft_driver *driver)
{
    /* A clock beyond the largest time that a record can hold is wrong: the log's time then stays the same. */
    if (driver->wall_ns <= DGRAFT_RECORD_NUMBER_MAX) {
        dgraft_driver_see_time(driver, driver->wall_ns);
    }
    return driver->log_time_ns;
}

enum dgraft_status dgraft_driver_read_header(struct dgraft_driver *driver, dgraft_index index,
                                             struct dgraft_record *record, struct dgraft_why *why)
{
    size_t size = DGRAFT_RECORD_HEADER_BYTES + DGRAFT_MEMBERSHIP_BYTES_MAX + 8;
    size_t used = 0;
    uint32_t count = 0;
    uint8_t *bytes = NULL;
    enum dgraft_status status = DGRAFT_STATUS_TOO_LARGE;
    for (int i = 0; i < 2 && status == DGRAFT_STATUS_TOO_LARGE; i++) {
        free(bytes);
        size = used > size ? used : size;
        bytes = malloc(size);
        if (bytes == NULL) {
            return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
        }
        status = dgraft_storage_read(driver->storage, index, index, bytes, size, &count, &used, why);
    }
    if (status == DGRAFT_OK && dgraft_record_decode_header(bytes, used, record) != DGRAFT_ACCEPT) {
        status = DGRAFT_STATUS_DAMAGED; /* never: the store has checked it */
    }
    free(bytes);
    return status;
}

enum dgraft_status dgraft_driver_meet_time(struct dgraft_driver *driver, dgraft_index last, struct dgraft_why *why)
{
    struct dgraft_record record = {0};
    const enum dgraft_status status = dgraft_driver_read_header(driver, last, &record, why);
    if (status == DGRAFT_OK) {
        dgraft_driver_see_time(driver, record.log_time_ns);
    }
    return status;
}

void dgraft_driver_apply_session(struct dgraft_driver *driver, dgraft_index index, const uint8_t *payload, size_t size)
{
    dgraft_sessions_apply(&driver->sessions, index, payload, size);
}

/* Returns the session that a proposal uses or closes; 0: none. */
static dgraft_index session_of(const struct dgraft_proposal *proposal)
{
    struct dgraft_session_entry entry;
    if (proposal->kind != DGRAFT_ENTRY_SESSION) {
        return proposal->session;
    }
    const bool closes = dgraft_session_entry_decode(proposal->made, proposal->made_bytes, &entry) == DGRAFT_ACCEPT &&
                        entry.act == DGRAFT_SESSION_CLOSE;
    return closes ? entry.session : 0;
}

/* Returns true, and the answer, if a proposal must not be appended because of its token. */
static bool refuse_token(struct dgraft_driver *driver, const struct dgraft_proposal *proposal,
                         struct dgraft_proposal_answer *said)
{
    const dgraft_index session = session_of(proposal);
    if (dgraft_sessions_has_other_token(&driver->sessions, session, proposal->session_token)) {
        said->fate = DGRAFT_PROPOSAL_NO_SESSION;
        return true;
    }
    if (session <= driver->applied) {
        return false;
    }
    struct dgraft_core_status core;
    dgraft_core_status(driver->core, &core);
    if (session > core.last.index + driver->proposals.group_count) {
        return false; /* no entry before this one can open the session, so this one will have no effect */
    }
    said->fate = DGRAFT_PROPOSAL_REFUSED;
    said->reason = DGRAFT_OUTCOME_BUSY;
    return true;
}

bool dgraft_driver_settle(struct dgraft_driver *driver, const struct dgraft_proposal *proposal,
                          struct dgraft_proposal_answer *said)
{
    const struct dgraft_session_head head = {.session = proposal->session, .sequence = proposal->sequence};
    const struct session_done *done = NULL;
    if (proposal->session_token != 0 && refuse_token(driver, proposal, said)) {
        return true;
    }
    if (proposal->kind != DGRAFT_ENTRY_COMMAND || proposal->session == 0 || proposal->session > driver->applied) {
        return false;
    }
    const enum session_verdict verdict = dgraft_sessions_look(&driver->sessions, &head, &done);
    return dgraft_driver_say_verdict(verdict, done, said);
}

bool dgraft_driver_say_verdict(enum session_verdict verdict, const struct session_done *done,
                               struct dgraft_proposal_answer *said)
{
    switch (verdict) {
    case SESSION_FRESH:
        return false;
    case SESSION_DONE:
        said->fate = DGRAFT_PROPOSAL_COMMITTED;
        said->position = done->position;
        said->repeated = true;
        said->remembered = &done->answer;
        return true;
    case SESSION_FORGOTTEN:
        said->fate = DGRAFT_PROPOSAL_FORGOTTEN;
        return true;
    case SESSION_NONE:
        said->fate = DGRAFT_PROPOSAL_NO_SESSION;
        return true;
    }
    return false;
}
