/* Reads a fuzzer's input from front to back. Beyond its end it yields zeros, so every input is valid. */
#ifndef INPUT_READER_H
#define INPUT_READER_H

#include <dgraft/record.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct input {
    const uint8_t *at;
    size_t left;
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static inline void require_at(bool holds, const char *file, int line)
{
    if (!holds) {
        (void)dprintf(STDERR_FILENO, "%s:%d: this requirement is violated\n", file, line);
        abort();
    }
}
#define require(condition) require_at((condition), __FILE__, __LINE__)

/* Returns the next `size` bytes, or all that are left. */
static inline struct input input_take(struct input *input, size_t size)
{
    const struct input taken = {input->at, size < input->left ? size : input->left};
    input->at += taken.left;
    input->left -= taken.left;
    return taken;
}

static inline uint8_t input_byte(struct input *input)
{
    const struct input taken = input_take(input, 1);
    return taken.left > 0 ? taken.at[0] : 0;
}

/* Reads one byte: up to 247 it is the number itself, and above that one of the numbers at which limits lie. */
static inline uint64_t input_number(struct input *input)
{
    static const uint64_t large[8] = {
        UINT16_MAX,     UINT32_MAX,        (UINT64_C(1) << 32) + 1, DGRAFT_RECORD_NUMBER_MAX,
        UINT64_MAX / 2, UINT64_C(1) << 63, UINT64_MAX - 1,          UINT64_MAX};
    const uint8_t byte = input_byte(input);
    return byte < 248 ? byte : large[byte - 248];
}

/* Reads a size of one byte, and returns that many bytes. */
static inline struct input input_sized(struct input *input)
{
    const size_t size = input_byte(input);
    return input_take(input, size);
}

/* Returns the bytes before the next `separator`, and skips it. */
static inline struct input input_until(struct input *input, const void *separator, size_t size)
{
    const uint8_t *end = input->left > 0 ? memmem(input->at, input->left, separator, size) : NULL;
    const struct input taken = input_take(input, end != NULL ? (size_t)(end - input->at) : input->left);
    (void)input_take(input, size);
    return taken;
}

/* Returns a copy as a string, which the caller frees. It has no spare room, so the sanitizer sees a read beyond it. */
static inline char *input_string(struct input input)
{
    char *text = strndup(input.left > 0 ? (const char *)input.at : "", input.left);
    require(text != NULL);
    return text;
}

#endif
