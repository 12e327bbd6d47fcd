/* Nodes that have lost term and vote, or the end of their log, and go on with another disk id. */
#include "storage_rig.h"

#include <criterion/criterion.h>
#include <dgraft/inspect.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum { SUCCESSOR = 4711 };

static const struct dgraft_storage_options refusing = {.segment_bytes = 12288, .runs_max = 8};
static const struct dgraft_storage_options forgetting = {.segment_bytes = 12288, .runs_max = 8, .successor = SUCCESSOR};

static struct rig_log *wanted;
static struct dgraft_why why;

/* What cannot be read was told when it was met, though nothing of the log is damaged. */
static const char *log_differs(struct dgraft_storage *storage, const struct rig_log *log)
{
    struct dgraft_found found;
    struct rig_log as_found = *log;
    dgraft_storage_found(storage, &found);
    as_found.term = found.term;
    as_found.vote = found.vote;
    return found.damage_count > 0 ? "entries are damaged" : rig_differs_beside_damage(storage, &as_found);
}

static void write_one(struct dgraft_storage *storage, const struct rig_write *write)
{
    cr_assert_eq(rig_do(storage, wanted, write), DGRAFT_OK);
    rig_apply(wanted, write);
}

/* Entries 2 to 9 in several segments, in term 2 with a vote for 2. */
static struct memory_fs *filled(void)
{
    struct memory_fs *memory = memory_fs_new();
    struct dgraft_storage *storage;
    wanted = calloc(1, sizeof *wanted);
    cr_assert_eq(rig_format(memory_fs_seam(memory), wanted, &why), DGRAFT_OK);
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &refusing, &storage, &why), DGRAFT_OK);
    for (dgraft_index keep = 1; keep < 9; keep += 2) {
        write_one(storage, &(struct rig_write){.state = keep == 1,
                                               .term = 2,
                                               .vote = 2,
                                               .log = true,
                                               .keep = keep,
                                               .count = 2,
                                               .entry_term = 2,
                                               .payload_bytes = 3000});
    }
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK);
    return memory;
}

/* It is the same log, under the other name; what was promised in its last term is not known, and not promised again. */
static void goes_on(struct memory_fs *memory, uint64_t successor, bool now)
{
    struct dgraft_storage *storage;
    struct dgraft_found found;
    struct dgraft_storage_options options = forgetting;
    options.successor = successor;
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &options, &storage, &why), DGRAFT_OK, "%s",
                 why.text);
    dgraft_storage_found(storage, &found);
    const char *differs = log_differs(storage, wanted);
    cr_assert_null(differs, "%s", differs);
    cr_assert_eq(found.forgot, now);
    cr_assert_eq(found.identity.node, rig_identity.node);
    cr_assert_eq(found.identity.store, dgraft_store_successor(found.made_store, SUCCESSOR),
                 "it keeps the name once it has it");
    cr_assert_eq(found.generation, 1u);
    cr_assert_eq(found.term, 2u);
    cr_assert_eq(found.vote, rig_identity.node);
    cr_assert(!now || strstr(found.damage_found, "term and vote are lost") != NULL, "%s", found.damage_found);
    dgraft_storage_abandon(storage);
}

static void on_finding(void *context, const char *path, uint64_t offset, enum dgraft_severity severity,
                       const char *text, const char *remedy)
{
    unsigned *damages = context;
    (void)offset;
    if (severity == DGRAFT_SEVERITY_DAMAGE) {
        (*damages)++;
        cr_assert_not_null(strstr(remedy, "accept it again as a new member"), "%s: %s; do: %s", path, text, remedy);
    }
}

/* Inspection says of it what a node's start would do, and changes nothing. */
static void inspected_as_recovering(struct memory_fs *memory, bool end_lost)
{
    unsigned damages = 0;
    const struct dgraft_inspect_visitor visitor = {.context = &damages, .finding = on_finding};
    struct dgraft_inspect_summary summary;
    cr_assert_eq(dgraft_inspect(memory_fs_seam(memory), "node", &visitor, &summary, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_gt(damages, 0u);
    cr_assert(summary.recovering);
    cr_assert_not(summary.refused);
    cr_assert_eq(summary.end_lost, end_lost);
}

static void damage_state(struct memory_fs *memory)
{
    uint64_t size;
    uint8_t *state = memory_fs_bytes(memory, "node/state", &size);
    for (size_t i = 0; i < 4; i++) {
        state[4096 * i + 30] ^= 0x10;
    }
}

Test(forgetting, a_state_that_cannot_be_read_costs_the_node_its_disk_id)
{
    struct memory_fs *memory = filled();
    struct dgraft_storage *storage;
    damage_state(memory);
    inspected_as_recovering(memory, false);
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &refusing, &storage, &why), DGRAFT_STATUS_DAMAGED);
    goes_on(memory, SUCCESSOR, true);
    goes_on(memory, SUCCESSOR + 1, false);
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &refusing, &storage, &why), DGRAFT_OK);
    write_one(storage, &(struct rig_write){.log = true, .keep = 9, .count = 1, .entry_term = 2, .payload_bytes = 10});
    dgraft_storage_abandon(storage);
    goes_on(memory, SUCCESSOR + 1, false);
    memory_fs_free(memory);
    free(wanted);
}

