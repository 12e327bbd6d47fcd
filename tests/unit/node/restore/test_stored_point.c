/* Loading the state at an earlier entry or time, from a log whose entries are known. */
#include "node/state/snapshot_state.h"
#include "tests/support/temp_directory.h"

#include <dgraft/node.h>
#include <dgraft/restore.h>
#include <dgraft/session_entry.h>

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SECOND_NS UINT64_C(1000000000)
#define AT(index) (SECOND_NS * (index)) /* the time of an entry */

enum { SESSION = 2, TEXT_BYTES = 16 };

static const char members_text[] = "1=127.0.0.1:1,2=127.0.0.1:2,3=127.0.0.1:3";
static char base[] = "stored-point-XXXXXX";
static char directory[64];
static char backup[64];
static char text[TEXT_BYTES]; /* the state: each command is a letter */
static struct dgraft_storage *storage;
static struct dgraft_stored_source source;
static struct dgraft_stored_state state;
static struct dgraft_why why;

#define MUST(call) cr_assert_eq(call, DGRAFT_OK, "%s", why.text)

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context;
    for (size_t i = 0; i < count; i++) {
        text[strlen(text)] = (char)entries[i].payload[0];
    }
}

static bool restore(void *context, const uint8_t *bytes, size_t size)
{
    (void)context;
    memset(text, 0, sizeof text);
    memcpy(text, bytes, size);
    return true;
}

static void write_log(const struct dgraft_storage_write *write)
{
    MUST(dgraft_storage_prepare(storage, write));
    dgraft_storage_perform(storage);
    MUST(dgraft_storage_complete(storage, &why));
}

/* Writes the command with a letter, whose sequence is its place in the alphabet. 0 opens the session. */
static void append(dgraft_index index, dgraft_term term, char letter, dgraft_index commit)
{
    uint8_t bytes[DGRAFT_RECORD_HEADER_BYTES + DGRAFT_SESSION_BYTES + 8] = {0};
    uint8_t *payload = bytes + DGRAFT_RECORD_HEADER_BYTES;
    struct dgraft_record record = {
        .entry = {.index = index, .term = term, .kind = DGRAFT_ENTRY_SESSION, .payload_bytes = DGRAFT_SESSION_BYTES},
        .log_time_ns = AT(index)};
    dgraft_session_entry_encode(&(struct dgraft_session_entry){.act = DGRAFT_SESSION_OPEN, .timeout_ns = AT(1000)},
                                payload);
    if (letter != 0) {
        dgraft_session_head_encode(&(struct dgraft_session_head){SESSION, (uint64_t)(letter - 'a' + 1)}, payload);
        payload[record.entry.payload_bytes++] = (uint8_t)letter;
        record.entry.kind = DGRAFT_ENTRY_COMMAND;
        record.flags = DGRAFT_RECORD_IN_SESSION;
    }
    record.entry.checksum = dgraft_crc32c(0, payload, record.entry.payload_bytes);
    dgraft_record_encode_header(&record, bytes);
    const struct iovec piece = {bytes, dgraft_record_bytes(record.entry.payload_bytes)};
    write_log(&(struct dgraft_storage_write){.state = true,
                                             .term = term,
                                             .log = true,
                                             .keep = index - 1,
                                             .first = index,
                                             .count = 1,
                                             .last = {index, term},
                                             .records = &piece,
                                             .record_pieces = 1,
                                             .commit = commit,
                                             .entries = &record.entry});
}

/* Makes the snapshot of a state. */
static void snapshot(struct dgraft_position position, const char *letters, uint64_t time_ns)
{
    struct sessions sessions = {.count = 0};
    struct dgraft_snapshot_writer writer = {.bytes = NULL};
    struct dgraft_members members;
    bool done = false;
    MUST(dgraft_members_parse(members_text, &members, why.text, sizeof why.text));
    dgraft_sessions_advance(&sessions, time_ns);
    cr_assert(dgraft_sessions_reserve(&sessions));
    dgraft_sessions_open(&sessions, SESSION, AT(1000));
    for (uint64_t i = 1; i <= strlen(letters); i++) {
        const struct dgraft_session_head head = {SESSION, i};
        cr_assert_eq(dgraft_sessions_take(&sessions, &head, (struct dgraft_position){SESSION + i, 1}, NULL),
                     SESSION_FRESH);
    }
    cr_assert(dgraft_snapshot_state_begin(&writer, 1, &members, &sessions));
    cr_assert(dgraft_snapshot_write(&writer, letters, strlen(letters)));
    const struct dgraft_snapshot made = {position, writer.size, dgraft_snapshot_digest(writer.bytes, writer.size)};
    MUST(dgraft_storage_snapshot_begin(storage, DGRAFT_SNAPSHOT_OWN, &made, (uint32_t)writer.size, &why));
    MUST(dgraft_storage_snapshot_write(storage, DGRAFT_SNAPSHOT_OWN, 0, writer.bytes, writer.size, &why));
    while (!done) {
        MUST(dgraft_storage_snapshot_check(storage, DGRAFT_SNAPSHOT_OWN, &done, &why));
    }
    MUST(dgraft_storage_snapshot_publish(storage, DGRAFT_SNAPSHOT_OWN, &why));
    dgraft_storage_snapshot_adopt(storage, DGRAFT_SNAPSHOT_OWN);
    dgraft_sessions_free(&sessions);
    free(writer.bytes);
}

