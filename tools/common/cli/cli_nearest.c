#include "cli_nearest.h"

#include "wire/posix/c_locale.h"
#include "wire/posix/min_max.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define WORD_BYTES_MAX 32u /* a longer word is not a typing error */
#define SHOWN_MAX      3u
#define UNLIKE         SIZE_MAX

static bool same(char a, char b)
{
    return dgraft_ascii_lower(a) == dgraft_ascii_lower(b);
}

static bool contains(const char *text, const char *part)
{
    for (; *text != '\0'; text++) {
        if (dgraft_same_letters_within(text, part, strlen(part))) {
            return true;
        }
    }
    return false;
}

/* Returns how many letters must be inserted, removed, replaced or swapped to turn one word into the other. */
static size_t count_edits(const char *from, size_t height, const char *to, size_t width)
{
    size_t edits[WORD_BYTES_MAX + 1][WORD_BYTES_MAX + 1] = {{0}};
    for (size_t x = 0; x <= width; x++) {
        edits[0][x] = x;
    }

    for (size_t y = 1; y <= height; y++) {
        edits[y][0] = y;
        for (size_t x = 1; x <= width; x++) {
            const size_t replaced = edits[y - 1][x - 1] + (same(from[y - 1], to[x - 1]) ? 0 : 1);
            edits[y][x] = dgraft_min_size(replaced, dgraft_min(edits[y - 1][x], edits[y][x - 1]) + 1);
            if (y > 1 && x > 1 && same(from[y - 1], to[x - 2]) && same(from[y - 2], to[x - 1])) {
                edits[y][x] = dgraft_min_size(edits[y][x], edits[y - 2][x - 2] + 1);
            }
        }
    }
    return edits[height][width];
}

/* Returns twice the number of typing errors, so that a part of a name ranks between one error and two. */
static size_t distance(const char *word, const char *name)
{
    if (name == NULL || strlen(word) > WORD_BYTES_MAX || strlen(name) > WORD_BYTES_MAX) {
        return UNLIKE;
    }
    const size_t shorter = dgraft_min_size(strlen(word), strlen(name));
    const size_t edits = count_edits(word, strlen(word), name, strlen(name));
    const bool part = (shorter >= 2 && dgraft_same_letters_within(word, name, shorter)) ||
                      (shorter >= 4 && (contains(name, word) || contains(word, name)));
    return dgraft_min_size(edits <= dgraft_min((shorter + 1) / 3, 3) ? 2 * edits : UNLIKE, part ? 3 : UNLIKE);
}

const char *cli_nearest(const char *word, const char *const *names, size_t count, const char *prefix,
                        char text[CLI_NEAREST_BYTES])
{
    size_t nearest = UNLIKE;
    size_t used = 0;
    text[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        nearest = dgraft_min_size(nearest, distance(word, names[i]));
    }

    for (size_t i = 0, shown = 0; i < count && nearest != UNLIKE && shown < SHOWN_MAX; i++) {
        if (distance(word, names[i]) == nearest) { /* each name overwrites the question mark before it */
            (void)snprintf(text + used, CLI_NEAREST_BYTES - used, "%s`%s%s`?",
                           shown++ == 0 ? "; did you mean " : " or ", prefix, names[i]);
            used = strlen(text) - 1;
        }
    }
    return text;
}