Test(forgetting, so_does_a_state_that_is_gone)
{
    struct memory_fs *memory = filled();
    struct dgraft_fs *fs = memory_fs_seam(memory);
    struct dgraft_storage *storage;
    cr_assert_eq(fs->ops->unlink(fs, "node/state"), 0);
    inspected_as_recovering(memory, false);
    cr_assert_eq(dgraft_storage_open(fs, "node", &refusing, &storage, &why), DGRAFT_STATUS_DAMAGED);
    goes_on(memory, SUCCESSOR, true);
    goes_on(memory, SUCCESSOR + 1, false);
    memory_fs_free(memory);
    free(wanted);
}

static bool kept(void *context, size_t which)
{
    return (*(const uint32_t *)context >> (which % 32) & 1u) != 0;
}

/* The power fails at every call of such an open: the next one begins again, or goes on under the name that is durable.
 */
Test(forgetting, survives_a_crash_at_every_call)
{
    struct memory_fs *memory = filled();
    struct dgraft_fs *fs = memory_fs_seam(memory);
    bool opened = false;
    cr_assert_eq(fs->ops->unlink(fs, "node/state"), 0);
    for (uint64_t call = 1; !opened; call++) {
        for (uint32_t seed = 0; seed < 16; seed++) {
            struct memory_fs *copy = memory_fs_copy(memory);
            struct dgraft_storage *storage = NULL;
            uint32_t bits = seed * UINT32_C(2654435761);
            memory_fs_power_off_at(copy, memory_fs_calls(copy) + call);
            const enum dgraft_status status =
                dgraft_storage_open(memory_fs_seam(copy), "node", &forgetting, &storage, &why);
            dgraft_storage_abandon(storage);
            opened = status == DGRAFT_OK;
            struct memory_fs *after = memory_fs_crash(copy, kept, &bits);
            struct dgraft_found found;
            struct dgraft_storage_options next = forgetting;
            next.successor = SUCCESSOR + 1;
            cr_assert_eq(dgraft_storage_open(memory_fs_seam(after), "node", &next, &storage, &why), DGRAFT_OK, "%s",
                         why.text);
            dgraft_storage_found(storage, &found);
            const char *differs = log_differs(storage, wanted);
            cr_assert_null(differs, "%s", differs);
            cr_assert(found.identity.store ==
                      dgraft_store_successor(found.made_store, SUCCESSOR + (found.forgot ? 1 : 0)));
            cr_assert(!opened || !found.forgot, "what a finished open said of it is durable");
            dgraft_storage_abandon(storage);
            memory_fs_free(after);
            memory_fs_free(copy);
        }
    }
    memory_fs_free(memory);
    free(wanted);
}

/* Returns the newest segment that holds a batch, and its name. */
static uint8_t *newest_segment(struct memory_fs *memory, char name[64], uint64_t *size)
{
    uint8_t *bytes = NULL;
    for (unsigned sequence = 20; bytes == NULL && sequence > 0; sequence--) {
        (void)snprintf(name, 64, "node/log-%016u", sequence);
        bytes = memory_fs_bytes(memory, name, size);
        bytes = bytes != NULL && memcmp(bytes + 4096, "dgbt", 4) == 0 ? bytes : NULL;
    }
    cr_assert_not_null(bytes);
    return bytes;
}

/* Without a new disk id the directory is refused. With one the log ends with `last`, is written on, and is found
 * again. */
static void ends_with(struct memory_fs *memory, dgraft_index last)
{
    struct dgraft_storage *storage;
    inspected_as_recovering(memory, true);
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &refusing, &storage, &why), DGRAFT_STATUS_DAMAGED);
    for (int again = 0; again < 4; again++) {
        struct dgraft_found found;
        struct dgraft_storage_options options = forgetting;
        options.successor += (uint64_t)again;
        cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &options, &storage, &why), DGRAFT_OK, "%s",
                     why.text);
        dgraft_storage_found(storage, &found);
        if (again == 0) {
            wanted->last = last;
        }
        const char *differs = log_differs(storage, wanted);
        cr_assert_null(differs, "%s", differs);
        cr_assert_eq(found.forgot, again == 0);
        cr_assert_eq(found.identity.store, dgraft_store_successor(found.made_store, SUCCESSOR));
        cr_assert_eq(found.generation, 1u);
        write_one(storage, &(struct rig_write){
                               .log = true, .keep = wanted->last, .count = 2, .entry_term = 2, .payload_bytes = 3000});
        if (again % 2 == 0) {
            dgraft_storage_abandon(storage);
        } else {
            cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK);
        }
    }
    memory_fs_free(memory);
    free(wanted);
}

