/* Makes a new cluster from another program's files (format_opaque.h).
 *
 * The old snapshot's state becomes the new snapshot, and the commands after it become the first entries of the new log,
 * which the program applies when it starts, before it skips indexes. The old members and sessions are left behind. */
#include "format_opaque.h"

#include "format_spool.h"
#include "node/state/skipped_indexes.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/point/point_report.h"
#include "tools/raftctl/common/point_options.h"
#include "tools/raftctl/input/input_files.h"
#include "wire/posix/min_max.h"
#include "wire/posix/plural.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

static enum dgraft_status fill_spool(const struct format_from *what, const struct dgraft_state_machine *machine,
                                     struct dgraft_stored_state *state, struct dgraft_why *why)
{
    struct spool *spool = machine->context;
    enum dgraft_status status = dgraft_program_read(input_fs(), what->source.path, &spool->program, why);
    if (status == DGRAFT_OK) {
        status = dgraft_stored_state_observe(input_fs(), &what->source, machine, &spool->observer, state, why);
    }
    if (status == DGRAFT_STATUS_DAMAGED && why->remedy == NULL) {
        const struct dgraft_why found = *why;
        return dgraft_why_set(why, status,
                              "%.300s. Only undamaged data of another program can be copied: use a backup, another "
                              "node's directory, or an intact snapshot file with --accept-loss",
                              found.text);
    }
    if (status != DGRAFT_OK) {
        return status;
    }
    if (spool->error != 0 || fseeko(spool->file, 0, SEEK_SET) != 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_IO, "cannot write a temporary copy beside %.300s: %s", what->directory,
                              strerror(spool->error != 0 ? spool->error : errno));
    }
    return point_check(&what->source, state, why);
}

/* Returns where the copied log ends. No-ops take the place of the entries that are dropped, and the first start skips
 * from the last one. A program that has saved skips by a snapshot, so it needs just one, for the term and the time. */
static struct dgraft_log_point end_of_log(const struct format_from *what, const struct dgraft_stored_state *state)
{
    struct dgraft_log_point end = state->end;
    const bool has_saved = state->summary.snapshot.index != 0;
    const uint64_t dropped = end.position.index - state->applied.index;

    /* A clock may have skipped few indexes, but only for a program that saves. */
    const bool spans_a_skip = dropped >= (has_saved ? INDEXES_PER_S : DGRAFT_RESTORE_SKIP_DEFAULT);
    if (spans_a_skip || (what->skip != DGRAFT_RESTORE_SKIP_NONE && (has_saved || dropped == 0))) {
        end.position.index = state->applied.index + 1;
    }
    return end;
}

/* Files without a snapshot do not show whether their program can save. If it cannot, the term decides how many no-ops
 * its members append, so no clock may have a share in it, not even that of an earlier restore. */
static dgraft_term term_without_clock(struct dgraft_restore restore, dgraft_index applied)
{
    struct dgraft_position *end = &restore.continues.position;
    end->index = restore.skip == 0 ? dgraft_min(end->index, applied + DGRAFT_RESTORE_SKIP_DEFAULT) : end->index;
    return dgraft_restore_fixed_start(&restore).term;
}

static enum dgraft_status make_directory(const struct format_from *what, struct dgraft_state_machine machine,
                                         const struct dgraft_stored_state *state, struct restore_log *log,
                                         struct dgraft_why *why)
{
    struct spool *spool = machine.context;
    struct dgraft_restore restore = {.directory = what->directory,
                                     .cluster = what->cluster,
                                     .members = what->members,
                                     .node = what->node,
                                     .machine = &machine,
                                     .origin = dgraft_restore_origin(&state->summary, &state->applied),
                                     .fingerprint = dgraft_restore_fingerprint(input_fs(), what->source.path, state),
                                     .version = state->version,
                                     .continues = state->end,
                                     .skip = what->skip};

    log->start = dgraft_restore_start(dgraft_system_posix(), &restore, state->end.position);
    log->start.source = state->summary.identity.cluster;
    if (state->summary.snapshot.index == 0 && !spool->has_state) {
        log->start.position.term = term_without_clock(restore, state->applied.index);
    }
    if (!spool->has_state || spool->commands > 0) { /* otherwise the snapshot stands for all no-ops after it */
        spool->end = end_of_log(what, state);
        restore.version = spool->observer.base_version;
        log->after = spool->has_state ? spool->observer.base : (struct dgraft_log_point){{1, 1}, 0};
        machine.stream = spool->has_state ? machine.stream : NULL;
    }

    /* A state that was loaded wrongly is saved with the right digest, which it can never have. */
    restore.digest =
        state->saved_version == restore.version && state->suspect.code == DGRAFT_OK ? state->saved_digest : 0;
    return dgraft_restore_and_finish(dgraft_system_posix(), &restore, log, why);
}

static void print_skip_without_save(struct dgraft_position log_end, const struct restore_start *start)
{
    const dgraft_index end = log_end.index + skip_noop_count(log_end, start->position);
    (void)printf("  if the program has no `save`, it continues after index %" PRIu64
                 " instead. Once it has run, a restore from an earlier cluster's files then needs --skip %" PRIu64 "\n",
                 end, end * INDEXES_PER_TERM + DGRAFT_RESTORE_SKIP_DEFAULT);
}

static void print_copied(const struct format_from *what, const struct spool *spool,
                         const struct dgraft_stored_state *state, const struct restore_start *start, const char *doubts)
{
    char escaped[2 * DGRAFT_WHY_BYTES];
    char text[POINT_TEXT_BYTES];
    (void)printf("the program's data: %" PRIu64 " byte%s of state and %" PRIu64
                 " command%s, as of %s of the old cluster\n",
                 spool->state_bytes, plural_s(spool->state_bytes), spool->commands, plural_s(spool->commands),
                 point_text(state->applied.index, point_given(&what->source) ? state->log_time_ns : 0, text));
    format_from_print_point(what, state, start);
    if (what->skip != DGRAFT_RESTORE_SKIP_NONE && !start->awaits_voters && !spool->has_state &&
        state->summary.snapshot.index == 0) {
        print_skip_without_save(spool->end.position, start);
    }
    if (doubts != NULL) {
        (void)printf("  %s\n", cli_escape_text(doubts, escaped, sizeof escaped));
    }
}

enum dgraft_status format_opaque(const struct format_from *what, struct dgraft_why *why)
{
    struct spool spool = {.file = NULL};
    struct restore_log log = {.finish = spool_finish};
    struct dgraft_state_machine machine;
    struct dgraft_stored_state state = {.at_limit = false};
    struct dgraft_why doubts;
    if (!spool_open(&spool, what->directory, &machine)) {
        return dgraft_why_set(why, DGRAFT_STATUS_IO, "cannot make a temporary file: %s", strerror(errno));
    }

    enum dgraft_status status = fill_spool(what, &machine, &state, why);
    const bool complete =
        status == DGRAFT_OK && dgraft_restore_is_complete_to(input_fs(), &what->source, &state, &doubts);
    if (status == DGRAFT_OK && !complete) {
        status = format_from_judge_doubts(what, &state, &doubts, why);
    }
    if (status == DGRAFT_OK) {
        status = make_directory(what, machine, &state, &log, why);
    }
    if (status == DGRAFT_OK) {
        print_copied(what, &spool, &state, &log.start, complete ? NULL : doubts.text);
    }

    (void)fclose(spool.file);
    return status;
}
