/* The backups of the act "life" (sim_life.h): a member writes one to its disk, as for dgraft_replica_backup, or the
 * operator reads one over the network, as raftctl does. The operator keeps the newest in a safe place. */
#include "node/admin/backup_request.h"
#include "sim_life.h"
#include "wire/posix/min_max.h"

#include <assert.h>
#include <dgraft/admin.h>
#include <dgraft/frame.h>
#include <string.h>

#define BACKUP_PATH "backup.part"
#define BACKUP_NS   (2 * NS_PER_S) /* then the operator gives up */
#define PIECE_BYTES 1024u

static void keep_backup(struct sim_life_member *from, const struct sim_life_backup *backup, enum sim_count count)
{
    const uint32_t commands = sim_life_count_of(backup->bytes + backup->size);
    if (commands < backup->must) {
        sim_life_fail(from, "I-BACKUP", "gives a backup of %u commands, although %u were done before", commands,
                      backup->must);
    }
    sim_life_note(from, count);
    from->world->backup = *backup;
}

static void write_backup(void *context)
{
    struct sim_life_member *member = context;
    struct sim_life_world *world = member->world;
    struct dgraft_fs *fs = &member->disk->fs;
    struct dgraft_replica_result result = {.size = 0};
    struct sim_life_backup backup = {.must = world->done};
    uint64_t size = 0;

    (void)fs->ops->unlink(fs, BACKUP_PATH);
    const int file = fs->ops->open(fs, BACKUP_PATH, DGRAFT_FS_CREATE);
    if (file < 0) {
        return;
    }

    const bool is_filled =
        dgraft_fill_backup(member->host.process.replica, file, BACKUP_PATH, world->now_ns + BACKUP_NS, &result);
    (void)fs->ops->close(fs, file);
    if (!is_filled || sim_life_is_dead(member)) {
        sim_trace_line(&world->run->trace, member->id, "life: makes no backup: %s", result.why);
        return;
    }

    const uint8_t *bytes = dgraft_sim_disk_peek(member->disk, BACKUP_PATH, &size);
    if (dgraft_sim_disk_synced_end(member->disk, BACKUP_PATH) < size) {
        sim_life_fail(member, "I-BACKUP", "has not synced its backup");
    }

    backup.size = dgraft_size_or_max(size);
    memcpy(backup.bytes, bytes, backup.size);
    keep_backup(member, &backup, SIM_COUNT_LIFE_BACKUP_WRITTEN);
}

static void send_request(struct sim_life_fetch *fetch, uint32_t step)
{
    uint8_t bytes[DGRAFT_FRAME_HEAD_MAX + BACKUP_REQUEST_BYTES];
    uint8_t payload[BACKUP_REQUEST_BYTES];
    char address[SIM_LIFE_TEXT_BYTES];
    size_t padding = 0;

    dgraft_put_u64(payload, fetch->offset);
    dgraft_put_u64(payload + 8, fetch->ticket);
    dgraft_put_u32(payload + 16, fetch->offset == 0 ? BACKUP_HEADER_BYTES : PIECE_BYTES);
    dgraft_put_u32(payload + 20, step);
    const struct dgraft_client_request request = {.client = SIM_LIFE_OPERATOR,
                                                  .sequence = fetch->sequence,
                                                  .kind = DGRAFT_ADMIN_BACKUP,
                                                  .payload = payload,
                                                  .payload_bytes = sizeof payload};
    const size_t head =
        dgraft_frame_encode_request(&(struct dgraft_frame_header){.cluster = 0}, &request, bytes, &padding);
    memcpy(bytes + head, payload, sizeof payload);
    const struct iovec piece = {bytes, head + sizeof payload};
    struct dgraft_outgoing outgoing = {.class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1};
    sim_host_address(fetch->from, address);
    dgraft_memory_address(address, &outgoing.address);
    (void)fetch->transport->ops->send(fetch->transport, &outgoing);
}

static void ask_for_piece(struct sim_life_fetch *fetch)
{
    send_request(fetch, fetch->has_begun ? BACKUP_STEP_READ : fetch->method);
}

