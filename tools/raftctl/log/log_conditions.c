/* Replays raftd's writes on hashes of keys and values (log_conditions.h), by the rules of kv_store.c. */
#include "log_conditions.h"

#define HASH_NONFATAL_OOM 1
#include "tools/common/kv/kv_scan.h"
#include <stdlib.h>
#include <uthash.h>
#include <xxhash.h>

enum { KEYS_MAX = 1000000 };

enum knowledge { VALUE_ABSENT = 0, VALUE_HASHED, VALUE_PRESENT /* but not known */, VALUE_UNKNOWN };

struct value {
    enum knowledge knowledge;
    XXH128_hash_t hash;
};

struct key {
    XXH128_hash_t name;
    struct value stored; /* in the snapshot */
    struct value now;
    uint64_t run; /* in which `now` was set */
    UT_hash_handle hh;
};

/* An outcome that a session in the snapshot remembers. */
struct outcome {
    struct dgraft_position position;
    enum log_condition condition;
};

/* The state before a run of consecutive entries. */
enum origin { ORIGIN_UNKNOWN, ORIGIN_EMPTY, ORIGIN_SNAPSHOT };

struct log_conditions {
    struct key *keys;
    const struct log_filter *filter; /* NULL: no key is added during a replay */
    bool overflowed;                 /* a key could not be added, so one that is not listed may exist */
    uint64_t run;
    enum origin origin;
    dgraft_index next; /* 0: no run has begun */
    uint32_t version;  /* of the cluster's commands */

    dgraft_index stored_index;
    uint32_t stored_version;  /* 0: no snapshot is loaded */
    struct outcome *outcomes; /* in the order of their indexes */
    size_t outcome_count;
    size_t outcome_capacity;
};

struct log_conditions *log_conditions_new(void)
{
    return calloc(1, sizeof(struct log_conditions));
}

void log_conditions_free(struct log_conditions *conditions)
{
    struct key *key = conditions->keys;
    HASH_CLEAR(hh, conditions->keys);
    while (key != NULL) {
        struct key *next = key->hh.next;
        free(key);
        key = next;
    }
    free(conditions->outcomes);
    free(conditions);
}

/* NOLINTNEXTLINE(readability-function-size): uthash's macro */
static struct key *find_key(const struct log_conditions *conditions, XXH128_hash_t name)
{
    struct key *key;
    HASH_FIND_BYHASHVALUE(hh, conditions->keys, &name, sizeof name, (unsigned)name.low64, key);
    return key;
}

/* NOLINTNEXTLINE(readability-function-size): uthash's macro */
static struct key *add_key(struct log_conditions *conditions, XXH128_hash_t name)
{
    struct key *key = calloc(1, sizeof *key);
    if (key == NULL) {
        return NULL;
    }
    key->name = name;
    HASH_ADD_BYHASHVALUE(hh, conditions->keys, name, sizeof name, (unsigned)name.low64, key);
    if (key->hh.tbl == NULL) {
        free(key);
        return NULL;
    }
    return key;
}

/* Returns NULL if a key is not watched. */
static struct key *watched_key(struct log_conditions *conditions, const uint8_t *bytes, size_t size)
{
    const XXH128_hash_t name = XXH3_128bits(bytes, size);
    struct key *key = find_key(conditions, name);
    if (key == NULL && conditions->filter != NULL && !conditions->overflowed &&
        log_filter_selects_key(conditions->filter, bytes, size)) {
        key = HASH_COUNT(conditions->keys) < KEYS_MAX ? add_key(conditions, name) : NULL;
        conditions->overflowed = key == NULL;
    }
    return key;
}

static bool watches_nothing(const struct log_conditions *conditions)
{
    return conditions->keys == NULL && conditions->filter == NULL;
}

void log_conditions_watch(struct log_conditions *conditions, const struct kv_command *command)
{
    const XXH128_hash_t name = XXH3_128bits(command->key, command->key_bytes);
    if (find_key(conditions, name) == NULL) {
        (void)add_key(conditions, name);
    }
}

void log_conditions_watch_all(struct log_conditions *conditions, const struct log_filter *filter)
{
    conditions->filter = filter;
}

