#include "fake_driver.h"
#include "node/driver/private/driver_backup.h"
#include "node/driver/private/driver_private.h"
#include "node/state/sessions.h"

#include <dgraft/metrics.h>

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum dgraft_status dgraft_driver_propose(struct dgraft_driver *driver, struct dgraft_proposal *proposal)
{
    if (driver->propose_status == DGRAFT_OK) {
        assert(driver->proposal_count < FAKE_MAX);
        driver->proposals[driver->proposal_count++] = proposal;
    }
    return driver->propose_status;
}

enum dgraft_status dgraft_driver_session_open(struct dgraft_driver *driver, struct dgraft_proposal *proposal,
                                              uint64_t timeout_ns)
{
    proposal->kind = DGRAFT_ENTRY_SESSION;
    driver->session_timeout_ns = timeout_ns;
    return dgraft_driver_propose(driver, proposal);
}

const struct sessions *dgraft_driver_sessions(const struct dgraft_driver *driver, dgraft_index *applied)
{
    static struct sessions sessions;
    static struct session used[SESSIONS_MAX];
    sessions.count = driver->session_count;
    sessions.latest = NULL;
    for (uint32_t i = 0; i < sessions.count; i++) {
        used[i].before = sessions.latest;
        sessions.latest = &used[i];
    }
    *applied = driver->status.core.applied;
    return driver->sessions != NULL ? driver->sessions : &sessions;
}

enum dgraft_status dgraft_driver_session_close(struct dgraft_driver *driver, struct dgraft_proposal *proposal,
                                               dgraft_index session)
{
    driver->closed_session = session;
    return dgraft_driver_propose(driver, proposal);
}

enum dgraft_status dgraft_driver_upgrade(struct dgraft_driver *driver, struct dgraft_proposal *proposal,
                                         uint32_t version)
{
    (void)version;
    return dgraft_driver_propose(driver, proposal);
}

enum dgraft_status dgraft_driver_read(struct dgraft_driver *driver, struct dgraft_read *read)
{
    if (driver->read_status == DGRAFT_OK) {
        assert(driver->read_count < FAKE_MAX);
        driver->reads[driver->read_count++] = read;
    }
    return driver->read_status;
}

enum dgraft_status dgraft_driver_transfer(struct dgraft_driver *driver, struct dgraft_transfer *transfer)
{
    if (driver->transfer_status == DGRAFT_OK) {
        driver->transfer = transfer;
    }
    return driver->transfer_status;
}

enum dgraft_status dgraft_driver_change(struct dgraft_driver *driver, struct dgraft_change *change)
{
    if (driver->change_status == DGRAFT_OK) {
        driver->change = change;
    }
    return driver->change_status;
}

bool dgraft_driver_removal_prevents_save(const struct dgraft_driver *driver)
{
    (void)driver;
    return false;
}

enum dgraft_status dgraft_driver_snapshot(struct dgraft_driver *driver)
{
    driver->snapshots++;
    return driver->snapshot_status;
}

enum dgraft_status dgraft_driver_copy_snapshot(struct dgraft_driver *driver, uint64_t offset, void *bytes, size_t size,
                                               size_t *got, dgraft_index *index, struct dgraft_why *why)
{
    const uint64_t left = offset < driver->snapshot_bytes ? driver->snapshot_bytes - offset : 0;
    *got = left < size ? (size_t)left : size;
    *index = driver->status.core.snapshot.position.index;
    memset(bytes, 's', *got);
    return *index != 0 ? DGRAFT_OK : dgraft_why_set(why, driver->snapshot_status, "no snapshot");
}

enum dgraft_status dgraft_driver_backup_begin(struct dgraft_driver *driver, uint64_t id, enum backup_method method,
                                              struct dgraft_why *why)
{
    assert(method >= BACKUP_FROM_DISK && method <= BACKUP_LAST_COPY);
    (void)method, (void)why;
    driver->backup = id;
    return DGRAFT_OK;
}

