/* The commands of a replicated database, format 1. Numbers are little-endian. sql_rules.h says what they do.
 *
 *   offset  width  field
 *        0      1  format
 *        1      1  kind
 *        2      1  member, 1 to 64
 *        3      1  flags
 *        4      4  epoch
 *        8     32  only PART and COMMIT: transaction, version, file size, staged bytes; then the changes
 *
 * A change has the number of a block (4 bytes), its new checksum (4), a bit for each of its 64 lines (8), and the 64
 * bytes of each line whose bit is set. Applying a change again does no harm. */
#ifndef SQL_COMMAND_H
#define SQL_COMMAND_H

#include "sql_block.h"

#define SQL_MEMBERS_MAX        64u
#define SQL_COMMAND_HEAD_BYTES 40u
#define SQL_LINE_BYTES         64u
#define SQL_CHANGE_BYTES_MAX   (16u + SQL_BLOCK_BYTES)

enum sql_command_kind {
    SQL_COMMAND_TAKE = 1,
    SQL_COMMAND_GIVE = 2,
    SQL_COMMAND_KEEP = 3,
    SQL_COMMAND_FENCE = 4,
    SQL_COMMAND_PART = 5,
    SQL_COMMAND_COMMIT = 6
};

#define SQL_KEEPS_WRITE_TOKEN 1u /* COMMIT: the write token is not passed on */
#define SQL_WANTS_AGAIN       2u /* COMMIT and GIVE: the member queues for the token again */

struct sql_command {
    enum sql_command_kind kind;
    unsigned member;
    unsigned flags;
    uint32_t epoch;
    uint64_t transaction;  /* a random number, not 0 */
    uint64_t version;      /* that the transaction has read */
    uint64_t file_bytes;   /* after it */
    uint64_t staged_bytes; /* of the changes in its earlier parts */
    const uint8_t *changes;
    size_t change_bytes;
};

struct dgraft_record;

struct sql_change {
    uint32_t block;
    uint32_t checksum;
    uint64_t lines;
    const uint8_t *bytes;
};

/* Writes all but the changes, and returns how many bytes that took. */
size_t sql_command_encode(const struct sql_command *command, uint8_t bytes[SQL_COMMAND_HEAD_BYTES]);

/* Returns false if the command or one of its changes is invalid. The bytes are retained. */
bool sql_command_decode(const uint8_t *bytes, size_t size, struct sql_command *command);

/* The same for an entry of the log, which may be of any kind. */
bool sql_command_decode_record(const struct dgraft_record *record, struct sql_command *command);

/* Writes one line for `raftctl log`. */
void sql_command_describe(const uint8_t *bytes, size_t size, char *text, size_t text_bytes);

/* Writes the difference between two blocks, and returns its size: 0 if they are equal. */
size_t sql_change_encode(uint32_t block, const uint8_t *before, const uint8_t *after, uint8_t *bytes);

/* Reads the first change, and returns its size: 0 if it is incomplete or invalid. */
size_t sql_change_decode(const uint8_t *bytes, size_t size, struct sql_change *change);

#endif