void log_conditions_rewind(struct log_conditions *conditions)
{
    conditions->next = 0;
    conditions->stored_version = 0;
    conditions->outcome_count = 0;
    for (struct key *key = conditions->keys; key != NULL; key = key->hh.next) {
        key->stored = (struct value){.knowledge = VALUE_ABSENT};
    }
}

void log_conditions_forget(struct log_conditions *conditions)
{
    conditions->next = 0;
}

static struct value hashed_value(const uint8_t *bytes, size_t size)
{
    return (struct value){VALUE_HASHED, XXH3_128bits(bytes, size)};
}

static void load_pair(void *context, const struct kv_pair *pair)
{
    struct key *key = watched_key(context, pair->key, pair->key_bytes);
    if (key != NULL) {
        key->stored = hashed_value(pair->value, pair->value_bytes);
    }
}

static void load_outcome(void *context, struct dgraft_position position, enum kv_outcome outcome)
{
    struct log_conditions *conditions = context;
    if (conditions->outcome_count == conditions->outcome_capacity) {
        const size_t capacity = 2 * conditions->outcome_capacity + 64;
        struct outcome *larger = reallocarray(conditions->outcomes, capacity, sizeof *larger);
        if (larger == NULL) {
            return;
        }
        conditions->outcomes = larger;
        conditions->outcome_capacity = capacity;
    }

    conditions->outcomes[conditions->outcome_count++] =
        (struct outcome){position, outcome == KV_CONDITION_HELD ? LOG_CONDITION_HELD : LOG_CONDITION_FAILED};
}

static int compare_outcomes(const void *a, const void *b)
{
    const dgraft_index first = ((const struct outcome *)a)->position.index;
    const dgraft_index second = ((const struct outcome *)b)->position.index;
    return (first > second) - (first < second);
}

void log_conditions_load(struct log_conditions *conditions, struct dgraft_fs *fs, const char *path,
                         const struct dgraft_snapshot *snapshot)
{
    const struct kv_scan_visitor visitor = {.context = conditions, .outcome = load_outcome, .pair = load_pair};
    if (watches_nothing(conditions)) {
        return;
    }
    log_conditions_rewind(conditions);
    conditions->stored_index = snapshot->position.index;
    conditions->stored_version = kv_scan(fs, path, snapshot, &visitor);
    if (conditions->outcome_count > 0) {
        qsort(conditions->outcomes, conditions->outcome_count, sizeof(struct outcome), compare_outcomes);
    }
}

static enum log_condition remembered_condition(const struct log_conditions *conditions,
                                               const struct dgraft_entry *entry)
{
    const struct outcome wanted = {.position = {entry->index, entry->term}};
    if (conditions->stored_version == 0 || conditions->outcome_count == 0) {
        return LOG_CONDITION_UNKNOWN;
    }
    const struct outcome *found =
        bsearch(&wanted, conditions->outcomes, conditions->outcome_count, sizeof wanted, compare_outcomes);
    return found != NULL && found->position.term == entry->term ? found->condition : LOG_CONDITION_UNKNOWN;
}

static void begin_run(struct log_conditions *conditions, enum origin origin, uint32_t version)
{
    conditions->run++;
    conditions->origin = origin;
    conditions->version = version;
}

static void advance_to(struct log_conditions *conditions, dgraft_index index)
{
    if (conditions->stored_version != 0 && index == conditions->stored_index + 1) {
        begin_run(conditions, ORIGIN_SNAPSHOT, conditions->stored_version);
    } else if (index == 1) {
        begin_run(conditions, ORIGIN_EMPTY, 1);
    } else if (index != conditions->next) { /* a leader appends no condition before the upgrade */
        begin_run(conditions, ORIGIN_UNKNOWN, KV_VERSION_CONDITIONS);
    }
    conditions->next = index + 1;
}

static struct value current_value(const struct log_conditions *conditions, const struct key *key)
{
    if (key->run == conditions->run) {
        return key->now;
    }
    if (conditions->origin == ORIGIN_SNAPSHOT) {
        return key->stored;
    }
    return (struct value){.knowledge = conditions->origin == ORIGIN_EMPTY ? VALUE_ABSENT : VALUE_UNKNOWN};
}

