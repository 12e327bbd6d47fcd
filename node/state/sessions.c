/* The table of client sessions (sessions.h). */
#include "sessions.h"

#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <assert.h>
#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

void dgraft_sessions_free(struct sessions *sessions)
{
    for (uint32_t i = 0; i < sessions->count; i++) {
        free(sessions->items[i]);
    }
    free(sessions->items);
    free(sessions->spare);
    *sessions = (struct sessions){0};
}

bool dgraft_sessions_grow(struct sessions *sessions, uint32_t count)
{
    if (count <= sessions->capacity) {
        return true;
    }

    uint32_t capacity = sessions->capacity == 0 ? 16 : sessions->capacity;
    while (capacity < count) {
        capacity *= 2;
    }

    size_t bytes = capacity * sizeof(struct session *); /* pointers to sessions */
    struct session **items = realloc(sessions->items, bytes);
    if (items == NULL) {
        return false;
    }

    sessions->items = items;
    sessions->capacity = capacity;
    return true;
}

bool dgraft_sessions_reserve(struct sessions *sessions)
{
    if (sessions->spare == NULL) {
        sessions->spare = calloc(1, sizeof *sessions->spare);
    }
    return sessions->spare != NULL && dgraft_sessions_grow(sessions, sessions->count + 1);
}

/* Returns the slot of a session, or of the first one with a larger id. */
static uint32_t slot_of(const struct sessions *sessions, dgraft_index id)
{
    uint32_t begin = 0;
    uint32_t end = sessions->count;
    while (begin < end) {
        const uint32_t middle = begin + (end - begin) / 2;
        if (sessions->items[middle]->id < id) {
            begin = middle + 1;
        } else {
            end = middle;
        }
    }
    return begin;
}

static struct session *find(const struct sessions *sessions, dgraft_index id)
{
    if (sessions->latest != NULL && sessions->latest->id == id) {
        return sessions->latest; /* the commands of a session often follow each other */
    }
    const uint32_t slot = slot_of(sessions, id);
    return slot < sessions->count && sessions->items[slot]->id == id ? sessions->items[slot] : NULL;
}

static bool used_earlier(const struct session *a, const struct session *b)
{
    return a->heard != b->heard ? a->heard < b->heard : a->id < b->id;
}

/* Puts a session into the order of use, `before` which is NULL or used earlier. */
static void put_after(struct sessions *sessions, struct session *before, struct session *session)
{
    session->before = before;
    session->after = before != NULL ? before->after : sessions->oldest;
    *(before != NULL ? &before->after : &sessions->oldest) = session;
    *(session->after != NULL ? &session->after->before : &sessions->latest) = session;
}

/* A session that was just used is the latest one, so this takes one step. */
static void put_in_order(struct sessions *sessions, struct session *session)
{
    struct session *before = sessions->latest;
    while (before != NULL && used_earlier(session, before)) {
        before = before->before;
    }
    put_after(sessions, before, session);
}

static void take_out(struct sessions *sessions, const struct session *session)
{
    *(session->before != NULL ? &session->before->after : &sessions->oldest) = session->after;
    *(session->after != NULL ? &session->after->before : &sessions->latest) = session->before;
}

static int compare_use(const void *a, const void *b)
{
    const struct session *const *first = a;
    const struct session *const *second = b;
    return used_earlier(*first, *second) ? -1 : 1;
}

bool dgraft_sessions_order(struct sessions *sessions)
{
    const size_t each = sizeof(struct session *); /* pointers to sessions */
    struct session **order = calloc(sessions->count + 1u, each);
    if (order == NULL) {
        return false;
    }

    for (uint32_t i = 0; i < sessions->count; i++) {
        order[i] = sessions->items[i];
    }
    qsort(order, sessions->count, each, compare_use);
    for (uint32_t i = 0; i < sessions->count; i++) {
        put_after(sessions, sessions->latest, order[i]);
    }

    free(order);
    return true;
}

static void drop(struct sessions *sessions, uint32_t slot)
{
    take_out(sessions, sessions->items[slot]);
    free(sessions->items[slot]);
    sessions->count--;
    memmove(&sessions->items[slot], &sessions->items[slot + 1], (sessions->count - slot) * sizeof sessions->items[0]);
}

static uint64_t end_of(const struct session *session)
{
    return session->heard_ns + session->timeout_ns;
}

/* Ends expired sessions, and determines when the next one may expire. */
static void end_sessions(struct sessions *sessions)
{
    uint32_t kept = 0;
    sessions->none_ends_before_ns = UINT64_MAX;
    for (uint32_t i = 0; i < sessions->count; i++) {
        struct session *session = sessions->items[i];
        const uint64_t end = end_of(session);
        if (sessions->time_ns > end) {
            sessions->stats.expired++;
            take_out(sessions, session);
            free(session);
            continue;
        }
        sessions->items[kept++] = session;
        sessions->none_ends_before_ns = dgraft_min(end, sessions->none_ends_before_ns);
    }
    sessions->count = kept;
}

