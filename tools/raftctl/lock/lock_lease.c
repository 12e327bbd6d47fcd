/* Acquires, renews and releases a lock (lock_lease.h). */
#include "lock_lease.h"
#include "wire/posix/min_max.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#define PADDED_BYTES 256u /* enough for any valid host name */

struct lock_fields {
    char holder[LOCK_HOLDER_BYTES];
    uint64_t lease_ns;
    uint64_t time_ms;
    uint64_t ran_ms;
    char cluster[LOCK_FINGERPRINT_BYTES];
};

/* Returns whether a value is that of a lock. */
static bool parse_value(const struct lock_value *value, struct lock_fields *fields)
{
    int format = 0;
    const char *holder = "";
    json_int_t beat = 0;
    json_int_t lease_ms = 0;
    json_int_t time_ms = 0;
    const char *cluster = "";
    json_int_t ran_ms = 0;
    json_t *object = value->size <= sizeof value->text ? json_loadb(value->text, value->size, 0, NULL) : NULL;
    const bool is_complete =
        json_unpack(object, "{s:i,s:s,s:I,s:I,s:I,s?s,s?I}", "raftctl_lock", &format, "holder", &holder, "beat", &beat,
                    "lease_ms", &lease_ms, "time_ms", &time_ms, "cluster", &cluster, "ran_ms", &ran_ms) == 0;

    (void)snprintf(fields->holder, sizeof fields->holder, "%s", holder);
    fields->lease_ns = (uint64_t)lease_ms * NS_PER_MS;
    fields->time_ms = (uint64_t)time_ms;
    fields->ran_ms = (uint64_t)ran_ms;
    (void)snprintf(fields->cluster, sizeof fields->cluster, "%s", cluster);
    json_decref(object);
    return is_complete && format == 1 && (uint64_t)lease_ms <= LOCK_LEASE_MAX_NS / NS_PER_MS;
}

/* Replaces the last known value by this holder's next one. */
static enum lock_answer put_value(struct lock_lease *lock, uint64_t lease_ns, uint64_t *index, uint64_t until_ns)
{
    struct lock_value next;
    json_t *object = json_pack(
        "{s:i,s:s,s:I,s:I,s:I,s:s,s:I}", "raftctl_lock", 1, "holder", lock->holder, "beat", (json_int_t)++lock->beat,
        "lease_ms", (json_int_t)((lease_ns + NS_PER_MS - 1) / NS_PER_MS), "time_ms", (json_int_t)lock_store_date_ms(),
        "cluster", lock->cluster.fingerprint, "ran_ms", (json_int_t)lock->ran_ms);
    next.size = json_dumpb(object, next.text, sizeof next.text, JSON_COMPACT);
    json_decref(object);
    if (next.size == 0 || next.size > sizeof next.text) {
        (void)snprintf(lock->store->why, sizeof lock->store->why, "out of memory");
        return LOCK_REFUSED;
    }

