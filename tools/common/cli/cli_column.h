/* Widens the columns of a table for a restored cluster, whose indexes have 14 digits and more. */
#ifndef CLI_COLUMN_H
#define CLI_COLUMN_H

#include <stdint.h>

/* Returns the width of a column that is at least so wide, and has room for the number. */
static inline int cli_column_width(int least, uint64_t number)
{
    int digits = 1;
    for (; number >= 10; number /= 10) {
        digits++;
    }
    return digits > least ? digits : least;
}

#endif
