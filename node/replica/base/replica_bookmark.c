/* The bookmark that a program with `commit` stores. Little-endian.
 *
 *   offset  width  field
 *        0      4  magic "dgbm"
 *        4      4  version: 1
 *        8     40  cluster's number, first disk id of the directory; index, term and log time of the entry: u64 each
 *       48     12  0
 *       60      4  CRC32C of everything before
 *
 * Index 0 is written as all zero, except with REPLICA_RESTORING_TERM or REPLICA_RESTORED_TERM. */
#include "replica_state.h"

#include <string.h>

#define MAGIC       0x6d626764u /* "dgbm" */
#define VERSION     1u
#define AT_CHECKSUM 60u

void dgraft_replica_bookmark_encode(const struct dgraft_bookmark *bookmark,
                                    uint8_t bytes[DGRAFT_REPLICA_BOOKMARK_BYTES])
{
    memset(bytes, 0, DGRAFT_REPLICA_BOOKMARK_BYTES);
    if (bookmark->position.index == 0 && bookmark->position.term < REPLICA_RESTORED_TERM) {
        return;
    }

    dgraft_put_u32(bytes, MAGIC);
    dgraft_put_u32(bytes + 4, VERSION);
    dgraft_put_u64(bytes + 8, bookmark->cluster);
    dgraft_put_u64(bytes + 16, bookmark->store);
    dgraft_put_u64(bytes + 24, bookmark->position.index);
    dgraft_put_u64(bytes + 32, bookmark->position.term);
    dgraft_put_u64(bytes + 40, bookmark->log_time_ns);
    dgraft_put_u32(bytes + AT_CHECKSUM, dgraft_crc32c(0, bytes, AT_CHECKSUM));
}

bool dgraft_replica_bookmark_decode(const uint8_t bytes[DGRAFT_REPLICA_BOOKMARK_BYTES],
                                    struct dgraft_bookmark *bookmark)
{
    uint8_t expected[DGRAFT_REPLICA_BOOKMARK_BYTES];
    *bookmark = (struct dgraft_bookmark){.cluster = dgraft_get_u64(bytes + 8),
                                         .store = dgraft_get_u64(bytes + 16),
                                         .position = {dgraft_get_u64(bytes + 24), dgraft_get_u64(bytes + 32)},
                                         .log_time_ns = dgraft_get_u64(bytes + 40)};
    dgraft_replica_bookmark_encode(bookmark, expected);
    return memcmp(bytes, expected, sizeof expected) == 0;
}
