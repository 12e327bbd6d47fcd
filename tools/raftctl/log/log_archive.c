/* Shows an archive folder by folder (log_archive.h). An entry that two folders have is taken from the older one, whose
 * backup precedes it and so gives its status. */
#include "log_archive.h"

#include "log_print.h"
#include "tools/raftctl/common/archive_folders.h"
#include "tools/raftctl/inspect/inspect_follow.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

/* --last begins with a folder's last TAIL_PIECES, and multiplies that number until they are enough. */
#define TAIL_PIECES 16u
#define TAIL_GROWTH 8u

struct archive_show {
    const struct log_options *options;
    struct dgraft_fs *fs;
    const char *root;
    struct stored_folders folders; /* those with a piece */
    uint64_t matches;
    bool good;
};

static bool read_folders(struct archive_show *show)
{
    struct stored_folders *folders = &show->folders;
    struct dgraft_why why;
    dgraft_stored_free_folders(folders);
    if (archive_folders_read(show->fs, show->root, folders, &why) != DGRAFT_OK) {
        log_print_message(show->options, "", "%s", why.text);
        return false;
    }

    size_t kept = 0;
    for (size_t i = 0; i < folders->count; i++) {
        if (folders->items[i].files.runs.newest != 0) {
            folders->items[kept] = folders->items[i];
            folders->names[kept++] = folders->names[i];
        }
    }
    folders->count = kept;
    if (kept == 0) {
        log_print_message(show->options, show->root, "the archive has no piece of the log");
    }
    return kept > 0;
}

/* Returns the last entry of a folder that an older one has; 0: none. After a hole, that one shows all it has. */
static dgraft_index shown_before(const struct archive_show *show, size_t place)
{
    const struct stored_folder *items = show->folders.items;
    dgraft_index last = 0;
    for (size_t i = 0; i < place; i++) {
        last = items[i].history == items[place].history ? dgraft_max(last, items[i].last.position.index) : last;
    }
    return last;
}

static bool may_match(const struct archive_show *show, size_t place)
{
    const struct log_filter *filter = &show->options->filter;
    const struct stored_folder *folder = &show->folders.items[place];
    const bool ends_before = folder->last.position.index < filter->from ||
                             (folder->last.log_time_ns != 0 && folder->last.log_time_ns < filter->since_ns);
    const bool begins_after =
        show->folders.names[place].begin >= filter->to || (place > 0 && folder[-1].last.log_time_ns > filter->until_ns);
    return !begins_after && (!ends_before || archive_folder_has_hole(&folder->files));
}

/* The archiver begins to delete a folder with its backup. */
static bool has_expired(const struct archive_show *show, const struct stored_folder *folder)
{
    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    char path[ARCHIVE_PATH_BYTES];
    dgraft_snapshot_name(folder->files.backup, name);
    const int file = show->fs->ops->open(show->fs, dgraft_archive_path(folder->path, name, path), DGRAFT_FS_READ);
    if (file >= 0) {
        (void)show->fs->ops->close(show->fs, file);
    }
    return file == -ENOENT && folder->files.backup.index != 0;
}

/* Shows or counts the matches in a folder. Returns their number. */
static uint64_t read_part(struct archive_show *show, size_t place, struct log_options options, struct log_part *part)
{
    const struct stored_folder *folder = &show->folders.items[place];
    struct archive_view view;
    options.part = part;
    options.filter.from = dgraft_max(options.filter.from, shown_before(show, place) + 1);
    if (options.filter.from > options.filter.to || !may_match(show, place)) {
        return 0;
    }

    const bool good = !has_expired(show, folder) &&
                      log_show(&options, dgraft_archive_view(&view, show->fs, folder->files.runs.newest), folder->path);
    if (!good && has_expired(show, folder)) {
        log_print_message(&options, folder->path, "this folder has expired meanwhile; run the command again");
    }
    show->good = show->good && good;
    return part->matches;
}

