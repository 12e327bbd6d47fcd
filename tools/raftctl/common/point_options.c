#include "point_options.h"
#include "node/restore/restore_finish.h"
#include "node/restore/stored_archive.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_value.h"
#include "tools/common/cli/time/cli_rfc3339.h"
#include "tools/common/cli/time/cli_when.h"
#include "tools/raftctl/input/input_files.h"

#include <inttypes.h>
#include <stdio.h>

enum { OPTION_TO = 512, OPTION_BACKUP };

static const struct argp_option options[] = {
    {"to", OPTION_TO, "POINT", 0,
     "Go back to the state after the entry with this index, or at this time: " CLI_WHEN_FORMS
     ". 10:02 means 10:02:00 in local time",
     0},
    {"until", 0, NULL, OPTION_ALIAS, NULL, 0},
    {"backup", OPTION_BACKUP, "FILE", 0, "An older backup to begin with, if PATH does not reach back far enough", 0},
    {0},
};

static uint64_t period_end_ns;

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct dgraft_stored_source *source = state->input;
    switch (key) {
    case OPTION_TO:
        period_end_ns = cli_value_point(state, argument, &source->last_index, &source->last_time_ns);
        return 0;
    case OPTION_BACKUP:
        source->backup = argument;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct argp point_argp = {options, parse, NULL, NULL, NULL, NULL, NULL};

bool point_given(const struct dgraft_stored_source *source)
{
    return source->last_index != 0 || source->last_time_ns != 0 || source->backup != NULL;
}

uint64_t point_period_end_ns(void)
{
    return period_end_ns;
}

/* Replaces an archive by its folder that has the point. */
static bool choose_folder(const char *program, struct dgraft_stored_source *source)
{
    static char folder[ARCHIVE_PATH_BYTES];
    struct dgraft_why why;
    char escaped[2 * DGRAFT_WHY_BYTES];
    if (dgraft_stored_choose_folder(input_fs(), source, folder, &why) != DGRAFT_OK) {
        (void)fprintf(stderr, "%s: %s\n", program, cli_escape_text(why.text, escaped, sizeof escaped));
        return false;
    }
    return true;
}

bool point_open(const char *program, struct dgraft_stored_source *source)
{
    source->path = input_open_one(program, source->path);
    if (source->path == NULL || !choose_folder(program, source)) {
        return false;
    }
    if (source->backup == NULL) {
        return true;
    }
    source->backup = input_open_one(program, source->backup);
    return source->backup != NULL;
}

void point_warn_of_findings(const struct dgraft_stored_source *source, enum finding_form form)
{
    /* Loading refuses an archive for damage that matters, and to look for other damage would read it all once more. */
    if (dgraft_archive_kind(input_fs(), source->path) == ARCHIVE_NONE) {
        finding_warn(source->path, form);
    }
    if (source->backup != NULL) {
        finding_warn(source->backup, form);
    }
}

void point_warn_of_restore(const struct dgraft_stored_source *source, const struct dgraft_stored_state *state)
{
    struct dgraft_why why;
    char escaped[2 * DGRAFT_WHY_BYTES];
    if (dgraft_restore_is_before_beginning(input_fs(), source, state, &why)) {
        (void)fprintf(stderr, "warning: %s\n", cli_escape_text(why.text, escaped, sizeof escaped));
    }
}

const char *point_text(dgraft_index index, uint64_t time_ns, char text[POINT_TEXT_BYTES])
{
    char time[CLI_RFC3339_BYTES];
    if (time_ns == 0) {
        (void)snprintf(text, POINT_TEXT_BYTES, "entry %" PRIu64, index);
    } else {
        (void)snprintf(text, POINT_TEXT_BYTES, "entry %" PRIu64 " (%s)", index, cli_rfc3339(time_ns, time));
    }
    return text;
}
