/* The state machine of simulations (sim_machine.h). */
#include "sim_machine.h"

#include "wire/posix/min_max.h"

#include <dgraft/session_entry.h>

#include <string.h>
#include <xxhash.h>

/* Returns the number that a command's bytes are computed from. */
static uint64_t written_operation(const struct sim_command *command)
{
    return command->payload == SIM_PAYLOAD_EQUAL ? 0 : command->operation;
}

/* Writes the row that begins at `at`. Returns how much of it belongs to the payload. */
static size_t fill_row(const struct sim_command *command, uint32_t at, uint8_t row[SIM_ROW_BYTES])
{
    const uint64_t operation = written_operation(command);

    switch (command->payload) {
    case SIM_PAYLOAD_PLAIN:
    case SIM_PAYLOAD_EQUAL:
        for (uint32_t i = 0; i < SIM_ROW_BYTES; i++) {
            row[i] = (uint8_t)(operation * 31u + (at + i) * UINT64_C(7));
        }
        break;
    case SIM_PAYLOAD_ROWS:
        dgraft_put_u32(row, (uint32_t)(operation << 16 | at));
        dgraft_put_u32(row + 4, dgraft_crc32c(0, row, 4));
        break;
    case SIM_PAYLOAD_RAW_ROWS:
        dgraft_put_u32(row, (uint32_t)(operation << 16 | at));
        dgraft_put_u32(row + 4, ~dgraft_crc32c(UINT32_MAX, row, 4));
        break;
    }
    return dgraft_min_size(command->bytes - at, SIM_ROW_BYTES);
}

void sim_command_encode(const struct sim_command *command, uint8_t *out)
{
    dgraft_put_u64(out, written_operation(command));
    dgraft_put_u16(out + 8, (uint16_t)command->key);
    dgraft_put_u16(out + 10, (uint16_t)command->payload);
    dgraft_put_u32(out + 12, command->bytes);

    for (uint32_t at = SIM_COMMAND_BYTES_MIN; at < command->bytes; at += SIM_ROW_BYTES) {
        uint8_t row[SIM_ROW_BYTES];
        const size_t part = fill_row(command, at, row);
        memcpy(out + at, row, part);
    }
}

uint16_t sim_command_tag(const struct sim_command *command)
{
    return (uint16_t)(command->payload == SIM_PAYLOAD_EQUAL ? command->operation : command->key);
}

bool sim_command_decode(const uint8_t *bytes, size_t size, uint16_t tag, struct sim_command *out)
{
    if (size < SIM_COMMAND_BYTES_MIN || dgraft_get_u16(bytes + 10) > SIM_PAYLOAD_RAW_ROWS) {
        return false;
    }

    out->key = dgraft_get_u16(bytes + 8);
    out->payload = (enum sim_payload)dgraft_get_u16(bytes + 10);
    out->bytes = dgraft_get_u32(bytes + 12);
    out->operation = out->payload == SIM_PAYLOAD_EQUAL ? tag : dgraft_get_u64(bytes);
    if (out->bytes != size || out->key >= SIM_KEYS_MAX || out->operation == 0 ||
        dgraft_get_u64(bytes) != written_operation(out)) {
        return false;
    }

    for (uint32_t at = SIM_COMMAND_BYTES_MIN; at < out->bytes; at += SIM_ROW_BYTES) {
        uint8_t row[SIM_ROW_BYTES];
        const size_t part = fill_row(out, at, row);
        if (memcmp(bytes + at, row, part) != 0) {
            return false;
        }
    }
    return true;
}

bool sim_record_command(const struct dgraft_record *record, struct sim_command *out, dgraft_index *session)
{
    struct dgraft_session_head head = {.session = 0};
    size_t front = 0;

    if ((record->flags & DGRAFT_RECORD_IN_SESSION) != 0) {
        front = DGRAFT_SESSION_BYTES;
        if (dgraft_session_head_decode(record->payload, record->entry.payload_bytes, &head) != DGRAFT_ACCEPT) {
            return false;
        }
    }
    *session = head.session;
    return sim_command_decode(record->payload + front, record->entry.payload_bytes - front, record->tag, out);
}

void sim_machine_apply(struct sim_machine *machine, struct dgraft_position position, const struct sim_command *command)
{
    const uint64_t link[4] = {machine->hash, position.index, position.term, command->operation};
    machine->hash = XXH3_64bits(link, sizeof link);
    machine->values[command->key] = command->operation;
    machine->applied = position.index;
}

/* applied u64, hash u64, values, flavour u64, bytes of filler u32, checksum of all before u32, filler */
#define STATE_BYTES (8u * (SIM_KEYS_MAX + 4u))

#define FILLER_BLOCK_BYTES 256u

/* Writes the block of filler that begins at `at`. Returns how much of it lies before `end`. */
static size_t fill_block(uint64_t flavour, size_t at, size_t end, uint8_t block[FILLER_BLOCK_BYTES])
{
    const uint8_t first = (uint8_t)(flavour * 13u + at / FILLER_BLOCK_BYTES);
    for (unsigned i = 0; i < FILLER_BLOCK_BYTES; i++) {
        block[i] = (uint8_t)(first + i * i);
    }
    return dgraft_min_size(end - at, FILLER_BLOCK_BYTES);
}

bool sim_machine_save(const struct sim_machine *machine, uint64_t flavour, uint32_t filler_bytes,
                      struct dgraft_snapshot_writer *writer)
{
    uint8_t front[STATE_BYTES];
    uint8_t block[FILLER_BLOCK_BYTES];

    dgraft_put_u64(front, machine->applied);
    dgraft_put_u64(front + 8, machine->hash);
    for (uint32_t key = 0; key < SIM_KEYS_MAX; key++) {
        dgraft_put_u64(front + 16 + (size_t)8 * key, machine->values[key]);
    }
    dgraft_put_u64(front + STATE_BYTES - 16, flavour);
    dgraft_put_u32(front + STATE_BYTES - 8, filler_bytes);
    dgraft_put_u32(front + STATE_BYTES - 4, dgraft_crc32c(0, front, STATE_BYTES - 4));
    bool good = dgraft_snapshot_write(writer, front, sizeof front);
    for (size_t at = 0; at < filler_bytes && good; at += FILLER_BLOCK_BYTES) {
        good = dgraft_snapshot_write(writer, block, fill_block(flavour, at, filler_bytes, block));
    }
    return good;
}

bool sim_machine_load(struct sim_machine *machine, const uint8_t *bytes, size_t size)
{
    if (size < STATE_BYTES || dgraft_get_u32(bytes + STATE_BYTES - 4) != dgraft_crc32c(0, bytes, STATE_BYTES - 4) ||
        dgraft_get_u32(bytes + STATE_BYTES - 8) != size - STATE_BYTES) {
        return false;
    }

    const uint64_t flavour = dgraft_get_u64(bytes + STATE_BYTES - 16);
    for (size_t at = 0; at < size - STATE_BYTES; at += FILLER_BLOCK_BYTES) {
        uint8_t block[FILLER_BLOCK_BYTES];
        const size_t part = fill_block(flavour, at, size - STATE_BYTES, block);
        if (memcmp(bytes + STATE_BYTES + at, block, part) != 0) {
            return false;
        }
    }

    machine->applied = dgraft_get_u64(bytes);
    machine->hash = dgraft_get_u64(bytes + 8);
    for (uint32_t key = 0; key < SIM_KEYS_MAX; key++) {
        machine->values[key] = dgraft_get_u64(bytes + 16 + (size_t)8 * key);
    }
    return true;
}