static void make_backup(dgraft_index index, const char *letters, uint64_t time_ns)
{
    char path[128];
    snapshot((struct dgraft_position){index, 1}, letters, time_ns);
    (void)snprintf(path, sizeof path, "%s/snapshot-%016u-%016u", directory, (unsigned)index, 1u);
    cr_assert_eq(link(path, backup), 0);
    source.backup = backup;
}

/* Drops the log up to an entry, as a follower does when it installs a snapshot. */
static void restart_after(dgraft_index index)
{
    write_log(&(struct dgraft_storage_write){
        .log = true, .keep = index, .restart = 1, .first = index + 1, .last = {index, 1}, .commit = index});
}

static void enter(void)
{
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/node", base);
    (void)snprintf(backup, sizeof backup, "%s/backup", base);
    source.path = directory;
    MUST(dgraft_node_format(directory, "one", 1, members_text, &why));
    MUST(dgraft_storage_open(dgraft_fs_posix(), directory, &(struct dgraft_storage_options){.segment_bytes = 65536},
                             &storage, &why));
    append(SESSION, 1, 0, 1);
    append(3, 1, 'a', 2);
    append(4, 1, 'b', 3);
}

static void leave(void)
{
    dgraft_storage_abandon(storage);
    temp_directory_remove(base);
}

TestSuite(stored_point, .init = enter, .fini = leave);

static enum dgraft_status load(dgraft_index index, uint64_t time_ns)
{
    const struct dgraft_state_machine machine = {.apply = apply, .restore = restore};
    memset(text, 0, sizeof text);
    source.last_index = index;
    source.last_time_ns = time_ns;
    return dgraft_stored_state_load_to(dgraft_fs_posix(), &source, &machine, &state, &why);
}

static void expect_state(dgraft_index index, uint64_t time_ns, const char *letters)
{
    MUST(load(index, time_ns));
    cr_assert_str_eq(text, letters);
}

static void expect_refusal(dgraft_index index, uint64_t time_ns, enum dgraft_status status, const char *words)
{
    cr_assert_eq(load(index, time_ns), status, "%s", why.text);
    cr_assert_not_null(strstr(why.text, words), "%s", why.text);
}

static bool is_complete(void)
{
    return dgraft_restore_is_complete_to(dgraft_fs_posix(), &source, &state, &why);
}

Test(stored_point, is_an_index_or_a_time_even_before_the_snapshot)
{
    append(5, 1, 'c', 5);
    snapshot((struct dgraft_position){4, 1}, "ab", AT(4));
    expect_state(3, 0, "a");
    const uint64_t origin = dgraft_restore_origin(&state.summary, &state.applied);
    expect_state(0, AT(4) - 1, "a");
    cr_assert_eq(dgraft_restore_origin(&state.summary, &state.applied), origin);
    expect_state(0, AT(4), "ab");
    cr_assert_neq(dgraft_restore_origin(&state.summary, &state.applied), origin);
    expect_state(5, AT(3), "a");
    expect_state(0, AT(9), "abc");
    expect_refusal(6, 0, DGRAFT_STATUS_NOT_FOUND, "entry 5 (1970-01-01T00:00:05.000000Z)");
    expect_refusal(0, AT(1), DGRAFT_STATUS_NOT_FOUND, "entry 2 (1970-01-01T00:00:02.000000Z)");
}

Test(stored_point, is_certain_only_if_it_is_committed)
{
    expect_state(3, 0, "a");
    cr_assert(is_complete());
    expect_state(0, AT(3), "a");
    cr_assert_not(is_complete(), "another entry 4 may have an earlier time");
    expect_state(4, 0, "ab");
    cr_assert_not(is_complete());
    append(4, 2, 'x', 4);
    expect_state(4, 0, "ax");
    cr_assert(is_complete());
}

