/* Makes the words of a message agree with a count. */
#ifndef DGRAFT_PLURAL_H
#define DGRAFT_PLURAL_H

#include <stdint.h>

/* Returns the ending of a regular noun, as in "%zu byte%s". */
static inline const char *plural_s(uint64_t count)
{
    return count == 1 ? "" : "s";
}

static inline const char *plural(uint64_t count, const char *one, const char *many)
{
    return count == 1 ? one : many;
}

#endif