void dgraft_sessions_advance(struct sessions *sessions, uint64_t log_time_ns)
{
    if (log_time_ns <= sessions->log_time_ns) {
        return;
    }
    const uint64_t gap = log_time_ns - sessions->log_time_ns;
    sessions->log_time_ns = log_time_ns;
    sessions->time_ns += dgraft_min(gap, SESSION_GAP_MAX_NS);
    if (sessions->time_ns > sessions->none_ends_before_ns) {
        end_sessions(sessions);
    }
}

/* If there are too many sessions, ends the one that was unused longest. */
static void make_space(struct sessions *sessions)
{
    if (sessions->count >= SESSIONS_MAX) {
        sessions->stats.evicted++;
        drop(sessions, slot_of(sessions, sessions->oldest->id));
    }
}

void dgraft_sessions_open(struct sessions *sessions, dgraft_index index, uint64_t timeout_ns)
{
    assert(sessions->spare != NULL);
    assert(sessions->count == 0 || sessions->items[sessions->count - 1]->id < index);
    make_space(sessions);
    struct session *session = sessions->spare;
    sessions->spare = NULL;
    session->id = index;
    session->timeout_ns = timeout_ns;
    session->heard_ns = sessions->time_ns;
    session->heard = index;
    sessions->items[sessions->count++] = session;
    put_in_order(sessions, session);
    sessions->stats.opened++;
    if (sessions->count == 1 || end_of(session) < sessions->none_ends_before_ns) {
        sessions->none_ends_before_ns = end_of(session);
    }
}

void dgraft_sessions_close(struct sessions *sessions, dgraft_index id)
{
    const uint32_t slot = slot_of(sessions, id);
    if (slot < sessions->count && sessions->items[slot]->id == id) {
        drop(sessions, slot);
        sessions->stats.closed++;
    }
}

void dgraft_sessions_apply(struct sessions *sessions, dgraft_index index, const uint8_t *payload, size_t size)
{
    struct dgraft_session_entry entry;
    if (dgraft_session_entry_decode(payload, size, &entry) != DGRAFT_ACCEPT) {
        return; /* all nodes have the same bytes, so no node applies it */
    }

    switch (entry.act) {
    case DGRAFT_SESSION_OPEN:
        dgraft_sessions_open(sessions, index, entry.timeout_ns);
        break;
    case DGRAFT_SESSION_CLOSE:
        dgraft_sessions_close(sessions, entry.session);
        break;
    case DGRAFT_SESSION_UPGRADE:
        sessions->upgraded_to = dgraft_max32(entry.version, sessions->upgraded_to);
        break;
    }
}

uint32_t dgraft_sessions_upgrade_in(const uint8_t *payload, size_t size)
{
    struct dgraft_session_entry entry;
    return dgraft_session_entry_decode(payload, size, &entry) == DGRAFT_ACCEPT ? entry.version : 0;
}

static bool covers(const struct session *session, uint64_t sequence)
{
    return sequence <= session->newest && session->newest - sequence < SESSION_WINDOW;
}

static enum session_verdict verdict_of(const struct session *session, uint64_t sequence)
{
    if (session == NULL) {
        return SESSION_NONE;
    }
    if (sequence > session->newest) {
        return SESSION_FRESH;
    }
    if (!covers(session, sequence)) {
        return SESSION_FORGOTTEN;
    }
    return session->done[sequence % SESSION_WINDOW].position.index != 0 ? SESSION_DONE : SESSION_FRESH;
}

enum session_verdict dgraft_sessions_look(const struct sessions *sessions, const struct dgraft_session_head *head,
                                          const struct session_done **done)
{
    const struct session *session = find(sessions, head->session);
    const enum session_verdict verdict = verdict_of(session, head->sequence);
    if (verdict == SESSION_DONE && done != NULL) {
        *done = &session->done[head->sequence % SESSION_WINDOW];
    }
    return verdict;
}

/* Makes a sequence the newest. Sequences that leave the window are forgotten, and skipped ones are not done. */
static void slide(struct session *session, uint64_t sequence)
{
    if (sequence - session->newest >= SESSION_WINDOW) {
        memset(session->done, 0, sizeof session->done);
    } else {
        for (uint64_t passed = session->newest + 1; passed <= sequence; passed++) {
            session->done[passed % SESSION_WINDOW].position = (struct dgraft_position){0, 0};
            session->done[passed % SESSION_WINDOW].answer.size = 0;
        }
    }
    session->newest = sequence;
}

static void count(struct dgraft_sessions_stats *stats, enum session_verdict verdict)
{
    switch (verdict) {
    case SESSION_FRESH:
        break;
    case SESSION_DONE:
        stats->repeated++;
        break;
    case SESSION_FORGOTTEN:
        stats->forgotten++;
        break;
    case SESSION_NONE:
        stats->unknown++;
        break;
    }
}

