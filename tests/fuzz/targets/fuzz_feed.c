/* A running leader and its follower receive any requests for the log, and an archiver receives their answers with any
 * changes (archive_rig.h). Each step begins with a byte that has the step (bits 0 to 2), the node (3), and a variant
 * (4 to 7). Numbers and sized bytes are those of input_reader.h:
 *
 *   0     request   sized payload
 *   1, 2  request   client, sequence, after, offset u8, size; the variant has the time, and a bit for another cluster
 *   3     a put of 200 bytes for each variant
 *   4     the next answer to the archiver gets a patch: offset u16, sized bytes; with an odd variant it ends there
 *   5     a backup
 *   6, 7  time passes, 50 ms for each variant
 *
 * No answer goes beyond the commit index, and whatever the archiver has received, its folders have no damage. */
#include "tests/fuzz/support/archive_rig.h"
#include "tests/fuzz/support/exact_copy.h"
#include "tests/fuzz/support/input_reader.h"

static struct {
    bool is_due;
    bool cuts;
    size_t offset;
    struct input bytes;
} patch;

static void alter(uint8_t *answer, size_t *size)
{
    for (size_t i = 0; patch.is_due && i < patch.bytes.left && patch.offset + i < *size; i++) {
        answer[patch.offset + i] = patch.bytes.at[i];
    }
    if (patch.is_due && patch.cuts && patch.offset < *size) {
        *size = patch.offset;
    }
    patch.is_due = false;
}

static void ask(struct input *input, dgraft_node_id node, unsigned variant)
{
    const uint64_t client = input_number(input);
    const uint64_t sequence = input_number(input);
    struct feed_request request = {.fingerprint = variant % 2};
    uint8_t payload[FEED_REQUEST_BYTES];
    request.after = input_number(input);
    request.time_ns = variant >> 1;
    request.offset = 16u * input_byte(input);
    request.size = (uint32_t)(FEED_PAGE_BYTES_MIN * input_number(input));
    dgraft_feed_request_encode(FEED_LOG, &request, payload);
    archive_rig_ask(node, client, sequence, payload, sizeof payload);
}

static void take_step(struct input *input)
{
    const uint8_t byte = input_byte(input);
    const dgraft_node_id node = 1 + (byte >> 3 & 1u);
    const unsigned variant = byte >> 4;
    if (byte % 8 == 0) {
        const struct input payload = input_sized(input);
        uint8_t *exact = exact_copy(payload.at, payload.left);
        archive_rig_ask(node, 1, ++rig.sequence, exact, payload.left);
        free(exact);
    } else if (byte % 8 < 3) {
        ask(input, node, variant);
    } else if (byte % 8 == 3) {
        archive_rig_put((uint8_t)variant, (size_t)200 * variant);
    } else if (byte % 8 == 4) {
        patch.is_due = true;
        patch.cuts = variant % 2 != 0;
        patch.offset = input_byte(input);
        patch.offset += (size_t)input_byte(input) << 8;
        patch.bytes = input_sized(input);
    } else if (byte % 8 == 5) {
        archive_rig_back_up();
    } else {
        archive_rig_pass(50 * SMALL_MS * variant);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct input input = {data, size};
    struct archive_list list = {NULL, 0};
    patch.is_due = false;
    archive_rig_open();
    rig.alter = alter;
    while (input.left > 0) {
        take_step(&input);
    }

    (void)!dgraft_archive_list(rig.system.fs, "a", &list, NULL);
    for (size_t i = 0; i < list.count; i++) {
        char path[ARCHIVE_PATH_BYTES];
        struct archive_folder folder;
        dgraft_archive_path("a", list.names[i].text, path);
        require(dgraft_archive_read_folder(rig.system.fs, path, &folder, NULL) == DGRAFT_OK);
        require(!archive_folder_has_hole(&folder));
    }

    free(list.names);
    archive_rig_close();
    return 0;
}
