/* What caller_service.c and caller_client.c agree on. A command or question is a text, a zero byte, and any number of
 * bytes of a pattern.
 *
 *     add WORKER N   counts. Each worker's numbers must arrive as 1, 2, 3, or the state notes a fault
 *     echo SIZE      counts, and replies with SIZE bytes of the pattern. Also a question
 *     hold SIZE      the same, but `apply` makes the file "held", and waits while there is a file "hold"
 *     await WORKER N a question that waits until the worker has added N
 *     total          a question: the result of the last command
 *     slow           the same, after two seconds */
#ifndef CALLERS_MESSAGES_H
#define CALLERS_MESSAGES_H

#include "tests/support/harness.h"

#include <stdbool.h>
#include <string.h>

enum { WORKERS_MAX = 8192, TEXT_BYTES_MAX = 64 };

/* The result of each command. */
struct tally {
    uint64_t total;
    uint64_t faults; /* commands that were repeated, skipped or damaged, or that `accept` refuses */
};

static inline uint8_t pattern_at(size_t offset)
{
    return (uint8_t)((offset * 40503u) >> 5);
}

/* Returns bytes for free(). */
static inline uint8_t *make_pattern(size_t size)
{
    uint8_t *bytes = malloc(size + 1);
    CHECK(bytes != NULL, "no memory");
    for (size_t i = 0; i < size; i++) {
        bytes[i] = pattern_at(i);
    }
    return bytes;
}

static inline bool has_pattern(const uint8_t *bytes, size_t from, size_t size)
{
    while (from < size && bytes[from] == pattern_at(from)) {
        from++;
    }
    return from == size;
}

static inline bool begins_with(const char *text, const char *word)
{
    return strncmp(text, word, strlen(word)) == 0;
}

/* Reads a number, and moves the text past it and one space. */
static inline uint64_t take_number(const char **text)
{
    char *end;
    const uint64_t number = strtoull(*text, &end, 10);
    *text = *end == ' ' ? end + 1 : end;
    return number;
}

static inline uint64_t number_after(const char *text, const char *word)
{
    return strtoull(text + strlen(word), NULL, 10);
}

/* Returns the value of the argument NAME=VALUE; NULL: there is none. */
static inline const char *option_of(char **arguments, const char *name)
{
    for (; *arguments != NULL; arguments++) {
        if (begins_with(*arguments, name) && (*arguments)[strlen(name)] == '=') {
            return *arguments + strlen(name) + 1;
        }
    }
    return NULL;
}

static inline unsigned number_option_of(char **arguments, const char *name)
{
    const char *value = option_of(arguments, name);
    return value != NULL ? (unsigned)take_number(&value) : 0;
}

#endif