enum session_verdict dgraft_sessions_take(struct sessions *sessions, const struct dgraft_session_head *head,
                                          struct dgraft_position position, const struct session_done **done)
{
    struct session *session = find(sessions, head->session);
    const enum session_verdict verdict = verdict_of(session, head->sequence);
    count(&sessions->stats, verdict);
    if (session == NULL) {
        return verdict;
    }

    session->heard_ns = sessions->time_ns;
    session->heard = position.index;
    if (session != sessions->latest) {
        take_out(sessions, session);
        put_in_order(sessions, session);
    }

    struct session_done *slot = &session->done[head->sequence % SESSION_WINDOW];
    if (verdict == SESSION_FRESH) {
        if (head->sequence > session->newest) {
            slide(session, head->sequence);
        }
        slot->position = position;
    } else if (verdict == SESSION_DONE && done != NULL) {
        *done = slot;
    }
    return verdict;
}

void dgraft_sessions_remember(struct sessions *sessions, const struct dgraft_session_head *head,
                              const struct dgraft_remembered *answer)
{
    struct session *session = find(sessions, head->session);
    if (session != NULL && covers(session, head->sequence)) {
        struct dgraft_remembered *slot = &session->done[head->sequence % SESSION_WINDOW].answer;
        slot->size = answer->size;
        memcpy(slot->bytes, answer->bytes, answer->size);
    }
}

const struct dgraft_remembered *dgraft_sessions_lost_answer(void)
{
    static const struct dgraft_remembered lost = {DGRAFT_SESSION_ANSWER_BYTES_MAX,
                                                  "dgraft: this result is lost, because a start skipped it (4f1c9)"};
    return &lost;
}

static uint64_t fraction_of(uint64_t token)
{
    return 1 + token % (NS_PER_S - 1);
}

uint64_t dgraft_sessions_timeout_with_token(uint64_t timeout_ns, uint64_t token)
{
    const uint64_t whole_ns = (timeout_ns + NS_PER_S - 1) / NS_PER_S * NS_PER_S;
    return (whole_ns < DGRAFT_SESSION_TIMEOUT_MAX_NS ? whole_ns : whole_ns - NS_PER_S) + fraction_of(token);
}

bool dgraft_sessions_has_other_token(const struct sessions *sessions, dgraft_index id, uint64_t token)
{
    const struct session *session = find(sessions, id);
    const uint64_t fraction = session != NULL ? session->timeout_ns % NS_PER_S : 0;
    return fraction != 0 && fraction != fraction_of(token);
}

static bool has_timeout(const struct session *session, uint64_t timeout_ns)
{
    return session != NULL && session->timeout_ns / NS_PER_S == timeout_ns / NS_PER_S;
}

bool dgraft_sessions_has_timeout(const struct sessions *sessions, dgraft_index id, uint64_t timeout_ns)
{
    return has_timeout(find(sessions, id), timeout_ns);
}

uint32_t dgraft_sessions_count_used(const struct sessions *sessions, uint64_t within_ns)
{
    uint32_t count = 0;
    for (const struct session *session = sessions->latest;
         session != NULL && sessions->time_ns - session->heard_ns < within_ns; session = session->before) {
        count++;
    }
    return count;
}

uint32_t dgraft_sessions_list(const struct sessions *sessions, uint64_t timeout_ns, dgraft_index unused_after,
                              dgraft_index *ids, uint32_t max)
{
    uint32_t count = 0;
    for (const struct session *session = sessions->oldest; session != NULL; session = session->after) {
        if (has_timeout(session, timeout_ns) && count++ < max && session->heard <= unused_after) {
            ids[count - 1] = session->id;
        }
    }
    return count;
}

/* Members compare it, so its numbers have one byte order. */
uint64_t dgraft_sessions_digest(const struct sessions *sessions)
{
    const uint64_t head[3] = {htole64(sessions->count), htole64(sessions->log_time_ns), htole64(sessions->time_ns)};
    uint64_t hash = XXH3_64bits(head, sizeof head);
    for (uint32_t i = 0; i < sessions->count; i++) {
        const struct session *session = sessions->items[i];
        const uint64_t fields[5] = {htole64(session->id), htole64(session->timeout_ns), htole64(session->heard_ns),
                                    htole64(session->heard), htole64(session->newest)};
        hash = XXH3_64bits_withSeed(fields, sizeof fields, hash);
        for (uint32_t s = 0; s < SESSION_WINDOW; s++) {
            const struct session_done *done = &session->done[s];
            if (done->position.index != 0) {
                const uint64_t about[4] = {htole64(s), htole64(done->position.index), htole64(done->position.term),
                                           htole64(done->answer.size)};
                hash = XXH3_64bits_withSeed(about, sizeof about, hash);
                hash = XXH3_64bits_withSeed(done->answer.bytes, done->answer.size, hash);
            }
        }
    }
    return hash;
}