enum dgraft_status dgraft_driver_backup_read(struct dgraft_driver *driver, uint64_t id, struct backup_piece *piece,
                                             struct dgraft_why *why)
{
    memset(piece->bytes, 'b', piece->size);
    return id == driver->backup ? DGRAFT_OK : dgraft_why_set(why, DGRAFT_STATUS_GONE, "no backup");
}

void dgraft_driver_backup_end(struct dgraft_driver *driver, uint64_t id)
{
    driver->backup = id == driver->backup ? 0 : driver->backup;
}

dgraft_time_ns dgraft_driver_backup_clock(const struct dgraft_driver *driver)
{
    return driver->now_ns;
}

/* The service makes no snapshot by itself. */
bool dgraft_snapshot_write(struct dgraft_snapshot_writer *writer, const void *bytes, size_t size)
{
    (void)writer;
    (void)bytes;
    (void)size;
    return false;
}

void dgraft_driver_answer(struct dgraft_driver *driver, const struct dgraft_address *to,
                          const struct dgraft_client_answer *answer)
{
    assert(driver->answer_count < FAKE_MAX);
    struct fake_answer *sent = &driver->answers[driver->answer_count++];
    sent->answer = *answer;
    sent->to = *to;
    sent->payload = calloc(1, (size_t)answer->payload_bytes + 1);
    assert(sent->payload != NULL);
    if (answer->payload_bytes > 0) {
        memcpy(sent->payload, answer->payload, answer->payload_bytes);
    }
    sent->answer.payload = sent->payload;
}

void dgraft_driver_status(const struct dgraft_driver *driver, struct dgraft_driver_status *status)
{
    *status = driver->status;
}

dgraft_index dgraft_driver_applied(const struct dgraft_driver *driver)
{
    return driver->status.core.applied;
}

bool dgraft_driver_distrusts_state(const struct dgraft_driver *driver)
{
    return driver->status.wrong_from != 0 || driver->status.comparison.disputed_by != 0;
}

uint64_t dgraft_driver_sessions_bytes(const struct dgraft_driver *driver)
{
    return driver->sessions_bytes;
}

bool dgraft_driver_lacks_room(const struct dgraft_driver *driver)
{
    return driver->status.lacks_room;
}

struct driver_times dgraft_driver_times(const struct dgraft_driver *driver)
{
    (void)driver;
    return (struct driver_times){.restored_for_ns = UINT64_MAX};
}

struct driver_leadership dgraft_driver_leadership(const struct dgraft_driver *driver)
{
    const bool leads = driver->status.core.role == DGRAFT_ROLE_LEADER;
    return (struct driver_leadership){.own_term = leads ? 1 : 0, .is_behind = leads && driver->is_behind};
}

bool dgraft_driver_is_behind(const struct dgraft_driver *driver)
{
    return dgraft_driver_leadership(driver).is_behind;
}

uint64_t dgraft_driver_fingerprint(const struct dgraft_driver *driver)
{
    return driver->status.identity.cluster + 1;
}

size_t dgraft_driver_page_bytes(const struct dgraft_driver *driver, const struct dgraft_address *to)
{
    (void)driver, (void)to;
    return SIZE_MAX;
}

void dgraft_driver_take_feed_request(struct dgraft_driver *driver, const struct dgraft_request *request,
                                     const char *program)
{
    (void)program;
    const struct dgraft_client_answer answer = {.result = DGRAFT_CLIENT_NOT_LEADER};
    dgraft_driver_answer(driver, &request->source, &answer);
}

size_t dgraft_driver_metrics(const struct dgraft_driver *driver, char *text, size_t text_bytes)
{
    return (size_t)snprintf(text, text_bytes, "dgraft_term %llu\n", (unsigned long long)driver->status.core.term);
}

void fake_driver_clear(struct dgraft_driver *driver)
{
    for (size_t i = 0; i < driver->answer_count; i++) {
        free(driver->answers[i].payload);
    }
    driver->answer_count = 0;
}