Test(stored_point, may_be_in_the_log_after_an_older_backup)
{
    make_backup(4, "ab", AT(4));
    restart_after(4);
    append(5, 1, 'b', 5); /* a retry of a command that only the backup knows */
    append(6, 1, 'c', 6);
    append(7, 1, 'd', 7);
    snapshot((struct dgraft_position){7, 1}, "abcd", AT(7));
    expect_state(6, 0, "abc");
    expect_state(0, AT(5), "ab");
    cr_assert(is_complete());
    expect_state(3, 0, "a"); /* from before the gap */
    source.backup = NULL;
    expect_refusal(6, 0, DGRAFT_STATUS_NOT_FOUND, "to entry 6, but no state to apply it to; give `backup` a backup");
    expect_refusal(6, 0, DGRAFT_STATUS_NOT_FOUND, "has the log from entry 5 (1970-01-01T00:00:05.000000Z)");
    expect_refusal(0, AT(6), DGRAFT_STATUS_NOT_FOUND, "other members");
    source.path = backup;
    expect_state(0, AT(6), "ab");
    cr_assert_not(is_complete(), "a backup lacks the writes after it");
}

Test(stored_point, needs_no_snapshot_beside_the_backup)
{
    char path[128];
    make_backup(4, "ab", AT(4));
    restart_after(4);
    append(5, 1, 'c', 4);
    append(6, 1, 'd', 5);
    (void)snprintf(path, sizeof path, "%s/snapshot-%016u-%016u", directory, 4u, 1u);
    cr_assert_eq(unlink(path), 0);
    expect_state(5, 0, "abc");
    expect_state(6, 0, "abcd");
    cr_assert_not(state.committed);
    source.backup = NULL;
    expect_refusal(5, 0, DGRAFT_STATUS_DAMAGED, "only up to entry 3");
    expect_state(3, 0, "a"); /* before the gap */
}

Test(stored_point, is_not_in_a_gap_after_the_backup)
{
    make_backup(3, "a", AT(3));
    snapshot((struct dgraft_position){6, 1}, "abcd", AT(6));
    restart_after(6);
    expect_state(3, 0, "a");
    expect_refusal(5, 0, DGRAFT_STATUS_NOT_FOUND, "lacks the log at entry 5: it has a gap between entry 3 and entry 7");
    expect_refusal(0, AT(5), DGRAFT_STATUS_NOT_FOUND, "lacks the log at that time");
    expect_refusal(5, 0, DGRAFT_STATUS_NOT_FOUND, "go back only to its snapshot, entry 6");
    expect_state(6, 0, "abcd");
}

Test(stored_point, needs_a_backup_from_after_the_gap)
{
    make_backup(3, "a", AT(3));
    snapshot((struct dgraft_position){6, 1}, "abcd", AT(6));
    restart_after(6);
    append(7, 1, 'e', 7);
    append(8, 1, 'f', 8);
    snapshot((struct dgraft_position){8, 1}, "abcdef", AT(8));
    expect_refusal(7, 0, DGRAFT_STATUS_NOT_FOUND, "the backup, of entry 3, is too old");

    /* A time in the gap is not helped by another backup. */
    expect_refusal(0, AT(5), DGRAFT_STATUS_NOT_FOUND, "lacks the log at that time: it has a gap");
}

Test(stored_point, is_not_between_two_backups)
{
    char later[128];
    make_backup(3, "a", AT(3));
    snapshot((struct dgraft_position){6, 1}, "abcd", AT(6));
    (void)snprintf(later, sizeof later, "%s/snapshot-%016u-%016u", directory, 6u, 1u);
    source.path = later;
    expect_state(3, 0, "a");
    expect_refusal(5, 0, DGRAFT_STATUS_NOT_FOUND, "reaches back only to entry 6");
    expect_refusal(0, AT(5), DGRAFT_STATUS_NOT_FOUND, "reaches back only to entry 6");
}

static void damage_entry_3(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                           enum dgraft_refusal refusal)
{
    (void)context, (void)refusal;
    if (record->entry.index == 3) {
        FILE *file = fopen(path, "r+");
        cr_assert(fseek(file, (long)offset, SEEK_SET) == 0 && fputs("damage", file) >= 0 && fclose(file) == 0);
    }
}

Test(stored_point, before_a_gap_needs_no_entry_that_the_backup_has)
{
    struct dgraft_inspect_summary summary;
    append(5, 1, 'c', 5);
    make_backup(5, "abc", AT(5));
    append(6, 1, 'd', 6);
    append(7, 1, 'e', 7);
    snapshot((struct dgraft_position){9, 1}, "abcdefg", AT(9));
    restart_after(9);
    MUST(dgraft_inspect(dgraft_fs_posix(), directory, &(struct dgraft_inspect_visitor){.record = damage_entry_3},
                        &summary, &why));
    expect_state(6, 0, "abcd");
    source.backup = NULL;
    cr_assert_eq(load(6, 0), DGRAFT_STATUS_NOT_FOUND);
}

Test(stored_point, refuses_a_backup_of_another_history)
{
    make_backup(3, "a", AT(3) + 1);
    expect_refusal(4, 0, DGRAFT_STATUS_FOREIGN, backup);
    expect_refusal(4, 0, DGRAFT_STATUS_FOREIGN, "a later leader");
    append(5, 1, 'c', 5);
    expect_refusal(4, 0, DGRAFT_STATUS_FOREIGN, "have committed different entries");
}
