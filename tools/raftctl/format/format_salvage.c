/* Applies the readable entries of a damaged log (format_salvage.h).
 *
 * The log is read from its beginning. What it has up to the snapshot's last entry shows which commands took effect, and
 * holds keys that a damaged snapshot lacks. */
#include "format_salvage.h"

#include "format_sessions.h"
#include "node/client/kv/kv_protocol.h"
#include "node/state/machine_stream.h"
#include "wire/posix/min_max.h"

#include <dgraft/log_walk.h>
#include <stdio.h>

struct rest {
    const struct dgraft_state_machine *machine;
    const struct format_base *base;
    struct format_sessions sessions;
    struct dgraft_position *applied;
    struct format_missing *missing;
    dgraft_index before; /* entries up to this one were applied at the beginning */
    dgraft_index next;   /* the log is complete up to the entry before this one */
    dgraft_index passed; /* the last entry that was applied, or noted as missing */
    bool based;          /* the snapshot was added */
};

static enum dgraft_status no_memory(struct dgraft_why *why)
{
    (void)snprintf(why->text, sizeof why->text, "out of memory");
    return DGRAFT_STATUS_NO_MEMORY;
}

static uint32_t version_of(const struct rest *rest)
{
    return rest->sessions.upgraded_to != 0 ? rest->sessions.upgraded_to : 1;
}

static void apply_command(const struct rest *rest, const struct dgraft_record *record,
                          const struct dgraft_session_head *head)
{
    struct dgraft_remembered remembered = {.size = 0};
    const uint32_t skipped = head->session != 0 ? DGRAFT_SESSION_BYTES : 0;
    const struct dgraft_applied command = {.position = {record->entry.index, record->entry.term},
                                           .tag = record->tag,
                                           .payload = record->payload + skipped,
                                           .payload_bytes = record->entry.payload_bytes - skipped,
                                           .log_time_ns = record->log_time_ns,
                                           .session = head->session,
                                           .sequence = head->sequence,
                                           .remembered = head->session != 0 ? &remembered : NULL,
                                           .version = version_of(rest)};

    rest->machine->apply(rest->machine->context, &command, 1);
}

/* Returns up to which entry the state has some keys of a snapshot, or will have when it is added. */
static dgraft_index snapshot_end(const struct rest *rest)
{
    const dgraft_index snapshot = rest->base->add != NULL ? rest->base->position.index : 0;
    return dgraft_max(snapshot, rest->before);
}

/* Returns up to which entry it has all keys. */
static dgraft_index covered(const struct rest *rest)
{
    return rest->base->partial ? rest->before : snapshot_end(rest);
}

/* Adds the entries after `before`, up to `last`. */
static void extend(struct format_range *range, dgraft_index before, dgraft_index last)
{
    if (before < last) {
        if (range->count == 0) {
            range->first = before + 1;
        }
        range->last = last;
        range->count += last - before;
    }
}

/* Notes that the log has none of the entries after the last one that was passed, up to this one. */
static void pass_to(struct rest *rest, dgraft_index last)
{
    extend(&rest->missing->in_snapshot, dgraft_max(rest->passed, covered(rest)), last);
    rest->passed = dgraft_max(rest->passed, last);
}

static void note_damaged(struct rest *rest, dgraft_index first, dgraft_index last)
{
    const dgraft_index before = dgraft_max(first - 1, snapshot_end(rest));
    pass_to(rest, dgraft_min(before, last));
    extend(&rest->missing->entries, before, last);
    rest->passed = last;
}

/* Adds the snapshot, when the entries that it holds have been passed. Returns false if there is no memory. */
static bool add_base(struct rest *rest)
{
    const struct format_base *base = rest->base;
    rest->based = true;
    if (base->add != NULL) {
        if (!base->add(base->context)) {
            return false;
        }
        if (base->position.index > rest->applied->index) {
            *rest->applied = base->position;
        }
    }
    if (base->sessions != NULL &&
        format_sessions_load(&rest->sessions, base->sessions, base->sessions_bytes, base->position.index)) {
        return true;
    }

    rest->sessions.unknown_to = rest->next <= base->position.index ? base->position.index : 0;
    return true;
}

/* Returns whether the state is certainly the one that the cluster had before this entry. Otherwise a condition that
 * failed there might hold here. */
static bool is_exact(const struct rest *rest, dgraft_index index)
{
    const struct format_missing *missing = rest->missing;
    return index > covered(rest) && missing->entries.count + missing->in_snapshot.count + missing->doubtful == 0;
}

/* Returns false if there is no memory. */
static bool take_entry(struct rest *rest, const struct dgraft_record *record)
{
    struct dgraft_session_head head;
    const dgraft_index index = record->entry.index;
    pass_to(rest, index - 1);
    rest->passed = index;
    if (rest->next == 1 && !rest->based) {
        rest->sessions.unknown_to = index - 1; /* the log's beginning is missing */
    }

    const enum format_verdict verdict = format_sessions_note(&rest->sessions, record, &head);
    rest->next += index == rest->next ? 1 : 0;
    if (index > rest->before) {
        const bool undecided = verdict == FORMAT_FRESH && kv_kind_has_condition(record->tag) && !is_exact(rest, index);
        if (verdict == FORMAT_FRESH && !undecided) {
            apply_command(rest, record, &head);
        }
        rest->missing->undecided += undecided && index > covered(rest) ? 1 : 0;
        rest->missing->doubtful += verdict == FORMAT_DOUBTFUL && index > covered(rest) ? 1 : 0;
        *rest->applied = (struct dgraft_position){index, record->entry.term};
    }
    return verdict != FORMAT_NO_MEMORY;
}

static enum dgraft_status walk_log(struct dgraft_walk *walk, struct rest *rest, struct dgraft_why *why)
{
    for (;;) {
        struct dgraft_walk_step step;
        const enum dgraft_status status = dgraft_walk_next(walk, &step, why);
        if (status != DGRAFT_OK) {
            return status;
        }
        const bool ends = step.what == DGRAFT_WALKED_END || step.what == DGRAFT_WALKED_UNKNOWN;
        if (!rest->based && (ends || step.last > rest->base->position.index) && !add_base(rest)) {
            return no_memory(why);
        }
        if (!dgraft_machine_understands(rest->machine, version_of(rest), why)) {
            return why->code;
        }
        if (ends) {
            rest->missing->version = version_of(rest);
            pass_to(rest, rest->base->position.index);
            rest->missing->end_lost = step.what == DGRAFT_WALKED_UNKNOWN;
            return DGRAFT_OK;
        }
        if (step.what != DGRAFT_WALKED_ENTRY) {
            note_damaged(rest, step.first, step.last);
        } else if (!take_entry(rest, &step.record)) {
            return no_memory(why);
        }
    }
}

enum dgraft_status format_salvage(struct dgraft_fs *fs, const char *directory,
                                  const struct dgraft_state_machine *machine, const struct format_base *base,
                                  struct dgraft_position *applied, struct format_missing *missing,
                                  struct dgraft_why *why)
{
    static const struct dgraft_inspect_visitor nothing = {.context = NULL};
    struct dgraft_inspect_summary summary;
    struct dgraft_walk *walk;
    struct rest rest = {
        .machine = machine, .base = base, .applied = applied, .missing = missing, .before = applied->index, .next = 1};

    *missing = (struct format_missing){.doubtful = 0};
    enum dgraft_status status = dgraft_walk_open(fs, directory, &nothing, &summary, &walk, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    status = walk_log(walk, &rest, why);
    format_sessions_free(&rest.sessions);
    dgraft_walk_close(walk);
    return status;
}
