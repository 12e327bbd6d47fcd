/* Finds the files that make up a folder's log, and gives their names (archive_files.h).
 *
 * A copy that outlives a rollback of the archiver's disk has runs that branch. Each branch is committed log, so the one
 * that goes furthest counts. Pieces are read only to tell branches apart. */
#include "archive_files.h"

#include "storage/names/file_names.h"
#include "wire/posix/min_max.h"

#include <string.h>

#define NO_RUN ARCHIVE_RUNS_MAX

/* The number in the name of a later run's piece has the sequence plus this, and then the run's id. */
#define SEQUENCE_OFFSET UINT64_C(1000000)

/* A branch whose last few pieces cannot be read counts as the shortest. */
#define END_TRIES 4u

struct found_run {
    struct archive_run run;
    uint64_t last;
    uint64_t count;
};

struct search {
    struct dgraft_fs *fs;
    const char *folder;
    struct found_run runs[ARCHIVE_RUNS_MAX];
    uint32_t count;
    uint64_t omitted; /* the highest sequence in the runs that have found no place; 0: none */
    int (*found)(void *context, const char *name);
    void *context;
};

struct archive_run dgraft_archive_piece_named(const char *name)
{
    const uint64_t number = dgraft_segment_sequence(name);
    if (number / ARCHIVE_RUN_IDS < SEQUENCE_OFFSET) {
        return (struct archive_run){.first = number};
    }
    return (struct archive_run){.first = number / ARCHIVE_RUN_IDS - SEQUENCE_OFFSET,
                                .id = (uint32_t)(number % ARCHIVE_RUN_IDS)};
}

static void name_piece(uint32_t id, uint64_t sequence, char name[DGRAFT_SEGMENT_NAME_BYTES])
{
    dgraft_segment_name(id != 0 ? (sequence + SEQUENCE_OFFSET) * ARCHIVE_RUN_IDS + id : sequence, name);
}

uint32_t dgraft_archive_run_at(const struct archive_runs *runs, uint64_t sequence)
{
    uint32_t place = runs->count;
    while (place > 0 && runs->items[place - 1].first > sequence) {
        place--;
    }
    return place > 0 ? runs->items[place - 1].id : 0;
}

const char *dgraft_archive_piece_name(const struct archive_runs *runs, uint64_t sequence,
                                      char name[DGRAFT_SEGMENT_NAME_BYTES])
{
    name_piece(dgraft_archive_run_at(runs, sequence), sequence, name);
    return name;
}

static int note_name(void *context, const char *name)
{
    struct search *search = context;
    const struct archive_run piece = dgraft_archive_piece_named(name);
    if (piece.first < ARCHIVE_FIRST_PIECE) {
        return search->found(search->context, name);
    }

    struct found_run *found = search->runs;
    while (found < search->runs + search->count && found->run.id != piece.id) {
        found++;
    }
    if (found == search->runs + ARCHIVE_RUNS_MAX) {
        search->omitted = dgraft_max(search->omitted, piece.first);
        return 0;
    }
    if (found == search->runs + search->count) {
        search->count++;
        *found = (struct found_run){.run = piece};
    }

    found->run.first = dgraft_min(found->run.first, piece.first);
    found->last = dgraft_max(found->last, piece.first);
    found->count++;
    return 0;
}

static struct archive_piece read_piece(const struct search *search, uint32_t place, uint64_t sequence)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    char path[ARCHIVE_PATH_BYTES];
    struct archive_piece piece;
    name_piece(search->runs[place].run.id, sequence, name);
    (void)!dgraft_archive_read_piece(search->fs, dgraft_archive_path(search->folder, name, path), &piece, NULL);
    return piece;
}

static bool is_continued_by(const struct search *search, uint32_t place, uint32_t later)
{
    const uint64_t first = search->runs[later].run.first;
    const struct archive_piece before = read_piece(search, place, first - 1);
    return before.sequence != 0 && before.mark.checksum == read_piece(search, later, first).chain;
}

/* Returns the run that this one continues. If files are missing, that is the one that comes nearest. */
static uint32_t find_parent(const struct search *search, uint32_t child)
{
    const struct found_run *runs = search->runs;
    const uint64_t wanted = runs[child].run.first - 1;
    uint32_t parent = NO_RUN;
    for (uint32_t i = 0; i < search->count && runs[child].run.id != 0; i++) {
        if (runs[i].run.first > wanted) {
            continue;
        }
        const bool is_nearer = parent == NO_RUN || (runs[parent].last < wanted && runs[i].last > runs[parent].last);
        if (is_nearer || (runs[i].last >= wanted && is_continued_by(search, i, child))) {
            parent = i;
        }
    }
    return parent;
}

static struct archive_piece read_end(const struct search *search, uint32_t place)
{
    const struct found_run *found = &search->runs[place];
    struct archive_piece piece = {.sequence = 0};
    for (uint64_t back = 0; back < END_TRIES && piece.sequence == 0 && found->last - back >= found->run.first; back++) {
        piece = read_piece(search, place, found->last - back);
    }
    return piece;
}

static bool goes_further(const struct search *search, uint32_t place, uint32_t other)
{
    const struct archive_piece end = read_end(search, place);
    const struct archive_piece other_end = read_end(search, other);
    const dgraft_index index = end.mark.floor.index;
    return index != other_end.mark.floor.index ? index > other_end.mark.floor.index
                                               : end.through_ns > other_end.through_ns;
}

/* Returns the run with which the longest branch ends. */
static uint32_t find_end(const struct search *search, const uint32_t *parents)
{
    uint32_t end = NO_RUN;
    for (uint32_t i = 0; i < search->count; i++) {
        bool is_continued = false;
        for (uint32_t k = 0; k < search->count && !is_continued; k++) {
            is_continued = parents[k] == i && search->runs[k].run.first > search->runs[i].last;
        }
        if (!is_continued && (end == NO_RUN || goes_further(search, i, end))) {
            end = i;
        }
    }
    return end;
}

int dgraft_archive_find_runs(struct dgraft_fs *fs, const char *folder, struct archive_runs *runs,
                             int (*found)(void *context, const char *name), void *context)
{
    struct search search = {.fs = fs, .folder = folder, .found = found, .context = context};
    uint32_t parents[ARCHIVE_RUNS_MAX];
    const int result = fs->ops->list(fs, folder, note_name, &search);
    for (uint32_t i = 0; i < search.count; i++) {
        parents[i] = find_parent(&search, i);
    }

    const uint32_t end = find_end(&search, parents);
    *runs = (struct archive_runs){.newest = dgraft_max(end != NO_RUN ? search.runs[end].last : 0, search.omitted),
                                  .has_all = search.omitted == 0};
    uint64_t next = runs->newest + 1;
    for (uint32_t place = end; place != NO_RUN; place = parents[place]) {
        const struct found_run *run = &search.runs[place];
        memmove(runs->items + 1, runs->items, runs->count++ * sizeof *runs->items);
        runs->items[0] = run->run;
        runs->has_all = runs->has_all && run->last + 1 >= next && run->count == run->last + 1 - run->run.first;
        next = run->run.first;
    }
    runs->has_all = runs->has_all && next <= ARCHIVE_FIRST_PIECE;
    return result;
}
