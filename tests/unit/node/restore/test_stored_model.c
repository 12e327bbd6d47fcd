/* Random histories and random points in them. Each load gives the model's state, a refusal, or a warning that is true;
 * and it is not refused if the files must reach the point. */
#include "node/state/snapshot_state.h"
#include "storage/backup/backup_file.h"
#include "storage/names/file_names.h"
#include "tests/support/temp_directory.h"

#include <dgraft/history.h>
#include <dgraft/node.h>
#include <dgraft/restore.h>

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { HISTORIES = 60, POINTS = 60, ENTRIES = 120, BACKUPS = 4, PAYLOAD_BYTES = 504, PATH_BYTES = 96 };

struct entry {
    dgraft_term term;
    uint64_t time_ns;
    uint64_t value;
    uint64_t state; /* after it */
};

/* What one member of three has seen of the cluster's history. */
struct member {
    char directory[PATH_BYTES];
    struct dgraft_storage *storage;
    bool keeps;
    dgraft_index needs_backup_at; /* or later, because of damage */
    dgraft_index matched;         /* later entries are a deposed leader's */
    dgraft_index last;
    dgraft_index commit;
    dgraft_index recorded; /* the commit index in its last batch */
    dgraft_index snapshot;
    bool follows_gap[ENTRIES + 1]; /* a restore must not be expected to go from the entry before to this one */
};

static const char members_text[] = "1=127.0.0.1:1,2=127.0.0.1:2,3=127.0.0.1:3";
static char base[] = "stored-model-XXXXXX";
static struct entry truth[ENTRIES + 1];
static struct member member;
static struct dgraft_why why;
static uint64_t dice;
static struct {
    unsigned exact, from_kept, before_gap, refused, warned;
} outcomes;

#define MUST(call) cr_assert_eq(call, DGRAFT_OK, "%s", why.text)

static uint64_t draw(uint64_t below)
{
    dice = dice * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (dice >> 33) % below;
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    uint64_t *state = context;
    for (size_t i = 0; i < count; i++) {
        *state = *state * 31 + dgraft_get_u64(entries[i].payload);
    }
}

static bool restore(void *context, const uint8_t *bytes, size_t size)
{
    memcpy(context, bytes, size);
    return true;
}

/* A clock that steps forward makes the log's time jump. One that steps back makes it crawl. */
static struct entry entry_after(const struct entry *before, dgraft_term term)
{
    const uint64_t value = 1 + draw(1000000);
    const uint64_t passed_ns = draw(10) == 0 ? draw(5000) : draw(3) == 0 ? 0 : draw(100);
    return (struct entry){term, before->time_ns + 1 + passed_ns, value, before->state * 31 + value};
}

static void write_log(struct dgraft_storage_write write)
{
    write.state = write.log = true;
    write.term = truth[ENTRIES].term;
    write.first = write.keep + 1;
    write.commit = member.recorded = member.commit;
    MUST(dgraft_storage_prepare(member.storage, &write));
    dgraft_storage_perform(member.storage);
    MUST(dgraft_storage_complete(member.storage, &why));
    member.last = write.last.index;
}

static void append(dgraft_index index, const struct entry *entry)
{
    uint8_t payload[PAYLOAD_BYTES] = {0};
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES + PAYLOAD_BYTES];
    const struct dgraft_record record = {
        .entry = {.index = index, .term = entry->term, .kind = DGRAFT_ENTRY_COMMAND, .payload_bytes = PAYLOAD_BYTES},
        .log_time_ns = entry->time_ns,
        .payload = payload};
    dgraft_put_u64(payload, entry->value);
    (void)dgraft_record_encode(&record, bytes);
    write_log((struct dgraft_storage_write){.keep = index - 1,
                                            .count = 1,
                                            .last = {index, entry->term},
                                            .records = &(struct iovec){bytes, sizeof bytes},
                                            .record_pieces = 1,
                                            .entries = &record.entry});
}

static struct dgraft_snapshot encode_state(dgraft_index index, struct dgraft_snapshot_writer *writer)
{
    struct dgraft_members members;
    MUST(dgraft_members_parse(members_text, &members, why.text, sizeof why.text));
    cr_assert(
        dgraft_snapshot_state_begin(writer, 1, &members, &(struct sessions){.log_time_ns = truth[index].time_ns}));
    cr_assert(dgraft_snapshot_write(writer, &truth[index].state, sizeof truth[index].state));
    return (struct dgraft_snapshot){
        {index, truth[index].term}, writer->size, dgraft_snapshot_digest(writer->bytes, writer->size)};
}

