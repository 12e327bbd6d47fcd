/* Values that come from files. */
#ifndef RAFTCTL_VALUE_FILE_H
#define RAFTCTL_VALUE_FILE_H

#include <stddef.h>
#include <stdint.h>

enum value_file_result {
    VALUE_FILE_OK = 1,
    VALUE_FILE_TOO_LARGE = 2, /* larger than a value may be */
    VALUE_FILE_ERROR = 3      /* errno has the reason */
};

/* Reads the rest of an open file into a new buffer, after the request's head and key. The caller frees the buffer. The
 * file may be of any kind; `expected` is a guess of its size. */
enum value_file_result value_file_read(int descriptor, const char *key, size_t expected, uint8_t **payload,
                                       size_t *payload_bytes);

/* Compares a file with a value. Returns -1 if they are equal; otherwise the offset of the first byte that differs, or
 * at which one of them ends; -2 and errno after an error. */
int64_t value_file_compare(int descriptor, const uint8_t *value, size_t value_bytes);

#endif