    memset(next.text + next.size, ' ', sizeof next.text - next.size);
    next.size = dgraft_max_size(next.size, PADDED_BYTES);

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

/* Takes note of a value that a contender has read. */
static void note_value(struct lock_lease *lock, const struct lock_value *value, struct lock_fields fields)
{
    const bool has_changed = lock->seen_ns != 0 && values_differ(value, &lock->value);
    if (lock->seen_ns != 0 && !has_changed) {
        return;
    }

    lock->value = *value;
    lock->seen_ns = lock_store_now_ns();
    lock->ran_before_ms = strcmp(fields.holder, lock->holder) == 0 ? lock->ran_before_ms : fields.ran_ms;
    if (value->size == LOCK_ABSENT) {
        return; /* if the key was deleted, its holder may not know that yet, so its lease still counts */
    }

    /* A put without an answer may have stored our own value. Its index is unknown, so another put must follow. */
    const uint64_t date_ms = lock_store_date_ms();
    const uint64_t age_ms = dgraft_max(date_ms, fields.time_ms) - dgraft_min(date_ms, fields.time_ms);
    lock->rival_lease_ns = strcmp(fields.holder, lock->holder) == 0 ? 0 : fields.lease_ns;
    lock->rival_is_alive = has_changed || age_ms <= fields.lease_ns / NS_PER_MS;
    memcpy(lock->rival, fields.holder, sizeof lock->rival);
}

/* Returns when a contender's next request must end. */
static uint64_t request_end_ns(uint64_t answer_by_ns)
{
    const uint64_t now_ns = lock_store_now_ns();
    return dgraft_min(dgraft_max(answer_by_ns, now_ns + NS_PER_S), now_ns + LOCK_PATIENCE_NS);
}

static uint64_t expiry_ns(const struct lock_lease *lock)
{
    return lock->seen_ns + lock->rival_lease_ns + lock->rival_lease_ns / 16;
}

/* Reads the key. Returns TAKEN while it is held, and otherwise reads the cluster's times. */
static enum lock_result read_lock(struct lock_lease *lock, struct lock_fields *fields, uint64_t answer_by_ns,
                                  uint64_t *until_ns)
{
    struct lock_value value;
    enum lock_answer answer = lock_store_get(lock->store, &value, request_end_ns(answer_by_ns));
    if (answer != LOCK_DONE) {
        lock->seen_ns = 0; /* the holder could not renew either */
        return result_of_failure(answer);
    }
    if (value.size != LOCK_ABSENT && !parse_value(&value, fields)) {
        return LOCK_NOT_A_LOCK;
    }

    /* A client turns to a restored cluster only after LOCK_PATIENCE_NS, so requests until then reach the same one. */
    *until_ns = request_end_ns(answer_by_ns);
    note_value(lock, &value, *fields);
    if (lock->period_ns == 0 && lock_store_now_ns() < expiry_ns(lock)) {
        return LOCK_TAKEN;
    }
    if ((answer = lock_store_ask_cluster(lock->store, &lock->cluster, *until_ns)) != LOCK_DONE) {
        return result_of_failure(answer);
    }
    if (lock->period_ns != 0 && lock->cluster.time_ms == 0) {
        (void)snprintf(lock->store->why, sizeof lock->store->why, "--once-per needs raftd 0.11.0 on all members");
        return LOCK_FAILED;
    }

    if (lock->period_ns != 0 && lock->ran_before_ms != 0 &&
        lock->ran_before_ms + lock->period_ns / NS_PER_MS > lock->cluster.time_ms) {
        return LOCK_HAS_RUN;
    }
    return lock_store_now_ns() < expiry_ns(lock) ? LOCK_TAKEN : LOCK_OK;
}

/* Returns for how much longer a holder from before a restore may run. */
static uint64_t restore_wait_ns(const struct lock_lease *lock, const struct lock_fields *fields)
{
    const bool was_granted = fields->cluster[0] != '\0' && strcmp(fields->cluster, lock->cluster.fingerprint) == 0;
    const uint64_t lease_ms = (lock->lease_ns + lock->lease_ns / 16) / NS_PER_MS + 1;
    return was_granted ? 0 : dgraft_sub_or_zero(lease_ms, lock->cluster.restored_for_ms) * NS_PER_MS;
}

enum lock_result lock_lease_acquire(struct lock_lease *lock, uint64_t give_up_ns, uint64_t answer_by_ns)
{
    for (;;) {
        struct lock_fields fields = {.lease_ns = 0};
        uint64_t until_ns = 0;
        const enum lock_result result = read_lock(lock, &fields, answer_by_ns, &until_ns);
        if (result != LOCK_OK && result != LOCK_TAKEN) {
            return result;
        }

        const uint64_t now_ns = lock_store_now_ns();
        const bool is_held = result == LOCK_TAKEN;
        const uint64_t free_ns = is_held ? expiry_ns(lock) : now_ns + restore_wait_ns(lock, &fields);
        if (is_held || now_ns < free_ns) {
            const uint64_t end_ns = is_held && lock->rival_is_alive ? give_up_ns : UINT64_MAX;
            if (now_ns >= end_ns) {
                return LOCK_TAKEN;
            }
            if ((!is_held || (!lock->rival_is_alive && free_ns > give_up_ns)) && lock->outwaits != NULL) {
                lock->outwaits(lock, dgraft_sub_or_zero(free_ns, now_ns), is_held ? lock->rival : NULL);
                lock->outwaits = NULL;
            }
            lock_store_await_change(lock->store, dgraft_min(dgraft_min(free_ns, end_ns), now_ns + LOCK_PATIENCE_NS));
            continue;
        }

        /* A second put uses up the period, so a contender that gives up during an outage has not done that. */
        lock->ran_ms = lock->ran_before_ms;
        enum lock_answer answer = put_value(lock, lock->lease_ns, &lock->fence, until_ns);
        if (answer == LOCK_DONE && lock->period_ns != 0 && lock_store_now_ns() <= lock->sent_ns + lock->lease_ns / 2) {
            lock->ran_ms = lock->cluster.time_ms;
            answer = put_value(lock, lock->lease_ns, &(uint64_t){0}, request_end_ns(UINT64_MAX));
        }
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
        if (lock->is_stale) {
            answer = lock_store_get(lock->store, &lock->value, until_ns);
            if (answer != LOCK_DONE) {
                return result_of_failure(answer);
            }
            if (!parse_value(&lock->value, &fields) || strcmp(fields.holder, lock->holder) != 0) {
                return LOCK_TAKEN;
            }
        }
        answer = put_value(lock, lease_ns, &(uint64_t){0}, until_ns);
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
