/* Makes a new cluster from another program's files (format_opaque.h).
 *
 * The old snapshot's state becomes the new snapshot, and the commands after it become the first entries of the new log,
 * which the program applies when it starts, before it skips indexes. The old members and sessions are left behind. */
#include "format_opaque.h"

#include "format_spool.h"
#include "node/state/whole_snapshot.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/point/point_report.h"
#include "tools/raftctl/common/point_options.h"
#include "tools/raftctl/input/input_files.h"
#include "wire/posix/min_max.h"
#include "wire/posix/plural.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

/* Two nodes may hold the same state as different snapshots and commands. Directories made from those have different
 * logs, so they must belong to different clusters. */
static uint64_t origin_of(const struct spool *spool, uint64_t origin)
{
    uint8_t bytes[17] = {[16] = spool->has_state ? 1 : 0};
    dgraft_put_u64(bytes, origin);
    dgraft_put_u64(bytes + 8, spool->entries);
    return spool->has_state && spool->entries == 0 ? origin : dgraft_snapshot_digest(bytes, sizeof bytes) | 1;
}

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
    if (!what->continues) {
        spool_version(spool, state->version, state->log_time_ns);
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
    const bool spans_a_skip = end.position.index - state->applied.index >= DGRAFT_RESTORE_SKIP_DEFAULT;
    const bool drops_nothing = end.position.index == state->applied.index;
    if (spans_a_skip || (what->skip != 0 && (has_saved || drops_nothing))) {
        end.position.index = state->applied.index + 1;
    }
    return end;
}

static enum dgraft_status make_directory(const struct format_from *what, struct dgraft_state_machine machine,
                                         const struct dgraft_stored_state *state, struct dgraft_why *why)
{
    struct spool *spool = machine.context;
    struct restore_log log = {.after = {{1, 1}, 0}, .finish = spool_finish};
    struct dgraft_restore restore = {.directory = what->directory,
                                     .cluster = what->cluster,
                                     .members = what->members,
                                     .node = what->node,
                                     .machine = &machine,
                                     .origin = dgraft_restore_origin(&state->summary, &state->applied),
                                     .fingerprint = dgraft_restore_fingerprint(input_fs(), what->source.path, state),
                                     .skip = what->skip};
    if (!spool->has_state) {
        machine.stream = NULL;
    }
    if (!what->continues) {
        restore.origin = origin_of(spool, restore.origin);
        restore.version = dgraft_max32(spool->state_version, 1);
        spool->end.position.index = spool->last;
    } else if (spool->has_state && spool->commands == 0) { /* the snapshot stands for all no-ops after it */
        restore.continues = state->end;
        restore.version = state->version;
        log.after = dgraft_restore_beginning(&restore);
    } else {
        restore.continues = state->end;
        spool->end = end_of_log(what, state);
        restore.version = spool->observer.base_version;
        if (spool->has_state) {
            log.after = spool->observer.base;
        }
    }

    /* A state that was loaded wrongly is saved with the right digest, which it can never have. */
    restore.digest =
        state->saved_version == restore.version && state->suspect.code == DGRAFT_OK ? state->saved_digest : 0;
    return dgraft_restore_and_finish(dgraft_system_posix(), &restore, &log, why);
}

/* Files without a snapshot do not show whether their program can save. */
static void print_skip_without_save(const struct format_from *what, const struct dgraft_stored_state *state,
                                    dgraft_index log_end)
{
    const dgraft_index end = log_end + skip_noop_count(log_end, state->end.position.index + what->skip);
    (void)printf("  if the program has no `save`, it continues after index %" PRIu64
                 " instead, and such a restore needs --skip %" PRIu64 "\n",
                 end, end * SKIP_INDEXES_PER_NOOP + DGRAFT_RESTORE_SKIP_DEFAULT);
}

static void print_copied(const struct format_from *what, const struct spool *spool,
                         const struct dgraft_stored_state *state, const char *doubts)
{
    char escaped[2 * DGRAFT_WHY_BYTES];
    char text[POINT_TEXT_BYTES];
    (void)printf("the program's data: %" PRIu64 " byte%s of state and %" PRIu64
                 " command%s, as of %s of the old cluster\n",
                 spool->state_bytes, plural_s(spool->state_bytes), spool->commands, plural_s(spool->commands),
                 point_text(state->applied.index, point_given(&what->source) ? state->log_time_ns : 0, text));
    format_from_print_point(what, state);
    if (what->skip != 0 && !spool->has_state && state->summary.snapshot.index == 0) {
        print_skip_without_save(what, state, spool->end.position.index);
    }
    if (doubts != NULL) {
        (void)printf("  %s\n", cli_escape_text(doubts, escaped, sizeof escaped));
    }

    (void)fflush(stdout);
    if (!what->continues) {
        (void)fprintf(stderr, "warning: %suse `raftctl restore`\n",
                      spool->commands == 0
                          ? "the new cluster counts indexes and terms from the beginning, so a program that uses them "
                            "gets lower numbers than its state holds. To continue them, "
                          : "these commands get new indexes and terms, so a program that uses them "
                            "may reach another state. To keep them, ");
    }
}

enum dgraft_status format_opaque(const struct format_from *what, struct dgraft_why *why)
{
    struct spool spool = {.continues = what->continues};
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
        status = make_directory(what, machine, &state, why);
    }
    if (status == DGRAFT_OK) {
        print_copied(what, &spool, &state, complete ? NULL : doubts.text);
    }

    (void)fclose(spool.file);
    return status;
}
