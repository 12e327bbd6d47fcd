/* Keeps a check from passing what it has never compared (replica_check.h). */
#include "replica_check.h"

static const char *find_own_omission(const struct check *check)
{
    const struct dgraft_replica_options *program = check->programs[CHECK_CURRENT];
    const struct check_coverage *coverage = &check->shared->coverage;
    const bool saves = program->save != NULL;

    if (saves && !coverage->has_loaded[CHECK_CURRENT][CHECK_CURRENT]) {
        return program->freeze == NULL ? "Loading was not checked: after a command, `save` always returned false"
                                       : "Loading was not checked: after a command, `freeze` or `save` always failed";
    }
    if (saves && program->freeze != NULL && dgraft_check_is_on_disk(check) && !coverage->has_loaded_view) {
        return "Views were not checked: `save` always failed for a view after further commands";
    }
    if (program->digest == NULL) {
        return NULL;
    }
    if (!coverage->has_compared[CHECK_CURRENT]) {
        return "States were not compared: `digest` always failed after a command";
    }
    if (saves && !coverage->has_compared_after_load) {
        return "Loaded states were not compared: `digest` always failed after `load`";
    }
    if (check->input.saved_version != 0 && !coverage->has_saved_digest) {
        return "The digest in `path` was not compared: `digest` failed for its saved state";
    }
    return NULL;
}

static const char *find_omission_of_older(const struct check *check)
{
    const struct dgraft_replica_options *program = check->programs[CHECK_CURRENT];
    const struct dgraft_replica_options *older = check->programs[CHECK_OLDER];
    const struct check_coverage *coverage = &check->shared->coverage;

    if (check->input.commands[0].version > dgraft_check_version(older)) {
        /* A cluster's files lose such commands some time after its upgrade. */
        return check->options.path != NULL ? NULL : CHECK_OLDER_NOT_RUN_TEXT;
    }
    if (check->older_end == 0) {
        return "The older program was not run: `path` begins with a saved state, so give it `save` and `load`";
    }
    if (program->save != NULL && older->save != NULL) {
        if (!coverage->has_loaded[CHECK_OLDER][CHECK_CURRENT]) {
            return "No state of the older program was loaded: its saves always failed";
        }
        if (!coverage->has_loaded[CHECK_CURRENT][CHECK_OLDER]) {
            return "The older program loaded no state: the new program's saves always failed at the older version";
        }
    }
    if (program->digest != NULL && older->digest != NULL && !coverage->has_compared[CHECK_OLDER]) {
        return "The older program's states were not compared: a `digest` always failed at its version";
    }
    return NULL;
}

const char *dgraft_check_find_omission(const struct check *check)
{
    if (check->input.count == 0) {
        return NULL;
    }
    const char *omission = find_own_omission(check);
    if (omission == NULL && check->programs[CHECK_OLDER] != NULL) {
        return find_omission_of_older(check);
    }
    return omission;
}
