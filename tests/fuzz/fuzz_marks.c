/* The marks of a directory: what is accepted is printable, and is written again as the same bytes. */
#include "marks.h"

#include <dgraft/record.h>
#include <stdlib.h>
#include <string.h>

static void require(bool holds)
{
    if (!holds) {
        abort();
    }
}

static void decode_both(const uint8_t *bytes, size_t size)
{
    uint8_t again[DGRAFT_MARK_BYTES_MAX];
    const struct dgraft_program program = dgraft_program_decode(bytes, size);
    const uint64_t fingerprint = dgraft_origin_decode(bytes, size);
    require(dgraft_program_check_name(program.name, NULL) == DGRAFT_OK);
    require(program.marked ? fingerprint == 0 : program.name[0] == '\0');
    if (program.marked) {
        require(dgraft_program_encode(program.name, again) == size && memcmp(again, bytes, size) == 0);
    }
    if (fingerprint != 0) {
        require(dgraft_origin_encode(fingerprint, again) == size && memcmp(again, bytes, size) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    decode_both(data, size);
    if (size >= 8) { /* again with the right checksum, which a fuzzer does not find */
        uint8_t *mended = malloc(size);
        require(mended != NULL);
        memcpy(mended, data, size);
        dgraft_put_u32(mended + 4, dgraft_crc32c(0, mended + 8, size - 8));
        decode_both(mended, size);
        free(mended);
    }
    return 0;
}
