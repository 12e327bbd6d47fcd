/* `state` gets its next version with an UPGRADE entry, and not before. */
#include "storage_rig.h"

#include <criterion/criterion.h>
#include <dgraft/inspect.h>
#include <dgraft/session_entry.h>

enum { RECORD_BYTES = DGRAFT_RECORD_HEADER_BYTES + DGRAFT_SESSION_BYTES, COUNT = 3 };

static const struct dgraft_storage_options options = {.segment_bytes = 16384};
static struct memory_fs *memory;
static struct dgraft_storage *storage;
static struct dgraft_why why;

static void reopen(void)
{
    dgraft_storage_abandon(storage);
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &options, &storage, &why), DGRAFT_OK);
}

static void begin(void)
{
    static struct rig_log log;
    memory = memory_fs_new();
    storage = NULL;
    cr_assert_eq(rig_format(memory_fs_seam(memory), &log, &why), DGRAFT_OK);
    reopen();
}

static void end(void)
{
    dgraft_storage_abandon(storage);
    memory_fs_free(memory);
}

/* Appends three SESSION entries in pieces of this size. The middle one has this act, the others open sessions. */
static void append(enum dgraft_session_act act, size_t piece_bytes)
{
    uint8_t bytes[COUNT * RECORD_BYTES];
    struct iovec pieces[sizeof bytes];
    struct dgraft_entry entries[COUNT];
    struct dgraft_found found;
    size_t count = 0;
    dgraft_storage_found(storage, &found);
    for (size_t i = 0; i < COUNT; i++) {
        uint8_t payload[DGRAFT_SESSION_BYTES];
        const struct dgraft_session_entry entry = {i == 1 ? act : DGRAFT_SESSION_OPEN, 3, 3, 3};
        dgraft_session_entry_encode(&entry, payload);
        entries[i] = (struct dgraft_entry){.index = found.last.index + 1 + i,
                                           .term = 1,
                                           .kind = DGRAFT_ENTRY_SESSION,
                                           .payload_bytes = sizeof payload};
        const struct dgraft_record record = {.entry = entries[i], .payload = payload};
        entries[i].checksum = dgraft_record_encode(&record, bytes + i * RECORD_BYTES);
    }
    for (size_t at = 0; at < sizeof bytes; at += piece_bytes) {
        pieces[count++] = (struct iovec){bytes + at, at + piece_bytes < sizeof bytes ? piece_bytes : sizeof bytes - at};
    }
    const struct dgraft_storage_write write = {.log = true,
                                               .keep = found.last.index,
                                               .first = found.last.index + 1,
                                               .count = COUNT,
                                               .last = {found.last.index + COUNT, 1},
                                               .records = pieces,
                                               .record_pieces = count,
                                               .entries = entries};
    cr_assert_eq(dgraft_storage_prepare(storage, &write), DGRAFT_OK);
    dgraft_storage_perform(storage);
    cr_assert_eq(dgraft_storage_complete(storage, &why), DGRAFT_OK, "%s", why.text);
}

static void count_slot(void *context, const char *path, const struct dgraft_state_slot *slot)
{
    (void)path;
    cr_assert_eq(slot->refusal, DGRAFT_ACCEPT);
    *(unsigned *)context += slot->upgraded ? 1 : 0;
}

static unsigned upgraded_slots(void)
{
    unsigned count = 0;
    const struct dgraft_inspect_visitor visitor = {.context = &count, .state_slot = count_slot};
    struct dgraft_inspect_summary summary;
    cr_assert_eq(dgraft_inspect(memory_fs_seam(memory), "node", &visitor, &summary, &why), DGRAFT_OK);
    return count;
}

Test(storage_upgrade, is_saved_with_its_entry_however_the_records_are_divided)
{
    for (size_t piece_bytes = 1; piece_bytes <= (size_t)COUNT * RECORD_BYTES; piece_bytes++) {
        begin();
        append(DGRAFT_SESSION_CLOSE, piece_bytes);
        cr_assert_eq(upgraded_slots(), 0);
        append(DGRAFT_SESSION_UPGRADE, piece_bytes);
        cr_assert_eq(upgraded_slots(), 2, "pieces of %zu bytes", piece_bytes);
        end();
    }
}

Test(storage_upgrade, is_saved_once_by_the_next_write_and_stays)
{
    begin();
    cr_assert_not(dgraft_storage_note_upgrade(storage));
    append(DGRAFT_SESSION_CLOSE, RECORD_BYTES);
    cr_assert(dgraft_storage_note_upgrade(storage));
    append(DGRAFT_SESSION_CLOSE, RECORD_BYTES);
    cr_assert_eq(upgraded_slots(), 2);
    reopen();
    cr_assert_eq(upgraded_slots(), 4);
    end();
}