/* A snapshot beyond the member's log is a leader's. */
static void store_snapshot(dgraft_index index)
{
    struct dgraft_snapshot_writer writer = {.bytes = NULL};
    const struct dgraft_snapshot made = encode_state(index, &writer);
    MUST(dgraft_storage_snapshot_begin(member.storage, DGRAFT_SNAPSHOT_OWN, &made, (uint32_t)writer.size, &why));
    MUST(dgraft_storage_snapshot_write(member.storage, DGRAFT_SNAPSHOT_OWN, 0, writer.bytes, writer.size, &why));
    for (bool done = false; !done;) {
        MUST(dgraft_storage_snapshot_check(member.storage, DGRAFT_SNAPSHOT_OWN, &done, &why));
    }
    MUST(dgraft_storage_snapshot_publish(member.storage, DGRAFT_SNAPSHOT_OWN, &why));
    dgraft_storage_snapshot_adopt(member.storage, DGRAFT_SNAPSHOT_OWN);
    free(writer.bytes);
    member.snapshot = index;
    if (index > member.matched) {
        for (dgraft_index i = member.recorded + 1; i <= index; i++) {
            member.follows_gap[i] = true;
        }
        member.matched = member.commit = index;
        write_log((struct dgraft_storage_write){.keep = index, .restart = made.position.term, .last = made.position});
    }
    dgraft_storage_forget(member.storage, index);
    while (dgraft_storage_drop(member.storage)) {
    }
}

static void write_backup(dgraft_index index, const char *path)
{
    struct dgraft_snapshot_writer writer = {.bytes = NULL};
    const struct dgraft_snapshot made = encode_state(index, &writer);
    struct dgraft_found found;
    uint8_t header[4096];
    dgraft_storage_found(member.storage, &found);
    dgraft_backup_file_header(&found.identity, &made, SNAPSHOT_TRUSTED, header);
    FILE *file = fopen(path, "w");
    cr_assert(fwrite(header, sizeof header, 1, file) == 1 && fwrite(writer.bytes, writer.size, 1, file) == 1);
    cr_assert_eq(fclose(file), 0);
    free(writer.bytes);
}

static int skip_sync(struct dgraft_fs *fs, int file)
{
    (void)fs, (void)file;
    return 0;
}

static int skip_sync_directory(struct dgraft_fs *fs, const char *path)
{
    (void)fs, (void)path;
    return 0;
}

static void start_member(void)
{
    static struct dgraft_fs_ops ops;
    static struct dgraft_fs fs = {&ops};
    ops = *dgraft_fs_posix()->ops;
    ops.sync = skip_sync;
    ops.sync_directory = skip_sync_directory;
    ops.set_access = NULL;
    const struct dgraft_storage_options options = {.segment_bytes = 8192, .keep_log_ns = member.keeps};
    MUST(dgraft_storage_open(&fs, member.directory, &options, &member.storage, &why));
}

/* The member may end as a deposed leader, long before the cluster's history does. */
static void live_history(void)
{
    const dgraft_index end = ENTRIES / 2 + draw(ENTRIES / 2 - 10);
    for (dgraft_index i = 2; i <= ENTRIES; i++) {
        truth[i] = entry_after(&truth[i - 1], truth[i - 1].term + (draw(8) == 0 || i == end + 1));
    }
    start_member();
    while (member.matched < end) {
        member.commit += draw(member.matched - member.commit + 1);
        member.matched++;
        append(member.matched, &truth[member.matched]);
        struct entry lost = truth[member.matched];
        for (uint64_t left = truth[member.matched + 1].term != lost.term ? draw(9) : 0; left > 0; left--) {
            lost = entry_after(&lost, lost.term);
            append(member.last + 1, &lost);
        }
        if (draw(15) == 0 && member.commit > member.snapshot + 1) {
            store_snapshot(draw(4) == 0 ? member.matched + 1 + draw(5) : member.commit);
        } else if (draw(25) == 0) {
            dgraft_storage_abandon(member.storage);
            start_member();
        }
    }
}

/* A backup after the batch that follows the damage does not need the damaged entries. */
static void note_damaged(void *end, const char *path, const struct dgraft_batch *batch)
{
    (void)path;
    if (batch->offset < *(const uint64_t *)end) {
        member.needs_backup_at = ENTRIES;
    } else if (member.needs_backup_at == ENTRIES) {
        member.needs_backup_at = batch->keep + 10; /* beyond a deposed leader's entries */
    }
}

static void damage_kept_segment(void)
{
    char path[2 * PATH_BYTES];
    (void)snprintf(path, sizeof path, "%s/kept/" DGRAFT_SEGMENT_FORMAT, member.directory, 2 + draw(15));
    FILE *file = fopen(path, "r+");
    if (file != NULL) {
        struct dgraft_inspect_summary summary;
        const uint64_t begin = 3500 + draw(4000);
        uint64_t end = begin + 1 + draw(1500);
        member.needs_backup_at = ENTRIES;
        if (begin >= 4096) {
            MUST(dgraft_inspect(dgraft_fs_posix(), path,
                                &(struct dgraft_inspect_visitor){.context = &end, .batch = note_damaged}, &summary,
                                &why));
        }
        cr_assert_eq(fseek(file, (long)begin, SEEK_SET), 0);
        cr_assert_gt(fprintf(file, "%*s", (int)(end - begin), "x"), 0);
        cr_assert_eq(fclose(file), 0);
    }
}