static uint64_t count_part(struct archive_show *show, size_t place)
{
    struct log_options options = *show->options;
    options.mode = LOG_MODE_ENTRIES;
    options.last = 0;
    return read_part(show, place, options, &(struct log_part){.only_counts = true});
}

/* Counts as count_part does, but stops at `wanted` if the folder's last pieces have that many, and show their status.
 * Then *tail gets these pieces. A text to search for may be in a status, so every status must be known for it. */
static uint64_t count_tail(struct archive_show *show, size_t place, uint64_t wanted, struct log_part *tail)
{
    const struct archive_folder *files = &show->folders.items[place].files;
    struct log_options options = *show->options;
    options.mode = LOG_MODE_ENTRIES;
    options.last = (size_t)wanted;
    const bool may_skip = !archive_folder_has_hole(files) && options.filter.text == NULL;

    for (uint64_t pieces = TAIL_PIECES; may_skip && show->good && 2 * pieces < files->last.sequence;
         pieces *= TAIL_GROWTH) {
        struct log_part part = {
            .only_counts = true, .first_piece = files->last.sequence + 1 - pieces, .last_piece = files->last.sequence};
        if (read_part(show, place, options, &part) == wanted && !part.has_doubts && show->good) {
            *tail =
                (struct log_part){.is_continued = true, .first_piece = part.first_piece, .last_piece = part.last_piece};
            return wanted;
        }
    }
    return count_part(show, place);
}

static void report_gap(struct archive_show *show, size_t place, dgraft_index before)
{
    const struct archive_name *name = &show->folders.names[place];
    const struct log_filter *filter = &show->options->filter;
    if (show->folders.items[place - 1].history != show->folders.items[place].history) {
        log_print_message(show->options, show->root, "another history begins with folder %s", name->text);
    } else if (name->begin > before && name->begin >= filter->from && before < filter->to) {
        log_print_message(show->options, show->root, "entries %" PRIu64 " to %" PRIu64 " are missing", before + 1,
                          name->begin);
        show->good = false;
    }
}

/* Shows the folders before `end`. `last` limits the matches, as --last does; UINT64_MAX: it does not. */
static void show_folders(struct archive_show *show, size_t end, uint64_t last)
{
    struct log_options options = *show->options;
    size_t first = last == UINT64_MAX ? 0 : end;
    struct log_part tail = {.first_piece = 0};
    options.last = 0;
    while (first > 0 && options.last == 0) {
        const uint64_t count = count_tail(show, --first, last, &tail);
        if (count >= last) {
            options.last = (size_t)last;
        }
        last -= dgraft_min(count, last);
    }

    options.mode = options.mode == LOG_MODE_FOLLOW ? LOG_MODE_ENTRIES : options.mode;
    for (size_t place = first; place < end; place++) {
        const struct stored_folder *folder = &show->folders.items[place];
        if (place > first && may_match(show, place) &&
            (folder->first.log_time_ns == 0 || folder->first.log_time_ns >= options.filter.since_ns)) {
            report_gap(show, place, shown_before(show, place));
        }
        struct log_part part = place == first ? tail : (struct log_part){.first_piece = 0};
        part.is_continued = part.is_continued || place > 0;
        part.has_heading = show->matches > 0;
        show->matches += read_part(show, place, options, &part);
        options.last = 0;
    }
}

/* Exactly one entry may match. */
static void show_raw(struct archive_show *show)
{
    size_t found = show->folders.count - 1;
    unsigned folders = 0;
    struct log_part part = {.is_continued = true};
    const bool is_last = show->options->last == 1;
    for (size_t place = show->folders.count; place-- > 0 && (!is_last || folders == 0);) {
        if ((is_last ? count_tail(show, place, 1, &part) : count_part(show, place)) > 0 && folders++ == 0) {
            found = place;
        }
    }

    if (folders > 1) {
        log_print_message(show->options, show->root,
                          "--raw wants one entry, but several match; add --index or --last 1");
    }
    show->matches = folders == 1 ? read_part(show, found, *show->options, &part) : folders;
    show->good = show->good && folders == 1;
}

