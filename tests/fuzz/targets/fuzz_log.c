/* raftctl log reads and follows any history of raftd's writes. The input is a byte of options, a sized text to search
 * for, and steps. Each is a byte with the step (bits 0 to 2) and a variant:
 *
 *   0 to 2  a write, of a kind u8        5  takes a snapshot; with an odd variant, the unwritten entries are received as one
 *   3       writes a batch               6  drops old segments
 *   4       a deposed leader's write     7  raftctl log begins, or polls
 *
 * An outcome that it prints is the one that raftd's store found. */
#include "tests/fuzz/support/input_reader.h"
#include "tests/unit/tools/log_rig.h"

enum { ENTRIES_MAX = 256 };

static struct input steps;
static struct kv *store;
static bool failed[ENTRIES_MAX + 1];
static dgraft_index snapshot_index;
static bool deposed; /* the log ends with an entry that the next batch replaces */

static struct dgraft_applied add_any_write(unsigned variant, unsigned kind)
{
    static const uint16_t tags[] = {KV_PUT_IF_VALUE, KV_DELETE_IF_VALUE, KV_PUT_IF_ABSENT, KV_PUT, KV_DELETE};
    static const char *const texts[] = {"a", "b", "\n", ""};
    return add_write(tags[kind], texts[variant & 1], kind < 2 ? texts[variant >> 1 & 3] : "",
                     kv_kind_puts(tags[kind]) ? texts[variant >> 3] : "");
}

static void apply_write(unsigned variant)
{
    struct dgraft_remembered answer = {.size = 0};
    struct dgraft_applied applied = add_any_write(variant, input_byte(&steps) % 5U);
    applied.remembered = &answer;
    kv_apply(store, &applied, 1);
    failed[applied.position.index] = answer.size == 1 && answer.bytes[0] == KV_CONDITION_FAILED;
}

static void take_snapshot(unsigned variant)
{
    const bool received = variant % 2 != 0 && count > 1;
    if (!received) {
        write_batch(keep + count);
    }
    snapshot_index = keep + count;
    write_snapshot(snapshot_index, &(struct sessions){.upgraded_to = 2}, store);
    if (received) {
        keep = snapshot_index, restart = term, count = 0, records_bytes = 0;
        write_batch(keep);
    }
}

static void run_steps(void)
{
    while (steps.left > 0 && keep + count < ENTRIES_MAX) {
        const uint8_t first = input_byte(&steps);
        const unsigned step = first & 7;
        if (step <= 2) {
            apply_write(first >> 3);
        } else if (step == 3 && count > 0) {
            write_batch(first < 128 ? keep : keep + count);
            deposed = false;
        } else if (step == 4 && !deposed) {
            (void)add_any_write(first >> 3, 3);
            write_batch(keep);
            keep--, term++, deposed = true;
        } else if (step == 5 && count > 0 && !deposed) {
            take_snapshot(first >> 3);
        } else if (step == 6 && snapshot_index == keep) {
            compact();
        } else if (step == 7) {
            return;
        }
    }
}

/* The linker redirects inspect_follow_wait to this function. */
bool write_between_polls(FILE *stream, uint64_t deadline) __asm__("__wrap_inspect_follow_wait");

bool write_between_polls(FILE *stream, uint64_t deadline)
{
    const size_t left = steps.left;
    (void)stream, (void)deadline;
    run_steps();
    return steps.left < left;
}

static void check_outcomes(void)
{
    for (const char *line = out; *line != '\0'; line = strchr(line, '\n') + 1) {
        json_t *object = json_loadb(line, strcspn(line, "\n"), JSON_ALLOW_NUL, NULL);
        const char *status;
        int index;
        require(object != NULL);
        if (json_unpack(object, "{si ss}", "index", &index, "status", &status) == 0) {
            require(strcmp(status, failed[index] ? "ok" : "failed") != 0);
            require(strcmp(status, "unknown") != 0 || (dgraft_index)index <= snapshot_index);
        }
        json_decref(object);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    steps = (struct input){data, size};
    const uint8_t flags = input_byte(&steps);
    char *text = input_string(input_sized(&steps));
    setup();
    store = kv_new();
    snapshot_index = 0, deposed = false;
    options.mode = (enum log_mode)(flags & 3);
    options.json = (flags & 4) != 0 && options.mode != LOG_MODE_RAW;
    options.terminal = !options.json;
    options.last = flags >> 3 & 3;
    options.only_new = (flags & 32) != 0;
    options.filter.from = (flags & 64) != 0 ? 6 : 1;
    options.filter.key = flags >= 128 ? "a" : NULL, options.filter.key_bytes = 1;
    options.filter.text = text[0] != '\0' ? text : NULL, options.filter.text_bytes = strlen(text);
    add_upgrade();
    run_steps();
    require(show() || messages_bytes > 0);
    if (options.json) {
        check_outcomes();
    }
    kv_free(store);
    free(text);
    teardown();
    return 0;
}