static void try_point(const char *backup, dgraft_index backup_index)
{
    const dgraft_index wanted = 2 + draw(member.last + 2 < ENTRIES - 2 ? member.last + 2 : ENTRIES - 2);
    const bool by_time = draw(2) == 0;
    const uint64_t time_ns = truth[wanted].time_ns + draw(truth[wanted + 1].time_ns - truth[wanted].time_ns);
    const struct dgraft_stored_source source = {.path = member.directory,
                                                .backup = backup,
                                                .last_index = by_time ? 0 : wanted,
                                                .last_time_ns = by_time ? time_ns : 0};
    uint64_t loaded = 0;
    const struct dgraft_state_machine machine = {.context = &loaded, .apply = apply, .restore = restore};
    struct dgraft_stored_state state;
    const bool is_known = wanted + by_time <= member.commit;
    const bool contradicts = backup_index > member.matched && backup_index <= member.last;
    bool is_kept = member.keeps && member.needs_backup_at <= (backup_index <= wanted ? backup_index : 0);
    for (dgraft_index i = backup_index <= wanted ? backup_index + 1 : 1; i <= wanted + by_time; i++) {
        is_kept = is_kept && !member.follows_gap[i];
    }
    if (dgraft_stored_state_load_to(dgraft_fs_posix(), &source, &machine, &state, &why) != DGRAFT_OK) {
        cr_assert(!is_known || contradicts || (wanted < member.snapshot && !is_kept), "%u: %s", (unsigned)wanted,
                  why.text);
        outcomes.refused++;
        return;
    }
    cr_assert_eq(state.end.position.index, member.last > backup_index ? member.last : backup_index);
    if (!dgraft_restore_is_complete_to(dgraft_fs_posix(), &source, &state, &why)) {
        cr_assert_not(is_known, "%u: %s", (unsigned)wanted, why.text);
        outcomes.warned++;
        return;
    }
    cr_assert(state.applied.index == wanted && loaded == truth[wanted].state, "%s: %u", member.directory,
              (unsigned)wanted);
    cr_assert(!by_time || state.dropped.log_time_ns == truth[wanted + 1].time_ns);
    outcomes.exact++;
    outcomes.from_kept += wanted + 10 < member.snapshot;
    outcomes.before_gap += memchr(member.follows_gap + wanted, true, ENTRIES - wanted) != NULL;
}

/* Without damage, the quick survey and the thorough one must both find the model's last gap. */
static void check_spans(void)
{
    struct dgraft_inspect_summary summary;
    struct dgraft_history_report report;
    dgraft_index first = 1;
    MUST(dgraft_inspect(dgraft_fs_posix(), member.directory, &(struct dgraft_inspect_visitor){.context = NULL},
                        &summary, &why));
    MUST(dgraft_history_check(dgraft_fs_posix(), member.directory, &summary, &report, &why));
    for (dgraft_index i = 1; i <= ENTRIES; i++) {
        first = member.follows_gap[i] ? i + 1 : first;
    }
    cr_assert(report.unbroken.first == first && report.damaged_segment == 0, "%s", member.directory);
    cr_assert_eq(dgraft_history_of(dgraft_fs_posix(), member.directory, &summary).first, first);
    for (const struct dgraft_history_span *span = report.earlier.items;
         span < report.earlier.items + report.earlier.count; span++) {
        cr_assert(memchr(member.follows_gap + span->first, true, span->last + 2 - span->first) ==
                      member.follows_gap + span->last + 1,
                  "%s", member.directory);
    }
}

Test(stored_model, every_point_gives_its_state_a_refusal_or_a_true_warning)
{
    char backup[PATH_BYTES];
    temp_directory_make(base);
    (void)snprintf(backup, sizeof backup, "%s/backup", base);
    truth[1].term = 1;
    for (unsigned history = 0; history < HISTORIES; history++) {
        dice = history;
        member = (struct member){.keeps = history % 4 != 0, .matched = 1, .last = 1};
        (void)snprintf(member.directory, sizeof member.directory, "%s/%u", base, history);
        MUST(dgraft_node_format(member.directory, "model", 1, members_text, &why));
        live_history();
        if (history % 4 == 1) {
            damage_kept_segment();
        } else if (member.keeps) {
            check_spans();
        }
        for (unsigned i = 0; i <= BACKUPS; i++) {
            const dgraft_index index = 2 + draw(ENTRIES - 1);
            write_backup(index, backup);
            for (unsigned point = 0; point < POINTS / BACKUPS; point++) {
                try_point(i != 0 ? backup : NULL, i != 0 ? index : 0);
            }
        }
        dgraft_storage_abandon(member.storage);
    }
    cr_log_info("%u exact (%u from kept segments), %u refused, %u warned", outcomes.exact, outcomes.from_kept,
                outcomes.refused, outcomes.warned);
    cr_assert(outcomes.from_kept > 300 && outcomes.before_gap > 100 && outcomes.refused > 300 && outcomes.warned > 100);
    temp_directory_remove(base);
}