static bool has_newer_folder(void *context)
{
    const struct archive_show *show = context;
    struct archive_list list;
    struct archive_folder newest = {.has_state = false};
    char path[ARCHIVE_PATH_BYTES];
    if (dgraft_archive_list(show->fs, show->root, &list, NULL) == DGRAFT_OK && list.count > 0 &&
        list.names[list.count - 1].time_s > show->folders.names[show->folders.count - 1].time_s) {
        (void)!dgraft_archive_read_folder(
            show->fs, dgraft_archive_path(show->root, list.names[list.count - 1].text, path), &newest, NULL);
    }
    free(list.names);
    return newest.last.sequence != 0;
}

/* Returns the place of the folder that follows the one with this time in its name. */
static size_t find_next(const struct stored_folders *folders, uint64_t time_s)
{
    size_t place = 0;
    while (place + 1 < folders->count && folders->names[place].time_s <= time_s) {
        place++;
    }
    return place;
}

static void follow_folders(struct archive_show *show)
{
    struct log_options options = *show->options;
    size_t place = show->folders.count - 1;
    const uint64_t newest = options.last != 0 ? count_part(show, place) : 0;
    if (!options.only_new && (options.last == 0 || newest < options.last)) {
        show_folders(show, place, options.last != 0 ? options.last - newest : UINT64_MAX);
        options.last = 0;
    }

    struct log_part part = {.is_continued = place > 0,
                            .has_heading = show->matches > 0,
                            .deadline = inspect_follow_deadline(options.duration_ns),
                            .is_superseded = has_newer_folder,
                            .context = show,
                            .last = shown_before(show, place)};
    options.part = &part;
    for (;;) {
        const struct archive_name name = show->folders.names[place];
        options.filter.from = dgraft_max(show->options->filter.from, part.last + 1);
        show->good = log_show(&options, show->fs, show->folders.items[place].path) && show->good;
        if (!part.was_superseded || !read_folders(show)) {
            return;
        }

        place = find_next(&show->folders, name.time_s);
        if (place > 0) {
            report_gap(show, place, part.last);
        }
        part.last = shown_before(show, place) != 0 ? part.last : 0;
        part.is_continued = part.has_heading = true;
        options.only_new = part.was_superseded = false;
        options.last = 0;
    }
}

static void report_no_match(const struct archive_show *show)
{
    const struct stored_folders *folders = &show->folders;
    const struct stored_folder *newest = &folders->items[folders->count - 1];
    size_t first = 0;
    while (folders->items[first].history != newest->history) {
        first++;
    }

    const dgraft_index begin = folders->items[first].begin.position.index;
    if (begin >= newest->last.position.index) {
        log_print_message(show->options, show->root, "no entry matches");
    } else {
        log_print_message(show->options, show->root,
                          "no entry matches; the archive%s has entries %" PRIu64 " to %" PRIu64,
                          first != 0 ? "'s newest history" : "", begin + 1, newest->last.position.index);
    }
}

bool log_show_archive(const struct log_options *options, struct dgraft_fs *fs, const char *root)
{
    struct archive_show show = {.options = options, .fs = fs, .root = root, .good = true};
    if (!read_folders(&show)) {
        show.good = false;
    } else if (options->mode == LOG_MODE_FOLLOW) {
        follow_folders(&show);
    } else if (options->mode == LOG_MODE_RAW) {
        show_raw(&show);
    } else {
        show_folders(&show, show.folders.count, options->last != 0 ? options->last : UINT64_MAX);
    }

    const bool lists = options->mode == LOG_MODE_ENTRIES || options->mode == LOG_MODE_RAW;
    if (lists && show.matches == 0 && show.folders.count > 0) {
        report_no_match(&show);
    }
    dgraft_stored_free_folders(&show.folders);
    return show.good;
}
