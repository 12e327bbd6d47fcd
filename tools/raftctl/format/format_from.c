/* Makes a new cluster from the keys of an old one (format_from.h). */
#include "format_from.h"

#include "format_damaged.h"
#include "node/restore/restore_finish.h"
#include "storage/names/file_names.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/kv/kv_owner.h"
#include "tools/common/kv/kv_snapshot.h"
#include "tools/common/kv/kv_store.h"
#include "tools/common/point/point_report.h"
#include "tools/raftctl/common/point_options.h"
#include "tools/raftctl/input/input_files.h"
#include "wire/posix/plural.h"

#include <dgraft/restore.h>
#include <dgraft/stored_state.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#define READS_MAX 5 /* for the directory of a running node, which removes files meanwhile */

struct format_from_result {
    uint64_t keys;
    uint64_t bytes;
    struct dgraft_stored_state state;
    struct restore_start start;
    bool complete;            /* no confirmed write can follow it */
    struct dgraft_why doubts; /* otherwise: why one may */
    struct format_damaged damaged;
};

/* Initial members that begin with other keys than these must not take each other for members of one cluster. */
static uint64_t mix_missing(uint64_t origin, const struct format_damaged *damaged)
{
    const uint64_t prime = UINT64_C(0x9e3779b97f4a7c15);
    const struct format_range *missing = &damaged->missing.entries;
    if (missing->count != 0) {
        origin = (((origin ^ missing->count) * prime ^ missing->first) * prime ^ missing->last) * prime;
    }
    return damaged->snapshot[0] != '\0' ? (origin ^ damaged->mark) * prime : origin;
}

/* Replaces the store by a new one. Returns false if there is no memory. */
static bool replace_store(struct kv **kv)
{
    kv_free(*kv);
    *kv = kv_new();
    return *kv != NULL;
}

/* Adds to a refusal whether --accept-loss helps. `damage`: the source is a node's, and damaged. */
static void print_remedy(const struct format_from *what, bool helps, bool damage, struct dgraft_why *why)
{
    const struct dgraft_why found = *why;
    if (helps) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                             "%.340s. If no other node and no backup has what is missing, add "
                             "--accept-loss: the new cluster then gets what can be read",
                             found.text);
    } else if (damage && what->accept_loss) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                             "%.340s. No intact checksum covers any of its keys, so none can be saved", found.text);
    }
}

/* Returns why the keys of damaged files may be wrong: those of the intact snapshot, or of a newer, damaged one. */
static struct dgraft_why judge_damaged(const char *path, struct dgraft_inspect_summary summary,
                                       const struct format_damaged *damaged)
{
    struct dgraft_why suspect;
    if (!dgraft_stored_is_suspect(input_fs(), path, &summary, &suspect) && damaged->intact > 0) {
        summary.snapshot = damaged->position;
        summary.suspect = damaged->suspect;
        (void)dgraft_stored_is_suspect(input_fs(), path, &summary, &suspect);
    }
    return suspect.code != DGRAFT_OK ? suspect : damaged->distrust;
}

/* Loads the old keys once. Damage before an earlier point is not passed over. *again: a running node may have removed
 * or renamed files meanwhile. */
