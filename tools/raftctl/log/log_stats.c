/* Counts entries and bytes by kind, tag and key prefix (log_stats.h).
 *
 * A key's prefix ends after its first '/' or ':', or is the whole key. When the table of prefixes is full, the longest
 * ones are shortened and merged. So the counts stay exact, however many keys there are. */
#include "log_stats.h"

#include "tools/common/cli/cli_escape.h"
#include "tools/raftctl/common/json_output.h"
#include "tools/raftctl/inspect/inspect_object.h"
#include "wire/posix/min_max.h"
#include "wire/posix/plural.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

enum {
    NAME_BYTES = 64,
    GROUPS_MAX = 1024,
    SLOT_BITS = 12,
    SLOTS = 1 << SLOT_BITS,
    TAGS = 65536,
    FILE_KINDS = 4,
    TEXT_ROWS_MAX = 20
};

struct amount {
    uint64_t count;
    uint64_t bytes;
};

struct group {
    struct amount amount;
    uint8_t size;
    uint8_t separated; /* 1: the keys have a separator. Those without one are shortened apart, since they are many */
    uint64_t words[NAME_BYTES / 8]; /* the name, little-endian */
};

struct log_stats {
    const struct log_filter *filter;
    struct amount kinds[LOG_KINDS];
    struct amount files[FILE_KINDS];
    size_t name_bytes_max[2]; /* by `separated` */
    size_t group_count;
    struct group groups[GROUPS_MAX];
    uint16_t slots[SLOTS]; /* a hash table of indexes in `groups`, plus 1 */
    struct amount tags[TAGS];
    struct dgraft_fs *fs;
    const char *directory;
};

static const char *const file_kinds[FILE_KINDS] = {"log", "snapshot", "spare", "other"};

struct log_stats *log_stats_new(const struct log_filter *filter)
{
    struct log_stats *stats = calloc(1, sizeof *stats);
    if (stats != NULL) {
        stats->filter = filter;
        stats->name_bytes_max[0] = stats->name_bytes_max[1] = NAME_BYTES;
    }
    return stats;
}

static void add(struct amount *sum, struct amount amount)
{
    sum->count += amount.count;
    sum->bytes += amount.bytes;
}

/* Returns word i of a name of `size` bytes, with zeros after the name's end. */
LOG_INLINE uint64_t word_of(const uint64_t *words, size_t i, size_t size)
{
    return size - 8 * i >= 8 ? words[i] : words[i] & ((UINT64_C(1) << 8 * (size % 8)) - 1);
}

/* Finds a group, or adds it; there must be room. */
LOG_INLINE struct group *find_group(struct log_stats *stats, const uint64_t *words, size_t size, uint8_t separated)
{
    uint64_t hash = 0;
    size = dgraft_min_size(size, stats->name_bytes_max[separated]);
    for (size_t i = 0; 8 * i < size; i++) {
        hash = (hash ^ hash >> 32 ^ word_of(words, i, size)) * UINT64_C(0x9e3779b97f4a7c15);
    }

    size_t slot = (size_t)(hash >> (64 - SLOT_BITS));
    for (; stats->slots[slot] != 0; slot = (slot + 1) % SLOTS) {
        struct group *group = &stats->groups[stats->slots[slot] - 1];
        bool same = group->size == size && group->separated == separated;
        for (size_t i = 0; same && 8 * i < size; i++) {
            same = group->words[i] == word_of(words, i, size);
        }
        if (same) {
            return group;
        }
    }

    struct group *added = &stats->groups[stats->group_count++];
    *added = (struct group){.size = (uint8_t)size, .separated = separated};
    for (size_t i = 0; 8 * i < size; i++) {
        added->words[i] = word_of(words, i, size);
    }

    stats->slots[slot] = (uint16_t)stats->group_count;
    return added;
}

/* Shortens the more numerous sort of prefixes by one byte. At one byte, each sort has at most 257 groups. */
static void shorten(struct log_stats *stats)
{
    const size_t count = stats->group_count;
    size_t separated = 0;
    for (size_t i = 0; i < count; i++) {
        separated += stats->groups[i].separated;
    }

    stats->name_bytes_max[2 * separated > count ? 1 : 0]--;
    stats->group_count = 0;
    memset(stats->slots, 0, sizeof stats->slots);
    for (size_t i = 0; i < count; i++) {
        const struct group old = stats->groups[i];
        add(&find_group(stats, old.words, old.size, old.separated)->amount, old.amount);
    }
}

