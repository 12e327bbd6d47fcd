/* Compares each backup with the other files: they must have the same entry at the backup's index and, for raftd, give
 * the same keys after it. Another program's saved bytes are not compared, because equal states need not give equal
 * bytes. */
#include "tools/common/kv/kv_owner.h"
#include "tools/common/kv/kv_snapshot.h"
#include "tools/common/kv/kv_store.h"
#include "tools/raftctl/common/point_options.h"
#include "verify_replicas.h"
#include "wire/posix/min_max.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

struct comparison {
    struct verify_report *report;
    const struct verify_replica *backup;
    const struct verify_replica *other;
    struct verify_finding finding;
    struct dgraft_stored_state state; /* of the backup */
    struct kv *keys;                  /* of the backup; NULL: it is another program's */
};

struct difference {
    uint64_t keys;
    char example[256];
};

static enum dgraft_status load_state(const struct comparison *comparison, const char *path, struct kv *keys,
                                     struct dgraft_stored_state *state, struct dgraft_why *why)
{
    const struct dgraft_stored_source source = {.path = path, .last_index = comparison->backup->summary.snapshot.index};
    if (keys == NULL) {
        return dgraft_stored_state_load_to(comparison->report->fs, &source, NULL, state, why);
    }
    const struct dgraft_state_machine machine = kv_machine(keys);
    return dgraft_stored_state_load_to(comparison->report->fs, &source, &machine, state, why);
}

static void report_not_compared(struct comparison *comparison, const char *reason)
{
    comparison->report->backups_not_compared++;
    comparison->finding.kind = VERIFY_BACKUP_UNCOMPARED;
    comparison->finding.severity = DGRAFT_SEVERITY_NOTE;
    verify_tell(comparison->report, comparison->finding,
                "compare a backup soon after it is made, with a member that is up to date",
                "the state in %.200s cannot be compared with %.200s: %s", comparison->backup->path,
                comparison->other->path, reason);
}

static void report_different(struct comparison *comparison, const char *how)
{
    comparison->finding.kind = VERIFY_BACKUP_DIFFERS;
    comparison->finding.severity = DGRAFT_SEVERITY_DAMAGE;
    verify_tell(comparison->report, comparison->finding,
                "keep both. Check that the backup is of this cluster, and compare it with the other members",
                "%.200s differs from %.200s at entry %" PRIu64 ": %s", comparison->backup->path,
                comparison->other->path, comparison->finding.first, how);
}

/* Returns whether the other files have the backup's last entry, and reports it if not. */
static bool compare_entry(struct comparison *comparison, dgraft_term term, uint64_t time_ns)
{
    const struct dgraft_stored_state *state = &comparison->state;
    const struct dgraft_inspect_summary *summary = &comparison->other->summary;
    const dgraft_index index = state->applied.index;
    char texts[2][POINT_TEXT_BYTES];
    char how[320];
    if (term == state->applied.term && time_ns == state->log_time_ns) {
        return true;
    }

    (void)snprintf(how, sizeof how, "the backup has %s of term %" PRIu64 ", the other %s of term %" PRIu64,
                   point_text(index, state->log_time_ns, texts[0]), state->applied.term,
                   point_text(index, time_ns, texts[1]), term);
    if (term != state->applied.term && index > summary->commit && index > summary->snapshot.index) {
        report_not_compared(comparison, "its entry at this index is uncommitted, and a later leader has replaced it");
    } else {
        report_different(comparison, how);
    }
    return false;
}

/* Counts the keys of `one` that `other` lacks, and with `values` also those whose values differ. */
static void count_different(const struct kv *one, const struct kv *other, const char *lacks, const char *values,
                            struct difference *difference)
{
    struct kv_pair pair;
    for (kv_items_walk_begin(one->items); kv_items_walk_at(one->items, &pair); kv_items_walk_on(one->items)) {
        const uint8_t *value;
        uint32_t bytes;
        const char *how = lacks;
        if (kv_find(other, pair.key, pair.key_bytes, &value, &bytes)) {
            how = bytes != pair.value_bytes || memcmp(value, pair.value, bytes) != 0 ? values : NULL;
        }
        if (how != NULL && difference->keys++ == 0) {
            (void)snprintf(difference->example, sizeof difference->example, "\"%.*s\" %s",
                           (int)dgraft_min32(pair.key_bytes, 160), (const char *)pair.key, how);
        }
    }
    kv_items_walk_end(one->items);
}