static bool values_equal(struct value a, struct value b)
{
    return a.knowledge == b.knowledge && (a.knowledge != VALUE_HASHED || XXH128_isEqual(a.hash, b.hash) != 0);
}

/* Returns what is known of a key that has one of two values. */
static struct value either_value(struct value a, struct value b)
{
    const bool present = (a.knowledge == VALUE_HASHED || a.knowledge == VALUE_PRESENT) &&
                         (b.knowledge == VALUE_HASHED || b.knowledge == VALUE_PRESENT);
    return values_equal(a, b) ? a : (struct value){.knowledge = present ? VALUE_PRESENT : VALUE_UNKNOWN};
}

static enum log_condition check_condition(struct value value, const struct kv_command *command)
{
    if (value.knowledge == VALUE_UNKNOWN || (value.knowledge == VALUE_PRESENT && command->expected != NULL)) {
        return LOG_CONDITION_UNKNOWN;
    }
    const bool holds = command->expected == NULL
                           ? value.knowledge == VALUE_ABSENT
                           : values_equal(value, hashed_value(command->expected, command->expected_bytes));
    return holds ? LOG_CONDITION_HELD : LOG_CONDITION_FAILED;
}

static struct value value_after(struct value before, const struct kv_command *command, enum log_condition condition)
{
    const struct value written = command->value != NULL ? hashed_value(command->value, command->value_bytes)
                                                        : (struct value){.knowledge = VALUE_ABSENT};
    if (condition == LOG_CONDITION_NONE || condition == LOG_CONDITION_HELD) {
        return written;
    }
    if (command->expected == NULL && before.knowledge == VALUE_UNKNOWN) { /* it existed, or was created */
        return (struct value){.knowledge = VALUE_PRESENT};
    }
    return condition == LOG_CONDITION_FAILED ? before : either_value(before, written);
}

static enum log_condition apply_write(const struct log_conditions *conditions, struct key *key,
                                      const struct log_entry *entry, enum inspect_status status)
{
    const struct value before = current_value(conditions, key);
    enum log_condition condition = LOG_CONDITION_NONE;
    if (log_entry_has_condition(entry)) {
        if (conditions->version < KV_VERSION_CONDITIONS) {
            return LOG_CONDITION_FAILED;
        }
        condition = remembered_condition(conditions, &entry->record->entry);
        if (condition == LOG_CONDITION_UNKNOWN) {
            condition = check_condition(before, &entry->command);
        }
    }

    const struct value after = value_after(before, &entry->command, condition);
    key->run = conditions->run;
    key->now = status == INSPECT_STATUS_OK ? after : either_value(before, after);

    /* If it is a retry, its condition was checked at another time. */
    return status == INSPECT_STATUS_OK ? condition : LOG_CONDITION_UNKNOWN;
}

enum log_condition log_conditions_apply(struct log_conditions *conditions, const struct log_entry *entry,
                                        enum inspect_status status)
{
    struct dgraft_session_entry session;
    if (watches_nothing(conditions) || !log_entry_is_intact(entry)) {
        return LOG_CONDITION_UNKNOWN;
    }

    advance_to(conditions, entry->record->entry.index);
    if (entry->kind == LOG_KIND_SESSION &&
        dgraft_session_entry_decode(entry->bytes, entry->size, &session) == DGRAFT_ACCEPT &&
        session.act == DGRAFT_SESSION_UPGRADE && session.version > conditions->version) {
        conditions->version = session.version;
    }
    if (status == INSPECT_STATUS_DUPLICATE || status == INSPECT_STATUS_REJECTED) {
        return LOG_CONDITION_NONE;
    }
    if (entry->kind == LOG_KIND_COMMAND) { /* a newer version's command may have changed any key */
        log_conditions_forget(conditions);
    }

    struct key *key =
        log_entry_has_key(entry) ? watched_key(conditions, entry->command.key, entry->command.key_bytes) : NULL;
    return key != NULL ? apply_write(conditions, key, entry, status) : LOG_CONDITION_UNKNOWN;
}
