/* A state on a disk that only counts its rows, and whose callbacks a test can make fail. */
#ifndef ROW_DATABASE_H
#define ROW_DATABASE_H

#include "tests/support/harness.h"

#include <dgraft/replica.h>
#include <errno.h>
#include <string.h>

enum { BATCH_MAX = 256 };

struct data {
    uint64_t rows;
    uint64_t tags; /* from version 2 on */
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
};

/* A database with transactions. */
static struct database {
    struct data stored;
    struct data now;
    unsigned batch;      /* changes since the last commit or rollback */
    unsigned touches;    /* calls that may change it */
    uint64_t failing_at; /* `apply` fails when it reaches so many rows; 0: never */
    bool save_fails;
    bool saves_later;
    bool save_lacks_room;
    int save_errno;
    bool saves_half; /* as the first part of a snapshot */
    bool load_fails;
    bool loads_in_place;
    bool commit_fails;
    unsigned failing_commits; /* only so many do */
} db;

static inline size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)state, (void)size, (void)result;
    db.touches++;
    CHECK(++db.batch <= BATCH_MAX, "the batch is too long");
    db.now.rows += *(const char *)command != 't';
    db.now.tags += *(const char *)command == 't';
    if (db.failing_at != 0 && db.now.rows == db.failing_at) {
        dgraft_replica_not_stored(NULL, "no room for a row");
    }
    return 0;
}

static inline void commit(void *state, const void *bookmark)
{
    (void)state;
    db.touches++;
    if (db.commit_fails || db.failing_commits > 0) {
        db.failing_commits -= db.failing_commits > 0;
        dgraft_replica_not_stored(NULL, "no room for a commit");
        return;
    }
    memcpy(db.now.bookmark, bookmark, sizeof db.now.bookmark);
    db.stored = db.now;
    db.batch = 0;
}

static inline void roll_back(void *state)
{
    (void)state;
    db.now = db.stored;
    db.batch = 0;
}

static inline bool save(void *state, struct dgraft_replica_writer *writer)
{
    (void)state;
    CHECK(db.batch == 0, "a batch is open");
    dgraft_replica_write(writer, &db.now, db.saves_half ? 4 : dgraft_replica_save_version(writer) >= 2 ? 16 : 8);
    if (db.saves_later) {
        dgraft_replica_save_later(0);
    }
    if (db.save_lacks_room) {
        dgraft_replica_not_stored(NULL, "no room for a temporary file");
    }
    errno = db.save_errno;
    return !db.save_fails && !db.saves_later && !db.save_lacks_room;
}

static inline bool clear(void *state)
{
    (void)state;
    CHECK(db.batch == 0, "a batch is open");
    db.touches++;
    db.batch = BATCH_MAX; /* no command may follow in it */
    db.now = (struct data){.rows = 0};
    return true;
}

static inline bool load(void *state, const void *bytes, size_t size)
{
    (void)clear(state);
    memcpy(&db.now, bytes, size);
    db.stored = db.loads_in_place ? db.now : db.stored;
    return !db.load_fails;
}

static inline bool is_empty(void *state)
{
    (void)state;
    return db.now.rows == 0 && db.now.tags == 0;
}

static inline uint64_t digest(void *state, unsigned version)
{
    (void)state;
    return db.now.rows * 1000 + (version >= 2 ? db.now.tags : 0);
}

#endif