static enum dgraft_status read_once(const struct format_from *what, struct kv **kv, uint64_t *origin, bool last_try,
                                    bool *again, struct format_from_result *result, struct dgraft_why *why)
{
    if (!replace_store(kv)) {
        return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
    }

    const struct dgraft_state_machine machine = kv_machine(*kv);
    const bool is_whole = !point_given(&what->source);
    enum dgraft_status status = dgraft_stored_state_load_to(input_fs(), &what->source, &machine, &result->state, why);
    struct dgraft_inspect_summary summary = result->state.summary;
    struct dgraft_position applied = result->state.applied;
    if (status == DGRAFT_OK) {
        status = point_check(&what->source, &result->state, why);
    }
    if (status == DGRAFT_OK && is_whole && applied.index < summary.last.index) {
        status = dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                                "%.300s: entry %" PRIu64 " cannot be read; `raftctl inspect` says more",
                                what->source.path, applied.index + 1);
    }

    const bool damaged = status == DGRAFT_STATUS_DAMAGED && is_whole &&
                         ((summary.damages != 0 && (summary.segments != 0 || summary.snapshot.index != 0)) ||
                          format_damaged_helps(what->source.path));
    *again = status != DGRAFT_OK && is_whole && summary.running && !last_try;
    if (damaged && !*again && what->accept_loss) {
        if (!replace_store(kv)) {
            return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
        }
        char snapshot[PATH_MAX];
        (void)snprintf(snapshot, sizeof snapshot, "%s/" DGRAFT_SNAPSHOT_FORMAT, what->source.path,
                       summary.snapshot.index, summary.snapshot.term);
        status = format_damaged_load(what->source.path, summary.snapshot.index != 0 ? snapshot : NULL,
                                     summary.identity.cluster, *kv, &applied, &result->damaged);
        result->state.suspect = judge_damaged(what->source.path, summary, &result->damaged);
        summary.end_lost = summary.end_lost || result->damaged.missing.end_lost;
        summary.last = applied; /* `missing` names what was passed over */
        result->state.version = result->damaged.missing.version;
        result->state.log_time_ns = 0;
        dgraft_log_point_raise(&result->state.end, applied, 0);
        *why = result->damaged.why;
    } else if (status == DGRAFT_STATUS_DAMAGED && is_whole) {
        print_remedy(what, damaged && !what->accept_loss, summary.damages != 0, why);
    }

    *origin = mix_missing(dgraft_restore_origin(&summary, &applied), &result->damaged);
    result->state.applied = applied;
    if (status == DGRAFT_OK) {
        result->state.summary = summary;
        result->complete = dgraft_restore_is_complete_to(input_fs(), &what->source, &result->state, &result->doubts);
    }
    return status;
}

static enum dgraft_status read_source(const struct format_from *what, struct kv **kv, uint64_t *origin,
                                      struct format_from_result *result, struct dgraft_why *why)
{
    enum dgraft_status status = DGRAFT_STATUS_NO_MEMORY;
    bool again = true;
    for (int i = 1; again; i++) {
        status = read_once(what, kv, origin, i == READS_MAX, &again, result, why);
    }
    return status;
}

/* Returns a hash of all keys and values that does not depend on their order. */
static uint64_t fingerprint_of(const struct kv *kv)
{
    struct kv_pair pair;
    uint64_t sum = 0;
    for (kv_items_walk_begin(kv->items); kv_items_walk_at(kv->items, &pair); kv_items_walk_on(kv->items)) {
        uint8_t digests[16];
        dgraft_put_u64(digests, dgraft_snapshot_digest(pair.key, pair.key_bytes));
        dgraft_put_u64(digests + 8, dgraft_snapshot_digest(pair.value, pair.value_bytes));
        sum += dgraft_snapshot_digest(digests, sizeof digests);
    }
    kv_items_walk_end(kv->items);
    return sum | 1;
}

static enum dgraft_status make(const struct format_from *what, struct kv *kv, uint64_t origin,
                               struct format_from_result *result, struct dgraft_why *why)
{
    const struct dgraft_state_machine machine = kv_machine(kv);
    const struct dgraft_restore restore = {.directory = what->directory,
                                           .cluster = what->cluster,
                                           .members = what->members,
                                           .node = what->node,
                                           .machine = &machine,
                                           .origin = origin,
                                           .fingerprint = fingerprint_of(kv),
                                           .program = KV_PROGRAM,
                                           .version = result->state.version,
                                           .continues = result->state.end,
                                           .skip = what->skip};
    struct kv_stats stats;