/* Returns the high bit of each byte of a word that equals `byte`. */
LOG_INLINE uint64_t bytes_equal(uint64_t word, uint8_t byte)
{
    const uint64_t low = UINT64_C(0x7f7f7f7f7f7f7f7f);
    const uint64_t differing = word ^ UINT64_C(0x0101010101010101) * byte;
    return ~(((differing & low) + low) | differing | low);
}

/* Reads the key eight bytes at a time. The last word ends with the key, and may begin in the head before it. */
LOG_INLINE void add_key(struct log_stats *stats, const struct kv_command *command, struct amount amount)
{
    const uint8_t *name = command->key + stats->filter->prefix_bytes;
    const size_t left = command->key_bytes - stats->filter->prefix_bytes;
    uint64_t words[NAME_BYTES / 8] = {0};
    size_t size = dgraft_min_size(left, NAME_BYTES);
    uint8_t separated = 0;

    for (size_t at = 0; at < size; at += 8) {
        const uint64_t word =
            left - at >= 8 ? dgraft_get_u64(name + at) : dgraft_get_u64(name + left - 8) >> 8 * (8 - (left - at));
        const uint64_t counting = at == 0 ? ~UINT64_C(0xff) : UINT64_MAX; /* a leading separator does not count */
        const uint64_t found = (bytes_equal(word, '/') | bytes_equal(word, ':')) & counting;
        words[at / 8] = word;
        if (found != 0) {
            size = at + (size_t)__builtin_ctzll(found) / 8 + 1;
            separated = 1;
            break;
        }
    }

    add(&find_group(stats, words, size, separated)->amount, amount);
    while (stats->group_count == GROUPS_MAX) {
        shorten(stats);
    }
}

void log_stats_add(struct log_stats *stats, const struct log_entry *entry)
{
    const struct amount amount = {1, dgraft_record_bytes(entry->record->entry.payload_bytes)};
    add(&stats->kinds[entry->kind], amount);
    if (entry->record->entry.kind == DGRAFT_ENTRY_COMMAND) {
        add(&stats->tags[entry->record->tag], amount);
    }
    if (log_entry_has_key(entry)) {
        add_key(stats, &entry->command, amount);
    }
}

static int add_file(void *context, const char *name)
{
    struct log_stats *stats = context;
    struct dgraft_fs *fs = stats->fs;
    char path[PATH_MAX];
    size_t kind = 0;

    while (kind < FILE_KINDS - 1 && strncmp(name, file_kinds[kind], strlen(file_kinds[kind])) != 0) {
        kind++;
    }

    (void)snprintf(path, sizeof path, "%s/%s", stats->directory, name);
    const int file = fs->ops->open(fs, path, DGRAFT_FS_READ);
    if (file >= 0) {
        const int64_t size = fs->ops->size(fs, file);
        add(&stats->files[kind], (struct amount){1, size < 0 ? 0 : (uint64_t)size});
        (void)fs->ops->close(fs, file);
    }
    return 0;
}

void log_stats_add_files(struct log_stats *stats, struct dgraft_fs *fs, const char *directory)
{
    stats->fs = fs;
    stats->directory = directory;
    (void)fs->ops->list(fs, directory, add_file, stats); /* a single file has no such table */
}

/* One row of any table. */
struct row {
    struct amount amount;
    size_t number; /* its index in the array that the table was made from */
};

enum table { TABLE_FILE, TABLE_KIND, TABLE_TAG, TABLE_PREFIX, TABLES };

static const char *const table_names[TABLES] = {"file", "kind", "tag", "prefix"};

static int compare_rows(const void *a, const void *b)
{
    const struct row *first = a;
    const struct row *second = b;
    if (first->amount.bytes != second->amount.bytes) {
        return first->amount.bytes > second->amount.bytes ? -1 : 1;
    }
    return first->number < second->number ? -1 : 1;
}

/* Returns the rows that are not empty, largest first, valid until the next call. */
static const struct row *sorted_rows(const struct log_stats *stats, enum table table, size_t *count)
{
    static struct row rows[TAGS];
    const size_t sizes[TABLES] = {FILE_KINDS, LOG_KINDS, TAGS, stats->group_count};
    const struct amount *const arrays[TABLES] = {stats->files, stats->kinds, stats->tags, NULL};

    *count = 0;
    for (size_t i = 0; i < sizes[table]; i++) {
        const struct amount amount = arrays[table] != NULL ? arrays[table][i] : stats->groups[i].amount;
        if (amount.count > 0) {
            rows[(*count)++] = (struct row){amount, i};
        }
    }
    qsort(rows, *count, sizeof rows[0], compare_rows);
    return rows;
}

