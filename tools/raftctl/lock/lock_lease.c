/* Acquires, renews and releases a lock (lock_lease.h). */
#include "lock_lease.h"
#include "wire/posix/min_max.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#define VALUE_FORMAT "{s:i,s:s,s:I,s:I,s:I}"

struct lock_fields {
    char holder[LOCK_HOLDER_BYTES];
    uint64_t lease_ns;
    uint64_t time_ms;
};

/* Returns whether a value is that of a lock. */
static bool parse_value(const struct lock_value *value, struct lock_fields *fields)
{
    int format = 0;
    const char *holder = "";
    json_int_t beat = 0;
    json_int_t lease_ms = 0;
    json_int_t time_ms = 0;
    json_t *object = value->size <= sizeof value->text ? json_loadb(value->text, value->size, 0, NULL) : NULL;
    const bool is_complete = json_unpack(object, VALUE_FORMAT, "raftctl_lock", &format, "holder", &holder, "beat",
                                         &beat, "lease_ms", &lease_ms, "time_ms", &time_ms) == 0;

    (void)snprintf(fields->holder, sizeof fields->holder, "%s", holder);
    fields->lease_ns = (uint64_t)lease_ms * NS_PER_MS;
    fields->time_ms = (uint64_t)time_ms;
    json_decref(object);
    return is_complete && format == 1 && (uint64_t)lease_ms <= LOCK_LEASE_MAX_NS / NS_PER_MS;
}

/* Replaces the last known value by this holder's next one. */
static enum lock_answer put_value(struct lock_lease *lock, uint64_t lease_ns, uint64_t *index, uint64_t until_ns)
{
    struct lock_value next;
    json_t *object =
        json_pack(VALUE_FORMAT, "raftctl_lock", 1, "holder", lock->holder, "beat", (json_int_t)++lock->beat, "lease_ms",
                  (json_int_t)((lease_ns + NS_PER_MS - 1) / NS_PER_MS), "time_ms", (json_int_t)lock_store_date_ms());
    next.size = json_dumpb(object, next.text, sizeof next.text, JSON_COMPACT);
    json_decref(object);
    if (next.size == 0 || next.size > sizeof next.text) {
        (void)snprintf(lock->store->why, sizeof lock->store->why, "out of memory");
        return LOCK_REFUSED;
    }

    const uint64_t sent_ns = lock_store_now_ns();
    const enum lock_answer answer = lock_store_swap(lock->store, &lock->value, &next, index, until_ns);
    lock->is_stale = answer != LOCK_DONE;
    if (answer == LOCK_DONE) {
        lock->value = next;
        lock->sent_ns = sent_ns;
    }
    return answer;
}

static enum lock_result result_of_failure(enum lock_answer answer)
{
    return answer == LOCK_REFUSED ? LOCK_FAILED : LOCK_NO_ANSWER;
}

static bool values_differ(const struct lock_value *a, const struct lock_value *b)
{
    return a->size != b->size || (a->size != LOCK_ABSENT && memcmp(a->text, b->text, a->size) != 0);
}

/* Takes note of a value that a contender has read. Returns false if it is no lock's. */
static bool note_value(struct lock_lease *lock, const struct lock_value *value)
{
    struct lock_fields fields;
    if (value->size != LOCK_ABSENT && !parse_value(value, &fields)) {
        return false;
    }

    const bool has_changed = lock->seen_ns != 0 && values_differ(value, &lock->value);
    if (lock->seen_ns != 0 && !has_changed) {
        return true;
    }

    lock->value = *value;
    lock->seen_ns = lock_store_now_ns();
    if (value->size == LOCK_ABSENT) {
        return true; /* if the key was deleted, its holder may not know that yet, so its lease still counts */
    }

    /* A put without an answer may have stored our own value. Its index is unknown, so another put must follow. */
    const uint64_t date_ms = lock_store_date_ms();
    const uint64_t age_ms = dgraft_max(date_ms, fields.time_ms) - dgraft_min(date_ms, fields.time_ms);
    lock->rival_lease_ns = strcmp(fields.holder, lock->holder) == 0 ? 0 : fields.lease_ns;
    lock->rival_is_alive = has_changed || age_ms <= fields.lease_ns / NS_PER_MS;
    memcpy(lock->rival, fields.holder, sizeof lock->rival);
    return true;
}

/* Returns when a contender's next request must end. */
static uint64_t request_end_ns(uint64_t answer_by_ns)
{
    const uint64_t now_ns = lock_store_now_ns();
    return dgraft_min(dgraft_max(answer_by_ns, now_ns + NS_PER_S), now_ns + LOCK_PATIENCE_NS);
}

enum lock_result lock_lease_acquire(struct lock_lease *lock, uint64_t give_up_ns, uint64_t answer_by_ns)
{
    for (;;) {
        struct lock_value value;
        enum lock_answer answer = lock_store_get(lock->store, &value, request_end_ns(answer_by_ns));
        if (answer != LOCK_DONE) {
            lock->seen_ns = 0; /* the holder could not renew either */
            return result_of_failure(answer);
        }
        if (!note_value(lock, &value)) {
            return LOCK_NOT_A_LOCK;
        }

        const uint64_t now_ns = lock_store_now_ns();
        const uint64_t free_ns = lock->seen_ns + lock->rival_lease_ns + lock->rival_lease_ns / 16;
        if (now_ns < free_ns) {
            const uint64_t end_ns = lock->rival_is_alive ? give_up_ns : UINT64_MAX;
            if (now_ns >= end_ns) {
                return LOCK_TAKEN;
            }
            if (!lock->rival_is_alive && free_ns > give_up_ns && lock->outwaits != NULL) {
                lock->outwaits(lock, free_ns - now_ns);
                lock->outwaits = NULL;
            }
            lock_store_await_change(lock->store, dgraft_min(dgraft_min(free_ns, end_ns), now_ns + LOCK_PATIENCE_NS));
            continue;
        }

        answer = put_value(lock, lock->lease_ns, &lock->fence, request_end_ns(answer_by_ns));
        if (answer == LOCK_DIFFERS) {
            continue;
        }
        if (answer != LOCK_DONE) {
            return result_of_failure(answer);
        }
        if (lock_store_now_ns() > lock->sent_ns + lock->lease_ns / 2) {
            (void)snprintf(lock->store->why, sizeof lock->store->why,
                           "the cluster took more than half of the lease to answer: give a longer --lease");
            return LOCK_NO_ANSWER;
        }
        return LOCK_OK;
    }
}

/* Stores the next value, if the key still has one of this holder's. */
static enum lock_result replace_own_value(struct lock_lease *lock, uint64_t lease_ns, uint64_t until_ns)
{
    enum lock_answer answer = LOCK_DIFFERS;
    while (answer == LOCK_DIFFERS) {
        struct lock_fields fields;
        uint64_t index = 0;
        if (lock->is_stale) {
            answer = lock_store_get(lock->store, &lock->value, until_ns);
            if (answer != LOCK_DONE) {
                return result_of_failure(answer);
            }
            if (!parse_value(&lock->value, &fields) || strcmp(fields.holder, lock->holder) != 0) {
                return LOCK_TAKEN;
            }
        }
        answer = put_value(lock, lease_ns, &index, until_ns);
    }
    return answer == LOCK_DONE ? LOCK_OK : result_of_failure(answer);
}

enum lock_result lock_lease_renew(struct lock_lease *lock, uint64_t until_ns)
{
    return replace_own_value(lock, lock->lease_ns, until_ns);
}

enum lock_result lock_lease_release(struct lock_lease *lock, uint64_t until_ns)
{
    return replace_own_value(lock, 0, until_ns);
}