    kv->hash = 0; /* it belongs to the old log, like the numbers */
    kv->stats = (struct kv_stats){.applied = 0};
    kv_stats(kv, &stats);
    result->keys = stats.keys;
    result->bytes = stats.bytes;
    result->start = dgraft_restore_start(dgraft_system_posix(), &restore, result->state.end.position);
    result->start.source = result->state.summary.identity.cluster;
    return dgraft_restore_on(dgraft_system_posix(), &restore, &result->start, why);
}

void format_from_print_point(const struct format_from *what, const struct dgraft_stored_state *state,
                             const struct restore_start *start)
{
    char text[RESTORE_START_TEXT_BYTES];
    *what->restored = state->applied.index;
    if (input_has_rebuilt_header()) {
        (void)puts("  a segment's header is damaged, and the batches after it were read all the same");
    }

    point_print(stdout, input_fs(), &what->source, state, point_period_end_ns());
    if (!start->awaits_voters) {
        (void)printf("  new entries    from index %" PRIu64 " on\n", start->position.index + 1);
    }
    (void)printf("  %s\n", dgraft_restore_describe_start(start, "--skip ", text));
    (void)fflush(stdout);
    point_warn_of_restore(&what->source, state);
    if (what->skip != 0 && what->skip != DGRAFT_RESTORE_SKIP_NONE && start->position.index < start->now) {
        (void)fputs(
            "warning: a cluster that was restored without --skip has had higher indexes than this one. If there "
            "was one, restore again without --skip\n",
            stderr);
    }
    if (state->summary.running) {
        (void)fprintf(stderr,
                      "warning: the %s is still running. If its log grows, "
                      "members that are restored later refuse this one; stop it first\n",
                      state->summary.term == DGRAFT_ARCHIVE_TERM ? "archiver" : "old node");
    }
}

static void print_saved(const struct format_from *what, const struct format_from_result *result)
{
    char escaped[2 * DGRAFT_WHY_BYTES];
    char text[POINT_TEXT_BYTES];
    (void)printf(
        "%" PRIu64 " key%s, %" PRIu64 " byte%s, as of %s of the old cluster\n", result->keys, plural_s(result->keys),
        result->bytes, plural_s(result->bytes),
        point_text(result->state.applied.index, point_given(&what->source) ? result->state.log_time_ns : 0, text));
    format_from_print_point(what, &result->state, &result->start);
    format_damaged_print(&result->damaged);
    if (result->damaged.intact > 0 && result->state.suspect.code != DGRAFT_OK) {
        (void)fprintf(stderr, "warning: %s\n", cli_escape_text(result->state.suspect.text, escaped, sizeof escaped));
    }
    if (!result->complete) {
        (void)printf("  %s\n", cli_escape_text(result->doubts.text, escaped, sizeof escaped));
    }
}

enum dgraft_status format_from_judge_doubts(const struct format_from *what, const struct dgraft_stored_state *state,
                                            const struct dgraft_why *doubts, struct dgraft_why *why)
{
    if (doubts->code == DGRAFT_STATUS_UNSUPPORTED) {
        *why = *doubts;
        return why->code;
    }
    if (what->accept_loss) {
        return DGRAFT_OK;
    }

    if (point_given(&what->source)) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "%.360s", doubts->text);
        dgraft_restore_advise_point(state, why);
        return DGRAFT_STATUS_CONFIG;
    }
    return dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                          "%.360s. While a majority of the voters lives, use `raftctl backup` or `raftctl member` "
                          "instead. If nothing has more than this, add --accept-loss",
                          doubts->text);
}

enum dgraft_status format_from(const struct format_from *what, struct dgraft_why *why)
{
    struct format_from_result result = {.keys = 0};
    struct kv *kv = NULL;
    uint64_t origin = 0;
    enum dgraft_status status = read_source(what, &kv, &origin, &result, why);
    if (status == DGRAFT_OK && !result.complete) {
        status = format_from_judge_doubts(what, &result.state, &result.doubts, why);
    }
    if (status == DGRAFT_OK) {
        status = make(what, kv, origin, &result, why);
    }
    if (status == DGRAFT_OK) {
        print_saved(what, &result);
    }
    kv_free(kv);
    return status;
}