static void compare_keys(struct comparison *comparison, const struct kv *keys)
{
    struct difference difference = {.keys = 0};
    char how[320];
    if (keys != NULL) {
        count_different(comparison->keys, keys, "is only in the backup", "has another value", &difference);
        count_different(keys, comparison->keys, "is not in the backup", NULL, &difference);
    }
    if (difference.keys != 0) {
        (void)snprintf(how, sizeof how, "%" PRIu64 " key%s; for example, %s", difference.keys,
                       difference.keys == 1 ? " differs" : "s differ", difference.example);
        report_different(comparison, how);
        return;
    }

    comparison->finding.kind = VERIFY_BACKUP_MATCHES;
    comparison->finding.severity = DGRAFT_SEVERITY_NOTE;
    verify_tell(comparison->report, comparison->finding, "nothing", "%.200s matches %.200s at entry %" PRIu64 ": %s",
                comparison->backup->path, comparison->other->path, comparison->finding.first,
                keys != NULL ? "all keys and values are equal"
                             : "its term and time are equal; another program's state cannot be compared");
}

static void compare_with_other(struct comparison *comparison)
{
    const dgraft_index index = comparison->state.applied.index;
    struct dgraft_walk *walk = comparison->other->walk;
    struct dgraft_walk_step step;
    struct dgraft_stored_state state;
    struct dgraft_why why = {.text = ""};

    /* The log may have the entry although it is too short to rebuild the state. */
    dgraft_walk_seek(walk, index);
    const bool contradicts = dgraft_walk_next(walk, &step, &why) == DGRAFT_OK && step.what == DGRAFT_WALKED_ENTRY &&
                             step.first == index &&
                             !compare_entry(comparison, step.record.entry.term, step.record.log_time_ns);
    dgraft_walk_seek(walk, 1);
    if (contradicts) {
        return;
    }

    struct kv *keys = comparison->keys != NULL ? kv_new() : NULL;
    if (comparison->keys != NULL && keys == NULL) {
        report_not_compared(comparison, "out of memory");
    } else if (load_state(comparison, comparison->other->path, keys, &state, &why) != DGRAFT_OK) {
        if (why.remedy != NULL) {
            why.text[why.cause_bytes] = '\0'; /* that remedy is for a restore */
        }
        report_not_compared(comparison, why.text);
    } else if (compare_entry(comparison, state.applied.term, state.log_time_ns)) {
        compare_keys(comparison, keys);
    }
    kv_free(keys);
}

/* Returns whether a backup is compared with other files. Those of an archive would be too many: each is compared with
 * the folder before it, whose log leads to it, and only the newest with the members. */
static bool is_compared(const struct verify_report *report, unsigned backup, unsigned other)
{
    const struct verify_replica *replicas = report->replicas;
    if (replicas[backup].archive && replicas[other].archive) {
        return other + 1 == backup;
    }
    if (replicas[backup].archive) {
        return !replicas[other].backup && (backup + 1 == report->count || !replicas[backup + 1].archive);
    }
    if (replicas[other].archive) {
        const dgraft_index index = replicas[backup].summary.snapshot.index;
        return replicas[other].summary.snapshot.index <= index && index <= replicas[other].summary.last.index;
    }
    return !replicas[other].backup || other > backup;
}

static void compare_backup(struct verify_report *report, unsigned number)
{
    struct comparison comparison = {.report = report, .backup = &report->replicas[number]};
    const dgraft_index index = comparison.backup->summary.snapshot.index;
    struct dgraft_why why = {.text = "out of memory"};
    const bool foreign = kv_foreign(report->fs, comparison.backup->path, NULL);

    comparison.keys = foreign ? NULL : kv_new();
    const bool loaded =
        (foreign || comparison.keys != NULL) &&
        load_state(&comparison, comparison.backup->path, comparison.keys, &comparison.state, &why) == DGRAFT_OK;
    for (unsigned i = 0; i < report->count; i++) {
        comparison.other = &report->replicas[i];
        comparison.finding =
            (struct verify_finding){.of = UINT64_C(1) << number | UINT64_C(1) << i, .first = index, .last = index};
        if (!is_compared(report, number, i)) {
            continue;
        }
        if (loaded) {
            compare_with_other(&comparison);
        } else {
            report_not_compared(&comparison, why.text);
        }
    }
    kv_free(comparison.keys);
}

void verify_backups(struct verify_report *report)
{
    for (unsigned i = 0; i < report->count; i++) {
        if (report->replicas[i].backup && report->replicas[i].summary.snapshot.index != 0) {
            compare_backup(report, i);
        }
    }
}