/* What was in it may have been acknowledged, also behind what `state` knows of. */
Test(forgetting, a_newest_segment_without_a_header_takes_the_end_of_the_log)
{
    char name[64];
    uint64_t size;
    struct memory_fs *memory = filled();
    newest_segment(memory, name, &size)[20] ^= 1;
    ends_with(memory, 7);
}

/* The segment prepared to follow it shows that it was in use. */
Test(forgetting, so_does_one_that_is_missing_before_a_spare)
{
    char name[64];
    uint64_t size;
    struct dgraft_storage *storage;
    struct memory_fs *memory = filled();
    struct dgraft_fs *fs = memory_fs_seam(memory);
    cr_assert_eq(dgraft_storage_open(fs, "node", &refusing, &storage, &why), DGRAFT_OK);
    dgraft_storage_spare(storage);
    dgraft_storage_abandon(storage);
    (void)newest_segment(memory, name, &size);
    cr_assert_eq(fs->ops->unlink(fs, name), 0);
    ends_with(memory, 7);
}

Test(forgetting, so_does_one_whose_file_was_cut)
{
    static const struct {
        uint64_t bytes;
        dgraft_index last;
    } cuts[] = {{4096, 7}, {4096 + 64, 7}, {4096 + 4000, 7}, {12288 - 8, 9}};
    for (size_t i = 0; i < sizeof cuts / sizeof cuts[0]; i++) {
        char name[64];
        uint64_t size;
        struct memory_fs *memory = filled();
        struct dgraft_fs *fs = memory_fs_seam(memory);
        (void)newest_segment(memory, name, &size);
        const int file = fs->ops->open(fs, name, DGRAFT_FS_WRITE);
        cr_assert_geq(file, 0);
        cr_assert_eq(fs->ops->truncate(fs, file, cuts[i].bytes), 0);
        fs->ops->close(fs, file);
        ends_with(memory, cuts[i].last);
    }
}

/* Two saves of one version that differ: one pair was put back from a copy, or belongs to another time. */
Test(forgetting, slots_that_contradict_each_other_cost_the_node_its_disk_id)
{
    struct memory_fs *memory = filled();
    struct dgraft_storage *storage;
    uint64_t size;
    uint8_t *state = memory_fs_bytes(memory, "node/state", &size);
    for (int slot = 0; slot < 4; slot += 2) {
        state[4096 * slot + 32] = 3;
        memset(state + 4096 * slot + 8, 0, 8);
        const uint64_t sum = XXH3_64bits(state + 4096 * slot, 4096);
        memcpy(state + 4096 * slot + 8, &sum, 8);
    }
    inspected_as_recovering(memory, false);
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &refusing, &storage, &why), DGRAFT_STATUS_DAMAGED);
    goes_on(memory, SUCCESSOR, true);
    goes_on(memory, SUCCESSOR + 1, false);
    memory_fs_free(memory);
    free(wanted);
}

/* The newest batch is damaged. No batch lies behind it, and `state` does not know of it; but a segment was begun behind
 * it, and says that it was synced. */
Test(forgetting, the_end_of_a_log_that_nobody_knows_is_cut_under_another_name)
{
    struct memory_fs *memory = filled();
    struct dgraft_storage *storage;
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &refusing, &storage, &why), DGRAFT_OK);
    const struct rig_log before = *wanted;
    struct rig_write full = {.log = true, .keep = 9, .count = 3, .entry_term = 2, .payload_bytes = 2600};
    write_one(storage, &full);
    dgraft_storage_spare(storage);
    full.keep = 12;
    memory_fs_fail_at(memory, memory_fs_calls(memory) + 4, EIO, true); /* old file closed, header written and synced */
    cr_assert_eq(rig_do(storage, wanted, &full), DGRAFT_STATUS_POISONED);
    memory_fs_fail_at(memory, 0, 0, false);
    dgraft_storage_abandon(storage);
    uint64_t size;
    uint8_t *bytes = NULL;
    for (uint64_t sequence = 20; bytes == NULL; sequence--) {
        char name[32];
        (void)snprintf(name, sizeof name, "node/log-%016llu", (unsigned long long)sequence);
        bytes = memory_fs_bytes(memory, name, &size);
        if (bytes != NULL && memcmp(bytes + 4096, "dgbt", 4) != 0) {
            bytes = NULL;
        }
    }
    memset(bytes + 4096, 0x5a, (size_t)size - 4096);
    inspected_as_recovering(memory, true);
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &refusing, &storage, &why), DGRAFT_STATUS_DAMAGED);
    for (int again = 0; again < 3; again++) {
        struct dgraft_found found;
        struct dgraft_storage_options options = forgetting;
        options.successor += (uint64_t)again;
        cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &options, &storage, &why), DGRAFT_OK, "%s",
                     why.text);
        dgraft_storage_found(storage, &found);
        const char *differs = log_differs(storage, &before);
        cr_assert_null(differs, "%s", differs);
        cr_assert_eq(found.forgot, again == 0);
        cr_assert_eq(found.identity.store, dgraft_store_successor(found.made_store, SUCCESSOR));
        dgraft_storage_abandon(storage);
    }
    memory_fs_free(memory);
    free(wanted);
}
