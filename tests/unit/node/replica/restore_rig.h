/* Runs and restores a single member whose state is a row_database.h, in a temporary directory. */
#ifndef RESTORE_RIG_H
#define RESTORE_RIG_H

#include "row_database.h"
#include "tests/support/temp_directory.h"

#include <criterion/criterion.h>
#include <dgraft/stored_state.h>
#include <stdio.h>
#include <unistd.h>

enum { HANG_MS = 600000, ROWS = 300 };

static char room[] = "/tmp/dgraft-replica-restore-XXXXXX";
static char why[DGRAFT_REPLICA_WHY_BYTES];
static char last_line[DGRAFT_REPLICA_WHY_BYTES];
static char skip_line[DGRAFT_REPLICA_WHY_BYTES]; /* which ends each restore, and is not last_line */
static char copy_path[DGRAFT_REPLICA_WHY_BYTES]; /* of a replaced state, as the log names it */
static struct dgraft_replica_options options;
static const uint8_t no_bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];

static inline void note_line(void *state, const char *line)
{
    (void)state;
    (void)snprintf(strstr(line, "continues after index") != NULL ? skip_line : last_line, sizeof last_line, "%s", line);
    const char *name = strstr(line, "old/replaced-");
    if (name != NULL) {
        (void)snprintf(copy_path, sizeof copy_path, "%.*s", (int)strcspn(name, " "), name);
    }
}

static inline void enter_room(void)
{
    temp_directory_make(room);
    cr_assert_eq(chdir(room), 0);
    options = (struct dgraft_replica_options){.directory = "old",
                                              .election_timeout_ms = 10,
                                              .version = 2,
                                              .bookmark = db.stored.bookmark,
                                              .apply = apply,
                                              .commit = commit,
                                              .roll_back = roll_back,
                                              .save = save,
                                              .load = load,
                                              .clear = clear,
                                              .is_empty = is_empty,
                                              .digest = digest,
                                              .log = note_line};
}

static inline void leave_room(void)
{
    temp_directory_remove(room);
}

/* Runs the member. Steps: `u` upgrades, `s` saves, `t` adds a tag, `r` a row, and `R` many. */
static inline void run_member(const char *steps)
{
    struct dgraft_replica_result result = {.why = ""};
    struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
    cr_assert_not_null(replica, "%s", why);
    for (const char *step = steps; *step != '\0'; step++) {
        for (int left = *step == 'R' ? ROWS : 1; left > 0; left--) {
            const enum dgraft_replica_end end = *step == 'u' ? dgraft_replica_upgrade(replica, 2, &result, HANG_MS)
                                                : *step == 's'
                                                    ? dgraft_replica_save(replica, &result, HANG_MS)
                                                    : dgraft_replica_submit(replica, step, 1, &result, HANG_MS);
            cr_assert_eq(end, DGRAFT_REPLICA_DONE, "%s", result.why);
        }
    }
    dgraft_replica_close(replica);
}

/* Makes the directory `old`, and goes on with `new` and an empty database. */
static inline void make_old(const char *steps)
{
    run_member(steps);
    db = (struct database){.batch = 0};
    options.directory = "new";
}

static inline bool try_restore(struct dgraft_replica_source source)
{
    const bool restored = dgraft_replica_restore(&options, &source, why, sizeof why);
    cr_assert_eq(db.batch, 0, "a batch has not ended");
    return restored;
}

static const struct dgraft_replica_source from_old = {.path = "old"};

static inline void expect_untouched(struct dgraft_replica_source source, const char *words)
{
    const unsigned touches = db.touches;
    cr_assert_not(try_restore(source), "not refused: %s", words);
    cr_assert(strstr(why, words) != NULL, "%s", why);
    cr_assert_eq(db.touches, touches, "the state was touched: %s", why);
}

static inline void expect_restored(struct dgraft_replica_source source, uint64_t rows)
{
    cr_assert(try_restore(source), "%s", why);
    cr_assert_eq(db.stored.rows, rows);
    cr_assert_arr_eq(db.stored.bookmark, no_bookmark, sizeof no_bookmark);
    run_member("r");
    cr_assert_eq(db.stored.rows, rows + 1);
}

static inline struct dgraft_stored_state read_directory(const char *path)
{
    struct dgraft_stored_state state;
    struct dgraft_why cause;
    cr_assert_eq(dgraft_stored_state_load_to(dgraft_fs_posix(), &(struct dgraft_stored_source){.path = path}, NULL,
                                             &state, &cause),
                 DGRAFT_OK, "%s", cause.text);
    return state;
}

#endif