/* Writes the name of a row, which may hold any bytes, and returns its size. */
static size_t row_name(const struct log_stats *stats, enum table table, size_t number,
                       uint8_t name[KV_KEY_BYTES_MAX + NAME_BYTES])
{
    if (table == TABLE_TAG) {
        return (size_t)snprintf((char *)name, NAME_BYTES, "%zu", number);
    }
    if (table != TABLE_PREFIX) {
        const char *word = table == TABLE_FILE ? file_kinds[number] : log_kind_name((enum log_kind)number);
        return (size_t)snprintf((char *)name, NAME_BYTES, "%s", word);
    }

    const size_t base = stats->filter->prefix_bytes; /* a key began with it, so it fits */
    memcpy(name, base == 0 ? "" : stats->filter->prefix, base);
    for (size_t i = 0; i < NAME_BYTES / 8; i++) {
        dgraft_put_u64(name + base + 8 * i, stats->groups[number].words[i]);
    }
    return base + stats->groups[number].size;
}

static void print_table(const struct log_stats *stats, FILE *stream, enum table table)
{
    uint8_t name[KV_KEY_BYTES_MAX + NAME_BYTES];
    char escaped[4 * sizeof name + 8];
    struct amount total = {0, 0};
    struct amount rest = {0, 0};
    size_t count;
    const struct row *rows = sorted_rows(stats, table, &count);

    for (size_t i = 0; i < count; i++) {
        add(&total, rows[i].amount);
        add(&rest, i < TEXT_ROWS_MAX ? (struct amount){0, 0} : rows[i].amount);
    }

    if (count > 0) {
        (void)fprintf(stream, "\n%14s %6s %11s  %s\n", "bytes", "share", table == TABLE_FILE ? "files" : "entries",
                      table_names[table]);
    }

    for (size_t i = 0; i < count && i <= TEXT_ROWS_MAX; i++) {
        const struct amount amount = i < TEXT_ROWS_MAX ? rows[i].amount : rest;
        (void)cli_escape(name, row_name(stats, table, rows[i].number, name), escaped, sizeof escaped);
        if (i == TEXT_ROWS_MAX) {
            (void)snprintf(escaped, sizeof escaped, "(%zu more; --json lists them)", count - TEXT_ROWS_MAX);
        }
        (void)fprintf(stream, "%14" PRIu64 " %5.1f%% %11" PRIu64 "  %s\n", amount.bytes,
                      total.bytes == 0 ? 0.0 : 100.0 * (double)amount.bytes / (double)total.bytes, amount.count,
                      escaped);
    }
}

static struct amount all_entries(const struct log_stats *stats)
{
    struct amount total = {0, 0};
    for (size_t i = 0; i < LOG_KINDS; i++) {
        add(&total, stats->kinds[i]);
    }
    return total;
}

void log_stats_print_text(const struct log_stats *stats, FILE *stream, const char *path)
{
    char escaped[4096];
    const struct amount total = all_entries(stats);
    (void)fprintf(stream, "%s: %" PRIu64 " %s, %" PRIu64 " byte%s\n", cli_escape_text(path, escaped, sizeof escaped),
                  total.count, plural(total.count, "entry", "entries"), total.bytes, plural_s(total.bytes));
    for (int table = 0; table < TABLES; table++) {
        print_table(stats, stream, (enum table)table);
    }
}

static json_t *stats_object(const char *path, const char *by, struct amount amount)
{
    return output_object_with(
        "stats", path,
        json_pack("{ss sI sI}", "by", by, "count", (json_int_t)amount.count, "bytes", (json_int_t)amount.bytes));
}

void log_stats_print_json(const struct log_stats *stats, FILE *stream, const char *path)
{
    uint8_t name[KV_KEY_BYTES_MAX + NAME_BYTES];
    inspect_object_print(stream, stats_object(path, "total", all_entries(stats)));
    for (int table = 0; table < TABLES; table++) {
        size_t count;
        const struct row *rows = sorted_rows(stats, (enum table)table, &count);
        for (size_t i = 0; i < count; i++) {
            json_t *object = stats_object(path, table_names[table], rows[i].amount);
            output_set_bytes(object, "name", name, row_name(stats, (enum table)table, rows[i].number, name));
            inspect_object_print(stream, object);
        }
    }
}
