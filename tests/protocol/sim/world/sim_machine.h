/* A state machine for simulations: registers in which each written value occurs only once. */
#ifndef SIM_MACHINE_H
#define SIM_MACHINE_H

#include <dgraft/driver.h>
#include <dgraft/record.h>
#include <dgraft/types.h>

#define SIM_KEYS_MAX          16u
#define SIM_COMMAND_BYTES_MIN 16u

#define SIM_ROW_BYTES 8u /* records begin at multiples of this, so no row crosses a sector's end */

/* What a command's payload consists of. All but the first can be torn without a change of their batch's CRC32C. */
enum sim_payload {
    SIM_PAYLOAD_PLAIN = 0,
    SIM_PAYLOAD_EQUAL,    /* the same for all operations: only the entry's tag has their number */
    SIM_PAYLOAD_ROWS,     /* rows that end with their own CRC32C: to a CRC32C around them, all are alike */
    SIM_PAYLOAD_RAW_ROWS, /* the same without the CRC's two inversions: they are also like zeros */
};

/* A command's payload: operation u64, key u16, enum sim_payload u16, payload bytes u32, then bytes computed from the
 * operation. The value that it writes is the operation's number. */
struct sim_command {
    uint64_t operation;
    uint32_t key;
    uint32_t bytes; /* of the payload, at least SIM_COMMAND_BYTES_MIN; with rows, a multiple of SIM_ROW_BYTES */
    enum sim_payload payload;
};

/* Writes a payload of command->bytes. */
void sim_command_encode(const struct sim_command *command, uint8_t *out);

/* Returns the tag for its entry. The operation of an equal command must fit there. */
uint16_t sim_command_tag(const struct sim_command *command);

/* Reads a payload. Returns false if a byte is not what sim_command_encode would have written. */
bool sim_command_decode(const uint8_t *bytes, size_t size, uint16_t tag, struct sim_command *out);

/* Reads a command from a record. *session is 0 if it belongs to none. */
bool sim_record_command(const struct dgraft_record *record, struct sim_command *out, dgraft_index *session);

struct sim_machine {
    uint64_t values[SIM_KEYS_MAX]; /* 0: never written */
    dgraft_index applied;          /* newest command */
    uint64_t hash;                 /* chained over every command applied */
};

void sim_machine_apply(struct sim_machine *machine, struct dgraft_position position, const struct sim_command *command);

/* Writes the state for a snapshot, followed by filler_bytes without a meaning. With another flavour, equal states have
 * different bytes. Returns false if there is no memory. */
bool sim_machine_save(const struct sim_machine *machine, uint64_t flavour, uint32_t filler_bytes,
                      struct dgraft_snapshot_writer *writer);

/* Reads it back. Returns false, and changes nothing, if a byte is not what sim_machine_save would have written. */
bool sim_machine_load(struct sim_machine *machine, const uint8_t *bytes, size_t size);

#endif