static void end_fetch(struct sim_life_fetch *fetch)
{
    fetch->sequence++;
    send_request(fetch, BACKUP_STEP_END);
    fetch->from = 0;
}

/* The header is read last. Returns whether the backup is complete. */
static bool take_piece(struct sim_life_fetch *fetch, const uint8_t *bytes, size_t size)
{
    const bool is_header = fetch->offset < BACKUP_HEADER_BYTES;
    assert(fetch->offset + size <= sizeof fetch->backup.bytes);
    memcpy(fetch->backup.bytes + fetch->offset, bytes, size);
    fetch->offset += size;
    if (is_header) {
        return fetch->offset >= BACKUP_HEADER_BYTES;
    }
    if (fetch->offset == fetch->backup.size) {
        fetch->offset = 0;
    }
    return false;
}

static void take_answer(struct sim_life_world *world, const struct dgraft_client_answer *answer)
{
    struct sim_life_fetch *fetch = &world->fetch;
    if (answer->result != DGRAFT_CLIENT_OK) {
        sim_trace_line(&world->run->trace, fetch->from, "life: gives no backup: %.*s", (int)answer->payload_bytes,
                       answer->payload);
        end_fetch(fetch);
        return;
    }

    const size_t size = answer->payload_bytes - BACKUP_ANSWER_BYTES;
    const bool is_first = fetch->ticket == 0;
    fetch->sequence++;
    fetch->has_begun = !is_first;
    fetch->ticket = dgraft_get_u64(answer->payload + 24);
    if (fetch->offset >= BACKUP_HEADER_BYTES) {
        fetch->backup.size = dgraft_size_or_max(dgraft_get_u64(answer->payload + 8));
    }
    if (take_piece(fetch, answer->payload + BACKUP_ANSWER_BYTES, size)) {
        keep_backup(&world->members[fetch->from], &fetch->backup,
                    fetch->method == BACKUP_FROM_DISK ? SIM_COUNT_LIFE_BACKUP_READ : SIM_COUNT_LIFE_BACKUP_STREAMED);
        end_fetch(fetch);
    } else if (is_first || size > 0) {
        ask_for_piece(fetch);
    }
}

void sim_life_take_answers(struct sim_life_world *world)
{
    struct sim_life_fetch *fetch = &world->fetch;
    struct dgraft_datagram datagram;
    struct dgraft_frame frame;
    while (fetch->transport->ops->receive(fetch->transport, &datagram, 1) == 1) {
        if (dgraft_frame_decode(datagram.bytes, datagram.size, NULL, 0, &frame) == DGRAFT_ACCEPT &&
            frame.header.type == DGRAFT_FRAME_CLIENT_ANSWER && fetch->from != 0 &&
            frame.answer.sequence == fetch->sequence) {
            take_answer(world, &frame.answer);
        }
        dgraft_buffer_release(datagram.buffer);
    }
}

void sim_life_back_up(struct sim_life_world *world)
{
    struct sim_life_fetch *fetch = &world->fetch;
    struct sim_life_member *member = sim_life_draw_idle(world);
    if (fetch->from != 0 && world->now_ns >= fetch->until_ns) {
        end_fetch(fetch);
    } else if (fetch->from != 0) {
        ask_for_piece(fetch);
    } else if (member == NULL || !sim_random_chance(world->random, SIM_PERCENT(10))) {
        return;
    } else if (sim_random_chance(world->random, SIM_PERCENT(40))) {
        sim_life_strike(member, 30);
        dgraft_sim_task_start(&member->host.process.task, write_backup, member);
        sim_life_wake(member);
    } else {
        *fetch = (struct sim_life_fetch){
            .transport = fetch->transport,
            .from = member->id,
            .method = sim_random_chance(world->random, SIM_PERCENT(50)) ? BACKUP_FROM_DISK : BACKUP_FROM_MEMORY,
            .sequence = fetch->sequence + 1,
            .offset = BACKUP_HEADER_BYTES,
            .until_ns = world->now_ns + BACKUP_NS,
            .backup.must = world->done};
        ask_for_piece(fetch);
    }
}
